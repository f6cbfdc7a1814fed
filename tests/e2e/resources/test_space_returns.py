"""Space that a node no longer needs returns without a request, and no write is refused for space that it could free."""
import base64
import concurrent.futures
import contextlib
import os
import resource
import sqlite3
import subprocess
import threading
from pathlib import Path

import pytest
from conftest import SANITIZED, Cluster, wait_until
from large_data import NUMBERS, ready_to_checkpoint, snapshot
from other_reader import other_reader
from test_full_disks import small_disk  # noqa: F401 (a fixture)

MB = 1 << 20
FLAGS = "-on-disk", "-raft-snap-int", "1h"
UPDATE = "UPDATE t SET n = n + 1 WHERE rowid <= 250"  # 1 MB of WAL
ENDLESS = "SELECT a.n FROM t a, t b, t c, t d WHERE a.n + b.n + c.n + d.n < 0"


def fill(node, rows=500):
    node.execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, zeroblob(3500) FROM ({NUMBERS % rows})")
    return node


def error_of(node, sql=UPDATE):
    response = node.post("/db/execute", [sql]).json
    return response.get("error") or response["results"][0].get("error")


def write_until_refused(node, sql=UPDATE):
    return next(filter(None, (error_of(node, sql) for _ in range(500))))


def wal_bytes(node):
    return os.path.getsize(node.in_data("db.sqlite-wal"))


def is_full(node):
    return "\nrqlite_store_full 1\n" in node.get("/metrics").text


def free_bytes(node):
    disk = os.statvfs(node.data)
    return disk.f_bavail * disk.f_frsize


