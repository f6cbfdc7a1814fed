"""The library of rqlite-run behaves as SQLite does, or returns an error."""
import runpy
import subprocess
from pathlib import Path

import pytest
from conftest import BIN, ROOT, SANITIZED
from run_fixtures import PROGRAMS, PYTHON, app, each_route, launcher  # noqa: F401 (fixtures)

pytestmark = pytest.mark.usefixtures("each_route")

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "


@pytest.mark.soak
@pytest.mark.exhaustive("network-*", "replica-transactions", "replica-values")
@pytest.mark.parametrize("name", [each.__name__ for each in runpy.run_path(PROGRAMS / "scenarios.py")["SCENARIOS"]])
def test_results_equal_sqlites(app, name):
    command = PYTHON, PROGRAMS / "scenarios.py", name
    assert app.run(*command).stdout == app.plain(*command) != ""


@pytest.mark.skipif(SANITIZED, reason="the sanitizers do not follow Ruby's longjmp()")
def test_ruby_sees_current_columns_and_survives_exceptions(app):
    command = "/usr/bin/ruby", PROGRAMS / "callbacks.rb"
    assert app.run(*command).stdout == app.plain(*command)


@pytest.fixture
def calls(app):
    subprocess.check_call(["cc", PROGRAMS / "calls.c", "-lsqlite3", "-o", app.directory / "calls"])
    app.env["ASAN_OPTIONS"] = "detect_leaks=1"
    return app.directory / "calls"


def test_c_calls_equal_sqlites(app, node, calls):
    assert app.run(calls).stdout == app.plain(calls)
    assert node.one("SELECT count(*) FROM t") == 22


def test_unsupported_calls_fail_and_change_nothing(app, node, calls):
    output = app.run(calls, "refused").stdout
    assert "range 25, sorts -1" in output
    assert output.count("1 rqlite-run does not support") == 6
    assert node.query("SELECT * FROM t") == [["a"]]


def test_every_symbol_is_classified():
    def exports(name):
        words = subprocess.check_output(["nm", "-Dj", "--defined-only", Path(BIN, "../lib/rqlite-run", name)], text=True).split()
        return {word.removeprefix("sqlite3_") for word in words if word.startswith("sqlite3_")}

    sections = Path(ROOT, "clients/run/forward/symbols.txt").read_text().split("\n[")[1:]
    replaced, refused, safe = (set(section.partition("\n")[2].split()) for section in sections)
    system = exports("libsqlite3-system.so")
    assert system - replaced - refused - safe == set()
    assert exports("preload.so.0") == replaced | refused
    assert (replaced | refused) & system == system - safe


def test_call_tables_fetch_no_table_and_local_execution_is_bounded(app, node):
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", NUMBERS % 100000 + "INSERT INTO t SELECT i, i FROM n")
    db = app.connect("--local-limit", "1")
    db.evaluate("db.create_function('pure', 1, hex, deterministic=True), db.create_function('impure', 1, hex)")
    assert db("BEGIN", "UPDATE t SET v = pure(v) WHERE id = 255") == db("UPDATE t SET v = impure(id) WHERE id = 255") == []
    assert "uses impure, so rqlite-run must fetch the table t, which exceeds --local-limit" in db("UPDATE t SET v = impure(id)")
    assert db("COMMIT") == []
    assert node.query("SELECT * FROM t WHERE v <> id") == [[255, "0xff"]]


def test_local_execution_refuses_what_it_would_get_wrong(app, node):
    node.execute("CREATE TABLE t(v)", "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END", "CREATE VIRTUAL TABLE f USING fts5(v)",
                 "CREATE TABLE w(v PRIMARY KEY) WITHOUT ROWID", "CREATE TABLE c(v CHECK(lower(v)))")
    db = app.connect()
    db.evaluate("db.create_function('pure', 1, str, deterministic=True), db.create_function('lower', 1, str, deterministic=True)")
    db.evaluate("db.create_function('rows', 0, lambda: len(db.execute('SELECT * FROM t').fetchall()))")
    for sql, cause in {"INSERT INTO t VALUES(lower(1))": "triggers", "SELECT lower(1) FROM t JOIN f USING(v)": "virtual table",
                       "INSERT INTO w VALUES(lower(1))": "WITHOUT ROWID", "SELECT lower(name) FROM dbstat": "database file",
                       "CREATE INDEX i ON t(pure(v))": "in the schema", "INSERT INTO c VALUES(1)": "in the schema",
                       "CREATE TRIGGER g AFTER UPDATE OF v ON t BEGIN SELECT pure(1); END": "in the schema",
                       "INSERT INTO t VALUES(rows()), (rows())": "raised exception"}.items():
        assert db(sql) == [] if app.uses_replica and cause == "virtual table" else cause in db(sql)


@pytest.mark.soak("replica")
def test_a_million_rows_take_little_memory(app):
    db = app.connect()
    sql = NUMBERS % 10**6 + "SELECT i, zeroblob(40) FROM n"
    assert db.evaluate(f"sum(row[0] for row in db.execute({sql!r}))") == 500000500000
    peak_kb = db.evaluate("int(open('/proc/self/status').read().split('VmHWM:')[1].split()[0])")
    assert SANITIZED or peak_kb < 32000


def test_a_statement_that_could_not_be_explained_does_not_run(app, node):
    node.execute("CREATE TABLE t(v)")
    program = """if 1:
        import ctypes
        sqlite, db, insert = ctypes.CDLL("libsqlite3.so.0"), ctypes.c_void_p(), ctypes.c_void_p()
        sqlite.sqlite3_open(b"app.db", ctypes.byref(db))
        sqlite.sqlite3_prepare_v2(db, b"INSERT INTO t VALUES(1)", -1, ctypes.byref(insert), None)
        print(sqlite.sqlite3_stmt_explain(insert, 2), sqlite.sqlite3_step(insert))"""
    assert app.run(PYTHON, "-c", program).stdout == "1 1\n"
    assert node.query("SELECT * FROM t") == []
