"""Compare the kinds of transaction with PostgreSQL, for writers at a distance: `make bench-locks`."""
import argparse
import tempfile
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import NamedTuple

from compare import bank, drivers, postgres, relay
from compare.application import MANY_CLIENTS, Application
from compare.bank import Operation, Step
from compare.command import install
from compare.results import CONCURRENT, OURS, POSTGRES, RATE, Row
from compare.run import Run, interleave, verify
from nodes import RQLITED

LOCK, HINT = " FOR UPDATE", " /* FOR UPDATE */"
HOT_ROWS = Operation("Read, then update one of 10 rows", [
    Step("SELECT n FROM counters WHERE id = :branch" + HINT, "i"), Step("UPDATE counters SET n = n + 1 WHERE id = :branch")])
COUNTERS = ["CREATE TABLE counters(id INTEGER PRIMARY KEY, n BIGINT)", "INSERT INTO counters SELECT id, 0 FROM branches"]
# django_locks.py has its own statements. This one gives it the range of keys.
DJANGO = Operation("Django's `select_for_update()` on one of 1,000 rows", [Step(":customer")], 1)
#: By language and title: the options of the URL, and further arguments of the program.
MODES = {
    "Go": {OURS: [""], f"`{CONCURRENT}`": [f"?{CONCURRENT}"], "`locking=true`": ["?locking=true"]},
    "Django": {OURS: ["", "serializable"], "`READ COMMITTED`": ["", "read committed"]},
}
POSTGRES_DRIVERS = {"Go": "pgxpool", "Django": "psycopg"}


class Case(NamedTuple):
    language: str
    operation: Operation
    round_trip_ms: int


CASES = {
    "tpcb": [Case("Go", bank.OPERATIONS["tpcb"], round_trip_ms) for round_trip_ms in (1, 10)],
    "hot": [Case("Go", HOT_ROWS, 10)],
    "django": [Case("Django", DJANGO, 10)],
}


def for_postgres(operation: Operation) -> Operation:
    return replace(operation, steps=[replace(step, sql=step.sql.replace(HINT, LOCK)) for step in operation.steps])


def measure(run: Run, case: Case, port: int, server: postgres.Postgres) -> tuple[Row, dict[str, int]]:
    """Return the samples, and the number of commits in each database."""
    row, commits = Row(case.operation.title, RATE, POSTGRES), {OURS: 0, POSTGRES: 0}
    clients = MANY_CLIENTS["Go" if case.language == "Go" else "Python"]
    with ExitStack() as stack:
        ours, theirs = (stack.enter_context(relay.delayed(each, case.round_trip_ms)) for each in (port, int(server.env["PGPORT"])))
        programs = {title: stack.enter_context(Application(case.language, f"rqlited://127.0.0.1:{ours}{options}", clients, arguments=more))
                    for title, (options, *more) in MODES[case.language].items()}
        address = server.dsn.replace(f":{server.env['PGPORT']}/", f":{theirs}/")
        programs[POSTGRES] = stack.enter_context(Application(case.language, address, clients, POSTGRES_DRIVERS[case.language]))
        for title in interleave(programs, 1 + run.rounds):
            operation = for_postgres(case.operation) if title == POSTGRES else case.operation
            samples = [programs[title].run(operation, clients, seconds) for seconds in (0, run.slice)]  # pools check idle connections
            commits[POSTGRES if title == POSTGRES else OURS] += sum(int(sample["requests"]) for sample in samples)
            row.record(title, **samples[-1])
    row.samples = {title: samples[1:] for title, samples in row.samples.items()}  # new connections have cold caches
    return row, commits


def report(size: int, case: Case, row: Row) -> None:
    for title in row.samples:
        failed, requests = (sum(row.values(title, key)) for key in ("failed", "requests"))
        print(f"| {row.title} | {size} | {case.round_trip_ms} ms | {title} | {median(row.values(title)):,.0f} "
              f"| {median(row.ratios(title)):.2f} | {100 * failed / (failed + requests):.1f} % |", flush=True)


def compare(run: Run, size: int, cases: list[Case]) -> None:
    with run.scratch() as scratch, postgres.running(run.directory, standbys=size - 1) as server:
        for sql in ";".join([*bank.schema("SERIAL"), *COUNTERS]), "VACUUM ANALYZE", "CHECKPOINT":
            server.value(sql)
        leader = drivers.start(run, scratch, size)[0]
        leader.post("/db/execute?transaction", COUNTERS)
        measured = []
        for case in cases:
            row, commits = measure(run, case, leader.http, server)
            report(size, case, row)
            measured.append((case.operation, commits))
        for system, value in (OURS, leader.value), (POSTGRES, server.value):
            bank.audit(system, value, sum(commits[system] for operation, commits in measured if operation.writes))
            verify(f"sum of counters in {system}", value("SELECT sum(n) FROM counters"),
                   sum(commits[system] for operation, commits in measured if operation is HOT_ROWS))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=CASES, default=list(CASES), help="default: all")
    parser.add_argument("--nodes", nargs="+", type=int, choices=[1, 3], default=[1, 3], help="default: both")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--slice", type=float, default=2, help="seconds of each measurement; default: 2")
    args = parser.parse_args()
    install()
    # /tmp may be in memory, where syncs cost nothing.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        Path(name).chmod(0o711)  # PostgreSQL may run as another user
        run = Run({OURS: RQLITED}, Path(name), args.rounds, seconds=0, scale=1, full=False, slice=args.slice, operations=[], pgx="native")
        print("| Workload | Nodes | Round trip | System | Commits/s | Ratio | Failed attempts |\n" + "| --- " * 7 + "|", flush=True)
        for size in args.nodes:
            compare(run, size, [case for key in args.only for case in CASES[key]])


if __name__ == "__main__":
    main()
