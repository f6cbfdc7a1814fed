"""Starting, stopping and starting again: ports, data directory, node ID, modes, signals, log lines."""
import http.client
import json
import os
import re
import signal
import socket
import sqlite3
import subprocess
import threading
import time
import urllib.parse

import pytest

from conftest import LIBC, PATIENCE, RQLITED, free_ports, wait_until
from test_healing import build_library

ENDLESS = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"


def slow_query(rows):
    return ENDLESS.replace("FROM c)", "FROM c LIMIT %d)" % rows)


def log_fatal(node, *flags, **more):
    """Launch a node that must refuse to start; the last line it wrote, without its prefix."""
    node.launch(*flags, **more)
    assert node.wait_end() == 1
    last = node.log().splitlines()[-1]
    assert re.match(r"\[rqlited\] \d{4}/\d\d/\d\d \d\d:\d\d:\d\d ", last), last
    return last.split(" ", 3)[3]


def make_foo(node, n=3):
    node.execute("CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT)",
                 *["INSERT INTO foo(name) VALUES('row %d')" % i for i in range(n)])


# --- log lines -----------------------------------------------------------------------------------


def test_log_lines_of_a_first_start_in_order(node):
    node.start().wait_log("visit the rqlite console")  # it may be ready before it says so
    node.stop()
    lines = node.log().splitlines()
    expected = [
        r"\[rqlited\] .* rqlited starting, version v\S+, SQLite 3\.\d+\.\d+, commit \w+, "
        r"compiler \(toolchain\) (gcc|clang), compiler \(command\) (gcc|clang)",
        r"\[rqlited\] .*target architecture is \w+, operating system target is linux",
        r"\[rqlited\] .* launch command: .*rqlited\S* -node-id 1 .*data",
        r"\[rqlited\] .* no preexisting node state detected in .*data, node may be bootstrapping",
        r"\[http\] .* service listening on 127\.0\.0\.1:%d" % node.http,
        r"\[store\] .* opening store with node ID 1, listening on 127\.0\.0\.1:%d" % node.raft,
        r"\[store\] .* ensuring data directory exists at .*data",
        r"\[rqlited\] .* bootstrapping single new node",
        r"\[store\] .* this node \(ID=1, addr=127\.0\.0\.1:%d\) is now Leader" % node.raft,
        r"\[rqlited\] .* node HTTP API available at http://127\.0\.0\.1:%d" % node.http,
        r"\[rqlited\] .* connect using the command-line tool via 'rqlite -H 127\.0\.0\.1 -p %d'" % node.http,
        r"\[rqlited\] .* visit the rqlite console for this node at http://127\.0\.0\.1:%d/console/" % node.http,
        r'\[rqlited\] .* received signal "terminated"',
        r"\[http\] .* closing HTTP service on 127\.0\.0\.1:%d" % node.http,
        r"\[store\] .* store closed with node ID 1, listening on 127\.0\.0\.1:%d" % node.raft,
        r"\[rqlited\] .* rqlite server stopped",
    ]
    at = 0
    for pattern in expected:
        found = [i for i in range(at, len(lines)) if re.fullmatch(pattern, lines[i])]
        assert found, "after line %d no %r in\n%s" % (at, pattern, "\n".join(lines))
        at = found[0] + 1
    for line in lines:
        assert re.match(r"\[[a-z-]+\] \d{4}/\d\d/\d\d \d\d:\d\d:\d\d \S", line), line


def test_log_lines_of_a_restart(node):
    node.start().restart()
    assert "preexisting node state detected in " in node.log()
    assert "no preexisting" not in node.log()
    assert "bootstrapping" not in node.log()


