"""Work that must not run on a thread that serves requests. The tests count bytes and system calls per thread."""
import contextlib
import os
import re
import resource
import shutil
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest
from conftest import wait_until
from large_data import NUMBERS, io_bytes, ready_to_checkpoint, snapshot
from test_disk_faults import disk, library  # noqa: F401 (fixtures)
from test_full_disks import Filler, small_disk  # noqa: F401 (a fixture)

PAGE = 4096
ROWS = 4000  # of one page each
NO_TIMERS = "-raft-snap-int", "1h", "-disk-check-int", "0", "-changes-max-size=0"
TOTAL = "SELECT count(*), sum(n) FROM t"


def fill(node, rows=ROWS):
    node.execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, zeroblob(3000) FROM ({NUMBERS % rows})")
    snapshot(ready_to_checkpoint(node))
    return ready_to_checkpoint(node)


def change(pages):
    return f"UPDATE t SET n = n + 1 WHERE rowid <= {pages}"


def deltas(node):
    return list(Path(node.in_data("snapshots")).glob("*.delta"))


def test_a_transaction_that_touches_many_pages_writes_no_journal_file(node):
    fill(node.start(*NO_TIMERS), 500)
    before = io_bytes(node)["wchar"]
    for _ in range(5):
        node.execute(*(f"UPDATE t SET n = n + 1 WHERE rowid = {row}" for row in range(1, 101)), "UPDATE t SET n = n + 1", params="?transaction")
    assert io_bytes(node)["wchar"] - before < 100 * PAGE
    assert node.query(TOTAL) == [[500, 3000]]


@pytest.mark.quick
@pytest.mark.parametrize("pages", [200, 1500], ids=["buffer", "buffer-and-file"])
def test_nested_rollbacks_restore_the_journaled_pages(node, pages):
    node.start(*NO_TIMERS).execute("CREATE TABLE t(n UNIQUE, v)", f"INSERT INTO t SELECT i, printf('%3000d', i) FROM ({NUMBERS % pages})")
    rewrite = "UPDATE {} SET v = printf('%3000d', {})"
    fails = f"UPDATE t SET v = zeroblob(3000), n = iif(n = {pages}, -1, -n)"
    results = node.execute("BEGIN; " + "; ".join([
        "CREATE TEMP TABLE copy AS SELECT * FROM t",  # whose journal is open at the same time
        rewrite.format("t", "-n"), rewrite.format("copy", "-n"), "SAVEPOINT a", rewrite.format("t", 1), rewrite.format("copy", 2), "SAVEPOINT b",
        rewrite.format("t", 3), "ROLLBACK TO b", rewrite.format("t", 4), "ROLLBACK TO a", "COMMIT",
        "CREATE TABLE kept AS SELECT * FROM copy"]), fails, errors=True)
    assert [result.get("error") for result in results] == [None, "UNIQUE constraint failed: t.n"]
    for table in "t", "kept":
        assert node.one(f"SELECT count(*) FROM {table} WHERE v = printf('%3000d', -n)") == pages


@contextlib.contextmanager
def held_snapshot(node, disk):  # noqa: F811
    """The disk stalls the delta's first write."""
    disk.fail("write", "HANG", ".delta")
    with ThreadPoolExecutor() as pool:
        try:
            response = pool.submit(node.post, "/snapshot")
            wait_until(lambda: deltas(node), "the delta's file")
            yield
        finally:
            disk.heal()
        assert response.result().status == 200


@pytest.mark.soak("disk")
def test_writes_continue_while_a_large_delta_is_copied_and_stay_out_of_it(node, disk, mode):  # noqa: F811
    fill(node.start(*mode, *NO_TIMERS, env=disk.env())).execute(change(1500))
    with held_snapshot(node, disk):
        for _ in range(4):  # enough for checkpoints, which must not overwrite the snapshot's pages
            node.execute(change(1200))
        assert node.query(TOTAL, params="?level=linearizable") == [[ROWS, 6300]]
    assert node.get("/debug/vars").json["db"]["checkpoint_busy_errors"] == 0  # each would have waited
    assert 1500 * PAGE < deltas(node)[0].stat().st_size < 1600 * PAGE
    assert node.kill().start().query(TOTAL) == [[ROWS, 6300]]


