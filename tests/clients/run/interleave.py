"""interleave.py FIRST_SEED COUNT: makes random C API calls on three connections to the cluster and on three to a WAL file.

Each seed is one script. Every result and the final contents must be equal, except as the constants below explain.
After such a difference, the script brings both connections to the same state and continues.
"""
import random
import sys
from collections import Counter
from ctypes import c_void_p
from dataclasses import dataclass

from call_scripts import CONTROL, QUERIES, SETUP, Caller, Statement, take_turns
from capi import BUSY, BUSY_SNAPSHOT, DONE, OK, ROW, Connection, lib, observe, row

# Differences that the scripts accept. None loses a write. call_scripts.py lists those that they avoid.
READS_STILL_HOLD = "a write on an old snapshot succeeds if each read has its original result on the newest state, or its table is unchanged"
LOST_WRITE = "COMMIT fails after a stale write, where SQLite commits nothing; released programs then roll back"
CONTENTS = ["SELECT * FROM t", "SELECT * FROM q", "SELECT * FROM sqlite_sequence"]
PATHS = "file.db", "app.db"


@dataclass(eq=False)
class Twins(Statement):
    """The same statement on the file and on the cluster."""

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


class Pair(Caller[Twins]):
    """The same connection to the file and to the cluster."""

    def __init__(self, name: str, script: "Script") -> None:
        self.name, self.script = name, script
        self.file, self.cluster = self.both = [Connection(path) for path in PATHS]
        super().__init__(self.file, script.random, script.pairs)
        self.lost_write = False
        self.reads: list[tuple[str, int, tuple]] = []  # on the file's current snapshot, with their results
        self.controls: list[str] = []  # of the open transaction

    def perform(self, function: str, statement: Twins, arguments: tuple) -> int:
        if lib.sqlite3_txn_state(self.file.handle, b"main") == 0:
            self.reads.clear()
            self.lost_write = False
        if function == "finalize":
            statement.restore()
        starts = function == "step" and statement.sql in QUERIES and not statement.is_unfinished()
        file, cluster = (observe(db, function, handle, *arguments) for db, handle in zip(self.both, statement.handles, strict=True))
        if file[0] == BUSY_SNAPSHOT != cluster[0] and self.reads_still_hold():
            self.script.note(self, READS_STILL_HOLD)
            lib.sqlite3_reset(statement.handles[0])
            self.restart_file()
            file = observe(self.file, function, statement.handles[0], *arguments)
        if self.lost_write and statement.sql == "COMMIT" and (file[0], cluster[0]) == (DONE, BUSY_SNAPSHOT):
            self.script.note(self, LOST_WRITE)
            lib.sqlite3_reset(statement.handles[1])
            cluster = self.observe_rollback()
        self.script.log.append(f"{self.name} {function}{arguments or ''} {statement.sql}: {file}")
        if starts:
            self.reads.append((statement.sql, statement.parameter, self.file.run(statement.sql, statement.parameter)))
        if statement.original and not statement.is_unfinished():
            statement.restore()
        if lib.sqlite3_get_autocommit(self.file.handle):
            self.controls.clear()
        elif statement.sql in CONTROL and file[0] == DONE:
            self.controls.append(statement.sql)
        self.lost_write |= file[0] == BUSY_SNAPSHOT
        assert file == cluster, f"the cluster gives {cluster}: {lib.sqlite3_errmsg(self.cluster.handle)}"
        self.script.counts[file[0]] += 1
        return file[0]

    def observe_rollback(self) -> tuple:
        _, handle = self.cluster.prepare("ROLLBACK")
        result = observe(self.cluster, "step", handle)
        lib.sqlite3_finalize(handle)
        return result

    def restart_file(self) -> None:
        """Moves the file's transaction, which has only read, and its unfinished queries to the newest snapshot."""
        suspended = [(each, each.suspend()) for each in self.unfinished("FROM")]
        for sql in ["ROLLBACK", *self.controls] if self.controls else []:
            assert self.file.run(sql)[0] == OK
        for statement, substitute in suspended:
            statement.resume(self.file, substitute)
        self.lost_write = False

    def reads_still_hold(self) -> bool:
        newest = self.script.observers[0]
        unchanged = [sql.removeprefix("SELECT *") for sql in CONTENTS if self.file.run(sql) == newest.run(sql)]
        return all(newest.run(sql, parameter) == result or any(table in sql for table in unchanged)
                   for sql, parameter, result in self.reads)

    def compile(self, sql: str) -> Twins:
        codes, handles = zip(*(db.prepare(sql) for db in self.both), strict=True)
        assert codes == (OK, OK), sql
        return Twins(sql, list(handles))

    def close(self) -> None:
        for db in self.both:
            assert lib.sqlite3_close(db.handle) == OK


class Script:
    def __init__(self, seed: int, observers: list[Connection], counts: Counter) -> None:
        self.random, self.observers, self.counts = random.Random(seed), observers, counts
        self.log: list[str] = []
        assert all(db.run(sql)[0] == OK for db in observers for sql in SETUP)
        self.pairs: list[Pair] = []
        self.pairs += [Pair(name, self) for name in "ABC"]

    def note(self, pair: Pair, difference: str) -> None:
        self.counts[difference] += 1
        self.log.append(f"{pair.name}: {difference}")

    def run(self) -> None:
        for pair in take_turns(self.pairs, self.random):
            pair.act()
        for pair in self.pairs:
            pair.finish()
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
