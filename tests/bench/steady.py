"""Latency under a steady load, beside PostgreSQL. A part of bench.py.

Updates arrive on schedule, whatever the responses do. Each changes an indexed column in a random row of 1 KB.
Every server gets the same schedule from the same client (steady_client.py), and a latency counts from the scheduled time.
Each system is filled once. The systems then take turns, and each finishes its background work before the next begins.
"""
import argparse
import http.client
import json
import math
import os
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from typing import IO

import steady_client
from compare import postgres
from compare.results import layout, number, ratio_cell
from compare.run import interleave, series, verify
from nodes import RQLITED, Node, kill_nodes

POSTGRES = "PostgreSQL"
SYSTEMS = {"memory": "rqlited", "disk": "rqlited -on-disk", "baseline-memory": "baseline", "baseline-disk": "baseline -on-disk",
           "postgres": POSTGRES, "rqlite": "rqlite"}
QUANTILES = {"p50": 0.5, "p99": 0.99, "p99.9": 0.999, "Longest": 1.0}
ROWS_PER_MB = 975  # four rows per page, and the index
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, n INTEGER, pad TEXT)"
INDEX = "CREATE INDEX t_k ON t(k)"
WARM_UP_S = 1
PLOT_STEP_S = 0.1


@dataclass
class System:
    name: str
    nodes: int
    client: steady_client.Protocol
    server: Node | postgres.Postgres
    members: list[Node]  # empty for PostgreSQL
    updates: int = 0
    rounds: list[dict[str, float]] = field(default_factory=list)
    timelines: list[list[float]] = field(default_factory=list)  # the longest latency of each PLOT_STEP_S


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("options of --mode steady, which also takes --rounds, --baseline, --rqlite, --dir and --out").add_argument
    add("--systems", nargs="+", choices=SYSTEMS, help="default: all that have a binary")
    add("--cluster-sizes", nargs="+", type=int, choices=(1, 3), default=[1, 3], help="numbers of nodes (default both)")
    add("--rate", type=int, default=1000, help="updates per second (default 1000)")
    add("--cold", action="store_true", help="evict the database from the page cache before each run")
    add("--busy-disk", action="store_true", help="write and sync 32 MB of another file twice a second during each run")


def make_file(path: Path, rows: int) -> None:
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.executescript(f"PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; {TABLE};"
                         f"{series(rows)} INSERT INTO t SELECT i, abs(random() % {steady_client.KEYS}), 0, hex(randomblob(490)) FROM n; {INDEX}")


def wait_for_table(node: Node) -> None:
    deadline = time.monotonic() + 600
    while b'"values"' not in node.get("/db/query?level=none&q=SELECT+id+FROM+t+LIMIT+1")[1]:
        if time.monotonic() > deadline:
            sys.exit(f"a node of {node.binary} did not receive the database")
        time.sleep(0.1)


def quiesce(system: System) -> None:
    """Does now what a timer would otherwise do in another system's turn."""
    for node in system.members:
        connection = http.client.HTTPConnection(node.host, node.http, timeout=600)
        with closing(connection):
            connection.request("POST", "/snapshot")
            connection.getresponse().read()  # it may have nothing new, or be in progress
        node.settle()
    if not system.members:
        system.server.value("CHECKPOINT")
    os.sync()


def start_nodes(key: str, size: int, file: Path, opts: argparse.Namespace) -> System:
    binary = opts.rqlite if key == "rqlite" else opts.baseline if key.startswith("baseline") else RQLITED
    flags = ["-on-disk"] if key.endswith("disk") else []
    directory = tempfile.mkdtemp(dir=file.parent)
    leader = Node(directory, flags, binary=binary)
    leader.start()
    with file.open("rb") as body, closing(http.client.HTTPConnection(leader.host, leader.http, blocksize=1 << 20)) as connection:
        connection.request("POST", "/boot", body, {"Content-Length": str(file.stat().st_size)})
        verify(f"status of /boot on {SYSTEMS[key]}", connection.getresponse().status, 200)
    nodes = [leader, *(Node(directory, [*flags, "-join", f"127.0.0.1:{leader.raft}"], n, binary) for n in range(2, size + 1))]
    for follower in nodes[1:]:
        follower.start()
        wait_for_table(follower)
    return System(SYSTEMS[key], size, steady_client.Http(leader.http), leader, nodes)


def start_postgres(stack: ExitStack, size: int, rows: int, directory: Path) -> System:
    fill = f"INSERT INTO t SELECT i, random() * {steady_client.KEYS - 1}, 0, repeat(md5(i::text), 30) FROM generate_series(1, {rows}) i"
    server = stack.enter_context(postgres.running(directory, size - 1, [TABLE, fill, INDEX, "VACUUM ANALYZE t"]))
    return System(POSTGRES, size, steady_client.Postgres(server.env), server, [])


