"""Under partitions, pauses and kills, no read at a lease holder misses an acknowledged write or goes back in time."""
import collections
import contextlib
import http.client
import itertools
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import chaos
import pytest
from conftest import wait_until
from test_read_leases import VALUE, lease, wait_held

LEASE = f"-read-lease={chaos.ELECTION}s"


class History:
    """One writer raises a number. A read must return at least the highest that any client knew when it began."""

    def __init__(self, nodes):
        self.nodes, self.lock, self.done = nodes, threading.Lock(), threading.Event()
        self.known = self.writes = 0
        self.attempts = collections.Counter()
        self.stale = []

    def learn(self, value):
        with self.lock:
            self.known = max(self.known, value)

    def send(self, node, path, statement):
        with contextlib.suppress(OSError, http.client.HTTPException):
            if results := node.post(path + "?timeout=100ms", [statement], timeout=chaos.ELECTION * 2).outcome:
                assert "error" not in results[0], results
                return results[0]
        self.done.wait(0.01)
        return None

    def write(self):
        nodes = itertools.cycle(self.nodes)
        node, value = next(nodes), 0
        while not self.done.wait(0.005):
            value += 1
            if self.send(node, "/db/execute", ["UPDATE t SET v = max(v, ?)", value]):
                self.learn(value)
                self.writes += 1
            else:
                node = next(nodes)

    def read(self, node):
        while not self.done.wait(0.001):
            floor = self.known
            if result := self.send(node, "/db/query", VALUE):
                (value,), = result["values"]
                if value < floor:
                    self.stale.append((node.id, value, floor))
                self.learn(value)
            self.attempts[node] += 1

    def wait_progress(self, node):
        writes = self.writes + 5
        wait_until(lambda: self.writes >= writes, "writes")
        attempts = self.attempts[node] + 2
        wait_until(lambda: self.attempts[node] >= attempts, "reads")


def wait_local_read(node):
    before = lease(node)["reads_local"]
    wait_until(lambda: lease(node)["reads_local"] > before, "a local read")


@pytest.mark.soak
@pytest.mark.exhaustive("disk-kill")
@pytest.mark.parametrize("fault", ["partition", "pause", "kill"])
def test_reads_stay_fresh(directory, mode, fault):
    print("SEED", chaos.SEED)
    chance = random.Random(chaos.SEED)
    with contextlib.closing(chaos.Cluster(directory, [LEASE, *mode, *chaos.SNAPSHOTS])) as cluster:
        replica = cluster.start(3).make()
        replica.start(*cluster.flags, *cluster.join_flags(replica), "-raft-non-voter")
        replica.write("CREATE TABLE t AS SELECT 0 AS v")
        history = History(cluster.nodes)
        with ThreadPoolExecutor(5) as pool:
            clients = [pool.submit(history.write), *(pool.submit(history.read, node) for node in cluster.nodes)]
            try:
                for turn in range(chaos.ROUNDS or 2):
                    wait_held(*cluster.nodes)
                    wait_local_read(replica)
                    victim = cluster.wait_leader() if turn % 2 else chance.choice(cluster.followers())
                    if fault == "partition":
                        cluster.network.isolate(victim.id)
                    else:
                        getattr(victim, fault)()
                    history.wait_progress(victim)
                    cluster.mend()
                    history.wait_progress(victim)
            finally:
                history.done.set()
        for client in clients:
            client.result()
        assert not history.stale
