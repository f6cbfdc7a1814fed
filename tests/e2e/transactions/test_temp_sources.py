"""After a TEMP table is lost, the tables from which it was filled keep their rows."""
import pytest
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


def test_no_rows_are_destroyed_while_a_table_of_unknown_origin_is_lost(node):
    connect(node.start(), "CREATE TABLE t(k PRIMARY KEY, v); CREATE TABLE log(v); INSERT INTO t VALUES(1, 'kept')")
    copy = ["CREATE TEMP TABLE s(k, v)", "INSERT INTO s VALUES(1, 'kept')"]
    cases = [(connect(node, *steps), sql) for sql in DESTRUCTIVE for steps in (
        copy, ["BEGIN", *copy, "COMMIT"], ["SELECT * FROM t", "INSERT INTO log VALUES(1)", "; ".join(["BEGIN", *copy, "COMMIT"])])]
    node.restart()
    for db, sql in cases:
        db.run("INSERT INTO log VALUES(2)", "INSERT INTO log VALUES(replace(2, 2, 3))")
        assert "TEMP table s was lost" in db.error(sql), sql
        for again in "DROP TABLE t", "ALTER TABLE t DROP COLUMN v", "DELETE FROM t":
            assert "TEMP table s was lost" in db.error(again), again
    assert node.query("SELECT * FROM t") == [[1, "kept"]]
    db.run("DROP TABLE s", "DROP TABLE t")


SCHEMA = "CREATE TABLE t(k PRIMARY KEY, v); INSERT INTO t VALUES(1, 'kept'); CREATE TABLE sales(k, v); INSERT INTO sales VALUES(1, 2)"
CHANGES = ["UPDATE t SET v = v", "DELETE FROM t WHERE k > 1", "INSERT INTO t VALUES(1, 0) ON CONFLICT DO UPDATE SET v = v"]


def in_each_form(node, steps):
    """A connection for each way to send the statements."""
    return [connect(node, *form) for form in (steps, ["; ".join(steps)], ["BEGIN", *steps, "COMMIT"], ["; ".join(["BEGIN", *steps, "COMMIT"])])]


def test_a_lost_table_that_was_empty_stops_no_update(node):
    connect(node.start(), SCHEMA)
    connections = [db for steps in (["CREATE TEMP TABLE s(v UNIQUE)", "CREATE INDEX i ON s(v)"], ["CREATE TEMP TABLE s AS SELECT * FROM sales", "DELETE FROM s"],
                                    ["CREATE TEMP TABLE s(v)", "INSERT INTO s VALUES(1)", "DELETE FROM s WHERE v"]) for db in in_each_form(node, steps)]
    node.restart()
    for db in connections:
        db.run(*CHANGES)
        assert "was lost" in db.error("DELETE FROM t; INSERT INTO t SELECT * FROM s")
    assert "was lost" in connections[0].error("DROP TABLE t")  # the program may have ignored an error while it filled s
    assert node.query("SELECT * FROM t") == [[1, "kept"]]


def test_a_lost_table_that_only_sql_filled_protects_its_sources(node):
    connect(node.start(), SCHEMA)
    connections = [db for steps in (
        ["CREATE TEMP TABLE s AS SELECT * FROM sales"],
        ["CREATE TEMP TABLE s(k VARCHAR(10), v DEFAULT 0)", "INSERT INTO s(k) SELECT k * 2 FROM sales WHERE v IN (1, 2) LIMIT 5"],
        ["CREATE TEMP TABLE r AS SELECT substr(k, 1, 3), count(*) FROM sales GROUP BY 1, k", "CREATE TEMP TABLE s AS SELECT * FROM r"],
        ["CREATE TEMP TABLE s AS SELECT count(1), v = 1, sum(v >= 10), sum(CASE WHEN v = 1 THEN 1 ELSE 0 END), sum(v) FILTER (WHERE k) * 2 FROM sales"],
        ["CREATE TEMP TABLE s AS SELECT (SELECT max(v) FROM sales) * 1.5 + 1, EXISTS(SELECT 1 FROM sales)"],
        ["CREATE TEMP TABLE s AS WITH a AS (SELECT * FROM sales), b AS (SELECT * FROM a) SELECT * FROM b"],
    ) for db in in_each_form(node, steps)]
    node.restart()
    for db in connections:
        db.run(*CHANGES)
        assert "was lost" in db.error("UPDATE sales SET v = NULL")


