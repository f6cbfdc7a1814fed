"""Clients that record every request's duration and failure, for network tests and benchmarks. Must not import pytest."""
from __future__ import annotations

import contextlib
import http.client
import json
import os
import re
import sqlite3
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

SCHEMA = "CREATE TABLE t(a)"


class Client:
    """One kept-alive connection to anything with the attributes `host` and `http`. A failure is recorded, not raised."""

    def __init__(self, node: Any, params: str = "") -> None:
        self.connection = http.client.HTTPConnection(node.host, node.http, timeout=300)
        self.params = params
        self.successes: list[tuple[float, float]] = []  # start and end, by time.monotonic()
        self.failures: list[str] = []

    @property
    def durations(self) -> list[float]:
        return [end - start for start, end in self.successes]

    def request(self, path: str, body: bytes | None = None, content_type: str = "application/json") -> bytes | None:
        """POSTs the body, or GETs. Returns the response's body, or None after a failure."""
        start = time.monotonic()
        try:
            self.connection.request("GET" if body is None else "POST", path + ("&" if "?" in path else "?") + self.params,
                                    body, {"Content-Type": content_type})
            response = self.connection.getresponse()
            data = response.read()
        except (OSError, http.client.HTTPException) as e:
            self.connection.close()
            self.failures.append(f"{path}: {e!r}")
            return None
        if response.status >= 300 or (data.startswith(b"{") and b'"error"' in data):
            self.failures.append(f"{path} after {time.monotonic() - start:.2f} s: {response.status} {data[:200]!r}")
            return None
        self.successes.append((start, time.monotonic()))
        return data

    def execute(self, *statement: str) -> bool:
        return self.request("/db/execute", json.dumps([statement]).encode()) is not None

    def write(self, size: int = 100) -> bool:
        """Inserts a row that cannot be compressed. It is a blob, so the nodes exchange `size` bytes."""
        return self.execute("INSERT INTO t VALUES(?)", f"x'{os.urandom(size).hex()}'")

    def read(self) -> bool:
        return self.request("/db/query?level=linearizable", b'["SELECT max(rowid) FROM t"]') is not None

    def load(self, image: bytes) -> bool:
        return self.request("/db/load", image, "application/octet-stream") is not None

    def close(self) -> None:
        self.connection.close()


@contextlib.contextmanager
def repeating(*actions: Callable[[], object], pause: float = 0.1) -> Iterator[None]:
    """Repeats each action in its own thread, at least once. The end of the block waits for those in progress."""
    done = threading.Event()

    def repeat(action: Callable[[], object]) -> None:
        action()
        while not done.wait(pause):
            action()

    threads = [threading.Thread(target=repeat, args=[action], daemon=True) for action in actions]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()


@contextlib.contextmanager
def writing_steadily(new_client: Callable[[], Client], interval: float = 0.25) -> Iterator[None]:
    """Starts a write at every interval, without waiting for earlier ones. The end of the block waits for all."""
    def write() -> None:
        with contextlib.closing(new_client()) as client:
            client.write()

    with ThreadPoolExecutor(256) as pool, repeating(lambda: pool.submit(write), pause=interval):
        yield


def elections_won(log_path: str) -> int:
    """By a node's log. Terms do not count elections, because they advance in random steps."""
    with open(log_path, "rb") as log:
        return len(re.findall(rb"this node .* is now Leader", log.read()))


def database_image(size: int) -> bytes:
    """A SQLite file with the table t, and about `size` random bytes in the table `loaded`."""
    with tempfile.NamedTemporaryFile() as file:
        with contextlib.closing(sqlite3.connect(file.name)) as db:
            db.executescript(f"PRAGMA synchronous=OFF; {SCHEMA}; CREATE TABLE loaded(a)")
            with db:
                db.executemany("INSERT INTO loaded VALUES(?)", ([os.urandom(100_000)] for _ in range(size // 100_000)))
        return file.read()
