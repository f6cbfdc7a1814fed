"""Nodes return the space that a VACUUM frees, without POST /snapshot or POST /reap."""
import contextlib
import sqlite3
from pathlib import Path

import pytest
from conftest import SANITIZED, wait_until

MIB = 1 << 20


def fill(node, mib):
    node.write(f"CREATE TABLE t AS WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT {mib * 256}) SELECT x, zeroblob(4000) b FROM c")


def stored_bytes(node):
    store = node.get("/status").json["store"]["snapshot_store"]["dir_size"]
    return store + sum(Path(node.in_data(name)).stat().st_size for name in ("db.sqlite", "db.sqlite-wal"))


def test_every_node_releases_disk_space_after_a_vacuum(cluster):
    leader = cluster.start(2, "-on-disk").leader()
    fill(leader, 4)
    for node in cluster.alive():
        node.wait_rows("SELECT count(*) FROM t", [[1024]])
        wait_until(lambda node=node: node.post("/snapshot").status in (200, 204), "a snapshot")
        assert stored_bytes(node) > 8 * MIB
    leader.write("DELETE FROM t WHERE x > 10")
    leader.write("VACUUM")
    wait_until(lambda: all(stored_bytes(node) < MIB for node in cluster.alive()), "the space")
    assert leader.kill().start("-on-disk") and cluster.leader().one("SELECT count(*) FROM t") == 10


@pytest.mark.exhaustive
def test_space_that_a_reader_held_is_released_without_another_write(node):
    def snapshots():
        return node.get("/debug/vars").json["store"]["num_snapshots"]

    fill(node.start("-on-disk"), 4)
    node.write("DELETE FROM t WHERE x > 10")
    node.post("/snapshot")
    before = snapshots()
    with contextlib.closing(sqlite3.connect(f"file:{node.in_data('db.sqlite')}?mode=ro", uri=True)) as reader:
        reader.execute("BEGIN").execute("SELECT count(*) FROM t").fetchall()
        node.write("VACUUM")
        wait_until(lambda: snapshots() > before, "a snapshot")
        assert stored_bytes(node) > 4 * MIB
    wait_until(lambda: stored_bytes(node) < MIB, "the space")
    assert node.kill().start("-on-disk").one("SELECT count(*) FROM t") == 10


@pytest.mark.exhaustive
@pytest.mark.skipif(SANITIZED, reason="sanitizers keep freed memory")
def test_a_node_releases_memory_after_a_vacuum(node):
    fill(node.start(), 48)
    node.write("DELETE FROM t WHERE x > 10")
    before = node.rss()
    node.write("VACUUM")
    wait_until(lambda: node.rss() < before - 32 * MIB, "the memory")
