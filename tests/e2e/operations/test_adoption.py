"""A node adopts the data directory of a single rqlite node, or refuses it unchanged; `rqlited revert` gives it back.

RQLITE_PEER names an rqlite binary for the tests that need one."""
import fcntl
import gzip
import http.client
import itertools
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import tarfile
import threading
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE, RQLITED, Node, wait_until
from rqlite_files import V7, V8, V10, command, field, write_log

STORED = Path(__file__).parents[2] / "data" / "rqlite"
PEER = os.environ.get("RQLITE_PEER")


def unpack(node: Node, name: str) -> dict[str, Any]:
    """Gives the node the first directory of an archive, with its ID and -fk."""
    facts = json.loads((STORED / f"{name}.json").read_text())
    with tarfile.open(STORED / f"{name}.tar.xz") as archive:
        for member in archive:
            top, _, rest = os.path.normpath(member.name).partition("/")
            if top == "node1" and member.isdir():
                os.makedirs(node.in_data(rest), exist_ok=True)
            elif top == "node1" and (content := archive.extractfile(member)):
                Path(node.in_data(rest)).write_bytes(content.read())
    node.id = "node1"
    node.flags = [flag for flag in facts["nodes"][0]["flags"] if flag == "-fk"]
    return facts


def contents(node: Node) -> dict[str, bytes | None]:
    return {str(p.relative_to(node.data)): p.read_bytes() if p.is_file() else None
            for p in Path(node.data).rglob("*") if "after-adoption" not in str(p)}


def edit(path: Path, old: bytes, new: bytes) -> None:
    assert len(old) == len(new) and old in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(old, new))


def assert_rows(node: Node, facts: dict[str, Any]) -> None:
    assert {sql: node.query(sql) for sql in facts["rows"]} == facts["rows"]


def assert_refused(node: Node, reason: str) -> None:
    before = contents(node)
    assert node.launch().wait_end() == 1
    assert reason in node.log() and "take a backup there and load it here" in node.log()
    assert contents(node) == before


def revert(node: Node) -> subprocess.CompletedProcess[str]:
    return subprocess.run([RQLITED, "revert", node.data], capture_output=True, text=True, timeout=PATIENCE, check=False)


# --- stored directories ---

@pytest.mark.parametrize("name", ["v7-memory-stopped", "v8-killed-load", "v10-stopped", "v10-killed-merging"])
def test_a_directory_is_adopted_and_reverted(node, name):
    facts = unpack(node, name)
    Path(node.in_data("notes.txt")).write_text("the operator's", encoding="ascii")
    before = contents(node)
    assert_rows(node.start(), facts)
    assert "differs from" not in node.log() and ("confirms the replayed log" in node.log()) != facts["on_disk"]
    assert node.get("/status").json["store"]["raft"]["applied_index"] >= facts["nodes"][0]["last_index"]
    node.execute("CREATE TABLE later(v)")
    assert "in use" in revert(node).stderr
    assert_rows(node.kill().start(), facts)
    assert node.one("SELECT count(*) FROM later") == 0
    assert os.path.exists(node.in_data("db.sqlite")) == facts["on_disk"]
    assert "Later writes are not in it" in revert(node.stop()).stdout
    assert contents(node) == before
    node.data = node.in_data("after-adoption")
    assert node.start().one("SELECT count(*) FROM later") == 0


def test_another_node_joins_an_adopted_one(node, make_node):
    facts = unpack(node, "v10-stopped")
    node.start()
    other = make_node("2").start("-fk", "-join", f"{node.host}:{node.raft}")
    assert os.path.exists(other.in_data("db.sqlite"))  # it inherits -on-disk
    node.write("CREATE TABLE later AS SELECT count(*) FROM books")
    other.wait_rows("SELECT * FROM later", [[9]])
    assert_rows(other, facts)


def test_on_disk_false_is_recorded(node):
    unpack(node, "v10-stopped")
    node.start("-fk", "-on-disk=false").restart("-fk")
    assert not os.path.exists(node.in_data("db.sqlite"))


def test_the_file_of_on_disk_path_is_kept_and_restored(node, directory):
    facts = unpack(node, "v8-killed-load")
    file = Path(directory, "app.db")
    for ending in "", "-wal", "-shm":
        os.rename(node.in_data("db.sqlite" + ending), f"{file}{ending}")
    before = {path: path.read_bytes() for path in Path(directory).glob("app.db*")}
    assert_rows(node.start("-fk", "-on-disk-path", str(file)), facts)
    assert revert(node.stop()).returncode == 0
    assert {path: path.read_bytes() for path in before} == before


