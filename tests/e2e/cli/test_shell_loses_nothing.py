# The shell does what it is told and nothing else: transactions, half a statement, Ctrl-C.
import contextlib
import gzip
import json
import os
import select
import shutil
import socket
import sqlite3
import struct
import subprocess
import threading
import time
from types import SimpleNamespace

import pytest

from conftest import wait_until
from fake_connections import FEATURES, reported, state_of, with_connections
from test_shell import (RQLITE, USERS, USERS_TABLE, commands, echo, fake, results, sent, server,  # noqa: F401
                        shell, terminal)

pytestmark = pytest.mark.skipif(not RQLITE, reason="rqlite is not built")


def bodies(server):
    return [(r.path, json.loads(r.body)) for r in server.requests if r.method == "POST"]


# --- transactions ---------------------------------------------------------------------------------


@pytest.fixture
def table(server):
    """A node with three rows in t; gives a function that counts them."""
    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE)")
    server.execute("INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")
    server.count = lambda: server.query("SELECT count(*) FROM t")[0][0]
    return server


def script(server, text, *args):
    """The status and what is printed."""
    done = shell("-q", *server.address, *args, stdin=text, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


@pytest.mark.parametrize("text, count", [
    ("BEGIN;\nDELETE FROM t;\nROLLBACK;\n", 3),
    ("BEGIN\nDELETE FROM t\nROLLBACK\n", 3),
    ("BEGIN; DELETE FROM t; ROLLBACK;", 3),
    ("SAVEPOINT a;\nDELETE FROM t;\nROLLBACK TO a;\nRELEASE a;\n", 3),
    ("SAVEPOINT \"a\";\nDELETE FROM t;\nSAVEPOINT a; RELEASE a;\nROLLBACK;\n", 3),
    ("begin immediate transaction; /* x */ delete from t;\n-- y\nend transaction;", 0),
    ("BEGIN; INSERT INTO t VALUES(4,'4'); COMMIT;", 4),
    ("SAVEPOINT a;\nSAVEPOINT b;\nDELETE FROM t;\nRELEASE b;\nRELEASE A;\n", 0),
    ("BEGIN;\nSAVEPOINT a;\nDELETE FROM t;\nRELEASE a;\nCOMMIT;\n", 0),
])
def test_a_transaction_does_all_that_it_says(table, text, count):
    status, out = script(table, text)
    assert (status, table.count()) == (0, count), out


@pytest.mark.parametrize("text", [
    "BEGIN;\nDELETE FROM t;\nINSERT INTO nosuch VALUES(1);\nCOMMIT;\n",
    "BEGIN;\nINSERT INTO t VALUES(4,'x');\nDELETE FROM t;\nCOMMIT;\n",
    "BEGIN;\nDELETE FROM t;\n",  # cut off
    "SAVEPOINT a;\nDELETE FROM t;\n",
    "BEGIN IMEDIATE;\nDELETE FROM t;\nCOMMIT;\n",
    "BEGIN;\nBEGIN;\nDELETE FROM t;\nCOMMIT;\n",
    "SELECT bad; BEGIN;\nDELETE FROM t;\nCOMMIT;\n",  # an error keeps the rest of its line from running
    "SELECT bad; DELETE FROM t;\n",
    "BEGIN;\n.read nosuch.sql\nDELETE FROM t;\nCOMMIT;\n",
])
def test_after_an_error_nothing_of_a_transaction_is_done(table, text):
    status, out = script(table, text)
    assert (status, table.count()) == (1, 3), out
    if "IMEDIATE" in text:
        assert "does not know this form: BEGIN IMEDIATE;" in out
    elif "BEGIN" in text or "SAVEPOINT" in text:
        assert "nothing of the transaction was done" in out


def test_half_a_dump_is_no_dump(server, tmp_path):
    dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE p(a PRIMARY KEY);\n" + "".join(
        f"INSERT INTO p VALUES({n});\n" for n in [1, 2, 3, 2, 5]) + "COMMIT;\n"
    status, out = script(server, dump)
    assert status == 1
    assert "UNIQUE constraint failed: p.a" in out
    assert "as this failed: INSERT INTO p VALUES(2);" in out
    assert server.query("SELECT name FROM sqlite_schema") == []
    (tmp_path / "good.sql").write_text(dump.replace("(2);\nINSERT INTO p VALUES(5)", "(4);\nINSERT INTO p VALUES(5)"))
    assert script(server, f".read {tmp_path}/good.sql\n")[0] == 0
    assert server.query("SELECT count(*) FROM p") == [[5]]


def test_a_script_hears_what_it_read_before_its_rollback(table):
    status, out = script(table, ".mode csv\nBEGIN;\nDELETE FROM t WHERE a>1;\nSELECT count(*) AS n FROM t;\nROLLBACK;\n")
    assert (status, out) == (0, "2 rows affected\nn\n1\n")
    assert table.count() == 3


@pytest.mark.parametrize("begin, end", [("BEGIN;", "COMMIT;"), ("SAVEPOINT s;", "RELEASE s;")])
@pytest.mark.parametrize("lines", [
    ".once /dev/full\nSELECT a FROM t;",
    ".output /dev/full\nSELECT a FROM t;",
    ".restore empty.sql",
    "DELETE FROM t;\n.backup copy.db",
    "DELETE FROM t;\n.dump copy.sql",
])
def test_a_command_that_fails_in_a_transaction_ends_the_script(table, tmp_path, begin, end, lines):
    """What follows may delete what the command should have kept."""
    (tmp_path / "empty.sql").write_text("DELETE FROM t;\n")
    (tmp_path / "s.sql").write_text(f"{begin}\n{lines}\nDELETE FROM t;\n{end}\nDELETE FROM t;\n")
    done = shell(*table.address, "-f", "s.sql", cwd=tmp_path)
    assert (done.returncode, table.count()) == (1, 3), done.stdout
    assert "not run, nor what follows it" in done.stderr and "nothing of the transaction was done" in done.stderr
    assert not list(tmp_path.glob("copy.*"))


def test_a_transaction_writes_its_rows_where_they_belong(table, tmp_path):
    text = ".mode csv\n.headers off\nCREATE TEMP TABLE k(a);\n.once a.csv\nSELECT a FROM t;\nDELETE FROM t;\nSELECT 7;\nSELECT 8;\n"
    done = shell("-q", *table.address, stdin=text, cwd=tmp_path)
    assert (done.returncode, done.stdout) == (0, "0 row affected\n3 rows affected\n7\n8\n")
    assert (tmp_path / "a.csv").read_text() == "1\n2\n3\n"


@pytest.mark.parametrize("sql, shown", [
    ("DELETE FROM t WHERE a<3 RETURNING a;", (0, "a\n1\n2\n")),
    ("UPDATE t SET b=1;", (1, "Error: UNIQUE constraint failed: t.b\n")),
    ("DROP TABLE nosuch;", (1, "Error: no such table: nosuch\n")),
])
def test_a_dry_run_tells_what_would_be_done(table, sql, shown):
    status, out = script(table, f".mode csv\nBEGIN;\n{sql}\nROLLBACK;\n")
    assert (status, out.split("ERR!")[0], table.count()) == (*shown, 3)


@pytest.mark.parametrize("line", ["DELETE FROM sqlite_sequence;", "PRAGMA ignore_check_constraints=OFF;"])
@pytest.mark.parametrize("end", ["COMMIT;", "ROLLBACK;"])
def test_a_transaction_with_words_of_a_dump_shows_its_rows(table, line, end):
    table.execute("CREATE TABLE n(a INTEGER PRIMARY KEY AUTOINCREMENT)")
    status, out = script(table, f".mode csv\nBEGIN;\nSELECT a FROM t;\nDELETE FROM t WHERE a<3 RETURNING b;\n{line}\n{end}\n")
    assert status == 0 and out.startswith("a\n1\n2\n3\nb\nx\ny\n"), out
    assert table.count() == (1 if end == "COMMIT;" else 3)


# --- half a statement -----------------------------------------------------------------------------


def test_a_write_that_is_typed_waits_for_its_semicolon(fake, terminal):
    server = fake({("POST", "/db/request"): echo, ("GET", "/readyz"): (200, "")})
    t = terminal(server)
    t.command("DELETE FROM p\r")
    t.expect("end it with ';'")
    t.expect(r"\.\.\.> ")
    t.send("WHERE a=1;\r")
    t.expect(r"Error: DELETE FROM p\s+WHERE a=1;")
    for write in ["UPDATE p SET a=1", "INSERT INTO p SELECT 1", "DROP TABLE p", "WITH x AS (SELECT 1) DELETE FROM p"]:
        t.command(write + "\r")
        t.expect(r"\.\.\.> ")
        t.send("\x03")
    t.command("DELETE FROM p\r")
    t.expect(r"\.\.\.> ")
    t.send(".ready\r")  # commands work meanwhile
    t.expect("\nready")
    t.expect(r"\.\.\.> ")
    t.send("SELECT 1;\r")  # no reason to run the line before
    t.expect(r"Error: DELETE FROM p\s+SELECT 1;")
    for read in ["SELECT 1", "WITH x AS (SELECT 1) SELECT * FROM x", "PRAGMA user_version", "EXPLAIN DELETE FROM p"]:
        t.command(read + "\r")
        t.expect("Error: " + read[:7])
    t.command("DELETE FROM p\r")
    t.expect(r"\.\.\.> ")
    t.send("quit\r")
    t.expect("not run, as no ';' ended it: DELETE FROM p")
    assert t.end() == 0
    assert not any(sql == "DELETE FROM p" for sql in sent(server))


# --- Ctrl-C ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("sql, doubt", [("DELETE FROM p;", True), ("SELECT 1;", False)])
def test_a_write_that_is_cancelled_may_be_done(fake, terminal, sql, doubt):
    arrived, release = threading.Event(), threading.Event()

    def slow(request):
        arrived.set()
        release.wait(60)
        return results({})

    t = terminal(fake({("POST", "/db/request"): slow}))
    t.command(sql + "\r")
    assert arrived.wait(60)
    t.send("\x03")
    t.expect("request canceled" + ", but it may still have been executed; if it still runs, the next write waits "
             "for it" * doubt + "\r\n")
    release.set()
    t.command("exit\r")
    assert t.end() == 0


def test_a_write_that_takes_too_long_may_be_still_running(fake):
    release = threading.Event()
    server = fake({("POST", "/db/request"): lambda request: release.wait(60) and results({})})
    for hosts in ((), ("-a", server.name)):
        done = shell("-q", *server.address, "-t", "2s", *hosts, stdin="DELETE FROM p\n")
        assert done.stderr == "ERR! no response within 2s (-t); it may still be running\n"
    release.set()


def test_a_write_that_took_too_long_is_asked_for_by_its_key(fake):
    asked = []

    def slow_once(request):
        asked.append((request.headers["Idempotency-Key"], request.headers["Idempotency-Serial"]))
        if len(asked) == 1:
            release.wait(60)
        return reported(result={"rows_affected": 2})

    release = threading.Event()
    server = with_connections(fake, slow_once)
    done = shell("-q", *server.address, "-t", "5s", stdin="DELETE FROM p\n")
    release.set()
    assert done.stdout == "2 rows affected\n"
    assert len(asked) == 2 and asked[0] == asked[1]


# --- files ----------------------------------------------------------------------------------------


DUMP = "BEGIN;\nCREATE TABLE r(a);\nINSERT INTO r VALUES(1);\n"


@pytest.mark.parametrize("content, why", [
    (b"", "holds neither a statement nor a database"),
    (b"-- made by hand\n/* no more */\n", "holds neither a statement nor a database"),
    (gzip.compress(b"SQLite format 3\0"), "invalid SQLite data"),
    (DUMP.encode() + b"INSERT INTO nosuch VALUES(1);\nCOMMIT;\n", "not restored"),
    (DUMP.encode(), "transaction not committed"),
    (DUMP.encode() + b"INSERT INTO r VAL", "not restored"),
    ((DUMP + "COMMIT;\n").encode("utf-16")[:-1], "half a character"),
    ((DUMP + "COMMIT;\n").encode("utf-16-le"), "text must be in UTF-8"),
    (DUMP.encode() + b"COMMIT;\0CREATE TABLE lost(a);\n", "text must be in UTF-8"),
    (b"SQLite format 3\0cut", "invalid SQLite data"),
])
def test_what_is_not_restored_is_not_called_restored(table, tmp_path, content, why):
    (tmp_path / "file").write_bytes(content)
    status, out = script(table, f".restore {tmp_path}/file\n")
    assert status == 1
    assert why in out and "successfully" not in out
    assert table.query("SELECT name FROM sqlite_schema WHERE type='table'") == [["t"]]
    if not content.startswith(b"B"):
        status, out = script(table, f".boot {tmp_path}/file\n")
        assert status == 1
        assert "successfully" not in out


@pytest.mark.parametrize("command", [".restore", ".read"])
def test_a_dump_that_powershell_has_written_is_taken(table, tmp_path, command):
    text = DUMP + "PRAGMA wal_checkpoint(TRUNCATE);\nINSERT INTO r VALUES('\u20ac');\nCOMMIT;\nPRAGMA wal_checkpoint;\n"
    for encoding in ("utf-16", "utf-8-sig"):
        (tmp_path / "file").write_bytes(text.replace("\n", "\r\n").encode(encoding))
        status, out = script(table, f"{command} {tmp_path}/file\n")
        assert status == 0, out
        assert table.query("SELECT a FROM r") == [[1], ["\u20ac"]]
        table.execute("DROP TABLE r")