def test_changing_the_main_schema_leaves_a_copy_with_its_sources(node):
    connect(node.start(), SCHEMA)
    *connections, renamer = [connect(node, "CREATE TEMP TABLE s AS SELECT * FROM sales") for _ in range(3)]
    connections[0].run("ALTER TABLE t ADD COLUMN w")
    connections[1].run("CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT 1; END")
    renamer.run("INSERT INTO s VALUES(1, 'kept')")
    renamer.run("ALTER TABLE s RENAME TO r")
    node.restart()
    assert "was lost" in renamer.error("UPDATE t SET v = v")
    for db in connections:
        db.run("UPDATE t SET v = v")
        assert "was lost" in db.error("UPDATE sales SET v = NULL")


def test_values_from_the_client_protect_every_table_however_they_arrived(node):
    connect(node.start(), SCHEMA)
    create, fill = "CREATE TEMP TABLE s(k, v)", "INSERT INTO s VALUES(1, 'kept')"
    cases = [(db, steps) for steps in (
        ["CREATE TEMP TABLE s AS SELECT 1 k, 'kept' v"], [create, "INSERT INTO s SELECT k, 'kept' v FROM sales"],
        [create, "INSERT INTO s SELECT key, value FROM json_each('[1]') AS j"], [create, fill, "INSERT INTO s SELECT * FROM sales"],
        ["CREATE TEMP TABLE s AS SELECT * FROM sales", "UPDATE s SET v = x'00' WHERE k = 1"],
        [create, fill, "CREATE TEMP TABLE r AS SELECT * FROM s", "DROP TABLE s"], [create, fill, "ALTER TABLE s RENAME TO r"],
        [create, fill, "SAVEPOINT p", "DELETE FROM s", "ROLLBACK TO p", "RELEASE p"],
        [create, fill, "SAVEPOINT p", "DROP TABLE s", "ROLLBACK TO p", "RELEASE p"],
        ["CREATE TEMP TABLE s AS SELECT k, (SELECT 'kept') FROM sales"], ["CREATE TEMP TABLE s AS SELECT (SELECT k FROM sales), 'kept'"],
        ["CREATE TEMP TABLE s AS WITH w(v) AS (SELECT 'kept') SELECT * FROM w, sales"], ["CREATE TEMP TABLE IF NOT EXISTS s AS SELECT 'kept'"],
        ["CREATE TEMP TABLE s AS SELECT * FROM sales", "UPDATE s SET k = (SELECT k FROM sales), v = CASE WHEN k = 1 THEN 'kept' END"],
        ["CREATE TEMP TABLE s AS SELECT * FROM sales", "ALTER TABLE s ADD COLUMN w DEFAULT 'kept'"],
        *(["CREATE TEMP TABLE s AS SELECT * FROM sales", sql] for value in ("CASE k WHEN 1 THEN -7 END", "coalesce(v, 'a')", "json_set(v, '$.a', 7)", ".5")
          for sql in (f"UPDATE s SET v = {value}", f"INSERT INTO s SELECT k, {value} FROM sales")),
        ["CREATE VIRTUAL TABLE temp.s USING fts5(k, v)", fill],
    ) for db in in_each_form(node, steps)]
    node.restart()
    for db, steps in cases:
        assert "was lost" in db.error("DELETE FROM t WHERE k"), steps


RELATED = """CREATE TABLE parent(k INTEGER PRIMARY KEY, v); INSERT INTO parent VALUES(1, 0);
    CREATE TABLE t(k REFERENCES parent ON DELETE CASCADE ON UPDATE SET NULL, v); INSERT INTO t VALUES(1, 'kept');
    CREATE VIEW w AS SELECT * FROM t; CREATE TRIGGER instead_of INSTEAD OF DELETE ON w BEGIN DELETE FROM t WHERE k; END;
    CREATE TABLE other AS SELECT 0 v; CREATE TABLE log(v); CREATE TRIGGER audit AFTER UPDATE ON other BEGIN INSERT INTO log SELECT k FROM t; END"""
COPY = "CREATE TEMP TABLE s AS SELECT * FROM t"
TRIGGER = "CREATE TRIGGER wipe AFTER UPDATE ON other BEGIN DELETE FROM t; END"


@pytest.mark.parametrize("flags, pragma", [(["-fk"], "SELECT 1"), ([], "PRAGMA foreign_keys = ON")])
def test_a_write_fails_only_if_it_reaches_a_source(node, flags, pragma):
    connect(node.start(*flags), RELATED)
    cases = [(db, sql) for sql in ("DELETE FROM parent WHERE k", "REPLACE INTO parent VALUES(1, 0)", "UPDATE parent SET k = 2", "DROP TABLE parent",
                                   "DELETE FROM w WHERE k") for db in in_each_form(node, [COPY])]
    node.restart(*flags)
    for db, sql in cases:
        db.run(pragma, "UPDATE other SET v = 1", "BEGIN", "INSERT INTO log VALUES(0)", ["UPDATE parent SET v = ?", 1], "COMMIT")
        db.run(["UPDATE other SET v = ?", 2], ["UPDATE other SET v = ?", 3], params="transaction")
        assert "was lost" in db.error("UPDATE other SET v = 4", sql, params="transaction"), sql
    assert node.query("SELECT * FROM t, other") == [[1, "kept", 3]]


