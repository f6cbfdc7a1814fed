"""After a TEMP table is lost, the tables from which it was filled keep their rows."""
from json_connection import Connection

DESTRUCTIVE = ["DROP TABLE t", "DELETE FROM main.T", "ALTER TABLE t DROP COLUMN v", 'UPDATE "t" SET v = NULL', "DELETE FROM t WHERE k > 0",
               "REPLACE INTO t VALUES(1, NULL)", "INSERT INTO t VALUES(1, 0) ON CONFLICT DO UPDATE SET v = NULL"]
COPIES = [["CREATE TEMP TABLE s AS SELECT * FROM t"],
          ["CREATE TEMP TABLE s AS SELECT k, v FROM (SELECT 1 u, 2 WHERE 1 ORDER BY 1, u) a, (main.[T])"],
          ["CREATE TEMP TABLE s(k, v); INSERT INTO s SELECT k, v FROM (SELECT 1) JOIN t"],
          ["CREATE TEMP TABLE s AS SELECT * FROM outer_view"],
          ["SELECT * FROM inner_view", "CREATE TEMP TABLE s(k, v)", "INSERT INTO s VALUES(1, 'kept')"],
          ["SELECT * FROM t", "CREATE TEMP TABLE s(k, v)", "INSERT INTO s VALUES(1, 'kept')"]]


def connect(node, *statements):
    db = Connection(node)
    db.run(*statements)
    return db


def test_writes_that_destroy_the_source_of_a_lost_copy_fail(node):
    connect(node.start(), "CREATE TABLE t(k PRIMARY KEY, v); CREATE TABLE u(v); INSERT INTO t VALUES(1, 'kept')",
            "CREATE VIEW inner_view AS SELECT * FROM t; CREATE VIEW outer_view AS SELECT * FROM inner_view; CREATE VIEW other AS SELECT * FROM u")
    cases = [(connect(node, *steps), sql, explicit) for copy in COPIES for sql in DESTRUCTIVE
             for explicit, steps in enumerate((copy, ["BEGIN", *copy, "COMMIT"]))]
    node.restart()
    for db, sql, explicit in cases:
        db.run("INSERT INTO u VALUES(1)", "UPDATE u SET v = 2", "DELETE FROM u" if explicit else "DELETE FROM u WHERE v")
        assert "TEMP table s was lost" in db.error(sql), sql
    assert node.query("SELECT * FROM t") == [[1, "kept"]]
    db.run("DROP TABLE s", "DROP TABLE t")


def test_the_source_stays_protected_after_its_view_is_dropped(node):
    connect(node.start(), "CREATE TABLE t AS SELECT 1 v")
    steps = ["BEGIN", "CREATE TEMP TABLE s AS SELECT * FROM w", "DROP VIEW w", "COMMIT"]
    connections = []
    for requests in steps, ["; ".join(steps)]:
        node.execute("CREATE VIEW w AS SELECT * FROM t")
        connections.append(connect(node, *requests))
    node.restart()
    for db in connections:
        assert "was lost" in db.error("UPDATE t SET v = NULL")


def test_resolving_views_takes_no_snapshot(node):
    db = connect(node.start(), "CREATE TABLE t AS SELECT 1 v", "CREATE TEMP TABLE s(v)", "SELECT * FROM t", "BEGIN CONCURRENT", "INSERT INTO s VALUES(1)")
    node.execute("UPDATE t SET v = 2")
    assert db.run("SELECT v FROM t") == [[2]]


def test_a_program_that_never_drops_its_copy_updates_the_source_after_one_error(node):
    db = connect(node.start(), "CREATE TABLE t AS SELECT 1 v", "BEGIN; CREATE TEMP TABLE s AS SELECT * FROM t; COMMIT")
    viewer = connect(node, "CREATE TEMP VIEW s AS SELECT * FROM t")
    node.restart()
    viewer.run("UPDATE t SET v = v + 1")
    assert "was lost" in db.error("UPDATE t SET v = v + 1")
    assert db.run("UPDATE t SET v = v + 1", "SELECT v FROM t") == [[3]]
    assert "was lost" in db.error("DROP TABLE t")
