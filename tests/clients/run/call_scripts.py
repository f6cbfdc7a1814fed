"""Random C API calls on several connections, which leave statements unfinished and transactions open.

The scripts avoid these differences from SQLite, none of which loses a write:

1. COMMIT and savepoints succeed while a RETURNING statement is unfinished, because its first step did all its work.
2. BEGIN IMMEDIATE inside a transaction fails in both, but only SQLite takes the write lock first.
3. Binding after SQLITE_DONE needs no reset, which is SQLITE_MISUSE in SQLite; released programs may rely on it.
4. A RETURNING statement that was rolled back no longer delays the commit of later writes.
"""
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from ctypes import c_void_p
from dataclasses import dataclass
from random import Random
from typing import Generic, TypeVar

from capi import DONE, OK, ROW, Connection, lib

# SQLite leaves open whether an unfinished query sees its own connection's changes, so these sort their rows first.
QUERIES = ["SELECT id, x FROM t ORDER BY +id", "SELECT id, x FROM t WHERE id % 2 = ? % 2 ORDER BY +id", "SELECT sum(x) FROM t",
           "SELECT id, v FROM q ORDER BY +id", "SELECT count(*) FROM q WHERE v >= ?", "SELECT 1 UNION ALL SELECT ?",
           "SELECT id, x FROM t WHERE x % 10 = 0 ORDER BY +id", "SELECT id, x FROM t ORDER BY +x, +id LIMIT 2"]
WRITES = ["UPDATE t SET x = x + 1 WHERE id = ?", "UPDATE t SET x = ? * 7", "INSERT INTO t(x) VALUES(?)", "DELETE FROM t WHERE id = ?",
          "INSERT INTO q(v) VALUES(?)", "INSERT INTO q(v) SELECT sum(x) FROM t", "DELETE FROM q WHERE v = ?", "INSERT INTO t VALUES(?, 0)",
          "INSERT OR ROLLBACK INTO t VALUES(?, 0)", "INSERT INTO q(v) VALUES(?), (9) RETURNING id", "UPDATE t SET x = x + ? RETURNING x"]
CONTROL = ["BEGIN", "BEGIN", "BEGIN IMMEDIATE", "COMMIT", "COMMIT", "COMMIT", "ROLLBACK", "ROLLBACK",
           "SAVEPOINT a", "SAVEPOINT a", "SAVEPOINT b", "RELEASE a", "RELEASE a", "RELEASE b", "ROLLBACK TO a", "ROLLBACK TO b"]
SETUP = ["BEGIN", "DROP TABLE IF EXISTS t", "DROP TABLE IF EXISTS q", "CREATE TABLE t(id INTEGER PRIMARY KEY, x)",
         "CREATE TABLE q(id INTEGER PRIMARY KEY AUTOINCREMENT, v)", "INSERT INTO t(x) VALUES(10), (20), (30)", "COMMIT"]
ACTIONS = 80


@dataclass(eq=False)
class Statement:
    sql: str
    handles: list[c_void_p]  # the first is that of Caller.db
    parameter: int = 0

    def is_unfinished(self) -> bool:
        return bool(lib.sqlite3_stmt_busy(self.handles[0]))


S = TypeVar("S", bound=Statement)
T = TypeVar("T")


class Caller(ABC, Generic[S]):
    """Chooses one connection's calls. A subclass makes and checks them."""

    def __init__(self, db: Connection, random: Random, callers: Sequence["Caller[S]"]) -> None:
        self.db, self.random, self.callers = db, random, callers
        self.statements: list[S] = []

    @abstractmethod
    def compile(self, sql: str) -> S: ...

    @abstractmethod
    def perform(self, function: str, statement: S, arguments: tuple) -> int:
        """Calls sqlite3_<function>, and returns its result code."""

    def unfinished(self, keyword: str) -> list[S]:
        return [each for each in self.statements if keyword in each.sql and each.is_unfinished()]

    def in_transaction(self) -> bool:
        return not lib.sqlite3_get_autocommit(self.db.handle)

    def may_step(self, sql: str) -> bool:
        if sql.startswith(("COMMIT", "SAVEPOINT", "RELEASE")):
            return not self.unfinished("RETURNING")  # difference 1
        return sql != "BEGIN IMMEDIATE" or not self.in_transaction()  # difference 2

    def call(self, function: str, statement: S, *arguments: int) -> None:
        if function == "step" and not self.may_step(statement.sql):
            return
        code = self.perform(function, statement, arguments)
        if function == "bind_int" and code == OK:
            statement.parameter = arguments[1]
        if function == "step" and code not in (ROW, DONE):
            self.call("reset", statement)
        if function == "step" and "ROLLBACK" in statement.sql and not self.in_transaction():
            for write in self.unfinished("RETURNING"):  # difference 4
                self.call("reset", write)

    def prepare(self, sql: str) -> S:
        self.statements.append(self.compile(sql))
        if "?" in sql:
            self.bind(self.statements[-1])
        return self.statements[-1]

    def bind(self, statement: S) -> None:
        if not statement.is_unfinished():  # difference 3
            self.call("reset", statement)
        self.call("bind_int", statement, 1, self.random.randint(1, 5))

    def finalize(self, statement: S) -> None:
        self.statements.remove(statement)
        self.call("finalize", statement)

    def execute(self, sql: str) -> None:
        statement = self.prepare(sql)
        self.call("step", statement)
        while statement.is_unfinished():
            self.call("step", statement)
        self.finalize(statement)

    def loop(self) -> None:
        """Writes twice during a query, around another connection's write."""
        self.call("step", self.prepare(self.random.choice(QUERIES)))
        for caller in self, self.random.choice(self.callers), self:
            caller.execute(self.random.choice([sql for sql in WRITES if sql.startswith("UPDATE")]))

    def act(self) -> None:
        chance = self.random
        action = chance.choices(["control", "execute", "start", "step", "reset", "bind", "finalize", "loop"], [5, 5, 2, 5, 1, 1, 3, 1])[0]
        if action == "loop":
            self.loop()
        elif action == "control":
            self.execute(chance.choice(CONTROL))
        elif action == "execute" or not self.statements and action != "start":
            self.execute(chance.choice(QUERIES + WRITES))
        elif action == "start":
            self.call("step", self.prepare(chance.choice(QUERIES * 3 + WRITES)))
        elif action in ("step", "reset"):
            self.call(action, chance.choice(self.statements))
        else:
            getattr(self, action)(chance.choice(self.statements))

    def finish(self) -> None:
        while self.statements:
            self.finalize(self.statements[-1])
        self.execute("COMMIT")


def take_turns(callers: Sequence[T], random: Random) -> Iterator[T]:
    """The caller of each action of a script."""
    caller = callers[0]
    for _ in range(ACTIONS):
        if random.random() < 0.4:
            caller = random.choice(callers)
        yield caller
