"""A node gives the results of the unmodified pinned SQLite.

That comes from the APSW package, whose releases embed the SQLite of the same number. SEED and ROUNDS replay or lengthen a run.
"""
import json
import os
import subprocess
from collections import Counter
from contextlib import contextmanager

import pytest
from query_generator import generate
from toolbox import python_with

QUERIES_PER_ROUND = 250
CONTROL = """
import apsw, json, sys

def rows(sql):
    try:
        return db.execute(sql).fetchall()
    except apsw.Error as error:
        return str(error)

print(apsw.sqlite_lib_version(), flush=True)
for line in sys.stdin:
    setup, queries = json.loads(line)
    db = apsw.Connection(":memory:")
    db.execute(";".join(setup))
    rows("DELETE FROM sqlite_stat4; PRAGMA writable_schema=RESET")  # the server's planner has no STAT4
    print(json.dumps([rows(sql) for sql in queries]), flush=True)
"""


@contextmanager
def control(requirement):
    """Yields SQLite's version, and a function that returns the results of a round."""
    with subprocess.Popen([python_with("apsw", requirement), "-c", CONTROL], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def run(setup, queries):
            print(json.dumps([setup, queries]), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())
        yield process.stdout.readline().strip(), run


@pytest.mark.soak
def test_generated_queries_equal_sqlite(node):
    pin = node.start().one("SELECT sqlite_version()")
    first, outcomes, failures = int(os.environ.get("SEED", "0")), Counter(), []
    with control(f"apsw=={pin}.*") as (version, pinned):
        assert version == pin
        for seed in range(first, first + int(os.environ.get("ROUNDS", "460"))):
            setup, queries = generate(seed, QUERIES_PER_ROUND)
            node.execute(*setup)
            results = [result.get("error") or result.get("values", []) for result in node.post("/db/query?exact", queries).results]
            for sql, ours, right in zip(queries, results, pinned(setup, queries), strict=True):
                if repr(ours) != repr(right):  # which tells 7 from 7.0
                    failures.append(f"SEED={seed} ROUNDS=1: {sql}\n  got {ours}\n  not {right}")
                outcomes["error" if isinstance(right, str) else "rows"] += 1
    assert not failures, f"{len(failures)} differences:\n" + "\n".join(failures[:10])
    assert outcomes["rows"] > 0.8 * outcomes.total()