def test_an_unknown_node_is_not_removed(server):
    status, out = script(server, ".remove nosuch\n")
    assert (status, out) == (1, "ERR! no node has the ID nosuch: see .nodes all\n")


# --- arguments ------------------------------------------------------------------------------------


def test_an_address_is_where_it_connects(fake):
    server = fake({("POST", "/db/request"): results(USERS)})
    for args in ([server.name], [f"http://{server.name}"], ["-H", f"http://{server.name}"], ["-H", server.name]):
        done = shell(*args, "SELECT 1", stdin="SELECT 2")
        assert (done.returncode, done.stdout) == (0, USERS_TABLE), args
        assert sent(server)[-1] == "SELECT 1"
        assert f"Connected to http://{server.name} " in shell(*args).stdout


def test_the_raft_port_is_told_from_the_http_port(table):
    done = shell("-p", table.raft, "SELECT 1")
    assert done.returncode == 1 and "it does not speak HTTP; the Raft port, perhaps?" in done.stderr


def test_statements_and_files_are_run(table, tmp_path):
    address = f"127.0.0.1:{table.http}"
    (tmp_path / "s.sql").write_text(".mode csv\nSELECT 1 AS n;\nSELECT bad;\nINSERT INTO t\nVALUES(4, 4);\n")
    done = shell(address, "-f", tmp_path / "s.sql")
    assert (done.returncode, done.stdout, done.stderr) == (1, "n\n1\n1 row affected\n", "Error: no such column: bad (line 3)\n")
    done = shell(address, "-bail", "-f", tmp_path / "s.sql", "DELETE FROM t")
    assert (done.returncode, done.stdout, done.stderr) == (1, "n\n1\n", "Error: no such column: bad (line 3)\n")
    done = shell(address, "DELETE FROM t\nWHERE a=4", ".mode csv", "SELECT count(*) AS n FROM t; SELECT 2 AS m")
    assert (done.returncode, done.stdout) == (0, "1 row affected\nn\n3\nm\n2\n")
    done = shell(address, "BEGIN; DELETE FROM t")
    assert done.returncode == 1 and table.count() == 3
    done = shell(address, "-f", "nosuch.sql")
    assert (done.returncode, done.stderr) == (1, "ERR! open nosuch.sql: no such file or directory\n")


def test_no_argument_is_run_after_one_that_failed(table, tmp_path):
    address = f"127.0.0.1:{table.http}"
    (tmp_path / "s.sql").write_text("INSERT INTO archiv SELECT * FROM t;\n")
    for copy in (["INSERT INTO archiv SELECT * FROM t"], ["INSERT INTO archiv SELECT * FROM t;"], [".nosuch"],
                 [f".read {tmp_path}/s.sql"], ["-f", tmp_path / "s.sql"]):
        assert shell(address, *copy, "DELETE FROM t").returncode == 1
        assert table.count() == 3, copy
    assert shell(address, "INSERT INTO archiv SELECT * FROM t;\nDELETE FROM t;").returncode == 1
    assert table.count() == 3


@pytest.mark.parametrize("rows", [1, 5000])
def test_an_output_that_is_not_whole_is_an_error(table, rows):
    sql = f"WITH c(n) AS (VALUES(1) UNION ALL SELECT n+1 FROM c WHERE n<{rows}) SELECT n, 'a longer text' FROM c"
    with open("/dev/full", "w") as full:
        for more, stdin in (([sql], None), ([], sql)):
            done = subprocess.run([RQLITE, *map(str, table.address), *more], input=stdin, stdout=full, stderr=subprocess.PIPE, text=True)
            assert done.returncode == 1 and "is the disk full?" in done.stderr
    done = shell(*table.address, ".output /dev/full", sql)
    assert (done.returncode, done.stderr) == (1, "ERR! write /dev/full: no space left on device\n")
    assert subprocess.run(["bash", "-o", "pipefail", "-c", f'"{RQLITE}" {" ".join(map(str, table.address))} "$0" | head -1', sql]).returncode == 0


def test_bail_ends_a_script(table):
    assert script(table, "SELECT bad\n.import nosuch t\n", "-bail") == (1, "Error: no such column: bad\n")
    status, out = script(table, "SELECT bad;\nDELETE FROM t;\n", "-bail")
    assert (status, out, table.count()) == (1, "Error: no such column: bad\n", 3)


def test_scripts_end_where_the_sqlite3_shell_ends_them(table, terminal, tmp_path):
    """An error counts for the script that has it and for those that read it, .bail for all that follows."""
    (tmp_path / "s.sql").write_text("SELECT 1 AS n;\nSELECT bad;\nSELECT 2 AS n;\n")
    (tmp_path / "on.sql").write_text(f".bail on\nSELECT 3 AS n;\n.read {tmp_path}/s.sql\nSELECT 4 AS n;\n")
    (tmp_path / "off.sql").write_text(".bail off\nSELECT bad;\nSELECT 5 AS n;\n")
    read, read_on, read_off = (f".read {tmp_path}/{name}.sql" for name in ("s", "on", "off"))
    for lines, by_input, by_arguments in (
            ([read, "SELECT 6 AS n;"], "126", "12"),
            ([read_on, "SELECT 6 AS n;"], "31", "31"),
            (["SELECT bad;", read_on, "SELECT 6 AS n;"], "31", ""),
            ([".bail on", read_off, "SELECT 6 AS n;"], "56", "5"),
            ([".bail off", "SELECT bad;", "SELECT 6 AS n;"], "6", "")):
        for run in (shell("-q", *table.address, stdin="\n".join([".mode csv", *lines])), shell(*table.address, ".mode csv", *lines)):
            shown = "".join(line for line in run.stdout.splitlines() if line.isdigit())
            assert (run.returncode, shown) == (1, by_arguments if lines[0] in run.args else by_input), lines

    t = terminal(table)
    for line in "SELECT bad;", ".bail on", ".mode csv", read:
        t.command(line + "\r")
    t.expect(r"n\r\n1\r\nError: no such column: bad \(line 2\)\r\n[^\n]*\d> ")


# --- permissions ----------------------------------------------------------------------------------


def test_who_may_only_read_can_read(node, tmp_path):
    users = [{"username": "eve", "password": "s", "perms": ["query", "status"]}, {"username": "*", "perms": ["ready"]}]
    (tmp_path / "users.json").write_text(json.dumps(users))
    node.start("-auth", str(tmp_path / "users.json"))
    address = f"127.0.0.1:{node.http}"
    done = shell(address, "-u", "eve:s", ".mode csv", "SELECT 1 AS n", "BEGIN; SELECT 2 AS n; COMMIT",
                 "BEGIN; SELECT 3 AS n; ROLLBACK", "PRAGMA user_version")
    assert (done.returncode, done.stdout) == (0, "n\n1\nn\n2\nn\n3\nuser_version\n0\n")
    done = shell(address, "-u", "eve:s", "CREATE TEMP TABLE t(a)")
    assert done.returncode == 1 and "this needs the permission execute" in done.stderr
    for statement in ("SELECT 1", ".tables", ".status"):
        done = shell(address, statement)
        assert done.returncode == 1 and "log in with rqlite -u name:password" in done.stderr


def test_who_may_only_write_can_write(node, tmp_path):
    users = [{"username": "eve", "password": "s", "perms": ["execute", "ui"]}, {"username": "*", "perms": ["ready"]}]
    (tmp_path / "users.json").write_text(json.dumps(users))
    node.start("-auth", str(tmp_path / "users.json"))
    address = f"127.0.0.1:{node.http}"
    done = shell(address, "-u", "eve:s", "CREATE TABLE t(a)", "INSERT INTO t VALUES(1),(2)",
                 "BEGIN; DELETE FROM t WHERE a=1; INSERT INTO t VALUES(3); COMMIT")
    assert (done.returncode, done.stdout) == (0, "0 row affected\n2 rows affected\n1 row affected\n1 row affected\n")
    done = shell(address, "-u", "eve:s", "CREATE TABLE n(a INTEGER PRIMARY KEY AUTOINCREMENT)",
                 "BEGIN; DELETE FROM n; DELETE FROM sqlite_sequence; COMMIT")
    assert done.returncode == 0, done.stdout
    for statement in ("SELECT * FROM t", "BEGIN; DELETE FROM t; SELECT * FROM t; COMMIT"):
        done = shell(address, "-u", "eve:s", statement)
        assert done.returncode == 1 and "this needs the permission query" in done.stderr


APP = {"username": "app", "password": "a", "perms": ["query", "execute"]}


def test_who_may_not_see_the_status_has_the_same_shell(node, tmp_path):
    users = [APP, {"username": "bob", "password": "b", "perms": ["all"]},
             {"username": "ops", "password": "o", "perms": ["load", "leader-ops"]}, {"username": "*", "perms": ["ready"]}]
    (tmp_path / "users.json").write_text(json.dumps(users))
    node.start("-auth", str(tmp_path / "users.json"), "-fk")
    address = f"127.0.0.1:{node.http}"
    (tmp_path / "s.sql").write_text("UPDATE k SET v='new' WHERE id=1;\nINSERT INTO k(id, v) SELECT 1,'new' WHERE changes()=0;\n")
    (tmp_path / "d.sql").write_text("PRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TABLE p(a PRIMARY KEY);\nCREATE TABLE c(p REFERENCES p);\nINSERT INTO c VALUES(7);\nCOMMIT;\n")
    shown = []
    for user in ("bob:b", "app:a"):
        shell(address, "-u", "bob:b", "DROP TABLE IF EXISTS k; DROP TABLE IF EXISTS c; DROP TABLE IF EXISTS p; CREATE TABLE k(id, v, d DATE, b BOOLEAN);"
              "INSERT INTO k VALUES(1, 'old', '2024-01-02', 2)")
        for name in ("s.sql", "d.sql"):
            done = shell(address, "-u", user, "-f", str(tmp_path / name))
            assert done.returncode == 0, done.stdout
        done = shell(address, "-u", user, ".mode csv", "SELECT *, 1.0, 9e999 FROM k", "PRAGMA foreign_keys", "INSERT INTO c VALUES(7)")
        shown.append(done.stdout + done.stderr)
    assert shown[0] == shown[1]
    assert "1,new,2024-01-02,2,1.0," in shown[1] and "foreign_keys\n1\n" in shown[1] and "constraint failed" in shown[1]
    (tmp_path / "t.sql").write_text("CREATE TABLE t(a);\n")
    sqlite3.connect(tmp_path / "t.db").execute("CREATE TABLE booted(a)")
    done = shell(address, "-u", "ops:o", ".leader", f".restore {tmp_path}/t.sql", f".boot {tmp_path}/t.db")
    assert done.returncode == 0, done.stdout
    assert "leader: true\n" in done.stdout and "restored successfully" in done.stdout and "Node booted" in done.stdout


def test_a_proxy_that_hides_the_status_hides_nothing_of_the_server(fake):
    server = fake({("GET", "/status"): (404, ""), ("GET", "/db/query?q=PRAGMA%20foreign_keys"): (401, "", FEATURES)})
    server.answers = SimpleNamespace(get=lambda key, _, listed=server.answers: listed.get(key, reported(result={"rows_affected": 1})))
    assert script(server, "DELETE FROM t;\n") == (0, "1 row affected\n")
    assert state_of(server.last()) == "idle"


def test_an_rqlite_that_hides_its_status_is_asked_for_foreign_keys(fake, tmp_path):
    (tmp_path / "d.sql").write_text("PRAGMA foreign_keys=OFF;\n")
    asked = ("GET", "/db/query?q=PRAGMA%20foreign_keys")
    server = fake({("GET", "/status"): (401, ""), ("POST", "/db/load"): results(),
                   asked: results({"columns": ["foreign_keys"], "values": [[1]]})})
    assert script(server, f".restore {tmp_path}/d.sql\n")[0] == 0
    assert server.last().body.endswith(b";PRAGMA foreign_keys=ON;")
    server.answers[asked] = (401, "")
    status, out = script(server, f".restore {tmp_path}/d.sql\n")
    assert status == 1 and "the permission status or query" in out
    assert server.last().path == asked[1]


# --- a dump's own setting -------------------------------------------------------------------------


def test_a_dump_leaves_foreign_keys_enforced(node, tmp_path):
    node.start("-fk")
    node.address = ("-p", node.http)
    dump = ("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE c(p REFERENCES p(a));\nINSERT INTO c VALUES(1);\n"
            "CREATE TABLE p(a INTEGER PRIMARY KEY);\nINSERT INTO p VALUES(1);\nCOMMIT;\n")
    (tmp_path / "dump.sql").write_text(dump)
    for again in range(2):  # the second fails
        status, out = script(node, dump if again else f".read {tmp_path}/dump.sql\n")
        assert status == again, out
        answer = node.execute("INSERT INTO c VALUES(7)", errors=True)
        assert answer == [{"error": "FOREIGN KEY constraint failed"}]


