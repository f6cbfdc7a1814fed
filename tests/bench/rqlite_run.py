"""Unmodified applications under rqlite-run, beside PostgreSQL and a SQLite file. A part of bench.py."""
import statistics
import tempfile
from pathlib import Path
from typing import Any

from compare import application, postgres
from compare.run import output
from nodes import BIN, ROOT, Node

ROUNDS = 5
PARENT = Path("/var/tmp")  # PostgreSQL's user needs access, and both servers must use the same disk


def install() -> Path:
    output("bash", Path(ROOT, "tests/bench/compare/install"))
    return application.django_python()


def medians(*commands: list[Any]) -> list[float]:
    """Alternates between the commands, so that noise affects all of them."""
    rounds = [[float(output(*command)) for command in commands] for _ in range(ROUNDS)]
    return [statistics.median(samples) for samples in zip(*rounds, strict=True)]


def compare_django(ours: list[Any], theirs: list[Any], report: Any) -> None:
    for command in ours, theirs:
        output(*command, "create", "persistent")
    for connections in "persistent", "per-request":
        for view, title in ("page", "read page"), ("save", "form save"):
            rate, other = medians([*ours, view, connections], [*theirs, view, connections])
            report.add(f"Django {title}, {connections} connection", f"{rate / other:.2f} x PostgreSQL", ">= 1 x",
                       f"{rate:.0f}/s, PostgreSQL {other:.0f}/s")


def compare_sqlite(ours: list[Any], theirs: list[Any], report: Any) -> None:
    for command in ours, theirs:
        output(*command, "create")
    for name, title, goal in ("open", "open and first query, 100 tables", "<= 3 x"), ("first", "the same, first in its process", ""):
        ms, other = medians([*ours, name], [*theirs, name])
        report.add(title, f"{ms / other:.2f} x SQLite", goal, f"{ms:.2f} ms, SQLite {other:.2f} ms")
    large, small = medians([*ours, "large"], [*ours, "small"])
    report.add("update by a function, 1 row of a million", f"{large / small:.2f} x 10,000 rows", "1 x", f"{large:.2f} ms, {small:.2f} ms")
    report.add("iterate a million rows", f"{float(output(*ours, 'iterate')):.0f} MB", "< 32 MB", "peak of the Python process")


def run_applications(base: str, seconds: float, report: Any) -> None:
    python, path = install(), Path(base, "app.db")
    django, sqlite = ([python, application.SOURCE / name, seconds / ROUNDS] for name in ("django_site.py", "sqlite_calls.py"))
    with tempfile.TemporaryDirectory(dir=PARENT) as directory, postgres.running(PARENT) as server:
        node = Node(directory, [])
        node.start()
        launcher = [Path(BIN, "rqlite-run"), "--nodes", f"127.0.0.1:{node.http}", "--db", path, "--"]
        compare_sqlite([*launcher, *sqlite, path], [*sqlite, Path(base, "plain.db")], report)
        compare_django([*launcher, *django, path], [*django, server.dsn], report)
        node.stop()
