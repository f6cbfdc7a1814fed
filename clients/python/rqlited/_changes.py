# SPDX-License-Identifier: MIT
"""The change stream, resumed on another node without gaps or duplicates."""
import sqlite3
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from . import _values, errors
from . import database_pb2 as pb
from ._transport import Transport


@dataclass(frozen=True)
class Change:
    """A committed change. All changes of one transaction have the same position."""

    op: str  # "insert", "update", "delete", "ddl" or "load"
    table: str
    before: dict[str, Any] | None
    after: dict[str, Any] | None
    old_row_id: int
    new_row_id: int
    sql: str
    position: int
    time_ms: int
    legacy_alter_table: bool = False  # sql is an ALTER TABLE that ran with this PRAGMA on
    foreign_keys: bool = False  # both PRAGMAs were on


def _decode(change: pb.Change) -> Change:
    before, after = (dict(zip(change.columns, map(_values.decode, row), strict=False)) or None for row in (change.before, change.after))
    return Change(pb.Change.Op.Name(change.op).lower(), change.table, before, after, change.old_row_id,
                  change.new_row_id, change.sql, change.position, change.time_ms, change.legacy_alter_table, change.foreign_keys)


class BaseChangeStream:
    #: Every change up to here has been returned: pass it as `since` to resume. None during a snapshot.
    position: int | None

    def __init__(self, transport: Transport, since: int | None, cluster_id: int, snapshot: bool, tables: Sequence[str],
                 ddl: bool) -> None:
        if snapshot and since is not None:
            raise sqlite3.ProgrammingError("since and snapshot cannot be combined")
        self.position = since
        self._transport = transport
        self._request = pb.ChangesRequest(since=since, cluster_id=cluster_id, ddl=ddl,
                                          tables=[tables] if isinstance(tables, str) else tables)
        if snapshot:
            self._request.snapshot = True
        self._call: Any = None
        self._pending: deque[pb.Change] = deque()
        self._in_snapshot = False
        self._partial = 0  # changes received beyond the request's position
        self._skip = 0  # how many of those the current call has yet to repeat

    @property
    def cluster_id(self) -> int:
        """The cluster that `position` belongs to. Pass both to resume, so that a restored cluster refuses the position."""
        return self._request.cluster_id

    async def _read(self) -> pb.ChangesResponse:
        self._transport.check_fork()
        call, self._call = self._call, None
        if call is None:
            if self._in_snapshot:
                raise sqlite3.OperationalError("the snapshot was interrupted; discard its rows and subscribe again")
            call = await self._transport.start("/rqlite.v1.Database/Changes", self._request.SerializeToString())
            self._skip = self._partial
        message = await self._transport.read(call, pb.ChangesResponse, repeatable=not self._in_snapshot)
        if message is None:
            raise errors.Unavailable("the node ended the change stream")
        self._call = call
        return message

    async def _read_from_any_node(self) -> pb.ChangesResponse:
        tried = 0
        while True:
            try:
                return await self._transport.retry(self._read)
            except errors.PositionUnavailable:
                if (tried := tried + 1) >= self._transport.host_count:
                    raise
                await self._transport.next_host()

    async def _receive(self) -> None:
        message = await self._read_from_any_node()
        fresh = message.changes[self._skip:]
        self._skip -= len(message.changes) - len(fresh)
        self._pending.extend(fresh)
        self._in_snapshot = message.snapshot
        self._request.cluster_id = message.cluster_id or self._request.cluster_id
        if not message.snapshot:
            if message.position > self._request.since:
                self._partial = 0
            self._request.since = max(message.position, self._request.since)
            self._partial += sum(change.position > message.position for change in fresh)
        self._advance()

    def _advance(self, returned: int = 0) -> None:
        if self._in_snapshot:
            return
        if not self._pending:
            self.position = self._request.since
        elif 0 < returned < self._pending[0].position:
            self.position = returned

    async def _next(self) -> Change | None:
        try:
            self._transport.check_open()
            while not self._pending:
                await self._receive()
        except sqlite3.Error:
            if self._transport.closed:
                return None
            raise
        change = self._pending.popleft()
        self._advance(change.position)
        return _decode(change)
