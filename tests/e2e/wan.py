"""The fixture `wan`: a cluster with the default Raft timeouts on shaped links, and clients that must not fail."""
from __future__ import annotations

import itertools
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import Any

import pytest
from certificates import Authority
from conftest import wait_until
from network import HostedCluster, HostedNode
from pages_hosts import Site
from traffic import SCHEMA, Client, elections_won, writing_steadily

SLOW_MS = 800  # a sync on a slow disk
# In "mixed", node 1 is this build and the others are the previous release.
VARIANTS = ["plain", "tls", "leases", "five", "mixed"]
every_variant = pytest.mark.parametrize("variant", VARIANTS)
unmixed_variants = pytest.mark.parametrize("variant", VARIANTS[:-1])


class Wan:
    def __init__(self, cluster: HostedCluster, variant: str, previous_release: str | None) -> None:
        self.cluster, self.net, self.nodes = cluster, cluster.net, cluster.nodes
        self.previous_release = previous_release
        self.size = 5 if variant == "five" else 3
        self.hosts = [self.net.host() for _ in range(self.size + 1)]  # one is spare
        self.clients: list[Client] = []
        self.flags = ["-read-lease", "250ms"] if variant == "leases" else []
        if variant == "tls":
            ca = Authority(cluster.directory)
            pair = ca.issue("node", sans=",".join("IP:" + host.address for host in self.hosts))
            self.flags = ["-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert, "-node-verify-client"]

    def add(self, *flags: str, **options: Any) -> HostedNode:
        options.setdefault("program", self.previous_release if self.nodes else None)
        if self.previous_release and not self.nodes:
            flags = (*flags, "-keep-sqlite")
        return self.cluster.add(*self.flags, *flags, host=self.hosts[len(self.nodes)], **options)

    def start(self, *flags: str, sync_ms: float | None = None, **link: Any) -> list[HostedNode]:
        """Starts the remaining nodes, and creates the table t. Returns the nodes, with the leader first.

        The links are shaped first, because a TCP connection remembers its shortest round trip.
        """
        if link:
            self.net.shape(**link)
        while len(self.nodes) < self.size:
            self.add(*flags, sync_ms=sync_ms, launch=bool(self.nodes))
        for node in self.nodes:
            node.wait_ready()
        self.cluster.wait_voters(self.size)
        self.cluster.wait_secret()
        self.nodes[0].write(SCHEMA)
        self.cluster.wait_same("SELECT count(*) FROM t")
        leader = self.cluster.leader()
        self.reset_elections()
        return sorted(self.nodes, key=lambda node: node is not leader)

    def client(self, node: HostedNode, params: str = "") -> Client:
        client = Client(node, params)
        self.clients.append(client)
        return client

    def steady_writes(self) -> AbstractContextManager[None]:
        """Four small writes a second, through the first two nodes in turn."""
        nodes = itertools.cycle(self.nodes[:2])
        return writing_steadily(lambda: self.client(next(nodes)))

    def durations(self) -> list[float]:
        """Of the successful requests."""
        return [seconds for client in self.clients for seconds in client.durations]

    def wait_requests(self, count: int) -> None:
        """Until so many of the clients that are created from now on have had a response."""
        first = len(self.clients)
        wait_until(lambda: sum(bool(c.successes or c.failures) for c in self.clients[first:]) >= count, f"{count} responses")

    def attach(self, site: Site) -> Site:
        """Points the site's launchers at this cluster."""
        site.flags += ["--nodes", ",".join(f"{node.host}:{node.http}" for node in self.nodes)]
        return site

    def reset_elections(self, node: HostedNode | None = None) -> None:
        """Takes the term from this node, or else waits for a leader that all nodes follow."""
        self.term = (node or self.cluster.leader()).term()
        self.earlier_elections = sum(elections_won(node.log_path) for node in self.nodes)

    def elections(self) -> int:
        """Those won since start() or reset_elections()."""
        return sum(elections_won(node.log_path) for node in self.nodes) - self.earlier_elections

    def wait_leader(self, *among: HostedNode, timeout: float = 30) -> None:
        wait_until(lambda: self.cluster.leader() in among, "leader " + " or ".join(node.id for node in among), timeout)

    def check(self, elections: int = 0) -> None:
        """No request has failed, there were so many elections, and all nodes have the same rows."""
        failures = [failure for client in self.clients for failure in client.failures]
        assert (len(failures), self.elections()) == (0, elections), f"{self.elections()} elections; {len(failures)} failures: {failures[:5]}"
        assert elections or {node.term() for node in self.cluster.alive()} == {self.term}, "the term has changed"
        self.cluster.wait_same("SELECT count(*), sum(length(a)) FROM t")


@pytest.fixture
def variant() -> str:
    return "plain"


@pytest.fixture
def wan(variant: str, request: pytest.FixtureRequest, net_cluster: HostedCluster) -> Iterator[Wan]:
    made = Wan(net_cluster, variant, request.getfixturevalue("previous_release") if variant == "mixed" else None)
    yield made
    for client in made.clients:
        client.close()
