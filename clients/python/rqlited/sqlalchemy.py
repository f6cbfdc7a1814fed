# SPDX-License-Identifier: MIT
"""The SQLAlchemy dialect rqlited://, for create_engine() and create_async_engine()."""
import re
from collections.abc import Coroutine
from typing import Any

from sqlalchemy import __version__, event, exc, pool, util
from sqlalchemy.dialects import registry
from sqlalchemy.dialects.sqlite.base import SQLiteCompiler, SQLiteDialect, SQLiteExecutionContext
from sqlalchemy.sql.util import surface_selectables_only

import rqlited

from . import _options, _sql
from ._functions import Functions
from ._transport import Transport
from ._values import Parameters

if int(__version__.split(".")[0]) < 2:
    raise ImportError(f"the dialect rqlited:// needs SQLAlchemy 2.0 or later, but {__version__} is installed; upgrade it")

from . import _vectors  # it needs 2.0
from ._vectors import Vector


class _Compiler(SQLiteCompiler):
    def for_update_clause(self, select: Any, **_: Any) -> str:
        lock = select._for_update_arg
        tables = dict.fromkeys(table for item in lock.of or () for table in surface_selectables_only(item))
        names = [self.process(table, ashint=True, use_schema=False) for table in tables]
        return " " + _sql.for_update(lock.nowait, lock.skip_locked, names)


class _ExecutionContext(SQLiteExecutionContext):
    def create_default_cursor(self) -> rqlited.Cursor:
        cursor = self._dbapi_connection.cursor()
        cursor.spool = True
        return cursor

    def create_server_side_cursor(self) -> rqlited.Cursor:
        cursor = self.create_default_cursor()
        cursor.stream = True
        return cursor


def _reject_lost_temp(dbapi_connection: object, *_: object) -> None:
    """Replace the connection only at checkout: for its current user, the name of a TEMP table must not reach a real one."""
    if getattr(dbapi_connection, "temp_lost", False):
        raise exc.DisconnectionError("the connection's TEMP objects were lost")


def _regexp(pattern: str, text: str | None) -> bool | None:
    return None if text is None else bool(re.search(pattern, text))


