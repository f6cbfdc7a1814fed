"""A million rows into Python, through rqlited and pyrqlite. A part of bench.py."""
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
ROWS = 1_000_000


def fetch_seconds(db: Any) -> float:
    start = time.perf_counter()
    cursor = db.cursor()
    cursor.execute("SELECT * FROM million")
    rows = cursor.fetchall()
    seconds = time.perf_counter() - start
    assert len(rows) == ROWS and tuple(rows[-1]) == (ROWS, ROWS + 0.5, f"row {ROWS}")
    return seconds


def measure(port: int) -> None:
    """Runs in the virtual environment of `make test-clients`."""
    import pyrqlite.dbapi2
    import rqlited

    clients = rqlited.connect(f"127.0.0.1:{port}"), pyrqlite.dbapi2.connect(host="127.0.0.1", port=port)
    rounds = [[fetch_seconds(db) for db in clients] for _ in range(3)]
    print(*map(statistics.median, zip(*rounds, strict=True)))


def run_python(node: Any, report: Any) -> None:
    subprocess.check_call(["make", "-s", "build/clients/installed"], cwd=ROOT)
    node.post("/db/execute", [
        "CREATE TABLE million(id INTEGER PRIMARY KEY, x REAL, name TEXT)",
        f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {ROWS}) "
        "INSERT INTO million SELECT i, i + 0.5, 'row ' || i FROM n"])
    ours, theirs = map(float, subprocess.check_output([ROOT / "build/clients/bin/python", __file__, str(node.http)]).split())
    report.add("python: a million rows, against pyrqlite", f"{theirs / ours:.1f} x", ">= 2 x", f"{ours:.2f} s, pyrqlite {theirs:.2f} s")


if __name__ == "__main__":
    measure(int(sys.argv[1]))
