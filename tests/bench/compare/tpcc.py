"""A workload in the manner of TPC-C through JDBC: rates beside PostgreSQL, and the server's instructions."""
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from typing import NamedTuple

from nodes import Cluster, Node, process_cpu

from . import java, postgres, relay
from .instructions import OUR_MARK, callgrind


class Size(NamedTuple):
    warehouses: int
    items: int
    customers: int


class Case(NamedTuple):
    clients: int
    round_trip_ms: int


FULL, SMALL = Size(4, 100_000, 3000), Size(1, 10_000, 300)
CASES = Case(1, 0), Case(16, 0), Case(16, 1)
WARM_UP_SLICES = 8
BASELINE_MODES = "", "concurrent=true"
OUR_MODES = *BASELINE_MODES, "locking=true&merge_inserts=true"  # pgjdbc merges inserts too
REFERENCE = "PostgreSQL, `READ COMMITTED`"
# Sequential scans and promoted predicate locks cause false conflicts at SERIALIZABLE.
POSTGRES_SETTINGS = {"enable_seqscan": "off", "max_pred_locks_per_transaction": 4096, "max_pred_locks_per_page": 256,
                     "log_min_messages": "fatal"}
COUNTED = {"transactions": ("TPC-C transaction", 200), "batches": ("Batch of 100 inserts", 30)}


