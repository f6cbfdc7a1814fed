"""rqlite-run --replica runs queries on a node's file."""
import json
import os
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from conftest import PATIENCE, wait_until
from run_fixtures import PYTHON, launcher  # noqa: F401 (fixture)
from test_clocks import Clock, library  # noqa: F401 (fixture)

HOLDER = "-on-disk", "-read-lease=10s"
STALE = "SQLITE_BUSY_SNAPSHOT: database is locked"
READ = PYTHON, "-c", "import sqlite3; print(*sqlite3.connect('app.db').execute('SELECT sum(x) FROM t'))"
BACKWARDS = "db.create_collation('backwards', lambda a, b: (a < b) - (a > b))"


@pytest.fixture
def app(node, launcher):
    launcher.nodes, launcher.uses_replica = [node.start(*HOLDER)], True
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, x)", "INSERT INTO t(x) VALUES(10), (20), (30)", "CREATE TABLE q(v)")
    return launcher


def final_reads(app):
    for process in app.started:
        print("sys.exit()", file=process.stdin, flush=True)
        assert process.wait(PATIENCE) == 0
    return app.reads()


def wait_local(app, db):
    before = app.reads()["local"]
    wait_until(lambda: db("SELECT * FROM t") and app.reads()["local"] > before + 5, "local reads")


def test_a_wrong_file_is_an_error_at_startup(app, node, make_node):
    def error(holder, *flags):
        return app.run("touch", "ran", flags=["--replica", holder.in_data("db.sqlite"), *flags], status=125).stderr

    assert "belongs to another cluster" in error(make_node().start(*HOLDER))
    assert "db.sqlite-fresh does not exist" in error(make_node().start("-on-disk"))
    assert "with -on-disk and -read-lease" in error(make_node().start("-read-lease=10s"))
    assert "cannot be combined with --pages" in error(node, "--pages")
    assert "is a database" in error(node, "--replica-report", node.in_data("db.sqlite"))
    assert "--db must be" in error(node, "--db", node.in_data("db.sqlite"))
    stopped = make_node("2").start("-on-disk", "-read-lease=250ms", "-raft-non-voter", "-join", f"127.0.0.1:{node.raft}").stop()
    node.execute("DELETE FROM t")  # outlasts its lease
    assert "has no read lease" in error(stopped, "--timeout=100ms")
    assert not (app.directory / "ran").exists()


def test_read_access_to_the_files_is_necessary_and_sufficient(app, node):
    def run(mode):
        for path in Path(node.data).glob("db.sqlite*"):
            path.chmod(mode)
        unprivileged = [] if os.geteuid() else ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
        return subprocess.run([*unprivileged, *app.command(READ, [])], cwd=app.directory, env=app.env, capture_output=True, text=True)

    assert "--replica: cannot read" in run(0).stderr
    assert run(0o440).stdout == run(0o640).stdout == "(60,)\n"
    assert app.reads() == {"local": 2}


def test_a_server_that_folds_case_differently_is_an_error_at_startup(node, launcher, tmp_path):
    source = """#include <sqlite3ext.h>
        SQLITE_EXTENSION_INIT1
        static void lower(sqlite3_context *c, int n, sqlite3_value **v) { sqlite3_result_text(c, "\\u00e4", -1, 0); }
        int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
            SQLITE_EXTENSION_INIT2(api)
            return sqlite3_create_function(db, "lower", 1, SQLITE_UTF8, 0, lower, 0, 0);
        }"""
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", tmp_path / "fold.so"], input=source, text=True, check=True)
    launcher.nodes, launcher.uses_replica = [node.start(*HOLDER, "-extensions-path", str(tmp_path / "fold.so"))], True
    assert "an extension of the server replaces" in launcher.run("true", status=125).stderr


