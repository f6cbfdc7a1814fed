# SPDX-License-Identifier: MIT
"""Recognizes the transaction that ATOMIC_REQUESTS opens for a request that is meant only to read.

Django's signals report a request's method, but would not distinguish that transaction from the application's own.
"""
import sys
from collections.abc import Callable
from contextlib import ContextDecorator
from types import FrameType
from typing import Any

import rqlited

from .. import _sql

_SAFE_METHODS = "GET", "HEAD", "OPTIONS"
_DECORATED_CALL = ContextDecorator()(lambda: None).__code__
_TRIAL_SECONDS = 0.5
_VIEW_WRITES: dict[str, dict[int, bool]] = {}  # by URL and id(view)


def safe_view() -> object | None:
    """The view of such a request, if the innermost decorator on the stack is Django's own around it, and has yet to call it."""
    frame: FrameType | None = sys._getframe()
    callee = ""
    while frame and frame.f_code is not _DECORATED_CALL:
        callee, frame = frame.f_code.co_name, frame.f_back
    if not frame or callee != "__enter__":
        return None
    call = frame.f_locals
    request = next(iter(call.get("args", ())), None)
    view = getattr(getattr(request, "resolver_match", None), "func", None)
    wrapped: Any = call.get("func")
    while wrapped is not view and getattr(wrapped, "__code__", None) is _DECORATED_CALL:  # the transaction of another alias
        wrapped = wrapped.__wrapped__
    return view if view is wrapped and getattr(request, "method", "") in _SAFE_METHODS else None


class SafeRequests:
    """Chooses how the transactions of one connection begin for such requests.

    A view that writes needs the lease before its first read, because Django never retries. One that only reads must not wait
    for it. So each process remembers which is which, and takes the lease for an unknown view if it is about to be free.
    """

    def __init__(self, connection: rqlited.Connection, url: str) -> None:
        self._connection, self._remote = connection, connection._remote
        self._writes = _VIEW_WRITES.setdefault(url, {})
        self._view: int | None = None  # of the open transaction

    def begin(self, view: object, execute: Callable[[str], object]) -> None:
        key = id(view)
        if key in self._writes or not self._try_lease():
            execute("BEGIN IMMEDIATE" if self._writes.get(key) else "BEGIN")
        self._view = key

    def _try_lease(self) -> bool:
        remote, options = self._remote, self._remote.options
        timeout = options.timeout
        options.timeout = _TRIAL_SECONDS if timeout is None else min(timeout, _TRIAL_SECONDS)
        remote.configure()
        try:
            remote.yields_lease = True  # a slow report must not stop the writers
            self._connection.execute("BEGIN IMMEDIATE")
        except rqlited.Unavailable:
            raise
        except rqlited.OperationalError:  # the lease is busy, or this connection may not write
            self._connection.rollback()
        finally:
            options.timeout, remote.yields_lease = timeout, remote.in_transaction
            remote.configure()
        return remote.in_transaction

    def before_statement(self, sql: str) -> None:
        if self._view is not None and _sql.scan(sql).dml:
            self._writes[self._view], self._remote.yields_lease = True, False

    def end(self, commit: bool) -> None:
        """A view that failed may not have reached its write."""
        if self._view is not None and commit:
            self._writes.setdefault(self._view, False)
        self._view, self._remote.yields_lease = None, False
