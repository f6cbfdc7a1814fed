"""Clusters on long, thin and lossy links and on slow disks, beside the physical limit. A part of bench.py.

Each profile starts a new cluster with default flags on the test network (tests/e2e/namespaces.py). Clients reach every
node without delay, so the figures show only what happens between the nodes.
"""
import argparse
import json
import os
import shutil
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from fnmatch import fnmatch
from functools import partial
from typing import Any, NamedTuple

from nodes import ROOT, RQLITED, Node, kill_nodes

sys.path.append(os.path.join(ROOT, "tests", "e2e"))
import namespaces  # noqa: E402
from certificates import Authority  # noqa: E402
from traffic import SCHEMA, Client, database_image, elections_won, repeating, writing_steadily  # noqa: E402

KB, MB = 1000, 1_000_000
TRANSFER_BYTES = 5 * MB
SLOW_SYNC_MS = 800
PATIENCE_S = 60
# Neither server gives up on a request that the link can still carry.
PARAMS = "timeout=120s&linearizable_timeout=120s"


class Link(NamedTuple):
    rtt_ms: float
    mbit: float
    loss: float = 0

    def __str__(self) -> str:
        return f"{self.rtt_ms:g} ms, {self.mbit:g} Mbit/s" + f", {self.loss:.0%} loss" * bool(self.loss)

    def seconds(self, round_trips: float, size: int = 0) -> float:
        """The physical limit, which ignores packet headers, TCP's slow start and retransmissions."""
        return round_trips * self.rtt_ms / 1000 + size * 8 / (self.mbit * 1e6)


class Figure(NamedTuple):
    name: str
    seconds: float | None  # None if no request succeeded
    limit_seconds: float


class GaveUp(Exception):
    pass


def wait_until(test: Callable[[], object], what: str) -> float:
    """Returns the seconds that it took."""
    start = time.monotonic()
    while not test():
        if time.monotonic() - start > PATIENCE_S:
            raise GaveUp(f"no {what} within {PATIENCE_S} s")
        time.sleep(0.01)
    return time.monotonic() - start


class Deployment:
    """A cluster on one kind of link. After start(), nodes[0] is the leader."""

    def __init__(self, net: namespaces.Network, directory: str, binary: str, link: Link, opts: argparse.Namespace) -> None:
        self.net, self.directory, self.binary, self.link = net, directory, binary, link
        self.size, self.seconds = opts.nodes, opts.seconds
        self.hosts = {str(n + 1): net.host() for n in range(self.size + 1)}  # one is spare
        self.disks = {n: namespaces.SlowDisk(f"{directory}/sync-delay{n}") for n in self.hosts}
        self.nodes: list[Node] = []
        self.clients: list[Client] = []
        self.flags = ["-read-lease", "250ms"] if opts.read_leases and binary != opts.rqlite else []
        if opts.tls:
            ca = Authority(directory)
            pair = ca.issue("node", sans=",".join("IP:" + host.address for host in self.hosts.values()))
            self.flags += ["-node-cert", pair.cert, "-node-key", pair.key, "-node-ca-cert", ca.cert]
        net.shape(**link._asdict())

    def add(self) -> Node:
        number = str(len(self.nodes) + 1)
        join = ["-join", f"{self.nodes[0].host}:{self.nodes[0].raft}"] if self.nodes else []
        node = Node(self.directory, self.flags + join, int(number), self.binary, self.disks[number].command([]))
        node.host = self.hosts[number].address
        with self.hosts[number].entered():
            node.launch()
        self.nodes.append(node)
        return node

    def start(self) -> None:
        for _ in range(self.size):
            wait_until(partial(self.responds, self.add(), "/readyz"), "ready node")
        wait_until(lambda: sum(n["voter"] for n in json.loads(self.nodes[0].get("/nodes")[1]).values()) == self.size, "cluster")
        with closing(Client(self.nodes[0], PARAMS)) as client:
            wait_until(partial(client.execute, SCHEMA.replace("TABLE", "TABLE IF NOT EXISTS")), "first write")
        for node in self.nodes:  # opens the connections for forwarding
            with closing(Client(node, PARAMS)) as client:
                wait_until(client.write, "first write")
                wait_until(client.read, "first read")
        self.nodes.sort(key=lambda node: self.raft(node)["state"] != "Leader")

    def responds(self, node: Node, path: str, expected: bytes = b"") -> bool:
        with closing(Client(node)) as client:
            body = client.request(path)
        return body is not None and expected in body

    def raft(self, node: Node) -> dict[str, Any]:
        return json.loads(node.get("/status")[1])["store"]["raft"]

    def elections(self) -> int:
        return sum(elections_won(node.log.name) for node in self.nodes)

    def client(self, index: int) -> Client:
        client = Client(self.nodes[index], PARAMS)
        self.clients.append(client)
        return client

    def host(self, index: int) -> namespaces.Host:
        return self.hosts[self.nodes[index].id]

    def median(self, index: int, action: Callable[[Client], object], seconds: float) -> float | None:
        """Repeats the action for that long, and at least three times."""
        client, until = self.client(index), time.monotonic() + seconds
        while len(client.successes) + len(client.failures) < 3 or time.monotonic() < until:
            if not action(client):
                self.seconds_until_write(index)
        return statistics.median(client.durations) if client.successes else None

    def seconds_until_write(self, index: int) -> float:
        """Retries with a timeout of a second. Those attempts do not count as failures."""
        with closing(Client(self.nodes[index], "timeout=1s")) as client:
            return wait_until(client.write, "write")


