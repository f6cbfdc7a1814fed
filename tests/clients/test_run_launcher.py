"""The command rqlite-run: options, signals, imports, and drivers that bypass it."""
import json
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import certificates
import grpc
import pytest
from run_fixtures import PROGRAMS, PYTHON, app, launcher  # noqa: F401 (fixtures)


def test_exit_status_and_signals_pass_through(app):
    app.run("sh", "-c", "exit 7", status=7)
    app.run("sh", "-c", "kill -USR1 $$", status=-signal.SIGUSR1)
    app.run("./missing", status=127)
    process = app.start("sh", "-c", "trap 'exit 9' HUP; echo; while sleep 0.05; do :; done")
    process.stdout.readline()
    process.send_signal(signal.SIGHUP)
    assert process.wait() == 9


def test_bad_options_are_named(app):
    for flags in ["--nodes", "x"], ["--timeout", "x"], ["--local-limit", "-1"], ["--user-file", "x"], ["--client-key", "x"], ["--x"]:
        assert flags[0] in app.run("true", flags=flags, status=125).stderr


def test_an_existing_database_is_refused_until_it_is_imported(app, node):
    path = app.directory / "app.db"
    crash = ("import os, sqlite3; db = sqlite3.connect('app.db');"
             "db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT zeroblob(3000000) v'); os._exit(0)")
    subprocess.check_call([PYTHON, "-c", crash], cwd=app.directory)
    before = path.read_bytes()
    assert "--import" in app.run("true", status=125).stderr
    node.execute("CREATE TABLE other(a)")
    assert "not empty" in app.run(flags=["--import"], status=125).stderr
    assert path.read_bytes() == before
    node.execute("DROP TABLE other")
    for name in "app.db", "app.db.imported":
        assert app.run("/usr/bin/sqlite3", name, "SELECT length(v) FROM t", flags=["--import"]).stdout == "3000000\n"
    assert node.one("SELECT length(v) FROM t") == 3000000


class WriteBeforeLoad(grpc.GenericRpcHandler):
    """Relays each call to a node. Another client creates a table just before a load."""

    def __init__(self, node):
        self.node = node

    def service(self, details):
        def relay(requests, context):
            if details.method.endswith("Load"):
                self.node.execute("CREATE TABLE other AS SELECT 7 AS v")
            with grpc.insecure_channel(f"127.0.0.1:{self.node.http}") as channel:
                try:
                    yield from channel.stream_stream(details.method)(requests)
                except grpc.RpcError as error:
                    context.abort(error.code(), error.details())
        return grpc.stream_stream_rpc_method_handler(relay)


# One entry, several entries, and a file that is stored beside the log.
@pytest.mark.parametrize("size", [10, 600_000, 9_000_000])
def test_import_keeps_a_write_that_arrives_after_its_check(app, node, size):
    path = app.directory / "app.db"
    subprocess.check_call(["/usr/bin/sqlite3", path, f"CREATE TABLE t AS SELECT zeroblob({size}) v"])
    before = path.read_bytes()
    relay = grpc.server(ThreadPoolExecutor(4), [WriteBeforeLoad(node)])
    port = relay.add_insecure_port("127.0.0.1:0")
    relay.start()
    done = app.run(flags=["--nodes", f"127.0.0.1:{port}", "--import"], status=None)
    relay.stop(0).wait()
    assert done.returncode == 125 and "still in place: the cluster is not empty" in done.stderr
    assert path.read_bytes() == before
    assert node.one("SELECT v FROM other") == 7
    node.kill().start()
    assert node.one("SELECT group_concat(name) FROM sqlite_schema") == "other"
    node.execute("DROP TABLE other")
    app.run(flags=["--import"])
    assert node.one("SELECT length(v) FROM t") == size


def test_import_names_an_unusable_table_and_keeps_the_mode(app):
    path = app.directory / "app.db"
    subprocess.check_call(["/usr/bin/sqlite3", path, "CREATE TABLE c(a COLLATE uint); CREATE VIRTUAL TABLE f USING fts5(a)"])
    assert "the table c cannot work" in app.run(flags=["--import"], status=125).stderr
    subprocess.check_call(["/usr/bin/sqlite3", path, "DROP TABLE c"])
    path.chmod(0o600)
    app.run(flags=["--import"])
    assert path.stat().st_mode & 0o777 == 0o600


