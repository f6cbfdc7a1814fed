# SPDX-License-Identifier: MIT
"""Channels, failover and retries.

The client's logic is written once, as coroutines. On a BlockingTransport they
never suspend, so run_blocking() completes them without an event loop.
"""
from __future__ import annotations

import asyncio
import base64
import random
import sqlite3
import ssl
import threading
import time
from pathlib import Path
from typing import Any, Awaitable, Callable, Coroutine, TypeVar

import grpc

from . import errors
from ._options import Options

T = TypeVar("T")

_CHANNEL_OPTIONS = [
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", -1),
    ("grpc.use_local_subchannel_pool", 1),  # a new channel inherits no reconnection backoff
    # Pings detect a node that hangs during a call.
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.keepalive_timeout_ms", 10000),
    ("grpc.http2.ping_timeout_ms", 10000),
    ("grpc.http2.max_pings_without_data", 0),
]
_LIVENESS_REQUEST = b"\n\x08liveness"  # grpc.health.v1.HealthCheckRequest(service="liveness")
_BY_STATUS = {
    grpc.StatusCode.UNAUTHENTICATED: errors.AccessDenied,
    grpc.StatusCode.PERMISSION_DENIED: errors.AccessDenied,
    grpc.StatusCode.OUT_OF_RANGE: errors.PositionUnavailable,
}
_BY_FAILURE = {
    "NOT_EXECUTED": errors.Unavailable,
    "CONFLICT": errors.TransactionConflict,
    "EXECUTED": errors.ResultsLost,
}


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as done:
        return done.value
    raise RuntimeError("a blocking call was suspended")


def backoff(attempt: int) -> float:
    return random.uniform(0.5, 1) * min(0.01 * 2 ** min(attempt, 6), 0.5)


def _translate(error: Any) -> sqlite3.Error:
    trailers = {key: value for key, value in error.trailing_metadata() or ()}
    failure, message = trailers.get("rqlite-error", ""), error.details()
    if failure == "LOCKED":
        return errors.sqlite_error(errors.SQLITE_BUSY, message)
    if failure == "ROLLED_BACK":
        return errors.sqlite_error(int(trailers.get("rqlite-sqlite-code", 1)), message)
    if failure == "REJECTED":
        return _BY_STATUS.get(error.code(), sqlite3.OperationalError)(message)
    return _BY_FAILURE.get(failure, errors.OutcomeUnknown)(message)


def _credentials(options: Options) -> Any:
    if not (options.tls or options.tls_ca or options.tls_cert or options.tls_server_name):
        return None
    paths = options.tls_ca or ssl.get_default_verify_paths().cafile, options.tls_key, options.tls_cert
    try:
        return grpc.ssl_channel_credentials(*(Path(path).read_bytes() if path else None for path in paths))
    except OSError as error:
        raise sqlite3.OperationalError(f"cannot read TLS file: {error}") from None


class Transport:
    """An asyncio channel to one node at a time. `async with` takes the connection's lock."""

    _grpc: Any = grpc.aio
    _lock_type: Any = asyncio.Lock

    def __init__(self, options: Options) -> None:
        self.options = options
        self.closed = False
        self._hosts = list(options.hosts)  # the current one is first
        self._channel: Any = None
        self._lock = self._lock_type()
        self._credentials = _credentials(options)
        login = base64.b64encode(f"{options.user}:{options.password or ''}".encode()).decode()
        self._metadata = (("authorization", "Basic " + login),) if options.user else ()

    async def _wait(self, result: Any) -> Any:
        return await result

    async def _next(self, call: Any) -> Any:
        try:
            message = await call.read()
        except asyncio.CancelledError:
            self.check_open()  # closing the channel also cancels its calls
            raise
        return None if message is grpc.aio.EOF else message

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def __aenter__(self) -> None:
        self.check_open()
        await self._wait(self._lock.acquire())

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()

    def check_open(self) -> None:
        if self.closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed database.")

    def _open_channel(self, host: str) -> Any:
        if not self._credentials:
            return self._grpc.insecure_channel("dns:///" + host, _CHANNEL_OPTIONS)
        name = self.options.tls_server_name
        override = [("grpc.ssl_target_name_override", name)] if name else []
        return self._grpc.secure_channel("dns:///" + host, self._credentials, [*_CHANNEL_OPTIONS, *override])

    async def connect(self) -> None:
        """Find a node that responds. Probing first keeps a refused connection from making a write's outcome unknown."""
        self.check_open()
        if self._channel:
            return
        failures = []
        for host in list(self._hosts):
            self._channel = self._open_channel(host)
            try:
                check = self._channel.unary_unary("/grpc.health.v1.Health/Check")
                await self._wait(check(_LIVENESS_REQUEST, timeout=self.options.connect_timeout or None))
                return
            except grpc.RpcError as error:
                failures.append(f"{host}: {error.details()}")
                self.next_host()
        raise errors.Unavailable("cannot connect to a node's HTTP port: " + "; ".join(failures))

    def next_host(self) -> None:
        # Not closed here: a cursor that still streams from the channel keeps it alive.
        self._channel = None
        self._hosts.append(self._hosts.pop(0))

    async def close(self) -> None:
        self.closed = True
        if self._channel:
            await self._wait(self._channel.close())

    def start(self, method: str, request: Any, response_type: Any, timeout: float | None = None) -> Any:
        stub = self._channel.unary_stream("/rqlite.v1.Database/" + method, response_deserializer=response_type.FromString)
        return stub(request.SerializeToString(), metadata=self._metadata, timeout=timeout)

    async def read(self, call: Any) -> Any:
        """Return the next message, or None after the status OK."""
        try:
            return await self._next(call)
        except grpc.RpcError as error:
            raise _translate(error) from None
        except BaseException:
            call.cancel()
            raise

    async def retry(self, attempt: Callable[[], Awaitable[T]], commits: bool = False) -> T:
        """Run attempt(), which must be safe to repeat, on one node after another until its outcome is known."""
        deadline, failures, in_doubt = 0.0, 0, False
        while True:
            try:
                await self.connect()
                return await attempt()
            except (errors.Unavailable, errors.OutcomeUnknown) as error:
                in_doubt |= commits and isinstance(error, errors.OutcomeUnknown)
                deadline = deadline or time.monotonic() + self.options.retry_timeout
                self.next_host()
                if time.monotonic() >= deadline:
                    if in_doubt:
                        raise errors.OutcomeUnknown(f"the write may have been applied: {error}") from None
                    raise errors.Unavailable(f"nothing was applied: {error}") from None
            except (errors.TransactionConflict, errors.ResultsLost):
                raise
            except sqlite3.Error as error:
                # A rejected retry says nothing about the earlier attempt.
                if in_doubt and not hasattr(error, "sqlite_errorcode"):
                    raise errors.OutcomeUnknown(f"the write may have been applied: {error}") from error
                raise
            await self.sleep(backoff(failures))
            failures += 1


class BlockingTransport(Transport):
    _grpc = grpc
    _lock_type = staticmethod(threading.RLock)

    async def _wait(self, result: Any) -> Any:
        return result

    async def _next(self, call: Any) -> Any:
        return next(call, None)

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)
