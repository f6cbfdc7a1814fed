# SPDX-License-Identifier: MIT
"""A blocking socket and an asyncio socket. Failures raise OSError."""
import _socket
import asyncio
import os
import socket
import ssl
from collections import deque
from collections.abc import Awaitable
from contextlib import suppress
from typing import Any

if os.name == "posix":
    import posix  # eventlet replaces os.read() and os.write() with functions that wait

#: The longest wait of send() and receive(), in seconds.
TICK = 1.0
_READ_BYTES = 65536
_KEEPALIVE_SECONDS = 15  # shorter than the idle limits of firewalls


def _configure(connected: Any) -> None:
    """Set TCP_NODELAY, and keepalive as far as the system supports it."""
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with suppress(OSError):
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name in ("TCP_KEEPIDLE", "TCP_KEEPALIVE", "TCP_KEEPINTVL"):  # macOS has the second for the first
            if hasattr(socket, name):
                connected.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), _KEEPALIVE_SECONDS)


async def _within(timeout: float | None, operation: Awaitable[Any]) -> Any:
    try:
        return await asyncio.wait_for(operation, timeout)
    except TimeoutError:  # asyncio gives it no message
        raise TimeoutError("timed out") from None


class BlockingSocket:
    """Its coroutines never suspend."""

    def __init__(self, connected: socket.socket) -> None:
        self._socket, self._pid = connected, os.getpid()
        self._descriptor = -1  # for direct I/O, which skips the socket module's poll()

    def __del__(self) -> None:
        self._descriptor = -1
        self._socket.close()

    @classmethod
    async def open(cls, address: tuple[str, int], tls: ssl.SSLContext | None, name: str, timeout: float | None) -> BlockingSocket:
        self = cls(socket.create_connection(address, timeout))
        _configure(self._socket)
        if tls:
            self._socket = tls.wrap_socket(self._socket, server_hostname=name)
        elif os.name == "posix":
            self._descriptor = self._socket.fileno()
        self._socket.settimeout(TICK)
        return self

    @staticmethod
    async def resolve(name: str, timeout: float) -> list[Any]:
        """Only the system's resolver limits the wait."""
        return socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)

    def send(self, data: bytes) -> int:
        """Return how many bytes were accepted."""
        if self._descriptor >= 0:
            try:
                return posix.write(self._descriptor, data)
            except BlockingIOError:
                pass
        try:
            return self._socket.send(data)
        except TimeoutError:
            return 0

    def pending(self) -> bytes | None:
        """Like receive(), without waiting."""
        if self._descriptor < 0:
            return self.receive(0)
        try:
            return posix.read(self._descriptor, _READ_BYTES)
        except BlockingIOError:
            return None

    def receive(self, timeout: float) -> bytes | None:
        """Return None after the timeout, and no bytes at the end of the stream."""
        try:
            if timeout != TICK:
                self._socket.settimeout(timeout)
            return self._socket.recv(_READ_BYTES)
        except (TimeoutError, BlockingIOError, ssl.SSLWantReadError):
            return None
        finally:
            if timeout != TICK:
                self._socket.settimeout(TICK)

    def close(self) -> None:
        """Wake any thread in receive(). The descriptor stays reserved while that thread can still use it."""
        if self._pid == os.getpid():  # after fork(), the connection is the parent's
            with suppress(OSError, ValueError):  # through the descriptor, which leaves a TLS or green wrapper intact
                borrowed = _socket.socket(fileno=self._socket.fileno())
                try:
                    borrowed.shutdown(socket.SHUT_RDWR)
                finally:
                    borrowed.detach()


class AsyncSocket(asyncio.Protocol):
    """HTTP/2 flow control bounds its buffers in both directions."""

    def __init__(self) -> None:
        self._loop, self._pid = asyncio.get_running_loop(), os.getpid()
        self._transport: Any = None
        self._chunks: deque[bytes] = deque()
        self._waiter: asyncio.Future[None] | None = None
        self._ended = False
        self._error: Exception | None = None

    @classmethod
    async def open(cls, address: tuple[str, int], tls: ssl.SSLContext | None, name: str, timeout: float | None) -> AsyncSocket:
        opening = asyncio.get_running_loop().create_connection(cls, *address, ssl=tls, server_hostname=name if tls else None)
        return (await _within(timeout, opening))[1]

    @staticmethod
    async def resolve(name: str, timeout: float) -> list[Any]:
        return await _within(timeout or None, asyncio.get_running_loop().getaddrinfo(name, None, type=socket.SOCK_STREAM))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport
        with suppress(OSError):  # the peer may have closed it already
            _configure(transport.get_extra_info("socket"))

    def data_received(self, data: bytes) -> None:
        self._chunks.append(data)
        self._wake()

    def connection_lost(self, error: Exception | None) -> None:
        self._ended, self._error = True, error
        self._wake()

    def _wake(self) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)

    def send(self, data: bytes) -> int:
        if self._transport.is_closing():
            raise BrokenPipeError("the connection is closed")
        self._transport.write(data)
        return len(data)

    async def wait(self, timeout: float) -> bytes | None:
        if not self._chunks and not self._ended:
            self._waiter = self._loop.create_future()
            timer = self._loop.call_later(timeout, self._wake)
            try:
                await self._waiter
            finally:
                timer.cancel()
        return self.pending()

    def pending(self) -> bytes | None:
        if self._chunks:
            return self._chunks.popleft()
        if self._error:
            raise ConnectionError(str(self._error))
        return b"" if self._ended else None

    def close(self) -> None:
        """Safe in any thread, because the garbage collector calls it."""
        if self._pid == os.getpid() and not self._ended:
            self._ended = True
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._transport.abort)
