"""After a crash, startup restores only the pages of db.sqlite that its page list names."""
import contextlib
import http.client
import os
import random
import re
import shutil
import sqlite3
import struct
import threading
from pathlib import Path

import pytest
from conftest import wait_until
from large_data import NUMBERS, io_bytes, ready_to_checkpoint, snapshot
from version21 import crash_in_a_snapshot
from volumes import volume  # noqa: F401 (a fixture)

FLAGS = "-on-disk", "-disk-check-int", "0"
TOTAL = "SELECT count(*), sum(n) FROM t"
RESTORED = re.compile(r"restored (\d+) of the database file's")
PAGE = 4096


def fill(node):
    node.start(*FLAGS).execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, randomblob(3000) FROM ({NUMBERS % 3000})")
    snapshot(ready_to_checkpoint(node))
    return node


def check(node):
    assert node.query(TOTAL) == [[3000, 30]] and node.one("PRAGMA integrity_check") == "ok" and "corrupt" not in node.log()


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
def test_the_list_of_the_previous_release_is_used(node, previous_release):
    current, node.program = node.program, previous_release
    crash_in_a_snapshot(fill(node))
    node.program = current
    check(node.start())
    assert 30 <= int(RESTORED.search(node.log())[1]) < 40


def snapshot_image(node):
    """The newest snapshot's pages, from its base and its deltas."""
    store = Path(node.in_data("snapshots"))
    image = bytearray(next(store.glob("base-*.sqlite")).read_bytes())
    for path in sorted(store.glob("*.delta"), key=lambda path: int(path.name.split("-")[1])):
        delta = path.read_bytes()
        size, count = struct.unpack_from("<II", delta, 16)
        image = image[:size * PAGE].ljust(size * PAGE, b"\0")
        for position, page in enumerate(struct.unpack_from(f"<{count}I", delta, (count + 1) * PAGE), 1):
            image[(page - 1) * PAGE:page * PAGE] = delta[position * PAGE:(position + 1) * PAGE]
    return image


@pytest.mark.soak
def test_after_each_power_cut_the_file_equals_its_snapshot(node, volume):  # noqa: F811 (a fixture)
    seed = int(os.environ.get("SEED") or random.randrange(1 << 30))
    print(f"SEED={seed}")
    choose, acknowledged, restored = random.Random(seed), [], []
    fill(node).execute("CREATE TABLE log(id)")

    def write():
        with contextlib.suppress(AssertionError, OSError, ValueError, http.client.HTTPException):
            while True:
                name = os.urandom(8).hex()
                assert node.execute("UPDATE t SET n = n + 1 WHERE rowid = (SELECT abs(random()) % 3000)", f"INSERT INTO log VALUES('{name}')")
                acknowledged.append(name)

    rounds = int(os.environ.get("ROUNDS", "8"))
    for _ in range(rounds):
        node.kill().start(*FLAGS, "-raft-snap", "10", "-raft-snap-int", "10ms")
        goal, writer = len(acknowledged) + choose.randrange(1, 200), threading.Thread(target=write)
        writer.start()
        wait_until(lambda goal=goal: len(acknowledged) >= goal, "writes", pause=0.001)
        volume.cut_off_and_attach()
        writer.join()
        node.start(*FLAGS)  # which takes no snapshot, so the replay stays in SQLite's WAL
        restored += RESTORED.findall(node.log())
        assert Path(node.in_data("db.sqlite")).read_bytes() == snapshot_image(node)
        assert set(acknowledged) <= {name for name, in node.query("SELECT id FROM log")}
    print("pages restored:", *restored)
    assert len(restored) >= rounds / 2
