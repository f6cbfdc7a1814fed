# SPDX-License-Identifier: MIT
"""The response stream of one call."""
import math
import sqlite3
from collections import deque
from typing import Any, cast

from google.protobuf import descriptor_pb2, message_factory

from . import database_pb2 as pb
from . import errors
from ._http2 import Call
from ._spool import Spool
from ._transport import Transport


def _response_type() -> Any:
    """Response, except that each column stays encoded, so that it can be a cache key."""
    file = descriptor_pb2.FileDescriptorProto.FromString(pb.DESCRIPTOR.serialized_pb)
    columns, = (field for message in file.message_type for field in message.field if field.type_name == ".rqlite.v1.Column")
    columns.type = columns.TYPE_BYTES
    columns.ClearField("type_name")
    return message_factory.GetMessages([file])["rqlite.v1.Response"]


_Response = _response_type()


class MissingCalls(sqlite3.OperationalError):
    """The statement had no effect. The argument lists the invocations whose results it needs."""


class Reply:
    __slots__ = ("call", "results", "connection", "stateless", "last", "_transport", "_repeatable", "failure", "serial")

    def __init__(self, transport: Transport, call: Call | None = None) -> None:
        #: None once the call has ended.
        self.call = call
        self.results: deque[Any] = deque()
        self.connection: pb.Connection | None = None
        #: Set if Remote.run() returned before the end of the call.
        self.serial = 0
        self.last: Any = None  # message
        #: The call does not change the connection, so it may be cancelled or overlap others.
        self.stateless = False
        self._transport, self._repeatable = transport, True
        self.failure: sqlite3.Error | None = None

    def cancel(self, reason: object = "it was cancelled") -> None:
        if self.call:
            self.call.cancel()
            self.call, self.failure = None, errors.Unavailable(f"the result is incomplete; run the query again: {reason}")

    async def receive(self, messages: float = math.inf) -> None:
        """Buffer messages. The status is always read with the last one."""
        try:
            while self.call and messages > 0:
                message = await self._transport.read(self.call, _Response, self._repeatable)
                if message is None:
                    raise errors.OutcomeUnknown("malformed response: the last message is missing")
                self.results.extend(message.results[:])
                if message.HasField("connection"):
                    self.connection, self.last = message.connection, message
                    if not (self._transport.succeeded(self.call) or await self._transport.read(self.call, _Response, self._repeatable) is None):
                        raise errors.OutcomeUnknown("malformed response: a message follows the last one")
                    self.call = None
                else:
                    self.stateless, self._repeatable = message.stateless, False
                    messages -= 1
        except BaseException as error:
            self.cancel(error)
            raise

    async def read_ahead(self, messages: float) -> None:
        """Like receive(), but a failure is stored, to be raised after the rows before it."""
        try:
            await self.receive(messages)
        except sqlite3.Error:
            pass

    async def spool(self) -> None:
        """Receive the rest, in bounded memory. Only a cursor may use the results afterwards."""
        self.results = cast("deque[Any]", Spool(self.results))
        await self.receive()

    async def discard(self) -> None:
        """Read to the end, and raise any error."""
        while self.call:
            self.results.clear()
            await self.receive(1)
            for result in self.results:
                check(result)


class Reader:
    """A cursor's claim on an unfinished reply. Dropping it cancels a stateless call."""

    def __init__(self, reply: Reply) -> None:
        self._reply = reply

    def __del__(self) -> None:
        self._reply.results = deque(maxlen=0)
        if self._reply.stateless:
            self._reply.cancel()


def check(result: pb.Result) -> None:
    if result.HasField("error"):
        raise errors.sqlite_error(result.error.sqlite_code, result.error.message)
