"""Large writes on three nodes with -on-disk: imports, commits and JSON batches. A part of bench.py.

BASELINE names another rqlited, such as the previous release, to compare the JSON batches with.
"""
import http.client
import json
import os
import random
import shutil
import sqlite3
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from nodes import BIN, RQLITED, Cluster, Node
from pages import ROUNDS as SMALL_ROUNDS
from pages import SCHEMA, Program, compare, compile_calls

ROUNDS = 3
IMPORT_MB = 100
COMMIT_MB = 20
ROW_BYTES = 1000
BATCH_ROWS = 5000
BATCHES = 40


class Cost(NamedTuple):
    seconds: float
    cpu_seconds: float  # of a node, with its background work
    written_bytes: float  # the same


def texts(length: int) -> Iterator[str]:
    """Words whose frequencies follow Zipf's law, so that they compress about as well as prose."""
    rng = random.Random(1)
    words = ["".join(rng.choices("eeetttaaooiinnsshrdlcumwfgypb", k=rng.randint(2, 9))) for _ in range(5000)]
    corpus = " ".join(rng.choices(words, [1 / rank for rank in range(1, len(words) + 1)], k=1_000_000))
    while True:
        for start in range(0, len(corpus) - length, length):
            yield corpus[start:start + length]


def create_source(path: Path) -> None:
    """Rows of text and rows of random bytes alternate."""
    text = texts(ROW_BYTES)
    with closing(sqlite3.connect(path)) as db, db:
        db.execute("PRAGMA journal_mode=WAL")
        db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name)")
        db.executemany("INSERT INTO t(name) VALUES(?)",
                       ((next(text) if row % 2 else os.urandom(ROW_BYTES),) for row in range(IMPORT_MB * 1000)))


@contextmanager
def new_cluster(base: Path, binary: str = RQLITED) -> Iterator[Cluster]:
    directory = base / "cluster"
    directory.mkdir()
    cluster = Cluster(str(directory), ["-on-disk"], binary)
    yield cluster
    for node in cluster.nodes:
        node.proc.kill()
        node.proc.wait()
    shutil.rmtree(directory)


def launcher(cluster: Cluster) -> list[Any]:
    return [Path(BIN, "rqlite-run"), "--nodes", ",".join(f"127.0.0.1:{node.http}" for node in cluster.nodes), "--db", "app.db"]


def post(node: Node, path: str, body: bytes, content_type: str) -> None:
    with closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=600)) as connection:
        connection.request("POST", path, body, {"Content-Type": content_type})
        response = connection.getresponse()
        text = response.read()
    if response.status not in (200, 204) or b'"error"' in text:
        raise RuntimeError(f"{path}: {response.status} {text[:300]!r}")


def measure(cluster: Cluster, work: Callable[[], object], snapshot: bool = False) -> Cost:
    """With a snapshot, the cost includes what the nodes would write later."""
    def totals() -> tuple[float, float]:
        for node in cluster.nodes:
            node.settle()
        return statistics.mean(node.cpu() for node in cluster.nodes), statistics.mean(node.written() for node in cluster.nodes)

    os.sync()
    cpu, written = totals()
    began = time.monotonic()
    work()
    seconds = time.monotonic() - began
    for node in cluster.nodes if snapshot else ():
        node.settle()
        post(node, "/snapshot", b"", "text/plain")
    cpu_after, written_after = totals()
    return Cost(seconds, cpu_after - cpu, written_after - written)


def median(costs: list[Cost]) -> Cost:
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


def measure_import(base: Path, source: Path, report: Any) -> None:
    image, loads, imports = source.read_bytes(), [], []
    for _ in range(ROUNDS):
        with new_cluster(base) as cluster:
            loads.append(measure(cluster, partial(post, cluster.leader()[0], "/db/load", image, "application/octet-stream"), snapshot=True))
        with new_cluster(base) as cluster:
            host = base / "cluster/host"
            host.mkdir()
            shutil.copy(source, host / "app.db")
            command = [*launcher(cluster), "--pages", "--app", "import", "--import"]
            imports.append(measure(cluster, partial(subprocess.run, command, cwd=host, check=True, stderr=subprocess.DEVNULL), snapshot=True))
    load, pages = median(loads), median(imports)
    report.add(f"--pages import of {IMPORT_MB} MB, x /db/load's rate", f"{load.seconds / pages.seconds:.2f} x", ">= 0.7 x",
               f"{pages.seconds:.2f} s and {load.seconds:.2f} s; a node's CPU {pages.cpu_seconds:.2f} s and {load.cpu_seconds:.2f} s")
    report.add("bytes that a node writes per imported byte", f"{pages.written_bytes / len(image):.1f}", "<= 5",
               f"/db/load: {load.written_bytes / len(image):.1f}")


