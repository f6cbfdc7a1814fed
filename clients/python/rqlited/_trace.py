# SPDX-License-Identifier: MIT
"""Statements as a trace callback receives them: with literals in place of parameters."""
import math
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from . import _sql, _values
from . import database_pb2 as pb

type Callback = Callable[[str], object]


def _literal(value: Any) -> str:
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    if isinstance(value, bytes):
        return f"x'{value.hex()}'"
    return "NULL" if value is None or math.isnan(value) else repr(value).replace("inf", "9e999")


def report(callback: Callback, request: bytes) -> None:
    sql = ""
    for statement in pb.RunRequest.FromString(request).statements:
        sql = statement.sql or sql
        expanded = _sql.expand(sql, [_literal(_values.decode(value)) for value in statement.parameters])
        with suppress(Exception):  # as in sqlite3
            callback(expanded)