@contextmanager
def started(keys: list[str], size: int, rows: int, file: Path, opts: argparse.Namespace) -> Iterator[list[System]]:
    with ExitStack() as stack:
        stack.callback(kill_nodes)
        systems = []
        for key in keys:
            print(f"filling {SYSTEMS[key]}, {size} node(s)", file=sys.stderr)
            systems.append(start_postgres(stack, size, rows, file.parent) if key == "postgres" else start_nodes(key, size, file, opts))
            quiesce(systems[-1])
        yield systems


def evict(system: System) -> None:
    directories = [node.data for node in system.members] or [system.server.directory]
    for path in (path for directory in directories for path in Path(directory).rglob("*") if path.is_file()):
        with suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def busy_disk(directory: Path) -> Iterator[None]:
    def write(file: IO[bytes]) -> None:
        block = os.urandom(1 << 20)
        while not done.wait(0.5 - time.monotonic() % 0.5):
            for megabyte in range(32):
                os.pwrite(file.fileno(), block, megabyte << 20)
            os.fdatasync(file.fileno())

    done = threading.Event()
    with tempfile.TemporaryFile(dir=directory) as file, ThreadPoolExecutor() as pool:
        writer = pool.submit(write, file)
        try:
            yield
        finally:
            done.set()
        writer.result()


def measure(system: System, rows: int, seed: int, opts: argparse.Namespace) -> None:
    if opts.cold:
        evict(system)
    with busy_disk(opts.dir) if opts.busy_disk else nullcontext():
        latencies = steady_client.run(system.client, rows, opts.rate, WARM_UP_S + opts.seconds, seed)
    quiesce(system)
    system.updates += len(latencies)
    latencies = [1000 * seconds for seconds in latencies[WARM_UP_S * opts.rate:]]
    ordered, step = sorted(latencies), math.ceil(opts.rate * PLOT_STEP_S)
    system.rounds.append({name: ordered[math.ceil(len(ordered) * share) - 1] for name, share in QUANTILES.items()})
    system.timelines.append([max(latencies[at:at + step]) for at in range(0, len(latencies), step)])
    print(f"{system.name}, {system.nodes} node(s):", ", ".join(f"{name} {number(ms)}" for name, ms in system.rounds[-1].items()), file=sys.stderr)


def table(systems: list[System]) -> str:
    def ratio(system: System, name: str) -> str:
        peers = [each for each in systems if each.name == POSTGRES and each.nodes == system.nodes and each is not system]
        return ratio_cell([ours[name] / theirs[name] for peer in peers for ours, theirs in zip(system.rounds, peer.rounds, strict=True)])

    return layout(["Nodes", "System", *(f"{name} (ms)" for name in QUANTILES), "p99: ratio (range)", "p99.9: ratio (range)"], [
        [str(system.nodes), system.name, *(number(median(each[name] for each in system.rounds)) for name in QUANTILES),
         ratio(system, "p99"), ratio(system, "p99.9")] for system in systems])


def report(systems: list[System], out: Path) -> None:
    out.mkdir(parents=True, exist_ok=True)
    results = out / "steady.json"
    results.write_text(json.dumps({"step_s": PLOT_STEP_S, "systems": [
        {"name": each.name, "nodes": each.nodes, "rounds": each.rounds, "timelines": each.timelines} for each in systems]}))
    results.with_suffix(".md").write_text(table(systems) + "\n")
    print(table(systems), flush=True)
    # Only Debian's interpreter is certain to find Debian's matplotlib.
    subprocess.run(["/usr/bin/python3", Path(__file__).with_name("steady_chart.py"), results, results.with_suffix(".svg")], check=True)
    print(f"The results are in {out}", file=sys.stderr)


def run_steady(opts: argparse.Namespace) -> None:
    lacking = [key for key in SYSTEMS if (key == "rqlite" and not opts.rqlite) or (key.startswith("baseline") and not opts.baseline)]
    keys = [key for key in SYSTEMS if (key in opts.systems if opts.systems else key not in lacking)]
    if set(keys) & set(lacking):
        sys.exit("--systems names a system without a binary; add --baseline or --rqlite")
    if min(opts.rate, opts.rounds, opts.megabytes, opts.seconds * opts.rate) < 1:
        sys.exit("--rate, --rounds, --megabytes and --seconds must be positive")
    rows, finished = opts.megabytes * ROWS_PER_MB, []
    for size in opts.cluster_sizes:
        with tempfile.TemporaryDirectory(prefix="rqlited-bench-", dir=opts.dir.resolve()) as directory:
            os.chmod(directory, 0o711)  # PostgreSQL may run as another user
            file = Path(directory, "filled.sqlite")
            make_file(file, rows)
            with started(keys, size, rows, file, opts) as systems:
                by_name = {system.name: system for system in systems}
                for name in interleave(by_name, opts.rounds):
                    measure(by_name[name], rows, len(by_name[name].rounds), opts)
                for system in systems:
                    verify(f"updates in {system.name}", system.server.value("SELECT sum(n) FROM t"), system.updates)
            finished += systems
    report(finished, opts.out)