def test_a_forgotten_fk_flag_keeps_rqlites_rows_and_is_logged(node):
    facts = unpack(node, "v8-killed-load")
    node.flags = []  # so the replay misses a cascade
    assert_rows(node.start(), facts)
    assert "table books differs" in node.log() and "If rqlite ran with -fk" in node.log()


@pytest.mark.parametrize("name", ["v8-stopped-rules", "v10-killed-rules"])
def test_the_file_confirms_requests_that_depend_on_the_release(node, name):
    facts = unpack(node, name)
    assert_rows(node.start(), facts)


@pytest.mark.parametrize("name", ["v8-stopped-rules", "v10-killed-rules"])
def test_requests_are_replayed_by_rqlites_rules(node, name):
    facts = unpack(node, name)
    os.unlink(node.in_data("db.sqlite"))
    log = Path(node.in_data("raft.db"))
    if name.startswith("v8"):
        assert_refused(node, "a failed query or RETURNING in a transaction")
        edit(log, b"SELECT json('{')", b"SELECT json('1')")
        edit(log, b"rule_returning_error(a) VALUES(1) RETURNING", b"rule_returning_error(a) VALUES(3) RETURNING")
        edited = ("rule_select_error", "rule_returning_error")
    else:
        assert_refused(node, "placeholders without parameters")
        edit(log, b"SET b=?", b"SET b=1")
        edited = ("rule_unbound",)
    facts["rows"] = {sql: rows for sql, rows in facts["rows"].items() if not any(table in sql for table in edited)}
    assert_rows(node.start(), facts)


def test_another_node_id_is_refused(node):
    unpack(node, "v10-stopped")
    node.id = "other"
    assert_refused(node, 'its node ID is "node1"')


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_volume_of_another_user_names_both_users(node):
    unpack(node, "v10-stopped")
    os.chmod(Path(node.data).parents[1], 0o755)
    node.program = shutil.copy(RQLITED, Path(node.data).parent)
    try:
        done = subprocess.run(node.command(), user=1000, capture_output=True, text=True, timeout=PATIENCE, check=False)
    except OSError:
        pytest.skip("cannot run as another user")
    assert done.returncode == 1 and "belongs to user 0, and this process runs as user 1000" in done.stderr


def test_a_running_rqlite_is_left_alone(node):
    unpack(node, "v10-stopped")
    before = contents(node)
    with open(node.in_data("raft.db"), "rb") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        assert node.launch().wait_end() == 1 and "in use by another process" in node.log()
    assert contents(node) == before


def test_snapshots_without_a_log_are_reported(node):
    unpack(node, "v10-stopped")
    os.unlink(node.in_data("raft.db"))
    node.start().wait_log("snapshots of rqlite's but no raft.db")


@pytest.mark.parametrize("name, pattern, damage, reason", [
    ("v10-stopped", "*/*/data.db", "flip", "fails its checksum"),
    ("v10-stopped", "*/*/*.wal", "flip", "fails its checksum"),
    ("v10-stopped", "*/*/*.wal", "remove", "is missing"),
    ("v10-stopped", "*/2-18-*/meta.json", "cut", "meta.json is corrupt"),
    ("v10-stopped", "wsnapshots", "rename", "unknown snapshot store"),
    ("v10-killed-merging", "*/*/data.db-wal", "flip", "corrupt after frame"),
    ("v7-memory-stopped", "*/*/state.bin", "flip", "gzip"),
    ("v7-memory-stopped", "raft.db", "cut", "raft.db is truncated")])
