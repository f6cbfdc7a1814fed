# SPDX-License-Identifier: MIT
"""The fields of RunRequest that vary between requests, in protobuf's wire format.

Building message objects for them is slower. Encoded fields merge by concatenation.
"""
import sqlite3
import struct
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from . import database_pb2 as pb

ATOMIC = pb.RunRequest(atomic=True).SerializeToString()
RETRY = pb.RunRequest(retry=True).SerializeToString()
ABORT = pb.RunRequest(abort=True).SerializeToString()
DETACH = pb.RunRequest(detach=True).SerializeToString()
HEARTBEAT = pb.RunRequest(heartbeat=True, never_replays=True).SerializeToString()
DEFERRED_WRITES = pb.RunRequest(deferred_writes=True).SerializeToString()
CLOSE = pb.RunRequest(close=True).SerializeToString()
#: A prefix that keeps the driver's own SQL out of the statement statistics.
UNCOUNTED = "/* nostats */ "

_BYTES = [bytes([n]) for n in range(256)]
_TWO_BYTES, _THREE_BYTES = struct.Struct("2B").pack, struct.Struct("3B").pack
_DOUBLE = struct.Struct("<d")
_ADAPTER_KEYS: dict[type, Any] = {kind: (kind, sqlite3.PrepareProtocol) for kind in (int, float, str, bytes, type(None))}


def _varint(number: int) -> bytes:
    if number < 0x80:
        return _BYTES[number]
    if number < 0x4000:
        return _TWO_BYTES(number & 0x7F | 0x80, number >> 7)
    if number < 0x200000:
        return _THREE_BYTES(number & 0x7F | 0x80, number >> 7 & 0x7F | 0x80, number >> 14)
    encoded = b""
    while number > 0x7F:
        encoded += _BYTES[number & 0x7F | 0x80]
        number >>= 7
    return encoded + _BYTES[number]


# A tag is the field number and a wire type: 0 for a varint, 1 for 8 bytes, 2 for a length and content.
_STATEMENTS = _varint(pb.RunRequest.STATEMENTS_FIELD_NUMBER << 3 | 2)
_STATE = _varint(pb.RunRequest.STATE_FIELD_NUMBER << 3 | 2)
_SERIAL = _varint(pb.RunRequest.SERIAL_FIELD_NUMBER << 3)
_SQL = _varint(pb.Statement.SQL_FIELD_NUMBER << 3 | 2)
_PARAMETERS = _varint(pb.Statement.PARAMETERS_FIELD_NUMBER << 3 | 2)
_INTEGER = _varint(pb.Value.INTEGER_FIELD_NUMBER << 3)
_REAL = _varint(pb.Value.REAL_FIELD_NUMBER << 3 | 1)
_TEXT = _varint(pb.Value.TEXT_FIELD_NUMBER << 3 | 2)
_BLOB = _varint(pb.Value.BLOB_FIELD_NUMBER << 3 | 2)
_CALLS = _varint(pb.RunRequest.CALLS_FIELD_NUMBER << 3 | 2)
_INVOCATION = _varint(pb.Call.INVOCATION_FIELD_NUMBER << 3 | 2)


def _field(tag: bytes, content: bytes) -> bytes:
    size = len(content)
    return tag + (_BYTES[size] if size < 0x80 else _varint(size)) + content


# What precedes an integer parameter, by the length of its varint.
_INTEGER_HEADS = [_PARAMETERS + _BYTES[size + 1] + _INTEGER for size in range(11)]


def request(statements: bytes, options: bytes, state: bytes, serial: int) -> bytes:
    return b"".join((statements, options, _STATE, _varint(len(state)), state, _SERIAL, _varint(serial)))


def text(sql: str) -> bytes:
    return _field(_SQL, sql.encode())


def bound(encoded_text: bytes, encoded_parameters: bytes) -> bytes:
    return b"".join((_STATEMENTS, _varint(len(encoded_text) + len(encoded_parameters)), encoded_text, encoded_parameters))


def statement(sql: str, encoded_parameters: bytes = b"") -> bytes:
    return bound(text(sql), encoded_parameters)


cached_statement = lru_cache(maxsize=16)(statement)


def call(invocation: bytes, outcome: bytes) -> bytes:
    """`outcome` is an encoded Call with only its result or its error."""
    return _field(_CALLS, _field(_INVOCATION, invocation) + outcome)


def parameters(values: Sequence[Any]) -> bytes:
    fields: list[bytes] = []
    for value in values:
        key = _ADAPTER_KEYS.get(type(value))
        if not key or key in sqlite3.adapters:
            value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
            if isinstance(value, int):
                value = int(value)
        if type(value) is int:
            zigzag = value + value if value >= 0 else ~(value + value)
            if zigzag >= 2**64:
                raise OverflowError(f"parameter {len(fields) + 1} does not fit a 64-bit INTEGER")
            encoded = _varint(zigzag)
            fields.append(_INTEGER_HEADS[len(encoded)] + encoded)
            continue
        if isinstance(value, str):
            encoded = _field(_TEXT, str.encode(value))
        elif value is None:
            encoded = b""
        elif isinstance(value, float):
            encoded = _REAL + _DOUBLE.pack(value)
        else:
            try:
                encoded = _field(_BLOB, bytes(memoryview(value)))
            except TypeError:
                raise sqlite3.ProgrammingError(
                    f"Error binding parameter {len(fields) + 1}: type {type(value).__name__!r} is not supported") from None
        fields.append(_field(_PARAMETERS, encoded))
    return b"".join(fields)
