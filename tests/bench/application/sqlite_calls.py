"""sqlite_calls.py SECONDS FILE WORKLOAD: prints milliseconds per operation, or the peak memory in MB."""
import sqlite3
import sys
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

STALL_SECONDS = 10  # as in ../stalls.py
seconds, path, workload = float(sys.argv[1]), sys.argv[2], sys.argv[3]


def measure(operation: Callable[[], object], duration: float) -> float:
    count, start = 0, time.perf_counter()
    now = start
    while not count or now - start < duration:
        operation()
        before, now = now, time.perf_counter()
        if duration and now - before > STALL_SECONDS:
            sys.exit(f"{workload}: one operation stalled for {now - before:.1f} s")
        count += 1
    return (time.perf_counter() - start) * 1000 / count


def open_and_query() -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("SELECT v FROM small WHERE id = 1").fetchall()


def read_point() -> None:
    db.execute("SELECT * FROM small WHERE id = ?", (5000,)).fetchall()


def read_range() -> None:
    db.execute("SELECT * FROM small WHERE id > ? LIMIT 100", (5000,)).fetchall()


def read_in_transaction() -> None:
    db.execute("BEGIN")
    for _ in range(3):
        read_point()
    db.execute("COMMIT")


def write() -> None:
    db.execute("UPDATE small SET v = v + 1 WHERE id = 1")


OPERATIONS = {"point": read_point, "range": read_range, "transaction": read_in_transaction, "write": write}
db = sqlite3.connect(path, isolation_level=None)
if workload == "create":
    for number in range(98):
        db.execute(f"CREATE TABLE t{number}(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, created TEXT, amount REAL)")
    for table, rows in ("small", 10_000), ("large", 1_000_000):
        db.execute(f"CREATE TABLE {table}(id INTEGER PRIMARY KEY, v, padding)")
        db.execute(f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows}) "
                   f"INSERT INTO {table} SELECT i, i, printf('%40d', i) FROM n")
elif workload in ("open", "first"):
    first = measure(open_and_query, 0)
    print(first if workload == "first" else measure(open_and_query, seconds))
elif workload in OPERATIONS:
    OPERATIONS[workload]()
    print(measure(OPERATIONS[workload], seconds))
elif workload == "iterate":
    assert sum(1 for _ in db.execute("SELECT * FROM large")) == 1_000_000
    print(int(Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0]) / 1000)
else:
    open_and_query()
    db.create_function("successor", 1, lambda value: value + 1, deterministic=True)
    print(measure(lambda: db.execute(f"UPDATE {workload} SET v = successor(v) WHERE id = 5000"), seconds))
