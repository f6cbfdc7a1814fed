# SPDX-License-Identifier: MIT
"""The response stream of one call."""
from __future__ import annotations

import math
import sqlite3
from collections import deque
from typing import Any

from . import database_pb2 as pb
from . import errors
from ._transport import Transport


class Reply:
    """Dropping the last reference cancels an unfinished call."""

    def __init__(self, transport: Transport, call: Any = None) -> None:
        self.results: deque[pb.Result] = deque()
        self.session: pb.Session | None = None
        self._transport, self._call = transport, call
        self._started = False
        self._failure: sqlite3.Error | None = None

    def __del__(self) -> None:
        if self._call is not None:
            self._call.cancel()

    async def receive(self, messages: float = math.inf) -> None:
        """Buffer messages. The status is always read with the last one, so a complete call is not cancelled."""
        while self._call is not None and (messages > 0 or self.session is not None):
            try:
                message = await self._transport.read(self._call, pb.Response, repeatable=not self._started)
                if message is None and self.session is None:
                    raise errors.OutcomeUnknown("malformed response: the last message is missing")
            except BaseException as error:
                self._call = None
                self._failure = errors.Unavailable(f"the result is incomplete; run the query again: {error}")
                raise
            if message is None:
                self._call = None
                return
            messages -= 1
            self._started = True
            self.results.extend(message.results)
            if message.HasField("session"):
                self.session = message.session

    async def read_ahead(self, messages: int) -> None:
        """Like receive(), but a failure is raised by next_result(), after the rows before it."""
        try:
            await self.receive(messages)
        except sqlite3.Error:
            pass

    async def next_result(self) -> pb.Result | None:
        while not self.results and self._call is not None:
            await self.read_ahead(1)
        if self.results:
            return self.results.popleft()
        if self._failure:
            raise self._failure
        return None


def check(result: pb.Result) -> None:
    if result.HasField("error"):
        raise errors.sqlite_error(result.error.sqlite_code, result.error.message)
