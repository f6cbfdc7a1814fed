# SPDX-License-Identifier: MIT
"""The order in which a connection tries its hosts. The connections of a process share what they learn."""
from __future__ import annotations

from time import monotonic
from typing import Any, Awaitable, Callable

Resolver = Callable[[str], Awaitable[Any]]

_AVOID_SECONDS = 30
_RESOLVE_SECONDS = 300

_responded_last: dict[tuple[str, ...], str] = {}
_avoided_until: dict[str, float] = {}
_resolved: dict[str, tuple[float, set[str]]] = {}


def split(host: str) -> tuple[str, str]:
    name, _, port = host.rpartition(":")
    return name.strip("[]"), port


def avoid(host: str) -> None:
    """Try a host last for a while, because it timed out."""
    _avoided_until[host] = monotonic() + _AVOID_SECONDS


def is_avoided(host: str) -> bool:
    return host in _avoided_until and monotonic() < _avoided_until[host]


async def _addresses(name: str, resolve: Resolver) -> set[str]:
    if name not in _resolved or _resolved[name][0] < monotonic():
        try:
            found = {entry[4][0] for entry in await resolve(name)}
        except (OSError, ValueError):
            found = set()
        _resolved[name] = monotonic() + _RESOLVE_SECONDS, found
    return _resolved[name][1]


class Hosts:
    def __init__(self, listed: list[str], local: bool) -> None:
        """`local`: the connection reads its node's own data, so the listed order is the user's choice."""
        self.listed, self.local = tuple(listed), local
        self.current = listed[0] if local else _responded_last.get(self.listed, listed[0])

    def candidates(self) -> list[str]:
        at = self.listed.index(self.current)
        return sorted(self.listed[at:] + self.listed[:at], key=is_avoided)

    def advance(self) -> None:
        unique = list(dict.fromkeys(self.listed))
        self.current = unique[(unique.index(self.current) + 1) % len(unique)]

    def responded(self, host: str) -> None:
        self.current = host
        _avoided_until.pop(host, None)
        if not self.local:
            _responded_last[self.listed] = host

    async def find(self, advertised: str, resolve: Resolver) -> str | None:
        """Return the other listed host that has this address, under any name."""
        others = [host for host in self.listed if host != self.current]
        if advertised in others:
            return advertised
        name, port = split(advertised)
        for host in others:
            if split(host)[1] == port and await _addresses(split(host)[0], resolve) & await _addresses(name, resolve):
                return host
        return None
