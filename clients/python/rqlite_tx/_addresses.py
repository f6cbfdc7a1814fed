# SPDX-License-Identifier: MIT
"""Failover among the addresses of one host name. The connections of a process share which ones have failed."""
from __future__ import annotations

import socket
from time import monotonic
from typing import Any

_AVOID_SECONDS = 300

_failed_at: dict[tuple[str, int], float] = {}


class Addresses:
    def __init__(self) -> None:
        #: How many addresses the latest connect() left untried.
        self.alternatives = 0
        self._current: tuple[str, int] | None = None

    def avoid_current(self) -> None:
        if self._current:
            _failed_at[self._current] = monotonic()

    def connect(self, target: tuple[str, int], *options: Any) -> socket.socket:
        """Like socket.create_connection(), but addresses that failed recently come last."""
        entries: list[Any] = [entry[4] for entry in socket.getaddrinfo(*target, type=socket.SOCK_STREAM)]
        found = dict.fromkeys((f"{at[0]}%{at[3]}" if any(at[3:]) else at[0], target[1]) for at in entries)
        expired = monotonic() - _AVOID_SECONDS
        order = sorted(found, key=lambda address: max(_failed_at.get(address, expired), expired))
        while True:
            self._current, self.alternatives = order.pop(0), len(order)
            try:
                return socket.create_connection(self._current, *options)
            except OSError:
                self.avoid_current()
                if not order:
                    raise
