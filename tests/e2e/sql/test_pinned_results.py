"""The node gives the results of the pinned SQLite where an earlier one, or a function that we replace, gave others.

Unmodified SQLite is the control for each expected value.
"""
import sqlite3
from contextlib import closing

import pytest
import unmodified_sqlite
from conftest import build_for_tests
from frames import grpc_send
from peer import field, statements

NOCASE = ["CREATE TABLE person(name TEXT, n TEXT COLLATE NOCASE)", "INSERT INTO person VALUES('Ann', 'A')"]
PAIRS = ["CREATE TABLE e(x, y)", "INSERT INTO e VALUES(5, 6), (7, 8)"]
# A statement that must fail is paired with a part of its error. The last statement is a query, and the second item its rows.
CASES = {
    "upsert_in_a_trigger_after_a_rename": ([
        "CREATE TABLE tally(k PRIMARY KEY, n)", "CREATE TABLE hit(k, n)",
        "CREATE TRIGGER up AFTER INSERT ON hit BEGIN INSERT INTO tally VALUES(new.k, new.n) ON CONFLICT(k) DO UPDATE SET n = n + excluded.n; END",
        "INSERT INTO hit VALUES('a', 40)", "ALTER TABLE tally RENAME TO total", "INSERT INTO hit VALUES('a', 2)", "SELECT n FROM total"], [[42]]),
    "generated_column_before_an_update": ([
        "CREATE TABLE line(price, n, total AS (price * n))", "INSERT INTO line VALUES(10, 1)",
        "CREATE TRIGGER cap BEFORE UPDATE ON line WHEN new.total > 100 BEGIN SELECT RAISE(ABORT, 'too much'); END",
        ("UPDATE line SET n = 50", "too much"), "SELECT total FROM line"], [[10]]),
    "collation_of_excluded": ([
        "CREATE TABLE u(id INT UNIQUE, role TEXT COLLATE NOCASE)", "INSERT INTO u VALUES(1, 'guest')",
        "INSERT INTO u VALUES(1, 'Admin') ON CONFLICT(id) DO UPDATE SET role = excluded.role WHERE excluded.role <> 'admin'",
        "SELECT role FROM u"], [["guest"]]),
    "comment_after_an_added_column": ([
        "CREATE TABLE p(a)", "ALTER TABLE p ADD COLUMN note TEXT -- why\n;", "SELECT name FROM pragma_table_info('p')"], [["a"], ["note"]]),
    "rename_beside_an_alias_in_a_trigger": ([
        "CREATE TABLE a(x)", "CREATE TABLE b(y)", "INSERT INTO b VALUES(1)",
        "CREATE TRIGGER g AFTER INSERT ON a BEGIN UPDATE b AS t SET y = t.y + 1; END",
        "ALTER TABLE a RENAME TO c", "INSERT INTO c VALUES(0)", "SELECT y FROM b"], [[2]]),
    "dropped_foreign_key": ([
        "CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(id, CONSTRAINT up FOREIGN KEY(id) REFERENCES p)",
        "ALTER TABLE c DROP CONSTRAINT up", "SELECT count(*) FROM pragma_foreign_key_list('c')"], [[0]]),
    "cascade_to_an_untyped_column": ([
        "PRAGMA foreign_keys = ON", "CREATE TABLE zone(zip TEXT PRIMARY KEY)", "CREATE TABLE home(zip REFERENCES zone ON DELETE CASCADE)",
        "INSERT INTO zone VALUES('90210')", "INSERT INTO home VALUES(90210)", "DELETE FROM zone", "SELECT count(*) FROM home"], [[0]]),
    "count_over_a_window": ([*PAIRS, "SELECT count(*) FROM (SELECT 0 UNION ALL SELECT rank() OVER (ORDER BY x) FROM e ORDER BY 1)"], [[3]]),
    "count_over_a_moving_frame": ([
        *PAIRS, "SELECT count(*) FROM (SELECT y, x FROM e UNION ALL"
        " SELECT y, first_value(x) OVER (ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING) FROM e ORDER BY 2)"], [[4]]),
    "right_join_with_an_expression_index": ([
        "CREATE TABLE none(a)", "CREATE TABLE score(n)", "CREATE INDEX doubled ON score(n * 2)",
        "SELECT n * 2, count(*) FROM none AS one, none AS two RIGHT JOIN score ON n * 2 = 8"], [[None, 0]]),
    "copy_between_other_primary_keys": ([
        "CREATE TABLE o(id NOT NULL UNIQUE, city, land, PRIMARY KEY(land, city)) WITHOUT ROWID",
        "CREATE TABLE n(id PRIMARY KEY, city, land) WITHOUT ROWID", "INSERT INTO o VALUES(1, 'Bern', 'CH')",
        "INSERT INTO n SELECT * FROM o", "SELECT city FROM n"], [["Bern"]]),
    "upsert_whose_trigger_deletes_the_row": ([
        "CREATE TABLE q(v, k UNIQUE)", "INSERT INTO q VALUES(0, 'a'), (0, 'b'), (0, 'c')",
        "CREATE TRIGGER d BEFORE UPDATE ON q BEGIN DELETE FROM q WHERE k = old.k; END",
        "INSERT INTO q VALUES(1, 'b'), (1, 'z') ON CONFLICT(k) DO UPDATE SET v = 2", "PRAGMA integrity_check"], [["ok"]]),

    "logarithm_to_a_small_base": (["SELECT log(0.5, 4), log(1, 4)"], [[-2.0, None]]),
    "collation_after_rows_of_values": (["SELECT count(*) FROM (VALUES('a'), ('b') UNION SELECT 'A' COLLATE NOCASE)"], [[2]]),
    "path_of_the_last_element": ([
        """SELECT t.path FROM (VALUES('$.a[#-1]'), ('$.a[1]'), ('$."b.c"')), json_tree('{"a": [1, 2], "b.c": 3}', column1) AS t"""],
        [["$.a"], ["$.a"], ["$"]]),

    # [sqlite-results#changes-from-sqlite-3534]
    "collation_in_a_list": ([*NOCASE, "SELECT count(*) FROM person WHERE name IN ('ann' COLLATE NOCASE)"], [[0]]),
    "collation_in_a_row_value": ([*NOCASE, "SELECT ('a', 1) = (SELECT n, 1 FROM person)"], [[0]]),
    "dates": (["SELECT date('2026-01-01 24:00'), time('24:30'), date('2027-02-31', 'start of day'), date('2027-01-06', 'weekday -0')"],
              [["2026-01-02", None, "2027-03-03", "2027-01-03"]]),
    "added_rowid_alias": ([*PAIRS, ("ALTER TABLE e ADD COLUMN oid", "oid"), "SELECT count(*) FROM pragma_table_info('e')"], [[2]]),
    "dropped_column_in_double_quotes": ([
        *PAIRS, 'CREATE VIEW v AS SELECT "y" FROM e', ("ALTER TABLE e DROP COLUMN y", "error in view v"), "SELECT * FROM v"], [[6], [8]]),
    "coordinates": ([
        "CREATE VIRTUAL TABLE r USING rtree(id, a, b)", "INSERT INTO r VALUES(1, 52.52, 52.52)",
        "CREATE VIRTUAL TABLE i USING rtree_i32(id, a, b)", "INSERT INTO i VALUES(1, 0, 4294967296)",
        "SELECT round(r.a, 6), i.b FROM r, i"], [[52.519997, 2147483647]]),
    "empty_results": (["SELECT format(''), typeof(substr(x'', 1))"], [["", "blob"]]),
    "first_row_of_a_union": (["SELECT 5 UNION SELECT 3 LIMIT 1"], [[5]]),
}


