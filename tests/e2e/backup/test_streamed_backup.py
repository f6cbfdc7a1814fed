"""A large plain backup is read from a snapshot, and is never copied on a node."""
import gzip
import http.client
import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from conftest import wait_until
from large_data import NUMBERS, io_bytes, snapshot

SIZE = 24_000_000


def fill(node):
    node.execute("CREATE TABLE t(v)", "CREATE TABLE marks(n)", f"INSERT INTO t SELECT zeroblob({SIZE // 240}) FROM ({NUMBERS % 240})")
    snapshot(node)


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


def test_a_follower_relays_a_backup_without_a_copy(cluster, directory):
    leader, follower = cluster.start(2).leader(), cluster.follower()
    fill(leader)
    leader.execute("INSERT INTO marks VALUES(1)")
    with closing(follower.connect()) as connection:
        for _ in range(2):  # the connection stays usable
            connection.request("GET", "/db/backup")
            response = connection.getresponse()
            assert (scratch_bytes(leader), scratch_bytes(follower)) == (0, 0)
            assert marks(response.read(), directory) == [1]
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
