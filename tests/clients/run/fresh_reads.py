"""Reads the counter in t until its input ends, and fails if a value is below one that any process has seen.

The file "floors" has a slot for each process's latest value. The argument is this one's.
"""
import mmap
import select
import sqlite3
import sys
from pathlib import Path

with Path("floors").open("r+b") as file:
    floors = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
connections = [sqlite3.connect("app.db", isolation_level=None) for _ in range(2)]
while not select.select([sys.stdin], [], [], 0.001)[0]:
    for db in connections:
        floor = max(floors)
        (value,), = db.execute("SELECT x FROM t WHERE id = 1")
        assert value >= floor, f"read {value} after {floor}"
        floors[int(sys.argv[1])] = value