class Client:
    """A JVM that runs the class TpccClient."""

    def __init__(self, jar: str, size: Size) -> None:
        self.process = subprocess.Popen(java.command(jar, "TpccClient", *size), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def call(self, *words: object) -> list[int]:
        assert self.process.stdout
        print(*words, sep="\t", file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        if not line:
            sys.exit(f"the Java client failed in '{words[0]}'")
        return [int(word) for word in line.split()]

    def settle(self) -> None:
        """Wait for the JIT compiler, which would slow down the next system."""
        for _ in range(100):
            before = process_cpu(self.process.pid)
            time.sleep(0.05)
            if process_cpu(self.process.pid) - before < 0.005:
                return

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()


class System(NamedTuple):
    client: Client
    port: int
    url: Callable[[int, str], str]
    cpu: Callable[[], float]
    settle: Callable[[], None]
    modes: dict[str, str]  # URL options by title


class Sample(NamedTuple):
    rate: float
    aborted_percent: float
    server_ms: float
    client_ms: float


def loaded_nodes(directory: Path, release: java.Release, client: Client, count: int = 1) -> list[Node]:
    """The leader comes first."""
    if count == 1:
        leader, followers = Node(tempfile.mkdtemp(dir=directory), [], binary=release.server, wrapper=java.OWN_SESSION), []
        leader.start()
    else:
        leader, followers = Cluster(tempfile.mkdtemp(dir=directory), binary=release.server, wrapper=java.OWN_SESSION).leader()
    client.call("load", java.our_url(leader.http))
    for node in leader, *followers:
        with closing(HTTPConnection("127.0.0.1", node.http)) as http:
            http.request("POST", "/snapshot")
            http.getresponse().read()
    return [leader, *followers]


def total_cpu(nodes: list[Node]) -> float:
    return sum(node.cpu() for node in nodes)


def start_systems(stack: ExitStack, directory: Path, releases: list[java.Release], size: Size, count: int) -> Iterator[System]:
    for release in releases:
        client = stack.enter_context(closing(Client(release.jar, size)))
        nodes = loaded_nodes(directory, release, client, count)
        modes = {f"{release.name}, `{options}`" if options else release.name: options
                 for options in (OUR_MODES if release is releases[0] else BASELINE_MODES)}
        yield System(client, nodes[0].http, java.our_url, partial(total_cpu, nodes), nodes[0].settle, modes)
    settings = [f"ALTER SYSTEM SET {name} = '{value}'" for name, value in POSTGRES_SETTINGS.items()]
    server = stack.enter_context(postgres.running(directory, standbys=count - 1, setup=settings))
    client = stack.enter_context(closing(Client(releases[0].jar, size)))
    port = int(server.env["PGPORT"])
    client.call("load", java.postgres_url(server, port))
    server.value("VACUUM ANALYZE")
    server.value("CHECKPOINT")
    yield System(client, port, partial(java.postgres_url, server), server.cpu, lambda: None,
                 {REFERENCE: "", "PostgreSQL, `SERIALIZABLE`": "options=-c%20default_transaction_isolation=serializable"})


def measure(system: System, slice_ms: int) -> Sample:
    server = system.cpu()
    in_time, completed, aborted, client_ns = system.client.call("run", slice_ms)
    if not in_time:
        sys.exit(f"no transaction completed in {slice_ms} ms; increase the milliseconds")
    system.client.settle()
    system.settle()
    return Sample(in_time * 1000 / slice_ms, 100 * aborted / (completed + aborted),
                  (system.cpu() - server) * 1000 / completed, client_ns / 1e6 / completed)


def measure_case(systems: list[System], case: Case, rounds: int, slice_ms: int) -> dict[str, list[Sample]]:
    samples = defaultdict(list)
    with ExitStack() as stack:
        modes = []
        for system in systems:
            port = stack.enter_context(relay.delayed(system.port, case.round_trip_ms))
            modes += [(system, title, system.url(port, options)) for title, options in system.modes.items()]
        for turn in range(1 + rounds):
            for system, title, url in modes[::-1 if turn % 2 else 1]:
                system.client.call("connect", url, case.clients)
                samples[title].append(measure(system, slice_ms))
        for system in systems:
            system.client.call("disconnect")
    return {title: turns[1:] for title, turns in samples.items()}  # new connections have cold caches


def report(case: Case, samples: dict[str, list[Sample]]) -> None:
    label = f"{case.clients}" + f", {case.round_trip_ms} ms away" * bool(case.round_trip_ms)
    for title, rounds in samples.items():
        typical = Sample(*map(median, zip(*rounds, strict=True)))
        ratio = median(own.rate / peer.rate for own, peer in zip(rounds, samples[REFERENCE], strict=True))
        print(f"| {label} | {title} | {typical.rate:,.0f} | {ratio:.2f} | {typical.aborted_percent:.1f} % "
              f"| {typical.server_ms:.2f} | {typical.client_ms:.2f} |", flush=True)


def rates(directory: Path, releases: list[java.Release], size: Size, nodes: int, rounds: int, slice_ms: int) -> None:
    with ExitStack() as stack:
        systems = list(start_systems(stack, directory, releases, size, nodes))
        for system in systems:  # one client leaves a core to the JIT compiler
            system.client.call("connect", system.url(system.port, ""), 1)
            measure(system, WARM_UP_SLICES * slice_ms)
        print("| Clients | System | Transactions/s | Ratio | Aborted | Server CPU (ms) | Client CPU (ms) |\n" + "| --- " * 7 + "|")
        for case in CASES:
            report(case, measure_case(systems, case, rounds, slice_ms))
        for system in systems:
            system.client.call("check", system.url(system.port, ""))


def count_instructions(directory: Path, release: java.Release, profiles: Path | None) -> Iterator[float]:
    with closing(Client(release.jar, SMALL)) as client:
        node, = loaded_nodes(directory, release, client)
        node.post("/db/execute", ["CREATE TABLE event (id INTEGER PRIMARY KEY, account INTEGER, note TEXT)"])
        node.stop()
        node.wrapper = callgrind(directory, OUR_MARK)
        node.start()
        client.call("connect", java.our_url(node.http), 1)
        for command, (_, times) in COUNTED.items():
            for repeats in times // 2, times:  # the first warms up
                client.call(command, repeats)
                node.value(OUR_MARK.steps[0].sql)
                dump, = directory.glob("counts-*.*")
                profile = dump.replace(directory / "profile")
            yield int(re.findall(r"^totals: (\d+)", profile.read_text(), re.M)[0]) / times
            if profiles:
                shutil.copy(profile, profiles / f"{release.name}-{command}.callgrind")
        node.stop()
        node.wrapper = ()
        node.start()
        client.call("check", java.our_url(node.http))
        node.stop()


def instructions(directory: Path, releases: list[java.Release], profiles: Path | None) -> None:
    if profiles:
        profiles.mkdir(parents=True, exist_ok=True)
    columns = [list(count_instructions(directory, release, profiles)) for release in releases]
    print("| Workload |", *(f"{release.name} |" for release in releases))
    print("| --- " * (1 + len(releases)) + "|")
    for row, (title, _) in enumerate(COUNTED.values()):
        print(f"| {title} |", *(f"{round(column[row], -3):,.0f} |" for column in columns))
