"""A start changes neither db.sqlite nor its WAL before it has read everything that replaces them."""
import base64
import contextlib
import os
import shutil
import sqlite3
from pathlib import Path

import pytest
from conftest import wait_until
from large_data import NUMBERS, io_bytes, ready_to_checkpoint, snapshot
from other_reader import other_reader
from test_disk_faults import disk, library  # noqa: F401 (fixtures)

FLAGS = "-on-disk", "-raft-snap-int", "1h", "-disk-check-int", "0"
TOTAL = "SELECT count(*), sum(n) FROM t"
ROWS, PAGE = 4000, 4096
CHANGED, UNCHANGED = 701, 3334  # pages, since the snapshot
EXPECTED = [ROWS, 2100]


def fill(leader):
    leader.execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, zeroblob(3500) FROM ({NUMBERS % ROWS})")


def prepare(leader, node=None):
    """Afterwards, only the node's file and its WAL have every write without the snapshot."""
    node = node or leader
    fill(leader)
    for _ in range(20):  # more than a segment
        leader.execute(["SELECT length(?)", base64.b85encode(os.urandom(1 << 20)).decode()])
    leader.execute("CREATE TABLE filled(v)")
    node.wait_rows("SELECT count(*) FROM sqlite_schema", [[2]])
    wait_until(lambda: ready_to_checkpoint(node).post("/snapshot?trailing_logs=1").status in (200, 204), "a snapshot")
    wait_until(lambda: node.post("/reap").status == 200, "a single snapshot file")
    for first in 0, 300, 600, 900, 1200, 0, 300:
        leader.execute(f"UPDATE t SET n = n + 1 WHERE rowid > {first} AND rowid <= {first + 300}")
    node.wait_rows(TOTAL, [EXPECTED])
    return node


def corrupt(node, pattern, at):
    with open(next(Path(node.in_data("snapshots")).glob(pattern)), "r+b") as file:
        byte = os.pread(file.fileno(), 1, at)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 0x55]), at)


def corrupt_page(node, page):
    corrupt(node, "base-*.sqlite", (page - 1) * PAGE + 2000)


def database_files(node, name="db.sqlite"):
    paths = Path(node.in_data(name)), Path(node.in_data(name + "-wal"))
    return [path.read_bytes() if path.exists() else None for path in paths]


def total_in(path):
    with contextlib.closing(sqlite3.connect(path)) as db:
        return list(db.execute(TOTAL).fetchone())


def check_exit_keeps_files(node):
    before = database_files(node)
    assert node.launch().wait_end() == 1
    assert "runbooks/corruption.md" in node.log()
    assert database_files(node) == before
    assert not os.path.exists(node.in_data("db.sqlite-rebuild"))


@pytest.mark.soak("copied")
@pytest.mark.parametrize("history", ["opened by an operator", "copied"])
def test_a_sole_voter_with_a_corrupt_snapshot_keeps_its_file(node, history):
    prepare(node.start(*FLAGS)).kill()
    if history == "opened by an operator":
        assert total_in(node.in_data("db.sqlite")) == EXPECTED
    if history == "copied":
        os.rename(node.data, node.data + "-original")
        shutil.copytree(node.data + "-original", node.data)
        Path(node.in_data("db.sqlite")).touch()
    corrupt_page(node, CHANGED)
    for _ in range(2):
        check_exit_keeps_files(node)
    assert total_in(node.in_data("db.sqlite")) == EXPECTED


@pytest.mark.exhaustive
def test_a_start_that_a_reader_has_stopped_succeeds_without_it(node):
    prepare(node.start(*FLAGS)).kill()
    corrupt_page(node, UNCHANGED)
    with other_reader(node):
        check_exit_keeps_files(node)
    assert node.start().query(TOTAL) == [EXPECTED]


@pytest.mark.exhaustive
def test_without_space_for_both_files_the_snapshot_is_checked_first(node, disk):  # noqa: F811
    prepare(node.start(*FLAGS)).kill()
    assert total_in(node.in_data("db.sqlite")) == EXPECTED
    corrupt_page(node, UNCHANGED)
    node.environment = disk.env()
    disk.fail("write", "ENOSPC", "db.sqlite-rebuild")
    check_exit_keeps_files(node)


@pytest.mark.exhaustive
def test_a_rebuild_reads_the_snapshot_once(node):
    """Only one row is replayed: the checkpoints of a longer replay would add reads that depend on timing."""
    fill(node.start(*FLAGS))
    snapshot(ready_to_checkpoint(node))
    node.execute("UPDATE t SET n = 1 WHERE rowid = 1")
    assert total_in(node.kill().in_data("db.sqlite")) == [ROWS, 1]
    node.start()
    assert "node restored in" in node.log() and io_bytes(node)["rchar"] < 1.5 * ROWS * PAGE + log_bytes(node)
    assert node.query(TOTAL) == [[ROWS, 1]] and node.one("PRAGMA integrity_check") == "ok" and "corrupt" not in node.log()