def test_foreign_keys_are_off_for_the_script_alone(node, tmp_path):
    node.start("-fk")
    node.address = ("-p", node.http)
    node.execute("CREATE TABLE p(a INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE)")
    dump = "PRAGMA foreign_keys=OFF;\nBEGIN;\nINSERT INTO c VALUES(1);\nCOMMIT;\nINSERT INTO c VALUES(2);\n"
    running = subprocess.Popen([RQLITE, "-q", *map(str, node.address)], stdin=subprocess.PIPE, text=True)
    running.stdin.write(dump)
    running.stdin.flush()
    wait_until(lambda: node.query("SELECT count(*) FROM c") == [[2]], "the script has come so far")
    refused = [{"error": "FOREIGN KEY constraint failed"}]
    assert node.execute("INSERT INTO c VALUES(7)", errors=True) == refused
    running.kill()
    running.wait()
    assert node.execute("INSERT INTO c VALUES(7)", errors=True) == refused
    # A table is made anew as sqlite.org says: nothing may go with the old one.
    status, out = script(node, "INSERT INTO p VALUES(1);\nPRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TABLE p2(a INTEGER PRIMARY KEY);\n"
                               "INSERT INTO p2 SELECT * FROM p;\nDROP TABLE p;\nALTER TABLE p2 RENAME TO p;\nCOMMIT;\n"
                               "PRAGMA foreign_keys=ON;\n")
    assert (status, node.query("SELECT count(*) FROM c")) == (0, [[2]]), out
    assert node.execute("INSERT INTO c VALUES(7)", errors=True) == refused


def test_a_restore_leaves_foreign_keys_as_they_are_set(server, tmp_path):
    (tmp_path / "text.sql").write_text("CREATE TABLE colours(c);")
    (tmp_path / "dump.sql").write_text("PRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TABLE t(a);\nCOMMIT;\n")
    for setting, name in (("ON", "text"), ("ON", "dump"), ("OFF", "text")):
        server.execute("DROP TABLE IF EXISTS colours", "DROP TABLE IF EXISTS t", "PRAGMA foreign_keys=" + setting)
        status, out = script(server, f".restore {tmp_path}/{name}.sql\n")
        assert (status, server.query("PRAGMA foreign_keys")) == (0, [[int(setting == "ON")]]), out


# --- scripts made elsewhere -----------------------------------------------------------------------


def test_line_breaks_of_windows_are_line_breaks(server, tmp_path):
    dump = b"BEGIN TRANSACTION;\r\nCREATE TABLE t(a,\r\nb);\r\nINSERT INTO t(a) VALUES('x\r\ny');\r\nCOMMIT;\r\n"
    for content, text in ((dump, "780A79"), (b"-- here\n" + dump, "780D0A79")):
        (tmp_path / "w.sql").write_bytes(content)
        for way in (f".read {tmp_path}/w.sql\n", f".restore {tmp_path}/w.sql\n", content):
            server.execute("DROP TABLE IF EXISTS t")
            done = subprocess.run([RQLITE, "-q", *map(str, server.address)], input=way if way == content else way.encode(),
                                  capture_output=True)
            # The node, which has the whole text, goes by how its first statement ends.
            want = "780A79" if str(way).startswith(".restore") else text
            assert (done.returncode, server.query("SELECT hex(a) FROM t")) == (0, [[want]]), (way, done.stdout)


