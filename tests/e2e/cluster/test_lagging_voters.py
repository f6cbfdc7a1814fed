"""A voter that lags in applying writes is reported, and does not stay the leader."""
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import wait_until
from json_connection import Connection
from recovery import health, metric, wait_health
from test_entries_that_end_nodes import Boom
from test_full_disks import small_disk  # noqa: F401 (a fixture)
from test_space_returns import leave_free


@pytest.fixture
def held(cluster, directory, monkeypatch):
    """Three nodes. Arming this affects only node 2."""
    monkeypatch.chdir(directory)
    held = Boom(".")  # all nodes need the same library, so their working directory arms it
    os.mkdir("elsewhere")
    for place in "elsewhere", ".", "elsewhere":
        monkeypatch.chdir(os.path.join(directory, place))
        cluster.add("-extensions-path", os.path.join(directory, held.library))
    monkeypatch.chdir(directory)
    cluster.wait_voters(3)
    return held


@pytest.fixture
def brake(cluster, held):
    """Node 2 of three is stuck in a write until this is disarmed."""
    held.arm()
    cluster[1].execute("SELECT boom('held')", "CREATE TABLE t(x)")
    wait_health(cluster.nodes, lagging_voters=["2"], spare_voters=1)
    return held


@pytest.mark.soak
def test_a_lagging_voter_is_reported_and_hands_leadership_on(cluster, brake):
    leader, slow, other = cluster.nodes
    leader.wait_log("node 2 lags in applying writes")
    assert health(leader)["voter_backlog_seconds"]["2"] > 1
    assert metric(slow, "rqlite_raft_apply_backlog_seconds") > 1
    assert metric(other, "rqlite_cluster_lagging_voters") == 1
    assert "rqlite_raft_peer_apply_backlog_seconds{" in leader.get("/metrics").text

    assert leader.post("/leader?wait", {"id": "2"}).status == 200
    assert slow.one("SELECT count(*) FROM t") == 0
    slow.wait_log("to apply its backlog, and another voter is up to date: transferring leadership")
    brake.disarm()
    wait_health(cluster.nodes, lagging_voters=[])


@pytest.fixture
def own_disks(cluster, small_disk, monkeypatch):  # noqa: F811
    make_node = cluster.make_node
    monkeypatch.setattr(cluster, "make_node", lambda node_id: small_disk(make_node(node_id)))


@pytest.mark.exhaustive
def test_a_full_disk_is_reported_at_once_although_the_voter_already_lags(cluster, own_disks, brake):
    leader, slow, _ = cluster.nodes
    leader.wait_log("to catch up; check its CPU and disk")
    leave_free(slow, 1 << 20)
    wait_until(lambda: "to catch up; its disk is full" in leader.log(), "the new cause", timeout=45)  # a repeated warning takes 60 s
    brake.disarm()


@pytest.mark.exhaustive
def test_writes_continue_after_a_failover_beside_a_lagging_voter(cluster, brake):
    cluster[1].kill()
    wait_until(lambda: cluster.leader_id(cluster[3]) == "3", "the voter that is up to date to lead")
    cluster[3].write("INSERT INTO t VALUES(1)")
    brake.disarm()
    cluster[2].wait_rows("SELECT x FROM t", [[1]])


@pytest.mark.soak
@pytest.mark.parametrize("obstacle, create, release", [
    ("open transactions", "BEGIN CONCURRENT; INSERT INTO own VALUES(7)", "COMMIT"),
    ("connections' TEMP objects", "CREATE TEMP TABLE x AS SELECT 7", "INSERT INTO own SELECT * FROM x; DROP TABLE x"),
], ids=["transaction", "temp"])
def test_a_lagging_leader_stays_while_a_client_would_lose_its_state(cluster, held, obstacle, create, release):
    first, slow, _ = cluster.nodes
    naps = "INSERT INTO t WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 600) SELECT max(boom('nap')) FROM c"
    first.execute("CREATE TABLE t(x)", "CREATE TABLE own(a)")
    assert first.post("/leader?wait", {"id": "2"}).status == 200
    db = Connection(first)
    db.run(create)

    def lags():
        for _ in range(16):  # the scheduler then takes it for cheap, and admits a whole burst
            slow.execute(naps)
        db.run("SELECT 1")
        held.arm()
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(slow.execute, [naps] * 8))
        held.disarm()
        return "another voter is up to date" in slow.log()

    wait_until(lags, "the leader's decision")
    assert "the leadership transfer waits for " + obstacle in slow.log()
    assert cluster.leader() is slow
    db.run(release)
    assert db.run("SELECT a FROM own") == [[7]]
