"""A node gives the result of the unmodified pinned SQLite wherever the newest SQLite agrees with it.

Both come from the APSW package, whose releases embed the SQLite of the same number. SEED and ROUNDS replay or lengthen a run.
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
def test_generated_queries_equal_sqlite_wherever_two_versions_agree(node):
    pin = node.start().one("SELECT sqlite_version()")
    first, outcomes, failures = int(os.environ.get("SEED", "0")), Counter(), []
    with control(f"apsw=={pin}.*") as (old_version, pinned), control("apsw") as (new_version, newest):
        assert old_version == pin != new_version
        for seed in range(first, first + int(os.environ.get("ROUNDS", "460"))):
            setup, queries = generate(seed, QUERIES_PER_ROUND)
            node.execute(*setup)
            results = [result.get("error") or result.get("values", []) for result in node.post("/db/query?exact", queries).results]
            for sql, *rows in zip(queries, results, pinned(setup, queries), newest(setup, queries), strict=True):
                ours, old, new = map(repr, rows)  # which tells 7 from 7.0
                if old == new != ours:
                    failures.append(f"SEED={seed} ROUNDS=1: {sql}\n  got {ours}\n  not {old}")
                elif old == new:
                    outcomes["error" if isinstance(rows[0], str) else "equal"] += 1
                else:
                    outcomes["corrected" if ours == new else "as pinned" if ours == old else "as neither"] += 1
    print(f"SQLite {old_version} and {new_version}: {dict(outcomes)}")
    assert not failures, f"{len(failures)} differences:\n" + "\n".join(failures[:10])
    assert outcomes["corrected"] > 0 and outcomes["equal"] > 0.8 * outcomes.total()
