"""One client of the Python application that ../compare/application.py measures. Usage: main.py DRIVER DSN.

It reads jobs from standard input and prints a report for each, as main.go does.
"""
import json
import sys
from random import random
from time import perf_counter
from typing import Any

import psycopg
import rqlited


def attempt(db: Any, cursor: Any, steps: list[dict[str, Any]], values: dict[str, int]) -> bool:
    try:
        for step in steps:
            cursor.execute(step["sql"], [values[name] for name in step["args"]])
            if step["columns"] and len(cursor.fetchall()) != step["rows"]:
                sys.exit(f"{step['sql']} did not return {step['rows']} rows")
        if len(steps) > 1:
            db.commit()
    except rqlited.TransactionConflict:
        db.rollback()
        return False
    return True


def run(db: Any, cursor: Any, job: dict[str, Any]) -> dict[str, Any]:
    db.autocommit = len(job["steps"]) == 1
    latencies, failed, start = [], 0, perf_counter()
    while True:
        values = {name: 1 + int(random() * limit) for name, limit in job["ranges"].items()}
        before = perf_counter()
        while not attempt(db, cursor, job["steps"], values):
            failed += 1
        after = perf_counter()
        latencies.append(int((after - before) * 1e6))
        if after - start >= job["seconds"]:
            return {"latencies_us": latencies, "failed": failed, "seconds": after - start}


def main(driver: str, dsn: str) -> None:
    db: Any = psycopg.connect(dsn, prepare_threshold=0) if driver == "psycopg" else rqlited.connect(dsn)
    cursor = db.cursor(binary=True) if driver == "psycopg" else db.cursor()
    for line in sys.stdin:
        print(json.dumps(run(db, cursor, json.loads(line))), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
