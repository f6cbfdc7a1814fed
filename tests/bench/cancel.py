"""What cancellation takes and costs: `make bench ARGS="--mode cancel"`.

The cost is measured against the last release without verdicts.
"""
import json
import os
import signal
import statistics
import subprocess
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import nodes

ROUNDS, CANCELS = 11, 20
SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
SCHEMA = ["CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "CREATE TABLE bulk(id INTEGER PRIMARY KEY, v)",
          SERIES % 2000000 + "INSERT INTO t SELECT i, 1000 FROM n"]
RUNAWAY = "UPDATE t SET v = (SELECT count(*) FROM t u WHERE u.v + u.id < t.id)"
BULK = [["INSERT INTO bulk(v) VALUES(?)", i] for i in range(100000)]
WORKLOADS: dict[str, tuple[str, list[Any]]] = {
    "UPDATE of 500,000 rows": ("", ["UPDATE t SET v = v + 1 WHERE id <= 500000"]),
    "UPDATE of 2,000,000 rows": ("", ["UPDATE t SET v = v + 1"]),
    "100,000 INSERTs": ("", BULK),
    "100,000 INSERTs, atomic": ("?transaction", BULK),
}


def send(node: Any, method: str, path: str, body: bytes | None = None) -> bytes:
    request = urllib.request.Request(f"http://127.0.0.1:{node.http}{path}", body, {"Content-Type": "application/json"},
                                     method=method)
    with urllib.request.urlopen(request, timeout=600) as response:
        return bytes(response.read())


def cancel_to_next_write(node: Any, delay: float) -> float:
    with ThreadPoolExecutor() as pool:
        response = pool.submit(send, node, "POST", "/db/execute", json.dumps([RUNAWAY]).encode())
        time.sleep(delay)
        item, = json.loads(send(node, "GET", "/db/activity"))["activity"]
        begun = time.monotonic()
        send(node, "DELETE", "/db/activity/" + item["id"])
        node.post("/db/execute", ["INSERT INTO bulk(v) VALUES(1)"])
        assert b"statement cancelled" in response.result()
        return time.monotonic() - begun


def cost(members: list[Any], options: str, body: bytes) -> tuple[float, float]:
    """Seconds until the response, and CPU seconds of all members."""
    def settled_cpu() -> float:
        for node in members:
            node.settle()
        return float(sum(node.cpu() for node in members))

    members[0].post("/db/execute", ["DELETE FROM bulk"])
    cpu, begun = settled_cpu(), time.monotonic()
    assert b'"error"' not in send(members[0], "POST", "/db/execute" + options, body)
    return time.monotonic() - begun, settled_cpu() - cpu


def start(base: str, size: int, binary: str) -> list[Any]:
    directory = tempfile.mkdtemp(dir=base)
    if size == 3:
        members = list(nodes.Cluster(directory, binary=binary).nodes)
    else:
        members = [nodes.Node(directory, [], binary=binary)]
        members[0].start()
    members[0].post("/db/execute", SCHEMA)
    return members


def run_cancel(base: str, report: Any) -> None:
    baseline = subprocess.check_output(
        ["bash", os.path.join(nodes.ROOT, "tests/lib/old-build"), "--optimised", "bd2b8d2c"], text=True).splitlines()[-1]
    for size, label in (1, "one node"), (3, "three nodes"):
        ours, theirs = (start(base, size, binary) for binary in (nodes.RQLITED, baseline))
        for name, (options, statements) in WORKLOADS.items():
            body = json.dumps(statements).encode()
            pairs = [(cost(ours, options, body), cost(theirs, options, body)) for _ in range(ROUNDS)]
            elapsed, cpu = (statistics.median(a[i] / b[i] for a, b in pairs) for i in (0, 1))
            report.add(f"{label}: {name}", f"{elapsed:.2f} time, {cpu:.2f} CPU", "<= 1.15 x baseline",
                       f"{statistics.median(a[0] for a, _ in pairs):.2f} s")
        gaps = [cancel_to_next_write(ours[i % size], 0.05 + 0.07 * i) for i in range(CANCELS)]
        report.add(f"{label}: cancel to next write", f"{max(gaps):.2f} s at most", "< 1 s", f"median {statistics.median(gaps):.2f} s")
        for node in ours + theirs:
            node.stop(signal.SIGKILL)
