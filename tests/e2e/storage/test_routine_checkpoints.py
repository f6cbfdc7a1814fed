"""With -on-disk, checkpoints between snapshots change db.sqlite, and the page list leads back to the snapshot."""
import base64
import contextlib
import http.client
import os
import random
import shutil
import sqlite3
import threading
from pathlib import Path

import pytest
from conftest import RQLITED, wait_until
from large_data import NUMBERS, ready_to_checkpoint, snapshot
from test_disk_faults import disk, library  # noqa: F401 (fixtures)
from test_old_build import add
from test_page_list import PAGE, RESTORED, snapshot_image
from volumes import volume  # noqa: F401 (a fixture)

ROWS, STEP = 3000, 250  # rows of one page each; rows per write
FLAGS = "-on-disk", "-raft-snap-int", "1h", "-disk-check-int", "0", "-changes-max-size=0"
TOTAL = "SELECT sum(n) FROM t"


class Writer:
    def __init__(self, node):
        self.node, self.total = node, 0
        self.file = Path(node.in_data("db.sqlite"))
        node.execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, zeroblob(3000) FROM ({NUMBERS % ROWS})")
        node.wait_rows("SELECT count(*) FROM t", [[ROWS]])
        snapshot(ready_to_checkpoint(node))
        ready_to_checkpoint(node)

    def write(self, times=1):
        for _ in range(times):
            first = self.total % ROWS
            results = self.node.execute(f"UPDATE t SET n = n + 1 WHERE rowid > {first} AND rowid <= {first + STEP}")
            assert results, self.node.last_response
            self.total += STEP

    def write_until_checkpoint(self):
        """A node that is paused in a checkpoint takes its disk for slow, and makes the next only after a snapshot."""
        def attempt():
            ready_to_checkpoint(self.node)
            for _ in range(40):
                self.write()
                if os.path.getsize(f"{self.file}-dirty") > 4 * 1000:
                    return True
            snapshot(self.node)
            return False

        wait_until(attempt, "a routine checkpoint")

    def check(self):
        assert self.node.one(TOTAL) == self.total and self.node.one("PRAGMA integrity_check") == "ok"
        assert "corrupt" not in self.node.log()


def counter(node, name):
    return node.get("/debug/vars").json["store"][name]


def test_a_kill_between_checkpoints_restores_only_the_listed_pages(node):
    writer = Writer(node.start(*FLAGS))
    writer.write_until_checkpoint()
    writer.check()  # the checkpoint has changed the wal-index, which is no corruption
    assert writer.file.read_bytes() != snapshot_image(node)
    writer.write()
    node.kill().start()
    assert 1000 <= int(RESTORED.search(node.log())[1]) <= ROWS + 1
    writer.check()


def test_small_writes_are_checkpointed_long_before_a_thousand_frames(node):
    writer = Writer(node.start(*FLAGS))

    def attempt():
        """A node that is paused in a checkpoint takes its disk for slow, until the next snapshot."""
        snapshot(ready_to_checkpoint(node))
        before = ready_to_checkpoint(node).get("/debug/vars").json["db"]["checkpoints"]
        for rowid in range(1, 101):  # one frame each
            node.execute(f"UPDATE t SET n = n + 1 WHERE rowid = {rowid}")
            writer.total += 1
        return node.get("/debug/vars").json["db"]["checkpoints"] - before == 1

    assert any(attempt() for _ in range(5))
    assert writer.file.read_bytes() != snapshot_image(node)
    node.kill().start()
    assert 64 <= int(RESTORED.search(node.log())[1]) <= 101
    writer.check()


@pytest.mark.exhaustive
def test_snapshots_count_the_frames_of_routine_checkpoints_and_keep_the_wal_file(node, directory):
    if shutil.disk_usage(directory).free < 2 << 30:
        pytest.skip("needs 2 GiB of free disk space")
    writer = Writer(node.start(*FLAGS))
    wal, writes = Path(f"{writer.file}-wal"), (64 << 20) // (STEP * (PAGE + 24))
    writer.write(writes - 2)
    assert counter(node, "num_wal_snapshots") == 0
    writer.write(3)
    wait_until(lambda: counter(node, "num_wal_snapshots") == 1, "a snapshot after 64 MiB")
    assert wal.stat().st_size > STEP * PAGE
    with contextlib.closing(sqlite3.connect(f"file:{writer.file}?mode=ro", uri=True)) as reader:
        assert reader.execute(TOTAL).fetchone() == (writer.total,)
    writer.write()
    node.kill()
    with contextlib.closing(sqlite3.connect(f"file:{writer.file}?mode=ro", uri=True)) as reader:
        assert reader.execute(TOTAL).fetchone() == (writer.total,)  # its recovery ignores the older frames
    node.start()
    writer.check()
    writer.write_until_checkpoint()
    snapshot(node)
    assert wal.stat().st_size == 0


