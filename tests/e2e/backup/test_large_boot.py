"""A large /boot is written to the log while it is still being validated."""
import os
import pathlib

import pytest

from test_loaded_files import make_file

ROWS = 9000
FILL = ("CREATE TABLE t(a, b, pad); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT %d)"
        "INSERT INTO t SELECT i, -i, zeroblob(990) FROM n; CREATE INDEX i ON t(a)" % ROWS)
WRONG_INDEX = "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE INDEX i ON t(b)' WHERE name='i'"


def large_file(directory, *statements, **options):
    data = pathlib.Path(make_file(os.path.join(directory, "file"), FILL, *statements, **options)).read_bytes()
    assert len(data) > 8 << 20
    return data


@pytest.mark.parametrize("sql, page_size", [("", 4096), (WRONG_INDEX, 4096), ("", 1024)],
                         ids=["unchanged", "reindexed", "converted"])
def test_the_validated_file_becomes_the_database(running, directory, sql, page_size):
    assert running.post("/boot", large_file(directory, sql, page_size=page_size)).status == 200
    running.kill().start()
    assert running.one("SELECT count(*) FROM t WHERE b < 0") == ROWS
    assert running.one("PRAGMA integrity_check") == "ok"


@pytest.mark.parametrize("crash", [False, True])
def test_a_rejected_file_changes_nothing_and_blocks_nothing(running, directory, crash):
    running.execute("CREATE TABLE kept(a)")
    good = large_file(directory)
    response = running.post("/boot", good[:-4096] + b"\xff" * 4096)
    assert response.status == 400 and "invalid SQLite data" in response.text
    if crash:
        running.kill().start()
    assert running.query("SELECT name FROM sqlite_schema") == [["kept"]]
    assert running.post("/snapshot").status == 200
    assert running.post("/boot", good).status == 200
    assert running.one("SELECT count(*) FROM t") == ROWS
