# SPDX-License-Identifier: MIT
"""Which cluster a process follows through a list of hosts. tests/clients/lineage_cases.txt states the rule.

Every request names the newest recovered cluster, and a node of the cluster from before the recovery then refuses.
A contested cluster, which was recovered while the former one had a quorum, is refused when a connection opens.
Its ID shows that, or else a node of the former cluster does, so the other hosts are contacted before a move.
"""
from time import monotonic

HEADER = "rqlite-cluster"  # "ID-RECOVERIES"
KEPT_TRAILER = "rqlite-kept-quorum"  # of a health check: the node's cluster, if that has kept its quorum
UNRECOVERED = "0-0"  # stands for the trailer, which such a cluster omits
REPLACED = "was replaced by a recovery"
REPLACED_HINT = "; this process remembers the recovery until it exits"
CONTESTED_REFUSAL = ("the cluster is split: this node was recovered while the others had a quorum, and may lack their writes; "
                     "nothing was applied; back up both sides, and see docs/guides/runbooks/quorum-loss.md#recovery-beside-a-running-cluster")
_SPLIT_TRAILER = "rqlite-split"
_FAMILY_DIGITS = 6  # of the ID, which a recovery keeps
_CONTESTED_DIGITS = "fffff"  # after the family
_SEARCH_SECONDS = 30


def _id(cluster: str) -> str:
    return cluster.partition("-")[0]


def _recoveries(cluster: str) -> int:
    count = cluster.partition("-")[2]
    return int(count) if count.isdecimal() else 0


def _is_contested(cluster: str) -> bool:
    return cluster.startswith(_CONTESTED_DIGITS, _FAMILY_DIGITS) and _recoveries(cluster) > 0


class Lineage:
    def __init__(self) -> None:
        self.newest = ""
        self.is_in_use = False  # a connection has been opened
        self._rivals: set[str] = set()  # IDs
        self._next_search = 0.0

    def _is_behind(self, seen: str) -> bool:
        return self.newest.startswith(seen[:_FAMILY_DIGITS]) and _recoveries(seen) < _recoveries(self.newest)

    def has_replaced(self, seen: str) -> bool:
        return self._is_behind(seen) and _id(seen) != _id(self.newest)

    def contests(self, seen: str) -> bool:
        """Whether this is a contested cluster that has not been chosen."""
        return (_is_contested(seen) or _id(seen) in self._rivals) and _id(seen) != _id(self.newest)

    def _is_candidate(self, seen: str) -> bool:
        return _recoveries(seen) > 0 and _id(seen) != _id(self.newest) and not self.has_replaced(seen) and not self.contests(seen)

    def is_move(self, trailers: dict[str, str]) -> bool:
        """Whether this node's cluster is recovered and new, and the former one may be running."""
        return (self.is_in_use or _SPLIT_TRAILER in trailers) and self._is_candidate(trailers.get(HEADER, UNRECOVERED))

    def compare(self, kept: str, seen: str) -> None:
        """Refuse `seen` from now on if it would replace `kept`, a usable cluster that has kept its quorum."""
        replaces = kept[:_FAMILY_DIGITS] == seen[:_FAMILY_DIGITS] and _id(kept) != _id(seen) and _recoveries(kept) < _recoveries(seen)
        if replaces and self._is_candidate(seen) and not self.has_replaced(kept) and not self.contests(kept):
            self._rivals.add(_id(seen))

    def note(self, trailers: dict[str, str]) -> bool:
        """Learn from a response. Return whether a recovered cluster may be among the other hosts."""
        seen = trailers[HEADER]
        if seen != self.newest and _recoveries(seen) and not self._is_behind(seen) and not self.contests(seen):
            self.newest = seen
        return _SPLIT_TRAILER in trailers and monotonic() >= self._next_search

    def choose_contested(self, responses: list[str], host_count: int) -> bool:
        """Take a contested cluster if it has most hosts, and no host has another usable cluster. Return whether that happened."""
        usable = [seen for seen in responses if not self.has_replaced(seen)]
        if 2 * len(usable) <= host_count or len(set(map(_id, usable))) > 1:
            return False
        chosen = max(usable, key=_recoveries)
        if not self.contests(chosen):
            return False
        self.newest = chosen
        return True

    def searched(self) -> None:
        self._next_search = monotonic() + _SEARCH_SECONDS


class AnyCluster(Lineage):
    """For the option any_cluster: it learns and refuses nothing."""

    def contests(self, seen: str) -> bool:
        return False

    def is_move(self, trailers: dict[str, str]) -> bool:
        return False

    def note(self, trailers: dict[str, str]) -> bool:
        return False


_by_hosts: dict[frozenset[str], Lineage] = {}


def of(hosts: list[str], any_cluster: bool) -> Lineage:
    return AnyCluster() if any_cluster else _by_hosts.setdefault(frozenset(hosts), Lineage())
