"""A large plain backup is read from a snapshot, and needs no copy on a node."""
import gzip
import http.client
import json
import os
import socket
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from conftest import wait_until
from large_data import NUMBERS, io_bytes, snapshot
from test_full_disks import small_disk  # noqa: F401 (a fixture)

SIZE = 24_000_000


def fill(node):
    node.execute("CREATE TABLE t(v)", "CREATE TABLE marks(n)", f"INSERT INTO t SELECT zeroblob({SIZE // 240}) FROM ({NUMBERS % 240})")
    snapshot(node)


def fill_in_steps(node):
    """For a small disk, which limits each write."""
    node.execute("CREATE TABLE t(v)", "CREATE TABLE marks(n)")
    for _ in range(4):
        node.execute(f"INSERT INTO t SELECT zeroblob({SIZE // 240}) FROM ({NUMBERS % 60})")
        snapshot(node)
        assert node.post("/reap").status == 200


def marks(body, directory):
    path = Path(directory, "backup.sqlite")
    path.write_bytes(body)
    with closing(sqlite3.connect(f"file:{path}?immutable=1", uri=True)) as db:
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        return [n for n, in db.execute("SELECT n FROM marks")]


def scratch_bytes(node):
    """The size of the scratch files that the node has open."""
    total = 0
    for fd in Path(f"/proc/{node.process.pid}/fd").iterdir():
        try:
            total += fd.stat().st_size if "/scratch/" in str(fd.readlink()) else 0
        except FileNotFoundError:
            continue
    return total


def test_a_backup_has_the_last_write_and_none_made_meanwhile(running, directory):
    fill(running)
    for n, (params, versions) in enumerate([("", b"\2\2"), ("?fmt=delete", b"\1\1"), ("?noleader", b"\2\2")]):
        running.execute("DELETE FROM marks", f"INSERT INTO marks VALUES({n})")
        with closing(running.connect()) as connection:
            connection.request("GET", "/db/backup" + params)
            response = connection.getresponse()
            assert scratch_bytes(running) == 0
            running.execute("UPDATE marks SET n = -1")
            snapshot(running)
            body = response.read()
        assert (marks(body, directory), body[18:20]) == ([n], versions)
    assert marks(gzip.decompress(running.get("/db/backup?compress").body), directory) == [-1]


def begin_slow_backup(connection):
    """A response of which little has left the node."""
    connection.connect()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    connection.request("GET", "/db/backup")
    return connection.getresponse()


