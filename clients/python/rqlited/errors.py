# SPDX-License-Identifier: MIT
"""Exceptions. The PEP 249 classes are those of sqlite3, so existing handlers keep working."""
import sqlite3


class TransactionConflict(sqlite3.OperationalError):
    """The transaction conflicted or was lost. Nothing was applied: roll back and retry it."""


class DatabaseLocked(sqlite3.OperationalError):
    """The wait for the write lease or a row lock timed out, or NOWAIT found a lock. The statement did not run."""


class Unavailable(sqlite3.OperationalError):
    """No node completed the request in time. Nothing was applied."""


class OutcomeUnknown(sqlite3.OperationalError):
    """The write may have been applied. Check before repeating it."""

    #: The server reported that no retry can establish the outcome.
    final = False


class ResultsLost(sqlite3.OperationalError):
    """The request ran, but its results are incomplete. Do not repeat a write."""


class AccessDenied(sqlite3.OperationalError):
    """The credentials are wrong, or the user lacks a permission."""


class PositionUnavailable(sqlite3.OperationalError):
    """No node has the requested position of the change stream."""


class FailedScriptWarning(UserWarning):
    """A failed script has left its transaction open, as in SQLite, and the program has not rolled it back."""


SQLITE_BUSY = 5
SQLITE_INTERRUPT = 9
_SQLITE_AUTH = 23  # also the code of statements that no user may run
_CLASSES = {
    2: sqlite3.InternalError,
    SQLITE_BUSY: DatabaseLocked,
    11: sqlite3.DatabaseError,
    18: sqlite3.DataError,
    19: sqlite3.IntegrityError,
    20: sqlite3.IntegrityError,
    21: sqlite3.InterfaceError,
    25: sqlite3.InterfaceError,
    26: sqlite3.DatabaseError,
}
# sqlite3 has other SQLITE_ constants with the same values, so select the result codes by name.
_PRIMARY = """ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL
    CANTOPEN PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB""".split()
_NAMES = {code: name for name, code in vars(sqlite3).items()
          if name.startswith("SQLITE_") and name.split("_")[1] in _PRIMARY}


def sqlite_error(code: int, message: str) -> sqlite3.Error:
    """Return the exception that sqlite3 raises for an extended result code."""
    denied = code == _SQLITE_AUTH and " needs the permission " in message
    error = (AccessDenied if denied else _CLASSES.get(code & 0xFF, sqlite3.OperationalError))(message)
    error.sqlite_errorcode = code
    error.sqlite_errorname = _NAMES.get(code, "SQLITE_UNKNOWN")
    return error
