"""What a connection of rqlite-run reports about SQLite's build is true, and its extensions work or fail clearly."""
import subprocess

import pytest
from run_fixtures import PROGRAMS, PYTHON, app, launcher  # noqa: F401 (fixtures)


@pytest.mark.soak
def test_reported_limits_and_options_are_those_that_the_server_enforces(app):
    app.run(PYTHON, PROGRAMS / "limits.py")


def test_other_clients_keep_the_servers_defaults(app, node):
    db = app.connect()
    like, many = "INSERT INTO t VALUES(x'41' LIKE 'A')", "INSERT INTO t SELECT ?40000 WHERE 0"
    assert db("CREATE TABLE t(v, stored AS (x'41' LIKE 'A') STORED)", like) == []
    assert db.evaluate(f"db.execute({many!r}, [0] * 40000).rowcount") == 0
    node.execute(like)
    assert "variable number must be between ?1 and ?32766" in node.post("/db/execute", [many]).text
    assert node.restart().query("SELECT * FROM t") == [[0, 1], [1, 1]]


@pytest.mark.parametrize("index", ["INDEX i ON t(v) WHERE v LIKE 'a%'", "INDEX i ON t(v) WHERE v NOT LIKE 'a%'",
                                   "INDEX i ON t(v GLOB 'a*')", "UNIQUE INDEX i ON t(n, v LIKE 'a%')", "INDEX i ON t(g)"])
def test_an_index_does_not_change_what_like_matches(app, index):
    script = f"""CREATE TABLE t(n, v, g AS (v LIKE 'a%')); INSERT INTO t VALUES(1, x'6162'), (2, 'ab'), (3, 'c'); CREATE {index};
        SELECT count(*) FROM t WHERE v LIKE 'a%'; SELECT count(*) FROM t WHERE v NOT LIKE 'a%';
        SELECT count(*) FROM t WHERE (v GLOB 'a*') = 1; SELECT n FROM t WHERE n = 1 AND (v LIKE 'a%') = 0;
        SELECT v LIKE 'a%' FROM t WHERE g = 1 AND n = 1 AND v LIKE 'a%';
        DELETE FROM t WHERE v LIKE 'a%'; SELECT n FROM t ORDER BY +n; PRAGMA integrity_check"""
    assert app.run("/usr/bin/sqlite3", "app.db", script).stdout == app.plain("/usr/bin/sqlite3", "app.db", script)


def test_like_in_a_check_follows_the_applications_sqlite(app, node):
    script = """CREATE TABLE t(v CHECK (v LIKE 'a%')); CREATE TABLE u(v CHECK (v NOT GLOB 'a*'));
        INSERT OR IGNORE INTO t VALUES(x'6162'), ('ab'); BEGIN; INSERT OR IGNORE INTO u VALUES(x'6162'), ('ab'); COMMIT;
        SELECT typeof(v) FROM t; SELECT typeof(v) FROM u; PRAGMA integrity_check"""
    assert app.run("/usr/bin/sqlite3", "app.db", script).stdout == app.plain("/usr/bin/sqlite3", "app.db", script)
    dump = node.kill().start().get("/db/backup?fmt=sql").text
    node.execute("DROP TABLE t", "DROP TABLE u")
    assert "error" not in node.post("/db/load", dump, headers={"Content-Type": "text/plain"}).text
    assert node.query("SELECT typeof(t.v), typeof(u.v) FROM t, u") == [["text", "blob"]]


def test_like_that_matches_a_blob_in_a_generated_column_is_logged(app, node):
    db, warning = app.connect(), "has matched a BLOB"
    assert db("CREATE TABLE t(v, g AS (v LIKE 'a%') STORED)", "INSERT INTO t VALUES('ab'), (x'63')") == []
    node.execute("INSERT INTO t VALUES(x'61')")
    assert warning not in node.log()
    assert db("INSERT INTO t VALUES(x'61'), (x'6162')") == []
    assert node.log().count(warning) == 1