def leave_free(node, size):
    disk = os.statvfs(node.data)
    with open(node.in_data("filler"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, disk.f_bavail * disk.f_frsize - size)


def rewrite(node, rows, value):
    node.write(f"UPDATE t SET v = CAST(printf('%.{SIZE // 240}c', '{value}') AS BLOB) WHERE rowid <= {rows}")
    snapshot(node)


def has_merged(node):
    return len(list(Path(node.in_data("snapshots")).glob("*.delta"))) < 4


@pytest.mark.parametrize("cause", ["reap", pytest.param("writes", marks=pytest.mark.exhaustive)])
def test_a_slow_client_delays_no_merge_and_gets_its_backup(node, cause):
    fill(node.start("-on-disk", "-changes-max-size", "0"))
    expected = node.get("/db/backup").body
    with closing(node.connect()) as connection:
        response = begin_slow_backup(connection)
        if cause == "reap":
            rewrite(node, 240, "a")
            assert node.post("/reap").status == 200
        else:
            for value in "abcde":
                rewrite(node, 80, value)
        wait_until(lambda: has_merged(node), "a merge")
        assert response.read() == expected


@pytest.mark.exhaustive
def test_without_space_for_a_copy_a_slow_backup_gives_way_to_writes(node, directory, small_disk):  # noqa: F811
    fill_in_steps(small_disk(node).start("-changes-max-size", "0"))
    leave_free(node, SIZE * 8 // 10)
    assert marks(node.get("/db/backup").body, directory) == []
    with closing(node.connect()) as connection:
        response = begin_slow_backup(connection)
        for value in "abcdefghijklmnopqrstuvwxyz":
            rewrite(node, 10, value)
        node.wait_log("a backup was cut off: disk full")
        with pytest.raises((http.client.IncompleteRead, ConnectionResetError)):
            response.read()


@pytest.mark.exhaustive
def test_a_slow_backup_through_a_follower_outlasts_the_leader(cluster, directory):
    leader, follower = cluster.start(2).leader(), cluster.follower()
    fill(leader)
    follower.wait_rows("SELECT count(*) FROM t", [[240]])
    with closing(follower.connect()) as connection:
        response = begin_slow_backup(connection)
        wait_until(lambda: "last_backup_time" in follower.get("/status").json, "the follower's copy")
        leader.kill()
        assert marks(response.read(), directory) == []


def test_a_follower_without_space_relays_a_backup(cluster, directory, small_disk):  # noqa: F811
    leader = cluster.add("-changes-max-size", "0")
    fill(leader)
    follower = small_disk(cluster.make_node("2")).start("-join", f"127.0.0.1:{leader.raft}", "-changes-max-size", "0")
    follower.wait_rows("SELECT count(*) FROM t", [[240]])
    snapshot(follower)
    leave_free(follower, SIZE * 8 // 10)
    leader.execute("INSERT INTO marks VALUES(1)")
    with closing(follower.connect()) as connection:
        for _ in range(2):  # the connection stays usable
            connection.request("GET", "/db/backup")
            response = connection.getresponse()
            assert (scratch_bytes(leader), scratch_bytes(follower)) == (0, 0)
            assert marks(response.read(), directory) == [1]


def test_a_backup_through_a_follower(cluster, directory):
    leader, follower = cluster.start(2).leader(), cluster.follower()
    fill(leader)
    leader.execute("INSERT INTO marks VALUES(1)")
    with closing(follower.connect()) as connection:
        for _ in range(2):
            assert marks(follower.get("/db/backup", connection=connection).body, directory) == [1]
    assert marks(gzip.decompress(follower.get("/db/backup?compress").body), directory) == [1]
    follower.wait_rows("SELECT n FROM marks", [[1]])
    leader.kill()
    assert marks(follower.get("/db/backup?noleader").body, directory) == [1]


@pytest.mark.parametrize("relayed", [False, True])
def test_a_corrupt_snapshot_cuts_a_backup_short_and_is_replaced(cluster, directory, relayed):
    leader = cluster.start(1 + relayed, "-disk-check-int", "0").leader()
    node = cluster.follower() if relayed else leader
    fill(leader)
    largest = max(Path(leader.in_data("snapshots")).iterdir(), key=lambda path: path.stat().st_size)
    with open(largest, "r+b") as file:
        file.seek(SIZE * 3 // 4)
        file.write(b"corrupt")
    with closing(node.connect()) as connection, pytest.raises((http.client.IncompleteRead, ConnectionResetError)):
        connection.request("GET", "/db/backup")
        connection.getresponse().read()
    leader.wait_log("a backup cannot read the snapshot")
    body = node.get("/db/backup").body
    assert marks(body, directory) == [] and b"corrupt" not in body
    wait_until(lambda: not largest.exists(), "a new snapshot")


def test_an_automatic_backup_writes_only_the_compressed_object(node, directory):
    fill(node.start("-on-disk"))
    node.execute("INSERT INTO marks VALUES(1)")
    node.stop()
    config, stored = Path(directory, "backup.json"), Path(directory, "store", "db")
    config.write_text(json.dumps({"type": "file", "interval": "50ms", "sub": {"dir": str(stored.parent), "name": "db"}}))
    node.start("-on-disk", "-auto-backup", str(config))
    wait_until(stored.exists, "a backup")
    before = io_bytes(node)["wchar"]
    node.execute("INSERT INTO marks VALUES(2)")
    wait_until(lambda: marks(gzip.decompress(stored.read_bytes()), directory) == [1, 2], "the next backup", pause=0.1)
    assert io_bytes(node)["wchar"] - before < SIZE / 4
