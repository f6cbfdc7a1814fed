# SPDX-License-Identifier: MIT
"""backup() and iterdump()."""
import os
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing
from importlib import import_module
from typing import Any

from . import database_pb2 as pb
from ._remote import Remote

_REQUEST = pb.BackupRequest(format=pb.BackupRequest.SQLITE_DELETE).SerializeToString()
_SPOOL_BYTES = 1 << 22


async def backup(remote: Remote, target: sqlite3.Connection, name: str, **options: Any) -> None:
    """The target changes only after the whole file has arrived."""
    async def download() -> None:
        call = await transport.start("/rqlite.v1.Database/Backup", _REQUEST)
        try:
            with open(path, "wb") as file:
                while (chunk := await transport.read(call, pb.Chunk, repeatable=False)) is not None:
                    file.write(chunk.data)
        finally:
            call.cancel()

    if not isinstance(target, sqlite3.Connection):
        raise TypeError(f"the target of backup() must be a sqlite3.Connection, not {type(target)}")
    if name.lower() != "main":
        raise sqlite3.NotSupportedError("backup() copies only the main database")
    transport = remote.transport
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "backup.sqlite")
        async with transport:
            await remote.catch_up()
            if remote.in_transaction and not (remote.connection.autocommit or remote.connection.read_only):
                raise sqlite3.OperationalError("backup() would omit the open transaction's changes; commit or roll back first")
            await transport.retry(download)
        with closing(sqlite3.connect(path)) as source:
            source.backup(target, **options)


def dump(connection: Any, **options: Any) -> Iterator[str]:
    """Run sqlite3's own dump on one snapshot. Spooling ends the transaction before the caller gets a line."""
    with tempfile.SpooledTemporaryFile(_SPOOL_BYTES) as spool:
        sizes, enclosed = [], connection.in_transaction
        if not enclosed:
            connection.execute("BEGIN")
        try:
            for line in import_module("sqlite3.dump")._iterdump(connection, **options):
                sizes.append(spool.write(line.encode()))
        finally:
            if not enclosed:
                connection.rollback()
        spool.seek(0)
        for size in sizes:
            yield spool.read(size).decode()
