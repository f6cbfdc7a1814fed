# SPDX-License-Identifier: MIT
"""The asyncio interface: the methods of rqlited.dbapi as coroutines, in the style of aiosqlite."""
import asyncio
import sqlite3
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Generator, Iterable, Sequence
from typing import Any, Self

from . import _export, _options
from ._base import BaseConnection, BaseCursor
from ._changes import BaseChangeStream, Change
from ._transport import Transport
from ._values import Parameters
from .dbapi import _PlainView


class _Resource(ABC):
    @abstractmethod
    async def close(self) -> None: ...

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class _Opening[R: _Resource](Coroutine[Any, Any, R]):
    """A coroutine that also works directly in `async with`."""

    def __init__(self, coroutine: Coroutine[Any, Any, R]) -> None:
        self._coroutine = coroutine

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, R]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> R:
        self._resource = await self._coroutine
        return self._resource

    async def __aexit__(self, *error: object) -> None:
        await self._resource.__aexit__(*error)


def connect(hosts: str | Sequence[str] = "localhost:4001", **options: Any) -> _Opening[Connection]:
    """Like rqlited.connect(). Use it with `await` or `async with`."""
    async def open_connection() -> Connection:
        transport = Transport(_options.parse(hosts, options))
        await transport.connect()
        return Connection(transport)
    return _Opening(open_connection())


class Connection(BaseConnection, _Resource):
    """Runs one statement at a time. An `async with` block commits or rolls back, and then closes."""

    def cursor(self) -> Cursor:
        return Cursor(self)

    def execute(self, sql: str, parameters: Parameters = ()) -> _Opening[Cursor]:
        return _Opening(self.cursor().execute(sql, parameters))

    async def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        return await self.cursor().executemany(sql, rows)

    async def executescript(self, script: str) -> Cursor:
        return await self.cursor().executescript(script)

    async def commit(self) -> None:
        await self._commit()

    async def rollback(self) -> None:
        await self._rollback()

    async def close(self) -> None:
        await self._close()

    async def interrupt(self) -> None:
        """Cancel the statement that another task awaits. Unless it finishes first, it raises OperationalError."""
        self._transport.check_open()
        await self._remote.interrupt(blocking=False)

    async def create_function(self, name: str, narg: int, func: Callable[..., Any] | None, deterministic: bool = False) -> None:
        """Register a scalar SQL function, which runs in this process. It should have no side effects."""
        await self._create_function(name, narg, func, deterministic)

    async def set_trace_callback(self, trace_callback: Callable[[str], object] | None) -> None:
        """Report each statement before it is sent. None turns this off."""
        self._transport.check_open()
        self._session.trace = trace_callback

    async def backup(self, target: sqlite3.Connection, *, pages: int = -1, progress: Callable[[int, int, int], object] | None = None,
                     name: str = "main", sleep: float = 0.25) -> None:
        """Replace a local database with a consistent copy of the cluster's."""
        await _export.backup(self._remote, target, name, pages=pages, progress=progress, sleep=sleep)

    async def iterdump(self, **options: Any) -> AsyncIterator[str]:
        """Yield the database as SQL statements. The options are those of sqlite3."""
        loop = asyncio.get_running_loop()
        lines = _PlainView.dump(self, lambda step: asyncio.run_coroutine_threadsafe(step, loop).result(), options)
        yield await loop.run_in_executor(None, lines.__next__)  # runs all the queries
        for line in lines:
            yield line

    async def transact[T](self, work: Callable[[Connection], Awaitable[T]], attempts: int = 10) -> T:
        """Await work(connection) in a transaction and commit, retrying after a conflict.

        Writes are deferred as in the blocking interface. If work reads the rowcount or lastrowid of one that
        is still pending, it runs once more, and this process no longer defers the writes of that function.
        """
        return await self._transact(lambda: work(self), attempts, work)

    def changes(self, *, since: int | None = None, cluster_id: int = 0, snapshot: bool = False, tables: Sequence[str] = (),
                ddl: bool = False) -> _Opening[ChangeStream]:
        """Subscribe to committed changes. Use it with `await` or `async with`."""
        async def subscribe() -> ChangeStream:
            stream = ChangeStream(self._subscription_transport(), since, cluster_id, snapshot, tables, ddl)
            await stream._receive()
            return stream
        return _Opening(subscribe())

    async def __aexit__(self, *error: object) -> None:
        try:
            if error[0] is None and self.in_transaction:
                await self.commit()
        finally:
            await self.close()


class Cursor(BaseCursor, _Resource):
    connection: Connection

    async def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        await self._execute(sql, parameters)
        return self

    async def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        await self._executemany(sql, rows)
        return self

    async def executescript(self, script: str) -> Cursor:
        await self._executescript(script)
        return self

    async def fetchone(self) -> Any:
        await self._fill(1)
        return self._pop() if self._rows else None

    async def fetchmany(self, size: int | None = None) -> list[Any]:
        size = self.arraysize if size is None else size
        await self._fill(size)
        return self._take(size)

    async def fetchall(self) -> list[Any]:
        return await self.fetchmany(-1)

    async def close(self) -> None:
        self._close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Any:
        if not self._rows:
            await self._fill(1)
        if not self._rows:
            raise StopAsyncIteration
        return self._pop()


class ChangeStream(BaseChangeStream, _Resource):
    async def close(self) -> None:
        await self._transport.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change:
        change = await self._next()
        if change is None:
            raise StopAsyncIteration
        return change
