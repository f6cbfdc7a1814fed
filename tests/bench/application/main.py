"""One client of the Python application that ../compare/application.py measures. Usage: main.py DRIVER DSN [deferred].

It reads jobs from standard input and prints a report for each, as main.go does.
"""
import json
import sys
from collections.abc import Callable
from random import random
from time import perf_counter
from typing import Any

import psycopg
import rqlited

Transaction = Callable[[Any, Any, Callable[[], None]], object]


def plain(db: Any, _cursor: Any, work: Callable[[], None]) -> None:
    while True:
        try:
            work()
            db.commit()
            return
        except rqlited.TransactionConflict:
            db.rollback()


def transact(db: Any, _cursor: Any, work: Callable[[], None]) -> None:
    db.transact(lambda _: work())


def pipeline(db: Any, cursor: Any, work: Callable[[], None]) -> None:
    """The same round trips as transact(). psycopg's own BEGIN would wait for its response."""
    with db.pipeline():
        cursor.execute("BEGIN")
        work()
        cursor.execute("COMMIT")


def run(db: Any, cursor: Any, transaction: Transaction, job: dict[str, Any]) -> dict[str, Any]:
    def work() -> None:
        nonlocal attempts
        attempts += 1
        for step in steps:
            cursor.execute(step["sql"], [values[name] for name in step["args"]])
            if step["columns"] and len(cursor.fetchall()) != step["rows"]:
                sys.exit(f"{step['sql']} did not return {step['rows']} rows")

    steps = job["steps"]
    db.autocommit = len(steps) == 1 or transaction is pipeline
    latencies, attempts, start = [], 0, perf_counter()
    while True:
        values = {name: 1 + int(random() * limit) for name, limit in job["ranges"].items()}
        before = perf_counter()
        if len(steps) == 1:
            work()
        else:
            transaction(db, cursor, work)
        after = perf_counter()
        latencies.append(int((after - before) * 1e6))
        if after - start >= job["seconds"]:
            return {"latencies_us": latencies, "failed": attempts - len(latencies), "seconds": after - start}


def main(driver: str, dsn: str, deferred: str = "") -> None:
    db: Any = psycopg.connect(dsn, prepare_threshold=0) if driver == "psycopg" else rqlited.connect(dsn)
    cursor = db.cursor(binary=True) if driver == "psycopg" else db.cursor()
    transaction = plain if not deferred else pipeline if driver == "psycopg" else transact
    for line in sys.stdin:
        print(json.dumps(run(db, cursor, transaction, json.loads(line))), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