class Dialect(SQLiteDialect):
    """Its name stays "sqlite", so Alembic and the sqlite_* options of tables apply."""

    driver = "rqlited"
    default_paramstyle = "qmark"
    execution_ctx_cls = _ExecutionContext
    ischema_names = {**SQLiteDialect.ischema_names, "F32_BLOB": Vector, "FLOAT32": _vectors.float32}
    returns_native_bytes = True
    statement_compiler = _Compiler
    supports_server_side_cursors = True
    supports_statement_cache = True
    _takes_lease = False

    @classmethod
    def engine_created(cls, engine: object) -> None:
        event.listen(engine, "checkout", _reject_lost_temp)

    @classmethod
    def import_dbapi(cls) -> Any:
        return rqlited

    @classmethod
    def get_async_dialect_cls(cls, url: Any) -> type[Dialect]:
        return AsyncDialect

    def create_connect_args(self, url: Any) -> tuple[list[Any], dict[str, Any]]:
        if url.database:
            raise exc.ArgumentError("a cluster has one database: remove the path from the rqlited:// URL")
        options = {"autocommit": False, **url.query}
        if url.username:
            options.update(user=url.username, password=url.password)
        names = [f"[{name}]" if name.count(":") > 1 else name for name in (url.host or "").split(",") if name]
        hosts = [f"{name}:{url.port}" if url.port else name for name in names]
        hosts += util.to_list(options.pop("host", []))
        return [hosts or "localhost"], options

    def get_indexes(self, connection: Any, table_name: str, schema: str | None = None, **options: Any) -> Any:
        """SQLAlchemy skips indexes on expressions, so a table rebuild would drop those on vectors."""
        indexes = super().get_indexes(connection, table_name, schema, **options)
        return sorted([*indexes, *_vectors.reflect_indexes(connection, table_name, schema).values()], key=lambda index: index["name"])

    def _resolve_type_affinity(self, type_: str) -> Any:
        """SQLAlchemy would take a space before the parenthesis for part of the type's name."""
        name, parenthesis, rest = type_.partition("(")
        return super()._resolve_type_affinity(name.rstrip() + parenthesis + rest)

    def _get_table_pragma(self, connection: Any, pragma: str, table_name: str, schema: str | None = None) -> Any:
        """Hide vector indexes from SQLAlchemy's get_indexes(), which would warn that it skips them."""
        rows = super()._get_table_pragma(connection, pragma, table_name, schema)
        vectors = _vectors.reflect_indexes(connection, table_name, schema) if pragma == "index_list" and rows else {}
        return [row for row in rows if row[1] not in vectors] if vectors else rows

    def _get_server_version_info(self, connection: Any) -> tuple[int, ...]:
        return rqlited.sqlite_version_info

    def on_connect(self) -> Any:
        def set_up(connection: rqlited.Connection) -> None:
            self._takes_lease = connection.isolation_level in ("IMMEDIATE", "EXCLUSIVE")
            session = connection._session
            session.functions = session.functions or Functions(session.remote)
            session.functions.offer("regexp", 2, _regexp)  # REGEXP means Python's, as with sqlite3
        return set_up

    def get_isolation_level_values(self, dbapi_connection: Any) -> list[str]:
        return ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED", "IMMEDIATE", "AUTOCOMMIT"]

    def get_isolation_level(self, dbapi_connection: Any) -> str:
        if dbapi_connection.isolation_level in (_options.READ_COMMITTED, "REPEATABLE READ"):
            return dbapi_connection.isolation_level
        return "IMMEDIATE" if dbapi_connection.isolation_level in ("IMMEDIATE", "EXCLUSIVE") else "SERIALIZABLE"

    def set_isolation_level(self, dbapi_connection: Any, level: str) -> None:
        dbapi_connection.autocommit = level == "AUTOCOMMIT"
        if self._takes_lease and level == _options.READ_COMMITTED:  # the option immediate wins
            level = "IMMEDIATE"
        dbapi_connection.isolation_level = "" if level in ("SERIALIZABLE", "AUTOCOMMIT") else level

    def detect_autocommit_setting(self, dbapi_connection: Any) -> bool:
        return dbapi_connection.autocommit is True

    def do_commit(self, dbapi_connection: Any) -> None:
        try:
            dbapi_connection.commit()
        except rqlited.IntegrityError:
            dbapi_connection.rollback()  # SQLAlchemy considers the transaction over
            raise

    def do_ping(self, dbapi_connection: Any) -> bool:
        return not dbapi_connection.closed  # an open connection reconnects by itself

    def is_disconnect(self, error: Exception, connection: Any, cursor: Any) -> bool:
        return bool(getattr(connection, "closed", False))


class _GreenletCursor(rqlited.Cursor):
    def execute(self, sql: str, parameters: Parameters = ()) -> rqlited.Cursor:
        super().execute(sql, parameters)
        if not self.stream:  # SQLAlchemy fetches such results where it cannot await
            self.connection._run(self._fill(-1))
        return self

    async def _async_soft_close(self) -> None:
        """Called by SQLAlchemy. execute() has already finished the call."""


class _GreenletConnection(rqlited.Connection):
    """The blocking interface on an asyncio transport, as SQLAlchemy's asyncio layer expects."""

    def _run(self, coroutine: Coroutine[Any, Any, None]) -> None:
        util.await_only(coroutine)

    def cursor(self, factory: Any = None) -> rqlited.Cursor:
        return super().cursor(factory or _GreenletCursor)


class AsyncDialect(Dialect):
    is_async = True
    poolclass = pool.AsyncAdaptedQueuePool
    supports_statement_cache = True

    def connect(self, hosts: Any, **options: Any) -> rqlited.Connection:
        transport = Transport(_options.parse(hosts, options))
        util.await_only(transport.connect())
        return _GreenletConnection(transport)


# For a copy of the package that pip has not installed.
registry.register("rqlited", __name__, "Dialect")
