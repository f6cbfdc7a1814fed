# SPDX-License-Identifier: MIT
"""The newest recovered cluster that a process has used through a list of hosts.

Every request names it, and a node of the cluster from before the recovery then refuses.
"""
from __future__ import annotations

from time import monotonic

HEADER = "rqlite-cluster"  # "ID-RECOVERIES"
_SPLIT_TRAILER = "rqlite-split"
_FAMILY_DIGITS = 6  # of the ID, which a recovery keeps
_SEARCH_SECONDS = 30


def _recoveries(cluster: str) -> int:
    count = cluster.partition("-")[2]
    return int(count) if count.isdecimal() else 0


class Lineage:
    def __init__(self) -> None:
        self.newest = ""
        self._next_search = 0.0

    def note(self, trailers: dict[str, str]) -> bool:
        """Learn from a response. Return whether a recovered cluster may be among the other hosts."""
        seen, newest = trailers[HEADER], self.newest
        if seen != newest and _recoveries(seen) >= (_recoveries(newest) if newest.startswith(seen[:_FAMILY_DIGITS]) else 1):
            self.newest = seen
        return _SPLIT_TRAILER in trailers and monotonic() >= self._next_search

    def searched(self) -> None:
        self._next_search = monotonic() + _SEARCH_SECONDS


_by_hosts: dict[frozenset[str], Lineage] = {}


def of(hosts: list[str]) -> Lineage:
    return _by_hosts.setdefault(frozenset(hosts), Lineage())
