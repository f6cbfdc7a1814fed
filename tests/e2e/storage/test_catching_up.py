"""A member catches up by the cheaper of log and snapshot."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from conftest import wait_until
from large_data import NUMBERS, snapshot
from releases import backup_config

COUNTER = "SELECT n FROM counter"
RESTORED = "node restored from snapshot"


def count_up(node, writes):
    """One log entry for each write."""
    def write(n):
        with closing(node.connect()) as connection:
            for _ in range(n):
                node.post("/db/execute", ["UPDATE counter SET n = n + 1"], connection=connection)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, [writes // 4] * 4))


def catches_up(node, leader):
    node.wait_rows(COUNTER, leader.query(COUNTER))


@pytest.mark.soak
def test_a_follower_far_behind_a_large_database_gets_the_log_also_from_a_new_leader(cluster):
    leader = cluster.start(3, "-on-disk").leader()
    absent, other = (node for node in cluster.nodes if node is not leader)
    leader.execute("CREATE TABLE counter AS SELECT 0 AS n", f"CREATE TABLE t AS SELECT zeroblob(1000000) FROM ({NUMBERS % 48})")
    catches_up(absent, leader)
    absent.stop()
    count_up(leader, 11_000)
    catches_up(other, leader)
    snapshot(other)
    leader.kill()
    absent.start("-on-disk")
    absent.wait_rows(COUNTER, other.query(COUNTER, params="?level=none"))
    assert absent.query(COUNTER, params="?level=none")[0][0] > 10_240
    assert RESTORED not in absent.log()


def test_beside_an_incremental_backup_only_a_new_member_gets_the_snapshot(cluster, directory):
    leader = cluster.add("-raft-snap", "16", "-auto-backup", backup_config(directory))
    leader.execute("CREATE TABLE counter AS SELECT 0 AS n")
    returning = cluster.add("-raft-non-voter")
    catches_up(returning, leader)
    returning.stop()
    restores = returning.log().count(RESTORED)
    for _ in range(60):
        leader.execute(["UPDATE counter SET n = n + 1 WHERE length(?)", "x" * 4000])
    snapshot(leader)
    new = cluster.add("-raft-non-voter")
    catches_up(new, leader)
    wait_until(lambda: RESTORED in new.log(), "a snapshot")
    catches_up(returning.start("-raft-non-voter"), leader)
    assert returning.log().count(RESTORED) <= restores
