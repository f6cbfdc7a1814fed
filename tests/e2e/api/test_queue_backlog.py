"""Queued writes that take longer to apply than to accept."""
import signal

import pytest
from conftest import wait_until
from test_entries_that_end_nodes import Boom

COSTLY = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 400000) INSERT INTO t SELECT %d + 0 * count(*) FROM n"


def queue(node, *statements):
    for statement in statements:
        assert node.post("/db/execute?queue", [statement]).status == 200


def last_index(node):
    return node.get("/status?key=store.raft.last_log_index").json


@pytest.mark.soak
def test_costly_queued_writes_are_spread_over_entries_in_order(cluster):
    cluster.start(2, "-write-queue-batch-size", "24", "-write-queue-timeout", "0")
    leader, follower = cluster.leader(), cluster.follower()
    leader.execute("CREATE TABLE t(x)")
    queue(follower, *["INSERT INTO t VALUES(-1)"] * 23)
    assert follower.post("/db/execute?queue&wait", ["DELETE FROM t"]).status == 200
    before = follower.get("/debug/vars").json["queue"]["num_flush"]
    queue(follower, *(COSTLY % n for n in range(23)))
    assert follower.post("/db/execute?queue&wait&timeout=5m", [COSTLY % 23]).status == 200
    assert leader.query("SELECT x FROM t ORDER BY rowid") == [[n] for n in range(24)]
    assert follower.get("/debug/vars").json["queue"]["num_flush"] - before >= 3


def stop_behind_a_long_write(cluster, boom, role):
    cluster.start(2, *boom.flags)
    leader, node = cluster.leader(), getattr(cluster, role)()
    leader.execute("CREATE TABLE t(x)")
    boom.arm()
    before = last_index(leader)
    queue(node, "SELECT boom('held')")
    wait_until(lambda: last_index(leader) > before, "the first batch")
    queue(node, *(["INSERT INTO t VALUES(?)", n] for n in range(200)))
    node.process.send_signal(signal.SIGTERM)
    wait_until(lambda: "waiting for 201 queued writes" in node.log(), "the end of the grace period")
    return leader, node


@pytest.mark.exhaustive
@pytest.mark.soak("follower")
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_shutdown_waits_for_acknowledged_queued_writes(cluster, directory, role):
    boom = Boom(directory)
    _, node = stop_behind_a_long_write(cluster, boom, role)
    boom.disarm()
    assert node.wait_end() == 0
    assert "given up" not in node.log()
    node.start(*boom.flags)
    assert cluster.leader().query("SELECT x FROM t ORDER BY rowid") == [[n] for n in range(200)]


@pytest.mark.soak
def test_a_shutdown_without_a_quorum_ends_and_reports_its_queued_writes(cluster, directory):
    boom = Boom(directory)
    leader, node = stop_behind_a_long_write(cluster, boom, "follower")
    leader.kill()
    boom.disarm()
    assert node.wait_end() == 0
    assert "queued writes given up" in node.log()
