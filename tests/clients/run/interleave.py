"""interleave.py FIRST_SEED COUNT: makes random C API calls on three connections to the cluster and on three to a WAL file.

Each seed is one script. Every result and the final contents must be equal, except as the constants below explain.
After such a difference, the script brings both connections to the same state and continues.
"""
import random
import sys
from collections import Counter
from ctypes import c_void_p
from dataclasses import dataclass

from capi import BUSY, BUSY_SNAPSHOT, DONE, OK, ROW, Connection, lib, row

# Differences that the scripts avoid or accept. None loses a write.
READS_STILL_HOLD = "a write on an old snapshot succeeds if each read has its original result on the newest state, or its table is unchanged"
WRITE_IS_COMPLETE = "COMMIT and savepoints succeed while a RETURNING statement is unfinished, because its first step did all its work"
NO_LOCK_FROM_ERROR = "BEGIN IMMEDIATE inside a transaction fails in both, but only SQLite takes the write lock first"
BIND_NEEDS_NO_RESET = "binding after SQLITE_DONE needs no reset, which is SQLITE_MISUSE in SQLite; released programs may rely on it"
ROLLBACK_ENDS_WRITE = "a RETURNING statement that was rolled back no longer delays the commit of later writes"
LOST_WRITE = "COMMIT fails after a stale write, where SQLite commits nothing; released programs then roll back"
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
CONTENTS = ["SELECT * FROM t", "SELECT * FROM q", "SELECT * FROM sqlite_sequence"]
PATHS = "file.db", "app.db"
CALLS = 80


@dataclass
class Statement:
    sql: str
    handles: list[c_void_p]
    parameter: int = 0
    original: c_void_p | None = None  # the file's handle, while a substitute returns its remaining rows

    def suspend(self) -> str:
        """Ends the file's unfinished query. Returns a query that reads the database, and has the same rows after its first."""
        rows = [row(self.handles[0])]
        while lib.sqlite3_step(self.handles[0]) == ROW:
            rows.append(row(self.handles[0]))
        self.restore()
        values = ", ".join("(" + ", ".join((value or b"NULL").decode() for value in each) + ")" for each in rows)
        return f"SELECT * FROM (VALUES {values}) WHERE EXISTS (SELECT 1 FROM sqlite_master)"

    def resume(self, file: Connection, substitute: str) -> None:
        self.original, self.handles[0] = self.handles[0], file.prepare(substitute)[1]
        assert lib.sqlite3_step(self.handles[0]) == ROW

    def restore(self) -> None:
        if self.original:
            lib.sqlite3_finalize(self.handles[0])
            self.handles[0], self.original = self.original, None


