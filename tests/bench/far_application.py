"""An application under rqlite-run --dir on three hosts with a round trip between them. A part of bench.py.

Each host has a node and a launcher, with default flags. Unlike in slow_links.py, syncs reach the disk.
"""
import argparse
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from nodes import RQLITED, Node, kill_nodes
from slow_links import namespaces, wait_until

# The change log is written in batches, less than once a minute.
IDLE_SECONDS, TAKEOVERS, DAY_SECONDS = 120, 3, 86400
# For each line on its input, it prints the median seconds of a commit, and of an upload with its commit.
PROGRAM = """if 1:
    import os, sqlite3, statistics, sys, time
    open("started", "w").close()
    db = sqlite3.connect("data/app.db", isolation_level=None)
    db.executescript("PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS t(v)")
    def commit():
        db.execute("INSERT INTO t VALUES(1)")
    def upload():
        with open("data/new", "wb", 0) as file:
            file.write(os.urandom(100000))
            os.fsync(file.fileno())
        os.rename("data/new", "data/upload")
        directory = os.open("data", os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        commit()
    def seconds(action):
        time.sleep(0.3)
        start = time.monotonic()
        action()
        return time.monotonic() - start
    for _ in sys.stdin:
        print(*(statistics.median(seconds(action) for _ in range(7)) for action in (commit, upload)), flush=True)"""


class Site:
    """The first host has the application's owner. The host numbered `leader` has the leader."""

    def __init__(self, net: namespaces.Network, top: Path, server: str, flags: list[str], leader: int) -> None:
        self.net, self.top, self.launcher = net, top, Path(server).with_name("rqlite-run")
        self.hosts = [net.host() for _ in range(3)]
        self.nodes = [Node(str(top), list(flags), number + 1, server) for number in range(3)]
        self.launchers: list[subprocess.Popen[str]] = []
        for number in sorted(range(3), key=lambda number: number != leader):
            node = self.nodes[number]
            node.host = self.hosts[number].address
            node.flags += ["-join", f"{self.nodes[leader].host}:{self.nodes[leader].raft}"] * (number != leader)
            with self.hosts[number].entered():
                node.start()
        self.command = [str(self.launcher), "--app", "wiki", "--nodes", ",".join(f"{node.host}:{node.http}" for node in self.nodes)]

    def start_launchers(self) -> None:
        for number, host in enumerate(self.hosts):
            home = self.top / f"host{number}"
            (home / "data").mkdir(parents=True)
            if number == 0:
                (home / "data/key").write_text("key")
            self.launchers.append(host.popen([*self.command, "--dir", "data", "--", sys.executable, "-c", PROGRAM], cwd=home, text=True,
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True))
            wait_until(partial(self.has_started, 0), "program")
        wait_until(lambda: self.count_standbys() == 2, "standbys")

    def has_started(self, *numbers: int) -> bool:
        return any((self.top / f"host{number}/started").exists() for number in numbers)

    def count_standbys(self) -> int:
        status = json.loads(subprocess.run([*self.command, "--status", "--json"], capture_output=True, check=True).stdout)
        return sum(standby["ready"] for standby in status["applications"][0]["standbys"])

    def time_operations(self) -> list[float]:
        owner = self.launchers[0]
        assert owner.stdin and owner.stdout
        print(file=owner.stdin, flush=True)
        return [float(word) for word in owner.stdout.readline().split()]

    def count_bytes(self) -> tuple[float, float]:
        """What a node has written on average, and what all hosts have sent."""
        written = [re.findall(r"\nwrite_bytes: (\d+)", Path(f"/proc/{node.proc.pid}/io").read_text())[0] for node in self.nodes]
        return statistics.mean(map(int, written)), self.net.delivered_bytes(self.hosts, self.hosts)

    def time_takeover(self) -> float:
        self.net.cut(self.hosts[0])
        return wait_until(partial(self.has_started, 1, 2), "takeover")


@contextmanager
def running(base: str, server: str, flags: list[str], leader: int = 0, rtt_ms: float = 0) -> Iterator[Site]:
    top = Path(base, f"site{len(os.listdir(base))}")
    top.mkdir()
    with namespaces.Network() as net:
        site = Site(net, top, server, flags, leader)
        try:
            net.shape(rtt_ms=rtt_ms)
            site.start_launchers()
            yield site
        finally:
            for launcher in site.launchers:
                with suppress(ProcessLookupError):
                    os.killpg(launcher.pid, signal.SIGKILL)
                launcher.communicate()
            kill_nodes()


def report_idle(base: str, name: str, server: str, flags: list[str]) -> None:
    with running(base, server, flags) as site:
        time.sleep(5)
        before = site.count_bytes()
        time.sleep(IDLE_SECONDS)
        written, sent = ((now - then) * DAY_SECONDS / IDLE_SECONDS / 1e9 for now, then in zip(site.count_bytes(), before, strict=True))
    print(f"idle, {name}, {' '.join(flags) or 'in memory'}: a node writes {written:.2f} GB a day, and the hosts exchange {sent:.2f} GB", flush=True)


def report_distance(base: str, rtt_ms: float, leader: int) -> None:
    takeovers = []
    for _ in range(TAKEOVERS):
        with running(base, RQLITED, [], leader, rtt_ms) as site:
            if not takeovers:
                commit, upload = (seconds * 1000 / rtt_ms for seconds in site.time_operations())
            takeovers.append(site.time_takeover())
    print(f"{rtt_ms:g} ms, leader on {'another' if leader else 'the same'} host: a commit takes {commit:.1f} round trips, "
          f"an upload {upload:.1f}, and a takeover {min(takeovers):.1f} to {max(takeovers):.1f} s", flush=True)


def run_application(base: str, opts: argparse.Namespace) -> None:
    if reason := namespaces.unavailable():
        sys.exit(reason)
    for flags in [], ["-on-disk"]:
        for name, server in ("this build", RQLITED), ("baseline", opts.baseline):
            if server:
                report_idle(base, name, server, flags)
    for rtt_ms in 20, 80:
        for leader in 0, 1:
            report_distance(base, rtt_ms, leader)
