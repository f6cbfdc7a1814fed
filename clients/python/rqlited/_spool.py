# SPDX-License-Identifier: MIT
"""Holds the rows of a large result, so that the program can take any time to read them."""
import sqlite3
import tempfile
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from typing import IO, Any

_BATCHES_IN_MEMORY = 64  # about 4 MiB


def can_spool() -> bool:
    """False if no temporary directory is writable, as in a read-only container."""
    try:
        tempfile.gettempdir()
    except FileNotFoundError:
        return False
    return True


def _failure(error: OSError) -> sqlite3.OperationalError:
    return sqlite3.OperationalError(f"cannot buffer the result in a temporary file: {error}; free disk space, or set TMPDIR")


class Spool:
    """A queue of Result messages, which overflows into a temporary file. All are added before the first is taken."""

    def __init__(self, results: deque[Any]) -> None:
        self._first, self._type = results, type(results[0])
        self._file: IO[bytes] | None = None
        self._sizes: deque[int] = deque()  # of the messages that the file still holds
        self._offset = 0

    def __del__(self) -> None:
        if self._file:
            with suppress(OSError):  # extend() has reported it
                self._file.close()

    def __len__(self) -> int:
        return len(self._first) + len(self._sizes)

    def __getitem__(self, index: int) -> Any:
        """Only for the first messages."""
        return self._first[index]

    def extend(self, results: Iterable[Any]) -> None:
        if len(self._first) < _BATCHES_IN_MEMORY:
            return self._first.extend(results)
        try:
            self._file = self._file or tempfile.TemporaryFile(prefix="rqlited-")
            self._sizes.extend([self._file.write(result.SerializeToString()) for result in results])
            self._file.flush()
        except OSError as error:
            raise _failure(error) from None

    def popleft(self) -> Any:
        if self._first or not self._file:
            return self._first.popleft()
        try:
            self._file.seek(self._offset)
            data = self._file.read(self._sizes[0])
        except OSError as error:
            raise _failure(error) from None
        self._offset += self._sizes.popleft()
        return self._type.FromString(data)