def log_bytes(node):
    return sum(path.stat().st_size for path in Path(node.in_data("wal")).glob("*.seg"))


@pytest.mark.exhaustive
@pytest.mark.soak("page")
@pytest.mark.parametrize("pattern, at, kept", [("base-*.sqlite", (CHANGED - 1) * PAGE, "db.sqlite-kept"), ("manifest", 30, "db.sqlite-found")],
                         ids=["page", "manifest"])
def test_a_member_keeps_its_file_while_it_waits_for_a_leader(cluster, pattern, at, kept):
    cluster.start(3, *FLAGS)
    member = prepare(cluster.leader(), cluster.follower())
    others = [node for node in cluster.nodes if node is not member]
    cluster.kill()
    assert total_in(member.in_data("db.sqlite")) == EXPECTED
    corrupt(member, pattern, at)
    for _ in range(2):
        member.launch().wait_log("mux serving")
        member.kill()
        assert total_in(member.in_data(kept)) == EXPECTED
    for node in member, *others:
        node.launch()
    member.wait_ready().wait_rows(TOTAL, [EXPECTED])
    member.write("INSERT INTO filled VALUES(1)")
    wait_until(lambda: not os.path.exists(member.in_data("db.sqlite-kept")), "the removal of the kept file")


@pytest.mark.exhaustive
def test_a_sole_voter_computes_lost_checksums_again(node):
    prepare(node.start(*FLAGS)).kill()
    corrupt(node, "base-*.sums-*", 2000)
    assert node.start().query(TOTAL) == [EXPECTED]
    assert "unchecked" not in node.get("/status").json["store"]


@pytest.mark.exhaustive
def test_one_failed_read_is_no_corruption(node, disk):  # noqa: F811
    node.start(*FLAGS).execute("CREATE TABLE t(n)")
    for _ in range(2):
        node.execute("INSERT INTO t VALUES(1)")
        snapshot(node)
    os.unlink(node.kill().in_data("db.sqlite"))
    disk.fail("flaky", "EIO", "/snapshots/")
    assert node.start(env=disk.env()).query(TOTAL) == [[2, 2]]
    assert "corrupt" not in node.log().lower()


@pytest.mark.exhaustive
def test_a_load_whose_staged_file_is_corrupt_stays_in_the_database_file(node, disk, tmp_path):  # noqa: F811
    with contextlib.closing(sqlite3.connect(tmp_path / "new.db")) as db:
        db.executescript(f"CREATE TABLE t(n, v); INSERT INTO t SELECT 1, zeroblob(3500) FROM ({NUMBERS % ROWS})")
    node.start(*FLAGS, env=disk.env())
    disk.fail("write", "EIO", "/snapshots/")  # no snapshot takes the file over
    node.post("/db/load", (tmp_path / "new.db").read_bytes())
    node.wait_rows(TOTAL, [[ROWS, ROWS]])
    node.kill()
    disk.heal()
    with open(node.in_data("staged.sqlite"), "r+b") as file:
        os.pwrite(file.fileno(), b"corrupt", CHANGED * PAGE + 2000)
    node.launch().wait_log("could not apply entry")
    assert total_in(node.in_data("db.sqlite-found")) == [ROWS, ROWS]
    node.kill()


@pytest.mark.exhaustive
def test_a_passing_read_error_does_not_replace_the_secret(node, disk):  # noqa: F811
    secret = Path(node.start().in_data("cluster-secret"))
    wait_until(secret.exists, "the secret")
    node.kill()
    before = secret.read_bytes()
    disk.fail("read", "EIO", "cluster-secret")
    assert node.launch(env=disk.env()).wait_end() == 1 and "remove the file" in node.log()
    assert node.start().one("SELECT 1") == 1 and secret.read_bytes() == before


@pytest.mark.exhaustive
def test_voters_that_started_in_a_storage_outage_recover_by_themselves(cluster, disk):  # noqa: F811
    cluster.start(3).leader().execute("CREATE TABLE t(n)", "INSERT INTO t VALUES(7)")
    cluster.wait_same(TOTAL)
    for node in cluster.nodes:
        snapshot(node)
    cluster.kill()
    disk.fail("read", "EIO", "/snapshots/base")
    for node in cluster.nodes:
        node.launch(env=disk.env()).wait_log("cannot read its newest snapshot")
    disk.heal()
    for node in cluster.nodes:
        node.wait_ready().wait_rows(TOTAL, [[1, 7]])