@pytest.mark.soak
@pytest.mark.parametrize("volume", [600], indirect=True)
def test_an_automatic_snapshot_frees_the_wal_file_on_a_small_disk(node, volume):  # noqa: F811
    """The changes must stay below a third of the free space, or that limit causes the snapshot first."""
    writer = Writer(node.start(*FLAGS))
    writer.write((64 << 20) // (STEP * (PAGE + 24)) + 1)
    wait_until(lambda: counter(node, "num_wal_snapshots") == 1, "a snapshot after 64 MiB")
    assert os.path.getsize(f"{writer.file}-wal") < 1000 * PAGE
    writer.check()


@pytest.mark.soak
def test_another_program_reads_consistent_rows_across_checkpoints(node):
    writer = Writer(node.start(*FLAGS))
    with contextlib.closing(sqlite3.connect(f"file:{writer.file}?mode=ro", uri=True, isolation_level=None)) as reader:
        for _ in range(3):
            writer.write_until_checkpoint()
            reader.executescript("BEGIN; SELECT 1 FROM t LIMIT 1")
            seen = writer.total
            writer.write(10)
            assert reader.execute(TOTAL).fetchone() == (seen,)
            reader.execute("COMMIT")
            for _ in range(10):
                writer.write()
                assert reader.execute(TOTAL).fetchone() == (writer.total,)
            snapshot(node)
        writer.write_until_checkpoint()
        node.kill().start()
        assert RESTORED.search(node.log())
        assert reader.execute(TOTAL).fetchone() == (writer.total,)
        assert reader.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    writer.check()


@pytest.mark.soak
@pytest.mark.exhaustive("sync-EIO")
@pytest.mark.parametrize("operation, code", [("write", "ENOSPC"), ("sync", "EIO")])
def test_no_routine_checkpoint_follows_a_failure_of_the_page_list(node, disk, operation, code):  # noqa: F811
    writer = Writer(node.start(*FLAGS, env=disk.env()))
    disk.fail(operation, code, "-dirty")
    writer.write(12)
    assert not Path(f"{writer.file}-dirty").exists() and writer.file.read_bytes() == snapshot_image(node)
    node.kill().start()
    writer.check()


@pytest.mark.exhaustive
def test_a_corrupt_snapshot_leaves_a_sole_voter_its_file(node):
    node.start(*FLAGS).execute("CREATE TABLE other(v)")
    for _ in range(20):  # more than a segment, or the node would rebuild from its log
        node.execute(["DELETE FROM other WHERE v = ?", base64.b85encode(os.urandom(1 << 20)).decode()])
    writer = Writer(node)
    writer.write()
    assert node.post("/snapshot?trailing_logs=1").status == 200
    wait_until(lambda: node.post("/reap").status == 200, "a single snapshot file")
    writer.write_until_checkpoint()
    writer.write()
    node.kill()
    with next(Path(node.in_data("snapshots")).glob("base-*.sqlite")).open("r+b") as base:
        for page in range(10, ROWS):
            os.pwrite(base.fileno(), b"corrupt", page * PAGE + 100)
    node.launch()
    assert node.wait_end() != 0
    with contextlib.closing(sqlite3.connect(writer.file)) as salvage:
        assert salvage.execute(TOTAL).fetchone() == (writer.total,)
        assert salvage.execute("PRAGMA integrity_check").fetchone() == ("ok",)


@pytest.mark.exhaustive
def test_the_previous_release_opens_a_directory_that_was_killed_between_checkpoints(cluster, previous_release):
    old = add(cluster, previous_release, *FLAGS)  # it keeps the entries at its state machine version
    node = add(cluster, RQLITED, *FLAGS, via=old)
    writer = Writer(node)
    writer.write_until_checkpoint()
    writer.write()
    node.kill().program = previous_release
    node.start().wait_rows(TOTAL, [[writer.total]])
    assert int(RESTORED.search(node.log())[1]) >= 1000
    assert node.one("PRAGMA integrity_check", params="?level=none") == "ok" and "corrupt" not in node.log()


@pytest.mark.soak
def test_a_power_cut_between_checkpoints_loses_nothing(node, volume):  # noqa: F811
    seed = int(os.environ.get("SEED") or random.randrange(1 << 30))
    print(f"SEED={seed}")
    choose, writer, restored = random.Random(seed), Writer(node.start(*FLAGS)), []

    def write():
        with contextlib.suppress(AssertionError, OSError, ValueError, http.client.HTTPException):
            writer.write(40)

    for _ in range(int(os.environ.get("ROUNDS", "8"))):
        snapshot(ready_to_checkpoint(node))
        writer.write_until_checkpoint()
        with writer.file.open("rb") as file:
            os.fdatasync(file.fileno())  # so that the disk has pages from after the snapshot
        goal, thread = writer.total + choose.randrange(30) * STEP, threading.Thread(target=write)
        thread.start()
        wait_until(lambda goal=goal: writer.total >= goal, "writes", pause=0.001)
        volume.cut_off_and_attach()
        thread.join()
        node.start()
        restored += RESTORED.findall(node.log())
        assert node.one(TOTAL) - writer.total in (0, STEP)
        writer.total = node.one(TOTAL)
        writer.check()
    print("pages restored:", *restored)
    assert restored
