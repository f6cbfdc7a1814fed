# SPDX-License-Identifier: MIT
"""Application functions. The server reports the calls that a statement needs, and runs it again with their results."""
import secrets
import sqlite3
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from . import _encode, _sql, _values, errors
from . import database_pb2 as pb
from ._remote import Remote
from ._reply import MissingCalls, Reply

_MAX_RUNS, _MAX_ARGUMENTS, _MAX_NAME_BYTES = 1000, 1000, 255
# With this name, the server appends a sequence number to equal calls, so each gets its own result.
_NUMBERED = "rqlite_numbered_calls"
_FAILED, _TOO_BIG = "user-defined function raised exception", "string or blob too big"
_SQLITE_TOOBIG = 18
_LIST_FUNCTIONS = _encode.statement(_encode.UNCOUNTED + "SELECT DISTINCT lower(name) FROM pragma_function_list")

_built_in: dict[tuple[str, ...], set[str]] = {}  # by the hosts of a cluster


class _Function(NamedTuple):
    call: Callable[..., Any] | None
    deterministic: bool


def _outcome(result: Any) -> bytes:
    call = pb.Call()
    if result is None or (isinstance(result, float) and result != result):
        call.result.SetInParent()
    elif isinstance(result, int):
        if not -2**63 <= result < 2**63:
            raise OverflowError
        call.result.integer = int(result)
    elif isinstance(result, float):
        call.result.real = result
    elif isinstance(result, str):
        call.result.text = result
    else:
        call.result.blob = bytes(memoryview(result))
    return call.SerializeToString()


_TRUTHS = _outcome(False), _outcome(True)  # the results of a filter such as REGEXP


def _evaluate(function: _Function, values: list[pb.Value]) -> bytes:
    """An exception is only recorded, because the final run may not make this call."""
    kinds = [value.WhichOneof("kind") for value in values]
    if function.call is None or "raw_text" in kinds:
        return pb.Call(error=_FAILED).SerializeToString()
    try:
        result = function.call(*[kind and getattr(value, kind) for value, kind in zip(values, kinds, strict=True)])
        return _TRUTHS[result] if isinstance(result, bool) else _outcome(result)
    except Exception as error:
        return pb.Call(error=_TOO_BIG if isinstance(error, OverflowError) else _FAILED).SerializeToString()


class Functions:
    def __init__(self, remote: Remote) -> None:
        self._remote = remote
        self._registered: dict[str, dict[int, _Function]] = {}  # by name and number of arguments
        self._offered: set[str] = set()

    def offer(self, name: str, count: int, call: Callable[..., Any]) -> None:
        """Register a deterministic default, without a request. The program's or an extension's function of that name wins."""
        if name not in self._registered:
            self._registered[name] = {count: _Function(call, True)}
            self._offered.add(name)

    def _withdraw(self, name: str) -> None:
        if name in self._offered:
            self._offered.remove(name)
            del self._registered[name]

    async def register(self, name: str, count: int, call: Callable[..., Any] | None, deterministic: bool) -> None:
        if not isinstance(name, str) or not isinstance(count, int):
            raise TypeError("create_function() takes a name and a number of arguments")
        if "\0" in name:
            raise ValueError("embedded null character")
        if not (-1 <= count <= _MAX_ARGUMENTS and 0 < len(name.encode()) <= _MAX_NAME_BYTES):
            raise sqlite3.OperationalError("Error creating function")
        # Views, triggers and indexes would go on using the server's function, unnoticed.
        if _sql.fold(name) in await self._server_functions():
            raise sqlite3.NotSupportedError(f"cannot override the server's function {name}(); use it, or choose another name")
        self._withdraw(_sql.fold(name))
        self._registered.setdefault(_sql.fold(name), {})[count] = _Function(call, deterministic)

    async def _server_functions(self) -> set[str]:
        hosts = tuple(self._remote.options.hosts)
        if hosts not in _built_in:
            await self._remote.catch_up()
            reply = await Remote(self._remote.transport).run(_LIST_FUNCTIONS, commits=False)  # outside any transaction
            _built_in[hosts] = {name for result in reply.results for name in result.packed_rows.texts}
        return _built_in[hosts]

    def used_by(self, statement: _sql.Statement) -> bool:
        return statement.calls_any(self._registered.keys())

    def named_in(self, script: str) -> bool:
        folded = _sql.fold(script)
        return any(name in folded for name in self._registered) and any(self.used_by(_sql.scan(sql)) for sql in _sql.split(script))

    def _find(self, name: str, count: int) -> _Function:
        function = self._registered[name].get(count) or self._registered[name].get(-1)
        if not function:
            raise errors.sqlite_error(1, f"wrong number of arguments to function {name}()")
        return function

    def _resolve(self, miss: bytes, numbered: bool) -> bytes:
        invocation = pb.Invocation.FromString(miss)
        values = invocation.arguments[:-1 if numbered else None]
        return _encode.call(miss, _evaluate(self._find(invocation.function, len(values)), values))

    async def _check_definition(self, statement: _sql.Statement) -> None:
        """DDL runs without these functions, so a call could reach the server's of the same name. Only SQLite can tell it from a table or a type."""
        explain = _sql.scan("EXPLAIN " + statement.sql.lstrip("; \t\r\n"))
        await self.run(explain, _values.bind(explain, [None] * explain.parameter_count), commits=False)

    async def run(self, statement: _sql.Statement, request: bytes, commits: bool) -> Reply:
        """Like Remote.run(). Rows are buffered, because only the end of a run shows whether they are valid."""
        for name in self._offered.intersection(statement.calls):
            if name in await self._server_functions():
                self._withdraw(name)
        names = [name for name in statement.calls if name in self._registered]
        if names and statement.verb in ("CREATE", "ALTER"):
            await self._check_definition(statement)
        if not names or statement.verb not in ("SELECT", "VALUES", "EXPLAIN", *_sql.DML):
            return await self._remote.run(request, commits)
        for name in names if statement.verb != "EXPLAIN" else ():  # it may explain DDL
            for count in set(statement.calls[name]) - {_sql.UNKNOWN_COUNT}:
                self._find(name, count)
        numbered = not all(function.deterministic for name in names for function in self._registered[name].values())
        # Arguments that depend on 'now' or random() must be equal in every run.
        table = pb.RunRequest(functions=names + [_NUMBERED] * numbered, time_ns=time.time_ns(),
                              seed=secrets.randbits(63) + 1, random_key=secrets.token_bytes(16))
        parts = [request, table.SerializeToString()]
        for _ in range(_MAX_RUNS):
            try:
                return await self._remote.run(b"".join(parts), commits)
            except MissingCalls as missing:
                misses = missing.args[0]
            except sqlite3.OperationalError as error:
                if str(error) == _TOO_BIG:
                    raise errors.sqlite_error(_SQLITE_TOOBIG, _TOO_BIG) from None
                raise
            for miss in misses:
                parts.append(self._resolve(miss, numbered))
                if self._remote.interrupted:
                    if statement.verb in _sql.DML:
                        await self._remote.rollback()
                    self._remote.check_interrupt()
        raise sqlite3.OperationalError(
            f"the statement still needs new function results after {_MAX_RUNS} runs; nothing was applied; "
            "split it into smaller ones, or with table permissions, pass no random value to a function")
