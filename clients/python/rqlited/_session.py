# SPDX-License-Identifier: MIT
"""Transaction state and request routing of one connection. Callers hold the transport's lock."""
from __future__ import annotations

import asyncio
import math
import secrets
import sqlite3
import weakref
from contextlib import suppress
from typing import Iterable

from . import _rowid, _sql, _values, errors
from . import database_pb2 as pb
from ._options import LEGACY_TRANSACTION_CONTROL
from ._reply import Reply, check
from ._transport import Transport

# A node cancels a stream that stalls, so an unfinished result is buffered, up to
# about 32 MiB, when the connection moves on to another statement.
_READ_AHEAD_MESSAGES = 512
# A user who may only query can also run these.
_CONTROL = ("BEGIN", "COMMIT", "ROLLBACK", "ROLLBACK TO", "SAVEPOINT", "RELEASE", "PRAGMA")


def _milliseconds(seconds: float) -> int:
    return math.ceil(min(round(seconds * 1000, 6), 2**31 - 1))


class Session:
    def __init__(self, transport: Transport) -> None:
        self.transport, self.options = transport, transport.options
        foreign_keys = self.options.foreign_keys
        self._settings = "" if foreign_keys is None else f"foreign_keys={foreign_keys:d}"
        self._streaming: weakref.WeakSet[Reply] = weakref.WeakSet()
        self._last_rowid = 0  # of the last insert; 0 if unknown
        self._reset()

    def _reset(self) -> None:
        self.token = ""
        self._lost = False  # statements fail until rollback, so that no partial transaction commits
        self._wrote = False
        self._provisional = False  # open where sqlite3's default mode would have no transaction
        self._savepoints: list[str] = []  # tracked only if a SAVEPOINT opened the transaction
        self._temp: set[str] = set()  # TEMP objects, while the transaction is open only to keep them

    def _request(self) -> pb.Request:
        options = self.options
        return pb.Request(
            packed=True, level=options.level, freshness_ms=_milliseconds(options.freshness),
            freshness_strict=options.freshness_strict, db_timeout_ms=_milliseconds(options.statement_timeout),
            busy_timeout_ms=0 if options.timeout is None else _milliseconds(options.timeout) or -1)

    async def _call(self, method: str, request: pb.Request) -> Reply:
        streams = method == "Query" and not (request.begin or request.session.transaction)
        reply = Reply(self.transport, await self.transport.start("/rqlite.v1.Database/" + method, request.SerializeToString()))
        await reply.receive(1 if streams else math.inf)
        if reply.session is None:
            self._streaming.add(reply)
        return reply

    async def _route(self, verb: str, request: pb.Request) -> Reply:
        reads = verb in _sql.READS and len(request.statements) == 1
        try:
            return await self._call("Query" if reads else "Execute", request)
        except errors.AccessDenied:
            if verb not in _CONTROL:
                raise
            return await self._call("Query", request)

    async def _send(self, verb: str, request: pb.Request) -> Reply:
        if self._lost:
            raise errors.TransactionConflict("the transaction was aborted; call rollback() and retry it")
        while self._streaming:
            await self._streaming.pop().read_ahead(_READ_AHEAD_MESSAGES)
        request.session.transaction, request.session.settings = self.token, self._settings
        if not (self.token or request.begin or verb in _sql.READS):
            request.idempotency_key = secrets.token_urlsafe(16)
        commits = verb == "COMMIT" or bool(request.idempotency_key)
        try:
            reply = await self.transport.retry(lambda: self._route(verb, request), commits)
        except BaseException as error:
            self._lost = bool(self.token) and not isinstance(error, errors.AccessDenied)
            if isinstance(error, sqlite3.IntegrityError):  # ROLLED_BACK: as in sqlite3, the transaction is over
                self._reset()
            raise
        self._wrote |= verb not in (*_sql.READS, "BEGIN")
        if reply.session is not None:
            self.token, self._settings = reply.session.transaction, reply.session.settings
        if not self.token:
            self._reset()
        for result in reply.results:
            check(result)
        return reply

    def _begins_implicitly(self, statement: _sql.Statement, stream: bool) -> bool:
        options = self.options
        if self.token or statement.verb in ("BEGIN", "VACUUM"):
            return False
        if options.autocommit == LEGACY_TRANSACTION_CONTROL:
            return options.isolation_level is not None and (
                statement.words[0] in _sql.DML or _sql.temp_target(statement, set()) is not None)
        if options.autocommit:
            return False
        if statement.verb in _sql.READS:
            return not stream and options.level not in ("NONE", "AUTO")
        return statement.verb != "PRAGMA" or "DEFER_FOREIGN_KEYS" in statement.words

    async def _before_pragma(self, words: list[str]) -> None:
        name, *value = (words[3:] if words[2:3] == ["."] else words[1:]) or [""]
        if name == "BUSY_TIMEOUT" and value[1:] and value[1].isdecimal():
            self.options.timeout = int(value[1]) / 1000
        # A transaction would ignore foreign_keys=OFF, and a table rebuild would then cascade.
        if name == "FOREIGN_KEYS" and value and self._provisional:
            await self.commit()

    def _savepoint_depth(self, name: str) -> int:
        return max((i for i, saved in enumerate(self._savepoints) if saved == name), default=-1)

    def _track_savepoint(self, verb: str, name: str) -> None:
        if verb == "SAVEPOINT":
            self._savepoints.append(name)
        elif verb in ("RELEASE", "ROLLBACK TO"):
            del self._savepoints[self._savepoint_depth(name) + (verb != "RELEASE"):]

    async def execute(self, statement: _sql.Statement, rows: Iterable[_values.Parameters] = ((),), *,
                      implicit: bool = True, stream: bool = False) -> Reply:
        """Run a statement once for each row of parameters, atomically."""
        verb, keeps_temp = statement.verb, bool(self._temp)
        if keeps_temp and verb == "BEGIN":
            self._temp, self._provisional = set(), False
            return Reply(self.transport)
        if keeps_temp and verb == "VACUUM":
            await self.commit()
        opens = not self.token and self.options.autocommit == LEGACY_TRANSACTION_CONTROL
        target = _sql.temp_target(statement, self._temp) if opens or keeps_temp else None
        try:
            reply = await self._execute(self._with_rowid(statement, rows, implicit), rows, implicit, stream)
        except sqlite3.Error:
            if opens and target is not None:
                await self.rollback()
            raise
        if verb in ("INSERT", "REPLACE") and any(result.columns or result.rows_affected for result in reply.results):
            last = reply.results[-1]
            if not reply.results[0].columns:
                last.last_insert_id = _rowid.after_insert(statement.sql, last.last_insert_id, self._last_rowid)
            self._last_rowid = last.last_insert_id
        if self.token and (keeps_temp or target is not None):
            await self._track_temp(statement, target, reply)
        return reply

    def _with_rowid(self, statement: _sql.Statement, rows: Iterable[_values.Parameters], implicit: bool) -> _sql.Statement:
        if not self._last_rowid or not statement.verb:
            return statement
        transactional = bool(self.token) or (implicit and self._begins_implicitly(statement, False))
        if not transactional and not (isinstance(rows, (list, tuple)) and len(rows) == 1):
            return statement
        sql = _rowid.rewrite(statement.sql, statement.verb, self._last_rowid, transactional)
        return statement if sql is statement.sql else statement._replace(sql=sql)

    async def _track_temp(self, statement: _sql.Statement, target: str | None, reply: Reply) -> None:
        """After a statement in a transaction that sqlite3 would not have opened, and that keeps TEMP objects."""
        verb = statement.verb
        if verb == "SAVEPOINT":
            self._savepoints.append(statement.words[-1])
        if not self._provisional:
            self._temp.clear()
        elif target is not None:
            (self._temp.discard if verb == "DROP" or "RENAME" in statement.words else self._temp.add)(target)
            if not self._temp:
                await self.commit()
        elif verb in _sql.DML or any(not result.columns for result in reply.results):
            await self.commit()  # sqlite3 would have autocommitted this write

    async def _execute(self, statement: _sql.Statement, rows: Iterable[_values.Parameters], implicit: bool, stream: bool) -> Reply:
        verb, request = statement.verb, self._request()
        _values.bind(request, statement, rows)
        if not verb or not request.statements:
            return Reply(self.transport)
        if verb in ("COMMIT", "ROLLBACK") or (verb == "RELEASE" and self._savepoint_depth(statement.words[-1]) == 0):
            await self._end(statement)
            return Reply(self.transport)
        if verb == "BEGIN" and self.token and not self._lost:
            raise errors.sqlite_error(1, "cannot start a transaction within a transaction")
        if verb == "PRAGMA":
            await self._before_pragma(statement.words)
            if statement.words[1:] in (["BUSY_TIMEOUT"], ["MAIN", ".", "BUSY_TIMEOUT"]) and self.options.timeout is not None:
                # The server does not keep the value, but echoes an assignment.
                request.statements[0].sql = f"PRAGMA busy_timeout={_milliseconds(self.options.timeout)}"

        implicit = implicit and self._begins_implicitly(statement, stream)
        request.atomic = len(request.statements) > 1
        request.begin = implicit or (not self.token and verb in ("BEGIN", "SAVEPOINT"))
        takes_lease = implicit and self.options.isolation_level in ("IMMEDIATE", "EXCLUSIVE")
        if takes_lease:
            request.statements.insert(0, pb.Statement(sql="BEGIN IMMEDIATE"))
        self._provisional = (implicit or self._provisional) and statement.words[0] not in (*_sql.DML, "SAVEPOINT", "BEGIN")
        reply = await self._send(verb, request)
        if takes_lease:
            reply.results.popleft()
        if self._savepoints or (request.begin and not implicit):
            self._track_savepoint(verb, statement.words[-1])
        return reply

    async def _end(self, statement: _sql.Statement) -> None:
        if statement.verb != "RELEASE" and statement.words[1:2] not in ([], ["TRANSACTION"]):
            raise errors.sqlite_error(1, f'near "{statement.words[1]}": syntax error')
        if not self.token and self.options.autocommit:
            raise errors.sqlite_error(1, f"cannot {statement.verb.lower()} - no transaction is active")
        await (self.rollback() if statement.verb == "ROLLBACK" else self.commit())

    async def execute_script(self, script: str) -> None:
        statements = _sql.split(script)
        if self.options.autocommit == LEGACY_TRANSACTION_CONTROL:
            await self.commit()
        if self.token or not self.options.autocommit or _sql.may_leave_transaction_open(statements):
            unenclosed = self._provisional or not self.token
            for statement in map(_sql.scan, statements):
                unenclosed = (unenclosed or not self.token) and statement.verb not in ("BEGIN", "SAVEPOINT")
                if unenclosed and statement.verb == "PRAGMA" and "FOREIGN_KEYS" in statement.words[:-1]:
                    await self.commit()  # the script's own DML must not disable the PRAGMA
                await self.execute(statement, implicit=not self.options.autocommit)
        elif statements:
            self._last_rowid = 0
            request = self._request()
            request.statements.add(sql=script)
            await self._send("", request)

    async def commit(self) -> None:
        if not self._wrote and not self._lost:
            await self.rollback()  # equivalent, and succeeds even if the transaction has expired
            return
        request = self._request()
        request.statements.add(sql="COMMIT")
        try:
            await self._send("COMMIT", request)
        except (errors.OutcomeUnknown, errors.ResultsLost, KeyboardInterrupt, asyncio.CancelledError):
            self._reset()
            raise
        except sqlite3.Error:
            if self._lost:  # otherwise a deferred foreign key failed, which leaves the transaction open
                await self.rollback()
            raise

    async def rollback(self) -> None:
        """Never fails: a transaction that the request does not reach expires on the server."""
        # Without its request number, the token is valid even if a response was missed.
        token = self.token.partition(".")[0]
        self._reset()
        if token:
            request = pb.Request(statements=[{"sql": "ROLLBACK"}], session={"transaction": token})
            with suppress(sqlite3.OperationalError):
                await self._route("ROLLBACK", request)