def test_a_path_that_is_never_opened_gets_a_warning(app):
    assert "check --db" in app.run("/usr/bin/sqlite3", "other.db", "SELECT 1").stderr
    assert app.run("/usr/bin/sqlite3", "app.db", "SELECT 1").stderr == ""


def test_copying_the_placeholder_is_reported(app):
    assert app.run("/usr/bin/sqlite3", "app.db", "CREATE TABLE t(a)").stderr == ""
    assert app.run("/usr/bin/sqlite3", "app.db", "SELECT 1", ".open app.db", "SELECT 1").stderr == ""
    for then in "true", "/usr/bin/sqlite3 app.db 'SELECT 1'", f"{PYTHON} -c 'import sqlite3; sqlite3.connect(\"app.db\")'":
        assert "a copy of it holds no data" in app.run("sh", "-c", f"cp app.db copy.db; {then}").stderr


def test_the_file_exists_once_the_cluster_has_a_schema(app, node):
    app.run("test", "-e", "app.db", status=1)
    node.execute("CREATE TABLE t AS SELECT 5")
    app.run("test", "-s", "app.db")
    (app.directory / "link").symlink_to("app.db")
    assert app.run("/usr/bin/sqlite3", "link", "SELECT * FROM t").stdout == "5\n"


@pytest.mark.parametrize("linking, has_schema, status", [("-pie", False, 125), ("-pie", True, 125), ("-static", False, 125), ("-static", True, 1)])
def test_a_static_driver_ends_the_run_with_the_remedy(app, node, linking, has_schema, status):
    subprocess.check_call(["cc", linking, PROGRAMS / "calls.c", "-l:libsqlite3.a", "-lm", "-o", app.directory / "static"])
    if has_schema:
        node.execute("CREATE TABLE other(a)")
    command = "./static; exec sleep 600" if status == 125 else "./static"
    assert "rebuild the SQLite driver" in app.run("sh", "-c", command, status=status).stderr


def test_credentials_and_mutual_tls(node, launcher, tmp_path):
    (tmp_path / "users").write_text(json.dumps([{"username": name, "password": "p", "perms": [name]} for name in ("all", "query")]))
    (tmp_path / "login").write_text("all:p\n")
    ca = certificates.Authority(str(tmp_path))
    server, client = ca.issue("node"), ca.issue("client")
    node.context, node.login = ca.context(), "all:p"
    node.context.load_cert_chain(client.cert, client.key)
    launcher.nodes = [node.start("-auth", str(tmp_path / "users"), "-http-cert", server.cert, "-http-key", server.key,
                                 "-http-ca-cert", ca.cert, "-http-verify-client")]
    assert "certificate rejected" in launcher.run("true", flags=["--tls"], status=125).stderr
    launcher.env |= {"RQLITE_RUN_CA_CERT": ca.cert, "RQLITE_RUN_CLIENT_CERT": client.cert, "RQLITE_RUN_CLIENT_KEY": client.key}
    launcher.run("true", flags=["--user", "all:wrong"], status=125)
    assert launcher.connect("--user-file", "login")("CREATE TABLE t AS SELECT 5") == []
    for content in "all:p".encode("utf-8-sig"), "all:p\r\n".encode("utf-16"), b"\r\n\nall:p":
        (tmp_path / "login").write_bytes(content)
        launcher.run("true", flags=["--user-file", "login"])
    for content, hint in (b"all:p \n", "with a space"), ("all:p".encode("utf-16-le"), "save it as UTF-8"), (b"\n", "is empty"):
        (tmp_path / "login").write_bytes(content)
        assert hint in launcher.run("true", flags=["--user-file", "login"], status=125).stderr
    reader = launcher.connect("--user", "query:p")
    assert reader("DELETE FROM t").startswith("SQLITE_AUTH")
    assert reader("BEGIN", "SELECT * FROM t") == [(5,)]