def test_each_connection_needs_the_query_permission(app, node):
    users = app.directory / "users"
    users.write_text(json.dumps([{"username": name, "password": "p", "perms": [name]} for name in ("all", "query", "execute")]))
    node.login = "all:p"
    node.restart(*HOLDER, "-auth", str(users))
    assert app.run(*READ, flags=["--user=query:p"]).stdout == "(60,)\n"
    app.run(*READ, flags=["--user=execute:p"], status=125)
    app.run("env", "RQLITE_RUN_USER=execute:p", *READ, flags=["--user=query:p"], status=1)
    assert app.reads()["local"] == 1


def test_the_report_gives_the_reasons(app):
    db = app.connect()
    db("SELECT * FROM t", "SELECT * FROM pragma_foreign_keys", "BEGIN IMMEDIATE", "SELECT * FROM t", "COMMIT")
    assert db("CREATE TEMP TABLE t(a)", "SELECT * FROM t") == []
    assert final_reads(app) == {"local": 1, "statement": 1, "transaction": 1, "connection": 1}


def test_a_read_transaction_has_one_snapshot_that_the_leader_does_not_hold(app, node):
    db = app.connect()
    db("BEGIN", "SELECT 1")
    node.execute("DELETE FROM t WHERE id = 3")
    assert db("SELECT x FROM t") == [(10,), (20,)]
    node.execute("DROP TABLE t", "PRAGMA user_version = 7")
    db.evaluate(BACKWARDS)
    assert "no such table" in db("SELECT * FROM missing")
    assert "malformed JSON" in db("SELECT json(x || '{') FROM t")
    assert db("PRAGMA user_version") == [(0,)]
    assert db("SAVEPOINT s", "SELECT x FROM t ORDER BY x || '' COLLATE backwards") == [(20,), (10,)]
    assert db("PRAGMA foreign_keys") == [(0,)]
    assert "no such table" in db("RELEASE s", "COMMIT", "SELECT x FROM t")
    assert node.get("/status").json["store"]["transactions"]["begun"] == 0


def test_application_code_and_settings_apply_without_fetching_tables(app):
    db = app.connect("--local-limit=0")
    db.evaluate("db.create_aggregate('listed', 1, type('Listed', (list,), {'step': list.append, 'finalize': list.__repr__}))")
    assert db("UPDATE t SET x = id", "SELECT listed(x), changes() FROM t") == [("[1, 2, 3]", 3)]
    for function, result in ("hex", "0x1"), ("bin", "0b1"):
        db.evaluate(f"db.create_function('f', 1, {function})")
        assert db("SELECT listed(f(x)) FROM t WHERE id = 1") == [(f"['{result}']",)]
    db("PRAGMA case_sensitive_like = 1", "PRAGMA reverse_unordered_selects = 1")
    assert db("SELECT listed(x), 'a' LIKE 'A' FROM t") == [("[3, 2, 1]", 0)]
    assert final_reads(app) == {"local": 4}


@pytest.mark.parametrize("begin", ["BEGIN", "SAVEPOINT s"])
@pytest.mark.parametrize("read", ["x FROM t", "x, random(), strftime('%f') FROM t", "x FROM t ORDER BY x || '' COLLATE backwards",
                                  "x, zeroblob(600000) FROM t"])
def test_a_write_after_local_reads_fails_only_if_their_data_has_changed(app, node, begin, read):
    db = app.connect()
    db.evaluate(BACKWARDS)
    for other, outcome in (None, []), ("INSERT INTO q VALUES(1)", []), ("UPDATE t SET x = 100", STALE):
        db(begin, "SELECT count(*) FROM t", f"SELECT {read}", "SELECT 1")
        if other:
            node.execute(other)
        assert db("UPDATE t SET x = x + 1", "COMMIT") == outcome
    assert db("SELECT min(x) FROM t") == [(12,)]
    assert node.one("SELECT max(x) FROM t") == 100
    assert final_reads(app)["local"] >= 3


