# SPDX-License-Identifier: MIT
"""Vector columns and their indexes, for SQLAlchemy."""
import json
import re
import struct
from collections.abc import Callable
from typing import Any

from sqlalchemy import text, types

_QUOTED = r"""'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]"""
_QUOTED_OR_COMMENT = re.compile(rf"({_QUOTED})|--[^\n]*|/\*.*?(?:\*/|\Z)", re.DOTALL)
_INDEX = re.compile(rf"""\(\s*(["`[]?libsql_vector_idx["`\]]?\s*\((?:{_QUOTED}|[^)'"`[])*\))(?:.*?\bWHERE\b(.*))?""", re.IGNORECASE | re.DOTALL)


def _encode(value: Any) -> Any:
    if value is None or isinstance(value, (str, bytes, bytearray, memoryview)):
        return value
    return struct.pack(f"<{len(value)}f", *value)


def _decode(value: str | bytes | None) -> Any:
    if isinstance(value, str):
        return json.loads(value)
    return None if value is None else list(struct.unpack(f"<{len(value) // 4}f", value))


class Vector(types.UserDefinedType[list[float]]):
    """An F32_BLOB column. It takes a sequence of floats, a blob or JSON text, and returns a list."""

    __module__ = "rqlited.sqlalchemy"  # Alembic writes it into migrations
    cache_ok = True

    def __init__(self, dimensions: int | None = None, *, name: str = "F32_BLOB") -> None:
        self.dimensions, self.name = dimensions, name

    def get_col_spec(self, **_: Any) -> str:
        return self.name if self.dimensions is None else f"{self.name}({self.dimensions})"

    def bind_processor(self, dialect: Any) -> Callable[[Any], Any]:
        return _encode

    def result_processor(self, dialect: Any, coltype: Any) -> Callable[[Any], Any]:
        return _decode


def float32(dimensions: int | None = None) -> types.TypeEngine[Any]:
    """Without dimensions, FLOAT32 is a number."""
    return types.REAL() if dimensions is None else Vector(dimensions, name="FLOAT32")


def reflect_indexes(connection: Any, table: str, schema: str | None) -> dict[str, dict[str, Any]]:
    """The table's vector indexes by name, in the form of Inspector.get_indexes()."""
    prefix = connection.dialect.identifier_preparer.quote_identifier(schema) + "." if schema else ""
    query = f"SELECT name, sql FROM {prefix}sqlite_master WHERE type = 'index' AND tbl_name = ? COLLATE NOCASE AND sql NOT NULL"
    indexes = {}
    for name, sql in connection.exec_driver_sql(query, (table,)):
        bare = _QUOTED_OR_COMMENT.sub(lambda part: part[1] or " ", sql)
        if found := _INDEX.search(bare.replace(":", r"\:")):  # text() would take a colon for a parameter
            options = {"sqlite_where": text(found[2].strip())} if found[2] else {}
            indexes[name] = {"name": name, "column_names": [None], "expressions": [found[1]], "unique": False, "dialect_options": options}
    return indexes
