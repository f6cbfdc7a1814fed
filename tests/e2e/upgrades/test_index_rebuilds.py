"""A rise of the state machine version rebuilds only the indexes that it affects, and waits until they fit."""
import os
import re

import pytest
from conftest import RQLITED, wait_until
from json_connection import Connection
from releases import NINTH, TENTH, released_binary
from test_full_disks import small_disk  # noqa: F401 (fixture)
from test_old_build import CALM, add, lead

pytestmark = pytest.mark.exhaustive

ROWS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
SCHEMA = [
    """CREATE TABLE t(id INTEGER PRIMARY KEY, created DEFAULT '2027-02-10', shift DEFAULT 'end of year', gone, instructions,
       name DEFAULT (trim(' a ')) CHECK(trim(name) <> '' AND date(created, shift) IS NOT 1), "Due" AS (date(created, 'end of month')),
       later GENERATED ALWAYS AS (due || '!') VIRTUAL, kept AS (format('%j', name)) STORED, day AS (date(created)), quoted AS (format('%J', id)) UNIQUE)""",
    "INSERT INTO t(id) VALUES(1), (2)",
    "CREATE TABLE date(a, b)", "CREATE INDEX on_date ON date(a, b) WHERE a"]
# An affected partial index is always rebuilt, so these show the selection itself.
AFFECTED = {"direct": "(date(created, 'end of month'))", "by_column": "(date(created, shift))", "through": "(LATER)",
            "joined": "(date(created, 'end of' || ' day')) WHERE id", "chosen": "(date(created, CASE id WHEN 1 THEN shift ELSE id || ' days' END))",
            "condition": "(id) WHERE \"printf\"('%5j', name) <> ''", "weekday": "(id) WHERE strftime('%d', created, '+1 day', 'weekday -1')"}
UNAFFECTED = {"by_day": "(date(created))", "plain": "(name) WHERE gone IS NULL", "stored": "(kept) WHERE id", "virtual": "(day) WHERE id",
              "literals": "(strftime('%j', created, 'weekday 1', '-1 day'), format('%%j %s', shift)) WHERE id", "exact": "(trim(name)) WHERE id",
              "amounts": "(date(created, '+' || id || ' day', id || ' Days', printf('-%d month', id), (id + 1) || ' hour')) WHERE id"}
LOOKUPS = ("SELECT (SELECT count(*) FROM t INDEXED BY direct WHERE date(created, 'end of month') = '2027-02-28'),"
           " (SELECT count(*) FROM t INDEXED BY through WHERE later = '2027-02-28!'), (SELECT id FROM t WHERE quoted = '\"2\"'),"
           " (SELECT count(*) FROM t INDEXED BY direct WHERE date(created, 'end of month') IS NULL)")
OLD, NEW = [[0, 0, None, 2]], [[2, 2, 2, 0]]


def rules(node):
    return node.get("/status?key=store.rules").json


def rebuilt(node):
    return {name for names in re.findall(r"depend on the state machine version: (.*)", node.log()) for name in names.split(", ")}


def upgrade(node):
    node.program = RQLITED
    return node.start()


def wait_risen(node):
    wait_until(lambda: rules(node)["in_use"] == rules(node)["newest"], "the newest state machine version")
    node.execute("CREATE TABLE IF NOT EXISTS risen(a)")


def create(node):
    node.execute(*SCHEMA, *(f'CREATE INDEX "{name}" ON t{text}' for name, text in (AFFECTED | UNAFFECTED).items()))
    assert node.query(LOOKUPS) == OLD


@pytest.fixture
def old(node):
    node.program = released_binary(TENTH)
    create(node.start())
    return node


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_only_indexes_with_an_addition_are_rebuilt(old, end):
    old.execute("CREATE TABLE nulls AS SELECT count(*) FROM t INDEXED BY through WHERE later IS NULL")
    node = upgrade(getattr(old, end)())
    node.wait_rows(LOOKUPS, NEW)
    assert wait_until(lambda: rebuilt(node), "the report") == {*AFFECTED, "sqlite_autoindex_t_1"}
    assert node.one("SELECT * FROM nulls") == 2 and node.one("PRAGMA integrity_check") == "ok"
    assert node.post("/snapshot").status == 200
    assert node.kill().start().query(LOOKUPS) == NEW
    wait_risen(node)
    assert not rebuilt(node)


