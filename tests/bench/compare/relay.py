"""Puts a server at a distance."""
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from nodes import ROOT

from .java import OWN_SESSION


@cache
def program() -> Path:
    path = Path(ROOT, "build/delay_relay")
    path.parent.mkdir(exist_ok=True)
    subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-o", str(path), f"{ROOT}/tests/bench/delay_relay.c"], check=True)
    return path


@contextmanager
def delayed(port: int, round_trip_ms: int) -> Iterator[int]:
    """A port that leads to the given one."""
    if not round_trip_ms:
        yield port
        return
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with subprocess.Popen([*OWN_SESSION, str(program()), str(port), str(round_trip_ms * 1000)], stdin=listener.fileno()) as process:
            try:
                yield listener.getsockname()[1]
            finally:
                process.kill()