@pytest.mark.parametrize("begin", ["BEGIN", "SAVEPOINT s"])
def test_a_result_that_depends_on_the_version_causes_no_conflict(app, node, begin):
    db = app.connect()
    assert db(begin, "SELECT round(2.675, 2), CAST(0.1 + 0.2 AS TEXT) FROM t", "DELETE FROM t") == []
    node.kill().start()
    assert db("COMMIT") == node.query("SELECT * FROM t") == []
    assert final_reads(app) == {"local": 1}


@pytest.mark.parametrize("index, condition", [("(round(x, 2))", "round(x, 2) = round(2.675, 2)"), ("(g)", "g = (0.1 + 0.2) || ''"),
                                              ("(x) WHERE x NOT LIKE 'a%'", "x NOT LIKE 'a%' AND x = x'61'")])
def test_an_index_that_the_server_computed_hides_no_row(app, node, index, condition):
    db, query = app.connect(), f"SELECT count(*) FROM e WHERE {condition}"
    node.execute("CREATE TABLE e(x, g AS (x || ''))", "INSERT INTO e VALUES(2.675), (0.1 + 0.2), (x'61')",
                 "CREATE INDEX portable ON t(lower(x)) WHERE x NOT NULL")
    assert db(query) == [(1,)]
    node.execute(f"CREATE INDEX computed ON e{index}")
    assert db(query) == [(1,)]
    db("SELECT * FROM t", "BEGIN", "SELECT * FROM t")
    node.execute("DELETE FROM t", "DELETE FROM e")
    assert db(query) == [(1,)]
    db("COMMIT")
    node.execute("DROP INDEX computed")
    assert db(query) == [(0,)]
    assert final_reads(app) == {"local": 3, "index": 2, "transaction": 1}


def test_now_is_not_before_the_last_write_on_a_host_with_a_late_clock(app, node, library):
    clock = Clock(library, str(app.directory / "clock"))
    app.env |= {"LD_PRELOAD": f"{app.env.get('LD_PRELOAD', '')} {library}", "WRONG_CLOCK": clock.path}
    node.execute("INSERT INTO q VALUES(CURRENT_TIMESTAMP)", "CREATE VIEW past AS SELECT v <= datetime('now') FROM q")
    db = app.connect()
    for seconds in 0, -3600:
        clock.ahead(seconds)
        assert db("SELECT count(*) FROM q") == db("SELECT v <= CURRENT_TIMESTAMP FROM q") == db("SELECT * FROM past") == [(1,)]
    assert final_reads(app) == {"local": 4, "behind": 2}


def test_the_group_can_read_the_page_whatever_the_umask(node):
    before = os.umask(0o077)
    try:
        node.start(*HOLDER)
    finally:
        os.umask(before)
    assert os.stat(node.in_data("db.sqlite-fresh")).st_mode & 0o777 == 0o640


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_read_transaction_keeps_its_snapshot_while_the_node_is_down(app, node, end):
    db = app.connect()
    db("BEGIN", "SELECT * FROM t")
    node.execute("DELETE FROM t")
    getattr(node, end)()
    assert db("SELECT sum(x) FROM t") == [(60,)]
    assert node.start().query("SELECT * FROM t") == db("COMMIT", "SELECT * FROM t") == []


def test_a_read_transaction_survives_a_restart_unless_its_rows_change(app, node):
    db, outdated = app.connect(), app.connect()
    db("BEGIN", "SELECT * FROM t")
    outdated("BEGIN", "SELECT * FROM q")
    node.restart().execute("INSERT INTO q VALUES(1)")
    assert db("SELECT sum(x) FROM t") == [(60,)]
    assert db("COMMIT") == []
    assert outdated("SELECT * FROM q") == STALE


