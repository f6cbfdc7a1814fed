"""CPU time of an exact vector search beside sqlite-vec: `make bench ARGS="--mode vectors"`.

`--only 1000000` measures ten times the rows, on disk.
"""
import argparse
import glob
import math
import os
import statistics
import subprocess
import sys
from types import ModuleType
from typing import Any

DIMENSIONS, BATCH, ROUNDS = 384, 2000, 11
QUERY = str([math.sin(i) for i in range(DIMENSIONS)])
# Each row joins the halves of two of 1,000 random vectors, so all rows differ.
SCHEMA = [
    "CREATE TABLE half(id INTEGER PRIMARY KEY, v)",
    f"WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT {1000 * DIMENSIONS // 2}) "
    f"INSERT INTO half SELECT i / {DIMENSIONS // 2}, vector32(json_group_array(random() / 1e19)) FROM n GROUP BY 1",
    f"CREATE TABLE doc(id INTEGER PRIMARY KEY, e F32_BLOB({DIMENSIONS}))",
    "CREATE INDEX doc_e ON doc(libsql_vector_idx(e))",
    f"CREATE VIRTUAL TABLE vec USING vec0(e float[{DIMENSIONS}] distance_metric=cosine)"]
FILL = ["WITH RECURSIVE n(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n LIMIT ?2) "
        "INSERT INTO doc SELECT i, CAST(a.v || b.v AS BLOB) FROM n, half a, half b WHERE a.id = i % 1000 AND b.id = (i / 1000 + i) % 1000",
        "INSERT INTO vec(rowid, e) SELECT id, e FROM doc WHERE id >= ?1 LIMIT ?2"]
SEARCHES = {"sqlite-vec": "SELECT rowid FROM vec WHERE e MATCH ? AND k = 10 ORDER BY distance",
            "vector_top_k()": "SELECT id FROM vector_top_k('doc_e', ?, 10)",
            "ORDER BY distance": "SELECT id FROM doc ORDER BY vector_distance_cos(e, vector32(?)) LIMIT 10"}


def install_sqlite_vec(base: str) -> str:
    target = os.path.join(base, "sqlite-vec")
    subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--target", target, "sqlite-vec==0.1.9"], check=True)
    return glob.glob(os.path.join(target, "sqlite_vec", "vec0.*"))[0]


def measure(node: Any, rows: int) -> dict[str, float]:
    """Return the median CPU seconds of each search. The searches take turns, and must agree."""
    node.post("/db/execute", SCHEMA)
    for first in range(0, rows, BATCH):
        node.post("/db/execute", [[sql, first, min(BATCH, rows - first)] for sql in FILL])
    node.settle()
    seconds: dict[str, list[float]] = {name: [] for name in SEARCHES}
    found = set()
    for _ in range(ROUNDS):
        for name, sql in SEARCHES.items():
            before = node.cpu()
            result = node.post("/db/query", [[sql, QUERY]])["results"][0]
            seconds[name].append(node.cpu() - before)
            found.add(frozenset(row[0] for row in result["values"]))
    if len(found) != 1:
        sys.exit(f"the searches found different rows: {found}")
    return {name: statistics.median(times) for name, times in seconds.items()}


def run_vectors(bench: ModuleType, base: str, opts: argparse.Namespace, report: Any) -> None:
    extension = install_sqlite_vec(base)
    rows = int(opts.only or 100000)
    for storage in ["on disk"] if opts.only else ["in memory", "on disk"]:
        directory = os.path.join(base, "vectors " + storage)
        os.mkdir(directory)
        node = bench.Node(directory, ["-extensions-path", extension, *["-on-disk"] * (storage == "on disk")])
        node.start()
        try:
            seconds = measure(node, rows)
        finally:
            node.stop()
        for name, cpu in seconds.items():
            report.add(f"{name}, {rows:,} vectors {storage}", f"{cpu * 1000:.0f} CPU ms",
                       "<= sqlite-vec" if name == "vector_top_k()" else "", f"{cpu / seconds['sqlite-vec']:.2f} of sqlite-vec")
