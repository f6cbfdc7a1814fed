"""After a crash, startup restores only the pages of db.sqlite that its page list names."""
import fcntl
import os
import random
import re
import shutil
import sqlite3
import struct
import subprocess
import threading
from pathlib import Path

import pytest
from conftest import wait_until
from large_data import NUMBERS, io_bytes, snapshot

FLAGS = "-on-disk", "-disk-check-int", "0"
TOTAL = "SELECT count(*), sum(n) FROM t"
RESTORED = re.compile(r"restored (\d+) of the database file's")
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


def fill(node, *flags):
    node.start(*FLAGS, *flags).execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, randomblob(3000) FROM ({NUMBERS % 3000})")
    snapshot(node)
    return node


def crash_in_a_snapshot(node):
    """Leaves the files as a kill does after the checkpoint and before the snapshot's commit."""
    database, store = Path(node.in_data("db.sqlite")), Path(node.in_data("snapshots"))
    node.restart().execute("UPDATE t SET n = 1 WHERE rowid % 100 = 0")
    changed_ns = database.stat().st_mtime_ns
    (store / "manifest").rename(store / "saved")
    (store / "manifest").mkdir()  # which the commit cannot replace
    wait_until(lambda: node.post("/snapshot").status == 500 and database.stat().st_mtime_ns != changed_ns, "the checkpoint")
    node.kill()
    (store / "manifest").rmdir()
    (store / "saved").rename(store / "manifest")


def check(node):
    assert node.query(TOTAL) == [[3000, 30]] and node.one("PRAGMA integrity_check") == "ok" and "damaged" not in node.log()


def test_a_kill_in_a_snapshot_costs_only_the_changed_pages(node):
    crash_in_a_snapshot(fill(node))
    check(node.start())
    assert 30 <= int(RESTORED.search(node.log())[1]) < 40
    assert io_bytes(node)["wchar"] < os.path.getsize(node.in_data("db.sqlite")) / 4


@pytest.mark.parametrize("mishap", ["no list", "another program", "another file"])
def test_the_file_is_rebuilt_where_the_list_cannot_cover_it(node, mishap):
    crash_in_a_snapshot(fill(node))
    path = node.in_data("db.sqlite")
    if mishap == "no list":
        os.unlink(path + "-dirty")
    elif mishap == "another program":
        db = sqlite3.connect(path, isolation_level=None)
        db.execute("UPDATE t SET n = 5 WHERE rowid = 1234")
        db.close()
    else:
        os.replace(shutil.copy(path, path + ".copy"), path)
    check(node.start())
    assert "full restore needed" in node.log() and not RESTORED.search(node.log())


@pytest.mark.exhaustive
def test_a_list_that_survives_a_rollback_is_ignored(node, previous_release):
    current, path = node.program, Path(fill(node).in_data("db.sqlite"))
    node.stop().program = previous_release
    node.start().execute("UPDATE t SET n = 1 WHERE rowid % 100 = 0")
    assert "skipping restore" in node.log() and Path(f"{path}-dirty").exists()
    node.kill().program = current
    with open(path, "r+b") as file:  # as its checkpoint would
        os.pwrite(file.fileno(), bytes(4096), 1001 * 4096)
    check(node.start())
    assert "full restore needed" in node.log()


@pytest.fixture
def loop_disk(directory):
    """An ext4 file system, and a function that mounts it again."""
    image, top = Path(directory, "disk.img"), Path(directory, "disk")
    top.mkdir()
    with open(image, "wb") as file:
        file.truncate(2 << 30)
    mount = ["mount", "-o", "loop", image, top]
    if not shutil.which("mkfs.ext4") or any(subprocess.run(words, capture_output=True, check=False).returncode
                                            for words in (["mkfs.ext4", "-q", image], mount)):
        pytest.skip("needs root, mkfs.ext4 and a loop device")

    def remount():
        subprocess.run(["umount", top], check=True)
        subprocess.run(mount, check=True)

    yield top, remount
    subprocess.run(["umount", "--lazy", top], check=False)


def cut_power(top):
    fd = os.open(top, os.O_RDONLY)
    fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
    os.close(fd)


@pytest.mark.soak
def test_power_cuts_leave_a_file_that_equals_its_snapshot(loop_disk, node):
    """A whole read compares each page that the replay has not changed with the snapshot's checksum."""
    seed = int(os.environ.get("SEED") or random.randrange(1 << 30))
    print(f"SEED={seed}")
    choose, (top, remount), acknowledged, n_repairs = random.Random(seed), loop_disk, [], 0
    node.data, node.syncs = str(top / "data"), True
    fill(node, "-raft-snap", "20", "-raft-snap-int", "30ms").execute("CREATE TABLE log(id)")

    def write():
        try:
            while True:
                name = os.urandom(8).hex()
                node.execute("UPDATE t SET n = n + 1 WHERE rowid = (SELECT abs(random()) % 3000)", f"INSERT INTO log VALUES('{name}')")
                acknowledged.append(name)
        except (AssertionError, OSError, ValueError):
            pass

    rounds = int(os.environ.get("ROUNDS", "8"))
    for _ in range(rounds):
        goal, writer = len(acknowledged) + choose.randrange(1, 120), threading.Thread(target=write)
        writer.start()
        wait_until(lambda goal=goal: len(acknowledged) >= goal, "writes", pause=0.001)
        cut_power(top)
        node.process.kill()
        node.process.wait()
        writer.join()
        remount()
        node.start()
        n_repairs += bool(RESTORED.search(node.log()))
        assert node.one("PRAGMA integrity_check") == "ok" and "damaged disk" not in node.log()
        assert set(acknowledged) <= {name for name, in node.query("SELECT id FROM log")}
    print(f"{n_repairs} of {rounds} starts used the page list")
    assert n_repairs >= rounds / 2
