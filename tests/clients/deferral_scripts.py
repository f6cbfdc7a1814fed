"""Random functions for transact(), and a runner for each driver. go/deferral/main.go interprets them as Run does."""
import asyncio
import json
import random
import sqlite3
import subprocess
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import asdict, dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import rqlited
from rqlited._transport import run_blocking

TABLES = "child", "item", "audit", "secret"
SCHEMA = [
    *(f"DROP TABLE IF EXISTS {table}" for table in TABLES),
    "CREATE TABLE item(id INTEGER PRIMARY KEY, name BLOB UNIQUE, n INTEGER NOT NULL CHECK (n < 40))",
    "CREATE TABLE child(item REFERENCES item DEFERRABLE INITIALLY DEFERRED)",
    "CREATE TABLE audit(n, seen)",
    "CREATE TABLE secret(n)",
    """CREATE TRIGGER audited AFTER UPDATE ON item BEGIN
         INSERT INTO audit VALUES (new.n, (SELECT count(*) FROM child));
         SELECT RAISE(ABORT, 'unlucky') WHERE new.n = 13;
       END""",
]
LIMITED = [f"{kind}:{table}" for kind in ("query", "execute") for table in TABLES[:3]]


@dataclass
class Step:
    sql: str
    args: list[Any] = field(default_factory=list)  # text is passed as a buffer, which the function then clears
    read: str = "never"  # the count: "now", "last" in the function, or "afterwards". Or a "row"; or "raise" an error
    catch: bool = False
    has_id: bool = False


class Generator:
    """With `faults`, it leaves out what a retry may change: generated IDs, TEMP objects, and statements after a rollback."""

    def __init__(self, seed: int, faults: bool) -> None:
        self.random, self.faults = random.Random(seed), faults

    def write(self) -> Step:
        r = self.random
        key, name, n = r.randrange(1, 30), f"name {r.randrange(60)}", r.randrange(42)
        sql, args = r.choice([
            *[("INSERT INTO item VALUES (?, ?, ?)", [key if self.faults or r.random() < 0.3 else None, name, n])] * 3,
            ("INSERT OR FAIL INTO item VALUES (?, NULL, 1), (?, ?, 2)", [key, key + 1, name]),
            ("INSERT OR ROLLBACK INTO item VALUES (?, ?, ?)", [key, name, n]),
            ("REPLACE INTO item VALUES (?, ?, ?)", [key, name, n]),
            *[("UPDATE item SET n = n + 1 WHERE id % 7 = ?", [key % 7])] * 2,
            ("WITH gone AS (SELECT ? id) DELETE FROM item WHERE id IN gone", [key]),
            ("DELETE FROM item WHERE id % 3 = ? AND id NOT IN (SELECT item FROM child)", [key % 3]),
            ("INSERT INTO child SELECT min(id) FROM item WHERE id >= ? HAVING count(*)", [key]),
            ("DELETE FROM child WHERE item <= ?", [key]),
            ("INSERT INTO audit SELECT sum(n), count(*) FROM item", []),
            r.choice([("INSERT INTO child VALUES (?)", [key]), ("INSERT INTO secret VALUES (?)", [n]),
                      ("UPDATE missing SET n = ?", [n]), ("INSERT INTO audit VALUES (?, ?)", [n])]),
        ])
        return Step(sql, args, r.choice(["never"] * 5 + ["now", "last", "afterwards", "afterwards"]),
                    r.random() < 0.6 and not (self.faults and "ROLLBACK" in sql), sql.startswith(("INSERT INTO item", "REPLACE")))

    def query(self) -> Step:
        return Step(self.random.choice([
            "SELECT group_concat(id || ':' || n) FROM item", "SELECT count(*) FROM audit", "SELECT count(*) FROM secret",
            "INSERT INTO audit VALUES (0, (SELECT count(*) FROM item)) RETURNING seen",
            "SELECT max(n) FROM (SELECT n FROM item WHERE id = 1) FOR UPDATE"]), read="row", catch=self.random.random() < 0.5)

    def block(self) -> list[Step]:
        r, kind = self.random, self.random.random()
        if kind < 0.1:
            undo = [Step("ROLLBACK TO s")] * r.randrange(2)
            return [Step("SAVEPOINT s"), *self.block(), *self.block(), *undo, Step("RELEASE s")]
        if kind < 0.15 and not self.faults:
            return [Step("CREATE TEMP TABLE IF NOT EXISTS scratch(n UNIQUE)"), self.write(),
                    Step("INSERT INTO scratch VALUES (?)", [r.randrange(3)], catch=True),
                    Step("INSERT INTO audit SELECT n, 0 FROM scratch"), *[Step("DROP TABLE scratch")] * (r.random() < 0.8)]
        return [self.query() if kind < 0.35 else self.write()]

    def function(self) -> list[Step]:
        steps = [step for _ in range(self.random.randint(1, 5)) for step in self.block()]
        if not self.faults and self.random.random() < 0.3:
            steps.append(Step("DROP TABLE IF EXISTS temp.scratch", catch=True))
        return steps + [Step("", read="raise")] * (self.random.random() < 0.1)