def measure_commits(base: Path, source: Path, seconds: float, report: Any) -> None:
    calls = compile_calls(base)
    insert = f"INSERT INTO t(name) SELECT name FROM source.t LIMIT {COMMIT_MB * 1000}"
    with new_cluster(base) as cluster:
        forwarded = Program(base / "cluster/forwarded", *launcher(cluster), "--", calls).wait_ready()
        plain = Program(base / "cluster/plain", calls).wait_ready()
        forwarded.time(SCHEMA % (1000, 10))
        pages = Program(base / "cluster/pages", *launcher(cluster), "--pages", "--app", "commits", "--", calls).wait_ready()
        for program in pages, plain:
            program.time(SCHEMA % (1000, 10) + f"PRAGMA synchronous=NORMAL; ATTACH 'file:{source}?immutable=1' AS source")
        ratio, note = compare(pages, forwarded, f"commit {seconds / SMALL_ROUNDS}")
        report.add("small --pages commit, x a forwarded INSERT", ratio, "<= 1.4 x", note)
        rounds = [[measure(cluster, partial(program.time, insert)) for program in (pages, plain)] for _ in range(2 * ROUNDS + 1)]
        ours, theirs = (median(list(costs)) for costs in zip(*rounds, strict=True))
        report.add(f"--pages commit of {COMMIT_MB} MB, x a file's time", f"{ours.seconds / theirs.seconds:.1f} x", "<= 4 x",
                   f"{ours.seconds:.3f} s and {theirs.seconds:.3f} s")
        for program in pages, forwarded, plain:
            program.stop()


def send_batches(base: Path, binary: str, bodies: list[bytes]) -> tuple[Cost, int]:
    """Also returns the size of the leader's log."""
    def send() -> None:
        for body in bodies:
            post(leader, "/db/execute?transaction", body, "application/json")

    with new_cluster(base, binary) as cluster:
        leader = cluster.leader()[0]
        leader.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)"])
        return measure(cluster, send), sum(path.stat().st_blocks * 512 for path in Path(leader.data, "wal").iterdir())


def measure_batches(base: Path, report: Any) -> None:
    text = texts(200)
    bodies = [json.dumps([["INSERT INTO t(name) VALUES(?)", next(text)] for _ in range(BATCH_ROWS)]).encode() for _ in range(BATCHES)]
    megabytes = sum(map(len, bodies)) / 1e6
    binaries = [RQLITED, *filter(None, [os.environ.get("BASELINE")])]
    rounds = [[send_batches(base, binary, bodies) for binary in binaries] for _ in range(ROUNDS)]
    costs = [median([cost for cost, _ in results]) for results in zip(*rounds, strict=True)]
    logs = [log_bytes / 1e6 for _, log_bytes in rounds[0]]
    note = "; ".join(f"{megabytes / cost.seconds:.1f} MB/s, a node's CPU {cost.cpu_seconds:.2f} s" for cost in costs)
    if len(binaries) == 1:
        report.add(f"JSON batches of {BATCH_ROWS} text rows", f"{megabytes / costs[0].seconds:.1f} MB/s", "set BASELINE", note)
        return
    report.add(f"JSON batches of {BATCH_ROWS} text rows, x BASELINE", f"{costs[1].seconds / costs[0].seconds:.2f} x", ">= 2 x v1.1.0", note)
    report.add("the log's size after them, x BASELINE", f"{logs[0] / logs[1]:.2f} x", "<= 1.5 x v1.1.0",
               f"{logs[0]:.1f} and {logs[1]:.1f} MB for {megabytes:.1f} MB")


def run_large_writes(base: str, seconds: float, only: str, report: Any) -> None:
    source = Path(base, "source.db")
    create_source(source)
    if only in "import":
        measure_import(Path(base), source, report)
    if only in "commits":
        measure_commits(Path(base), source, seconds, report)
    if only in "batches":
        measure_batches(Path(base), report)
