# SPDX-License-Identifier: MIT
"""Conversion between Python values and protocol messages."""
import re
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import repeat
from operator import itemgetter
from typing import Any

from google.protobuf.message import DecodeError

from . import _encode, errors
from . import database_pb2 as pb
from ._sql import Statement

type Parameters = Sequence[Any] | Mapping[str, Any]
type Converter = Callable[[bytes], Any]

# The lists of PackedRows, by kind. 0 is NULL.
_LISTS = {1: "integers", 2: "reals", 3: "texts", 4: "blobs", 5: "raw_texts"}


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


def bind(statement: Statement, parameters: Parameters) -> bytes:
    if type(parameters) not in (tuple, list) or len(parameters) != statement.parameter_count:
        parameters = _ordered(statement, parameters)
    return _encode.bound(statement.encoded, _encode.parameters(parameters))  # type: ignore[arg-type]


def encode_rows(statement: Statement, rows: Iterable[Parameters]) -> list[bytes]:
    return [_encode.parameters(_ordered(statement, parameters)) for parameters in rows]


def decode(value: pb.Value) -> Any:
    kind = value.WhichOneof("kind")
    return getattr(value, kind) if kind else None


def _texts(rows: pb.PackedRows, name: str, text_factory: Converter) -> Iterator[Any]:
    if text_factory is str:
        raise sqlite3.OperationalError("Could not decode to UTF-8: set text_factory, or cast the column to BLOB")
    return map(text_factory, map(str.encode, rows.texts) if name == "texts" else rows.raw_texts)


@lru_cache(maxsize=512)
def _layout(kinds: bytes) -> tuple[list[tuple[str, int]], Callable[[list[Any]], Any]] | None:
    """For one row: the lists that it uses, with their end in [None, *lists], and a function that picks the row from that."""
    if max(kinds) > pb.PackedRows.BLOBS_FIELD_NUMBER:
        return None
    ordered = bytes([0, *sorted(filter(None, kinds))])
    places = [kind and ordered.index(kind) + kinds.count(kind, 0, column) for column, kind in enumerate(kinds)]
    return ([(name, ordered.rindex(kind) + 1) for kind, name in _LISTS.items() if kind in kinds],
            itemgetter(*places) if len(places) > 1 else lambda values: (values[-1],))


def unpack(rows: pb.PackedRows, width: int, text_factory: Converter) -> list[Any]:
    """Return tuples. Built-in iterators do all the work, so no bytecode runs per value."""
    kinds = rows.kinds
    if len(kinds) == width and text_factory is str and (layout := _layout(kinds)):
        values = [None]
        for source, end in layout[0]:
            values += getattr(rows, source)[:]
            if len(values) != end:
                break
        else:
            return [layout[1](values)]
    first = kinds[:width]
    uniform = kinds == first * (len(kinds) // width)
    by_kind: dict[int, Iterator[Any]] = {}
    for kind in set(first if uniform else kinds):
        name = _LISTS.get(kind)
        if not name:
            by_kind[kind] = repeat(None, 0 if kind else len(kinds))
        elif name == "raw_texts" or (text_factory is not str and name == "texts"):
            by_kind[kind] = _texts(rows, name, text_factory)
        else:
            by_kind[kind] = iter(getattr(rows, name)[:])
    sources = map(by_kind.__getitem__, first if uniform else kinds)
    tuples = list(zip(*sources, strict=False) if uniform else zip(*[map(next, sources)] * width, strict=False))
    if len(tuples) * width != len(kinds):
        raise errors.ResultsLost("malformed response: the values do not fill the rows")
    return tuples


def description(names: Iterable[str]) -> tuple[tuple[Any, ...], ...]:
    return tuple([(name, None, None, None, None, None, None) for name in names])


@lru_cache(maxsize=512)
def columns(*encoded: bytes) -> tuple[list[pb.Column], tuple[tuple[Any, ...], ...]]:
    try:
        parsed = [pb.Column.FromString(column) for column in encoded]
    except (DecodeError, UnicodeError) as error:
        raise errors.ResultsLost(f"malformed response: {error}") from None
    return parsed, description(column.name for column in parsed)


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
        for column, value in zip(self._description, self._values, strict=False):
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
        return f"<Row {dict(zip(self.keys(), self._values, strict=False))}>"