def test_a_trigger_that_is_newer_than_the_copy_cannot_empty_the_source(node):
    connect(node.start(), RELATED)
    db, atomic, interactive = (connect(node, COPY) for _ in range(3))
    node.restart()
    update = "UPDATE other SET v = 1"
    assert "was lost" in atomic.error(TRIGGER, update, params="transaction")
    assert "was lost" in interactive.error("BEGIN", TRIGGER, update)
    interactive.run("ROLLBACK")
    db.run(*[update] * 20)  # a cached program must not hide the trigger
    node.execute(TRIGGER)
    assert "was lost" in db.error(update)


def test_a_source_is_protected_under_another_name(node):
    connect(node.start(), SCHEMA, "CREATE VIRTUAL TABLE f USING fts5(v, content=t); CREATE TABLE a AS SELECT 1 v")
    cases = {"t": connect(node, "CREATE TEMP TABLE s AS SELECT * FROM f"),
             "b": connect(node, "CREATE TEMP TABLE s AS SELECT * FROM a", "ALTER TABLE a RENAME TO b", "CREATE TABLE a(v)"),
             "orders": connect(node, "CREATE TEMP TABLE s AS SELECT * FROM sales")}
    node.execute("ALTER TABLE sales RENAME TO orders")
    node.restart()
    for table, db in cases.items():
        assert "was lost" in db.error(f"UPDATE {table} SET v = NULL"), table


def test_an_empty_staging_table_keeps_rows_from_being_discarded(node):
    connect(node.start(), SCHEMA)
    cases = [(connect(node, "CREATE TEMP TABLE s(k, v)"), sql) for sql in ("DELETE FROM t RETURNING *", "DROP TABLE t")]
    cases.append((connect(node, COPY, "DELETE FROM s"), "UPDATE t SET v = NULL"))
    node.restart()
    for db, sql in cases:
        assert "was lost" in db.error(sql), sql


def test_rows_on_their_way_to_a_lost_table_are_not_deleted(node):
    connect(node.start(), SCHEMA)
    script, returning, careless = (connect(node, "CREATE TEMP TABLE s(k, v)") for _ in range(3))
    node.restart()
    assert "was lost" in script.error("DELETE FROM t WHERE k; INSERT INTO t SELECT * FROM s")
    assert "was lost" in returning.error("DELETE FROM t WHERE k RETURNING *")
    assert "was lost" in careless.error("INSERT INTO s SELECT * FROM t")
    assert "was lost" in careless.error("DELETE FROM t WHERE k")
    assert node.query("SELECT * FROM t") == [[1, "kept"]]


def test_a_retry_across_the_loss_runs_once_and_spares_the_source(node):
    connect(node.start("-fk"), RELATED)
    unrelated, cascading = connect(node, COPY), connect(node, COPY)
    unrelated.run("UPDATE other SET v = v + 1")
    node.restart("-fk")
    assert unrelated.retry()["results"][0]["rows_affected"] == 1
    assert "outcome is unknown" in cascading.error("DELETE FROM parent WHERE k", options="retry")
    assert node.query("SELECT * FROM t, other") == [[1, "kept", 1]]


def test_a_retry_does_not_bypass_the_refusal(node):
    db = connect(node.start(), "CREATE TABLE t AS SELECT 1 v", "CREATE TEMP TABLE s AS SELECT 1 v")
    node.restart()
    assert "was lost" in db.error("UPDATE t SET v = NULL")
    db.retry()
    assert node.query("SELECT v FROM t") == [[1]]


@pytest.mark.exhaustive
def test_each_kind_of_copy_protects_its_source(node):
    connect(node.start(), "CREATE TABLE t(k PRIMARY KEY, v); CREATE TABLE u(v); INSERT INTO t VALUES(1, 'kept')",
            "CREATE VIEW inner_view AS SELECT * FROM t; CREATE VIEW outer_view AS SELECT * FROM inner_view; CREATE VIEW other AS SELECT * FROM u")
    cases = [(connect(node, *steps), sql) for copy in COPIES for sql in DESTRUCTIVE for steps in (copy, ["BEGIN", *copy, "COMMIT"])]
    node.restart()
    for db, sql in cases:
        db.run("INSERT INTO u VALUES(1)")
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
