"""Import, export, status and reset with --pages, and its options."""
import json
import shutil

import certificates
import pytest
from build_parts import forwarder
from conftest import SANITIZED
from pages_hosts import PYTHON, SQLITE3, empty_site, query, site  # noqa: F401 (fixtures)


def test_the_first_start_imports_the_file_with_its_wal(site):
    host = site.host()
    host.outside(PYTHON, "-c", "import os, sqlite3; db = sqlite3.connect('app.db');"
                               "db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 5 v'); os._exit(0)")
    assert "imported" in host.run("true").stderr
    assert site.stored() == [5]
    assert host.run(flags=["--import"]).stderr == ""


@pytest.mark.parametrize("flags", [["--import", "--lease", "1s"], []])
def test_an_empty_host_lets_the_host_with_data_go_first(site, flags):
    empty = site.host().start(flags=flags)
    empty.wait_log("another host")
    site.create("CREATE TABLE t AS SELECT 5 v")
    assert empty.connect()("SELECT v FROM t") == [(5,)]


@pytest.mark.exhaustive
def test_an_empty_host_waits_for_an_import_that_failed(site, node):
    site.files = ["other.db"]
    site.create()
    node.execute("CREATE TRIGGER refuse AFTER INSERT ON _rqlite_pages WHEN new.page > 1100 BEGIN SELECT json('{'); END")
    site.files = ["app.db"]
    full = site.host()
    full.outside(SQLITE3, "app.db", "CREATE TABLE t AS SELECT zeroblob(5000000) v")
    assert "nothing was imported" in full.run("true", status=125).stderr
    assert "import not finished" in full.run(flags=["--status"]).stdout
    empty = site.host().start()
    empty.wait_log("waiting for another host to import")
    node.execute("DROP TRIGGER refuse")
    full.run(flags=["--import"])
    assert empty.connect()("SELECT length(v) FROM t") == [(5000000,)]


def test_an_import_that_is_not_possible_changes_nothing(site):
    host = site.host()
    assert "no database to import" in host.run(flags=["--import"], status=125).stderr
    host.outside("sh", "-c", "echo text > app.db")
    assert "not a complete database" in host.run("true", status=125).stderr
    host.outside("sh", "-c", "rm app.db; sqlite3 app.db 'PRAGMA journal_mode=WAL; CREATE TABLE mine(v)'")
    while_open = "import sqlite3, subprocess, sys; db = sqlite3.connect('app.db'); db.execute('SELECT * FROM mine'); subprocess.run(sys.argv[1:])"
    assert "has it open" in host.outside(PYTHON, "-c", while_open, *host.command(["true"], [])).stderr
    site.create()
    assert "the cluster already has app.db" in host.run("true", flags=["--import"], status=125).stderr
    assert query(host / "app.db", "SELECT name FROM sqlite_master") == [("mine",)]


@pytest.mark.exhaustive
def test_a_restored_file_never_gets_the_wal_of_the_one_that_it_replaces(site, node):
    host = site.create("PRAGMA journal_mode=WAL", "CREATE TABLE t AS SELECT 1 v")
    for ends in host.stop, host.crash:
        host.run(flags=["--export", "good.db"])
        host.start().connect("DELETE FROM t")
        ends()
        node.execute("UPDATE _rqlite_apps SET lease_ms = 0")
        site.operator.run(flags=["--reset"])
        (host / "good.db").rename(host / "app.db")
        if ends == host.crash:
            refusal = host.run(flags=["--import"], status=125).stderr
            assert "delete that log" in refusal and "keep a copy" in refusal
            (host / "app.db-wal").unlink()
        host.run(flags=["--import"])
        assert site.stored() == [1]


def test_importing_a_changed_file_again_is_refused(site):
    host = site.create()
    host.outside(SQLITE3, "app.db", "INSERT INTO t VALUES(1)")
    assert "use --reset first; --reset keeps the cluster's copy" in host.run(flags=["--import"], status=125).stderr


def test_an_added_file_does_not_start_the_application_empty(site):
    full, empty = site.create(), site.host()
    assert "also has the file app.db" in empty.run("true", flags=["--db", "more/app.db"], status=125).stderr
    site.files.append("more.db")
    empty.start(flags=["--import"]).wait_log("waiting for another host to import")
    full.outside(SQLITE3, "more.db", "CREATE TABLE m AS SELECT 5 v")
    full.run(flags=["--import"])
    assert empty.connect("ATTACH 'more.db' AS more")("SELECT v FROM m") == [(5,)]
    site.files = ["more.db"]
    assert "add --app app.db" in full.run(flags=["--status"], status=125).stderr


def test_files_and_applications_share_a_cluster(site):
    def run(host, app, *files, sql, **options):
        flags = [word for name in files for word in ("--db", name)]
        return host.run(SQLITE3, files[0], sql, flags=["--app", app, *flags], **options)

    site.files = []
    first, second = site.host(), site.host()
    for name, value in ("a/data.db", 1), ("b/data.db", 2), ("data.db", 3):
        first.outside("sh", "-c", f"mkdir -p a b; sqlite3 {name} 'CREATE TABLE t AS SELECT {value} v'")
    run(first, "one", "a/data.db", "b/data.db", sql="")
    run(first, "two", "data.db", sql="")
    both = "ATTACH 'x/a/data.db' AS a; SELECT * FROM t, a.t"
    assert run(second, "one", "x/b/data.db", "x/a/data.db", sql=both).stdout == "2|1\n"
    assert run(second, "two", "x/data.db", sql="SELECT v FROM t").stdout == "3\n"
    assert "also has the file" in run(second, "one", "x/b/data.db", sql="", status=125).stderr
    status = second.run(flags=["--status"]).stdout
    lines = [line for line in status.splitlines() if not line.startswith(("    ", "  latest owners", "  warning"))]
    assert [line.split(":")[0] for line in lines] == ["one", "  a/data.db", "  b/data.db", "two", "  data.db"]
    assert query(site.export("--app", "one") / "b_data.db", "SELECT v FROM t") == [(2,)]
    second.run(flags=["--app", "one", "--reset"])
    assert query(site.export("--app", "two") / "data.db", "SELECT v FROM t") == [(3,)]


