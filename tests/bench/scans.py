"""CPU time of writes that visit whole tables: `make bench ARGS="--mode scans"`, with `--only timeout` or `--only delete`."""
import argparse
import json
import os
import urllib.request
from types import ModuleType
from typing import Any

SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
TIMEOUT_S = 0.5
# The statements that take the least time per step.
WORKLOADS = {
    "LIKE": "DELETE FROM texts WHERE body LIKE '%word%'",
    "five LIKEs": "DELETE FROM texts WHERE " + " OR ".join(f"body LIKE '%word{i}%'" for i in range(5)),
    "instr": "DELETE FROM texts WHERE instr(body, 'word')",
    "sum": "SELECT sum(k) FROM items",
    "ordered join": "SELECT sum(b.k) FROM items a JOIN items b ON b.id = a.id",
    "endless CTE": SERIES % -1 + "SELECT count(*) FROM n",
    "JSON filter": "DELETE FROM items WHERE doc ->> 'k' < 0",
    "dates": "DELETE FROM items WHERE date(k, 'unixepoch') < '1900'",
}


def timeouts(node: Any, report: Any) -> None:
    node.post("/db/execute", [
        "CREATE TABLE texts AS " + SERIES % 40000 + "SELECT hex(randomblob(1000)) body FROM n",
        "CREATE TABLE items(id INTEGER PRIMARY KEY, k, doc)",
        SERIES % 300000 + "INSERT INTO items SELECT i, i, json_object('k', i, 'v', hex(randomblob(25))) FROM n"])
    node.post("/db/execute", ["SELECT count(*) FROM items"])
    for name, sql in WORKLOADS.items():
        request = urllib.request.Request(f"http://127.0.0.1:{node.http}/db/execute?db_timeout={TIMEOUT_S}s",
                                         json.dumps([sql] * 200).encode(), {"Content-Type": "application/json"})
        before = node.cpu()
        with urllib.request.urlopen(request, timeout=600) as response:
            assert b"execute timeout" in response.read()
        report.add("CPU until db_timeout: " + name, f"{(node.cpu() - before) / TIMEOUT_S:.2f} of it", "> 0.5", "")


def deletes(node: Any, report: Any) -> None:
    for rows in 200000, 2000000:
        node.post("/db/execute", ["CREATE TABLE t AS " + SERIES % rows + "SELECT random() k, hex(randomblob(35)) v FROM n",
                                  "CREATE INDEX t_k ON t(k)"])
        before = node.cpu()
        node.post("/db/execute", ["DELETE FROM t"])
        report.add(f"DELETE FROM t, {rows} rows, one index", f"{node.cpu() - before:.2f} CPU s", "linear", "")
        node.post("/db/execute", ["DROP TABLE t"])


def run_scans(bench: ModuleType, base: str, opts: argparse.Namespace, report: Any) -> None:
    base = os.path.join(base, "scans")
    os.mkdir(base)
    node = bench.Node(base, [])
    node.start()
    try:
        for measure in timeouts, deletes:
            if opts.only in measure.__name__:
                measure(node, report)
    finally:
        node.stop()
