# SPDX-License-Identifier: MIT
"""The order in which a connection tries its hosts. The connections of a process share what they learn.

Each address of a listed name is a host of its own.
"""
import ipaddress
from collections.abc import Awaitable, Callable
from contextlib import suppress
from time import monotonic
from typing import Any, NamedTuple

type Resolver = Callable[[str], Awaitable[Any]]

_AVOID_SECONDS = 30
# How long the search for the leader remembers a lookup. One that fails may be slow.
_RESOLVED_SECONDS, _UNRESOLVED_SECONDS = 30, 300


class Host(NamedTuple):
    listed: str  # "name:port"
    address: str = ""  # empty until the name has been resolved


_responded_last: dict[tuple[str, ...], Host] = {}
_avoided_until: dict[Host, float] = {}
_resolved: dict[str, tuple[float, list[str]]] = {}


def split(listed: str) -> tuple[str, str]:
    name, _, port = listed.rpartition(":")
    return name.strip("[]"), port


def avoid(host: Host) -> None:
    """Try a host last for a while, because it timed out."""
    _avoided_until[host] = monotonic() + _AVOID_SECONDS


def is_avoided(host: Host) -> bool:
    return host in _avoided_until and monotonic() < _avoided_until[host]


async def _look_up(name: str, resolve: Resolver) -> list[str]:
    with suppress(ValueError):
        ipaddress.ip_address(name)
        return [name]
    try:
        found = [entry[4] for entry in await resolve(name)]
    except UnicodeError as error:
        raise OSError(f"invalid host name: {error}") from None
    return list(dict.fromkeys(f"{at[0]}%{at[3]}" if any(at[3:]) else at[0] for at in found))


async def _look_up_cached(name: str, resolve: Resolver) -> list[str]:
    if name not in _resolved or _resolved[name][0] < monotonic():
        try:
            _resolved[name] = monotonic() + _RESOLVED_SECONDS, await _look_up(name, resolve)
        except (OSError, ValueError):
            _resolved[name] = monotonic() + _UNRESOLVED_SECONDS, []
    return _resolved[name][1]


class Hosts:
    def __init__(self, listed: list[str], local: bool, resolve: Resolver) -> None:
        """`local`: the connection reads its node's own data, so the listed order is the user's choice."""
        self.listed, self.local, self._resolve = tuple(dict.fromkeys(listed)), local, resolve
        self.current = Host(listed[0]) if local else _responded_last.get(self.listed, Host(listed[0]))
        self._known = {name: [Host(name)] for name in self.listed}

    def __len__(self) -> int:
        return sum(map(len, self._known.values()))

    async def _refresh(self, listed: str) -> list[Host]:
        """Known addresses keep their order, because name servers shuffle theirs."""
        found = [Host(listed, address) for address in await _look_up(split(listed)[0], self._resolve)]
        self._known[listed] = [host for host in dict.fromkeys(self._known[listed] + found) if host in found]
        return self._known[listed]

    async def try_each(self, attempt: Callable[[Host], Awaitable[Any]]) -> list[str]:
        """Try the hosts in turn until one raises no OSError. Return the failures if none does.

        It starts at the current host and takes avoided ones last. A name is resolved when its turn comes.
        """
        failures: list[str] = []
        postponed: list[Host] = []

        async def succeeds(host: Host) -> bool:
            try:
                await attempt(host)
                return True
            except OSError as error:
                failures.append(f"{host.listed}: {error}")
                return False

        at = self.listed.index(self.current.listed)
        for listed in self.listed[at:] + self.listed[:at]:
            try:
                hosts = await self._refresh(listed)
            except OSError as error:
                failures.append(f"{listed}: {error}")
                continue
            first = hosts.index(self.current) if self.current in hosts else 0
            postponed += hosts[:first]
            for host in hosts[first:]:
                if is_avoided(host):
                    postponed.append(host)
                elif await succeeds(host):
                    return []
        for host in sorted(postponed, key=is_avoided):
            if await succeeds(host):
                return []
        return failures

    def advance(self) -> None:
        hosts = [host for known in self._known.values() for host in known]
        if self.current in hosts:  # otherwise its address is gone, and the name's others are due
            self.current = hosts[(hosts.index(self.current) + 1) % len(hosts)]

    def responded(self, host: Host) -> None:
        self.current = host
        _avoided_until.pop(host, None)
        if not self.local:
            _responded_last[self.listed] = host

    async def find(self, advertised: str) -> list[Host]:
        """Return the hosts to which this address refers, under any name, unless one is the current host."""
        name, port = split(advertised)
        found: list[Host] = []
        with suppress(OSError):
            if advertised in self.listed:
                found = await self._refresh(advertised)
            for listed in self.listed:
                if not found and split(listed)[1] == port and (addresses := await _look_up_cached(name, self._resolve)):
                    if set(addresses) & set(await _look_up_cached(split(listed)[0], self._resolve)):
                        found = [host for host in await self._refresh(listed) if host.address in addresses]
        return [] if self.current in found else found
