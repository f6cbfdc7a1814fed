"""Disks that are really full: nothing acknowledged is lost, deleting and a snapshot are the way out, and whoever waits
for room goes on by himself."""
import concurrent.futures
import contextlib
import os
import random
import shutil
import sqlite3
import subprocess

import pytest

from conftest import Cluster, wait_until
from test_disk_faults import disk, library  # noqa: F401 (fixtures)

SIZE = 80 << 20


@pytest.fixture
def small_disk():
    """A function that gives a node's data directory a disk of its own."""
    mounted = []

    def mount(node):
        os.makedirs(node.data)
        made = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%d" % SIZE, "tmpfs", node.data],
                              capture_output=True, check=False)
        if made.returncode:
            pytest.skip("mounting is not allowed here")
        mounted.append(node.data)
        return node

    yield mount
    for path in mounted:
        subprocess.run(["umount", "-l", path], check=True)


def text(size=100000):
    return random.randbytes(size // 2).hex()


def fill_by_writes(node, limit=3000, first=0):
    """Rows of 100 KB until one is refused; how many were acknowledged, and the refusal."""
    for n in range(first, limit):
        answer = node.post("/db/execute", [["INSERT INTO t VALUES (?, ?)", n, text()]]).json
        error = answer.get("error") or answer["results"][0].get("error")
        if error:
            return n, error
    raise AssertionError("every write was acknowledged")


class Filler:
    """A file of somebody else, which takes all that is left."""

    def __init__(self, node):
        self.path = os.path.join(node.data, "somebody's")

    def fill(self):
        with open(self.path, "ab", buffering=0) as f:
            for size in (1 << 20, 4096):
                try:
                    while f.write(b"x" * size) == size:
                        pass
                except OSError:
                    pass

    def remove(self):
        os.unlink(self.path)


def insert(node):
    return node.post("/db/execute", ["INSERT INTO t(b) VALUES (1)"]).json.get("error", "")


@pytest.mark.soak
def test_a4_a_disk_filled_by_writes_is_freed_by_deleting(make_node, small_disk):
    node = small_disk(make_node()).start()
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    n, error = fill_by_writes(node)
    assert error.startswith("disk full"), error
    assert n * 100000 > SIZE / 5, n
    assert node.one("SELECT count(*) FROM t") == n
    node.restart()
    assert node.one("SELECT count(*) FROM t") == n

    def is_full_after_refill():
        """The last snapshot has freed the log. After a refusal, the node can free more in the background."""
        assert fill_by_writes(node, first=node.one("SELECT count(*) FROM t"))[1].startswith("disk full")
        return "\nrqlite_store_full 1\n" in node.get("/metrics").text

    wait_until(is_full_after_refill, "the metric of a full disk")
    node.execute("DELETE FROM t WHERE n >= 10")
    node.execute("VACUUM")
    assert node.post("/snapshot").status in (200, 204)
    assert node.post("/reap").status == 200
    wait_until(lambda: insert(node) == "", "writes to be taken again")
    node.kill()
    node.start()
    assert node.one("SELECT count(*) FROM t WHERE n < 10") == 10


@pytest.mark.soak
@pytest.mark.exhaustive("disk")
def test_a4_a_disk_filled_by_others_leaves_room_for_deletes_and_a_snapshot(make_node, small_disk, mode):
    node = small_disk(make_node()).start(*mode, "-raft-snap", "0")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for n in range(20):
        node.execute(["INSERT INTO t VALUES (?, ?)", n, text()])
    node.execute("CREATE TABLE small (n INTEGER PRIMARY KEY, b)",
                 "INSERT INTO small WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 5000) "
                 "SELECT n, zeroblob(100) FROM c")
    others = Filler(node)
    others.fill()
    wait_until(lambda: insert(node).startswith("disk full"), "a refusal")
    assert "error" in node.post("/db/execute", ["DELETE FROM t WHERE n = 1; INSERT INTO t(b) VALUES (1)"]).json
    assert "error" not in node.post("/db/execute", ["/*+commit*/DELETE FROM t WHERE n = -1"]).text  # as queued transactions come
    assert "error" in node.post("/db/execute", ["/* DELETE ; */ INSERT INTO t(b) VALUES (1)"]).json
    node.execute("DELETE FROM small WHERE n % 3 = 0")  # changes every page
    for n in range(1, 20):  # each takes 100 KB of the log
        node.execute(["DELETE FROM t WHERE n = ? OR b = ?", n, text()])
    assert node.post("/snapshot").status in (200, 204)
    assert node.one("SELECT count(*) FROM t WHERE n < 20") == 1
    node.kill()
    node.start()
    assert node.one("SELECT count(*) FROM t WHERE n < 20") == 1
    others.remove()
    wait_until(lambda: insert(node) == "", "writes to be taken again")


@pytest.mark.soak
def test_a4_a_database_that_was_emptied_gives_its_room_back_to_a_full_disk(make_node, small_disk):
    node = small_disk(make_node()).start("-on-disk")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for n in range(120):
        node.execute(["INSERT INTO t VALUES (?, ?)", n, text()])
    assert node.post("/snapshot").status in (200, 204)
    wait_until(lambda: insert(node) == "" and os.stat(node.in_data("reserve")).st_size < 6 << 20, "the usual reserve")
    Filler(node).fill()
    wait_until(lambda: insert(node).startswith("disk full"), "a refusal")
    assert node.post("/db/execute", ["VACUUM"]).json["error"].startswith("disk full")
    node.execute("DELETE FROM t")

    def vacuum():
        """If the DELETE had to wait for space, that state can outlast its response."""
        response = node.post("/db/execute", ["VACUUM"]).text
        return "the leader's database waits for free space" not in response and response

    assert "error" not in wait_until(vacuum, "the database to stop waiting for space")
    assert node.post("/snapshot").status in (200, 204)
    wait_until(lambda: node.post("/reap") and insert(node) == "", "writes to be taken again")


@pytest.mark.soak
@pytest.mark.parametrize("voters", [1, 3])
def test_a4_a_vacuum_in_memory_whose_copy_would_not_fit_the_disks_stops_nobody(make_node, small_disk, voters):
    cluster = Cluster(make_node)
    for i in range(voters):
        node = cluster.make_node(str(i + 1))
        cluster.nodes.append(small_disk(node) if i > 0 or voters == 1 else node)
        node.start(*(["-join", "127.0.0.1:%d" % cluster[1].raft] if i else []))
    leader = cluster[1]
    leader.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for _ in range(10):
        leader.write("INSERT INTO t(b) WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 600) "
                     "SELECT zeroblob(3500) FROM c")
    cluster.wait_same("SELECT count(*) FROM t")
    for node in cluster.nodes[voters > 1:]:
        assert node.post("/snapshot").status in (200, 204)

    def is_known_to_be_scarce():
        for node in cluster.nodes[voters > 1:]:
            with open(Filler(node).path, "ab") as f:
                f.write(b"x" * max(0, shutil.disk_usage(node.data).free - (14 << 20)))
        return "is full" in leader.post("/db/execute", ["INSERT INTO t VALUES(NULL, zeroblob(7000000)), (1, 'is there')"]).text

    wait_until(is_known_to_be_scarce, "the leader to know")
    for sql in "VACUUM", "SELECT 1; /* %s */ vacuum main" % ("x" * 2000):
        assert "VACUUM needs twice the size" in leader.post("/db/execute", [sql]).text
    leader.execute("DELETE FROM t WHERE n > 10")
    wait_until(lambda: "error" not in leader.post("/db/execute", ["VACUUM"]).text, "a VACUUM that fits")
    assert cluster.wait_same("SELECT count(*) FROM t") == [[10]]


@pytest.mark.exhaustive
def test_a4_the_feed_gives_way_to_a_snapshot_when_the_reserve_is_gone(make_node, small_disk):
    node = small_disk(make_node()).start("-raft-snap", "0")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for n in range(20):
        node.execute(["INSERT INTO t VALUES (?, ?)", n, text()])
    assert node.post("/snapshot").status == 200
    node.execute(["UPDATE t SET b = ? WHERE n < 9", text()])  # more than the oldest file of the feed has
    os.truncate(node.in_data("reserve"), 0)
    node.freeze()  # a node that sees the disk fill takes a snapshot while that still fits
    Filler(node).fill()
    node.wake()
    answer = node.post("/snapshot")
    assert answer.status in (200, 204), answer
    node.wait_log("are given up: the disk is full")


@pytest.mark.exhaustive
def test_a4_a_snapshot_that_cannot_fit_says_so_and_is_not_tried_for_ever(make_node, small_disk):
    node = small_disk(make_node()).start("-raft-snap", "0", "-changes-max-size", "0")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for _ in range(12):
        wait_until(lambda: "error" not in node.post("/db/execute", [
            "INSERT INTO t(b) WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 3600) "
            "SELECT zeroblob(1000) FROM c"]).text, "room")
    assert node.post("/snapshot").status in (200, 204)
    node.post("/reap")
    node.execute("DELETE FROM t WHERE n % 4 = 0")  # changes every page
    answer = node.post("/snapshot")
    assert answer.status == 507 and "No space left" in answer.text, answer


@pytest.mark.exhaustive
def test_a4_the_log_takes_no_room_ahead_on_a_disk_that_is_nearly_full(make_node, small_disk):
    node = small_disk(make_node()).start("-raft-snap", "0")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    Filler(node).fill()
    wait_until(lambda: insert(node).startswith("disk full"), "a refusal")
    for n in range(40):  # each takes 50 KB of the log or more
        node.execute(["DELETE FROM t WHERE b = ?", text()])
        for name in os.listdir(node.in_data("wal")):
            with contextlib.suppress(FileNotFoundError):
                assert os.stat(node.in_data("wal/" + name)).st_size <= 1 << 20, name


@pytest.mark.soak
def test_a4_a_snapshot_larger_than_the_usual_reserve_has_room_on_a_full_disk(make_node, small_disk, mode):
    node = small_disk(make_node()).start(*mode, "-raft-snap", "0", "-raft-snap-wal-size", "0")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for n in range(100):
        node.execute(["INSERT INTO t VALUES (?, ?)", n, text()])
    reserve = node.in_data("reserve")
    wait_until(lambda: os.stat(reserve).st_size > 13 << 20, "a reserve for all of it and for the log")
    others = Filler(node)
    others.fill()
    wait_until(lambda: insert(node).startswith("disk full"), "a refusal")
    answer = node.post("/snapshot")
    assert answer.status in (200, 204), answer
    for n in range(60):  # each takes 100 KB of the log, which has been let go
        node.execute(["DELETE FROM t WHERE n = ? OR b = ?", n, text()])
    node.kill()
    node.start()
    assert node.one("SELECT count(*) FROM t WHERE n < 100") == 40  # and what was taken before the refusal
    others.remove()
    wait_until(lambda: insert(node) == "", "writes to be taken again")


@pytest.mark.soak
def test_a4_a_cluster_goes_on_with_one_full_follower_which_catches_up(make_node, small_disk):
    cluster = Cluster(make_node)
    full = None
    for i in range(3):
        node = cluster.make_node(str(i + 1))
        if i == 2:
            full = small_disk(node)
        cluster.nodes.append(node)
        node.start(*(["-join", "127.0.0.1:%d" % cluster[1].raft] if i else []))
    cluster.wait_voters(3)
    leader = cluster.leader()
    assert leader is not full
    leader.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    others = Filler(full)
    others.fill()
    for n in range(300):  # more than the reserve and what the log had
        leader.execute(["INSERT INTO t VALUES (?, ?)", n, text()])
        others.fill()
    full.wait_log("nothing more is written until there is free space")
    leader.execute("DELETE FROM t WHERE n >= 100")
    assert leader.one("SELECT count(*) FROM t") == 100
    assert full.alive() and full.get("/readyz").status == 503
    others.remove()
    full.wait_ready()
    cluster.wait_same("SELECT n, length(b) FROM t ORDER BY n")
    full.restart()
    cluster.wait_same("SELECT n, length(b) FROM t ORDER BY n")


def database_file(directory, megabytes):
    path = os.path.join(directory, "file.sqlite")
    db = sqlite3.connect(path)
    db.executescript("CREATE TABLE IF NOT EXISTS t (n INTEGER PRIMARY KEY, b); DELETE FROM t;"
                     "INSERT INTO t(b) VALUES (randomblob(%d)); VACUUM" % (megabytes << 20))
    db.close()
    with open(path, "rb") as f:
        return f.read()


@pytest.mark.soak
def test_a4_a_load_for_which_a_majority_has_no_room_is_not_begun(cluster, small_disk, directory):
    leader = cluster.add()
    for name in "23":
        cluster.nodes.append(small_disk(cluster.make_node(name)).start("-join", "127.0.0.1:%d" % leader.raft))
    cluster.wait_voters(3)
    leader = cluster.leader()
    leader.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    cluster.wait_same("SELECT count(*) FROM t")
    answer = leader.post("/db/load", database_file(directory, 45))
    assert answer.status != 200 and "disk full" in answer.text, answer
    assert insert(leader) == ""
    assert leader.post("/db/load", database_file(directory, 15)).status == 200
    assert cluster.wait_same("SELECT length(b) FROM t") == [[15 << 20]]


@pytest.mark.exhaustive
def test_a4_a_load_that_is_refused_half_way_is_in_nobody_s_way(node, small_disk, disk, directory):  # noqa: F811
    """Somebody else fills the disk while the first part is applied."""
    small_disk(node).start("-raft-snap", "0", env=disk.env())
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    disk.fail("write", "HANG", "/scratch/load.sqlite")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(node.post, "/db/load", database_file(directory, 7))
        wait_until(lambda: os.path.exists(node.in_data("scratch", "load.sqlite")), "the load to begin")
        Filler(node).fill()
        node.wait_log("writes are refused")
        disk.heal()
    assert "disk full" in answer.result().text
    assert node.post("/snapshot").status in (200, 204)
    assert "could not apply" not in node.log()
    node.execute("DELETE FROM t")


def test_a4_a_write_that_changes_more_than_there_is_room_for_is_refused(make_node, small_disk):
    node = small_disk(make_node()).start("-on-disk")
    node.execute("CREATE TABLE t (n INTEGER PRIMARY KEY, b)")
    for _ in range(8):
        node.execute("INSERT INTO t(b) WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) "
                     "SELECT zeroblob(900) FROM c")
        assert node.post("/snapshot").status in (200, 204)
    Filler(node).fill()
    wait_until(lambda: insert(node).startswith("disk full"), "a refusal")
    node.restart()  # so that it has looked at the disk as it is now
    assert "take fewer rows at a time" in node.execute("DELETE FROM t WHERE n % 4 = 0", errors=True)[0]["error"]
    assert node.execute("DELETE FROM t WHERE n % 4 = 0 AND n <= 1000")[0]["rows_affected"] == 250
    node.wait_ready()
