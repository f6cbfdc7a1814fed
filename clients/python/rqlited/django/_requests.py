# SPDX-License-Identifier: MIT
"""Recognizes the transaction that ATOMIC_REQUESTS opens for a request that is meant only to read.

Django's signals report a request's method, but would not distinguish that transaction from the application's own.
"""
from __future__ import annotations

import sys
from contextlib import ContextDecorator
from types import FrameType
from typing import Any

_SAFE_METHODS = "GET", "HEAD", "OPTIONS"
_DECORATED_CALL = ContextDecorator()(lambda: None).__code__


def begins_safe_request() -> bool:
    """Whether the innermost decorator on the stack is Django's own around a view, and has yet to call that view."""
    frame: FrameType | None = sys._getframe()
    callee = ""
    while frame and frame.f_code is not _DECORATED_CALL:
        callee, frame = frame.f_code.co_name, frame.f_back
    if not frame or callee != "__enter__":
        return False
    call = frame.f_locals
    request = next(iter(call.get("args", ())), None)
    view = getattr(getattr(request, "resolver_match", None), "func", None)
    wrapped: Any = call.get("func")
    while wrapped is not view and getattr(wrapped, "__code__", None) is _DECORATED_CALL:  # the transaction of another alias
        wrapped = wrapped.__wrapped__
    return view is not None and view is wrapped and getattr(request, "method", "") in _SAFE_METHODS
