"""Writes small data directories in rqlite's formats."""
import contextlib
import os
import shutil
import sqlite3
import struct
import tempfile
from pathlib import Path
from typing import Any

from conftest import Node

V7, V8, V10 = "snapshots", "rsnapshots", "wsnapshots"
PAGE = 4096
LOGGED_AT = 1750000000  # of every entry: 2025-06-15 15:06:40


def varint(n: int) -> bytes:
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def command(*statements: str, kind: int = 2, more: bytes = b"") -> bytes:
    request = b"".join(field(2, field(1, sql.encode())) for sql in statements) + more
    return field(1, kind) + field(2, field(1, request))


def seeded(*statements: str, kind: int = 2, more: bytes = b"", seed: bytes = bytes(32), uses_times: bool = True) -> bytes:
    """A command of v10.10 or later. String i has the time LOGGED_AT + 100 + i, and 0.9 ms more."""
    request = b"".join(field(2, field(1, sql.encode()) + field(6, field(1, (LOGGED_AT + 100 + i) * 10**9 + 900000)))
                       for i, sql in enumerate(statements))
    return field(1, kind) + field(2, field(1, request + field(6, int(uses_times)) + field(7, seed) + field(8, 1) + more))


def pack(value: Any) -> bytes:
    if isinstance(value, int):
        return b"\xcf" + struct.pack(">Q", value)
    if isinstance(value, dict):
        return bytes([0x80 + len(value)]) + b"".join(pack(key.encode()) + pack(item) for key, item in value.items())
    if isinstance(value, list):
        return bytes([0x90 + len(value)]) + b"".join(map(pack, value))
    return b"\xdb" + struct.pack(">I", len(value)) + value


def leaf(number: int, pairs: list[tuple[bytes, bytes]]) -> bytes:
    elements = data = b""
    for i, (key, value) in enumerate(pairs):
        elements += struct.pack("<4I", 0, 16 * (len(pairs) - i) + len(data), len(key), len(value))
        data += key + value
    overflow = (16 + len(elements) + len(data)) // PAGE
    return (struct.pack("<QHHI", number, 2, len(pairs), overflow) + elements + data).ljust((overflow + 1) * PAGE, b"\0")


def write_log(node: Node, store: str, *commands: bytes | None, voters: tuple[Node, ...] = (), voted_for: Node | None = None,
              second_term_from: int = 2**32) -> None:
    """A directory without a snapshot. The first command has index 2, and None leaves a gap."""
    addresses = {each: f"{each.host}:{each.raft}".encode() for each in voters} or {node: b"localhost:4002"}
    members = pack({"Servers": [{"ID": each.id.encode(), "Address": address, "Suffrage": 0} for each, address in addresses.items()]})
    time = struct.pack(">BQIh", 1, LOGGED_AT + 62135596800, 0, -1)  # Go counts from the year 1
    entries = [(struct.pack(">Q", index),
                pack({"Index": index, "Term": 1 + (index >= second_term_from), "Type": 0 if index > 1 else 5, "Data": data, "AppendedAt": time}))
               for index, data in enumerate([members, *commands], 1) if data is not None]
    vote = [(b"LastVoteCand", addresses[voted_for]), (b"LastVoteTerm", struct.pack(">Q", 1))] if voted_for else []
    os.makedirs(node.in_data(store))
    write_bolt(node.in_data("raft.db"), {b"conf": vote, b"logs": entries})


def write_bolt(path: str, buckets: dict[bytes, list[tuple[bytes, bytes]]]) -> None:
    """The last bucket begins at page 3."""
    roots, leaves = {}, b""
    for name, pairs in reversed(buckets.items()):
        roots[name] = 3 + len(leaves) // PAGE
        leaves += leaf(roots[name], pairs)
    pages = leaf(2, [(name, struct.pack("<QQ", roots[name], 0)) for name in buckets]) + leaves
    meta = struct.pack("<4I5Q", 0xED0CDAED, 2, PAGE, 0, 2, 0, 0, 2 + len(pages) // PAGE, 1)
    checksum = 0xcbf29ce484222325
    for byte in meta:
        checksum = (checksum ^ byte) * 0x100000001b3 % 2**64
    Path(path).write_bytes((bytes(16) + meta + struct.pack("<Q", checksum)).ljust(2 * PAGE, b"\0") + pages)


def write_file(node: Node, *scripts: str, checkpointed: bool = False) -> None:
    """The database file of a killed rqlite without a snapshot: all commits are in the WAL, unless checkpointed."""
    with tempfile.TemporaryDirectory() as scratch, contextlib.closing(sqlite3.connect(f"{scratch}/db.sqlite")) as db:
        db.executescript(";".join(["PRAGMA synchronous=OFF; PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=0", *scripts]))
        if checkpointed:
            db.close()
        for name in sorted(os.listdir(scratch)):
            shutil.copy(f"{scratch}/{name}", node.data)
