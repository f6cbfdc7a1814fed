"""Stored data of v1.7.0 that later versions correct: indexes on unicode(), substr() or a large REAL default."""
import pytest
import releases
from conftest import wait_until
from json_connection import Connection
from released_indexes import CODE_AFFECTED, CODE_LOOKUPS, load_backup, unpack
from releases import ELEVENTH
from test_index_rebuilds import rebuilt, wait_risen

pytestmark = pytest.mark.exhaustive


def restart_from_a_snapshot(node):
    assert node.post("/snapshot").status in (200, 204)
    return node.restart()


def test_an_upgrade_rebuilds_only_the_selected_indexes(node, directory):
    wait_risen(unpack(ELEVENTH, "kill", node, directory).start())
    assert rebuilt(node) == set(CODE_AFFECTED)
    assert node.query(CODE_LOOKUPS) == [[1, 1, 1]] and node.one("PRAGMA integrity_check") == "ok"
    restart_from_a_snapshot(node).execute("INSERT INTO risen VALUES(1)")
    assert not rebuilt(node) and node.query(CODE_LOOKUPS) == [[1, 1, 1]]


def test_a_loaded_backup_has_the_selected_indexes_rebuilt(node, directory):
    releases.unpack(f"{ELEVENTH}-indexes-kill", directory)
    assert load_backup(node.start(), directory).status == 200
    assert node.query(CODE_LOOKUPS) == [[1, 1, 1]] and node.one("PRAGMA integrity_check") == "ok"


def test_reads_avoid_an_index_whose_values_collide_but_logged_statements_keep_their_plan(node, directory):
    def load():
        assert load_backup(node, directory).status == 200

    found = "SELECT count(*) FROM u %s WHERE b = 9007199254740992.0"
    wait_risen(unpack(ELEVENTH, "colliding", node, directory).start())
    for change in lambda: None, lambda: restart_from_a_snapshot(node), load:
        change()
        wait_until(lambda: "collides" in node.get("/status?key=store.sqlite3.wrong_indexes").text, "the index to be reported")
        assert node.one(found % "") == node.one(found % "INDEXED BY collides") == 2
        assert node.one("SELECT count(*) FROM (SELECT DISTINCT b FROM u)") == 1
        for sql in "SELECT 1 IN (SELECT b FROM u)", "SELECT count(*) FROM u", "SELECT max(b) FROM u":
            assert "collides" not in str(node.query("EXPLAIN QUERY PLAN " + sql))
        assert "INDEX coll " in str(node.query("EXPLAIN QUERY PLAN SELECT * FROM u WHERE a + 1 = 2"))
        db = Connection(node)
        assert db.run("BEGIN", "CREATE TABLE logged AS " + found % "", "SELECT * FROM logged") == [[1]]
        db.run("COMMIT")
        node.execute("DROP TABLE logged")
    node.execute("DROP INDEX collides", "DELETE FROM u WHERE a = 2", "CREATE UNIQUE INDEX collides ON u(b)")
    assert "collides" in str(node.query("EXPLAIN QUERY PLAN " + found % ""))
