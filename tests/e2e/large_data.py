"""For tests of what operations on a database cost in bytes."""
import time
from pathlib import Path

from conftest import wait_until

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT i FROM n"


def io_bytes(node):
    """The counters of /proc/PID/io. rchar and wchar count system calls, so the page cache hides nothing."""
    return {name: int(value) for name, value in (line.split(": ") for line in Path(f"/proc/{node.process.pid}/io").read_text().splitlines())}


def snapshot(node):
    wait_until(lambda: node.post("/snapshot").status in (200, 204), "a snapshot")


def ready_to_checkpoint(node):
    """A snapshot within FILE_TICK_MS of the start skips its checkpoint, because file times could not show that change."""
    time.sleep(0.06)
    return node
