"""Random scripts under rqlite-run lose and double no write when leaders crash, messages are lost and leases expire.

SEED is the first seed, and ROUNDS the number of scripts. run/faults.py chooses the calls and the faults, and checks the results.
"""
import json
import os
import select
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace

import pytest
from conftest import PATIENCE
from lossy_relay import Fault, LossyRelay
from run_fixtures import PROGRAMS, PYTHON, launcher  # noqa: F401 (fixtures)

SEED, ROUNDS = int(os.environ.get("SEED", "1")), int(os.environ.get("ROUNDS", "6"))
# The checks also hold if a slow machine causes further elections, expiries and timeouts.
FLAGS = ["-raft-heartbeat-timeout=500ms", "-raft-election-timeout=500ms", "-tx-heartbeat-timeout=150ms", "-raft-snap=500", "-raft-snap-int=1s"]
REPLICA_FLAGS = ["-on-disk", "-read-lease=250ms"]


class LeaderKiller:
    """Nodes exit with the thread that started them, so one thread makes all restarts."""

    def __init__(self, cluster):
        self.cluster, self.leader, self.thread = cluster, None, ThreadPoolExecutor(1)

    def aim(self):
        """Looks up the leader in advance, so that the kill can hit a request in progress."""
        self.leader = self.thread.submit(self.find_leader).result()

    def kill(self):
        self.thread.submit(self.restart_leader).result()

    def check_nodes(self):
        assert self.thread.submit(self.cluster.alive).result() == self.cluster.nodes, "a node has crashed"

    def find_leader(self):
        for node in self.cluster.nodes:
            node.wait_ready()
        return self.cluster.leader()

    def restart_leader(self):
        leader, self.leader = self.leader or self.find_leader(), None
        leader.kill().launch()


@pytest.fixture
def killer(cluster):
    made = LeaderKiller(cluster)
    yield made
    cluster.kill()
    made.thread.shutdown()


class Director:
    """Executes the commands of run/faults.py."""

    def __init__(self, relay, killer):
        self.relay, self.killer, self.seed, self.counts = relay, killer, SEED, Counter()

    def serve(self, program):
        while True:
            assert select.select([program.stdout], [], [], PATIENCE)[0], "the script hangs"
            if not (line := program.stdout.readline()):
                break
            self.execute(json.loads(line))
            print(self.relay.counts.total(), file=program.stdin, flush=True)
        assert program.wait() == 0

    def execute(self, command):
        match command:
            case ["start", seed]:
                self.killer.check_nodes()
                self.seed = seed
            case ["plan", *faults]:
                if any("kill" in fault for fault in faults):
                    self.killer.aim()
                self.relay.plan(Fault(*fault) for fault in faults)
            case ["reconnect"]:
                self.relay.reconnect()
            case ["fail", log]:
                raise AssertionError(log)
            case ["finish", counts]:
                self.killer.check_nodes()
                self.counts = self.relay.counts + Counter(counts)


@pytest.mark.soak("replica")
@pytest.mark.parametrize("route", ["network", "replica"])
def test_results_under_faults_are_sqlites_or_documented_errors(cluster, killer, launcher, route):
    launcher.uses_replica = route == "replica"
    nodes = cluster.start(3, *FLAGS, *(REPLICA_FLAGS if launcher.uses_replica else [])).nodes
    with closing(LossyRelay(nodes, killer.kill)) as relay:
        launcher.nodes = [SimpleNamespace(http=port, in_data=node.in_data) for port, node in zip(relay.ports, nodes, strict=True)]
        director = Director(relay, killer)
        try:
            director.serve(launcher.start(PYTHON, PROGRAMS / "faults.py", str(SEED), str(ROUNDS), flags=["--timeout", "2s"]))
        except AssertionError as error:
            replay = f"SEED={director.seed} ROUNDS=1 /usr/bin/python3 -m pytest tests/clients/test_run_faults.py -k {route}"
            raise pytest.fail.Exception(f"{error}\nReplay with: {replay}", pytrace=False) from None
    print(f"{ROUNDS} scripts: {dict(director.counts)}")
    # Timing changes a script's course, so only many scripts are certain to have the rarer events.
    expected = ["commits", "disconnect"] * (ROUNDS >= 4) + ["kill", "commits past a lock"] * (ROUNDS >= 40)
    assert all(director.counts[name] for name in expected)
    assert not launcher.uses_replica or ROUNDS < 4 or launcher.reads()["local"]
