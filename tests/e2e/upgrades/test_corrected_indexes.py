"""Indexes that hold v1.5.0's values of instr() and trim() are rebuilt, and its log entries keep their results."""
import re
import subprocess

import pytest
import releases
from conftest import RQLITED, wait_until
from test_old_build import CALM, add, lead

pytestmark = pytest.mark.soak

SCHEMA = ["CREATE TABLE file(id INTEGER PRIMARY KEY, body, trimmed AS (rtrim(body, x'a0')), stored AS (instr(body, x'ff')) STORED)",
          "INSERT INTO file VALUES (1, ''), (2, x'61a0'), (3, x'018080ff')",
          "CREATE INDEX by_position ON file(instr(body, x'ff'))", "CREATE INDEX by_column ON file(trimmed)",
          "CREATE INDEX partial ON file(id) WHERE rtrim(body, x'a0') <> 'a'"]
LOOKUPS = ("SELECT (SELECT id FROM file INDEXED BY by_position WHERE instr(body, x'ff') = 4), (SELECT id FROM file INDEXED BY by_column WHERE trimmed = 'a'),"
           " (SELECT group_concat(id) FROM file INDEXED BY partial WHERE rtrim(body, x'a0') <> 'a')")
WRONG, RIGHT = [[None, None, "1,2,3"]], [[3, 2, "1,3"]]
REWRITE = "DELETE FROM file WHERE id = 2", "INSERT INTO file VALUES (2, x'61a0')"
COLLIDING = "CREATE TABLE u(v)", "CREATE UNIQUE INDEX collides ON u(rtrim(v, x'a0'))", "INSERT INTO u VALUES ('a'), (x'61a0')"


@pytest.fixture
def old(node):
    node.program = releases.released_binary("6291d62c")
    node.start().execute(*SCHEMA)
    assert node.query(LOOKUPS) == WRONG
    return node


def load_backup(node, source):
    return node.post("/db/load", source.get("/db/backup").body, headers={"Content-Type": "application/octet-stream"})


def upgrade(node):
    node.program = RQLITED
    return node.start()


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_an_upgrade_rebuilds_them_without_a_write(old, end):
    old.execute(*REWRITE, "CREATE TABLE t AS SELECT id FROM file WHERE trimmed = 'a'")
    refused = old.execute("INSERT INTO t SELECT 'a' LIKE hex(zeroblob(600))", errors=True)
    assert "pattern too complex" in refused[0]["error"]
    old.post("/db/execute", ["CREATE TABLE IF NOT EXISTS if(a)", "INSERT INTO t VALUES (1)"])
    node = upgrade(getattr(old, end)())
    node.wait_rows(LOOKUPS, RIGHT)
    assert node.query("SELECT stored FROM file") == [[0], [0], [2]]
    assert node.query("SELECT * FROM t") == []
    node.execute(*REWRITE)
    assert node.one("PRAGMA integrity_check") == "ok"
    assert node.restart().query(LOOKUPS) == RIGHT
    assert "made indexes anew" not in node.log()


def test_a_loaded_backup_has_them_rebuilt(old, make_node):
    node = make_node("2").start()
    assert load_backup(node, old).status == 200
    assert node.query(LOOKUPS) == RIGHT


def test_a_rollback_returns_to_the_old_values(old):
    released = old.program
    node = upgrade(old.stop())
    node.wait_rows(LOOKUPS, RIGHT)
    assert node.post("/snapshot").status == 200
    node.stop().program = released
    node.start().execute(*REWRITE)
    upgrade(node.kill()).wait_rows(LOOKUPS, RIGHT)


def test_reindex_removes_the_extra_rows_of_a_partial_index_after_a_rollback(old):
    released, lookup = old.program, "SELECT id FROM file INDEXED BY only_a WHERE rtrim(body, x'a0') = 'a'"
    old.execute("CREATE INDEX only_a ON file(id) WHERE rtrim(body, x'a0') = 'a'")
    upgrade(old.stop()).wait_rows(lookup, [[2]])
    assert old.post("/snapshot").status == 200
    old.stop().program = released
    old.start().execute("REINDEX only_a", "DELETE FROM file WHERE id = 2")
    assert old.query(lookup) == []