def test_corruption_is_refused(node, name, pattern, damage, reason):
    unpack(node, name)
    path = next(Path(node.data).glob(pattern))
    if damage == "remove":
        path.unlink()
    elif damage == "rename":
        path.rename(path.with_name("xsnapshots"))
    else:
        data = bytearray(path.read_bytes())
        data[len(data) // 2] ^= 1
        path.write_bytes(data if damage == "flip" else data[:len(data) // 8])
    assert_refused(node, reason)


def test_the_entry_point_refuses_an_enable_fk_that_meant_on(node):
    unpack(node, "v10-stopped")
    done = subprocess.run(["/bin/sh", STORED.parents[2] / "deploy/docker/docker-entrypoint.sh"], capture_output=True, text=True,
                          env={"PATH": "/usr/bin:/bin", "DATA_DIR": node.data, "ENABLE_FK": "false"}, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and "set ENABLE_FK=true" in done.stderr


def test_too_little_space_is_refused(node):
    unpack(node, "v8-killed-load")
    os.truncate(next(Path(node.data).glob("rsnapshots/*.db")), shutil.disk_usage(node.data).total)  # sparse
    before = sorted(os.listdir(node.data))
    assert node.launch().wait_end() == 1 and "of free disk space" in node.log()
    assert sorted(os.listdir(node.data)) == before


# --- logs written here ---

TABLE = command("CREATE TABLE t(v)", "INSERT INTO t VALUES(4), (9)")
ENDLESS = "INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c"
DOUBTFUL = [
    (V10, command("DELETE FROM t LIMIT 1"), "LIMIT in UPDATE or DELETE"),
    (V10, command("UPDATE t SET v = sqrt(v)"), "sqrt()"),
    (V10, command("CREATE TABLE u(a, b DEFAULT (sqrt(4)))", "INSERT INTO u(a) VALUES(1)"), "it has sqrt()"),
    (V10, command("ALTER TABLE t ALTER v SET NOT NULL"), "ALTER TABLE on a constraint"),
    (V10, command("ATTACH 'other' AS o"), "another file"),
    (V10, command(ENDLESS, more=field(3, 10**6)), "a timeout"),
    (V8, command("UPDATE t SET v = jsonb(v)"), "jsonb()"),
    (V8, command("INSERT INTO t VALUES(1_000)"), "underscores"),
    (V7, command("UPDATE t SET v = concat(v, 1)"), "concat()"),
    (V7, command("CREATE TABLE u(a INT) STRICT"), "STRICT"),
    (V10, command("DELETE FROM t", more=field(9, 1)), "unknown field 9"),
    (V10, command("DELETE FROM t", kind=8), "unknown command 8"),
    (V8, command(kind=7), "chunked load"),
    (V10, None, "does not continue after index 2")]


@pytest.mark.parametrize("store, entry, reason", DOUBTFUL, ids=[case[2] for case in DOUBTFUL])
def test_an_entry_with_an_unknown_result_is_refused(node, store, entry, reason):
    write_log(node, store, TABLE, entry, command("DELETE FROM t WHERE v = 4"))
    assert_refused(node, reason)


def test_a_missing_extension_is_refused(node):
    write_log(node, V10, TABLE, command("UPDATE t SET v = rot13(v)"))
    os.makedirs(node.in_data("extensions"))
    Path(node.in_data("extensions", "rot13.so")).touch()
    assert_refused(node, "rqlite had extensions")


@pytest.mark.parametrize("store", [V7, V8, V10])
def test_ordinary_statements_and_failures_are_adopted(node, store):
    failures = ["CREATE TABLE t(v)", "INSERT INTO gone VALUES(1)", "INSERT INTO t VALUES(1, 2)", "INSERT INTO t(w) VALUES(1)",
                "nonsense", "UPDATE t SET v = rot13(v)", "ALTER TABLE t ADD v", "COMMIT", "INSERT INTO u VALUES('a', 1)",
                "INSERT INTO u VALUES(1, NULL)"]
    write_log(node, store, TABLE, command("CREATE TABLE u(id INTEGER PRIMARY KEY, n NOT NULL)", *failures),
              command("DELETE FROM t WHERE v IN (SELECT v FROM t ORDER BY v LIMIT 1) /* LIMIT */", more=field(3, 10**12)),
              command("SELECT sqrt(v) FROM t", "ALTER TABLE t ADD w DEFAULT 'LIMIT'", kind=6),
              field(1, 4) + field(2, gzip.compress(field(1, b"not a database"))),
              command("BEGIN", "DELETE FROM t"))
    assert node.start().query("SELECT * FROM t") == [[9, "LIMIT"]]


def test_a_node_without_writes_is_adopted(node):
    write_log(node, V10)
    node.start("-bootstrap-expect", "1", "-join", f"{node.host}:{node.raft}").execute("CREATE TABLE t(v)")
    assert node.restart().one("SELECT count(*) FROM t") == 0


def test_probes_pass_and_show_progress_during_a_conversion(node):
    write_log(node, V10, TABLE, command(ENDLESS))
    node.launch().wait_readyz("converting")
    assert node.get("/readyz").status == 503 and node.get("/readyz?noleader").status == 200
    wait_until(lambda: "replaying" in str(node.get("/status").json["adoption"].get("progress")), "progress")
    node.kill()


def test_a_node_that_rqlite_had_not_admitted_joins(node, make_node):
    write_log(node, V10)
    edit(Path(node.in_data("raft.db")), struct.pack("<QHH", 3, 2, 1), struct.pack("<QHH", 3, 2, 0))  # no entries
    other = make_node("2").start()
    other.execute("CREATE TABLE t AS SELECT 1")
    node.start("-join", f"{other.host}:{other.raft}").wait_rows("SELECT * FROM t", [[1]])
    other.kill()


# --- crashes ---

def killed_at(rename: int, *words: str) -> bool:
    """Runs a command, and kills it before that rename of its main thread. False if it ended first."""
    if not shutil.which("strace"):
        pytest.skip("needs strace")
    done = subprocess.run(["strace", "-o", os.devnull, "-e", "trace=/^rename,/sync$", "-e", "inject=/sync$:retval=0",
                           "-e", f"inject=/^rename:signal=KILL:when={rename}", *words],
                          capture_output=True, timeout=PATIENCE, check=False)
    return done.returncode == -signal.SIGKILL


@pytest.mark.exhaustive
def test_a_kill_at_each_step_resumes_or_reverts(node):
    for step in itertools.count(1):
        shutil.rmtree(node.data, ignore_errors=True)
        facts = unpack(node, "v7-memory-stopped")  # its store has the name of ours
        before = contents(node)
        with socket.create_server((node.host, node.raft)):  # so the node exits after the adoption
            adoption_killed = killed_at(step, *node.command(*node.flags))
        if step % 2 or not os.path.islink(node.in_data("raft.db")):
            assert_rows(node.start(), facts)
            node.kill()
        assert revert(node).returncode == 0 and contents(node) == before, step
        if not adoption_killed:
            break
    assert step > 10


@pytest.mark.soak
def test_a_killed_revert_resumes(node, directory):
    unpack(node, "v7-memory-stopped")
    before = contents(node)
    adopted = shutil.copytree(node.start().stop().data, os.path.join(directory, "adopted"), symlinks=True,
                              ignore=shutil.ignore_patterns("reserve", "*.seg"))
    for step in itertools.count(1):
        shutil.rmtree(node.data)
        shutil.copytree(adopted, node.data, symlinks=True)
        if not killed_at(step, RQLITED, "revert", node.data):
            break
        if os.path.islink(node.in_data("raft.db")):
            assert node.launch().wait_end() == 1 and "a revert was interrupted" in node.log()
        assert revert(node).returncode == 0 and contents(node) == before, step
    assert step > 10


# --- with rqlite itself ---

@pytest.mark.exhaustive
@pytest.mark.skipif(not PEER, reason="needs rqlite in RQLITE_PEER")
@pytest.mark.parametrize("stop", [signal.SIGTERM, signal.SIGKILL])
def test_rqlite_is_replaced_under_load_and_serves_again_after_a_revert(node, stop):
    acknowledged: list[int] = []

    def write(first: int) -> None:
        try:
            for n in itertools.count(first, 2):
                node.execute(["INSERT INTO t VALUES(?)", n])
                acknowledged.append(n)
        except (OSError, AssertionError, http.client.HTTPException):
            pass

    def start(program: str | None) -> None:
        node.program = program
        node.launch(command=[program, "-node-id", "1", "-http-addr", f"{node.host}:{node.http}", "-raft-addr", f"{node.host}:{node.raft}",
                             "-raft-snap", "40", "-raft-snap-int", "100ms", node.data])

    start(PEER)
    node.wait_ready().execute("CREATE TABLE t(n)")
    writers = [threading.Thread(target=write, args=(first,)) for first in (0, 1)]
    for writer in writers:
        writer.start()
    wait_until(lambda: len(acknowledged) > 300, "writes")
    node.process.send_signal(stop)
    node.wait_end()
    for writer in writers:
        writer.join()
    before = contents(node)
    start(RQLITED)
    rows = [n for n, in node.wait_ready().query("SELECT n FROM t ORDER BY n")]
    assert set(acknowledged) <= set(rows) and len(rows) == len(set(rows)) <= len(acknowledged) + 2
    node.stop()
    for _ in range(3):  # as after a rollback of the image
        start(PEER)
        assert node.wait_end() != 0
    start(RQLITED)
    assert node.wait_ready().one("SELECT count(*) FROM t") == len(rows)
    assert revert(node.stop()).returncode == 0 and contents(node) == before
    start(PEER)
    assert [n for n, in node.wait_ready().query("SELECT n FROM t ORDER BY n", params="?level=strong")] == rows
    node.kill()