def slowest(*clients: Client) -> float | None:
    return max((seconds for client in clients for seconds in client.durations), default=None)


def small_requests(d: Deployment) -> Iterator[Figure]:
    for name, action in ("write of 100 B", Client.write), ("linearizable read", Client.read):
        yield Figure(name + " on the leader", d.median(0, action, d.seconds / 8), d.link.seconds(1))
        yield Figure(name + " on a follower", d.median(1, action, d.seconds / 8), d.link.seconds(2))


def concurrent_reads(d: Deployment) -> Iterator[Figure]:
    readers = [d.client(0) for _ in range(6)]
    with repeating(*(reader.read for reader in readers), pause=0):
        time.sleep(d.seconds / 2)
    durations = [seconds for reader in readers for seconds in reader.durations]
    for name, statistic in ("median", statistics.median), ("fastest", min):
        yield Figure(f"{name} linearizable read, 6 clients", statistic(durations) if durations else None, d.link.seconds(1))


def rows(size: int, d: Deployment) -> Iterator[Figure]:
    yield Figure(f"write of {size // KB:,} KB", d.median(0, partial(Client.write, size=size), d.seconds / 2), d.link.seconds(1, size))


def reads_beside_large_writes(index: int, d: Deployment) -> Iterator[Figure]:
    writers, readers = [d.client(index) for _ in range(3)], [d.client(i) for i in range(d.size)]
    start = time.monotonic()
    with repeating(*(reader.read for reader in readers)):
        with repeating(*(partial(writer.write, MB) for writer in writers), pause=0):
            time.sleep(4 * d.seconds)
        seconds = time.monotonic() - start
    count = sum(len(writer.successes) for writer in writers)
    yield Figure(f"time per 1 MB row, 3 writers on {'a follower' if index else 'the leader'}",
                 seconds / count if count else None, d.link.seconds(0, MB))
    for where, clients, round_trips in ("the leader", readers[:1], 1), ("a follower", readers[1:], 2):
        durations = [seconds for client in clients for seconds in client.durations]
        for name, statistic in ("median", statistics.median), ("slowest", max):
            yield Figure(f"{name} linearizable read on {where}", statistic(durations) if durations else None, d.link.seconds(round_trips))


def beside_small_requests(d: Deployment, name: str, transfer: Callable[[], object],
                          size: int = TRANSFER_BYTES) -> Iterator[Figure]:
    writer, reader = d.client(0), d.client(0)
    with repeating(writer.write, reader.read):
        start = time.monotonic()
        succeeded = transfer()
        seconds = time.monotonic() - start if succeeded else None
    yield Figure(f"{name} of {size // MB} MB", seconds, d.link.seconds(1, size))
    yield Figure("slowest small write beside it", slowest(writer), d.link.seconds(1))
    yield Figure("slowest linearizable read beside it", slowest(reader), d.link.seconds(1))


def load(size: int, d: Deployment) -> Iterator[Figure]:
    return beside_small_requests(d, "load", partial(d.client(0).load, database_image(size)), size)


