# SPDX-License-Identifier: MIT
"""The option keep_lease: heartbeats for transactions whose application has paused.

One timer serves the process. It runs in an operating system thread, so that heartbeats continue while the application
blocks its event loop, and stop when the process dies or is suspended. The thread has its own event loop, so that a slow
node delays no other transaction. A failed heartbeat is ignored: COMMIT still validates the transaction.
"""
from __future__ import annotations

import _thread
import asyncio
import atexit
import os
import sqlite3
import sys
import weakref
from contextlib import closing, suppress
from time import monotonic
from typing import TYPE_CHECKING, Any

from . import database_pb2 as pb
from ._hosts import Host
from ._transport import RUN, Transport

if TYPE_CHECKING:
    from ._remote import Remote

_PERIOD_SECONDS = 0.25  # the lease expires after 1.5 s of silence
_LINGER_SECONDS = 10  # without a transaction, before the thread exits
_TIMEOUT_SECONDS = 5


def _native(name: str) -> Any:
    """A function of _thread, as it was before gevent or eventlet replaced it."""
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    if gevent and gevent.is_module_patched("_thread"):
        return gevent.get_original("_thread", name)
    return getattr(eventlet.original("_thread") if eventlet else _thread, name)


class _Sender(Transport):
    """A second channel to the node that a connection uses. The connection's own channel belongs to the application's thread."""

    async def send(self, host: Host, state: bytes) -> None:
        request = pb.RunRequest(state=state, heartbeat=True).SerializeToString()
        channel = self._channel
        with suppress(OSError, sqlite3.Error):
            if channel and channel.ready and host == self._hosts.current:
                channel.deadline = monotonic() + _TIMEOUT_SECONDS
                call = await channel.start(RUN, request)
                while call.trailers is None:
                    await channel.receive(call)
            else:
                self._close_channels()
                call, _ = await self._greet(host, _TIMEOUT_SECONDS, RUN, request)
                self._hosts.current, self._channel = host, call.channel


class _Watch:
    """One connection. The reference is weak, so that the transaction of a leaked connection expires."""

    def __init__(self, remote: Remote) -> None:
        self.reference = weakref.ref(remote)
        self.used_at = monotonic()
        self.sender: _Sender | None = None
        self.sending: asyncio.Task[None] | None = None

    def has_ended(self) -> bool:
        remote = self.reference()
        return not (remote and remote.lease_state())

    def tick(self) -> None:
        if monotonic() - self.used_at < _PERIOD_SECONDS or (self.sending and not self.sending.done()):
            return
        if (remote := self.reference()) and (state := remote.lease_state()):
            self.sender = self.sender or _Sender(remote.transport.options, remote.transport)
            self.sending = asyncio.ensure_future(self.sender.send(remote.transport._hosts.current, state))

    async def close(self) -> None:
        if self.sending:
            self.sending.cancel()
            await asyncio.wait([self.sending])
        if self.sender:
            await self.sender.close()


class _Timer:
    def __init__(self) -> None:
        self._lock = _native("allocate_lock")()  # guards the rest, and is never held across a wait
        self._watches: dict[weakref.ref[Remote], _Watch] = {}
        self._thread: Any = None  # a lock that the running thread holds
        self._stopped = False

    def watch(self, remote: Remote) -> None:
        watch = _Watch(remote)
        with self._lock:
            self._watches.setdefault(watch.reference, watch).used_at = watch.used_at
            if not (self._thread or self._stopped):
                running = _native("allocate_lock")()
                running.acquire()
                with suppress(RuntimeError):  # no thread can start now; the next statement tries again
                    _native("start_new_thread")(self._run, (running,))
                    self._thread = running

    def stop(self) -> None:
        """Wait for the thread. One that is in a greenlet or in OpenSSL can crash an interpreter that is shutting down."""
        with self._lock:
            self._stopped, running = True, self._thread
        if running:
            running.acquire(timeout=_TIMEOUT_SECONDS)

    def _run(self, running: Any) -> None:
        try:
            # The application's event loop policy may not suit this thread.
            with closing(asyncio.SelectorEventLoop()) as loop:
                loop.run_until_complete(self._tick_until_idle())
        except BaseException:
            with self._lock:
                self._watches, self._thread = {}, None
            raise
        finally:
            running.release()

    async def _tick_until_idle(self) -> None:
        idle_at = monotonic() + _LINGER_SECONDS
        while True:
            await asyncio.sleep(_PERIOD_SECONDS)
            with self._lock:
                watches = list(self._watches.values())
                if not watches and monotonic() >= idle_at:
                    self._thread = None
                    return
                stopped = self._stopped
                ended = [self._watches.pop(watch.reference) for watch in watches if stopped or watch.has_ended()]
            for watch in ended:
                await watch.close()
            if stopped:
                return await asyncio.sleep(0)  # lets the sockets close
            for watch in set(watches).difference(ended):
                watch.tick()
            if watches:
                idle_at = monotonic() + _LINGER_SECONDS


_timers: dict[int, _Timer] = {}  # by process: after fork(), the thread and the transactions remain the parent's


def watch(remote: Remote) -> None:
    """Send heartbeats whenever the connection is idle, until its transaction ends. Call this after each response."""
    pid = os.getpid()
    (_timers.get(pid) or _timers.setdefault(pid, _Timer())).watch(remote)


@atexit.register
def _stop() -> None:
    if timer := _timers.get(os.getpid()):
        timer.stop()
