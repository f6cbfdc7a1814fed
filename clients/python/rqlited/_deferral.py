# SPDX-License-Identifier: MIT
"""The writes that one attempt of transact() holds back until the transaction's next request."""
import sqlite3
from collections import deque
from typing import Any

from . import errors

# A write beyond these limits is sent at once. The cluster keeps the results of so many for a retry.
MAX_BYTES, MAX_WRITES = 256 << 10, 500


class Write:
    """The result of a deferred write. Its lastrowid is None until it has run."""

    __slots__ = ("lastrowid", "rowcount")

    def __init__(self) -> None:
        self.rowcount = -1
        self.lastrowid: int | None = None


def _needs_rerun(error: BaseException, commits: bool) -> bool:
    """False for an error that any statement could have raised, or after which the writes may be committed."""
    if isinstance(error, errors.ResultsLost):
        return not commits
    if isinstance(error, (errors.TransactionConflict, errors.DatabaseLocked, errors.Unavailable, errors.OutcomeUnknown)):
        return False
    is_cancel = getattr(error, "sqlite_errorcode", 0) == errors.SQLITE_INTERRUPT and " cancelled" in str(error)  # not a time limit
    return isinstance(error, sqlite3.Error) and not is_cancel


def _conflict() -> errors.TransactionConflict:
    return errors.TransactionConflict("a deferred write did not complete; let this error pass, so that transact() runs the function again")


class Deferral:
    def __init__(self) -> None:
        self.statements = bytearray()  # encoded, so the program may reuse its parameters
        self.writes: list[Write] = []
        #: No further write may be deferred.
        self.stopped = False
        #: The function has returned. Only then may COMMIT share a request, whose outcome the function cannot hide.
        self.has_returned = False
        #: Writes were lost, so nothing may run for the rest of the attempt.
        self.failed = False
        #: The function must run again without deferral, whatever it has returned or raised.
        self.needs_rerun = False
        #: That is because it needed a result where the driver could not wait for one.
        self.needs_results = False

    def add(self, statement: bytes) -> Write | None:
        if self.stopped or len(self.statements) + len(statement) > MAX_BYTES or len(self.writes) == MAX_WRITES:
            return None
        self.statements += statement
        self.writes.append(write := Write())
        return write

    def check(self) -> None:
        if self.failed:
            raise _conflict()

    def resolve(self, results: deque[Any]) -> None:
        """Remove the results of the pending writes, with which the response begins."""
        if len(results) < len(self.writes):
            raise errors.ResultsLost("malformed response: a result is missing")
        for write in self.writes:
            result = results.popleft()
            write.rowcount, write.lastrowid = result.rows_affected, result.last_insert_id
        self.clear()

    def clear(self) -> None:
        self.statements, self.writes = bytearray(), []

    def fail(self, error: BaseException, commits: bool) -> None:
        """Raises another error if this one may belong to an earlier statement than the current one."""
        self.clear()
        self.stopped = self.failed = True
        if _needs_rerun(error, commits):
            self.needs_rerun = True
            raise _conflict() from error

    def give_up(self) -> None:
        """Always raises."""
        self.clear()
        self.stopped = self.failed = self.needs_rerun = self.needs_results = True
        raise _conflict()
