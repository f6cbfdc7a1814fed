# SPDX-License-Identifier: MIT
"""Failover among the addresses of one host name. The connections of a process share which ones have failed."""
from __future__ import annotations

import socket
from contextlib import suppress
from time import monotonic
from typing import Any

_KEEPALIVE_SECONDS = 15
_AVOID_SECONDS = 300

_failed_at: dict[tuple[str, int], float] = {}


def _keep_alive(connected: socket.socket) -> socket.socket:
    """Keep firewalls from forgetting an idle connection, as far as the system supports it."""
    with suppress(OSError):
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name in ("TCP_KEEPIDLE", "TCP_KEEPALIVE", "TCP_KEEPINTVL"):  # macOS has the second for the first
            if hasattr(socket, name):
                connected.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), _KEEPALIVE_SECONDS)
    return connected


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
                return _keep_alive(socket.create_connection(self._current, *options))
            except OSError:
                self.avoid_current()
                if not order:
                    raise
