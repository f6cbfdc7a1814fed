"""Three nodes of rqlite are replaced under load. RQLITE_PEER names its binary."""
import contextlib
import http.client
import itertools
import shutil
import signal
import subprocess
import threading
import time

import pytest
from conftest import RQLITED, wait_until
from test_adoption import PEER, contents, revert

pytestmark = [pytest.mark.soak, pytest.mark.usefixtures("brisk"), pytest.mark.skipif(not PEER, reason="needs rqlite in RQLITE_PEER")]


class Load:
    """One writer for each node, which sends each number once."""

    def __init__(self, nodes):
        self.numbers, self.done = itertools.count(), threading.Event()
        self.acknowledged = []  # of (number, the product's version, when sent, when acknowledged)
        self.threads = [threading.Thread(target=self.write, args=(node,)) for node in nodes]
        for thread in self.threads:
            thread.start()

    def write(self, node):
        while not self.done.wait(0.005):
            n, sent = next(self.numbers), time.monotonic()
            with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
                response = node.post("/db/execute", [["INSERT INTO t VALUES(?)", n]])
                if response.outcome and "error" not in response.outcome[0]:
                    self.acknowledged.append((n, response.headers["X-Rqlite-Version"], sent, time.monotonic()))

    def wait_more(self):
        goal = len(self.acknowledged) + 150
        wait_until(lambda: len(self.acknowledged) > goal, "writes")

    def close(self):
        self.done.set()
        for thread in self.threads:
            thread.join()


def launch(program, *nodes):
    for node in nodes:
        node.program = program
        node.launch()


def stop(number, *nodes):
    for node in nodes:
        assert node.alive()
        node.process.send_signal(number)
    for node in nodes:
        node.wait_end()
    return {node: contents(node) for node in nodes}


def numbers(node):
    results = wait_until(lambda: node.post("/db/query?level=strong", ["SELECT n FROM t"]).outcome, "rows")
    return [n for n, in results[0]["values"]]


def is_v7():
    return "-on-disk-startup" in subprocess.run([PEER, "-h"], capture_output=True, text=True, check=False).stderr


def make_nodes(cluster):
    nodes = cluster.nodes = [cluster.make_node(str(i)) for i in (1, 2, 3)]
    join = ",".join(f"http://{n.host}:{n.http}" if is_v7() else f"{n.host}:{n.raft}" for n in nodes)
    for node in nodes:
        node.flags = ["-bootstrap-expect", "3", "-join", join, "-raft-snap", "60", "-raft-snap-int", "200ms"]
    return nodes


@pytest.mark.parametrize("how", ["SIGTERM", "SIGKILL", "in-turn"])
def test_no_write_is_lost_or_doubled(cluster, how):
    nodes = make_nodes(cluster)
    launch(PEER, *nodes)
    theirs = [node.wait_ready().get("/status").headers["X-Rqlite-Version"] for node in nodes][0]
    nodes[0].execute("CREATE TABLE t(n)")
    before = {}
    with contextlib.closing(Load(nodes)) as load:
        load.wait_more()
        for group in [[node] for node in nodes] if how == "in-turn" else [nodes]:
            before |= stop(getattr(signal, how, signal.SIGTERM), *group)
            launch(RQLITED, *group)
            if len(before) == 1:
                nodes[0].wait_log("no response from node 2")  # so both products have called each other
            load.wait_more()
        for node in nodes:
            node.wait_ready()
    old = [write for write in load.acknowledged if write[1] == theirs]
    new = [write for write in load.acknowledged if write[1] != theirs]
    assert max(sent for _, _, sent, _ in old) < min(acknowledged for *_, acknowledged in new)
    rows = numbers(nodes[0])
    assert {n for n, *_ in old + new} <= set(rows) and len(rows) == len(set(rows))
    cluster.wait_same("SELECT n FROM t")
    cluster.wait_voters(3)

    cluster.kill()
    for node in nodes:
        assert revert(node).returncode == 0 and contents(node) == before[node]
    launch(PEER, *nodes)
    assert {n for n, *_ in old} <= set(numbers(nodes[0].wait_ready()))
    cluster.kill()


def test_an_empty_node_does_not_harm_rqlite(cluster):
    nodes = make_nodes(cluster)
    launch(PEER, *nodes)
    empty, *theirs = [node.wait_ready() for node in nodes]
    empty.execute("CREATE TABLE t(n)")
    shutil.rmtree(empty.kill().data)
    launch(RQLITED, empty)
    with contextlib.closing(Load(theirs)) as load:
        for node in theirs * 3:
            load.wait_more()
            assert node.get("/nodes?timeout=1s").status == 200  # which calls the empty node
    assert all(node.alive() for node in nodes) and empty.get("/readyz").status == 503
    stop(signal.SIGTERM, *theirs)
    launch(RQLITED, *theirs)
    assert {n for n, *_ in load.acknowledged} <= set(numbers(empty.wait_ready()))


@pytest.mark.parametrize("flags", [[], ["-on-disk"]], ids=["memory", "disk"])
def test_rqlite_loads_a_backup(node, make_node, flags):
    node.start(*flags).execute("CREATE TABLE t(n)", "INSERT INTO t VALUES(1), (2)")
    peer = make_node("2")
    peer.flags = flags if is_v7() else []
    launch(PEER, peer)
    assert peer.wait_ready().post("/db/load", node.get("/db/backup?fmt=delete").body).status == 200
    peer.execute("INSERT INTO t VALUES(3)")
    assert numbers(peer.kill().start()) == [1, 2, 3]
    peer.kill()
