# SPDX-License-Identifier: MIT
"""Conversion between Python values and protocol messages."""
from __future__ import annotations

import re
import sqlite3
from itertools import repeat
from typing import Any, Callable, Iterable, Iterator, Mapping, Sequence, Union

from . import database_pb2 as pb
from . import errors
from ._sql import Statement

Parameters = Union[Sequence[Any], Mapping[str, Any]]
Converter = Callable[[bytes], Any]

_NULL, _INTEGER, _REAL, _TEXT, _BLOB, _RAW_TEXT = range(6)
_PLAIN_TYPES = {int, float, str, bytes, type(None)}
_BULK_ROWS = 1000
_GROUP_PARAMETERS = 200


def _ordered(statement: Statement, parameters: Parameters) -> Sequence[Any]:
    if isinstance(parameters, Mapping):
        names = {index: name for name, index in statement.parameter_names.items()}
        try:
            return [parameters[names[i + 1][1:]] for i in range(statement.parameter_count)]
        except KeyError as error:
            raise sqlite3.ProgrammingError(f"the mapping has no value for parameter {error}") from None
    if not hasattr(parameters, "__getitem__"):
        raise sqlite3.ProgrammingError("parameters must be a sequence or a mapping")
    if len(parameters) != statement.parameter_count:
        raise sqlite3.ProgrammingError(
            f"Incorrect number of bindings supplied: expected {statement.parameter_count}, got {len(parameters)}")
    return parameters


def bind(statement: Statement, parameters: Parameters) -> pb.RunRequest:
    request = pb.RunRequest()
    target = request.statements.add()
    target.sql = statement.sql
    if type(parameters) is not tuple or len(parameters) != statement.parameter_count:
        parameters = _ordered(statement, parameters)
    _encode(target.parameters.add, parameters)
    return request


def bind_many(statement: Statement, rows: Iterable[Parameters]) -> pb.RunRequest:
    """Bulk inserts share statements, which count against a transaction's size."""
    request, width = pb.RunRequest(), statement.parameter_count
    group = max(_GROUP_PARAMETERS // width, 1) if statement.plain_insert else 1
    for i, parameters in enumerate(rows):
        if i < _BULK_ROWS or (i - _BULK_ROWS) % group == 0:
            target = request.statements.add(sql="" if i and width else statement.sql)  # empty SQL repeats the previous text
        _encode(target.parameters.add, _ordered(statement, parameters))
    if group > 1 and len(request.statements) > _BULK_ROWS:
        if len(target.parameters) > width:  # changes() must count the last row alone
            request.statements.add(parameters=target.parameters[-width:])
            del target.parameters[-width:]
        for target in request.statements[_BULK_ROWS:]:
            target.sql = statement.sql + f"\n,({','.join('?' * width)})" * (len(target.parameters) // width - 1)
    request.atomic = len(request.statements) > 1
    return request


def _encode(add: Callable[..., Any], values: Sequence[Any]) -> None:
    for number, given in enumerate(values, 1):
        plain = type(given) in _PLAIN_TYPES and (type(given), sqlite3.PrepareProtocol) not in sqlite3.adapters
        value = given if plain else sqlite3.adapt(given, sqlite3.PrepareProtocol, given)
        if value is None:
            add()
        elif isinstance(value, int):
            if not -2**63 <= value < 2**63:
                raise OverflowError(f"parameter {number} does not fit a 64-bit INTEGER")
            add().integer = int(value)
        elif isinstance(value, float):
            add().real = value
        elif isinstance(value, str):
            add().text = value
        else:
            try:
                add(blob=bytes(memoryview(value)))
            except TypeError:
                raise sqlite3.ProgrammingError(
                    f"Error binding parameter {number}: type {type(value).__name__!r} is not supported") from None


def decode(value: pb.Value) -> Any:
    kind = value.WhichOneof("kind")
    return getattr(value, kind) if kind else None


def _values_of_kind(rows: pb.PackedRows, kind: int, text_factory: Converter) -> Iterator[Any]:
    if kind == _INTEGER:
        return iter(rows.integers[:])
    if kind == _TEXT:
        return iter(rows.texts[:]) if text_factory is str else map(text_factory, map(str.encode, rows.texts))
    if kind == _NULL:
        return repeat(None, len(rows.kinds))
    if kind == _RAW_TEXT:
        if text_factory is str:
            raise sqlite3.OperationalError("Could not decode to UTF-8: set text_factory, or cast the column to BLOB")
        return map(text_factory, rows.raw_texts)
    return iter(rows.reals[:] if kind == _REAL else rows.blobs[:] if kind == _BLOB else ())


def unpack(rows: pb.PackedRows, width: int, text_factory: Converter) -> list[Any]:
    """Return tuples. Built-in iterators do all the work, so no bytecode runs per value."""
    kinds = rows.kinds
    first = kinds[:width]
    uniform = kinds == first * (len(kinds) // width)
    by_kind = {}
    for kind in set(first if uniform else kinds):
        by_kind[kind] = _values_of_kind(rows, kind, text_factory)
    if uniform:
        tuples = list(zip(*map(by_kind.__getitem__, first)))
    else:
        tuples = list(zip(*[map(next, map(by_kind.__getitem__, kinds))] * width))
    if len(tuples) * width != len(kinds):
        raise errors.ResultsLost("malformed response: the values do not fill the rows")
    return tuples


def describe(column: pb.Column, detect_types: int) -> tuple[str, Converter | None]:
    """Return a column's name and its registered converter."""
    name, converter = column.name, None
    if detect_types & sqlite3.PARSE_COLNAMES and (match := re.match(r"(.*?) ?\[(.*?)\]", name)):
        name, converter = match[1], sqlite3.converters.get(match[2].upper())
    if detect_types & sqlite3.PARSE_DECLTYPES and not converter:
        converter = sqlite3.converters.get(re.split("[ (]", column.declared_type)[0].upper())
    return name, converter


def convert(converter: Converter | None, value: Any) -> Any:
    if converter is None or value is None:
        return value
    data = value if isinstance(value, bytes) else str(value).encode()
    return converter(data) if data else None


class Row(Sequence[Any]):
    """A row_factory with access by index and by case-insensitive name, like sqlite3.Row."""

    __slots__ = ("_description", "_values")

    def __init__(self, cursor: Any, values: tuple[Any, ...]) -> None:
        self._description, self._values = cursor.description, values

    def keys(self) -> list[str]:
        return [column[0] for column in self._description]

    def __getitem__(self, key: int | slice | str) -> Any:
        if not isinstance(key, str):
            return self._values[key]
        for column, value in zip(self._description, self._values):
            if column[0].lower() == key.lower():
                return value
        raise IndexError(f"no column named {key!r}")

    def __len__(self) -> int:
        return len(self._values)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Row) and (self._description, self._values) == (other._description, other._values)

    def __hash__(self) -> int:
        return hash((self._description, self._values))

    def __repr__(self) -> str:
        return f"<Row {dict(zip(self.keys(), self._values))}>"