def test_an_unfinished_select_and_idle_connections_survive_a_restart(app, node):
    db = app.connect()
    db.evaluate("globals().update(cursor=sqlite3.connect('app.db').execute('SELECT x FROM t'))")
    node.kill().start().execute("UPDATE t SET x = 1")
    wait_local(app, db)
    assert db("SELECT sum(x) FROM t") == [(3,)]
    assert db.evaluate("cursor.fetchall()") == [(10,), (20,), (30,)]


def test_a_snapshot_from_before_a_load_can_read_but_not_write(app, node):
    db = app.connect()
    db("BEGIN", "SELECT * FROM t")
    with closing(sqlite3.connect(":memory:")) as other:
        other.executescript("CREATE TABLE q(v); CREATE TABLE t(a, b); INSERT INTO t VALUES(1, 2)")
        assert node.post("/db/load", other.serialize(), headers={"Content-Type": "application/octet-stream"}).status == 200
    assert db("SELECT sum(x) FROM t") == [(60,)]
    assert db("DELETE FROM t") == STALE
    assert db("ROLLBACK", "SELECT * FROM t") == [(1, 2)]
    assert db.evaluate("db.execute('SELECT * FROM t').description[0][0]") == "a"
    wait_local(app, db)


def test_a_collation_waits_for_a_long_write_instead_of_fetching_its_table(app, node):
    db = app.connect("--local-limit=0")
    db.evaluate(BACKWARDS)
    with ThreadPoolExecutor() as pool:
        write = pool.submit(node.execute, "WITH n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT 1e6) INSERT INTO q SELECT sum(i) FROM n")
        while not write.done():
            assert db("SELECT max(x || '' COLLATE backwards) FROM t") == [("10",)]
    assert write.result() and set(final_reads(app)) <= {"local"}


@pytest.mark.soak
def test_an_idle_transaction_does_not_keep_the_wal_growing(app, node):
    def has_shrunk():
        large = max(sizes) < 70 << 20
        node.execute(f"REPLACE INTO q(rowid, v) VALUES(1, randomblob({8 << 20 if large else 1}))")
        sizes.append(Path(node.in_data("db.sqlite-wal")).stat().st_size)
        return sizes[-1] < sizes[-2]

    db, sizes = app.connect(), [0]
    db("BEGIN", "SELECT * FROM t")
    wait_until(has_shrunk, "a truncated WAL")
    assert db("SELECT sum(x) FROM t") == [(60,)]
    assert db("COMMIT") == []
    wait_local(app, db)


def test_a_schema_that_only_the_server_can_parse_uses_the_network(app, node):
    db = app.connect()
    node.execute("CREATE VIEW newer AS SELECT 1_000")
    assert db("SELECT * FROM t", "SELECT sum(x) FROM t") == [(60,)]
    node.execute("DROP VIEW newer")
    wait_local(app, db)


def test_threads_and_forked_children_read_locally_with_their_own_locks(app, node):
    program = """if 1:
        import os, sqlite3, sys
        from concurrent.futures import ThreadPoolExecutor
        def work(key):
            db = sqlite3.connect("app.db", isolation_level=None, timeout=60)
            for value in range(50):
                db.execute("UPDATE t SET x = ? WHERE id = ?", (value, key))
                assert db.execute("SELECT x FROM t WHERE id = ?", (key,)).fetchall() == [(value,)]
        def locks():
            return sorted(line.split()[6:] for fd in os.scandir("/proc/self/fdinfo") for line in open(fd) if "POSIX" in line)
        parent = sqlite3.connect("app.db")
        cursor, held = parent.execute("SELECT x FROM t"), locks()
        if not os.fork():
            cursor = sqlite3.connect("app.db").execute("SELECT x FROM t")
            assert locks() == held != []
            list(ThreadPoolExecutor().map(work, [1, 2, 3]))
            sys.exit()
        assert os.wait()[1] == 0 and locks() == held
        assert parent.execute("SELECT sum(x) FROM t").fetchall() == [(60,)]"""
    app.run(PYTHON, "-c", program)
    assert app.reads()["local"] > 3
