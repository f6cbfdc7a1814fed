# SPDX-License-Identifier: MIT
"""What the blocking and asyncio interfaces share."""
import sqlite3
import weakref
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Any

from . import _options, _sql, _values, errors
from ._deferral import Deferral, Write
from ._functions import Functions
from ._remote import Remote
from ._reply import Reader, Reply, check
from ._session import Session
from ._spool import can_spool
from ._transport import Transport, backoff

type RowFactory = Callable[[Any, Any], Any]

# The code of coroutine functions that have read the result of a deferred write. They would run twice in every call.
_reads_results: weakref.WeakSet[object] = weakref.WeakSet()


def _code_of(function: object) -> object:
    while isinstance(function, partial):
        function = function.func
    return getattr(function, "__code__", type(function))


class BaseConnection:
    Warning, Error, InterfaceError = sqlite3.Warning, sqlite3.Error, sqlite3.InterfaceError
    DatabaseError, DataError, InternalError = sqlite3.DatabaseError, sqlite3.DataError, sqlite3.InternalError
    OperationalError, IntegrityError = sqlite3.OperationalError, sqlite3.IntegrityError
    ProgrammingError, NotSupportedError = sqlite3.ProgrammingError, sqlite3.NotSupportedError

    def __init__(self, transport: Transport) -> None:
        self.row_factory: RowFactory | None = None
        self.text_factory: _values.Converter = str
        self._changes_offset = 0
        self._transport, self._options = transport, transport.options
        self._remote = Remote(transport)
        self._session = Session(self._remote)
        self._subscriptions: weakref.WeakSet[Transport] = weakref.WeakSet()

    @property
    def closed(self) -> bool:
        return self._transport.closed

    @property
    def temp_lost(self) -> bool:
        """The server has reported the loss of this connection's TEMP objects. A pool should discard it."""
        return self._session.remote.connection.temp_lost

    @property
    def in_transaction(self) -> bool:
        return self._remote.in_transaction

    @property
    def total_changes(self) -> int:
        self._await_deferred()
        return self._remote.connection.total_changes + self._changes_offset

    @total_changes.setter
    def total_changes(self, value: int) -> None:
        self._await_deferred()
        self._changes_offset = value - self._remote.connection.total_changes

    @property
    def level(self) -> str:
        """The read consistency level of later statements."""
        return self._options.level.lower()

    @level.setter
    def level(self, name: str) -> None:
        self._options.level = _options.read_level(name)
        self._remote.configure()

    def _await_deferred(self) -> None:
        """For a property that depends on the deferred writes."""
        if deferral := self._remote.deferral:
            deferral.check()
            if deferral.writes:
                self._send_deferred(deferral)

    def _send_deferred(self, deferral: Deferral) -> None:
        """A property cannot be awaited, so with asyncio the function runs again instead."""
        deferral.give_up()

    async def _flush(self) -> None:
        async with self._transport:
            await self._remote.flush()

    def _subscription_transport(self) -> Transport:
        self._transport.check_open()
        transport = type(self._transport)(self._options)
        self._subscriptions.add(transport)
        return transport

    async def _create_function(self, name: str, narg: int, func: Callable[..., Any] | None, deterministic: bool) -> None:
        async with self._transport:
            functions = self._session.functions = self._session.functions or Functions(self._remote)
            await functions.register(name, narg, func, deterministic)

    async def _commit(self) -> None:
        async with self._transport:
            await self._session.end(commit=True)

    async def _rollback(self) -> None:
        async with self._transport:
            await self._session.end(commit=False)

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
            await self._session.close()
        finally:
            for transport in (self._transport, *self._subscriptions):
                await transport.close()

    async def _transact_once[T](self, work: Callable[[], Awaitable[T]], begin: str, deferral: Deferral | None = None) -> T:
        async with self._transport:
            self._remote.interrupted = False
            await self._session.execute(_sql.scan(begin))
            self._remote.deferral = deferral
        try:
            try:
                result = await work()
            except Exception:
                if deferral and deferral.writes and not self.closed:  # their error would have come first
                    await self._flush()
                raise
            if deferral:
                deferral.has_returned = True
            await self._commit()
            return result
        finally:
            self._remote.deferral = None
            await self._rollback()

    async def _transact_deferring[T](self, work: Callable[[], Awaitable[T]], begin: str, code: object) -> T:
        deferral = Deferral()
        try:
            return await self._transact_once(work, begin, deferral)
        except Exception:
            if not deferral.needs_rerun:
                raise
        if deferral.needs_results:
            _reads_results.add(code)
        return await self._transact_once(work, begin)

    async def _transact[T](self, work: Callable[[], Awaitable[T]], attempts: int, function: object) -> T:
        """`work` calls the program's `function`."""
        code = _code_of(function)
        again = self._options.waiting_begin()
        begin = again if self._options.takes_lease() or self._options.locks_rows() else "BEGIN CONCURRENT"
        for attempt in range(attempts - 1):
            try:
                if attempt == 0 and not self._options.locks_rows() and code not in _reads_results:
                    return await self._transact_deferring(work, begin, code)
                return await self._transact_once(work, begin)
            except (errors.TransactionConflict, errors.DatabaseLocked):
                begin = again
                await self._transport.sleep(backoff(attempt))
        return await self._transact_once(work, begin)


