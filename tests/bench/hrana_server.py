"""libSQL's protocol: single statements against /db/request, and memory while a cursor streams. Needs h2load."""
import json
import re
import statistics
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path
from typing import Any

import big
import stalls

REQUESTS, ROWS = 20_000, 1_000_000


def measure(node: Any, path: str, body: Any) -> tuple[float, float]:
    """Requests per second, and the server's CPU microseconds for each."""
    url, file = f"http://127.0.0.1:{node.http}{path}", Path(node.data + ".body")
    file.write_text(json.dumps(body, separators=(",", ":")), encoding="ascii")
    with urllib.request.urlopen(url, file.read_bytes()) as response:
        if b'"error"' in response.read():
            sys.exit(f"{path} returned an error")
    before = node.cpu()
    out = subprocess.check_output(["h2load", "--h1", "-c64", "-n", str(REQUESTS), "-d", file, url], text=True)
    if f"{REQUESTS} succeeded" not in out:
        sys.exit(out)
    stalls.check_output(path, out)
    return float(re.findall(r"([\d.]+) req/s", out)[0]), (node.cpu() - before) * 1e6 / REQUESTS


def single_statements(node: Any, name: str, sql: str, report: Any) -> None:
    stmt = {"sql": sql, "args": [{"type": "integer", "value": "500"}], "named_args": [], "want_rows": True}
    pipeline = {"requests": [{"type": "execute", "stmt": stmt}, {"type": "close"}]}
    rounds = [measure(node, "/v2/pipeline", pipeline) + measure(node, "/db/request", [[sql, 500]]) for _ in range(3)]
    rate, cpu, base_rate, base_cpu = (statistics.median(r[i] for r in rounds) for i in range(4))
    report.add(f"hrana: {name}, relative to /db/request", f"{rate / base_rate:.2f}", ">= 0.8",
               f"{rate:.0f} and {base_rate:.0f} requests/s; {cpu:.1f} and {base_cpu:.1f} us of CPU")


def cursor(node: Any, report: Any) -> None:
    body = json.dumps({"batch": {"steps": [{"stmt": {"sql": "SELECT * FROM t"}}]}}).encode()
    big.forget_peak([node])
    before = node.rss_mb()
    with urllib.request.urlopen(f"http://127.0.0.1:{node.http}/v3/cursor", body) as response:
        lines = sum(piece.count(b"\n") for piece in iter(lambda: response.read(1 << 16), b""))
    if lines != ROWS + 4:
        sys.exit("rows are missing from the cursor")
    report.add("hrana: extra memory for a million-row cursor", f"{big.peak_mb(node) - before:.1f} MB", "< 16 MB", "")


def run_hrana(bench: Any, base: str, flags: list[str], report: Any) -> None:
    node = bench.Node(tempfile.mkdtemp(dir=base), flags)
    node.start()
    try:
        node.post("/db/execute", [
            "CREATE TABLE t(id INTEGER PRIMARY KEY, a INTEGER, name TEXT)",
            f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {ROWS}) INSERT INTO t SELECT i, i, 'row ' || i FROM n"])
        single_statements(node, "point reads", "SELECT * FROM t WHERE id = ?", report)
        cursor(node, report)
        single_statements(node, "inserts", "INSERT INTO t(a, name) VALUES (?, 'new')", report)
    finally:
        node.stop()
