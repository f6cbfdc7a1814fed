"""Scaling with the Helm chart's flags loses no write and never the quorum [membership]."""
from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import re
import shutil
from collections.abc import Callable

import pytest
from conftest import Cluster, Node, wait_until
from traffic import Client, repeating

REFUSED = "is no member any more: restart it with -join"
ALONE = "node is the only node in a single-node cluster, joining other clusters not supported"
REAPS = ("-raft-reap-node-timeout", "1h", "-join-interval", "100ms")

pytestmark = pytest.mark.usefixtures("brisk")


def launch(pod: Node, pods: list[Node], expect: int) -> Node:
    hosts = ",".join(f"{other.host}:{other.raft}" for other in pods)
    return pod.launch("-disco-mode=dns", f"-bootstrap-expect={expect}", "-raft-reap-read-only-node-timeout=30m", "-join-interval=100ms",
                      env=dict(os.environ, RQLITE_DISCO_DNS_HOSTS=hosts))


def lead(node: Node) -> None:
    def leads() -> bool:
        if node.get("/status").json["store"]["raft"]["state"] == "Leader":
            return True
        node.post("/leader?wait", {"id": node.id})
        return False
    wait_until(leads, f"node {node.id} to lead")


def remove(via: Node, node_id: str) -> None:
    wait_until(lambda: via.ask("DELETE", "/remove", {"id": node_id}).status == 200, f"the removal of node {node_id}")


def wait_stays_out(cluster: Cluster, node: Node, via: Node) -> None:
    """A node that was removed as the leader does not even try to rejoin."""
    def settled() -> bool:
        assert node.id not in cluster.members(via) or "joined cluster again" not in node.log()
        return "To bring it back, restart it with -join" in node.get("/readyz").text
    wait_until(settled, f"node {node.id} to give up")
    wait_until(lambda: node.id not in cluster.members(via), f"node {via.id} to list the rest")


class Scaler:
    """A StatefulSet: the first pods run, and the last ones go first."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.pods = [cluster.make_node(f"p{i}") for i in range(5)]

    def grow(self, size: int) -> None:
        new = self.pods[len(self.cluster.nodes):size]
        self.cluster.nodes = self.pods[:size]
        for pod in new:
            launch(pod, self.cluster.nodes, size)
        for pod in new:
            pod.wait_ready()
        self.cluster.wait_voters(size)

    def shrink(self, size: int, leader: int, restarts: bool) -> None:
        """The removed pods keep running until each has been refused, as they might during a slow shutdown."""
        first, gone = self.pods[0], self.cluster.nodes[size:]
        lead(self.pods[leader])
        for pod in reversed(gone):
            remove(first, pod.id)
            self.cluster.nodes.remove(pod)
            if restarts:
                self.restart_leader(size)
        for pod in gone:
            wait_stays_out(self.cluster, pod, first)
        for pod in gone:
            shutil.rmtree(pod.stop().data)
        first.write("INSERT INTO t VALUES(NULL)")
        assert sorted(self.cluster.members(first)) == [pod.id for pod in self.pods[:size]]

    def restart_leader(self, expect: int) -> None:
        launch(self.cluster.leader().stop(), self.pods, expect).wait_ready()


@pytest.mark.soak
@pytest.mark.parametrize(("of_five", "of_three", "restarts"), [
    pytest.param(*case, marks=() if case == (1, 1, True) else pytest.mark.soak)
    for case in itertools.product(range(5), range(3), (False, True))])
def test_scaling_up_and_down_loses_no_write(cluster: Cluster, of_five: int, of_three: int, restarts: bool) -> None:
    scaler = Scaler(cluster)
    scaler.grow(1)
    first = scaler.pods[0]
    first.write("CREATE TABLE t(a)")
    numbers, acknowledged = itertools.count(), set()

    def write() -> None:
        number = next(numbers)
        if client.execute(f"INSERT INTO t VALUES({number})"):
            acknowledged.add(number)

    with contextlib.closing(Client(first)) as client, repeating(write, pause=0.02):
        wait_until(lambda: acknowledged, "the first write")
        scaler.grow(3)
        scaler.grow(5)
        scaler.shrink(3, of_five, restarts)
        scaler.shrink(1, of_three, restarts)
    stored = [number for number, in first.query("SELECT a FROM t WHERE a NOT NULL")]
    assert len(stored) == len(set(stored))
    assert acknowledged <= set(stored)


@pytest.mark.exhaustive
@pytest.mark.parametrize("reaped_first", [False, True])
def test_a_removal_survives_a_crash_of_all_members(cluster: Cluster, reaped_first: bool) -> None:
    flags = ("-raft-reap-read-only-node-timeout", "3s" if reaped_first else "1h", *REAPS)
    first, second = cluster.start(2, *flags).nodes
    replica = cluster.add("-raft-non-voter", *flags, via=[first, second])
    cluster.nodes.remove(replica)
    replica.freeze()
    if reaped_first:
        wait_until(lambda: replica.id not in cluster.members(first), "the reaper")
    lead(first)
    remove(first, replica.id)
    cluster.kill()
    first.launch()
    second.start()
    lead(second)
    replica.wake()
    replica.wait_log(REFUSED)
    replica.restart()
    assert replica.id in cluster.members(second)


@pytest.mark.exhaustive
def test_a_follower_gets_the_newest_removals_again_after_corruption(cluster: Cluster) -> None:
    first, second = cluster.start(2).nodes

    def stored(node: Node) -> list[str]:
        return pathlib.Path(node.in_data("removed-nodes")).read_text(encoding="ascii").splitlines()

    for i in range(130):
        remove(first, f"gone{i}")
    expected = stored(first)
    assert sum(bool(re.fullmatch(r"\w{16} \w{16}", line)) for line in expected) == 128
    lead(first)
    second.stop()
    pathlib.Path(second.in_data("removed-nodes")).write_text("corrupt", encoding="ascii")
    second.start().wait_log("cannot read the list of removed nodes")
    wait_until(lambda: stored(second) == expected, "the leader's list")


def test_a_lone_pod_restarts_after_the_voter_count_is_raised(cluster: Cluster) -> None:
    first, *rest = cluster.nodes = [cluster.make_node(f"p{i}") for i in range(3)]
    launch(first, [first], 1).wait_ready().write("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
    first.stop()
    launch(rest[0], cluster.nodes, 3).wait_log("waiting to bootstrap a cluster")
    assert launch(first, cluster.nodes, 3).wait_ready().query("SELECT a FROM t") == [[1]]
    launch(rest[1], cluster.nodes, 3)
    for pod in rest:
        pod.wait_ready()
    cluster.wait_voters(3)
    assert cluster.wait_same("SELECT a FROM t") == [[1]]


def test_a_lone_pod_refuses_to_start_beside_another_cluster(make_node: Callable[[str], Node]) -> None:
    lone, other = pods = [make_node(f"p{i}") for i in range(2)]
    launch(lone, [lone], 1).wait_ready().write("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
    launch(other, [other], 1).wait_ready()
    assert launch(lone.stop(), pods, 3).wait_end() == 1
    assert f"{ALONE}: discovery found another cluster at {other.host}:{other.raft}" in lone.log()
    assert f"take a backup, then move {lone.data} aside" in lone.log()
    assert launch(lone, pods, 1).wait_ready().query("SELECT a FROM t") == [[1]]