def test_a_rolling_rollback_names_the_partial_indexes_to_rebuild(old, make_node):
    released, lookup = old.program, "SELECT id FROM file INDEXED BY only_a WHERE rtrim(body, x'a0') = 'a'"
    old.execute("CREATE INDEX only_a ON file(id) WHERE rtrim(body, x'a0') = 'a'", "CREATE TABLE other(v)", "CREATE INDEX positive ON other(v) WHERE v > 0")
    node = upgrade(old.stop())
    node.wait_rows(lookup, [[2]])
    assert "run REINDEX" not in node.log()
    voter = make_node("2")
    voter.program = released
    voter.launch("-join", f"{node.host}:{node.raft}")

    def warned():
        node.execute("INSERT INTO other VALUES (1)")
        return set(re.findall(r"partial index (\w+) .* run REINDEX", node.log()))

    assert wait_until(warned, "a warning") == {"only_a"}
    node.execute("REINDEX only_a", "DELETE FROM file WHERE id = 2")
    assert node.query(lookup) == []


def test_a_mixed_cluster_keeps_the_old_values(old, make_node):
    new = make_node("2").start("-join", f"{old.host}:{old.raft}", "-raft-non-voter")
    old.execute(*REWRITE, "CREATE TABLE done AS SELECT 1")
    new.wait_rows("SELECT * FROM done", [[1]])
    assert new.get("/db/backup?noleader").body[100:] == old.get("/db/backup").body[100:]
    upgrade(old.stop())
    new.wait_rows(LOOKUPS, RIGHT)


def test_a_unique_index_whose_rows_now_collide_is_reported(old):
    old.execute(*COLLIDING)
    node = upgrade(old.stop())
    node.wait_rows(LOOKUPS, RIGHT)
    for _ in range(2):
        wait_until(lambda: "collides" in node.get("/status?key=store.sqlite3.wrong_indexes").text, "the index to be reported")
        assert node.restart().one("SELECT count(*) FROM u NOT INDEXED") == 2


@pytest.mark.parametrize("kind", ["full", "incremental"])
def test_a_backup_whose_rows_now_collide_is_restored_whole(old, make_node, directory, kind):
    old.execute(*COLLIDING)
    node = make_node("2")
    if kind == "full":
        assert "rows collide" in load_backup(node.start(), old).json["warning"]
    else:
        old.restart("-auto-backup", releases.backup_config(directory)).wait_log("has a new base")
        subprocess.run([RQLITED, "restore", "-from", releases.backup_config(directory), node.data], check=True)
        node.start()
    for _ in range(2):
        wait_until(lambda: "collides" in node.get("/status?key=store.sqlite3.wrong_indexes").text, "the index to be reported")
        node.wait_rows(LOOKUPS, RIGHT)
        assert node.kill().start().one("SELECT count(*) FROM u NOT INDEXED") == 2
    node.execute("DROP INDEX collides")
    assert node.one("PRAGMA integrity_check") == "ok"


def test_a_load_into_a_mixed_cluster_builds_the_old_values(cluster):
    old = add(cluster, releases.released_binary("6291d62c"), *CALM)
    new = add(cluster, RQLITED, *CALM, via=old)
    lead(cluster, new)
    new.execute(*SCHEMA)
    assert load_backup(new, new).status == 200
    new.execute(*REWRITE)
    assert cluster.wait_same(LOOKUPS) == WRONG


def test_reads_in_a_mixed_cluster_find_the_old_values(old, make_node):
    lookup = "SELECT id FROM file INDEXED BY by_column WHERE trimmed = rtrim(x'61a0', x'a0')"
    new = make_node("2").start("-join", f"{old.host}:{old.raft}", "-raft-non-voter")
    new.wait_rows(LOOKUPS, WRONG)
    assert new.query(lookup, params="?level=none") == old.query(lookup) == [[2]]