def fill(d: Deployment) -> None:
    """Stores TRANSFER_BYTES while the rate is unlimited."""
    d.net.shape(rtt_ms=d.link.rtt_ms)
    client = d.client(0)
    for _ in range(TRANSFER_BYTES // (100 * KB)):
        client.write(100 * KB)
    client.execute("CREATE TABLE filled AS SELECT 'complete' AS a")
    d.net.shape(**d.link._asdict())


def backup(d: Deployment) -> Iterator[Figure]:
    fill(d)
    return beside_small_requests(d, "backup through a follower", partial(d.client(1).request, "/db/backup"))


def join(d: Deployment) -> Iterator[Figure]:
    fill(d)
    d.client(0).request("/snapshot?trailing_logs=1", b"")
    query = "/db/query?level=none&q=SELECT+a+FROM+filled"
    return beside_small_requests(d, "join", lambda: wait_until(partial(d.responds, d.add(), query, b"complete"), "join"))


def slow_disks(everywhere: bool, d: Deployment) -> Iterator[Figure]:
    for node in d.nodes if everywhere else d.nodes[:1]:
        d.disks[node.id].set(SLOW_SYNC_MS)
    start = time.monotonic()
    with writing_steadily(partial(d.client, 0)):
        time.sleep(14)
    limit = d.link.seconds(1) + everywhere * SLOW_SYNC_MS / 1000
    late = [end - begin for writer in d.clients for begin, end in writer.successes if begin > start + 10]
    where = "every node" if everywhere else "the leader"
    yield Figure(f"slowest write, {SLOW_SYNC_MS} ms syncs on {where}", slowest(*d.clients), limit)
    yield Figure("median write after 10 s", statistics.median(late) if late else None, limit)


def cut(seconds: float, d: Deployment) -> Iterator[Figure]:
    d.net.cut(d.host(1))
    with repeating(d.client(0).write, pause=0.5):
        time.sleep(seconds)
        d.net.restore()
        yield Figure(f"first write on a follower after a cut of {seconds} s", d.seconds_until_write(1), d.link.seconds(2))


def dead_connections(d: Deployment) -> Iterator[Figure]:
    d.net.drop_established(d.host(0), d.host(1))
    yield Figure("first write on a follower whose connections died", d.seconds_until_write(1), d.link.seconds(3))


def failover(dead: bool, d: Deployment) -> Iterator[Figure]:
    if dead:
        followers = [d.host(i) for i in range(1, d.size)]
        d.nodes[1].get("/nodes")
        d.net.drop_established(followers, followers)
    d.nodes[0].proc.kill()
    d.nodes[0].proc.wait()
    yield Figure("first write after kill -9" + ", with dead connections" * dead, d.seconds_until_write(1), d.link.seconds(2.5 + dead))


THIN, NEAR = Link(20, 10), Link(2, 1000)
Workload = Callable[[Deployment], Iterator[Figure]]
PROFILES: dict[str, tuple[Link, Workload]] = {
    **{f"small-{rtt}ms": (Link(rtt, 100), small_requests) for rtt in (2, 20, 80, 400)},
    "small-loss": (Link(80, 100, 0.01), small_requests),
    "row-100KB-250ms": (Link(250, 100), partial(rows, 100 * KB)),
    "row-100KB-loss": (Link(80, 100, 0.01), partial(rows, 100 * KB)),
    "row-1MB-2mbit": (Link(20, 2), partial(rows, MB)),
    "row-1MB-80ms": (Link(80, 100), partial(rows, MB)),
    "row-1MB-400ms": (Link(400, 100), partial(rows, MB)),
    "row-1MB-loss": (Link(80, 100, 0.01), partial(rows, MB)),
    "row-10MB-2ms": (NEAR, partial(rows, 10 * MB)),
    "row-10MB-80ms": (Link(80, 1000), partial(rows, 10 * MB)),
    "reads-concurrent": (Link(80, 100), concurrent_reads),
    "reads-leader": (THIN, partial(reads_beside_large_writes, 0)),
    "reads-follower": (THIN, partial(reads_beside_large_writes, 1)),
    "load": (THIN, partial(load, TRANSFER_BYTES)),
    "load-80ms": (Link(80, 1000), partial(load, 50 * MB)),
    "backup": (THIN, backup),
    "join": (THIN, join),
    "disk-leader": (NEAR, partial(slow_disks, False)),
    "disk-all": (NEAR, partial(slow_disks, True)),
    **{f"cut-{seconds}s": (THIN, partial(cut, seconds)) for seconds in (8, 27)},
    "dead-follower": (THIN, dead_connections),
    "dead-failover": (THIN, partial(failover, True)),
    "failover": (NEAR, partial(failover, False)),
}


class Result(NamedTuple):
    figures: list[Figure]
    elections: int | None  # None if the profile was not completed
    failures: list[str]


def measure(base: str, binary: str, profile: str, opts: argparse.Namespace) -> Result:
    link, workload = PROFILES[profile]
    directory = os.path.join(base, "network")
    os.mkdir(directory)
    with ExitStack() as stack:
        stack.callback(shutil.rmtree, directory)
        d = Deployment(stack.enter_context(namespaces.Network(opts.congestion_control)), directory, binary, link, opts)
        stack.callback(lambda: [client.close() for client in d.clients])
        stack.callback(kill_nodes)
        try:
            d.start()
            elections = d.elections()
            figures = list(workload(d))
            d.seconds_until_write(1)  # an election in progress counts too
            return Result(figures, d.elections() - elections, [failure for client in d.clients for failure in client.failures])
        except (GaveUp, OSError) as error:
            return Result([], None, [str(error)])


def duration(seconds: float | None) -> str:
    if seconds is None:
        return "failed"
    return f"{seconds:.2f} s" if seconds >= 1 else f"{seconds * 1000:.{int(seconds < 0.02)}f} ms"


def print_row(*cells: object) -> None:
    print("| " + " | ".join(f"{cell!s:<{width}}" for cell, width in zip(cells, (52, 8, 19, 19, 19), strict=False)) + " |", flush=True)


def print_results(profile: str, results: dict[str, Result]) -> None:
    print_row(f"**{profile}**: {PROFILES[profile][0]}", *[""] * (len(results) + 1))
    for i, (name, _, limit) in enumerate(max((result.figures for result in results.values()), key=len)):
        values = [result.figures[i].seconds if result.figures else None for result in results.values()]
        print_row(name, duration(limit), *(duration(value) + (f" ({value / limit:.2f} x)" if value else "") for value in values))
    print_row("elections; failed requests", "",
              *("gave up" if result.elections is None else f"{result.elections}; {len(result.failures)}" for result in results.values()))
    for system, result in results.items():
        if result.failures:
            print(f"{system}, first failure: {result.failures[0]}", file=sys.stderr)


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("options of --mode network", "--rqlite and --baseline add columns. --only selects among: "
                                    + ", ".join(PROFILES)).add_argument
    add("--tls", action="store_true", help="encrypt the traffic between nodes")
    add("--read-leases", action="store_true", help="give every node of rqlited -read-lease 250ms")
    add("--nodes", type=int, choices=[3, 5], default=3, help="size of the cluster (default 3)")
    add("--congestion-control", default="cubic", metavar="NAME", help="TCP's algorithm, such as bbr (default cubic)")


def selected(only: str) -> list[str]:
    return [profile for profile in PROFILES if any(fnmatch(profile, pattern) for pattern in (only or "*").split(","))]


def check_options(parser: argparse.ArgumentParser, opts: argparse.Namespace) -> None:
    """With --mode network and without root, also replaces this process with one in a user namespace."""
    if opts.mode != "network":
        for name in "tls", "read_leases", "nodes", "congestion_control":
            if getattr(opts, name) != parser.get_default(name):
                parser.error(f"--{name.replace('_', '-')} applies only to --mode network")
        return
    for pattern in opts.only.split(","):
        if not selected(pattern):
            parser.error(f"--only {pattern} matches none of: {', '.join(PROFILES)}")
    if reason := namespaces.unavailable():
        sys.exit("--mode network " + reason)
    if not namespaces.privileged():
        os.execvp(namespaces.UNPRIVILEGED[0], [*namespaces.UNPRIVILEGED, sys.executable, *sys.argv])


def run_network(base: str, opts: argparse.Namespace) -> None:
    systems = {name: path for name, path in (("rqlited", RQLITED), ("baseline", opts.baseline), ("rqlite", opts.rqlite)) if path}
    print_row("Profile", "Limit", *systems)
    print_row(*["---"] * (len(systems) + 2))
    for profile in selected(opts.only):
        print_results(profile, {name: measure(base, binary, profile, opts) for name, binary in systems.items()})