@pytest.mark.parametrize("size, by_command", [(3000, True), (100000, False)])
def test_a_library_with_static_tls_can_be_preloaded(app, size, by_command):
    library = app.directory / "tls.so"
    source = f"__thread char block[{size}]; char *address(void) {{ return block; }}"
    subprocess.run(["cc", "-shared", "-fPIC", "-ftls-model=initial-exec", "-xc", "-", "-o", library], input=source, text=True, check=True)
    if not by_command:
        app.env["LD_PRELOAD"] = str(library)
    assert app.run("sh", "-c", f"LD_PRELOAD=$LD_PRELOAD:{library} /usr/bin/sqlite3 app.db 'SELECT 1'").stdout == "1\n"


@pytest.fixture
def extensions(app):
    subprocess.check_call(["cc", PROGRAMS / "extensions.c", "-lsqlite3", "-o", app.directory / "extensions"])
    return app.directory / "extensions"


def test_automatic_extensions_and_static_parameters_equal_sqlites(app, extensions):
    assert app.run(extensions).stdout == app.plain(extensions)


def test_refusals_name_their_cause_and_the_remedy(app, extensions):
    lines = app.run(extensions, "refused").stdout.splitlines()
    causes = "no such collation sequence: cc; rqlite-run does not", "pragma", "cannot combine anywhere", "DEFERRED_FKS"
    for line, cause in zip(lines, causes, strict=True):
        assert cause in line
        assert line.endswith("rqlite-run --pages supports this")


LOWERED = """
import sqlite3
db = sqlite3.connect("app.db", isolation_level=None)
db.executescript('''CREATE TABLE t(v NOT NULL); CREATE TABLE p(v); INSERT INTO p VALUES('abcd'); PRAGMA recursive_triggers=1;
    CREATE TRIGGER r AFTER INSERT ON t WHEN new.v > 1 BEGIN INSERT INTO t VALUES(new.v - 1); END''')
for begin, end in ("SELECT 1", "SELECT 1"), ("BEGIN", "COMMIT"):
    db.execute(begin)
    for limit in 3, 4, 0, 1000:
        db.setlimit(sqlite3.SQLITE_LIMIT_TRIGGER_DEPTH, limit)
        db.setlimit(sqlite3.SQLITE_LIMIT_LIKE_PATTERN_LENGTH, limit)
        for sql in "INSERT INTO t VALUES(4)", "SELECT 'abcd' LIKE v FROM p", "UPDATE p SET v = v WHERE 'x' GLOB v":
            try:
                print(limit, sql, db.execute(sql).fetchall())
            except sqlite3.OperationalError as error:
                print(limit, sql, str(error).replace("triggers nested too deep", "too many levels of trigger recursion"))
    db.execute(end)
print(db.execute("SELECT count(*) FROM t").fetchall())
db.setlimit(sqlite3.SQLITE_LIMIT_TRIGGER_DEPTH, 1)
db.setlimit(sqlite3.SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 1)
db.execute("INSERT INTO t VALUES(1)")
"""


def test_lowered_limits_hold_for_their_connection_only(app, node):
    expected = app.plain(PYTHON, "-c", LOWERED)
    assert "too many levels" in expected and "too complex" in expected
    assert app.run(PYTHON, "-c", LOWERED).stdout == expected
    node.write("INSERT INTO t SELECT 1 WHERE 'abcd' LIKE 'abcd'")
    assert node.kill().start().query("SELECT count(*) FROM t WHERE 'abcd' LIKE 'abcd'") == [[18]]


def test_the_data_version_table_equals_the_pragma(app, node):
    db, table = app.connect(), "SELECT * FROM pragma_data_version"
    db("CREATE TABLE t(v)", "CREATE VIEW w AS " + table)
    first = db(table)
    assert db("INSERT INTO t VALUES(1)", table) == db("PRAGMA data_version") == first
    node.execute("UPDATE t SET v = 2")
    assert first != db("SELECT data_version FROM w, t") == db("PRAGMA data_version")


def test_a_trace_that_omits_triggers_says_so_once(app):
    program = ("import sqlite3; db = sqlite3.connect('app.db'); db.set_trace_callback(print); db.executescript('{}')").format
    assert not app.run(PYTHON, "-c", program("CREATE TABLE t(v); INSERT INTO t VALUES(1); CREATE TRIGGER g DELETE ON t BEGIN SELECT 1; END")).stderr
    assert app.run(PYTHON, "-c", program("DELETE FROM t; DELETE FROM t")).stderr.count("omits the statements of triggers") == 1
