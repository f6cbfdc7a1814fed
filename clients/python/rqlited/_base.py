# SPDX-License-Identifier: MIT
"""What the blocking and asyncio interfaces share."""
from __future__ import annotations

import sqlite3
import weakref
from collections import deque
from typing import Any, Awaitable, Callable, Iterable

from . import _options, _rowid, _sql, _values, errors
from ._reply import Reply, check
from ._session import Session
from ._transport import T, Transport, backoff

RowFactory = Callable[[Any, Any], Any]


class BaseConnection:
    Warning, Error, InterfaceError = sqlite3.Warning, sqlite3.Error, sqlite3.InterfaceError
    DatabaseError, DataError, InternalError = sqlite3.DatabaseError, sqlite3.DataError, sqlite3.InternalError
    OperationalError, IntegrityError = sqlite3.OperationalError, sqlite3.IntegrityError
    ProgrammingError, NotSupportedError = sqlite3.ProgrammingError, sqlite3.NotSupportedError

    def __init__(self, transport: Transport) -> None:
        self.row_factory: RowFactory | None = None
        self.text_factory: _values.Converter = str
        self.total_changes = 0
        self._transport, self._options = transport, transport.options
        self._session = Session(transport)
        self._last_insert_id = 0
        self._subscriptions: weakref.WeakSet[Transport] = weakref.WeakSet()

    @property
    def closed(self) -> bool:
        return self._transport.closed

    @property
    def in_transaction(self) -> bool:
        return bool(self._session.token)

    @property
    def level(self) -> str:
        """The read consistency level of later statements."""
        return self._options.level.lower()

    @level.setter
    def level(self, name: str) -> None:
        self._options.level = _options.read_level(name)

    def _subscription_transport(self) -> Transport:
        self._transport.check_open()
        transport = type(self._transport)(self._options)
        self._subscriptions.add(transport)
        return transport

    async def _commit(self) -> None:
        async with self._transport:
            await self._session.commit()

    async def _rollback(self) -> None:
        async with self._transport:
            await self._session.rollback()

    async def _finish(self, commit: bool) -> None:
        try:
            if commit:
                await self._commit()
        finally:
            await self._rollback()

    async def _close(self) -> None:
        if self.closed:
            return
        try:
            await self._session.rollback()
        finally:
            for transport in (self._transport, *self._subscriptions):
                await transport.close()

    async def _transact_once(self, work: Callable[[], Awaitable[T]], begin: str) -> T:
        async with self._transport:
            await self._session.execute(_sql.scan(begin))
        try:
            result = await work()
            await self._commit()
            return result
        finally:
            await self._rollback()

    async def _transact(self, work: Callable[[], Awaitable[T]], attempts: int) -> T:
        begin = f"BEGIN {self._options.isolation_level or ''}"
        for attempt in range(attempts - 1):
            try:
                return await self._transact_once(work, begin)
            except (errors.TransactionConflict, errors.DatabaseLocked):
                begin = "BEGIN IMMEDIATE"
                await self._transport.sleep(backoff(attempt))
        return await self._transact_once(work, begin)


class BaseCursor:
    def __init__(self, connection: BaseConnection) -> None:
        connection._transport.check_open()
        self.connection = connection
        self.row_factory = connection.row_factory
        self.arraysize = 1
        self.lastrowid: int | None = None
        self.rowcount = -1
        self.description: tuple[tuple[Any, ...], ...] | None = None
        #: With autocommit=False: stream a read instead of opening a transaction for it.
        self.stream = False
        self._closed = False
        self._reply: Reply | None = None
        self._rows: deque[Any] = deque()
        self._converters: list[_values.Converter | None] = []

    def setinputsizes(self, sizes: object) -> None:
        """Required by PEP 249; has no effect."""

    def setoutputsize(self, size: object, column: object = None) -> None:
        """Required by PEP 249; has no effect."""

    def _check_open(self) -> None:
        if self._closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed cursor.")
        self.connection._transport.check_open()

    def _close(self) -> None:
        self._closed, self._reply = True, None
        self._rows.clear()

    def _reset(self) -> None:
        self._check_open()
        self._reply, self.description, self.rowcount = None, None, -1
        self._rows.clear()

    async def _submit(self, statement: _sql.Statement, rows: Iterable[_values.Parameters]) -> Reply:
        self._reset()
        async with self.connection._transport:
            reply = await self.connection._session.execute(statement, rows, stream=self.stream)
        if statement.verb in _sql.DML:
            width = len(reply.results[0].columns) if reply.results else 0
            self.rowcount = sum(len(r.packed_rows.kinds) // width if width else r.rows_affected for r in reply.results)
            self.connection.total_changes += self.rowcount
            if self.rowcount and statement.verb in ("INSERT", "REPLACE"):
                self.connection._last_insert_id = reply.results[-1].last_insert_id
        return reply

    async def _execute(self, sql: str, parameters: _values.Parameters) -> None:
        statement = _sql.scan(sql)
        reply = await self._submit(statement, [parameters])
        self.lastrowid = self.connection._last_insert_id
        if reply.results and reply.results[0].columns:
            columns = [_values.describe(c, self.connection._options.detect_types) for c in reply.results[0].columns]
            self.description = tuple((_rowid.column_name(name), None, None, None, None, None, None) for name, _ in columns)
            self._converters = [converter for _, converter in columns]
            self._reply = reply
            if statement.verb in _sql.DML:
                self.lastrowid = None  # the protocol has none with RETURNING

    async def _executemany(self, sql: str, rows: Iterable[_values.Parameters]) -> None:
        statement = _sql.scan(sql)
        if statement.verb not in _sql.DML:
            raise sqlite3.ProgrammingError("executemany() takes only INSERT, UPDATE, DELETE or REPLACE")
        await self._submit(statement, rows)

    async def _executescript(self, script: str) -> None:
        self._reset()
        async with self.connection._transport:
            await self.connection._session.execute_script(script)

    async def _fill(self, wanted: int) -> None:
        """Decode batches until `wanted` rows are ready, or all rows if it is negative."""
        self._check_open()
        while self._reply and not 0 <= wanted <= len(self._rows):
            async with self.connection._transport:
                result = await self._reply.next_result()
            if result is None:
                self._reply = None
                return
            check(result)
            rows = _values.unpack(result.packed_rows, len(self._converters), self.connection.text_factory)
            if any(self._converters):
                rows = [tuple(map(_values.convert, self._converters, row)) for row in rows]
            self._rows.extend(rows)

    def _pop(self) -> Any:
        row, factory = self._rows.popleft(), self.row_factory
        if factory is None:
            return row
        return _values.Row(self, row) if factory is sqlite3.Row else factory(self, row)

    def _take(self, size: int) -> list[Any]:
        count = len(self._rows) if size < 0 else min(size, len(self._rows))
        if self.row_factory or count < len(self._rows):
            return [self._pop() for _ in range(count)]
        rows = list(self._rows)
        self._rows.clear()
        return rows
