# SPDX-License-Identifier: MIT
"""A DB-API 2.0 client for rqlited that behaves like sqlite3. For asyncio, see rqlited.aio.

    db = rqlited.connect("host1:4001,host2:4001")
    with db:
        db.execute("INSERT INTO people(name) VALUES (?)", ("fiona",))
"""
from sqlite3.dbapi2 import (
    PARSE_COLNAMES, PARSE_DECLTYPES, Binary, DatabaseError, DataError, Date, DateFromTicks, Error, IntegrityError,
    InterfaceError, InternalError, NotSupportedError, OperationalError, PrepareProtocol, ProgrammingError, Time,
    TimeFromTicks, Timestamp, TimestampFromTicks, Warning, complete_statement, register_adapter, register_converter,
)

from . import aio
from ._changes import Change
from ._options import LEGACY_TRANSACTION_CONTROL, Options
from ._values import Row
from .dbapi import ChangeStream, Connection, Cursor, connect
from .errors import (
    AccessDenied, DatabaseLocked, FailedScriptWarning, OutcomeUnknown, PositionUnavailable, ResultsLost,
    TransactionConflict, Unavailable,
)

__version__ = "3.0.0"

apilevel = "2.0"
paramstyle = "qmark"
threadsafety = 2

# The oldest SQLite in a server with gRPC. SELECT sqlite_version() returns the actual one.
sqlite_version_info = (3, 53, 0)
sqlite_version = "3.53.0"

# PEP 249 type objects. As in sqlite3, Cursor.description has no type codes, because types belong to values.
STRING, BINARY, NUMBER, DATETIME, ROWID = str, bytes, float, Timestamp, int

__all__ = [
    "AccessDenied", "BINARY", "Binary", "Change", "ChangeStream", "Connection", "Cursor", "DATETIME", "DataError",
    "DatabaseError", "DatabaseLocked", "Date", "DateFromTicks", "Error", "FailedScriptWarning", "IntegrityError",
    "InterfaceError", "InternalError", "LEGACY_TRANSACTION_CONTROL", "NUMBER", "NotSupportedError", "OperationalError", "Options",
    "OutcomeUnknown", "PARSE_COLNAMES", "PARSE_DECLTYPES", "PositionUnavailable", "PrepareProtocol",
    "ProgrammingError", "ROWID", "ResultsLost", "Row", "STRING", "Time", "TimeFromTicks", "Timestamp",
    "TimestampFromTicks", "TransactionConflict", "Unavailable", "Warning", "aio", "apilevel", "complete_statement",
    "connect", "paramstyle", "register_adapter", "register_converter", "sqlite_version", "sqlite_version_info",
    "threadsafety",
]