def test_export_reads_a_backup_and_overwrites_nothing(site, node):
    host = site.create("CREATE TABLE t AS SELECT 1 v")
    (host / "backup.db").write_bytes(node.get("/db/backup").body)
    host.run(SQLITE3, "app.db", "INSERT INTO t VALUES(2)")
    node.stop()
    offline = site.launcher, "--app", "app.db", "--db", "app.db", "--from"
    host.outside(*offline, "backup.db", "--export", "old.db")
    assert query(host / "old.db", "SELECT v FROM t") == [(1,)]
    assert "8192 bytes" in host.outside(*offline, "backup.db", "--status").stdout
    assert "exists" in host.outside(*offline, "backup.db", "--export", "app.db", status=125).stderr
    assert "has no application" in host.outside(*offline, "old.db", "--export", "new.db", status=125).stderr
    assert "uncompressed" in host.outside(*offline, "app.db-rqlite", "--export", "new.db", status=125).stderr
    assert query(host / "app.db", "SELECT v FROM t") == [(1,), (2,)]
    assert sorted(path.name for path in host.directory.iterdir()) == ["app.db", "app.db-rqlite", "backup.db", "old.db"]


def test_reset_needs_a_stopped_application_and_keeps_a_copy(site, node):
    host = site.create().start(flags=["--lease", "10s"])
    host.connect("INSERT INTO t VALUES(1)")
    assert f"process {host.process.pid}" in site.operator.run(flags=["--status"]).stdout
    assert "is running on" in site.operator.run(flags=["--reset"], status=125).stderr
    host.stop()
    site.operator.run(flags=["--reset"])
    assert query(site.operator / "app.db.reset-1", "SELECT v FROM t") == [(1,)]
    assert node.query("SELECT * FROM sqlite_master") == []
    assert "was replicated before" in host.run("true", status=125).stderr
    host.run(flags=["--import"])
    assert site.stored() == [1]


@pytest.mark.skipif(SANITIZED, reason="forwarding needs the sanitizer's library preloaded")
def test_changing_modes_takes_an_export_and_an_import(site, node):
    def forward(host, *words, status=0):
        return host.outside(forwarder(), "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", *words, status=status, user={})

    first, second = site.create("CREATE TABLE t AS SELECT 1 v"), site.host()
    assert "add --pages" in forward(second, "true", status=125).stderr
    assert "add --pages" in forward(first, "--import", status=125).stderr
    second.run(flags=["--export", "app.db"])
    second.run(flags=["--reset"])
    assert forward(second, "--import", SQLITE3, "app.db", "INSERT INTO t VALUES(2) RETURNING v").stdout == "2\n"
    assert "placeholder" in second.run("true", status=125).stderr
    (second / "app.db").write_bytes(node.get("/db/backup").body)
    second.run(flags=["--import"])
    assert site.stored() == [1, 2]


def test_a_later_format_is_refused(site, node):
    host = site.create()
    node.execute("UPDATE _rqlite_apps SET format = 3")
    assert "needs a later rqlite-run" in host.run("true", status=125).stderr


def test_credentials_and_mutual_tls_stay_with_the_launcher(node, empty_site):
    place = empty_site.operator.directory
    (place / "users").write_text(json.dumps([{"username": "app", "password": "p", "perms": ["query", "execute"]},
                                             {"username": "*", "perms": ["ready"]}]))
    ca = certificates.Authority(str(place))
    server, client = ca.issue("node"), ca.issue("client")
    node.context = ca.context()
    node.context.load_cert_chain(client.cert, client.key)
    empty_site.nodes = [node.start("-auth", str(place / "users"), "-http-cert", server.cert, "-http-key", server.key,
                                   "-http-ca-cert", ca.cert, "-http-verify-client")]
    shutil.chown(client.key, place.stat().st_uid)
    empty_site.env |= {"RQLITE_RUN_CA_CERT": ca.cert, "RQLITE_RUN_CLIENT_CERT": client.cert, "RQLITE_RUN_CLIENT_KEY": client.key,
                       "RQLITE_RUN_USER": "app:p"}
    host = empty_site.create()
    assert "RQLITE_RUN" not in host.run("sh", "-c", "env; sqlite3 app.db 'INSERT INTO t VALUES(1)'").stdout
    assert empty_site.stored() == [1]
    assert "check --nodes, --user" in host.run("true", flags=["--user", "app:wrong"], status=125).stderr


def test_bad_options_are_named(site):
    host = site.host()
    for flags, text in ((["--lease", "5"], "--lease"), (["--db", "app.db"], "twice"), (["--db", "."], "regular file"), (["--status"], "no command"),
                        (["--from", "x"], "--from"), (["--reset", "--status"], "only one")):
        assert text in host.run("true", flags=flags, status=125).stderr
    assert "need --pages" in host.outside(site.launcher, "--nodes", "127.0.0.1:0", "--db", "a", "--status", status=125).stderr