class BaseCursor:
    def __init__(self, connection: BaseConnection) -> None:
        connection._transport.check_open()
        self.connection = connection
        self.row_factory = connection.row_factory
        self.arraysize = 1
        self._lastrowid: int | Write | None = None
        self._rowcount: int | Write = -1
        self.description: tuple[tuple[Any, ...], ...] | None = None
        #: Stream a read also inside a transaction. With autocommit=False, open none for it.
        self.stream = False
        #: Let execute() receive a streamed result into a temporary file, so that the program may fetch it slowly.
        self.spool = False
        self._closed = False
        self._reply: Reply | None = None
        self._reader: Reader | None = None
        self._rows: deque[Any] = deque()
        self._converters: tuple[_values.Converter | None, ...] = ()

    def _finished(self, write: Write) -> Write:
        if write.lastrowid is None:
            self.connection._await_deferred()
        return write

    @property
    def rowcount(self) -> int:
        value = self._rowcount
        return self._finished(value).rowcount if isinstance(value, Write) else value

    @rowcount.setter
    def rowcount(self, value: int) -> None:
        self._rowcount = value

    @property
    def lastrowid(self) -> int | None:
        value = self._lastrowid
        return self._finished(value).lastrowid if isinstance(value, Write) else value

    @lastrowid.setter
    def lastrowid(self, value: int | None) -> None:
        self._lastrowid = value

    def setinputsizes(self, sizes: object) -> None:
        """Required by PEP 249; has no effect."""

    def setoutputsize(self, size: object, column: object = None) -> None:
        """Required by PEP 249; has no effect."""

    def _check_open(self) -> None:
        if self._closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed cursor.")
        self.connection._transport.check_open()

    def _close(self) -> None:
        self._closed, self._reply, self._reader = True, None, None
        self._rows.clear()

    def _reset(self) -> None:
        if self._closed or self.connection._transport.closed:
            self._check_open()
        self._reply = self._reader = self.description = None
        self._rowcount = -1
        self._rows.clear()

    async def _execute(self, sql: str, parameters: _values.Parameters) -> None:
        statement, connection = _sql.scan(sql), self.connection
        self._reset()
        request = _values.bind(statement, parameters)
        transport = connection._transport
        if not transport.try_lock():
            await transport.lock.acquire()
        try:
            connection._remote.interrupted = False
            if connection._remote.deferral and (write := await connection._session.defer(statement, request)):
                self._rowcount = self._lastrowid = write
                return
            reply = await connection._session.execute(statement, request, self.stream, may_share=True)
            if reply.call and self.spool and can_spool():
                await reply.spool()
                await connection._remote.catch_up()
            counters = connection._remote.connection
        finally:
            transport.lock.release()
        self._lastrowid = counters.last_insert_rowid
        if statement.dml:
            self._rowcount = counters.changes
        if reply.call:
            self._reader = Reader(reply)
        if reply.results and (columns := reply.results[0].columns[:]):
            self._reply = reply
            parsed, self.description = _values.columns(*columns)
            if detect_types := connection._options.detect_types:
                names, self._converters = zip(*[_values.describe(column, detect_types) for column in parsed], strict=True)
                self.description = _values.description(names)

    async def _executemany(self, sql: str, rows: Iterable[_values.Parameters]) -> None:
        statement = _sql.scan(sql)
        if not statement.dml:
            raise sqlite3.ProgrammingError("executemany() takes only INSERT, UPDATE, DELETE or REPLACE")
        self._reset()
        if self.connection._session.uses_functions(statement):
            requests = [_values.bind(statement, row) for row in rows]
            async with self.connection._transport:
                self.connection._remote.interrupted = False
                self.rowcount = await self.connection._session.execute_rows(statement, requests)
            return
        encoded = _values.encode_rows(statement, rows)
        async with self.connection._transport:
            self.connection._remote.interrupted = False
            self.rowcount = await self.connection._session.execute_many(statement, encoded) if encoded else 0

    async def _executescript(self, script: str) -> None:
        self._reset()
        async with self.connection._transport:
            self.connection._remote.interrupted = False
            await self.connection._session.execute_script(script)

    def _decode(self, wanted: int) -> Reply | None:
        """Decode batches until `wanted` rows are ready, or all rows if it is negative. Return the reply if it must receive more."""
        if self._closed or self.connection._transport.closed:
            self._check_open()
        while (reply := self._reply) and not 0 <= wanted <= len(self._rows):
            if not reply.results:
                if reply.call:
                    return reply
                if reply.failure:
                    raise reply.failure
                self._reply = None
                break
            result = reply.results.popleft()
            if reply.serial:  # Remote.run() has checked a reply that it read to its end
                check(result)
            rows = _values.unpack(result.packed_rows, len(self.description or ()), self.connection.text_factory)
            if self._converters and any(self._converters):
                rows = [tuple(map(_values.convert, self._converters, row, strict=True)) for row in rows]
            self._rows.extend(rows)
        return None

    async def _fill(self, wanted: int) -> None:
        while reply := self._decode(wanted):
            async with self.connection._transport:
                self.connection._remote.awaited = reply.serial
                await reply.read_ahead(1)

    def _pop(self) -> Any:
        row, factory = self._rows.popleft(), self.row_factory
        if factory is None:
            return row
        return _values.Row(self, row) if factory is sqlite3.Row else factory(self, row)

    def _take(self, size: int) -> list[Any]:
        if self.row_factory or 0 <= size < len(self._rows):
            return [self._pop() for _ in range(len(self._rows) if size < 0 else min(size, len(self._rows)))]
        rows = list(self._rows)
        self._rows.clear()
        return rows