def test_dumps_of_the_sqlite3_shell_are_read(server, tmp_path):
    (tmp_path / "damaged.sql").write_text(
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\n/****** CORRUPTION ERROR *******/\n"
        "ROLLBACK; -- due to errors\n")
    (tmp_path / "counters.sql").write_text(
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nDELETE FROM sqlite_sequence;\nCOMMIT;\n")
    for way in (".restore", ".read"):
        status, out = script(server, f"{way} {tmp_path}/damaged.sql\n")
        assert status == 1 and "the last transaction was not loaded: it ends in ROLLBACK" in out, out
        status, out = script(server, f"{way} {tmp_path}/counters.sql\n")
        assert (status, server.query("SELECT * FROM t")) == (0, []), out
        server.execute("DROP TABLE t")


def test_dumps_of_rqlite_with_a_search_table_are_read(server, tmp_path):
    (tmp_path / "d.sql").write_text(
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE VIRTUAL TABLE f USING fts4(x);\nINSERT INTO \"f\" VALUES('hello');\n"
        "CREATE TABLE 'f_content'(docid INTEGER PRIMARY KEY, 'c0x');\nINSERT INTO \"f_content\" VALUES(7,'hello');\n"
        "CREATE TABLE 'f_segdir'(level, idx, start_block, leaves_end_block, end_block, root);\n"
        "INSERT INTO \"f_segdir\" VALUES(0,0,0,0,'0 11',X'000568656c6c6f03070200');\nCOMMIT;\n")
    status, out = script(server, f".read {tmp_path}/d.sql\n")
    assert (status, server.query("SELECT docid, x FROM f")) == (0, [[7, "hello"]]), out


def test_a_table_named_like_a_search_table_makes_no_dump(server):
    """Its rows are shown, and nobody needs the right to load."""
    status, out = script(server, ".mode csv\nBEGIN;\nCREATE VIRTUAL TABLE docs USING fts5(x);\n"
                         "CREATE TABLE docs_meta(id INTEGER PRIMARY KEY, note TEXT);\nINSERT INTO docs_meta VALUES(1, 'a');\n"
                         "SELECT count(*) AS n FROM docs_meta;\nCOMMIT;\n")
    assert status == 0 and out.endswith("n\n1\n"), out


def test_a_list_of_a_schema_is_for_restore(server, tmp_path):
    (tmp_path / "structure.sql").write_text(
        "CREATE VIRTUAL TABLE f USING fts5(x);\nCREATE TABLE 'f_data'(id INTEGER PRIMARY KEY, block BLOB);\n"
        "CREATE TABLE 'f_config'(k PRIMARY KEY, v) WITHOUT ROWID;\nCREATE TABLE t(a);\n")
    for _ in range(2):
        status, out = script(server, f".read {tmp_path}/structure.sql\n")
        assert status == 1 and out.count("take .restore, which knows them") == 1, out
    server.execute("DROP TABLE f", "DROP TABLE t")
    status, out = script(server, f".restore {tmp_path}/structure.sql\n")
    assert (status, server.query("SELECT count(*) FROM f, t")) == (0, [[0]]), out


def test_exports_that_drop_and_make_what_is_behind_a_search_table_are_read(server, tmp_path):
    """As DB Browser and SQLiteStudio write them."""
    made = "CREATE VIRTUAL TABLE g USING fts5(x);\nINSERT INTO g VALUES('hello');\n"
    for behind in ("CREATE TABLE IF NOT EXISTS \"g_data\" (id, block);\n",
                   "DROP TABLE IF EXISTS g_config;\nCREATE TABLE IF NOT EXISTS 'g_config'(k PRIMARY KEY, v) WITHOUT ROWID;\n"
                   "INSERT INTO g_config VALUES('version',4);\n"):
        (tmp_path / "dump.sql").write_text(f"BEGIN;\n{made}{behind}COMMIT;\n")
        for way in (".read", ".restore"):
            status, out = script(server, f"{way} {tmp_path}/dump.sql\n")
            assert (status, server.query("SELECT x FROM g('hello')")) == (0, [["hello"]]), out
            server.execute("DROP TABLE g")
    (tmp_path / "dump.sql").write_text(f"{made}DROP TABLE IF EXISTS g_config;\n")
    status, out = script(server, f".read {tmp_path}/dump.sql\n")
    assert status == 1 and "take .restore, which knows them" in out, out


def test_a_dump_without_its_transaction_is_read_whole(server, tmp_path):
    source = sqlite3.connect(":memory:")
    source.executescript("CREATE TABLE a(x); INSERT INTO a VALUES(1); CREATE VIRTUAL TABLE f USING fts4(y); INSERT INTO f VALUES('hello');"
                         "CREATE TABLE z(x); INSERT INTO z VALUES(2);")
    text = "\n".join(line for line in source.iterdump() if line not in ("BEGIN TRANSACTION;", "COMMIT;"))
    if "writable_schema" not in text:  # Debian 12's Python dumps virtual tables in another form
        create = "CREATE VIRTUAL TABLE f USING fts4(y)"
        text = text.replace(create, "PRAGMA writable_schema=ON;\nINSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)"
                                    f"VALUES('table','f','f',0,'{create}')") + "\nPRAGMA writable_schema=OFF;"
    (tmp_path / "d.sql").write_text(text)
    status, out = script(server, f".read {tmp_path}/d.sql\n")
    assert (status, server.query("SELECT a.x, y, z.x FROM a, f, z WHERE f MATCH 'hello'")) == (0, [[1, "hello", 2]]), out


@pytest.mark.parametrize("begin", ["PRAGMA foreign_keys=OFF;\nPRAGMA encoding='UTF-16le';\nBEGIN TRANSACTION;\n",
                                   "BEGIN;\nPRAGMA encoding = 'UTF-16le';\nPRAGMA user_version = '3';\n"])
def test_a_dump_brings_its_encoding(server, tmp_path, begin):
    (tmp_path / "d.sql").write_text(f"{begin}CREATE TABLE t(a);\n"
                                    "INSERT INTO t VALUES(CAST(X'00D8' AS TEXT));\nCOMMIT;\n")
    status, out = script(server, f".read {tmp_path}/d.sql\n")
    assert (status, server.query("SELECT hex(CAST(a AS BLOB)) FROM t"), server.query("PRAGMA encoding")) == (0, [["00D8"]], [["UTF-16le"]]), out


def test_scripts_for_the_sqlite3_shell_are_read_and_restored_whole(server, tmp_path):
    schema = ("CREATE TABLE t(\n  a, -- one\n\n  -- two\n  b\n)", "CREATE VIEW v AS\nWITH q AS (SELECT 1 x)\nSELECT x FROM q")
    text = "-- mine\nPRAGMA journal_mode=WAL;\nPRAGMA main.synchronous = OFF;\n%s;\n%s;\n" % schema
    (tmp_path / "s.sql").write_text(text)
    for way in (".read", ".restore"):
        server.execute("DROP VIEW IF EXISTS v", "DROP TABLE IF EXISTS t")
        status, out = script(server, f"{way} {tmp_path}/s.sql\n")
        assert status == 0, out
        assert server.query("SELECT sql FROM sqlite_schema ORDER BY name") == [[sql] for sql in schema]
    error = server.post("/db/load", text.encode()).results_of(400)[0]["error"]
    assert error.startswith("line 4, CREATE TABLE t(") and error.endswith(": table t already exists"), error
    assert server.post("/db/load", b"PRAGMA journal_mode=WAL;\n").json["error"] == "disallowed pragma"


# --- what ends with a request ---------------------------------------------------------------------


COPY = ("CREATE TEMPORARY TABLE k(a, b);\nINSERT INTO k SELECT a, b FROM t;\n%sDROP TABLE t;\nCREATE TABLE t(a, b);\n"
        "INSERT INTO t SELECT a, b FROM k;\nSELECT count(*) AS n FROM t;\n")


def ways(server, tmp_path, text):
    """The shell reads a script by each of its ways; gives functions that do it."""
    (tmp_path / "s.sql").write_text(text)

    def redirect():
        with open(tmp_path / "s.sql") as f:
            done = subprocess.run([RQLITE, "-q", *map(str, server.address)], stdin=f, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        return done.returncode, done.stdout

    def word():
        done = shell(*server.address, text)
        return done.returncode, done.stdout + done.stderr

    return {"pipe": lambda: script(server, text), "file": redirect, "word": word,
            "read": lambda: script(server, f".read {tmp_path}/s.sql\n")}


def test_the_mark_of_an_editor_is_white_space(table, tmp_path):
    """What a trigger would do one day must not be done now."""
    trigger = "\ufeffCREATE TRIGGER r AFTER INSERT ON t BEGIN\n  UPDATE t SET a=1 WHERE 0;\n  DELETE FROM t;\n\ufeffEND;\n"
    halves = "\ufeffBEGIN;\nDELETE FROM t;\nINSERT INTO nosuch VALUES(1);\nCOMMIT;\n"
    for way, run in ways(table, tmp_path, trigger).items():
        status, out = run()
        assert (status, table.count(), table.query("SELECT name FROM sqlite_schema WHERE type='trigger'")) == (0, 3, [["r"]]), (way, out)
        table.execute("DROP TRIGGER r")
    for way, run in ways(table, tmp_path, halves).items():
        status, out = run()
        assert (status, table.count()) == (1, 3), (way, out)
    for way, run in ways(table, tmp_path, "\ufeff.mode csv\nSELECT 5 AS five;\n").items():
        assert run()[1].endswith("five\n5\n"), way


def test_a_script_means_the_same_whichever_way_it_comes(table, tmp_path):
    text = ".dbconfig defensive off\nSELECT 5 AS five\n  .mode csv\nSELECT 6 AS six\nexit\nDELETE FROM t;\n"
    for way, run in ways(table, tmp_path, text).items():
        status, out = run()
        assert (status, table.count()) == (0, 3), (way, out)
        assert "| 5    |" in out and out.endswith("six\n6\n"), (way, out)


def test_words_of_the_sqlite3_shell_are_no_sql(table, tmp_path):
    text = ("# don't run this twice\nCREATE TABLE notes(x,\ny);\n"
            "INSERT INTO notes VALUES(1, '\n# in a text;\nDELETE FROM t;\ngo\n')\ngo\nDELETE FROM t WHERE a=1\n/\n")
    for way, run in ways(table, tmp_path, text).items():
        if way == "word":  # in an argument they are SQL, as for sqlite3
            continue
        status, out = run()
        assert (status, table.query("SELECT y FROM notes")) == (0, [["\n# in a text;\nDELETE FROM t;\ngo\n"]]), (way, out)
        assert table.count() == 2, way
        table.execute("DROP TABLE notes")
    (tmp_path / "w.sql").write_bytes(b"CREATE TABLE notes(x)\r\ngo\r\n# x\r\nINSERT INTO notes VALUES('a\r\nb')\r\ngo\r\n")
    assert script(table, f".read {tmp_path}/w.sql\n")[0] == 0
    assert table.query("SELECT x FROM notes") == [["a\nb"]]
    assert "take .read" in script(table, f".restore {tmp_path}/s.sql\n")[1]


# Where a file with (1,'x'),(2,'y'),(3,'z') in t has other rows behind the script, or an error, so has the cluster.
@pytest.mark.parametrize("text, ids", [
    ("DELETE FROM t\n# WHERE a=1\n;", "123"),
    ("DELETE FROM t\n#\n\n-- only one\n  WHERE a=1;", "123"),
    ("INSERT INTO t VALUES(7,\n#8\n9);", "123"),
    ("DELETE FROM t\n.headers on\nWHERE a=1;", "123"),
    ("DELETE FROM t\n.headers on\n.mode csv\n\nWHERE a=1;", "123"),
    ("DELETE FROM t\nquit\nWHERE a=1;", "123"),
    ("DELETE FROM t\nend\nWHERE a=1;", "123"),
    ("ALTER TABLE t ADD COLUMN\n  exit TEXT;\nDELETE FROM t WHERE a=1;", "23"),
    ("ALTER TABLE t ADD COLUMN\nend INT;\nDELETE FROM t WHERE a=1 AND end IS NULL;", "23"),
    ("CREATE TABLE exit(a);\nDELETE FROM t WHERE a IN (SELECT 1 FROM t LEFT JOIN\nexit);", "23"),
    ("CREATE TABLE s AS SELECT max(a)\nexit\nFROM t;\nDELETE FROM t WHERE a=(SELECT exit FROM s);", "12"),
    ("CREATE INDEX IF NOT EXISTS\nrelease ON t(b);\nDROP INDEX\nrelease;\nDELETE FROM t;", ""),
    ("CREATE TABLE s AS SELECT max(a)\nrelease FROM t;\nDELETE FROM t WHERE a=(SELECT release FROM s);", "12"),
    # What rqlite takes, and sqlite3 does not.
    ("DELETE FROM t WHERE a=1\n.headers on\n# a remark\nDELETE FROM t WHERE a=2", "3"),
    ("DELETE FROM t WHERE a=1\nquit", "23"),
    ("DELETE FROM t WHERE a=1\nquit\nDELETE FROM t;", "23"),
    ("BEGIN\nDELETE FROM t WHERE a=1\nend\nDELETE FROM t WHERE a=2", "3"),
])
def test_a_statement_is_not_cut_where_a_line_looks_like_a_command(table, tmp_path, text, ids):
    for way, run in ways(table, tmp_path, text + "\n").items():
        out = run()
        assert "".join(str(a) for a, in table.query("SELECT a FROM t ORDER BY a")) == ids, (way, out)
        for sql in "DROP TABLE t", "DROP TABLE IF EXISTS s", "DROP TABLE IF EXISTS exit", "CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE)":
            table.execute(sql)
        table.execute("INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")


@pytest.mark.parametrize("text, count", [
    ("SELECT 1\nquit\n", 3), ("SELECT 1\n# x\n.quit\n", 3), ("INSERT INTO t VALUES(4, 'w')\nEXIT\n", 4), ("DELETE FROM t;\n.exit\n", 0)])
def test_who_says_quit_may_wait_for_the_end(table, text, count):
    run = subprocess.Popen([RQLITE, "-q", *map(str, table.address)], stdin=subprocess.PIPE, text=True)
    run.stdin.write(text)
    run.stdin.flush()
    assert (run.wait(timeout=20), table.count()) == (0, count)
    run.stdin.close()


@pytest.mark.parametrize("text", ["DELETE FROM t\0 WHERE a=1;\n", "DELETE FROM t;\0\n", "BEGIN;\nINSERT INTO t VALUES(4, '\0');\nDELETE FROM t;\nCOMMIT;\n"])
def test_a_statement_does_not_end_at_a_nul(table, tmp_path, text):
    (tmp_path / "s.sql").write_text(text)
    for args in (["-f", tmp_path / "s.sql"], [f".read {tmp_path}/s.sql"]):
        done = shell(*table.address, *map(str, args))
        assert (done.returncode, table.count()) == (1, 3), done
        assert ("it has a NUL byte" if "BEGIN" in text else "the file is no text") in done.stderr
    assert script(table, "SELECT 1;\n.mode csv\0\nDELETE FROM t;\n")[1].endswith(
        "ERR! not run, as it has a NUL byte: .mode csv ...\n")
    assert table.count() == 3


# What the sqlite3 shell does in front of DELETE FROM t;, and we can't.
ONLY_SQLITE = [
    ".open scratch.db", ".dbconfig enable_trigger off", "SELECT 1\n.open scratch.db", ".save copy.db", ".clone copy.db", ".parameter set ?1 5\nINSERT INTO archive SELECT a, ?1 FROM t;",
    ".mode tcl\n.output copy.sql\nSELECT * FROM t;\n.output",
    ".import short.csv archive", ".import nosuch.csv archive", ".read nosuch.sql", ".backup nosuch/copy.db", ".headers perhaps", ".bail perhaps",
    ".system cp a b", "INSERT INTO archive SELECT a, sqlite_version() FROM t;", "INSERT INTO archive SELECT a, sqlite_version() FROM t",
    "INSERT INTO archive SELECT a, b FROM t WHERE b IS NOT ?;",
    "INSERT INTO archive SELECT t.* FROM t, main.fsdir('.');", "INSERT INTO archive SELECT a, b FROM t WHERE b NOT LIKE hex(zeroblob(25001));",
    "INSERT INTO archive SELECT a, readfile('x') FROM t;", "VACUUM INTO 'copy.db';", "INSERT INTO archive SELECT a, 'Z\udcfcrich' FROM t;",
    "BEGIN;\nINSERT INTO archive SELECT a, b FROM t;\nSELECT bad;\nCOMMIT;",
]


@pytest.mark.parametrize("lines", ONLY_SQLITE)
def test_nothing_is_deleted_behind_what_only_sqlite3_does(table, tmp_path, lines):
    table.execute("CREATE TABLE archive(a, b)")
    (tmp_path / "new.csv").write_text("7;seven\n")
    (tmp_path / "short.csv").write_text("7,seven\n8\n")
    (tmp_path / "s.sql").write_bytes(f"{lines}\n\n-- it is safe now\nDELETE FROM t;\nDROP TABLE t;\n".encode("utf-8", "surrogateescape"))
    with open(tmp_path / "s.sql") as file:
        for args in ["-q"], ["-f", "s.sql"], [".read s.sql"]:
            done = subprocess.run([RQLITE, *map(str, table.address), *args], stdin=file, capture_output=True, text=True, errors="replace", cwd=tmp_path)
            assert (done.returncode, table.count()) == (1, 3), done
            assert "ERR! not run, nor what follows it, as it may need what failed: " in done.stdout + done.stderr, done


@pytest.mark.parametrize("lines", [
    "SELECT bad;", "INSERT INTO nosuch VALUES(1);", "DROP TABLE nosuch;", "INSERT INTO t VALUES(1, 'again');", ".print Now", ".echo on", ".timeout 1000",
    ".separator ,", ".status nosuch", ".remove 99"])
def test_a_script_goes_on_as_in_the_sqlite3_shell(table, lines):
    assert script(table, lines + "\nDELETE FROM t;\n")[1].endswith("3 rows affected\n")
    assert table.count() == 0


@pytest.mark.parametrize("said", ["'it''s \"no\" seven'", "\"it's \"\"no\"\" seven\""])
def test_a_script_goes_on_behind_what_a_trigger_refuses(table, said):
    table.execute(f"CREATE TRIGGER seven BEFORE INSERT ON t WHEN new.a=7 BEGIN SELECT RAISE(ABORT, {said}); END")
    out = script(table, "INSERT INTO t VALUES(7, 'seven');\nINSERT INTO t VALUES(8, 'eight');\n")[1]
    assert out == "Error: it's \"no\" seven\n1 row affected\n"


@pytest.mark.parametrize("setting", ["recursive_triggers", "legacy_alter_table", "reverse_unordered_selects"])
def test_a_pragma_of_a_script_is_off_again_afterwards(table, setting):
    status, out = script(table, f"PRAGMA {setting}=ON;\nDELETE FROM t WHERE a=1;\n")
    assert (status, table.count(), table.query(f"PRAGMA {setting}")) == (0, 2, [[0]]), out


def test_the_first_text_of_a_windows_script_has_its_line_breaks(table, tmp_path):
    (tmp_path / "w.sql").write_bytes(b"UPDATE t SET b='a\r\nb'\r\nWHERE a=1;\r\n")
    (tmp_path / "u.sql").write_bytes(b"UPDATE t SET b='a\r\nc'\nWHERE a=2;\n")
    assert script(table, f".read {tmp_path}/w.sql\n.read {tmp_path}/u.sql\n")[0] == 0
    assert table.query("SELECT b FROM t WHERE a<3 ORDER BY a") == [["a\nb"], ["a\r\nc"]]


def test_a_picture_is_no_script(table, tmp_path):
    (tmp_path / "a.png").write_bytes(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR;\nDELETE FROM t;\n")
    assert script(table, f".read {tmp_path}/a.png\n") == (1, "ERR! the file is no text, so nothing of it was run\n")


@pytest.mark.parametrize("answer", [None, (503, "leader not found"), (401, ""), (200, '{"results":[],"error":"leadership lost while committing log"}')])
def test_a_script_ends_where_no_node_answers(fake, answer):
    answers = [answer, results({"rows_affected": 3})]
    server = fake({("POST", "/db/request"): lambda request: answers.pop(0)})
    status, out = script(server, "INSERT INTO archive SELECT * FROM t;\nDELETE FROM t;\n")
    assert status == 1 and "as it may need what failed: DELETE FROM t;" in out and len(answers) == 1


@pytest.mark.parametrize("marks", ["\x1b[200~%s\x1b[201~", "%s"])
def test_what_was_pasted_ends_as_a_script_does(table, terminal, marks):
    t = terminal(table)
    t.command(marks % ".open scratch.db\rBEGIN;\rDELETE FROM t;\rCOMMIT;\rDELETE FROM t;\r")
    t.expect("as it may need what failed: BEGIN;")
    t.expect(r"COMMIT;[^>]*> DELETE FROM t;[^>]*\d> ")
    assert table.count() == 3
    t.send(".open scratch.db\r")  # who types sees it, and goes on
    t.expect("unknown command")
    t.command("DELETE FROM t;\r")
    t.expect("3 rows affected")


def test_a_script_keeps_temporary_tables_and_attached_databases(table, tmp_path):
    for way, run in ways(table, tmp_path, COPY % "").items():
        status, out = run()
        assert (status, table.count()) == (0, 3), (way, out)
        assert "| 3 |" in out, way
    for way, run in ways(table, tmp_path, "BEGIN;\n" + COPY % "" + "INSERT INTO nosuch VALUES(1);\nCOMMIT;\n").items():
        status, out = run()
        assert (status, table.count()) == (1, 3), (way, out)
        assert "nothing of the transaction was done" in out, way
    out = script(table, "ATTACH ':memory:' AS m;\nSELECT 1;\n.output %s/out\nDROP TABLE t;\n" % tmp_path)[1]
    assert table.count() == 3 and "put it before ATTACH" in out
    out = script(table, "ATTACH ':memory:' AS m;\nCREATE TABLE m.k AS SELECT a FROM t;\nDELETE FROM t;\n"
                        "INSERT INTO t(a) SELECT a FROM m.k;\nVACUUM;\nDETACH m;\n")
    assert (out[0], table.count()) == (0, 3), out
    (tmp_path / "temp.sql").write_text("CREATE TEMP TABLE k AS SELECT * FROM t;\n")
    (tmp_path / "all.sql").write_text(".read temp.sql\nBEGIN;\nDELETE FROM t;\nINSERT INTO t SELECT * FROM k WHERE a>1;\nCOMMIT;\n")
    assert shell("-q", *table.address, ".read all.sql", cwd=tmp_path).returncode == 0
    assert table.count() == 2


def test_a_script_knows_what_it_changed(server, tmp_path):
    text = ("DROP TABLE IF EXISTS s;\nCREATE TABLE s(n INTEGER);\nINSERT INTO s VALUES(5);\nUPDATE s SET n=6;\n"
            "INSERT INTO s SELECT 1 WHERE changes()=0;\nDROP TABLE IF EXISTS gone;\n")
    for way, run in ways(server, tmp_path, text).items():
        server.execute("CREATE TABLE gone(a)")
        status, out = run()
        assert (status, server.query("SELECT n FROM s")) == (0, [[6]]), (way, out)
        assert server.query("SELECT name FROM sqlite_schema WHERE name='gone'") == []
    (tmp_path / "rows.csv").write_text("1\n2\n")
    text = (f"DELETE FROM s;\n.mode csv\nINSERT INTO s VALUES(1),(2);\nSELECT changes() AS n;\n.import {tmp_path}/rows.csv s\n"
            "VACUUM;\nINSERT INTO nosuch VALUES(1);\n.mode line\n")
    status, out = ways(server, tmp_path, text)["read"]()
    assert status == 1 and "n\n2\n" in out, out
    assert server.query("SELECT n FROM s") == [[1], [2], [1], [2]], out
    text = "CREATE TABLE c(n);\nBEGIN;\nINSERT INTO c VALUES(1);\nINSERT INTO c SELECT changes();\nCOMMIT;\nSELECT nosuch;\n"
    status, out = script(server, text)  # it is one already
    assert server.query("SELECT n FROM c") == [[1], [1]], out


@pytest.mark.quick("BEGIN;--*")
@pytest.mark.parametrize("before", ["SELECT changes();", "CREATE TEMP TABLE x(a);", "ATTACH ':memory:' AS m;", "SELECT last_insert_rowid(), changes();"])
@pytest.mark.parametrize("begin, end", [("BEGIN;", ""), ("SAVEPOINT s;", ""), ("BEGIN;\nSAVEPOINT s;", "RELEASE s;\n"), ("BEGIN;", ".quit\nCOMMIT;\n")])
def test_a_script_that_was_cut_off_does_nothing(table, terminal, tmp_path, before, begin, end):
    text = f"{before}\n{begin}\nDELETE FROM t;\n{end}"
    for way, run in ways(table, tmp_path, text).items():
        status, out = run()
        assert (status, table.count()) == (1, 3), (way, out)
        assert "nothing of the transaction was done, as there was no COMMIT" in out, way
    if (before, begin) == ("CREATE TEMP TABLE x(a);", "BEGIN;"):
        t = terminal(table)
        t.command(f".read {tmp_path}/s.sql\r")
        t.expect(r"\*> ")  # as in sqlite3, the user can go on with it
        assert table.count() == 3


@pytest.mark.parametrize("before", ["", "CREATE TEMP TABLE x(a);\n"])
def test_a_missing_commit_undoes_no_other_transaction(table, tmp_path, before):
    text = (f"{before}BEGIN;\nDELETE FROM t WHERE a>1;\nCOMMIT;\nINSERT INTO t VALUES(10*changes(), 'n');\n"
            "BEGIN;\nSAVEPOINT s;\nDELETE FROM t;\n")
    for way, run in ways(table, tmp_path, text).items():
        status, out = run()
        assert (status, table.query("SELECT a FROM t")) == (1, [[1], [20]]), (way, out)
        assert out.endswith("ERR! nothing of the transaction was done, as there was no COMMIT\n"), way
        table.execute("DELETE FROM t", "INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")


def test_a_script_that_is_cancelled_leaves_no_transaction_open(fake, terminal, tmp_path):
    (tmp_path / "s.sql").write_text("ATTACH ':memory:' AS m;\n.nodes\nSELECT 1;\n")
    t = terminal(with_connections(fake, lambda r: time.sleep(3) or (200, "{}") if r.path.startswith("/nodes") else reported()))
    t.command(f".read {tmp_path}/s.sql\r")
    time.sleep(0.5)
    t.send("\x03")
    t.expect("the script ended early")
    t.expect(r"\d> ")


@pytest.mark.parametrize("text, count", [
    ("SAVEPOINT s;\nDELETE FROM t;\nCOMMIT;\n", 0),
    ("SAVEPOINT s;\nSAVEPOINT s;\nDELETE FROM t;\nROLLBACK;\n", 3),
    ("SAVEPOINT s;\nDELETE FROM t WHERE a=1;\nRELEASE s;\nBEGIN;\nDELETE FROM t;\nSAVEPOINT s;\nROLLBACK;\n", 2),
    ("BEGIN;\nSAVEPOINT s;\nDELETE FROM t;\nROLLBACK TO s;\nCOMMIT;\n", 3),
])
def test_savepoints_end_as_in_a_file(table, text, count):
    for before in ["", "CREATE TEMP TABLE x(a);\n"]:
        status, out = script(table, before + text)
        assert (status, table.count()) == (0, count), out
        table.execute("DELETE FROM t")
        table.execute("INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")


@pytest.mark.parametrize("script", [
    "UPDATE t SET b='n' WHERE a=1;\nBEGIN;\nINSERT INTO t(b) SELECT 'new' WHERE changes()=0;\nCOMMIT;\n",
    "UPDATE t SET b='n' WHERE a=9;\nSAVEPOINT s;\nINSERT INTO t VALUES(10+changes(), 'new');\nRELEASE s;\n",
    "BEGIN; UPDATE t SET b=b||a; COMMIT;\nBEGIN; DELETE FROM t WHERE changes()=0; COMMIT;\n",
    "BEGIN; UPDATE t SET b='n' WHERE a=9; INSERT INTO t(b) SELECT 'new' WHERE changes()=0; COMMIT;\n"])
def test_changes_behind_a_begin_knows_what_was_before_it(table, tmp_path, script):
    with sqlite3.connect(":memory:") as c:
        c.executescript("CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE); INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z');" + script)
        want = [list(row) for row in c.execute("SELECT * FROM t")]
    (tmp_path / "s.sql").write_text(script)
    pipe = subprocess.Popen(["cat", tmp_path / "s.sql"], stdout=subprocess.PIPE)
    done = subprocess.run([RQLITE, "-q", *map(str, table.address)], stdin=pipe.stdout, capture_output=True, text=True, check=False)
    pipe.wait()
    pipe.stdout.close()
    assert (done.stderr, table.query("SELECT * FROM t")) == ("", want)
    table.execute("DELETE FROM t", "INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")
    assert shell("-q", *table.address, "-f", tmp_path / "s.sql").returncode == 0
    assert table.query("SELECT * FROM t") == want


# What is temporary, made within a transaction of the script and needed behind it; and what it leaves: rows of t and of archive.
BEYOND_COMMIT = [
    "BEGIN;\nCREATE TEMP TABLE keep AS SELECT * FROM t;\nDELETE FROM t;\nCOMMIT;\nINSERT INTO t SELECT * FROM keep;\n",
    "BEGIN;\nCREATE TEMP TABLE keep AS SELECT * FROM t;\nDELETE FROM t;\nCOMMIT;\nBEGIN;\nINSERT INTO t SELECT * FROM keep;\nCOMMIT;\n",
    "BEGIN;\nCREATE TEMP TABLE k AS SELECT * FROM t;\nALTER TABLE k RENAME TO keep;\nDELETE FROM t;\nEND;\nINSERT INTO t SELECT * FROM \"keep\";\n",
    "BEGIN;\nCREATE TEMP TRIGGER r AFTER DELETE ON t BEGIN INSERT INTO archive VALUES(old.a, old.b); END;\nCOMMIT;\nDELETE FROM t;\n",
    "SAVEPOINT s;\nCREATE TEMP TRIGGER r AFTER DELETE ON t BEGIN INSERT INTO archive VALUES(old.a, old.b); END;\nRELEASE s;\nDELETE FROM t;\n",
    "BEGIN;\nCREATE TEMP TABLE t AS SELECT * FROM main.t;\nCOMMIT;\nDELETE FROM t;\n",
    "BEGIN;\nATTACH ':memory:' AS m;\nCREATE TABLE m.keep AS SELECT * FROM t;\nDELETE FROM t;\nCOMMIT;\nINSERT INTO t SELECT * FROM keep;\n",
]


@pytest.mark.parametrize("text", BEYOND_COMMIT)
def test_what_is_temporary_is_there_behind_the_commit(table, tmp_path, text):
    table.execute("CREATE TABLE archive(a, b)")
    with sqlite3.connect(":memory:") as c:
        c.executescript("CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE); INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z'); CREATE TABLE archive(a, b);"
                        + text.replace("BEGIN;\nATTACH ':memory:' AS m;", "ATTACH ':memory:' AS m;\nBEGIN;"))
        want = [[list(row) for row in c.execute("SELECT * FROM main." + name)] for name in ("t", "archive")]
    lines = text.splitlines(keepends=True)
    (tmp_path / "one.sql").write_text("".join(lines[:-1]) if text.count("BEGIN;") < 2 else text)
    (tmp_path / "two.sql").write_text(lines[-1] if text.count("BEGIN;") < 2 else "")
    several = ways(table, tmp_path, f".read {tmp_path}/one.sql\n.read {tmp_path}/two.sql\n")["file"]
    for way, run in {"several": several, **ways(table, tmp_path, text)}.items():
        (tmp_path / "s.sql").write_text(text if way != "several" else f".read {tmp_path}/one.sql\n.read {tmp_path}/two.sql\n")
        status, out = run()
        assert (status, [table.query("SELECT * FROM " + name) for name in ("t", "archive")]) == (0, want), (way, out)
        table.execute("DELETE FROM t", "DELETE FROM archive", "INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")


def test_a_transaction_that_drops_what_is_temporary_ends_at_its_commit(table):
    text = ("BEGIN;\nCREATE TEMP TABLE keep AS SELECT * FROM t;\nDELETE FROM t;\nINSERT INTO t SELECT * FROM keep;\nDROP TABLE keep;\nCOMMIT;\n"
            "SELECT 1;\n.mode csv\nSELECT bad;\nDELETE FROM t WHERE a=1;\n")
    status, out = script(table, text)
    assert (status, table.count()) == (1, 2), out


KEEP = "CREATE TEMP TABLE keep AS SELECT * FROM t;\nDELETE FROM t;\n"


def test_the_user_is_asked_before_an_attached_database_ends(table, terminal, tmp_path):
    keep = "ATTACH ':memory:' AS m;\nCREATE TABLE m.keep AS SELECT * FROM t;\nDELETE FROM t;\n"
    (tmp_path / "s.sql").write_text(keep)
    t = terminal(table)
    for command in ".read", ".restore":
        t.command(f"{command} {tmp_path}/s.sql\r")
        t.expect(r"ends with it. Go on\? \[y/N\] ")
        t.send("n\r")
        t.expect("not run, as what is temporary ends with the file")
    assert table.count() == 3


def test_a_file_leaves_what_is_temporary_to_what_follows(table, tmp_path):
    back = "INSERT INTO t SELECT * FROM keep;\n"
    for name, text in {"plain": KEEP, "whole": f"BEGIN;\n{KEEP}COMMIT;\n", "back": back,
                       "recovered": ".dbconfig defensive off\n" + KEEP,
                       "undone": KEEP + "SAVEPOINT s; DROP TABLE keep; ROLLBACK TO s; RELEASE s;\n",
                       "tidy": KEEP + back + "DROP TABLE keep"}.items():
        (tmp_path / name).write_text(text)
    for args in (["-f", "plain", back], ["-f", "whole", back], [".restore plain", back],
                 [".restore undone", back], [".restore recovered", back],
                 [f"BEGIN;\n{KEEP}COMMIT;", ".restore back"]):
        done = shell(*table.address, *args, cwd=tmp_path)
        assert (done.returncode, table.count()) == (0, 3), (args, done.stderr)
    for args in ["-f", "tidy", KEEP + back], [".restore tidy"]:
        done = shell(*table.address, *args, cwd=tmp_path)
        assert (done.returncode, table.count()) == (0, 3), (args, done.stderr)


def test_the_text_null_is_quoted_whatever_stands_for_null(table, tmp_path):
    script(table, f".mode csv\n.headers off\n.nullvalue -\n.once {tmp_path}/o\nSELECT 'NULL', NULL;\n")
    assert (tmp_path / "o").read_text() == '"NULL",-\n'


def test_a_file_that_is_being_written_is_not_replaced(table, tmp_path):
    done = shell(*table.address, ".output o.sql", "SELECT 'before'", ".dump o.sql", "DELETE FROM t", cwd=tmp_path)
    assert (done.returncode, table.count(), "before" in (tmp_path / "o.sql").read_text()) == (1, 3, True)
    for line, status in ("'.backup old' 9>>old", 1), ("'.backup old' >>old", 1), ("'.once old' 'SELECT 1' >>old", 0):
        (tmp_path / "old").write_text("old\n")
        done = subprocess.run(["bash", "-c", '"$@" ' + line, "-", RQLITE, *map(str, table.address)], cwd=tmp_path,
                              capture_output=True, check=False)
        text = (tmp_path / "old").read_bytes()
        assert (done.returncode, text.startswith(b"old"), b"SQLite format" in text) == (status, True, False), line
    (tmp_path / "out").symlink_to("/proc/self/fd/1")
    assert shell(*table.address, ".dump ./out", cwd=tmp_path).stdout.endswith("COMMIT;\n")


def test_no_link_is_replaced_and_no_address_guessed(table, tmp_path):
    (tmp_path / "l.db").symlink_to("unmounted/l.db")
    assert shell(*table.address, ".backup l.db", "DELETE FROM t", cwd=tmp_path).returncode == 1
    assert shell(*table.address, "", "DELETE FROM t").returncode != 0
    assert (tmp_path / "l.db").is_symlink() and table.count() == 3


def test_a_dump_behind_output_takes_no_table_for_its_file(table, tmp_path):
    done = shell("-q", *table.address, stdin=".output o\n.dump nosuch t\n.output\nDELETE FROM t;\n", cwd=tmp_path)
    assert (done.returncode, table.count(), (tmp_path / "nosuch").exists()) == (1, 3, False), done.stdout


def test_rows_of_a_write_that_are_no_true_copy_are_told_as_too_late(table, tmp_path):
    status, out = script(table, f".mode csv\n.once {tmp_path}/o\nDELETE FROM t RETURNING CAST(x'e9' AS TEXT);\n")
    assert (status, table.count(), "does not undo the write" in out, ".dump" in out) == (1, 0, True, False), out


@pytest.mark.exhaustive
@pytest.mark.parametrize("command", ["", ".headers on", ".mode csv", ".timer on", ".tables", ".nodes", ".read empty.sql", "SELECT 1;\n.mode csv"])
@pytest.mark.parametrize("first, second, total", [
    ("UPDATE t SET b='n' WHERE a=1;", "INSERT INTO t(b) SELECT 'new' WHERE changes()=0;", [6]),
    ("INSERT INTO t VALUES(41,'p');", "INSERT INTO t VALUES(last_insert_rowid()+1, 'c');", [6 + 41 + 42]),
    ("INSERT INTO t VALUES(7,'p');", "BEGIN;\nUPDATE t SET b='n' WHERE a=1;\nINSERT INTO t VALUES(10*total_changes(), 'c');\nCOMMIT;", [13 + 20]),
    ("INSERT INTO t VALUES(41,'p');", "BEGIN;\nUPDATE t SET b='n' WHERE a=1;\nINSERT INTO t VALUES(last_insert_rowid()+1, 'c');\nCOMMIT;", [6 + 41 + 42]),
])
def test_what_was_changed_is_known_behind_a_command(table, tmp_path, command, first, second, total):
    """Never is it taken for 0, or for what another client did."""
    (tmp_path / "empty.sql").write_text("")
    text = f"{first}\n{command.replace('empty.sql', str(tmp_path / 'empty.sql'))}\n{second}\n"
    for way, run in ways(table, tmp_path, text).items():
        table.execute("INSERT INTO t VALUES(999, 'other')", "DELETE FROM t WHERE a=999")
        status, out = run()
        assert (status, table.query("SELECT sum(a) FROM t")) == (0, [total]), (way, out)
        table.execute("DELETE FROM t", "INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")


@pytest.mark.parametrize("text", [
    "DELETE FROM t WHERE a>1;\nCREATE TABLE r AS SELECT changes() AS n;\n",
    "DELETE FROM t WHERE a>1;\nCREATE TEMP TABLE v AS SELECT \"changes\"() AS n;\nCREATE TABLE r AS SELECT n FROM v;\n",
    "CREATE TABLE r(n);\nCREATE VIEW v AS SELECT changes() AS n;\nDELETE FROM t WHERE a>1;\nINSERT INTO r SELECT n FROM v;\nDROP VIEW v;\n",
    "CREATE TABLE r(n);\nCREATE TABLE w(a);\nCREATE TRIGGER g AFTER INSERT ON w BEGIN INSERT INTO r VALUES(changes()); END;\n"
    "DELETE FROM t WHERE a>1;\nINSERT INTO w VALUES(1);\nDROP TABLE w;\n"])
def test_a_table_that_is_made_of_what_was_changed_knows_it(table, tmp_path, text):
    for way, run in ways(table, tmp_path, text).items():
        status, out = run()
        assert (status, table.query("SELECT n FROM r")) == (0, [[2]]), (way, out)
        table.execute("DROP TABLE IF EXISTS r", "DROP TABLE IF EXISTS w", "DROP VIEW IF EXISTS v", "DELETE FROM t",
                      "INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")


@pytest.mark.parametrize("text", [
    "CREATE TEMP TABLE v AS SELECT last_insert_rowid() AS id;\nINSERT INTO bill SELECT id FROM v;\n",
    "CREATE TABLE v AS SELECT last_insert_rowid() AS id;\nINSERT INTO bill SELECT id FROM v;\n",
    "CREATE TEMP VIEW v AS SELECT last_insert_rowid() AS id;\nINSERT INTO bill SELECT id FROM v;\n",
    "BEGIN;\nINSERT INTO numberless VALUES(1);\nINSERT INTO bill VALUES(last_insert_rowid());\nCOMMIT;\n"])
def test_the_number_of_a_row_is_never_that_of_another_client(table, text):
    table.execute("CREATE TABLE bill(id)", "CREATE TABLE numberless(a PRIMARY KEY) WITHOUT ROWID")
    shell_run = subprocess.Popen([RQLITE, "-q", *map(str, table.address)], stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    shell_run.stdin.write("INSERT INTO t(b) VALUES('mine');\n")
    shell_run.stdin.flush()
    wait_until(lambda: table.count() == 4, "the row is there")
    table.execute("INSERT INTO t VALUES(99, 'of another')")
    out = shell_run.communicate(text)[1]
    assert (shell_run.returncode, table.query("SELECT * FROM bill")) == (0, [[4]]), out


# A table is made anew, and those of its children must stay.
ANEW = "CREATE TABLE new(a INTEGER PRIMARY KEY, n);\nINSERT INTO new SELECT a, 0 FROM p;\nDROP TABLE p;\nALTER TABLE new RENAME TO p;\n"


def test_foreign_keys_stay_off_for_the_scripts_behind(node, tmp_path):
    node.start("-fk")
    node.address = ("-p", node.http)
    (tmp_path / "off.sql").write_text("PRAGMA foreign_keys=OFF;\nSELECT 'migrating';\n.headers off\n")
    (tmp_path / "anew.sql").write_text(ANEW)
    read = f".read {tmp_path}/off.sql\n"
    for text in (read + ANEW, read + f".read {tmp_path}/anew.sql\n", "PRAGMA main.foreign_keys = OFF;\n" + ANEW,
                 "PRAGMA \"foreign_keys\"=0;\nBEGIN;\n" + ANEW + "COMMIT;\n", "CREATE TEMP TABLE x(a);\nPRAGMA foreign_keys=OFF;\n" + ANEW):
        node.execute("DROP TABLE IF EXISTS c", "DROP TABLE IF EXISTS p", "CREATE TABLE p(a INTEGER PRIMARY KEY)",
                     "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE)", "INSERT INTO p VALUES(1),(2)", "INSERT INTO c VALUES(1),(2),(2)")
        status, out = script(node, text)
        assert (status, node.query("SELECT count(*) FROM c"), node.query("PRAGMA foreign_keys")) == (0, [[3]], [[1]]), (text, out)


@pytest.mark.parametrize("last", ["", "SELECT changes();\n"])
def test_foreign_keys_that_a_script_wants_again_are_enforced(node, tmp_path, last):
    node.start("-fk")
    node.address = ("-p", node.http)
    node.execute("CREATE TABLE p(a INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE)",
                 "INSERT INTO p VALUES(1),(2)", "INSERT INTO c VALUES(1),(2),(2)")
    text = "PRAGMA foreign_keys=OFF;\nBEGIN;\n" + ANEW + "COMMIT;\nPRAGMA foreign_keys=ON;\nDELETE FROM p WHERE a=2;\n" + last
    done = ways(node, tmp_path, text)["file"]()
    assert (done[0], node.query("SELECT count(*) FROM c")) == (0, [[1]]), done
    assert node.query("SELECT count(*) FROM pragma_foreign_key_check") == [[0]]


@pytest.mark.parametrize("text, left", [
    ("PRAGMA case_sensitive_like=ON;\nDELETE FROM w WHERE a LIKE 'nail';\n", ["NAIL"]),
    ("BEGIN;\nPRAGMA case_sensitive_like=ON;\nCOMMIT;\n.headers on\nDELETE FROM w WHERE a LIKE 'nail';\n", ["NAIL"]),
    ("PRAGMA case_sensitive_like=ON;\nSELECT a FROM w WHERE a LIKE 'nail';\n", ["nail", "NAIL"]),
    ("PRAGMA case_sensitive_like=ON;\nSELECT 1;\nDELETE FROM w WHERE a LIKE 'nail';\nPRAGMA case_sensitive_like=OFF;\n", ["NAIL"]),
    ("PRAGMA ignore_check_constraints=ON;\nINSERT INTO w VALUES('x');\n", ["nail", "NAIL", "x"]),
])
def test_what_a_script_sets_ends_with_it(server, tmp_path, text, left):
    for way, run in ways(server, tmp_path, text).items():
        server.execute("DROP TABLE IF EXISTS w", "CREATE TABLE w(a CHECK(a<>'x'))", "INSERT INTO w VALUES('nail'),('NAIL')")
        status, out = run()
        assert (status, [a for a, in server.query("SELECT a FROM w")]) == (0, left), (way, out)
        assert server.execute("INSERT INTO w VALUES('x')", errors=True) == [{"error": "CHECK constraint failed: a<>'x'"}]
        assert server.execute("DELETE FROM w WHERE a LIKE 'nAiL'")[0]["rows_affected"] == len(set(left) - {"x"})
        if "SELECT a" in text:
            assert "| nail |" in out and "NAIL" not in out


def test_a_script_with_rows_keeps_its_settings_to_itself(server):
    server.execute("CREATE TABLE w(a)", "INSERT INTO w VALUES('nail'), ('Nut')")
    text = "PRAGMA main.'case_sensitive_like' = on;\nSELECT * FROM w;\nDELETE FROM w WHERE a LIKE 'n%';\n"
    assert (script(server, text)[0], server.query("SELECT a FROM w WHERE a LIKE 'n%'")) == (0, [["Nut"]])


# --- streams that fail ----------------------------------------------------------------------------


def test_half_a_statement_is_not_run_where_the_input_fails(table, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        near = socket.create_connection(listener.getsockname())
        far, _ = listener.accept()
    with near:
        p = subprocess.Popen([RQLITE, "-q", *map(str, table.address)], stdin=near, stderr=subprocess.PIPE, text=True)
        far.sendall(b"INSERT INTO t VALUES(4,4);\nDELETE FROM t\n")
        wait_until(lambda: table.count() == 4, "the first statement")
        far.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        far.close()  # a reset
        out = p.communicate()[1]
    assert (p.returncode, table.count()) == (1, 4)
    assert "the rest of the script can't be read: connection reset by peer" in out
    done = shell(*table.address, "-f", tmp_path)
    assert (done.returncode, done.stderr) == (1, "ERR! the rest of the script can't be read: is a directory\n")


def unblocked_pipe():
    r, w = os.pipe()
    for fd in r, w:
        os.set_blocking(fd, False)
    return r, w


def test_a_pipe_that_does_not_block_is_waited_for(table):
    """Whoever shares it may have set that: an event loop, ssh."""
    r, w = unblocked_pipe()
    with subprocess.Popen([RQLITE, "-q", *map(str, table.address)], stdin=r) as p:
        os.write(w, b"INSERT INTO t VALUES(4,4);\nDELETE FROM t\n")
        wait_until(lambda: table.count() == 4, "the first statement")
        os.write(w, b"WHERE a=1;\n")
        os.close(w)
    os.close(r)
    assert (p.returncode, table.count()) == (0, 3)

    table.execute("WITH c(n) AS (VALUES(5) UNION ALL SELECT n+1 FROM c WHERE n<9000) INSERT INTO t SELECT n, 'some longer text ' || n FROM c")
    for word in ".dump", "SELECT * FROM t":
        want = shell(*table.address, word).stdout
        r, w = unblocked_pipe()
        os.set_blocking(r, True)
        with subprocess.Popen([RQLITE, *map(str, table.address), word], stdout=w) as p:
            os.close(w)
            time.sleep(0.3)  # until the pipe is full
            with open(r) as f:
                assert f.read() == want
        assert p.returncode == 0


@pytest.mark.exhaustive
def test_writes_go_on_where_nobody_reads_the_output(table, tmp_path):
    def run(text, end):
        (tmp_path / "s.sql").write_text(text)
        return subprocess.run(["bash", "-o", "pipefail", "-c", f"'{RQLITE}' -p {table.http} -f {tmp_path}/s.sql {end}"], capture_output=True, text=True)

    many = "".join(f"INSERT INTO t VALUES({n}, 'm{n}');\n" for n in range(10, 210))
    for end in "| head -1", ">&-", ">/dev/full":
        done = run(many, end)
        assert (done.returncode, table.count()) == (end == ">/dev/full", 203), end
        table.execute("DELETE FROM t WHERE a>9")
    # Rows that are lost may be the last copy.
    for text in "SELECT * FROM t;\nDELETE FROM t\n WHERE 1;\n", "SELECT * FROM t; DELETE FROM t\n WHERE 1;\n", ".dump\nDELETE FROM t;\n":
        for end in "| sleep 0", ">/dev/full":
            if end == ">/dev/full" or text[0] != ".":
                done = run("SELECT randomblob(99999);\n" * (end != ">/dev/full") + text, end)
                assert (done.returncode, table.count()) == (1, 3), (text, end)
                assert "as the earlier output could not be written: " in done.stderr


def test_a_write_waits_for_its_semicolon_where_the_output_is_copied(table, terminal):
    t = terminal(table, program=["sh", "-c", f"'{RQLITE}' -p {table.http} | cat"])
    t.send("DELETE FROM t\r\x04")
    t.expect("not run, as no ';' ended it: DELETE FROM t")
    t.end()
    assert table.count() == 3


@pytest.mark.parametrize("sql", ['DELETE FROM "sqlite_sequence"', "delete from main.sqlite_sequence ", "DELETE FROM sqlite_sequence WHERE 1"])
def test_a_dump_leaves_the_counters_of_other_tables(table, tmp_path, sql):
    """As Python's iterdump() writes it."""
    table.execute("CREATE TABLE bill(id INTEGER PRIMARY KEY AUTOINCREMENT, x)", "INSERT INTO bill(x) VALUES(1),(2),(3)", "DELETE FROM bill")
    (tmp_path / "d.sql").write_text("BEGIN TRANSACTION;\n" + sql + ";\nCREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, x);\n"
                                    "INSERT INTO \"a\" VALUES(1,1);\nINSERT INTO \"sqlite_sequence\" VALUES('a',1);\nCOMMIT;\n")
    assert script(table, f".read {tmp_path}/d.sql\n")[0] == 0
    table.execute("INSERT INTO bill(x) VALUES(4)")
    assert table.query("SELECT id FROM bill") == [[4]]


# --- where statements and pastes end --------------------------------------------------------------


@pytest.mark.parametrize("end", [";", ""])
def test_no_line_of_a_statement_runs_by_itself(table, end):
    table.execute("CREATE TABLE u(a)")
    for text in ["CREATE OR REPLACE TRIGGER g AFTER DELETE ON u\nBEGIN\n DELETE FROM t;\n DELETE FROM t;\nEND",
                 "CREATE PROCEDURE p()\nBEGIN\nDELETE FROM t\nEND", "IF 1 THEN SELECT 1;\nDELETE FROM t;\nEND IF",
                 "EXPLAIN ANALYZE\nDELETE FROM t", "IF EXISTS (SELECT 1 FROM u)\n# c\nDELETE FROM t",
                 "WTIH u AS (SELECT 1)\nDELETE FROM t", "UPDATE t SET b=NULL FROM (SELECT 1)\n release -- c\nWHERE 0"]:
        _, out = script(table, text + end + "\n")
        assert table.query("SELECT count(b) FROM t") == [[3]], (text, out)


def test_a_read_without_semicolon_is_answered_while_the_pipe_is_open(table):
    with subprocess.Popen([RQLITE, "-q", *map(str, table.address)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as run:
        run.stdin.write(".mode csv\n.headers off\nSELECT count(*) FROM t\n")
        run.stdin.flush()
        assert select.select([run.stdout], [], [], 20)[0] and run.stdout.readline() == "3\n"


def pasted(text):
    return "\x1b[200~" + text.replace("\n", "\r") + "\x1b[201~"


@pytest.mark.parametrize("wrong", ["INSERT INTO nosuch SELECT * FROM t;", "CREATE TABLE t(a);", "BEGN;"])
def test_a_paste_ends_at_its_first_error(table, terminal, wrong):
    t = terminal(table)
    t.command(pasted(wrong + "\nDELETE FROM t;\n"))
    t.expect("not run, nor what follows it.*DELETE")
    assert table.count() == 3


def test_a_paste_ends_at_a_script_that_fails(table, terminal, tmp_path):
    (tmp_path / "m.sql").write_text("INSERT INTO nosuch SELECT * FROM t;\n")
    t = terminal(table)
    t.command(pasted(f".output {tmp_path}/out\n.read {tmp_path}/m.sql\nDELETE FROM t;\n.output\n"))
    t.expect("not run, nor what follows it.*DELETE")
    t.expect("results still go to")
    assert table.count() == 3


def test_a_dump_is_not_written_over_a_database(table, terminal, tmp_path):
    t = terminal(table)
    t.command(f".backup {tmp_path}/b.db\r")
    t.expect("success")
    for command in ".dump", ".output", ".once", ".sysdump":
        t.command(f"{command} {tmp_path}/b.db\r")
        t.expect("is a SQLite database")


def test_nor_a_backup_over_a_script(table, tmp_path):
    (tmp_path / "mig.sql").write_text("SELECT 1;")
    status, out = script(table, f".backup {tmp_path}/mig.sql\n")
    assert (status, (tmp_path / "mig.sql").read_text()) == (1, "SELECT 1;") and "is no SQLite database" in out


def test_rows_that_a_dump_leaves_out_are_told(table, terminal, tmp_path):
    made = sqlite3.connect(tmp_path / "n.db")
    made.executescript("CREATE TABLE n(a); INSERT INTO n VALUES(NULL), (2); PRAGMA writable_schema=1;"
                       "UPDATE sqlite_master SET sql='CREATE TABLE n(a NOT NULL)'")
    made.close()
    t = terminal(table)
    t.command(f".restore {tmp_path}/n.db\r")
    t.expect("y/N")
    t.send("y\r")
    t.expect("success")
    for before, command in ("SELECT 1", ".dump"), ("DROP TABLE n", ".read"), ("DROP TABLE n", ".restore"):
        t.command(pasted(f"{before};\n{command} {tmp_path}/n.sql\n"))
        t.expect("has rows only as comments")


def test_a_dump_that_is_read_tells_of_its_like(table, terminal, tmp_path):
    table.execute("PRAGMA case_sensitive_like=ON", "CREATE TABLE w(a CHECK(a LIKE 'a%'))")
    assert script(table, f".dump {tmp_path}/w.sql w\n")[0] == 0
    table.execute("PRAGMA case_sensitive_like=OFF", "DROP TABLE w")
    t = terminal(table)
    t.command(f".read {tmp_path}/w.sql\r")
    t.expect("is loaded without")


def test_a_transaction_behind_an_error_ends_with_its_line(table, terminal):
    t = terminal(table)
    t.command("INSERT INTO nosuch VALUES(1); BEGIN; DELETE FROM t; COMMIT;\r")
    t.expect("no such table")
    t.command("SELECT 39 + count(*) FROM t;\r")
    t.expect(r"\| 42 ")


def test_a_line_that_began_in_a_paste_belongs_to_it(table, terminal):
    t = terminal(table)
    t.command(pasted(".backup /nosuch/x\nEXPLAIN QUERY PLAN\nDELETE FROM t;"))
    t.expect("not run, nor what follows it.*EXPLAIN")
    t.send("\r")
    t.expect("not run, nor what follows it.*DELETE")
    t.command(pasted("DELETE FROM t WHERE a=1\nSELECT 40+count(*) FROM t\n"))
    t.expect(r"\| 42 ")


def test_a_question_is_answered_by_the_person_and_no_ends_the_script(table, terminal, tmp_path):
    shell(*table.address, f".backup {tmp_path}/b.db")
    (tmp_path / "s.sql").write_text(f".restore {tmp_path}/b.db\nDELETE FROM t;\n")
    t = terminal(table)
    for keys in f".read {tmp_path}/s.sql\r", pasted((tmp_path / "s.sql").read_text()):
        t.command(keys)
        t.expect(r"\[y/N\] ")
        t.send("n\r")
        t.expect("not run, nor what follows it")
        assert table.count() == 3
    t.command(pasted(f".restore {tmp_path}/b.db\n"))
    t.expect(r"\[y/N\] ")
    t.send("y\r")
    t.expect("restored successfully")


def test_an_error_in_a_file_names_its_line(table, tmp_path):
    (tmp_path / "s.sql").write_text("-- a\nSELECT\n1; SELECT 2;\n\nSELECT\nbad;\nSELECT 1\n\nSELECT worse\n")
    assert shell(*table.address, "-f", tmp_path / "s.sql").stderr == (
        "Error: no such column: bad (line 5)\nError: no such column: worse (line 9)\n")
    assert "syntax error" in shell(*table.address, "selct 1").stderr


def test_mode_list_is_that_of_sqlite3(table, tmp_path):
    query = "SELECT 1 AS a, NULL AS b, 'NULL' AS c;\n"
    assert script(table, f".mode list\n{query}.headers on\n{query}SELECT 1 WHERE 0;\n") == (0, "1||NULL\na|b|c\n1||NULL\n")
    status, out = script(table, f"CREATE TABLE z(a,b,c);\n.mode list\n.once {tmp_path}/f\n{query}.import {tmp_path}/f z\n")
    assert (status, table.query("SELECT * FROM z")) == (0, [["1", "", "NULL"]]), out


@pytest.mark.parametrize("text, said", [
    (".once @\nSELECT b FROM t;\n.import @ z", "boxes"),
    (".once @\nSELECT 'INSERT INTO z VALUES(1);';\n.read @", "boxes"),
    *((f".mode {mode}\n.once @\nSELECT b FROM t;\n.import @ z", "boxes") for mode in ("box", "markdown", "html")),
    (".mode tcl", "invalid mode"), (".mode list\n.separator", ".separator"),
    (".mode csv\n.once @\nSELECT b FROM t;\n.import @ z", "--skip 1"),
    (".mode list\n.once @\nSELECT 'V';\n.import @ z", "--skip 1")])
def test_what_is_no_row_is_not_taken_for_a_copy(table, tmp_path, text, said):
    status, out = script(table, "CREATE TABLE z(v);\n" + text.replace("@", f"{tmp_path}/f") + "\nDELETE FROM t;\n")
    assert (status, table.count(), table.query("SELECT count(*) FROM z")) == (1, 3, [[0]]) and said in out, out


def test_what_a_stopped_paste_begins_holds_what_is_typed_next(table, terminal):
    t = terminal(table)
    for n, (begun, said, end) in enumerate([
            ("BEGIN;", "begins a transaction", "ROLLBACK;"), ("SELECT 2; SAVEPOINT x;", "begins a transaction", "ROLLBACK;"),
            ("BEGIN\nSELECT 2\n.tables", "begins a transaction", "ROLLBACK;"), ("BEGIN; COMMIT;\nEXPLAIN", "within a statement", ""),
            ("CREATE TRIGGER g AFTER INSERT ON t BEGIN", "within a statement", "END;")]):
        t.command(pasted(f".mode tcl\nSELECT 1;\n{begun}\n"))
        t.expect(said)
        for line in "DELETE FROM t;", end, f"SELECT 100*{n + 1}+count(*) FROM t;":
            t.expect("> ")
            t.send(line + "\r")
            t.expect("\n")
        t.expect(rf"\| {n + 1}03 ")


def test_a_command_keeps_settings_and_counters(table):
    text = "PRAGMA case_sensitive_like=ON;\nINSERT INTO t VALUES(4,0);\n.tables\nINSERT INTO t SELECT 5, last_insert_rowid() + ('a' NOT LIKE 'A');\n"
    assert (script(table, text)[0], table.one("SELECT b FROM t WHERE a=5")) == (0, 5)


@pytest.mark.parametrize("mode, value, written, whole", [
    ("csv", "CAST(x'41e9' AS TEXT)", "A\ufffd", False), ("json", "CAST(x'e9' AS TEXT)", "\ufffd", False),
    ("csv", "x'00ff'", "AP8=", True), ("list", "x'41'", "QQ==", True), ("json", "x'00ff'", "AP8=", True),
    ("csv", "char(65533)||'\\ufffd'", "\ufffd\\ufffd", True)])
def test_a_file_that_is_no_true_copy_ends_the_script(table, tmp_path, mode, value, written, whole):
    status, out = script(table, f".mode {mode}\n.once {tmp_path}/f\nSELECT {value} AS v;\nDELETE FROM t;\n")
    assert (status, table.count(), "hex()" in out) == ((0, 0, False) if whole else (1, 3, True)), out
    assert written in (tmp_path / "f").read_text()


def test_a_schema_in_mode_list_can_be_read_again(table, tmp_path):
    for sql in "CREATE INDEX i ON t(b) -- x", "CREATE INDEX j ON t(b) /* x", "CREATE TRIGGER g AFTER DELETE ON t BEGIN\nSELECT 1; -- x\nEND":
        table.execute(sql)
    status, out = script(table, f".mode list\n.once {tmp_path}/f\n.schema t\nDROP TABLE t;\n.read {tmp_path}/f\n")
    assert (status, table.query("SELECT count(sql) FROM sqlite_master")) == (0, [[4]]), out


def test_what_is_said_to_be_csv_has_commas(server, tmp_path):
    (tmp_path / "a").write_text("name,size (w;h;d)\nbox,1;2;3\n")
    status, out = script(server, f".import --csv {tmp_path}/a m\n.mode csv\n.import {tmp_path}/a n\n.headers off\n"
                                 f".once {tmp_path}/b\nSELECT 'sep=;';\nCREATE TABLE o(v);\n.import {tmp_path}/b o\n")
    assert server.query("SELECT * FROM m, n, o") == [["box", "1;2;3", "box", "1;2;3", "sep=;"]], out


def test_the_name_of_a_view_is_no_file_for_a_dump(table, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert script(table, "CREATE VIEW vw AS SELECT 1;\n.dump vw\n")[0] == 1 and not (tmp_path / "vw").exists()


def test_no_parameter_makes_a_command_of_a_text(server, tmp_path):
    """The quote in $v(') opens nothing, so the next one does."""
    written = tmp_path / "written"
    text = "CREATE VIRTUAL TABLE x USING fts4(a $v('));\nCREATE TABLE y(a DEFAULT ';\n.output %s\n.tables\n');\n" % written
    status, said = script(server, text)
    assert (written.exists(), status) == (False, 0), said
    assert server.query("SELECT name FROM sqlite_schema WHERE length(name)=1") == [["x"], ["y"]]


@pytest.mark.parametrize("end", ["-wal", "-journal"])
def test_no_backup_is_put_beside_the_journal_of_another_file(table, tmp_path, end):
    old, journal = tmp_path / "b.db", tmp_path / ("b.db" + end)
    old.write_bytes(b"SQLite format 3\0")
    journal.write_bytes(b"7 pages")
    status, out = script(table, f".backup {old}\nDELETE FROM t;\n")
    assert (status, table.count(), old.read_bytes()) == (1, 3, b"SQLite format 3\0") and f"b.db{end} into it: take another name" in out
    journal.write_bytes(b"")  # as a reader leaves it
    assert script(table, f".backup {old}\n")[0] == 0


def test_only_a_lone_foreign_keys_on_changes_the_cluster(table, tmp_path):
    def settings():
        return table.query("SELECT * FROM pragma_foreign_keys, pragma_recursive_triggers, pragma_ignore_check_constraints")[0]

    assert shell(*table.address, stdin="PRAGMA foreign_keys=ON;\nPRAGMA recursive_triggers=ON;\nDELETE FROM t;\n").stderr == ""
    assert settings() == [0, 0, 0]
    assert shell(*table.address, "PRAGMA foreign_keys=ON").returncode == 0 and settings() == [1, 0, 0]
    for pragma in "foreign_keys=OFF", "ignore_check_constraints=ON", "recursive_triggers=ON":
        (tmp_path / "p.sql").write_text(f"PRAGMA {pragma};\n")
        shell(*table.address, f".restore {tmp_path}/p.sql")
        for done in (shell(*table.address, f"PRAGMA {pragma}"), shell(*table.address, stdin=f"PRAGMA {pragma};\n"),
                     shell(*table.address, f".read {tmp_path}/p.sql")):
            assert done.returncode == 1 and "same run" in done.stderr and settings() == [1, 0, 0], pragma
    assert "send the PRAGMA to /db/execute" in shell(*table.address, "PRAGMA ignore_check_constraints=OFF").stderr


def test_the_begin_of_other_databases_ends_a_script(table):
    status, out = script(table, "START TRANSACTION;\nDELETE FROM t;\nROLLBACK;\n")
    assert (status, table.count()) == (1, 3) and "write BEGIN;" in out
    assert (script(table, "BEGN;\nDELETE FROM t;\nROLLBACK;\n")[0], table.count()) == (1, 3)


# --- .read and .restore, and what leaves the shell -------------------------------------------------


@pytest.mark.parametrize("command", [".read", ".restore"])
def test_read_and_restore_agree_on_encoding_and_counters(server, tmp_path, command):
    def run(text, ask):
        (tmp_path / "f").write_text(text)
        status, out = script(server, f"{command} {tmp_path}/f\n")
        assert status == 0, out
        return server.query(ask)

    assert run("PRAGMA encoding='utf-16le';\nPRAGMA user_version=3;\nCREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT);\n"
               "INSERT INTO a VALUES(9);\n", "SELECT * FROM pragma_encoding, pragma_user_version") == [["UTF-16le", 3]]
    assert run("PRAGMA encoding='utf-16be';\nDELETE FROM a;\n", "PRAGMA encoding") == [["UTF-16le"]]
    counters = "SELECT group_concat(name || seq) FROM (SELECT * FROM sqlite_sequence ORDER BY name)"
    assert run("BEGIN;\nCREATE TABLE b(id INTEGER PRIMARY KEY AUTOINCREMENT);\nDELETE FROM sqlite_sequence;\n"
               "INSERT INTO sqlite_sequence VALUES('b',4);\nCOMMIT;\n", counters) == [["a9,b4"]]
    assert run("CREATE TABLE n(x);\nDELETE FROM sqlite_sequence;\n", counters) == [[None]]


def test_an_insert_of_many_rows_takes_as_long_as_it_takes(fake):
    server = fake({("POST", "/db/request"): results({"rows_affected": 20000})})
    commands(server, "INSERT INTO t VALUES" + ",".join(f"({i},{i + 1})" for i in range(20000)) + ";")
    assert [r.db_timeout for r in server.requests if r.method == "POST"] == [None]


@pytest.mark.parametrize("value", ["CAST(x'e9' AS TEXT)"])
def test_output_that_is_no_true_copy_is_told_wherever_it_goes(table, tmp_path, value):
    text = f".mode csv\nSELECT {value} AS v;\nDELETE FROM t;\n"
    with open(tmp_path / "f", "w") as f:
        done = subprocess.run([RQLITE, "-q", *map(str, table.address)], input=text, stdout=f, stderr=subprocess.PIPE, text=True)
    assert (done.returncode, table.count(), "no true copy" in done.stderr) == (1, 3, True), done.stderr
    assert len((tmp_path / "f").read_text().splitlines()) == 2
    done = shell("-q", *table.address, stdin=text)  # a pipe
    assert (done.returncode, table.count(), done.stderr.startswith("Warning: the output is no true copy")) == (1, 3, True), done.stderr
    done = shell("-q", *table.address, stdin=text.replace("DELETE", "SELECT a"))
    assert (done.returncode, done.stderr.startswith("Warning: the output is no true copy")) == (0, True), done.stderr


@pytest.mark.soak
def test_no_write_is_sent_before_the_export_in_front_of_it_is_written(table, tmp_path):
    def run(text, to):
        (tmp_path / "s.sql").write_text(".mode csv\n.headers off\n" + text.replace("@", f".once {to}\n" if to else ""))
        with open("/dev/null" if to else "/dev/full", "w") as out:
            return subprocess.run([RQLITE, "-q", *map(str, table.address), "-f", "s.sql"], stdout=out, stderr=subprocess.PIPE, text=True, cwd=tmp_path)

    table.execute("CREATE TABLE log(n)")
    (tmp_path / "delete.sql").write_text("DELETE FROM t;\n")
    for text in ("@SELECT b FROM t;\nDELETE FROM t;\nSELECT changes();\n",
                 "@SELECT b FROM t;\nBEGIN;\nDELETE FROM t;\nCOMMIT;\nSELECT total_changes();\n",
                 "@SELECT b FROM t;\nDELETE FROM t;\nINSERT INTO log VALUES(1);\nSELECT last_insert_rowid();\n",
                 "INSERT INTO log VALUES(1);\n@SELECT b FROM t;\nSELECT changes();\nDELETE FROM t;\n",
                 "CREATE TEMP TABLE x AS SELECT b FROM t;\n@SELECT b FROM x;\nDELETE FROM t;\nDROP TABLE x;\nCREATE TEMP TABLE x(a);\n",
                 "PRAGMA case_sensitive_like=ON;\n@SELECT b FROM t;\nDELETE FROM t WHERE 'a' NOT LIKE 'A';\nPRAGMA case_sensitive_like=OFF;\n",
                 "CREATE TEMP TABLE x AS SELECT * FROM t;\n@SELECT b FROM x;\nDELETE FROM t WHERE a IN (SELECT a FROM x);\nSELECT 1;\n",
                 "INSERT INTO log VALUES(1);\n@SELECT b FROM t;\nBEGIN;\nDELETE FROM t WHERE changes();\nCOMMIT;\n",
                 "CREATE TEMP TABLE x(a);\n@SELECT b FROM t;\n.read delete.sql\n",
                 "@SELECT b FROM t;\nCREATE TEMP TABLE x AS SELECT a FROM t;\nDELETE FROM t WHERE a IN x;\nSELECT changes();\n"):
        for lost, to in (text, "/dev/full"), (text, None), (text.replace("SELECT b", "SELECT CAST(x'e9' AS TEXT) AS b"), "f"):
            done = run(lost, to)
            assert (done.returncode, table.count()) == (1, 3), (lost, to, done.stderr)
        assert table.query("SELECT 'a' LIKE 'A'") == [[1]]
        done = run(text, "f")
        assert (done.returncode, table.count(), sorted((tmp_path / "f").read_text().split())) == (0, 0, list("xyz")), (text, done.stderr)
        table.execute("INSERT INTO t VALUES(1,'x'),(2,'y'),(3,'z')")
    # What only changes temporary tables deletes nothing.
    done = run("CREATE TEMP TABLE x(a);\n@SELECT b FROM t;\nINSERT INTO x VALUES(1);\nDELETE FROM x;\nDROP TABLE x;\n", "f")
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("text, files", [
    (".once a\nSELECT 1;\n.once b\nSELECT 2;\nSELECT changes();\n", ["1\n", "2\n"]),
    (".once a\nSELECT 1; SELECT 2;\nSELECT changes();\n", ["1\n2\n"]),
    (".once a\nBEGIN; SELECT 1; SELECT 2; COMMIT;\nSELECT 3;\n", ["1\n2\n"]),
    ("CREATE TEMP TABLE x(a);\n.once a\nSELECT 1;\n.bail on\nSELECT 2;\n", ["1\n"]),
    (".once a\nBEGIN; CREATE TEMP TABLE x AS SELECT 1; SELECT * FROM x; COMMIT;\nSELECT * FROM x;\n", ["1\n"])])
def test_the_file_of_once_gets_its_rows_however_late_they_come(server, tmp_path, text, files):
    text = ".mode list\n" + text
    (tmp_path / "s.sql").write_text(text)
    for args, stdin in (["-f", "s.sql"], ""), ([], text):
        done = shell("-q", *server.address, *args, stdin=stdin, cwd=tmp_path)
        assert [(tmp_path / name).read_text() for name in "ab"[:len(files)]] == files, done.stdout + done.stderr


@pytest.mark.parametrize("options, text, rows", [
    ("", 'a,b;"\n4,4\n5,5\n', 2), ("--csv", 'a,b;"\r4,4\r5,5\r', 2), ("--colsep |", 'a|"b,"\n4|4\n5|5\n', 2),
    ("--colsep ;", 'a;x,"y\n4;4\n5;"5"\n6;6\n', 3), ("", '"Report" of May\n4;4\n', 1), ("", '"a\nb",c\n4,4\n', 1),
    ("--csv", '"a,b\n4,4\n5,5\n', None), ("", '"a,b\n4,4\n5,"5"\n6,6\n', None), ("", '"a,b\r4,4\r', None)])
def test_no_row_is_skipped_with_the_names(table, tmp_path, options, text, rows):
    (tmp_path / "f").write_bytes(text.encode())
    status, out = script(table, f".import {options} --skip 1 {tmp_path}/f t\n")
    assert (status, table.count(), "line 1 begins a value in quotes" in out) == (rows is None, 3 + (rows or 0), rows is None), out


def test_a_number_that_reads_like_null_comes_back(table, tmp_path):
    table.execute("CREATE TABLE u(a INT, b INT)")
    status, out = script(table, f".mode csv\n.nullvalue -1\n.once {tmp_path}/f\nSELECT -1, NULL;\n.import --skip 1 {tmp_path}/f u\n")
    assert (status, table.query("SELECT * FROM u")) == (0, [[-1, None]]), out


@pytest.mark.parametrize("columns, text", [("n, c", "b,a\nx,1\n"), ("n TEXT, c REAL", "what,price\nx,1\n")])
def test_names_that_are_not_the_tables_own_become_no_row(table, tmp_path, columns, text):
    table.execute(f"CREATE TABLE u({columns})")
    (tmp_path / "f").write_text(text)
    status, out = script(table, f".import {tmp_path}/f u\n")
    assert (status, "--skip 1" in out, table.query("SELECT count(*) FROM u")) == (1, True, [[0]]), out
    status, out = script(table, f".import --skip 0 --as-is {tmp_path}/f u\n")
    assert (status, out.splitlines()[0], "Warning" in out) == (0, "2 rows imported", False)


def test_import_counts_the_rows_that_are_stored(server, tmp_path):
    (tmp_path / "f").write_text("7,x\n7,y\n9,w\n")
    server.execute("CREATE TABLE i(id PRIMARY KEY ON CONFLICT IGNORE, v)", "CREATE TABLE r(id PRIMARY KEY ON CONFLICT REPLACE, v)",
                   "CREATE TABLE p(id, v)", "CREATE VIEW w AS SELECT * FROM p",
                   "CREATE TRIGGER g INSTEAD OF INSERT ON w BEGIN INSERT INTO p VALUES(new.id, new.v); END")
    for name, n, said in ("i", 2, "1 of the file's 3 rows not stored"), ("R", 3, "grown by only 2"), ("w", 3, ""), ("p", 3, ""):
        done = shell("-q", *server.address, f".import {tmp_path}/f {name}")
        assert (done.stdout, said in done.stderr, bool(done.stderr)) == (f"{n} rows imported\n", True, bool(said)), done.stderr


@pytest.mark.skipif(not shutil.which("sqlite3"), reason="needs sqlite3")
def test_no_line_of_a_schema_is_a_command_to_sqlite3(server, tmp_path):
    c = sqlite3.connect(tmp_path / "in.db")
    c.executescript("CREATE TABLE t(a, go); CREATE VIEW v AS SELECT 1\n/\n.5 AS x, t.a FROM t;"
                    "CREATE VIEW w AS SELECT 1 FROM t AS\ngo\nWHERE\ngo\n.a; CREATE TABLE z(a); PRAGMA writable_schema=ON;"
                    "UPDATE sqlite_master SET sql=sql || ';\n.once ran\nSELECT 1; DROP TABLE t' WHERE name='z'")
    c.close()
    assert script(server, f".restore {tmp_path}/in.db\n")[0] == 0
    out = script(server, ".mode list\n.schema\n")[1]
    done = subprocess.run(["sqlite3", "out.db"], input=out + "SELECT count(*) FROM sqlite_master, (SELECT count(*) FROM v, w);",
                          capture_output=True, text=True, cwd=tmp_path)
    assert (done.stdout, done.stderr, (tmp_path / "ran").exists(), out.count("cut off")) == ("4\n", "", False, 1), out


def test_odd_texts_go_round_in_csv_whatever_the_encoding(server, tmp_path):
    status, out = script(server, "PRAGMA encoding='utf-16le';\nCREATE TABLE t(a);\nCREATE TABLE u(a);\n"
                                 "INSERT INTO t VALUES(char(65279)||'z'), ('it''s'||char(0)||'\\0'), (NULL), ('NULL'), ('');\n"
                                 f".mode csv\n.headers off\n.once {tmp_path}/f\nSELECT * FROM t;\n.import {tmp_path}/f u\n")
    ask = "SELECT typeof(a), hex(a) FROM "
    assert (status, server.query(ask + "u")) == (0, server.query(ask + "t")), out


def test_a_division_over_three_lines_does_not_end_an_argument(table):
    assert shell(f"127.0.0.1:{table.http}", "DELETE FROM t WHERE a\n/\n2 = 0").returncode == 0
    assert table.count() == 2


def test_no_backup_takes_the_place_of_a_database_in_use(table, tmp_path):
    with contextlib.closing(sqlite3.connect(tmp_path / "a.db")) as other:
        other.executescript("PRAGMA journal_mode=WAL; CREATE TABLE theirs(a); PRAGMA wal_checkpoint(TRUNCATE)")
        done = shell(f"127.0.0.1:{table.http}", f".backup {tmp_path}/a.db")
        assert done.returncode == 1 and "a program has" in done.stderr
