"""Commits 1, 2, 3 and so on, and logs each start and acknowledged commit in a file that all hosts share.

Arguments: the database, and that file. The lock on it shows whether two of these run at once.
"""
import fcntl
import os
import sqlite3
import sys
import time

log = os.open(sys.argv[2], os.O_WRONLY | os.O_APPEND)


def note(event, value=0):
    os.write(log, f"{event} {value} {time.monotonic()}\n".encode())


try:
    fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
except BlockingIOError:
    note("overlap")
db = sqlite3.connect(sys.argv[1], isolation_level=None)
note("start", db.execute("SELECT ifnull(max(v), 0) FROM t").fetchall()[0][0])
while True:
    note("commit", db.execute("INSERT INTO t SELECT ifnull(max(v), 0) + 1 FROM t RETURNING v").fetchall()[0][0])
    time.sleep(0.02)
