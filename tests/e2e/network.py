"""A test network with real TCP: each host is a network namespace, and a router shapes the packets between them.

Unlike proxy.py, it has round trips, congestion, loss and silent failures. The fixtures `net` (a namespaces.Network)
and `net_cluster` need no import. Nodes have the default Raft timeouts.

    def test_example(net, net_cluster):
        leader, b, c = net_cluster.start(3).nodes       # each on its own host; node.host is its address
        client = net.host()
        net.shape(rtt_ms=80, mbit=100, loss=0.01)       # every link between the hosts that exist now
        net.shape(client, leader, rtt_ms=20, mbit=5)    # one link; pass hosts, nodes or lists of them

        leader.execute("CREATE TABLE t(a)")             # the test is on net.local, which is not shaped or cut
        client.run(["curl", leader.url + "/status"], check=True)
        with client.entered():                          # sockets, threads and processes created here are the client's
            leader.execute("INSERT INTO t VALUES(1)")
            store = socket.create_server((client.address, 0))

        net.cut(c)                                      # or net.cut(b, c), optionally one_way=True
        net.restore()
        net.drop_established(b, c)                      # new connections work
        net.forget_idle(client, seconds=20)             # a stateful firewall

        slow = net_cluster.add(sync_ms=0)               # or start(3, sync_ms=0); SlowDisk wraps other programs
        slow.disk.set(800)

Each host has its own 127.0.0.1. A mock server that nodes use must listen on its host's address, such as
net.local.address. Threads that were started before the fixture cannot reach the network.

Without root, each test runs again in a pytest process inside a user namespace. Where that is impossible, it is skipped.
"""
from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from typing import Any

import pytest
from conftest import Cluster, Node
from namespaces import UNPRIVILEGED, Host, Network, SlowDisk, privileged, raise_priority, unavailable
from tiers import nested_environment


class HostedNode(Node):
    """A node on a host of the test network."""

    machine: Host
    disk: SlowDisk

    def __init__(self, directory: str, node_id: str, machine: Host, sync_ms: float | None = None) -> None:
        super().__init__(directory, node_id)
        self.timeouts = []
        self.move(machine)
        self.has_slow_disk = sync_ms is not None
        if sync_ms is not None:
            self.disk = SlowDisk(os.path.join(directory, "sync-delay"), sync_ms)
            self.syncs = True

    def move(self, machine: Host) -> None:
        """Takes effect at the next start."""
        self.machine, self.host = machine, machine.address

    @property
    def url(self) -> str:
        return f"{'https' if self.context else 'http'}://{self.host}:{self.http}"

    def command(self, *flags: str) -> list[str]:
        command = super().command(*flags)
        return self.disk.command(command) if self.has_slow_disk else command

    def prepare(self) -> None:
        self.machine.enter()
        raise_priority()
        super().prepare()

    def term(self) -> int:
        return int(self.get("/status").json["store"]["raft"]["term"])


class HostedCluster(Cluster):
    """A cluster with a host for each node."""

    def __init__(self, net: Network, directory: str) -> None:
        super().__init__(None)
        self.net, self.directory = net, directory

    def make(self, host: Host | None = None, sync_ms: float | None = None) -> HostedNode:
        """Adds a node that is not started, by default on a new host. With sync_ms, it has a `disk`."""
        node_id = str(len(self.nodes) + 1)
        directory = os.path.join(self.directory, "hosted" + node_id)
        os.mkdir(directory)
        self.nodes.append(HostedNode(directory, node_id, host or self.net.host(), sync_ms))
        return self.nodes[-1]

    def add(self, *flags: str, via: list[HostedNode] | None = None, launch: bool = False, program: str | None = None,
            **options: Any) -> HostedNode:
        """Starts a node that joins through `via`, or the first node. The options are those of make()."""
        if self.nodes:
            flags = ("-join", ",".join(f"{n.host}:{n.raft}" for n in via or self.nodes[:1]), *flags)
        node = self.make(**options)
        node.program = program or node.program
        return node.launch(*flags) if launch else node.start(*flags)

    def start(self, n: int = 3, *flags: str, **options: Any) -> HostedCluster:
        while len(self.nodes) < n:
            self.add(*flags, **options)
        self.wait_voters(n)
        return self

    def close(self) -> None:
        """Kills the nodes, because an orderly exit would wait for slow or cut links."""
        for node in self.alive():
            node.kill()
        for node in self.nodes:
            node.check_sanitizer()


def _in_user_namespace(item: pytest.Item) -> Callable[[], None]:
    def run() -> None:
        test = f"{item.path}::{item.nodeid.partition('::')[2]}"
        env = nested_environment(SOAK="1")
        done = subprocess.run([*UNPRIVILEGED, sys.executable, "-m", "pytest", "-q", "-rs", test], env=env, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
        if done.returncode:
            pytest.fail(done.stdout, pytrace=False)
        if "1 skipped" in done.stdout:
            pytest.skip(done.stdout.splitlines()[-2])
    return run


def prepare_test(item: Any) -> None:
    """Skips a test that uses the network, or redirects it to a user namespace, if this process lacks the privileges."""
    reason = unavailable()
    if reason:
        pytest.skip(reason)
    if not privileged():
        item.setup, item.runtest = lambda: None, _in_user_namespace(item)