def outrun_the_copy(node, disk):  # noqa: F811
    """Writes 80 MB to the WAL while the disk stalls a delta. None of the writes may fail."""
    fill(node, 3000).execute(change(1200))
    with ThreadPoolExecutor() as pool:
        with held_snapshot(node, disk):
            writes = pool.submit(lambda: [node.execute(change(1000)) for _ in range(20)])
            wait([writes], timeout=1)  # they cannot finish, and without backpressure they fail in that time
        writes.result()
    assert node.query(TOTAL) == [[3000, 21200]] and not node.has_rebuilt()
    assert node.kill().start().query(TOTAL) == [[3000, 21200]]


@pytest.mark.soak
def test_writes_wait_for_a_delta_before_the_wal_fills_its_disk(make_node, small_disk, disk):  # noqa: F811
    path = small_disk(make_node("2")).in_data("db.sqlite")
    outrun_the_copy(make_node().start("-on-disk-path", path, *NO_TIMERS, env=disk.env()), disk)


@pytest.mark.soak
def test_writes_wait_for_a_delta_before_the_wal_exceeds_the_file_size_limit(node, disk):  # noqa: F811
    prepare = node.prepare
    node.prepare = lambda: (prepare(), resource.setrlimit(resource.RLIMIT_FSIZE, (40 << 20, 40 << 20)))
    outrun_the_copy(node.start("-on-disk", *NO_TIMERS, env=disk.env()), disk)


@pytest.mark.exhaustive
def test_a_stop_during_the_copy_of_a_delta_loses_nothing(node, disk, mode):  # noqa: F811
    fill(node.start(*mode, *NO_TIMERS, env=disk.env())).execute(change(1500))
    disk.fail("write", "HANG", ".delta")
    with ThreadPoolExecutor() as pool:
        pool.submit(node.post, "/snapshot")
        wait_until(lambda: deltas(node), "the delta's file")
        node.execute(change(10))
        node.process.terminate()
        node.wait_log("received signal")
        disk.heal()
    assert node.wait_end() == 0
    assert node.start().query(TOTAL) == [[ROWS, 1510]]


@pytest.mark.exhaustive
def test_the_pages_of_a_delta_that_found_no_space_are_in_the_next_one(node, disk, mode):  # noqa: F811
    fill(node.start(*mode, *NO_TIMERS, env=disk.env())).execute(change(1500))
    disk.fail("write", "ENOSPC", ".delta")
    assert node.post("/snapshot").status == 507 and not deltas(node)
    disk.heal()
    node.write(f"UPDATE t SET n = 7 WHERE rowid = {ROWS}")
    snapshot(node)
    assert node.kill().start("-on-disk=false").query(TOTAL) == [[ROWS, 1507]]


@pytest.mark.exhaustive
def test_a_large_delta_is_taken_on_a_full_disk(make_node, small_disk, mode):  # noqa: F811
    node = fill(small_disk(make_node()).start(*mode, *NO_TIMERS), 3000)
    node.execute(change(1100))
    wait_until(lambda: os.path.exists(node.in_data("reserve")) and os.path.getsize(node.in_data("reserve")) > 1100 * PAGE, "the reserve")
    Filler(node).fill()
    wait_until(lambda: node.post("/snapshot").status == 200, "a snapshot")
    Filler(node).remove()
    assert node.kill().start().query(TOTAL) == [[3000, 1100]] and node.one("PRAGMA integrity_check") == "ok"


@pytest.mark.exhaustive
def test_the_file_of_a_backup_is_freed_by_a_thread_of_its_own(node, directory):
    if not shutil.which("strace") or shutil.disk_usage(directory).free < 2 << 30:
        pytest.skip("needs strace and 2 GiB of free disk space")
    fill(node.start(*NO_TIMERS))
    trace = Path(directory, "trace")
    with subprocess.Popen(["strace", "-fy", "-e", "trace=close", "-o", trace, "-p", str(node.process.pid)], stderr=subprocess.PIPE, text=True) as strace:
        try:
            if "attached" not in strace.stderr.readline():
                pytest.skip("tracing is not allowed here")
            serving = set(os.listdir(f"/proc/{node.process.pid}/task"))
            with contextlib.closing(sqlite3.connect(":memory:")) as copy:
                backup = bytearray(node.get("/db/backup?vacuum").body)
                backup[18:20] = b"\1\1"  # not in WAL mode
                copy.deserialize(backup)
                assert copy.execute(TOTAL).fetchall() == [(ROWS, 0)]
            closer = wait_until(lambda: re.search(r"^(\d+) +close\(\d+<[^>]*/scratch/backup[^>]*deleted", trace.read_text().replace(">(", " ("), re.MULTILINE), "the close")
            assert closer[1] not in serving
        finally:
            strace.terminate()
