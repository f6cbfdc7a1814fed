"""Large writes reach the disk in steps, so that the log's syncs never wait behind all of them."""
import contextlib
import ctypes
import sqlite3
from pathlib import Path

import pytest

SYS_CACHESTAT = 451


def dirty_pages(path):
    whole_file, counts = (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
    with open(path, "rb") as file:
        if ctypes.CDLL(None).syscall(SYS_CACHESTAT, file.fileno(), whole_file, counts, 0):
            pytest.skip("cachestat() needs Linux 6.5")
    return counts[1]


@pytest.mark.exhaustive
def test_a_large_snapshot_flushes_the_database_file_and_keeps_its_locks(node):
    node.syncs = True
    node.start("-on-disk")
    node.execute("CREATE TABLE t AS SELECT zeroblob(17 << 20)")
    node.post("/snapshot")
    path = Path(node.data, "db.sqlite")
    assert path.stat().st_size > 17 << 20
    assert dirty_pages(path) == 0
    with contextlib.closing(sqlite3.connect(path, timeout=0)) as db, pytest.raises(sqlite3.OperationalError, match="locked"):
        db.execute("PRAGMA journal_mode = DELETE")
    assert f":{path.stat().st_ino} " in Path("/proc/locks").read_text()
