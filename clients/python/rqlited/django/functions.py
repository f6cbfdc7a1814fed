# SPDX-License-Identifier: MIT
"""Registers the SQL functions that Django implements in Python.

An extension of the server may define a function of the same name, with other results. Such a name is shadowed: Django's
function is registered under a prefix, which the compiler adds.
"""
import json
from collections.abc import Callable
from functools import partial
from typing import Any

from django.db.backends.sqlite3 import _functions

import rqlited

PREFIX = "rqlited_"
_BUILT_IN = {"sign"}  # SQLite's function has the same results


def _reduce(aggregate: Callable[[], Any], array: str) -> Any:
    values = json.loads(array)
    if not values:
        return None  # sqlite3 does not call an aggregate without rows either
    state = aggregate()
    for value in values:
        state.step(value)
    return state.finalize()


class _Catalog:
    """Receives Django's functions in place of a sqlite3 connection."""

    def __init__(self) -> None:
        self.functions: dict[str, tuple[int, Callable[..., Any], bool]] = {}
        _functions.register(self)

    def create_function(self, name: str, count: int, function: Callable[..., Any], deterministic: bool = False) -> None:
        if name.lower() not in _BUILT_IN:
            self.functions[name.lower()] = count, function, deterministic

    def create_aggregate(self, name: str, count: int, aggregate: Callable[[], Any]) -> None:
        """The server collects the values as JSON, and a scalar function reduces them."""
        self.create_function(PREFIX + name, count, partial(_reduce, aggregate), deterministic=True)

    def execute(self, sql: str) -> _Catalog:
        """Django only checks for SQLite's mathematical functions, which every server has."""
        return self

    def fetchone(self) -> tuple[bool]:
        return (True,)


IN_PYTHON = _Catalog().functions


def register(connection: rqlited.Connection) -> set[str]:
    """Return the shadowed names."""
    shadowed = set()
    for name, (count, function, deterministic) in IN_PYTHON.items():
        try:
            connection.create_function(name, count, function, deterministic=deterministic)
        except rqlited.NotSupportedError:
            connection.create_function(PREFIX + name, count, function, deterministic=deterministic)
            shadowed.add(name)
    return shadowed


def shadowing_error(name: str) -> rqlited.NotSupportedError:
    return rqlited.NotSupportedError(
        f"an extension of the server defines {name}(), whose results may differ from those of Django's function; nothing was applied; "
        f"in a raw query, call Django's as {PREFIX}{name}(); to use the extension's in a constraint or an index, create that with RunSQL")
