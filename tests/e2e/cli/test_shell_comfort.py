# What makes the shell pleasant at a terminal: modes, Tab, times, progress.
import http.server
import json
import queue
import re
import shutil
import signal
import socket
import subprocess
import threading
import types

import pytest

from conftest import PATIENCE
from test_shell import RQLITE, commands, environment, fake, results, server, shell, terminal  # noqa: F401

pytestmark = pytest.mark.skipif(not RQLITE, reason="rqlite is not built")


@pytest.mark.skipif(not shutil.which("sqlite3"), reason="needs sqlite3")
def test_modes_are_those_of_sqlite3(server):
    query = "SELECT 1 AS id, 'it''s <b>' AS \"a b\", NULL AS \"order\" UNION ALL SELECT 12345, '', 2.5;"
    lines = [query.replace("<b>", "<\nb>")]
    for mode in "box", "table", "markdown", "insert", "insert people", "html":
        words = [f".mode {mode}", ".headers on", query, "SELECT 1 WHERE 0;", *lines * (mode in ("box", "table"))]
        theirs = subprocess.run(["sqlite3", ":memory:", *words], capture_output=True, text=True, check=True).stdout
        assert shell(*server.address, *words).stdout == theirs, mode
    assert commands(server, ".mode markdown", "SELECT 'a|b'||char(10)||'c' AS x") == "|     x     |\n|-----------|\n| a\\|b<br>c |\n"
    assert "invalid mode" in commands(server, ".mode box people")


def test_what_mode_insert_writes_is_a_true_copy(server, tmp_path):
    server.execute("CREATE TABLE t(a)", 'CREATE TABLE "the copy"(a)',
                   "INSERT INTO t VALUES(NULL),(1),(1.0),(0.1),(9e999),(x''),(x'00ff'),(''),('it''s'),"
                   "('a'||char(13,10)||'{cr}'||char(10)||'.quit'),('a'||char(0)||'b'||char(0)),(replace(hex(zeroblob(600)),'00',char(0,13)||'{nul}'))")
    done = shell(*server.address, '.mode insert "the copy"', f".once {tmp_path}/c", "SELECT * FROM t", f".read {tmp_path}/c")
    assert done.returncode == 0, done
    assert server.query('SELECT typeof(a), hex(a) FROM "the copy"') == server.query("SELECT typeof(a), hex(a) FROM t")


