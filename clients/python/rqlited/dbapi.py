# SPDX-License-Identifier: MIT
"""The blocking interface (PEP 249)."""
import sqlite3
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from typing import Any, Self

from . import _export, _options
from ._base import BaseConnection, BaseCursor
from ._changes import BaseChangeStream, Change
from ._deferral import Deferral
from ._transport import BlockingTransport, run_blocking
from ._values import Parameters


def connect(hosts: str | Sequence[str] = "localhost:4001", **options: Any) -> Connection:
    """Connect to the first node that responds.

    `hosts` is "host1:4001,host2:4001", a list, or "rqlited://user:password@host1,host2?level=none".
    See rqlited.Options for the keyword arguments.
    """
    transport = BlockingTransport(_options.parse(hosts, options))
    run_blocking(transport.connect())
    return Connection(transport)


class Connection(BaseConnection):
    """Like sqlite3.Connection. A `with` block commits or rolls back, and does not close."""

    def _run(self, coroutine: Coroutine[Any, Any, None]) -> None:
        """Unlike run_blocking(), this creates no StopIteration, which only a result needs."""
        for _ in coroutine.__await__():
            raise RuntimeError("a blocking call was suspended")

    def _send_deferred(self, deferral: Deferral) -> None:
        self._run(self._flush())

    @property
    def isolation_level(self) -> str | None:
        """The level or kind of the next implicit BEGIN. Setting None commits, and disables it."""
        return self._options.isolation_level

    @isolation_level.setter
    def isolation_level(self, name: str | None) -> None:
        if name is None:
            self.commit()
        self._options.isolation_level = _options.isolation_level(name)
        self._remote.configure()

    @property
    def autocommit(self) -> bool | int:
        """False: reads and DDL also open a transaction. True: no statement does, and setting it commits."""
        return self._options.autocommit

    @autocommit.setter
    def autocommit(self, value: bool | int) -> None:
        if value is True:
            self.commit()
        self._options.autocommit = value
        self._remote.configure()

    def cursor(self, factory: Callable[[Connection], Cursor] | None = None) -> Cursor:
        return (factory or Cursor)(self)

    def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        return self.cursor().executemany(sql, rows)

    def executescript(self, script: str) -> Cursor:
        return self.cursor().executescript(script)

    def commit(self) -> None:
        self._run(self._commit())

    def rollback(self) -> None:
        self._run(self._rollback())

    def close(self) -> None:
        """Roll back any open transaction and disconnect."""
        self._run(self._close())

    def interrupt(self) -> None:
        """Cancel the running statement, from any thread or a signal handler. Unless it finishes first, it raises OperationalError."""
        self._transport.check_open()
        run_blocking(self._remote.interrupt(blocking=True))

    def create_function(self, name: str, narg: int, func: Callable[..., Any] | None, *, deterministic: bool = False) -> None:
        """Register a scalar SQL function, which runs in this process. It should have no side effects."""
        self._run(self._create_function(name, narg, func, deterministic))

    def set_trace_callback(self, trace_callback: Callable[[str], object] | None) -> None:
        """Report each statement before it is sent. None turns this off."""
        self._transport.check_open()
        self._session.trace = trace_callback

    def backup(self, target: sqlite3.Connection, *, pages: int = -1, progress: Callable[[int, int, int], object] | None = None,
               name: str = "main", sleep: float = 0.25) -> None:
        """Replace a local database with a consistent copy of the cluster's."""
        self._run(_export.backup(self._remote, target, name, pages=pages, progress=progress, sleep=sleep))

    def iterdump(self, **options: Any) -> Iterator[str]:
        """Yield the database as SQL statements. The options are those of sqlite3."""
        self._transport.check_open()
        return _PlainView.dump(self, self._run, options)

    def transact[T](self, work: Callable[[Connection], T], attempts: int = 10) -> T:
        """Run work(connection) in a transaction and commit. After a conflict, run it again under the write lease, or with row locks.

        Without row locks, the first attempt sends a write with the next query, the commit, or a use of its
        rowcount or lastrowid. If such a write fails, work runs once more, and gets the error from that execute().
        """
        results: list[T] = []

        async def attempt() -> None:
            results[:] = [work(self)]
        self._run(self._transact(attempt, attempts, work))
        return results[0]

    def changes(self, *, since: int | None = None, cluster_id: int = 0, snapshot: bool = False, tables: Sequence[str] = (),
                ddl: bool = False) -> ChangeStream:
        """Subscribe to committed changes: from now, after a position, or beginning with the existing rows."""
        stream = ChangeStream(self._subscription_transport(), since, cluster_id, snapshot, tables, ddl)
        run_blocking(stream._receive())
        return stream

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        self._run(self._finish(error_type is None))


class _PlainView(Connection):
    """A blocking interface on another connection's transport, without its row and text factories."""

    @classmethod
    def dump(cls, connection: BaseConnection, run: Callable[[Any], Any], options: dict[str, Any]) -> Iterator[str]:
        """Outside a transaction the dump has its own session, so its rollback cannot undo another thread's write."""
        view = cls(connection._transport)
        vars(view)["_run"] = run
        if connection.in_transaction:
            view._remote, view._session = connection._remote, connection._session
        yield from _export.dump(view, **options)


class Cursor(BaseCursor):
    """Like sqlite3.Cursor. Outside a transaction, rows arrive as they are fetched."""

    connection: Connection

    def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        self.connection._run(self._execute(sql, parameters))
        return self

    def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        """Run the statement for each row. If one fails, none is applied."""
        self.connection._run(self._executemany(sql, rows))
        return self

    def executescript(self, script: str) -> Cursor:
        self.connection._run(self._executescript(script))
        return self

    def fetchone(self) -> Any:
        if self._decode(1):
            self.connection._run(self._fill(1))
        return self._pop() if self._rows else None

    def fetchmany(self, size: int | None = None) -> list[Any]:
        size = self.arraysize if size is None else size
        if self._decode(size):
            self.connection._run(self._fill(size))
        return self._take(size)

    def fetchall(self) -> list[Any]:
        return self.fetchmany(-1)

    def close(self) -> None:
        self._close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        if self._rows:
            return self._pop() if self.row_factory else self._rows.popleft()
        return next(iter(self.fetchmany(1)))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class ChangeStream(BaseChangeStream):
    """An iterator that blocks until the next change. close(), from any thread, ends it."""

    def close(self) -> None:
        run_blocking(self._transport.close())

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Change:
        change = run_blocking(self._next())
        if change is None:
            raise StopIteration
        return change

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
