"""Server cost of gRPC: CPU per point read against JSON, and memory while a million rows stream.

The clients are h2load and nghttp (package nghttp2-client).
"""
import json
import statistics
import struct
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import big
import stalls

GRPC = ["-H", "content-type: application/grpc", "-H", "te: trailers"]
QUERY = "/rqlite.v1.Database/Query"
READS, ROWS = 100_000, 1_000_000


def query_body(sql: str) -> bytes:
    """A framed Request with one statement of under 126 bytes."""
    message = bytes([10, len(sql) + 2, 10, len(sql)]) + sql.encode()
    return struct.pack(">BI", 0, len(message)) + message


def cpu_us(node: Any, path: str, body: bytes, flags: list[str]) -> float:
    url, file = f"http://127.0.0.1:{node.http}{path}", Path(node.data + ".body")
    file.write_bytes(body)
    if b"row 500" not in subprocess.check_output(["nghttp", "-d", file, *(GRPC if path == QUERY else []), url]):
        sys.exit(f"{path} did not return the row")
    before = node.cpu()
    out = subprocess.check_output(["h2load", "-n", str(READS), "-d", file, *flags, url], text=True)
    if f"{READS} succeeded" not in out:
        sys.exit(out)
    stalls.check_output(path, out)
    return float(node.cpu() - before) * 1e6 / READS


def point_reads(node: Any, report: Any) -> None:
    sql = "SELECT * FROM t WHERE id = 500"
    text = json.dumps([sql]).encode()
    forms = [(QUERY, query_body(sql), ["-m64", *GRPC]), ("/db/query", text, ["-m64"]), ("/db/query", text, ["--h1", "-c64"])]
    rounds = [[cpu_us(node, *form) for form in forms] for _ in range(3)]
    grpc, http2, http1 = (statistics.median(r[i] for r in rounds) for i in range(3))
    report.add("grpc: CPU per point read, 64 in flight", f"{grpc:.1f} us", "<= JSON",
               f"JSON: {http1:.1f} us over HTTP/1.1, {http2:.1f} us over HTTP/2")


def stream(node: Any, report: Any) -> None:
    big.forget_peak([node])
    before = node.rss_mb()
    out = subprocess.check_output(["nghttp", "-d-", *GRPC, f"http://127.0.0.1:{node.http}{QUERY}"], input=query_body("SELECT * FROM t"))
    if out.count(b"row ") < ROWS:
        sys.exit("rows are missing from the stream")
    report.add("grpc: extra memory to stream a million rows", f"{big.peak_mb(node) - before:.1f} MB", "< 16 MB",
               f"{len(out) / 1e6:.0f} MB sent")


def run_grpc(bench: Any, base: str, flags: list[str], report: Any) -> None:
    node = bench.Node(tempfile.mkdtemp(dir=base), flags)
    node.start()
    try:
        node.post("/db/execute", [
            "CREATE TABLE t(id INTEGER PRIMARY KEY, a INTEGER, b REAL, name TEXT)",
            f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {ROWS}) "
            "INSERT INTO t SELECT i, i * 7, i + 0.5, 'row ' || i FROM n"])
        point_reads(node, report)
        stream(node, report)
    finally:
        node.stop()