@pytest.mark.soak
def test_words_and_constraints_that_resemble_a_corrected_function_cause_no_rebuild(node):
    node.program = released_binary(NINTH)
    node.start().execute("CREATE TABLE t(mail CHECK(trim(mail) <> ''), gone, instructions, instrument_id DEFAULT (unhex('41')), a AS (trim(mail)))",
                         "CREATE UNIQUE INDEX t_mail ON t(mail) WHERE gone IS NULL", "CREATE INDEX trimmed ON t(a) WHERE gone IS NULL")
    wait_risen(upgrade(node.stop()))
    assert rebuilt(node) == {"trimmed"}


def test_a_rollback_to_v1_6_0_rebuilds_only_what_the_upgrade_did(old):
    released = old.program
    old.execute("DROP INDEX exact")
    node = upgrade(old.stop())
    node.wait_rows(LOOKUPS, NEW)
    assert node.post("/snapshot").status == 200
    node.stop().program = released
    node.start().execute("UPDATE t SET gone = 1")
    assert node.query(LOOKUPS) == OLD and not rebuilt(node)
    upgrade(node.kill()).wait_rows(LOOKUPS, NEW)


def test_a_loaded_backup_of_v1_6_0_finds_its_rows(old, make_node):
    node = make_node("2").start()
    assert node.post("/db/load", old.get("/db/backup").body).status == 200
    assert node.query(LOOKUPS) == NEW


def test_a_mixed_cluster_keeps_the_old_values_until_its_last_node_is_upgraded(cluster):
    old = add(cluster, released_binary(TENTH), *CALM)
    new = add(cluster, RQLITED, *CALM, via=old)
    add(cluster, RQLITED, *CALM, via=old)
    lead(cluster, new)
    create(new)
    assert cluster.wait_same(LOOKUPS) == OLD and rules(new)["held_back_by"] == old.id
    db = Connection(new)
    db.run("BEGIN", "SELECT count(*) FROM date")
    upgrade(old.kill())
    for node in cluster.nodes:
        node.wait_rows(LOOKUPS, NEW)
    # The open transaction's snapshot still has the old index.
    assert db.run(LOOKUPS) == OLD and db.run("SELECT date(created, 'end of month') FROM t NOT INDEXED") == [[None]] * 2
    assert Connection(new).run("BEGIN", LOOKUPS, "SELECT date('2027-02-10', 'end of month')") == [["2027-02-28"]]


def leave_free(node, size):
    """Returns the file that takes the rest of the disk."""
    disk, path = os.statvfs(node.data), node.in_data("filler")
    with open(path, "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, disk.f_bavail * disk.f_frsize - size)
    return path


@pytest.mark.parametrize("remedy, has_rolled_back", [("free", False), ("drop", True), ("none needed", False)])
def test_writes_continue_while_a_rebuild_does_not_fit(node, small_disk, remedy, has_rolled_back):  # noqa: F811 (fixture)
    shift = "+1 day" if remedy == "none needed" else "end of month"
    small_disk(node)
    if has_rolled_back:
        wait_risen(node.start("-on-disk"))
        assert node.post("/snapshot").status == 200
        node.stop()
    node.program = released_binary(TENTH)
    node.start("-on-disk").execute("CREATE TABLE t(mail, created, shift)", "CREATE INDEX large ON t(date(created, shift), mail)",
                                   ROWS % 8000 + f"INSERT INTO t SELECT hex(randomblob(400)), '2027-02-10', '{shift}' FROM n")
    assert node.post("/snapshot").status == 200
    filler = leave_free(node.stop(), 18 << 20)
    upgrade(node)
    if remedy != "none needed":
        wait_until(lambda: "on node 1, or drop these indexes and recreate them afterwards: large." in rules(node).get("action", ""), "the advice")
        node.kill().start().execute("INSERT INTO t VALUES('a', '2027-02-10', 'end of month')")
        assert (rules(node)["in_use"], rules(node)["held_back_by"]) == (22, "index rebuild")
        assert node.one("SELECT count(*) FROM t INDEXED BY large WHERE date(created, shift) IS NULL") == 8001
        os.unlink(filler) if remedy == "free" else node.execute("DROP INDEX large")
    wait_risen(node)
    assert rebuilt(node) == ({"large"} if remedy == "free" else set())
    assert "held_back_by" not in rules(node) and node.one("PRAGMA integrity_check") == "ok"