class Run:
    """One function in the Python driver. `wait` turns the result of a call into an awaitable."""

    def __init__(self, steps: list[Step], wait: Callable[[Any], Awaitable[Any]]) -> None:
        self.steps, self.wait, self.runs = steps, wait, 0
        self.values: list[Any] = []
        self.unread: dict[str, list[tuple[Step, Any]]] = defaultdict(list)

    def read(self, when: str) -> None:
        for step, cursor in self.unread.pop(when, ()):
            self.values += [cursor.rowcount, cursor.lastrowid] if step.has_id else [cursor.rowcount]

    async def execute(self, db: Any, step: Step) -> None:
        args = [bytearray(arg, "ascii") if isinstance(arg, str) else arg for arg in step.args]
        cursor = await self.wait(db.execute(step.sql, args))
        for arg in args:
            if isinstance(arg, bytearray):
                arg.clear()
        if step.read == "row":
            self.values.append((await self.wait(cursor.fetchone()))[0])
        self.unread[step.read].append((step, cursor))
        self.read("now")

    async def work(self, db: Any) -> None:
        self.runs, self.values, self.unread = self.runs + 1, [], defaultdict(list)
        for step in self.steps:
            if step.read == "raise":
                raise ValueError("the function failed")
            try:
                await self.execute(db, step)
            except sqlite3.Error as error:
                if not step.catch:
                    raise
                self.values.append(repr(error))
        self.read("last")

    async def outcome(self, transact: Callable[[], Any]) -> dict[str, Any]:
        failure = ""
        try:
            await self.wait(transact())
        except (sqlite3.Error, ValueError) as error:
            failure = repr(error)
        self.read("afterwards")
        return {"values": self.values, "error": failure, "runs": self.runs}


Runner = Callable[[list[Step]], dict[str, Any]]


async def ready(value: Any) -> Any:
    return value


@contextmanager
def blocking_runner(url: str, defers: bool) -> Iterator[Runner]:
    def call(steps: list[Step]) -> dict[str, Any]:
        run = Run(steps, ready)
        return run_blocking(run.outcome(lambda: db.transact(lambda db: run_blocking(run.work(db)), 10 if defers else 1)))

    with closing(rqlited.connect(url)) as db:
        yield call


@contextmanager
def asyncio_runner(url: str, defers: bool) -> Iterator[Runner]:
    def call(steps: list[Step]) -> dict[str, Any]:
        rqlited._base._reads_results.clear()  # all functions share their code
        run = Run(steps, lambda awaitable: awaitable)
        return loop.run_until_complete(run.outcome(partial(db.transact, run.work, 10 if defers else 1)))

    with closing(asyncio.new_event_loop()) as loop:
        db = loop.run_until_complete(rqlited.aio.connect(url))
        try:
            yield call
        finally:
            loop.run_until_complete(db.close())


@contextmanager
def go_runner(program: Path, url: str, defers: bool) -> Iterator[Runner]:
    def call(steps: list[Step]) -> dict[str, Any]:
        print(json.dumps([asdict(step) for step in steps]), file=process.stdin, flush=True)
        return json.loads(process.stdout.readline())

    with subprocess.Popen([program, url, "deferred" if defers else "plain"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as process:
        yield call
