# SPDX-License-Identifier: MIT
"""Aggregates and column defaults that Django implements in Python, and that the server therefore cannot evaluate.

For an aggregate, the server collects the values as JSON, and a scalar function reduces them.
"""
from __future__ import annotations

import json
from functools import cached_property, partial
from typing import Any, Callable

from django.db.models import Aggregate, Field, Func, Model, TextField, Window
from django.db.models.expressions import DatabaseDefault
from django.db.models.sql import compiler

import rqlited

# An extension may define aggregates with Django's names, which must not receive the JSON.
_PREFIX = "rqlited_"
_IN_PYTHON = {"STDDEV_POP", "STDDEV_SAMP", "VAR_POP", "VAR_SAMP", "BIT_AND", "BIT_OR", "BIT_XOR"}


def _reduce(aggregate: Callable[[], Any], array: str) -> Any:
    values = json.loads(array)
    if not values:
        return None  # sqlite3 does not call an aggregate without rows either
    state = aggregate()
    for value in values:
        state.step(value)
    return state.finalize()


def register_aggregate(connection: rqlited.Connection, name: str, aggregate: Callable[[], Any]) -> None:
    connection.create_function(_PREFIX + name, 1, partial(_reduce, aggregate), deterministic=True)


def _with_function(aggregate: Aggregate, function: str) -> Aggregate:
    aggregate = aggregate.copy()
    aggregate.extra["function"] = function
    return aggregate


def _for_server(node: Aggregate | Window) -> Any:
    aggregate = node.source_expression if isinstance(node, Window) else node
    if not isinstance(aggregate, Aggregate):
        return node
    name = str(aggregate.extra.get("function", aggregate.function)).upper()
    if name == "ANY_VALUE" and node is aggregate:
        return _with_function(aggregate, "MIN")
    if name not in _IN_PYTHON:
        return node
    values = _with_function(aggregate, "json_group_array")
    values.output_field = TextField()  # Django would cast a DecimalField to a number
    if isinstance(node, Window):
        window = node.copy()
        window.source_expression, window.output_field = values, TextField()
        values = window
    return Func(values, function=_PREFIX + name, output_field=node._output_field_or_none)


class SQLCompiler(compiler.SQLCompiler):
    def compile(self, node: Any) -> tuple[str, Any]:
        return super().compile(_for_server(node) if isinstance(node, (Aggregate, Window)) else node)


class SQLInsertCompiler(compiler.SQLInsertCompiler, SQLCompiler):
    @cached_property
    def _defaults_in_python(self) -> set[Field]:
        self.connection.ensure_connection()
        return {field for field in self.query.fields if hasattr(field.db_default, "resolve_expression")
                and self.connection.connection.calls_python(self.compile(self.prepare_value(field, field.db_default))[0])}

    def pre_save_val(self, field: Field, obj: Model) -> Any:
        """Put such a default into the statement. Django 6 would omit the column, and leave the default to the server."""
        value = super().pre_save_val(field, obj)
        return field.db_default if isinstance(value, DatabaseDefault) and field in self._defaults_in_python else value


class SQLDeleteCompiler(compiler.SQLDeleteCompiler, SQLCompiler):
    pass


class SQLUpdateCompiler(compiler.SQLUpdateCompiler, SQLCompiler):
    pass


class SQLAggregateCompiler(compiler.SQLAggregateCompiler, SQLCompiler):
    pass
