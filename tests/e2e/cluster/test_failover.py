"""Failover and rejoin after kill -9. Raft timeouts are hours long, so no test here can pass by waiting for one."""
import contextlib
import select
import subprocess
import time

import pytest

from activity import background
from certificates import Authority
from conftest import wait_until
from proxy import Network

NO_TIMEOUTS = [f"-raft-{name}-timeout=2h" for name in ("heartbeat", "election", "leader-lease")]


def term(node):
    return node.get("/status").json["store"]["raft"]["term"]


def create_table(cluster):
    cluster.wait_secret()
    cluster[1].execute("CREATE TABLE t(a)")
    cluster.wait_same("SELECT count(*) FROM t")


def kill_leader(cluster):
    """Kill it while it has nothing unread. Otherwise its kernel resets a connection, as a firewall does, and the timeout applies."""
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]

    def has_read_all():
        leader.freeze()
        for node in followers:
            term(node)  # its loop has now answered the last ping
        dialled = " or ".join(f"dport = :{node.raft}" for node in followers)
        sockets = subprocess.check_output(["ss", "-Htn", "state", "established", dialled], text=True).splitlines()
        if all(line.split()[0] == "0" for line in sockets):
            return True
        leader.wake()
        return False
    wait_until(has_read_all, "a leader without unread bytes")
    return leader.kill()


@pytest.fixture
def network(cluster):
    """Starts three nodes behind proxies. Node 1 leads."""
    with contextlib.closing(Network()) as proxies:
        join = []
        for name in "123":
            node = cluster.make_node(name)
            address = f"127.0.0.1:{proxies.add(name, node.raft)}"
            cluster.nodes.append(node.start("-raft-adv-addr", address, "-raft-shutdown-stepdown=false", *join, *NO_TIMEOUTS))
            join = join or ["-join", address]
        create_table(cluster)
        yield proxies


@pytest.mark.soak("tls")
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_killed_leader_is_replaced_and_rejoins(cluster, directory, tls):
    flags = [*NO_TIMEOUTS, "-raft-shutdown-stepdown=false"]
    if tls:
        ca = Authority(directory, "ca")
        pair = ca.issue("node")
        flags += ["-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert]
    create_table(cluster.start(3, *flags))
    for count in 1, 2:  # the first leader has no -join flag, the second has
        killed = kill_leader(cluster)
        cluster.alive()[-1].write("INSERT INTO t VALUES(1)")
        elected = term(cluster.leader())
        killed.start()
        assert cluster.wait_same("SELECT count(*) FROM t") == [[count]]
        assert term(killed) == elected


@pytest.mark.quick
@pytest.mark.parametrize("victim", [1, 2], ids=["leader", "follower"])
def test_restart_that_the_peer_did_not_notice_restores_the_quorum(cluster, victim):
    create_table(cluster.start(2, *NO_TIMEOUTS, "-raft-shutdown-stepdown=false"))
    peer = cluster[3 - victim]
    peer.freeze()
    cluster[victim].kill().launch().wait_log("mux serving")
    peer.wake()
    cluster[victim].wait_ready().write("INSERT INTO t VALUES(1)")
    assert cluster.wait_same("SELECT a FROM t") == [[1]]


@pytest.mark.usefixtures("network")
def test_killed_leader_behind_a_proxy_is_replaced(cluster):
    cluster[1].kill()
    cluster[3].write("INSERT INTO t VALUES(1)")
    assert cluster.wait_same("SELECT a FROM t") == [[1]]


def test_rejecting_firewall_starts_no_election(cluster, network):
    before = term(cluster[1])
    offsets = {node: len(node.log()) for node in cluster.nodes[1:]}
    network.refuse("1", "*")
    network.refuse("*", "1")
    wait_until(lambda: all("cannot connect" in node.log()[at:] for node, at in offsets.items()), "refused connections")
    assert [cluster.leader_id(node) for node in offsets] == ["1", "1"]
    network.heal()
    cluster[2].write("INSERT INTO t VALUES(1)")
    assert term(cluster[2]) == before


def depose_unnoticed(cluster, network):
    """Node 1 still acts as leader. Returns the index of a write that it lacks."""
    network.cut("1", "*")
    network.hang_up("1")
    network.refuse("*", "1")
    wait_until(lambda: cluster.leader_id(cluster[2]) in ("2", "3"), "a successor")
    cluster[2].write("INSERT INTO t VALUES(1)")
    assert cluster.leader_id(cluster[1]) == "1"
    return cluster[2].get("/status").json["store"]["raft"]["commit_index"]


def test_deposed_leader_respects_freshness(cluster, network):
    def error(freshness):
        return cluster[1].post("/db/query?level=none&freshness=" + freshness, ["SELECT * FROM t"]).json.get("error")

    wait_until(lambda: error("1ns") is None, "a read on the healthy leader")
    depose_unnoticed(cluster, network)
    assert error("1ns") == "stale read"  # after a second without a quorum
    assert error("1h") is None
    network.refuse("1", "*")  # now it notices, but has not stepped down
    assert error("900ms&freshness_strict") == "stale read"


def test_deposed_leader_does_not_reject_its_successors_index(cluster, network):
    def verifications():
        return cluster[1].get("/debug/vars").json["store"]["num_verify_leader"]

    assert cluster[1].get("/db/changes?since=1000000").status == 409
    index = depose_unnoticed(cluster, network)
    before = verifications()
    with contextlib.closing(cluster[1].connect()) as subscriber:
        subscriber.request("GET", f"/db/changes?since={index}")
        wait_until(lambda: verifications() > before or select.select([subscriber.sock], [], [], 0)[0], "the request to arrive")
        network.heal()
        assert subscriber.getresponse().status in (200, 503)


def test_a_read_that_waits_at_a_deposed_leader_waits_for_the_next(cluster, brisk):
    leader = cluster.start(2, "-raft-shutdown-stepdown=false").leader()
    follower = cluster.follower()
    follower.freeze()
    begun = time.monotonic()
    response = background(lambda: (leader.post("/db/query?level=linearizable", ["SELECT 1"]), time.monotonic() - begun))
    wait_until(lambda: cluster.leader_id(leader) == "", "the leader to step down")
    follower.wake()
    answer, waited = response()
    assert answer.outcome or waited >= 3, "it failed before an election could end"
