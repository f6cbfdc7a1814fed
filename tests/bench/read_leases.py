"""Three voters with read leases, and rqlite-run --replica on a follower's file. A part of bench.py."""
import signal
import sqlite3
import statistics
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Any

from compare import application, postgres
from compare.run import output
from nodes import BIN, Cluster, kill_nodes
from rqlite_run import PARENT, ROUNDS, install, medians

LEASE_MS = 250
READS = ("point", "point read", "<= 1.3 x"), ("range", "100 rows", "<= 1.3 x"), ("transaction", "transaction of three reads", "<= 2 x")


def launcher(cluster: Cluster, path: Path, *flags: Any) -> list[Any]:
    return [Path(BIN, "rqlite-run"), "--nodes", ",".join(f"127.0.0.1:{node.http}" for node in cluster.nodes), "--db", path, *flags, "--"]


def compare_calls(local: list[Any], network: list[Any], file: list[Any], report: Any) -> None:
    for command in local, network, file:
        output(*command, "create")
    for name, title, goal in READS:
        ours, remote, theirs = (ms * 1000 for ms in medians([*local, name], [*network, name], [*file, name]))
        report.add(f"--replica: {title}", f"{ours / theirs:.2f} x a file", goal,
                   f"{ours:.1f} us, file {theirs:.1f} us, without --replica {remote:.1f} us")
    leased, plain = medians([*local, "write"], [*network, "write"])
    report.add("write with leases", f"{leased / plain:.2f} x without", "<= 1.35 x", f"{leased:.3f} ms, {plain:.3f} ms")


def compare_django(commands: list[list[Any]], report: Any) -> None:
    for command in commands:
        output(*command, "create", "persistent")
    ours, remote, theirs = medians(*([*command, "lazy", "persistent"] for command in commands))
    report.add("--replica: Django page with 21 queries", f"{ours / theirs:.2f} x PostgreSQL", ">= 1.9 x",
               f"{ours:.0f}/s, PostgreSQL {theirs:.0f}/s, without --replica {remote:.0f}/s")


def read_cpu_us(cluster: Cluster, level: str, count: int) -> float:
    """Of all nodes, for one read at a follower."""
    address = f"127.0.0.1:{cluster.leader()[1][0].http}"
    before = sum(node.cpu() for node in cluster.nodes)
    output(Path(BIN, "rqbench"), "-a", address, "-p", f"/db/query?level={level}", "-n", count, "SELECT * FROM small WHERE id = 5000")
    return (sum(node.cpu() for node in cluster.nodes) - before) * 1e6 / count


def compare_levels(leased: Cluster, plain: Cluster, count: int, report: Any) -> None:
    cases = (leased, "weak"), (leased, "none"), (plain, "weak")
    rounds = [[read_cpu_us(cluster, level, count) for cluster, level in cases] for _ in range(ROUNDS)]
    weak, none, forwarded = map(statistics.median, zip(*rounds, strict=True))
    report.add("weak read at a follower, CPU of all nodes", f"{weak / none:.2f} x none", "<= 1.15 x",
               f"{weak:.1f} us, none {none:.1f} us, without leases {forwarded:.1f} us")


def measure_stall(cluster: Cluster, report: Any) -> None:
    leader, followers = cluster.leader()
    followers[0].stop(signal.SIGKILL)
    times_ms, end = [], time.monotonic() + 10 * LEASE_MS / 1000
    while (start := time.monotonic()) < end:
        leader.post("/db/execute", ["UPDATE small SET v = v + 1 WHERE id = 1"])
        times_ms.append((time.monotonic() - start) * 1000)
    *_, second, longest = sorted(times_ms)
    report.add("stall of writes when a holder is killed", f"{longest:.0f} ms", f"{LEASE_MS} ms, once", f"next longest write {second:.0f} ms")


def run_leases(seconds: float, report: Any) -> None:
    python = install()
    django, calls = ([python, application.SOURCE / name, seconds / ROUNDS] for name in ("django_site.py", "sqlite_calls.py"))
    with tempfile.TemporaryDirectory(dir=PARENT) as base, postgres.running(PARENT, standbys=2) as server:
        leased, plain = (Cluster(tempfile.mkdtemp(dir=base), ["-on-disk", *flags]) for flags in ([f"-read-lease={LEASE_MS}ms"], []))
        path, file = Path(base, "app.db"), Path(base, "file.db")
        local, network = launcher(leased, path, "--replica", Path(leased.leader()[1][0].data, "db.sqlite")), launcher(plain, path)
        with closing(sqlite3.connect(file)) as db:
            db.execute("PRAGMA journal_mode=WAL")
        compare_calls([*local, *calls, path], [*network, *calls, path], [*calls, file], report)
        compare_django([[*local, *django, path], [*network, *django, path], [*django, server.dsn]], report)
        compare_levels(leased, plain, int(seconds * 2500), report)
        measure_stall(leased, report)
        kill_nodes()