def leave_free(node, size):
    with open(node.in_data("another program's"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, free_bytes(node) - size)


@contextlib.contextmanager
def endless_read(node):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        read = pool.submit(node.post, "/db/query?level=none", [ENDLESS])
        wait_until(lambda: ENDLESS[:20] in node.get("/db/activity").text, "the read")
        try:
            yield read
        finally:
            if not read.done():
                node.kill()


@pytest.mark.soak("inserts")
@pytest.mark.parametrize("sql", [UPDATE, f"INSERT INTO t SELECT 0, zeroblob(3500) FROM ({NUMBERS % 250})"], ids=["updates", "inserts"])
def test_the_wal_is_emptied_once_another_programs_reader_has_gone(node, small_disk, sql):  # noqa: F811
    fill(small_disk(node).start(*FLAGS))
    with other_reader(node) as reader:
        assert write_until_refused(node, sql).startswith("disk full")
        wait_until(lambda: "a reader in another program keeps" in (error_of(node, sql) or ""), "the cause")
        node.wait_log(f"a reader in another program (process {reader.pid}) keeps")
        node.post("/snapshot")  # refused if the checkpoint would no longer fit
    wait_until(lambda: wal_bytes(node) == 0, "an empty WAL")
    wait_until(lambda: not is_full(node), "free space")
    node.execute(UPDATE)
    assert node.one("PRAGMA integrity_check") == "ok"


@pytest.mark.exhaustive
def test_the_nodes_own_read_ends_before_a_write_is_refused(node, small_disk):  # noqa: F811
    fill(small_disk(node).start(*FLAGS))
    with endless_read(node) as read:
        assert not any(error_of(node) for _ in range(100))
        assert "interrupted" in read.result().text
    assert node.one("SELECT max(n) FROM t") == 100


@pytest.mark.exhaustive
def test_a_write_waits_for_the_wal_when_another_program_fills_the_disk(node, small_disk):  # noqa: F811
    fill(small_disk(node).start(*FLAGS))
    with endless_read(node) as read:
        assert not any(error_of(node) for _ in range(20))
        leave_free(node, 4 * MB)
        assert not any(error_of(node) for _ in range(10))
        assert "interrupted" in read.result().text


@pytest.mark.exhaustive
def test_a_read_goes_on_if_its_end_would_not_admit_writes(node, small_disk):  # noqa: F811
    fill(small_disk(node).start(*FLAGS))
    snapshot(ready_to_checkpoint(node))
    with endless_read(node) as read:
        node.execute("UPDATE t SET n = 1 WHERE rowid = 1")
        leave_free(node, 2 * MB)
        wait_until(lambda: is_full(node), "a full disk")
        blocked = blocked_checkpoints(node)
        wait_until(lambda: blocked_checkpoints(node) > blocked + 2, "three attempts")
        assert "WAL" not in error_of(node) and not read.done()


def blocked_checkpoints(node):
    return node.get("/debug/vars").json["db"]["checkpoint_busy_errors"]


@pytest.mark.exhaustive
def test_writes_continue_beside_overlapping_readers(node, small_disk):  # noqa: F811
    fill(small_disk(node).start(*FLAGS))
    done = threading.Event()

    def read():
        """Each transaction begins before the previous one ends."""
        dbs = [sqlite3.connect(f"file:{node.in_data('db.sqlite')}?mode=ro", uri=True, isolation_level=None, timeout=30) for _ in range(2)]
        while not done.wait(0.05):
            dbs.reverse()
            dbs[0].execute("BEGIN").execute("SELECT count(*) FROM t").fetchall()
            dbs[1].rollback()
        for db in dbs:
            db.close()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        readers = pool.submit(read)
        try:
            for _ in range(150):
                wait_until(lambda: not error_of(node), "a write")  # the readers' thread may be paused
        finally:
            done.set()
        readers.result()
    assert node.one("SELECT max(n) FROM t") == 150


@pytest.mark.exhaustive
def test_the_error_names_a_follower_whose_reader_holds_the_space(make_node, small_disk):  # noqa: F811
    cluster = Cluster(make_node)
    leader = cluster.add(*FLAGS)
    follower = small_disk(make_node("2")).start(*FLAGS, "-join", f"127.0.0.1:{leader.raft}")
    cluster.nodes.append(follower)
    cluster.wait_voters(2)
    fill(leader)
    follower.wait_rows("SELECT count(*) FROM t", [[500]])

    def names_the_reader():
        return "a reader keeps SQLite's WAL from being emptied on node 2" in (error_of(leader) or "")

    with other_reader(follower):
        wait_until(names_the_reader, "the cause", pause=0.01)
    wait_until(lambda: wal_bytes(follower) == 0, "an empty WAL")
    wait_until(lambda: not error_of(leader), "a write")


@pytest.mark.exhaustive
def test_a_follower_that_lags_for_want_of_space_resumes_after_its_reader(make_node, small_disk):  # noqa: F811
    leader = fill(Cluster(make_node).add(*FLAGS))
    follower = small_disk(make_node("2")).start(*FLAGS, "-raft-non-voter", "-join", f"127.0.0.1:{leader.raft}")
    follower.wait_rows("SELECT count(*) FROM t", [[500]])
    with other_reader(follower):
        wait_until(lambda: error_of(leader) or "nothing more is written to the database" in follower.log(), "a stopped write", pause=0)
        assert not any(error_of(leader) for _ in range(50))
    follower.wait_rows("SELECT sum(n) FROM t", leader.query("SELECT sum(n) FROM t"))
    follower.wait_ready()


@pytest.mark.exhaustive
def test_a_wal_file_that_was_kept_for_reuse_is_truncated(node, small_disk):  # noqa: F811
    subprocess.run(["mount", "-o", "remount,size=1900M", small_disk(node).data], check=True)
    fill(node.start("-on-disk", "-raft-snap-int", "100ms"), 8000)
    snapshot(ready_to_checkpoint(node))

    def keeps_file():
        taken = node.get("/debug/vars").json["store"]["num_snapshots"]
        ready_to_checkpoint(node).execute("UPDATE t SET n = n + 1 WHERE rowid <= 3000")
        wait_until(lambda: node.get("/debug/vars").json["store"]["num_snapshots"] > taken, "an automatic snapshot")
        return wal_bytes(node) > 10 * MB

    wait_until(keeps_file, "a WAL file that is kept")
    used = 1900 * MB - free_bytes(node)
    subprocess.run(["mount", "-o", f"remount,size={used + 8 * MB}", node.data], check=True)
    wait_until(lambda: wal_bytes(node) == 0, "a truncated WAL")
    node.execute(UPDATE)


@pytest.mark.exhaustive
def test_an_idle_node_compacts_its_log_when_the_disk_fills(node, small_disk):  # noqa: F811
    subprocess.run(["mount", "-o", "remount,size=300M", small_disk(node).data], check=True)
    fill(node.start())
    for _ in range(30):
        node.execute(["SELECT length(?)", base64.b85encode(os.urandom(MB)).decode()])
    assert node.post("/snapshot?trailing_logs=1000").status == 200
    leave_free(node, 20 * MB)
    wait_until(lambda: free_bytes(node) > 38 * MB and not is_full(node), "free space")
    node.execute(UPDATE)


@pytest.mark.exhaustive
def test_an_idle_node_merges_its_snapshots_when_the_disk_fills(node, small_disk):  # noqa: F811
    fill(small_disk(node).start("-raft-snap-int", "1h"), 1500)
    for _ in range(3):
        node.execute("UPDATE t SET n = n + 1")
        snapshot(node)
    assert len(list(Path(node.in_data("snapshots")).glob("*.delta"))) == 2
    leave_free(node, 4 * MB)
    wait_until(lambda: free_bytes(node) > 10 * MB and not is_full(node), "free space")
    node.execute(UPDATE)


@pytest.mark.exhaustive
@pytest.mark.skipif(SANITIZED, reason="a sanitizer reserves memory for itself")
def test_a_read_ends_before_a_write_is_refused_for_memory(node):
    fill(node.start("-raft-snap-int", "1h"))
    with endless_read(node) as read:
        size = int(Path(f"/proc/{node.process.pid}/statm").read_text().split()[0]) * resource.getpagesize()
        resource.prlimit(node.process.pid, resource.RLIMIT_AS, (size + 250 * MB, resource.RLIM_INFINITY))
        assert not any(error_of(node) for _ in range(300))
        assert "interrupted" in read.result().text


@pytest.mark.exhaustive
def test_a_node_that_has_stopped_applying_refuses_a_snapshot_and_names_the_reader(cluster, small_disk):  # noqa: F811
    cluster.start(2, *FLAGS)
    leader, full = cluster.leader(), small_disk(cluster.make_node("3"))
    full.start(*FLAGS, "-join", f"{leader.host}:{leader.raft}")
    fill(leader)
    full.wait_rows("SELECT count(*) FROM t", [[500]])
    with other_reader(full):
        wait_until(lambda: leader.execute(UPDATE) and "nothing more is written to the database" in full.log(), "a full disk")
        response = full.post("/snapshot")
        assert response.status == 507 and "a reader in another program keeps" in response.text
        wait_until(lambda: leader.execute(UPDATE) and "to catch up; its disk is full" in leader.log(), "the leader's report")