def test_the_banner_goes_to_stdout_only(node):
    p = subprocess.Popen(node.command(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    node.process = p
    node.wait_ready()
    p.send_signal(signal.SIGTERM)
    out, err = p.communicate(timeout=PATIENCE)
    assert p.returncode == 0
    assert len(out.splitlines()) > 3 and b"[rqlited]" not in out
    assert err.splitlines()[0].startswith(b"[rqlited] ")


def test_without_stdout_and_stdin(node):
    node.start(command=["sh", "-c", 'exec "$0" "$@" <&- >&-', *node.command()]).stop()


# --- the data directory --------------------------------------------------------------------------


def test_the_data_directory_is_made_with_its_parents(node):
    node.data = os.path.join(node.data, "a", "b")
    node.start()
    assert os.stat(node.data).st_mode & 0o777 == 0o750


@pytest.mark.parametrize("outside", [False, True])
def test_nothing_is_readable_by_everybody(node, directory, outside):
    flags = ["-on-disk", "-on-disk-path", os.path.join(directory, "shared", "db.sqlite")] if outside else ["-on-disk"]
    old = os.umask(0)
    try:
        node.start(*flags)
    finally:
        os.umask(old)
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    assert node.post("/snapshot").status == 200
    node.restart()
    for top in [node.data] + ([os.path.join(directory, "shared")] if outside else []):
        for where, directories, files in os.walk(top):
            for name in [".", *directories, *files]:
                mode = os.stat(os.path.join(where, name)).st_mode
                assert mode & 0o007 == 0, (where, name, oct(mode))


def test_foreign_entries_in_the_data_directory_are_left_alone(node):
    os.makedirs(node.in_data("lost+found", "x"))
    with open(node.in_data("note.txt"), "w", encoding="ascii") as f:
        f.write("mine")
    node.start().restart()
    assert os.path.isdir(node.in_data("lost+found", "x"))
    with open(node.in_data("note.txt"), encoding="ascii") as f:
        assert f.read() == "mine"


def test_a_second_process_on_one_directory_is_refused(node, make_node):
    node.start()
    make_foo(node)
    second = make_node()
    second.data = node.data
    assert log_fatal(second) == "data directory %s is in use by another process" % node.data
    assert node.one("SELECT count(*) FROM foo") == 3
    node.execute("INSERT INTO foo(name) VALUES('after')")
    node.kill()  # no lock survives its process
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 4


def test_the_directory_of_the_go_server_is_refused_untouched(node):
    os.makedirs(node.in_data("raft"))
    with open(node.in_data("raft.db"), "wb") as f:
        f.write(b"\x00" * 4096)
    text = log_fatal(node)
    assert text.startswith("%s holds data of another rqlite version; take a backup there and load it here "
                           '(see docs/getting-started/migrate-from-rqlite.md)' % node.data)
    assert sorted(os.listdir(node.data)) == ["raft", "raft.db"]


def with_checksum(text):
    """As core/base/smallfile.h says."""
    crc = 0xffffffff
    for byte in text.encode():
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return "%s\nchecksum %08x\n" % (text, crc ^ 0xffffffff)


def test_the_directory_of_a_newer_format_is_refused_untouched(node):
    node.start()
    make_foo(node)
    node.stop()
    with open(node.in_data("format"), encoding="ascii") as f:
        text = f.read()
    ours = text.split()[0]
    listing = sorted(os.walk(node.data))
    with open(node.in_data("format"), "w", encoding="ascii") as f:
        f.write(with_checksum("%d\n" % (int(ours) + 1)))
    assert log_fatal(node) == (
        "%s was written by a newer rqlited (format %d; this one knows %d): start that version, take a backup there and "
        'boot an empty data directory with it (see docs/getting-started/migrate-from-rqlite.md)' % (node.data, int(ours) + 1, int(ours)))
    assert sorted(os.walk(node.data)) == listing
    os.unlink(node.in_data("format"))  # as it was before there was one
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3
    with open(node.in_data("format"), encoding="ascii") as f:
        assert f.read() == text


def test_moving_from_the_go_server_by_the_readme(make_node, directory):
    """Its backups are in WAL mode (v8-v10) or DELETE mode (v5-v7)."""
    for mode in ("WAL", "DELETE"):
        backup = os.path.join(directory, mode + ".sqlite")
        subprocess.run(["sqlite3", backup, "PRAGMA journal_mode=%s; CREATE TABLE foo(id INTEGER PRIMARY KEY, name); "
                        "INSERT INTO foo(name) VALUES('a'), ('b');" % mode], check=True, stdout=subprocess.DEVNULL)
        first, second = make_node("1"), make_node("2")
        first.start()
        subprocess.run(["curl", "-sf", "-X", "POST", "-T", backup, "http://127.0.0.1:%d/boot" % first.http], check=True)
        second.start("-join", "127.0.0.1:%d" % first.raft)
        wait_until(lambda: second.query("SELECT name FROM foo ORDER BY id", params="?level=none") == [["a"], ["b"]],
                   "the rows on the second node")
        saved = os.path.join(directory, "saved.sqlite")
        subprocess.run(["curl", "-sfo", saved, "http://127.0.0.1:%d/db/backup" % second.http], check=True)
        assert subprocess.check_output(["sqlite3", saved, "PRAGMA integrity_check; SELECT count(*) FROM foo"]) == b"ok\n2\n"


def test_a_thread_that_outlasts_the_exit_handlers_does_not_crash_the_node(make_node, directory):
    first = make_node("1").start(env=dict(os.environ, LD_PRELOAD=build_library("slow_thread_exit", directory)))
    second = make_node("2").start("-join", "127.0.0.1:%d" % first.raft)
    second.write("CREATE TABLE t(a)")
    first.stop(status=0)
    second.kill()


def test_a_data_path_that_is_a_file(node):
    with open(node.data, "wb"):
        pass
    assert node.data in log_fatal(node)


def test_a_database_file_of_someone_else_is_not_overwritten(node):
    os.mkdir(node.data)
    subprocess.run(["sqlite3", node.in_data("db.sqlite"), "CREATE TABLE precious(x)"], check=True)
    with open(node.in_data("db.sqlite"), "rb") as f:
        before = f.read()
    assert "move it away" in log_fatal(node, "-on-disk")
    node.flags = []
    assert "renamed to " + node.in_data("db.sqlite-found") in node.start().log()
    node.restart()
    with open(node.in_data("db.sqlite-found"), "rb") as f:
        assert f.read() == before


@pytest.mark.parametrize("name", ["scratch", "extensions"])
@pytest.mark.parametrize("linked", [False, True])
def test_a_directory_of_someone_else_is_not_emptied(node, directory, name, linked):
    theirs = os.path.join(directory, "theirs") if linked else node.in_data(name)
    os.makedirs(node.data)
    os.mkdir(theirs)
    if linked:
        os.symlink(theirs, node.in_data(name))
    open(os.path.join(theirs, "precious"), "wb").close()
    for _ in range(2):
        assert "give it a directory of its own" in log_fatal(node)
    assert os.listdir(theirs) == ["precious"]


# --- ports ---------------------------------------------------------------------------------------


def test_ports_in_use(node):
    for port, text in [
        (node.raft, "failed to listen on 127.0.0.1:%d: listen tcp 127.0.0.1:%d: bind: address already in use"),
        (node.http, "failed to start HTTP server: listen tcp 127.0.0.1:%d: bind: address already in use"),
    ]:
        with socket.create_server(("127.0.0.1", port)):
            assert log_fatal(node) == text % ((port,) * text.count("%d"))
    node.start()


def test_a_peers_json_in_the_wrong_place_is_pointed_out(node):
    node.start().stop()
    with open(node.in_data("peers.json"), "w", encoding="ascii") as f:
        f.write("[]")
    assert "it belongs in %s/" % node.in_data("raft") in node.start().log()


@pytest.mark.parametrize("reason", ["port", "peers.json", "extension"])
def test_a_failed_start_decides_nothing(node, directory, reason):
    if reason == "port":
        with socket.create_server(("127.0.0.1", node.http)):
            log_fatal(node)
    elif reason == "peers.json":
        os.makedirs(node.in_data("raft"))
        with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
            json.dump([{"id": "other", "address": "127.0.0.1:%d" % node.raft}], f)
        assert "it does not name this node" in log_fatal(node)
        os.unlink(node.in_data("raft", "peers.json"))
    else:
        path = os.path.join(directory, "broken.so")
        with open(path, "w", encoding="ascii") as f:
            f.write("not a library")
        log_fatal(node, "-extensions-path", path)
        node.flags = []
    node.id = "other"
    node.start()


def test_addresses_may_change(node):
    node.start()
    make_foo(node)
    node.stop()
    node.http, node.raft = free_ports(2)
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3
    wait_until(lambda: node.get("/nodes").json["1"]["addr"] == "127.0.0.1:%d" % node.raft, "the corrected address")
    assert node.get("/nodes").json["1"]["reachable"] is True


def test_all_interfaces(node):
    node.start(command=[RQLITED, "-http-addr", "0.0.0.0:%d" % node.http, "-http-adv-addr", "localhost:%d" % node.http,
                        "-raft-addr", "0.0.0.0:%d" % node.raft, "-raft-adv-addr", "localhost:%d" % node.raft, node.data])
    assert node.get("/status").json["store"]["node_id"] == "localhost:%d" % node.raft


# --- node ID -------------------------------------------------------------------------------------


def test_another_node_id_is_refused(node):
    node.start().stop()
    node.id = "2"
    assert log_fatal(node) == ('node ID "2" does not match the ID "1" stored in %s: a node keeps its ID, so start it without '
                               '-node-id; a new node needs an empty directory' % node.data)
    node.id = "1"
    node.start()


def test_a_refused_start_leaves_the_database_file(node):
    node.start("-on-disk")
    node.execute("CREATE TABLE t(x)")
    node.stop()
    own, node.id = node.id, "other"
    node.launch("-on-disk=false")
    assert node.wait_end() == 1
    assert os.path.exists(node.in_data("db.sqlite"))
    node.id = own
    node.start()
    assert not os.path.exists(node.in_data("db.sqlite"))  # it would not be kept up


def test_the_stored_id_serves_when_none_is_given(node):
    node.id = "seven of nine"
    node.start().stop()
    node.start(command=[RQLITED, "-http-addr", "127.0.0.1:%d" % node.http, "-raft-addr", "127.0.0.1:%d" % node.raft,
                        node.data])
    assert node.get("/status").json["store"]["node_id"] == "seven of nine"


def test_the_id_defaults_to_the_raft_address(node):
    command = [RQLITED, "-http-addr", "127.0.0.1:%d" % node.http, "-raft-addr", "127.0.0.1:%d" % node.raft, node.data]
    node.start(command=command)
    assert node.get("/status").json["store"]["node_id"] == "127.0.0.1:%d" % node.raft


# --- restart and modes ---------------------------------------------------------------------------


def test_data_survives_restart_and_kill(running):
    make_foo(running)
    running.restart()
    assert running.query("SELECT name FROM foo") == [["row 0"], ["row 1"], ["row 2"]]
    running.kill().start()
    assert running.query("SELECT name FROM foo") == [["row 0"], ["row 1"], ["row 2"]]
    assert running.execute("INSERT INTO foo(name) VALUES('next')") == [{"last_insert_id": 4, "rows_affected": 1}]


def test_data_follows_from_mode_to_mode(node):
    node.start()
    make_foo(node)
    assert not os.path.exists(node.in_data("db.sqlite"))
    assert node.get("/status").json["store"]["sqlite3"]["path"] == ":memory:"
    node.restart("-on-disk")
    assert node.one("SELECT count(*) FROM foo") == 3
    for suffix in ("", "-wal", "-shm"):
        assert os.stat(node.in_data("db.sqlite" + suffix)).st_mode & 0o777 == 0o640
    node.execute("INSERT INTO foo(name) VALUES('on disk')")
    node.stop()
    node.flags = []
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 4
    assert not os.path.exists(node.in_data("db.sqlite"))
    assert "renamed to " + node.in_data("db.sqlite-found") in node.log()


def test_the_database_file_may_be_lost_or_spoilt(node):
    node.start("-on-disk")
    make_foo(node)
    node.stop()
    for name in os.listdir(node.data):
        if name.startswith("db.sqlite"):
            os.unlink(node.in_data(name))
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3
    node.stop()
    subprocess.run(["sqlite3", node.in_data("db.sqlite"), "CREATE TABLE IF NOT EXISTS foo(x); DELETE FROM foo"], check=True)
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3
    node.kill()
    with open(node.in_data("db.sqlite"), "r+b") as f:
        f.write(b"no database at all")
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3


def test_a_path_for_the_database_file(node, directory):
    path = os.path.join(directory, "some", "where", "my.db")
    node.start("-on-disk", "-on-disk-path", path)
    make_foo(node)
    assert os.path.exists(path) and not os.path.exists(node.in_data("db.sqlite"))
    node.stop()
    for name in os.listdir(os.path.dirname(path)):
        os.unlink(os.path.join(os.path.dirname(path), name))  # as when a tmpfs comes back empty
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3


def test_two_nodes_do_not_share_a_database_file(make_node, directory):
    path = os.path.join(directory, "shared.db")
    first, second = make_node("1"), make_node("2")
    first.start("-on-disk", "-on-disk-path", path)
    os.symlink(path, path + "-too")
    make_foo(first)
    second.launch("-on-disk", "-on-disk-path", path + "-too")
    assert second.wait_end() == 1
    said = second.log().splitlines()[-1]
    assert "belongs to node " in said and os.path.realpath(first.data) in said, said
    first.kill()
    first.start()  # a lock does not outlive its process
    assert first.one("SELECT count(*) FROM foo") == 3


@pytest.mark.parametrize("in_use", [False, True])
def test_a_database_that_the_node_did_not_write_is_left_alone(node, directory, in_use):
    path = os.path.join(directory, "app", "app.db")
    os.mkdir(os.path.dirname(path))
    app = sqlite3.connect(path, isolation_level=None)
    app.execute("CREATE TABLE mine(x)")
    app.execute("INSERT INTO mine VALUES(1), (2)")
    if in_use:
        app.execute("BEGIN IMMEDIATE")
    before = sorted(os.listdir(os.path.dirname(path)))
    node.launch("-on-disk", "-on-disk-path", path)
    assert node.wait_end() == 1
    said = node.log().splitlines()[-1]
    assert path in said and "/db/load" in said, said
    assert sorted(os.listdir(os.path.dirname(path))) == before
    assert app.execute("SELECT count(*) FROM mine").fetchall() == [(2,)]
    app.close()
    node.start("-on-disk", "-on-disk-path", path + "-new")
    make_foo(node)
    node.kill()
    node.start()  # its own is taken up
    assert node.one("SELECT count(*) FROM foo") == 3


# --- extensions ----------------------------------------------------------------------------------


def test_extensions_are_copied_and_loaded(node, directory):
    source = os.path.join(directory, "seven.c")
    library = os.path.join(directory, "ext", "seven.so")
    os.mkdir(os.path.dirname(library))
    with open(source, "w", encoding="ascii") as f:
        f.write("""#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void seven(sqlite3_context *c, int n, sqlite3_value **v)
{ (void)n; (void)v; sqlite3_result_int(c, 7); }
int sqlite3_seven_init(sqlite3 *db, char **e, const sqlite3_api_routines *api)
{ (void)e; SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "seven", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, seven, 0, 0); }
""")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
    node.start("-extensions-path", os.path.dirname(library))
    assert node.one("SELECT seven()") == 7
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(seven())")
    assert node.get("/status?key=extensions").json == {"dir": node.in_data("extensions"), "names": ["seven.so"]}
    assert "loaded extensions: seven.so" in node.log()
    os.unlink(library)
    node.stop()
    node.start("-extensions-path", directory + "/ext")  # an empty directory: the old copies are gone
    assert os.listdir(node.in_data("extensions")) == []


def test_a_dump_brings_back_rows_for_which_an_extension_fails(node, directory):
    source = os.path.join(directory, "title.c")
    library = os.path.join(directory, "ext", "title.so")
    os.mkdir(os.path.dirname(library))
    with open(source, "w", encoding="ascii") as f:
        f.write("""#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void title(sqlite3_context *c, int n, sqlite3_value **v)
{ (void)n; if (sqlite3_value_bytes(v[0])) sqlite3_result_value(c, v[0]);
  else sqlite3_result_error(c, "no title", -1); }
int sqlite3_title_init(sqlite3 *db, char **e, const sqlite3_api_routines *api)
{ (void)e; SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "title", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, title, 0, 0); }
""")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
    node.start("-extensions-path", os.path.dirname(library))
    node.execute("CREATE TABLE books(name)", "INSERT INTO books VALUES('Emma'), ('')",
                 "ALTER TABLE books ADD COLUMN sort AS (title(name))")
    dump = node.get("/db/backup?fmt=sql").text
    node.execute("DROP TABLE books")
    assert "error" not in node.post("/db/load", dump).text
    assert node.one("SELECT count(name) FROM books") == 2


def test_an_extension_that_cannot_be_loaded_ends_the_start(node, directory):
    path = os.path.join(directory, "broken.so")
    with open(path, "w", encoding="ascii") as f:
        f.write("not a library")
    assert log_fatal(node, "-extensions-path", path).startswith("failed to open store: ")


# --- signals -------------------------------------------------------------------------------------


def test_interrupt_and_terminate_end_in_order(running):
    make_foo(running)
    running.stop(signal.SIGINT)
    assert 'received signal "interrupt"' in running.log()
    running.start()
    running.stop(signal.SIGTERM)
    assert 'received signal "terminated"' in running.log()
    running.start()
    assert running.one("SELECT count(*) FROM foo") == 3


def test_other_signals_have_their_default_action(node):
    node.start()
    node.stop(signal.SIGHUP, status=-signal.SIGHUP)


def in_background(f, *args):
    box = []
    t = threading.Thread(target=lambda: box.append(f(*args)))
    t.start()
    return t, box


def cpu_ticks(node):
    with open("/proc/%d/stat" % node.process.pid, encoding="ascii") as f:
        return sum(map(int, f.read().rsplit(")", 1)[1].split()[11:13]))


def start_query(node, sql):
    """A thread that asks for sql, started, and the box its answer will be in (None if it is cut off);
    the node works on it already (its CPU time grows)."""
    def ask():
        try:
            return node.get("/db/query?level=none&q=" + urllib.parse.quote(sql), timeout=300)
        except (OSError, http.client.HTTPException):
            return None

    before = cpu_ticks(node)
    thread, box = in_background(ask)
    wait_until(lambda: cpu_ticks(node) > before + 10, "a running query")
    return thread, box


@pytest.mark.exhaustive
def test_a_request_in_flight_is_answered_before_the_end(node):
    node.start()
    thread, box = start_query(node, slow_query(2_000_000))
    node.stop()
    thread.join()
    assert box[0].results == [{"columns": ["count(*)"], "types": ["integer"], "values": [[2000000]]}]


@pytest.mark.soak
def test_new_connections_are_refused_while_stopping(node):
    node.start()
    thread, _ = start_query(node, slow_query(20_000_000))
    node.process.send_signal(signal.SIGTERM)
    node.wait_log("closing HTTP service")

    def refused():
        try:
            node.get("/readyz")
        except OSError:
            return True
        return False

    wait_until(refused, "a closed port", 5)
    assert node.wait_end() == 0
    thread.join()


@pytest.mark.soak
def test_an_endless_request_is_cut_off(node):
    node.start()
    thread, _ = start_query(node, ENDLESS)
    node.stop()  # not after the request, which has no end
    thread.join()


@pytest.mark.exhaustive
def test_a_second_signal_ends_at_once(node):
    node.start()
    thread, _ = start_query(node, ENDLESS)
    node.process.send_signal(signal.SIGTERM)
    node.wait_log("received signal")
    node.process.send_signal(signal.SIGTERM)  # too soon to be meant: only logged
    wait_until(lambda: node.log().count("received signal") == 2, "the second line")
    assert node.alive()
    time.sleep(1.1)  # what is tested is a time
    node.stop(signal.SIGINT, status=1)  # 0 is for those who had their grace
    thread.join()


def test_a_join_that_is_slow_to_end_ends_as_any_other(node):
    """Its main thread alone is held up, as a debugger would do it."""
    node.launch("-join", "127.0.0.1:9", "-join-interval", "1h")
    node.wait_log("before retry")
    pid = node.process.pid

    def sleeps():  # and so has the log's lock no more
        with open("/proc/%d/stat" % pid, encoding="ascii") as f:
            return f.read().rpartition(")")[2].split()[0] == "S"

    wait_until(sleeps, "the pause")
    for seize_then_interrupt in 0x4206, 0x4207:
        if LIBC.ptrace(seize_then_interrupt, pid, None, None) != 0:
            pytest.skip("ptrace is not allowed")
    os.waitpid(pid, 0)
    node.stop(status=1)
    before, last = node.log().splitlines()[-2:]
    assert "exiting at once" in before and last.endswith(" clustering failure: failed to join cluster: join operation canceled")


def test_a_signal_during_the_start_ends_it(node):
    node.start()
    make_foo(node)
    node.stop()
    for delay in (0, 0.002, 0.005, 0.01, 0.02, 0.04, 0.08):
        node.launch()
        end = time.monotonic() + delay
        while time.monotonic() < end:
            pass
        node.process.send_signal(signal.SIGTERM)
        assert node.wait_end() in (0, -signal.SIGTERM), node.log()
    node.start()
    assert node.one("SELECT count(*) FROM foo") == 3


# --- systemd -------------------------------------------------------------------------------------


def test_systemd_need_not_wait_for_the_other_nodes(node, directory):
    path = os.path.join(directory, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(path)
        s.settimeout(PATIENCE)
        node.launch("-bootstrap-expect", "3", "-join", "127.0.0.1:%d,127.0.0.1:9,127.0.0.1:10" % node.raft,
                    env={**os.environ, "NOTIFY_SOCKET": path})
        said = s.recv(1000).decode().splitlines()
        assert "READY=1" in said and "STATUS=waiting for the other nodes" in said[1]
        assert node.get("/readyz").status == 503


def test_systemd_is_notified(node, directory):
    path = os.path.join(directory, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(path)
        s.settimeout(PATIENCE)
        node.start(env={**os.environ, "NOTIFY_SOCKET": path})
        assert "READY=1" in s.recv(1000).decode().splitlines()
        assert "node HTTP API available at" in node.log()
        node.process.send_signal(signal.SIGHUP)  # systemctl reload, with nothing to read again
        node.wait_log('received signal "hangup"')
        assert node.one("SELECT 1") == 1
        node.stop()
        assert "STOPPING=1" in s.recv(1000).decode().splitlines()


def is_open(node):
    try:
        return node.get("/status").json["store"]["open"]
    except OSError:
        return False


@pytest.mark.parametrize("snapshot", [True, False])
def test_a_node_without_a_leader_shows_all_that_it_had_applied(cluster, mode, snapshot):
    cluster.start(3, *mode)
    cluster[1].execute("CREATE TABLE t (n)", "INSERT INTO t VALUES (1)")
    if snapshot:
        assert cluster[1].post("/snapshot").status == 200
    cluster[1].execute("INSERT INTO t VALUES (2)")
    cluster.wait_same("SELECT * FROM t")
    cluster.kill()
    node = cluster[2]
    for _ in range(2):
        node.launch()
        wait_until(lambda: is_open(node), "an open store")
        wait_until(lambda: b"[[1],[2]]" in node.get("/db/query?level=none&q=SELECT+*+FROM+t").body, "both rows")
        node.kill()


def test_a_node_without_a_leader_does_not_pass_off_an_empty_database_as_its_own(cluster, mode):
    cluster.start(3, *mode)
    cluster[1].execute("CREATE TABLE t (n)", "INSERT INTO t VALUES (1)")
    cluster.wait_same("SELECT * FROM t")
    cluster.kill()
    node = cluster[1]
    os.unlink(node.in_data("applied"))  # it tells what of the log is committed
    node.launch()
    wait_until(lambda: is_open(node), "an open store")
    for path in ("/db/query?level=none&q=SELECT+*+FROM+t", "/db/backup?noleader"):
        answer = node.get(path)
        assert answer.status == 503 and "started without a leader" in answer.text, answer
    answer = node.post("/db/request?level=none", ["SELECT * FROM t"])
    assert answer.status == 503 and "started without a leader" in answer.text, answer
    cluster[2].launch()
    node.wait_ready()
    assert node.get("/db/query?level=none&q=SELECT+*+FROM+t").json["results"][0]["values"] == [[1]]
