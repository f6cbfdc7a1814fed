"""Checks recorded transactions by repeating them, one at a time, on copies of a database in plain SQLite.

A transaction's results must all be SQLite's on one state that was current while it ran. If it changed the contents, that state
is the newest, and SQLite must arrive at the same contents. So no write is lost or applied twice.
While a query is unfinished, its connection stays on one state. It may advance to another on which its reads still hold.
"""
from collections.abc import Iterator
from contextlib import closing, nullcontext
from ctypes import c_void_p
from dataclasses import dataclass, field

from call_scripts import QUERIES, SETUP, Statement
from capi import DONE, OK, ROW, Connection, lib, observe

# In lower case, so that no fault is aimed at it.
CONTENTS = "select 't', * from t union all select 'q', * from q union all select 'sequence', * from sqlite_sequence"
lib.sqlite3_backup_init.restype = c_void_p


@dataclass
class Call:
    """A step or reset of a write or of a control statement, or the first step of a query."""

    function: str
    statement: Statement
    parameter: int
    rowid_before: int
    result: tuple[int, tuple, int, int]  # as observe() returns it
    rows: list[tuple] = field(default_factory=list)  # of a query, as far as it was read
    is_read_to_end: bool = False

    def has_same_rows(self, db: Connection) -> bool:
        rows = db.run(self.statement.sql, self.parameter)[1]
        return self.rows == (rows if self.is_read_to_end else rows[:len(self.rows)])

    def repeat(self, db: Connection, handles: dict[Statement, c_void_p]) -> tuple:
        if self.statement not in handles:
            handles[self.statement] = db.prepare(self.statement.sql)[1]
        handle = handles[self.statement]
        if not lib.sqlite3_stmt_busy(handle):
            lib.sqlite3_reset(handle)
            lib.sqlite3_bind_int(handle, 1, self.parameter)
        lib.sqlite3_set_last_insert_rowid(db.handle, self.rowid_before)
        return observe(db, self.function, handle)


@dataclass
class Transaction:
    """A connection's calls until it is in autocommit mode and has no unfinished write, except for those that were refused."""

    connection: str
    line: int  # of the log
    ended_before: int  # the number of transactions that had ended when it began
    keeps_snapshot: bool  # a query was unfinished when it began
    calls: list[Call] = field(default_factory=list)
    in_doubt: Call | None = None  # its last call, if that may have committed
    contents: list[tuple] | None = None  # of the cluster afterwards, if it tried to write


class State:
    """A database in memory."""

    def __init__(self, source: "State | None" = None) -> None:
        self.db = Connection(":memory:")
        if source:
            backup = c_void_p(lib.sqlite3_backup_init(self.db.handle, b"main", source.db.handle, b"main"))
            assert (lib.sqlite3_backup_step(backup, -1), lib.sqlite3_backup_finish(backup)) == (DONE, OK)
        else:
            assert all(self.db.run(sql)[0] == OK for sql in SETUP)
        self.contents: list[tuple] = source.contents if source else self.db.run(CONTENTS)[1]

    def table_of(self, sql: str) -> list[tuple]:
        return [row for row in self.contents if f"FROM {row[0].decode()}" in sql]

    def repeat(self, calls: list[Call], in_doubt: Call | None) -> str | None:
        """Returns the first difference. What the calls leave uncommitted is rolled back."""
        handles: dict[Statement, c_void_p] = {}
        try:
            for call in calls:
                if call.statement.sql in QUERIES:
                    if not call.has_same_rows(self.db):
                        return f"{call.statement.sql} gives {self.db.run(call.statement.sql, call.parameter)[1]}, not {call.rows}"
                elif (result := call.repeat(self.db, handles)) != call.result:
                    return f"{call.function} {call.statement.sql} gives {result}, not {call.result}"
            if in_doubt and in_doubt.repeat(self.db, handles)[0] == ROW:
                return "the call in doubt does not commit"
            return None
        finally:
            if handles:
                self.db.run("BEGIN")  # or finalizing an unfinished write would commit it
                for handle in handles.values():
                    lib.sqlite3_finalize(handle)
                self.db.run("ROLLBACK")
                self.contents = self.db.run(CONTENTS)[1]

    def close(self) -> None:
        assert lib.sqlite3_close(self.db.handle) == OK


@dataclass
class Snapshot:
    """The states on which a connection may be, and what it has read there."""

    positions: set[int] = field(default_factory=set)
    reads: list[Call] = field(default_factory=list)


class SerialOrder:
    def __init__(self) -> None:
        self.states = [State()]
        self.newest_after = [0]  # by the number of transactions that have ended
        self.snapshots: dict[str, Snapshot] = {}

    def reads_hold(self, reads: list[Call], old: int, new: int) -> bool:
        before, after = self.states[old], self.states[new]
        return all(before.table_of(read.statement.sql) == after.table_of(read.statement.sql) or read.has_same_rows(after.db) for read in reads)

    def candidates(self, transaction: Transaction, snapshot: Snapshot) -> Iterator[int]:
        yield from snapshot.positions
        for new in range(self.newest_after[transaction.ended_before], len(self.states)):
            if new not in snapshot.positions and (not snapshot.positions or any(self.reads_hold(snapshot.reads, old, new) for old in snapshot.positions)):
                yield new

    def add(self, transaction: Transaction) -> None:
        """Call it in the order in which the transactions ended."""
        if not transaction.keeps_snapshot:
            self.snapshots[transaction.connection] = Snapshot()
        snapshot, newest = self.snapshots[transaction.connection], len(self.states) - 1
        commits = transaction.contents not in (None, self.states[newest].contents)
        differences: dict[int, str | None] = {}
        for position in self.candidates(transaction, snapshot):
            if commits and position != newest:
                continue
            only_reads = not commits and all(call.statement.sql in QUERIES for call in transaction.calls)
            with nullcontext(self.states[position]) if only_reads else closing(State(self.states[position])) as state:
                differences[position] = state.repeat(transaction.calls, transaction.in_doubt if commits else None)
                expected = transaction.contents if commits else self.states[position].contents
                if not differences[position] and state.contents != expected:
                    differences[position] = f"SQLite arrives at {state.contents}, not {expected}"
                if commits:
                    self.states.append(State(state))
                    break
        snapshot.positions = {position + commits for position, difference in differences.items() if not difference}
        assert snapshot.positions, (f"no state explains the transaction of {transaction.connection} from line {transaction.line}; "
                                    f"the newest is {newest}: {differences or 'it wrote on a stale snapshot'}")
        snapshot.reads += [call for call in transaction.calls if call.statement.sql in QUERIES]
        self.newest_after.append(len(self.states) - 1)

    def close(self) -> None:
        for state in self.states:
            state.close()
