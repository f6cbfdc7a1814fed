"""Stored data that versions 24 and 25 correct: FTS5's totals, and indexes on unicode(), substr() or a large REAL default."""
import os

import pytest
from conftest import RQLITED, wait_until
from json_connection import Connection
from released_indexes import ROWS
from test_full_disks import small_disk  # noqa: F401 (fixture)
from test_index_rebuilds import leave_free, rebuilt, rules, wait_risen

pytestmark = pytest.mark.exhaustive

SCHEMA = ["CREATE TABLE t(id INTEGER PRIMARY KEY, a, n, code AS (unicode(a)))", "INSERT INTO t VALUES(1, char(65535), -2000000000)",
          "ALTER TABLE t ADD b REAL DEFAULT 9007199254740993", "ALTER TABLE t ADD c DOUBLE DEFAULT ('-9007199254740993')",
          "ALTER TABLE t ADD third REAL DEFAULT 0.3333333333333333", "ALTER TABLE t ADD whole INT DEFAULT 9007199254740993"]
AFFECTED = {"by_code": "(code)", "by_start": "(substr(a, n))", "by_b": "(b)", "by_c": "(id, c)", "far": "(SUBSTRING(a, -2000000000))",
            "domain": "(substr(a, instr(a, '@') + 1)) WHERE id"}
# An affected partial index is always rebuilt, so these show the selection itself.
UNAFFECTED = {"prefix": "(substr(a, 1, 3), substr(a, n, n)) WHERE id", "suffix": "(substr(a, -3), substr(a, 2)) WHERE id",
              "defaults": "(third, whole) WHERE id"}
LOOKUPS = ("SELECT (SELECT count(*) FROM t INDEXED BY by_code WHERE code = unicode(char(65535))),"
           " (SELECT count(*) FROM t INDEXED BY by_start WHERE substr(a, n) = substr(char(65535), -2000000000)),"
           " (SELECT count(*) FROM t INDEXED BY by_b WHERE b = 9007199254740992.0)")


def start_with_indexes(node, program):
    node.program = program
    node.start().execute(*SCHEMA, *(f"CREATE INDEX {name} ON t{text}" for name, text in (AFFECTED | UNAFFECTED).items()))
    return node


def switch(node, program):
    assert node.post("/snapshot").status in (200, 204)
    node.stop().program = program
    return node.start()


def load(node, image):
    response = node.post("/db/load", image, headers={"Content-Type": "application/octet-stream"})
    assert response.status == 200
    return response


def test_an_upgrade_rebuilds_only_the_selected_indexes_and_a_rollback_rebuilds_them_again(node, previous_release):
    start_with_indexes(node, previous_release).kill().program = RQLITED
    wait_risen(node.start())
    assert rebuilt(node) == set(AFFECTED)
    assert node.query(LOOKUPS) == [[1, 1, 1]] and node.one("PRAGMA integrity_check") == "ok"
    switch(node, RQLITED).execute("INSERT INTO risen VALUES(1)")
    assert not rebuilt(node) and node.query(LOOKUPS) == [[1, 1, 1]]

    assert switch(node, previous_release).query(LOOKUPS) == [[1, 1, 1]]
    node.execute("REINDEX by_b", "REINDEX by_c")  # the step of the upgrade guide
    assert node.one("PRAGMA integrity_check") == "ok"
    wait_risen(switch(node, RQLITED))
    assert node.query(LOOKUPS) == [[1, 1, 1]] and node.one("PRAGMA integrity_check") == "ok"


def test_a_loaded_backup_has_the_selected_indexes_rebuilt(node, make_node, previous_release):
    load(node.start(), start_with_indexes(make_node("2"), previous_release).get("/db/backup").body)
    assert node.query(LOOKUPS) == [[1, 1, 1]] and node.one("PRAGMA integrity_check") == "ok"


def test_reads_avoid_an_index_whose_values_collide_but_logged_statements_keep_their_plan(node, previous_release):
    found = "SELECT count(*) FROM u %s WHERE b = 9007199254740992.0"
    node.program = previous_release
    node.start().execute("CREATE TABLE u(a, pad); INSERT INTO u VALUES(1, 0)", "ALTER TABLE u ADD b REAL NOT NULL DEFAULT 9007199254740993",
                         "CREATE UNIQUE INDEX collides ON u(b)", "INSERT INTO u VALUES(2, 0, 9007199254740992)", "CREATE INDEX coll ON u(a + 1)")
    image = node.get("/db/backup").body
    wait_risen(switch(node, RQLITED))
    for change in lambda: None, lambda: switch(node, RQLITED), lambda: load(node, image):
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


def test_a_rebuild_that_does_not_fit_withholds_only_version_25(node, previous_release, small_disk):  # noqa: F811 (fixture)
    small_disk(node).program = previous_release
    node.start("-on-disk").execute("CREATE TABLE t(a, pad)", "CREATE INDEX large ON t(unicode(a), pad)",
                                   ROWS % 8000 + "INSERT INTO t SELECT char(65535), printf('%0800d', i) FROM n")
    assert node.post("/snapshot").status == 200
    node.stop().program = RQLITED
    filler = leave_free(node, 18 << 20)
    node.start()
    wait_until(lambda: "afterwards: large." in rules(node).get("action", ""), "the advice")
    node.execute("INSERT INTO t VALUES(char(65535), 0)")
    assert (rules(node)["in_use"], rules(node)["held_back_by"]) == (24, "index rebuild")
    assert node.one("SELECT count(*) FROM t WHERE unicode(a) = 65533") == 8001
    os.unlink(filler)
    wait_risen(node)
    assert node.one("SELECT count(*) FROM t WHERE unicode(a) = 65535") == 8001


def test_ranks_are_right_in_tables_that_the_release_has_deleted_from(node, previous_release):
    def both(sql):
        node.execute(sql.format("f"), sql.format("g"))

    def ranks_agree():
        return node.one("SELECT (SELECT rank FROM f('w1')) = (SELECT rank FROM g('w1'))")

    node.program = previous_release
    node.start().execute("CREATE VIRTUAL TABLE f USING fts5(a, b, content='', contentless_delete=1)", "CREATE VIRTUAL TABLE g USING fts5(a, b)")
    both(ROWS % 20 + "INSERT INTO {}(a, b) SELECT 'w' || i, printf('%.*c', i, 'x') || ' y' FROM n")
    for deleted in "rowid > 15", "rowid > 9":
        both("DELETE FROM {} WHERE " + deleted)
        assert not ranks_agree()
        wait_risen(switch(node, RQLITED))
        assert ranks_agree() and ranks_agree()
        both("INSERT INTO {}(a) VALUES('one more')")
        both("DELETE FROM {} WHERE rowid = 2")
        assert ranks_agree()
        switch(node, previous_release)
        assert ranks_agree() and node.one("PRAGMA integrity_check") == "ok"
