# SPDX-License-Identifier: MIT
"""The first listed host, for the option local_reads. The connections of a process share what they learn of its health."""
import sqlite3
import threading
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ._transport import BlockingTransport, Transport, run_blocking

_PROBE_INTERVAL_SECONDS = 1

_failed: set[str] = set()
_probes: dict[str, threading.Thread] = {}


class LocalNode:
    def __init__(self, cluster: Transport, read: Callable[[Transport], Coroutine[Any, Any, object]]) -> None:
        """`read` runs a query as a probe, because a node that is cut off from its cluster still accepts connections."""
        self._options, self._read = cluster.options, read
        self._host = self._options.hosts[0]
        # At this level a transport stays with its node. Each request carries its own level.
        self.transport = type(cluster)(replace(self._options, hosts=[self._host], local_reads=False, level="NONE"), cluster)

    def mark_failed(self) -> None:
        _failed.add(self._host)

    def is_available(self) -> bool:
        """After a failure, this is false until a probe in the background succeeds."""
        if self._host not in _failed:
            return True
        if self._host not in _probes or not _probes[self._host].is_alive():
            probe = _probes[self._host] = threading.Thread(target=self._probe, name="rqlited-probe", daemon=True)
            with suppress(RuntimeError):  # no thread can start now
                probe.start()
        return False

    def _probe(self) -> None:
        try:
            transport = BlockingTransport(replace(self.transport.options, level=self._options.level, retry_timeout=0), self.transport)
            try:
                run_blocking(self._read(transport))
            finally:
                run_blocking(transport.close())
            _failed.discard(self._host)
        except sqlite3.Error:
            time.sleep(_PROBE_INTERVAL_SECONDS)