@pytest.fixture
def control():
    unmodified_sqlite.load(build_for_tests("unmodified-sqlite.so"))
    with closing(unmodified_sqlite.Control()) as db:
        yield db


@pytest.mark.quick
@pytest.mark.parametrize("name", CASES)
def test_the_result_is_that_of_unmodified_sqlite(running, control, name):
    (*setup, query), rows = CASES[name]
    for step in setup:
        sql, error = step if isinstance(step, tuple) else (step, "")
        for result in control.run(sql), running.execute(sql, errors=True)[0]:
            assert error in result["error"] if error else "error" not in result, sql
    assert [list(row) for row in control.rows(query)] == rows
    assert running.query(query) == rows


def test_json_from_a_subquery_stays_json(running, control):
    query = "SELECT json_object('a', (SELECT json_array(1))), json_array((SELECT json('{}') UNION ALL SELECT 1))"
    assert [list(row) for row in control.rows(query)] == [['{"a":"[1]"}', '["{}"]']]
    running.execute(f"CREATE TABLE t AS {query}")
    assert running.query(query) == running.query("SELECT * FROM t") == [['{"a":[1]}', "[{}]"]]


def test_the_limit_of_a_collated_compound_sees_its_common_table_expressions(running):
    query = "WITH t(n) AS (VALUES(1), (2)) SELECT n FROM t UNION SELECT 3 ORDER BY 1 COLLATE NOCASE LIMIT (SELECT max(n) FROM t)"
    running.execute("CREATE TABLE t AS SELECT 9 AS n", "CREATE VIEW v AS " + query, "ALTER TABLE t RENAME n TO m")
    for sql in query, "SELECT * FROM v", "WITH t(n) AS (VALUES(7)) SELECT * FROM v":
        assert running.query(sql) == [[1], [2]], sql