def test_tab_completes_what_belongs_there(server, terminal, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    server.execute("CREATE TABLE orders(id)", 'CREATE TABLE "evil\u009b"(id)')
    (tmp_path / "Some").mkdir()
    (tmp_path / "Some" / "my file.sql").touch()
    (tmp_path / "some\x1b").touch()
    t = terminal(server)
    t.expect(r"\d> ")
    for keys, rest in [("SEL", "ECT"), ("sel", "ect"), ("SELECT coal", r"esce\("), ("SELECT * FROM ord", "ers"),
                       ("SELECT ord", "er"), ("SELECT order", "orders  order  "), ("SELECT ev", "\a"),
                       (".mode mar", "kdown"), (".mode li", "line  list"), (".timer of", "f"), (".help nullv", "alue"),
                       (".consistency lin", "earizable"), (".import --skip 1 x.csv ord", "ers"), (".read So", "me/"),
                       (".backup so", "\a"), (".read ~/So", "me/"), ('.read "Some/my f', r"ile\.sql")]:
        t.send(keys + "\t")
        t.expect(keys[-2:] + r"(\s|\x1b\[\d+G)*" + rest)
        t.send("\x03")
        t.expect(r"\^C\s+[\d.:]+> ")


def test_a_typed_write_tells_its_time_unless_the_timer_is_off(server, terminal):
    t = terminal(server)
    t.command("CREATE TABLE t(a);\r")
    t.expect(r"0 row affected \(\d+\.\d{6} sec\)\r\n")
    t.command("SELECT 1;\r")
    t.expect(r"\| 1 \|\r\n\+---\+\r\n127")
    t.command(".timer off\r")
    t.command("INSERT INTO t VALUES(1);\r")
    t.expect(r"1 row affected\r\n")


@pytest.mark.parametrize("command", [".backup", ".dump", ".restore", ".boot"])
def test_a_file_shows_how_far_it_has_come(terminal, tmp_path, command):
    """The node stalls amid the file until that was seen."""
    sends, seen, estimated = command in (".restore", ".boot"), threading.Event(), queue.Queue()
    if sends:
        with open(tmp_path / "f", "wb") as f:
            f.write(b"SQLite format 3\0")
            f.truncate(200_000_000)

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        has_estimate = False  # the shell waits a second for it, and then goes on with a new connection

        def do_GET(self):
            if not self.path.startswith(("/status", "/db/query")):
                self.wfile.write(b"" if sends else b"HTTP/1.1 200 OK\r\n\r\n" + b"x" * 1000)
                estimated.put(self.has_estimate)
                seen.wait(PATIENCE)
                self.close_connection = True
                return
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.has_estimate = "page_count" in self.path
            body = b'{"results":[{"values":[[4000]]}]}' if self.has_estimate else b"{}"
            self.wfile.write(b"HTTP/1.1 200 OK\r\nX-Rqlite-Features: exact, nofk\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        do_POST = do_GET

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as node:
        threading.Thread(target=node.serve_forever, daemon=True).start()
        for _ in range(5):
            t = terminal(types.SimpleNamespace(address=("-p", node.server_port)), f"{command} {tmp_path}/f")
            if estimated.get(timeout=PATIENCE) or sends:
                break
        node.shutdown()
        t.expect((r"B of 200 MB \(\d+%\)" if sends else r"1\.0 kB of about 4\.0 kB \(25%\)") + r", [\d.]+ [kMG]?B/s, \d+:\d\d left")
        seen.set()
        t.expect(r"\r\x1b\[K")


def test_a_tilde_is_the_home_directory(server, tmp_path):
    server.execute("CREATE TABLE t(a INT)", "INSERT INTO t VALUES(7)")
    (tmp_path / "s.sql").write_text("INSERT INTO t VALUES(8);")
    done = shell(*server.address, ".mode csv", '.once "~/a b"', "SELECT * FROM t", ".import --skip 1 '~/a b' t", ".read ~/s.sql",
                 ".dump ~/d.sql t", ".backup main ~/b", "DROP TABLE t", ".restore ~/d.sql", ".backup ~b",
                 env=environment(tmp_path), cwd=tmp_path)
    assert done.returncode == 0, done
    assert {"a b", "d.sql", "b", "~b"} <= {p.name for p in tmp_path.iterdir()}
    assert server.query("SELECT a FROM t") == [[7], [7], [8]]


@pytest.mark.parametrize("body", ["leader not found\n", '{"results":[],"error":"leader not found"}'])
def test_without_a_leader_the_next_step_is_told(fake, body):
    out = commands(fake({("POST", "/db/request"): (503, body)}), "SELECT 1;")
    assert "leader not found\nTry again" in out and ".nodes" in out, out


def test_errors_of_a_piped_script_have_their_lines(server):
    assert commands(server, "SELECT a;", "", "SELECT", " b;") == "Error: no such column: a\nError: no such column: b (line 3)\n"


def test_blobs_in_json_are_told_of_unless_they_are_arrays(server):
    done = shell(*server.address, ".mode json", "SELECT x'00ff' AS v")
    assert '"AP8="' in done.stdout and done.stderr.startswith("Warning: a blob is base64") and done.returncode == 0, done
    done = shell(*server.address, ".mode json", ".blobarray on", "SELECT x'00ff' AS v")
    assert (json.loads(done.stdout), done.stderr) == ([{"v": [0, 255]}], ""), done


def test_ctrl_c_resets_the_connection_so_that_the_node_stops_at_once():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        command = [RQLITE, "-p", str(listener.getsockname()[1]), "SELECT 1"]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL, env=environment()) as process, listener.accept()[0] as connection:
            connection.settimeout(PATIENCE)
            assert connection.recv(4096)
            process.send_signal(signal.SIGINT)
            with pytest.raises(ConnectionResetError):
                while connection.recv(4096):
                    pass


def test_restore_asks_only_if_data_would_be_lost(server, terminal, tmp_path):
    shell(*server.address, "CREATE TABLE foo(a)", f".backup {tmp_path}/b.db", "DROP TABLE foo")
    t = terminal(server)
    t.command(f".restore {tmp_path}/b.db\r")
    t.expect("restored successfully")
    t.command(f".restore {tmp_path}/b.db\r")
    t.expect(r"\[y/N\] ")
    t.send("select * from foo\r")
    t.expect("the database stays as it is")


def test_restore_takes_carriage_returns_as_line_endings(server, tmp_path):
    (tmp_path / "s.sql").write_bytes(b"-- one\rCREATE TABLE t(a); -- two\rINSERT INTO t VALUES('a\rb');\r")
    assert shell(*server.address, f".restore {tmp_path}/s.sql").stderr == ""
    assert server.query("SELECT a FROM t") == [["a\rb"]]


def test_import_names_the_column_at_fault(server, tmp_path):
    server.execute("CREATE TABLE t(stock INTEGER, price REAL)")
    (tmp_path / "f.csv").write_text("stock,price,note\n1,2,x\n")
    done = shell(*server.address, f".import {tmp_path}/f.csv t")
    assert done.returncode == 1 and 'unknown or repeated column "note"' in done.stderr


def test_import_refuses_thousands_points_with_any_separator(server, tmp_path):
    server.execute("CREATE TABLE t(stock INTEGER, price REAL)")
    for text in "stock\tprice\n1.500\t2\n", "stock;price\n1.500 ;1\n":
        (tmp_path / "f.csv").write_text(text)
        done = shell(*server.address, f".import {tmp_path}/f.csv t")
        assert done.returncode == 1 and 'like 1.500 for the column "stock"' in done.stderr, text
    assert server.query("SELECT * FROM t") == []


def test_import_advises_a_skip_that_works(server, tmp_path):
    server.execute("CREATE TABLE t(id INTEGER, stock INTEGER, price REAL)")
    path = tmp_path / "f.csv"
    titled = ["# Export\n# Shop\nid,stock,price\n1,2,3\n", '"Two\nlines"\n\nShop\nprice;id;stock\n3;1;2\n', "Export\n1,2,3\n"]
    for text in titled:
        path.write_text(text)
        advice = re.search(r"--skip \d+", shell(*server.address, f".import {path} t").stderr)[0]
        assert shell(*server.address, f".import {advice} {path} t").stderr == "", text
    assert server.query("SELECT * FROM t") == [[1, 2, 3]] * len(titled)
    for text, message in (("id,amount\n1,2\n", 'column "amount"'), ("key,amount\n1,2\n", "2 values, the table 3 columns")):
        path.write_text(text)
        assert message in shell(*server.address, f".import {path} t").stderr


def test_version_fullschema_and_eqp(server):
    server.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(7)", "ANALYZE")
    done = shell(*server.address, ".version", ".fullschema", ".mode list", ".eqp on", "SELECT a FROM t", "SELECT nope")
    assert done.stdout.splitlines()[1:] == [
        "SQLite " + server.one("SELECT sqlite_version()"), "CREATE TABLE t(a);", "ANALYZE sqlite_schema;",
        "INSERT INTO sqlite_stat1 VALUES('t',NULL,'1');", "ANALYZE sqlite_schema;", "QUERY PLAN", "  SCAN t", "7"]
    assert done.stderr == "Error: no such column: nope\n"
