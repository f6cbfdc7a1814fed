"""State that the workloads of one comparison share."""
import resource
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from nodes import Cluster, Node, kill_nodes

from .results import NO_CAPTURE, ON_DISK, OURS, Row


@dataclass
class Run:
    binaries: dict[str, str]  # by system; each has rqlite's flags and HTTP API
    directory: Path
    rounds: int
    seconds: int
    scale: float
    full: bool
    slice: float  # seconds of one measurement through a driver
    operations: list[str]
    pgx: str
    rows: list[Row] = field(default_factory=list)

    @property
    def long_rounds(self) -> int:
        """The number of rounds for operations that take several seconds."""
        return (self.rounds + 1) // 2

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.scale))

    def add(self, row: Row) -> Row:
        self.rows.append(row)
        return row

    @contextmanager
    def scratch(self) -> Iterator[str]:
        """Yield a directory for nodes. On exit, kill all nodes and remove it."""
        with tempfile.TemporaryDirectory(dir=self.directory) as path:
            try:
                yield path
            finally:
                kill_nodes()

    def node(self, system: str, scratch: str) -> Node:
        node = Node(tempfile.mkdtemp(dir=scratch), flags_of(system), binary=self.binaries[OURS if system == NO_CAPTURE else system])
        node.start()
        return node

    def cluster(self, system: str, scratch: str) -> Cluster:
        return Cluster(tempfile.mkdtemp(dir=scratch), flags_of(system), binary=self.binaries[system])


def flags_of(system: str) -> list[str]:
    return {ON_DISK: ["-on-disk"], NO_CAPTURE: ["-changes-max-size=0"]}.get(system, [])


def interleave(systems: Iterable[str], rounds: int) -> Iterator[str]:
    """Yield every system once per round. The order rotates, so that drift affects all systems alike."""
    order = list(systems)
    for _ in range(rounds):
        yield from order
        order = order[1:] + order[:1]


def output(*command: object, stderr: int = subprocess.PIPE, **options: Any) -> str:
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=stderr, text=True, **options)
    if done.returncode:
        sys.exit(f"{command[0]} failed with status {done.returncode}:\n{done.stdout}{done.stderr or ''}")
    return done.stdout.strip()


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def verify(what: str, actual: object, expected: object) -> None:
    if str(actual) != str(expected):
        sys.exit(f"wrong result: {what}: got {actual}, expected {expected}")


def series(count: int) -> str:
    return f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) "