def load_schema_row(node, directory, kind, name, sql):
    """Loads a file with the table t, and that further row in its schema."""
    with closing(sqlite3.connect(f"{directory}/file.db", isolation_level=None)) as db:
        db.executescript("CREATE TABLE t(a); PRAGMA writable_schema=ON")
        db.execute("INSERT INTO sqlite_schema VALUES(?, ?, ?, 0, ?)", (kind, name, "t" if kind == "trigger" else name, sql))
    with open(f"{directory}/file.db", "rb") as file:
        return node.post("/db/load", file.read(), headers={"Content-Type": "application/octet-stream"})


def test_a_schema_row_may_have_text_after_its_statement(running, directory):
    assert load_schema_row(running, directory, "view", "v", "CREATE VIEW v AS SELECT 7;\n-- edited\n").status == 200
    assert running.restart().query("SELECT * FROM v") == [[7]]


@pytest.mark.exhaustive
def test_a_stored_trigger_may_have_more_steps_than_a_new_one(running, directory):
    trigger = f"CREATE TRIGGER g AFTER DELETE ON t BEGIN {'SELECT 1;' * 65001} END"
    assert load_schema_row(running, directory, "trigger", "g", trigger).status == 200
    running.execute("INSERT INTO t VALUES(1)")
    assert running.query("SELECT a FROM t") == [[1]]


def test_a_dump_with_an_index_on_a_shadow_table_loads(running, make_node):
    running.execute("CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES('word')", "CREATE INDEX i ON f_content(c0)")
    other = make_node("2").start()
    assert "error" not in other.post("/db/load", running.get("/db/backup?fmt=sql").body).text
    assert other.query("SELECT c0 FROM f_content INDEXED BY i") == [["word"]]


def test_readers_know_the_triggers(running, directory):
    assert load_schema_row(running, directory, "trigger", "g", "CREATE TRIGGER g AFTER nonsense").status == 400
    running.execute("CREATE TABLE log(a)", "CREATE VIEW v AS SELECT a FROM log",
                    "CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN INSERT INTO log VALUES(new.a); END")
    assert "Program" in str(running.query("EXPLAIN INSERT INTO v VALUES(1)"))


def test_a_read_that_keeps_its_snapshot_sees_a_new_table(running):
    """SQLite does not read a changed schema while another statement of the connection runs, as the one that holds the snapshot does."""
    for serial in range(1, 9):
        running.execute(f"CREATE TABLE t{serial} AS SELECT 'row {serial}'")
        run = statements(f"SELECT * FROM t{serial}") + field(5, "reader") + field(12, serial) + field(30, 1)  # connection_id, serial, keep_snapshot
        assert f"row {serial}" in str(grpc_send(running, "/rqlite.v1.Database/Run", run))
