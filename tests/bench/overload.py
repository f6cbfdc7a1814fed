"""Successes against offered load, beside rqlite. A part of bench.py.

Each of three nodes has a CPU quota, so that the load generator is never the limit. A statement scans 100,000 rows.
Clients arrive at a fixed rate, close their connection after 2 s, and try three times.
Capacity is the rate of two clients that wait for each response. Each point has a new cluster, because a backlog would spoil the next one.

--only selects points, as in "write:2,read:*,*:spike".
"""
import contextlib
import fnmatch
import json
import re
import shutil
import subprocess
import time
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

import cgroups
from nodes import BIN, ROOT, RQLITED, Node, kill_nodes

QUOTA_US = 25_000  # of each 100 ms
WORKLOADS = {"write": ["UPDATE t SET n = n + 1 WHERE k = 7"], "read": ["-p", "/db/query", "SELECT n FROM t WHERE k = 7"]}
LOADS = "0.5", "1", "2", "5", "spike"
NORMAL, SPIKE, SPIKE_S, RECOVERY_S = 0.6, 3, 5, 10


@contextlib.contextmanager
def cluster(base: Path, binary: str) -> Iterator[Node]:
    """Yields the leader."""
    base.mkdir()
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, base)
        try:
            wrappers = [cgroups.wrapper(stack, "cpu", {"cpu.cfs_quota_us": QUOTA_US, "cpu.shares": 100_000}, {"cpu.max": QUOTA_US, "cpu.weight": 10_000})
                        for _ in range(3)]
        except OSError as error:
            raise SystemExit(f"this benchmark needs cgroups with a CPU quota; run it as root: {error}") from error
        stack.callback(kill_nodes)
        leader = Node(str(base), [], 1, binary, wrappers[0])
        leader.start()
        for number in 2, 3:
            Node(str(base), ["-join", f"127.0.0.1:{leader.raft}"], number, binary, wrappers[number - 1]).start()
        leader.post("/db/execute", ["CREATE TABLE t(k INTEGER, n INTEGER)",
                                    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) INSERT INTO t SELECT i, 0 FROM n"])
        yield leader


def rqbench(node: Node, workload: str, *flags: str) -> subprocess.Popen[str]:
    return subprocess.Popen([Path(BIN, "rqbench"), "-a", f"127.0.0.1:{node.http}", *flags, *WORKLOADS[workload]], stdout=subprocess.PIPE, text=True)


def offer(node: Node, workload: str, rate: float, seconds: float) -> subprocess.Popen[str]:
    return rqbench(node, workload, "-rate", str(rate), "-d", f"{seconds}s", "-timeout", "2s", "-retries", "2", "-l")


def result(process: subprocess.Popen[str], required: str) -> dict[str, str]:
    text = process.communicate()[0]
    values = dict(re.findall(r"^([^:\n]+): (.*)$", text, re.MULTILINE))
    if required not in values:
        raise SystemExit(text)
    return values


def term(node: Node) -> int | None:
    with contextlib.suppress(OSError, ValueError):
        return int(json.loads(node.get("/status")[1])["store"]["raft"]["term"])
    return None


def slowest_probe(node: Node, load: subprocess.Popen[str]) -> float:
    slowest = 0.0
    while load.poll() is None:
        begun = time.monotonic()
        with contextlib.suppress(OSError):
            node.get("/readyz")
        slowest = max(slowest, time.monotonic() - begun)
        time.sleep(0.5)
    return slowest


def measure(node: Node, workload: str, load: str, seconds: float) -> tuple[float, float]:
    """Prints a row. Returns the offered and the successful requests per second."""
    capacity = float(result(rqbench(node, workload, "-c", "2", "-d", "4s"), "Requests/sec")["Requests/sec"])
    first_term = term(node)
    rate = capacity * (NORMAL if load == "spike" else float(load))
    with contextlib.ExitStack() as stack:
        if load == "spike":
            for factor, length_s in (SPIKE, SPIKE_S), (NORMAL, RECOVERY_S):
                stack.enter_context(offer(node, workload, factor * capacity, length_s))
                time.sleep(length_s)
        process = offer(node, workload, rate, seconds)
        probe_s = slowest_probe(node, process)
        values = result(process, "Offered")
    succeeded, last_term = float(values.get("Requests/sec", 0)), term(node)
    cells = [workload, f"{NORMAL}, {RECOVERY_S} s after a spike" if load == "spike" else load, f"{capacity:.1f}", f"{succeeded:.1f}",
             f"{succeeded / capacity:.0%}", values.get("Latency p50", ""), values.get("Latency p99", ""), f"{probe_s:.2f}",
             str(last_term - first_term) if first_term and last_term else "unknown"]
    print("|", " | ".join(cells), "|", flush=True)
    return rate, succeeded


def run_overload(base: str, opts: Namespace) -> None:
    curves: dict[str, dict[str, list[tuple[float, float]]]] = {}
    points = [(workload, load) for workload in WORKLOADS for load in LOADS
              if any(fnmatch.fnmatch(f"{workload}:{load}", pattern) for pattern in (opts.only or "*").split(","))]
    if not points:
        raise SystemExit("--only matches nothing; try write:2 or read:*")
    for name, binary in ("rqlited", RQLITED), ("rqlite", opts.rqlite):
        if not binary:
            continue
        print(f"\n{name}\n\n| Workload | Load, times capacity | Capacity, 1/s | Successes, 1/s | Of capacity | p50 | p99 | Slowest /readyz, s | Elections |")
        print("| --- " * 9 + "|")
        for workload, load in points:
            with cluster(Path(base, name), str(binary)) as leader:
                point = measure(leader, workload, load, opts.seconds)
            if load != "spike":
                curves.setdefault(workload, {}).setdefault(name, []).append(point)
    if curves:
        results = Path(ROOT, "build", "bench", "overload.json")
        results.write_text(json.dumps(curves))
        # Only Debian's interpreter is certain to find Debian's matplotlib.
        subprocess.run(["/usr/bin/python3", Path(__file__).with_name("overload_chart.py"), results, results.with_suffix(".svg")], check=True)
        print(f"\nchart: {results.with_suffix('.svg')}")
