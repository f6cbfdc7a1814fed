"""For tests of what operations on a database cost in bytes."""
from pathlib import Path

from conftest import wait_until

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT i FROM n"


def io_bytes(node):
    """The counters of /proc/PID/io. rchar and wchar count system calls, so the page cache hides nothing."""
    return {name: int(value) for name, value in (line.split(": ") for line in Path(f"/proc/{node.process.pid}/io").read_text().splitlines())}


def snapshot(node):
    wait_until(lambda: node.post("/snapshot").status in (200, 204), "a snapshot")