class Pair:
    """The same connection to the file and to the cluster."""

    def __init__(self, name: str, script: "Script") -> None:
        self.name, self.script = name, script
        self.file, self.cluster = self.both = [Connection(path) for path in PATHS]
        self.statements: list[Statement] = []
        self.lost_write = False
        self.reads: list[tuple[str, int, tuple]] = []  # on the file's current snapshot, with their results
        self.controls: list[str] = []  # of the open transaction

    def call(self, function: str, statement: Statement, *arguments: int) -> None:
        if function == "step" and not self.may_step(statement.sql):
            return
        if lib.sqlite3_txn_state(self.file.handle, b"main") == 0:
            self.reads.clear()
            self.lost_write = False
        if function == "finalize":
            statement.restore()
        starts = function == "step" and statement.sql in QUERIES and not lib.sqlite3_stmt_busy(statement.handles[0])
        file, cluster = (self.observe(db, function, handle, arguments) for db, handle in zip(self.both, statement.handles))
        if file[0] == BUSY_SNAPSHOT != cluster[0] and self.reads_still_hold():
            self.script.note(self, READS_STILL_HOLD)
            lib.sqlite3_reset(statement.handles[0])
            self.restart_file()
            file = self.observe(self.file, function, statement.handles[0], arguments)
        if self.lost_write and statement.sql == "COMMIT" and (file[0], cluster[0]) == (DONE, BUSY_SNAPSHOT):
            self.script.note(self, LOST_WRITE)
            lib.sqlite3_reset(statement.handles[1])
            cluster = self.observe_rollback()
        self.script.log.append(f"{self.name} {function}{arguments or ''} {statement.sql}: {file}")
        if function == "bind_int" and file[0] == OK:
            statement.parameter = arguments[1]
        if starts:
            self.reads.append((statement.sql, statement.parameter, self.file.run(statement.sql, statement.parameter)))
        if statement.original and not lib.sqlite3_stmt_busy(statement.handles[0]):
            statement.restore()
        if lib.sqlite3_get_autocommit(self.file.handle):
            self.controls.clear()
        elif statement.sql in CONTROL and file[0] == DONE:
            self.controls.append(statement.sql)
        self.lost_write |= file[0] == BUSY_SNAPSHOT
        assert file == cluster, f"the cluster gives {cluster}: {lib.sqlite3_errmsg(self.cluster.handle)}"
        self.script.counts[file[0]] += 1
        if function == "step" and file[0] not in (ROW, DONE):
            self.call("reset", statement)
        if function == "step" and "ROLLBACK" in statement.sql and lib.sqlite3_get_autocommit(self.file.handle):
            for write in self.unfinished_writes():
                self.script.counts[ROLLBACK_ENDS_WRITE] += 1
                self.call("reset", write)

    @staticmethod
    def observe(db: Connection, function: str, handle: c_void_p, arguments: tuple) -> tuple:
        code = getattr(lib, "sqlite3_" + function)(handle, *arguments)
        return code, row(handle) if code == ROW else (), lib.sqlite3_get_autocommit(db.handle), lib.sqlite3_last_insert_rowid(db.handle)

    def observe_rollback(self) -> tuple:
        _, handle = self.cluster.prepare("ROLLBACK")
        result = self.observe(self.cluster, "step", handle, ())
        lib.sqlite3_finalize(handle)
        return result

    def restart_file(self) -> None:
        """Moves the file's transaction, which has only read, and its unfinished queries to the newest snapshot."""
        suspended = [(each, each.suspend()) for each in self.statements if "FROM" in each.sql and lib.sqlite3_stmt_busy(each.handles[0])]
        for sql in ["ROLLBACK", *self.controls] if self.controls else []:
            assert self.file.run(sql)[0] == OK
        for statement, substitute in suspended:
            statement.resume(self.file, substitute)
        self.lost_write = False

    def unfinished_writes(self) -> list[Statement]:
        return [each for each in self.statements if "RETURNING" in each.sql and lib.sqlite3_stmt_busy(each.handles[0])]

    def may_step(self, sql: str) -> bool:
        if self.unfinished_writes() and sql.startswith(("COMMIT", "SAVEPOINT", "RELEASE")):
            self.script.counts[WRITE_IS_COMPLETE] += 1
        elif sql == "BEGIN IMMEDIATE" and not lib.sqlite3_get_autocommit(self.file.handle):
            self.script.counts[NO_LOCK_FROM_ERROR] += 1
        else:
            return True
        return False

    def reads_still_hold(self) -> bool:
        newest = self.script.observers[0]
        unchanged = [sql.removeprefix("SELECT *") for sql in CONTENTS if self.file.run(sql) == newest.run(sql)]
        return all(newest.run(sql, parameter) == result or any(table in sql for table in unchanged)
                   for sql, parameter, result in self.reads)

    def prepare(self, sql: str) -> Statement:
        codes, handles = zip(*(db.prepare(sql) for db in self.both))
        assert codes == (OK, OK), sql
        self.statements.append(Statement(sql, list(handles)))
        if "?" in sql:
            self.bind(self.statements[-1])
        return self.statements[-1]

    def bind(self, statement: Statement) -> None:
        if not lib.sqlite3_stmt_busy(statement.handles[0]):
            self.script.counts[BIND_NEEDS_NO_RESET] += 1
            self.call("reset", statement)
        self.call("bind_int", statement, 1, self.script.random.randint(1, 5))

    def finalize(self, statement: Statement) -> None:
        self.statements.remove(statement)
        self.call("finalize", statement)

    def execute(self, sql: str) -> None:
        statement = self.prepare(sql)
        self.call("step", statement)
        while lib.sqlite3_stmt_busy(statement.handles[0]):
            self.call("step", statement)
        self.finalize(statement)

    def loop(self, chance: random.Random) -> None:
        """Writes twice during a query, around another connection's write."""
        self.call("step", self.prepare(chance.choice(QUERIES)))
        for pair in self, chance.choice(self.script.pairs), self:
            pair.execute(chance.choice([sql for sql in WRITES if sql.startswith("UPDATE")]))

    def act(self, chance: random.Random) -> None:
        action = chance.choices(["control", "execute", "start", "step", "reset", "bind", "finalize", "loop"], [5, 5, 2, 5, 1, 1, 3, 1])[0]
        if action == "loop":
            self.loop(chance)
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

    def close(self) -> None:
        for db in self.both:
            assert lib.sqlite3_close(db.handle) == OK


class Script:
    def __init__(self, seed: int, observers: list[Connection], counts: Counter) -> None:
        self.random, self.observers, self.counts = random.Random(seed), observers, counts
        self.log: list[str] = []
        assert all(db.run(sql)[0] == OK for db in observers for sql in SETUP)
        self.pairs = [Pair(name, self) for name in "ABC"]

    def note(self, pair: Pair, difference: str) -> None:
        self.counts[difference] += 1
        self.log.append(f"{pair.name}: {difference}")

    def run(self) -> None:
        pair = self.pairs[0]
        for _ in range(CALLS):
            if self.random.random() < 0.4:
                pair = self.random.choice(self.pairs)
            pair.act(self.random)
        for pair in self.pairs:
            while pair.statements:
                pair.finalize(pair.statements[-1])
            pair.execute("COMMIT")
        file, cluster = ([db.run(sql) for sql in CONTENTS] for db in self.observers)
        assert file == cluster, f"the file has {file}, and the cluster {cluster}"
        self.counts["complete"] += 1


def main(first: int, count: int) -> None:
    observers, counts = [Connection(path) for path in PATHS], Counter()
    assert observers[0].run("PRAGMA journal_mode=WAL") == (OK, [(b"wal",)])
    for seed in range(first, first + count):
        script = Script(seed, observers, counts)
        try:
            script.run()
        except AssertionError as difference:
            sys.exit("\n".join([*script.log, f"SEED={seed}: {difference}"]))
        for pair in script.pairs:
            pair.close()
    print(counts["complete"], counts[BUSY], counts[BUSY_SNAPSHOT], counts[READS_STILL_HOLD])


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))
