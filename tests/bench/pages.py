"""rqlite-run --pages on three nodes, beside a plain file and statement forwarding. A part of bench.py."""
import os
import re
import signal
import statistics
import subprocess
import time
from pathlib import Path
from typing import Any

from nodes import BIN, ROOT, Cluster

ROUNDS = 9
LEASE_S = 5
SCHEMA = ("PRAGMA journal_mode=WAL; CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT);"
          "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) INSERT INTO t(name) SELECT printf('%%.%dc', 'x') FROM n;")


class Program:
    """timed_calls.c in a directory of its own."""

    def __init__(self, directory: Path, *command: Any) -> None:
        directory.mkdir(exist_ok=True)
        self.directory = directory
        self.process = subprocess.Popen(command, cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        start_new_session=True)

    def read(self) -> str:
        assert self.process.stdout
        return self.process.stdout.readline()

    def wait_ready(self) -> "Program":
        if self.read() != "ready\n":
            raise RuntimeError("the program did not start")
        return self

    def time(self, line: str) -> float:
        print(line, file=self.process.stdin, flush=True)
        return float(self.read())

    def peak_mb(self) -> float:
        return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[0]) / 1000

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()


def compare(ours: Program, theirs: Program, line: str, their_line: str = "") -> tuple[str, str]:
    """Alternates between the programs, so that noise affects both."""
    rounds = [(ours.time(line), theirs.time(their_line or line)) for _ in range(ROUNDS)]
    ratios = sorted(a / b for a, b in rounds)
    times = " and ".join(f"{statistics.median(each):.2f} us" for each in zip(*rounds, strict=True))
    return f"{statistics.median(ratios):.2f} x", f"{times}; {ratios[0]:.2f} to {ratios[-1]:.2f} x"


def measure_calls(base: Path, launcher: list[Any], calls: Path, seconds: float, report: Any) -> None:
    plain = Program(base / "plain", calls).wait_ready()
    forwarded = Program(base / "forwarded", *launcher, "--", calls).wait_ready()
    forwarded.time(SCHEMA % (1000, 10))
    pages = Program(base / "pages", *launcher, "--pages", "--app", "small", "--", calls).wait_ready()
    for program in plain, pages:
        program.time(SCHEMA % (1000, 10) + "PRAGMA synchronous=NORMAL")
    for name, title, target in (("point", "point read", "<= 1.1 x"), ("read", "unrelated read", "<= 1.1 x"),
                                ("write", "unrelated write", "<= 1.1 x"), ("open", "unrelated writable open and close", "")):
        ratio, note = compare(pages, plain, f"{name} {seconds / ROUNDS}")
        report.add(f"{title}, x a plain file's time", ratio, target, note)
    for other, title, target in (forwarded, "an INSERT by forwarding", "<= 1.3 x"), (plain, "a plain file's time", ""):
        ratio, note = compare(pages, other, f"commit {seconds / ROUNDS}")
        report.add(f"WAL commit, x {title}", ratio, target, note)
    ratio, note = compare(pages, forwarded, f"commit {seconds / ROUNDS}", f"large {seconds / ROUNDS}")
    report.add("WAL commit, x one row of 4 KiB by forwarding", ratio, "", note)
    for program in plain, forwarded, pages:
        program.stop()


def wait_until_warm(standby: Program, owner: Program) -> None:
    """A standby's recorded position is then its owner's, except for the counter of requests."""
    def position(program: Program) -> bytes:
        path = program.directory / "app.db-rqlite"
        return path.read_bytes()[35:67] if path.exists() else b""

    while position(standby) != position(owner):
        time.sleep(0.1)


def measure_large(base: Path, launcher: list[Any], calls: Path, megabytes: int, report: Any) -> None:
    def start(name: str) -> Program:
        return Program(base / name, *launcher, "--pages", "--app", "large", "--lease", f"{LEASE_S}s", "--", calls)

    creator = Program(base / "one", calls).wait_ready()
    creator.time(SCHEMA % (megabytes * 1000, 980) + "PRAGMA wal_checkpoint(TRUNCATE)")
    creator.stop()
    began = time.monotonic()
    owner = start("one").wait_ready()
    report.add(f"launcher's memory in an import of {megabytes} MB", f"{owner.peak_mb():.0f} MB", "< 100 MB", f"{time.monotonic() - began:.1f} s")
    owner.time("DELETE FROM t WHERE id < 100")  # so that VACUUM changes every page
    seconds = owner.time("VACUUM") / 1e6
    report.add("the same, and in a VACUUM", f"{owner.peak_mb():.0f} MB", "< 100 MB", f"{seconds:.1f} s")
    owner.time("PRAGMA wal_checkpoint(TRUNCATE)")
    for name, number, title, target in ("two", signal.SIGTERM, "SIGTERM", "<= 1 s"), ("one", signal.SIGKILL, "a crash", f"<= {LEASE_S + 1} s"):
        standby = start(name)
        owner.time("commit 0.2")
        wait_until_warm(standby, owner)
        owner.time("commit 0.2")
        began = time.monotonic()
        os.kill(owner.process.pid, number)
        standby.wait_ready()
        started = time.monotonic() - began
        standby.time("INSERT INTO t(name) VALUES('first')")
        report.add(f"warm standby's first commit after {title}", f"{time.monotonic() - began:.2f} s", target,
                   f"the program had read the file after {started:.2f} s; lease {LEASE_S} s")
        owner.process.wait()
        owner = standby
    owner.stop()


def fill_directory(top: Path, files: int) -> None:
    """Files of 100 bytes, and a database for each hundred of them."""
    creator = Program(top, top.parent / "timed_calls").wait_ready()
    creator.time(SCHEMA % (1000, 10) + "PRAGMA wal_checkpoint(TRUNCATE)")
    small = (top / "app.db").read_bytes()
    creator.stop()
    for number in range(files):
        directory = top / str(number // 100)
        if number % 100 == 0:
            directory.mkdir()
            (directory / "tenant.db").write_bytes(small)
        (directory / str(number)).write_bytes(os.urandom(100))


def measure_directory(base: Path, nodes: str, seconds: float, files: int, report: Any) -> None:
    def start(name: str) -> Program:
        return Program(base / name, *launcher, "--app", "tree", "--dir", ".", "--", calls)

    launcher, calls = [Path(BIN, "rqlite-run"), "--nodes", nodes], base / "timed_calls"
    fill_directory(base / "first", files)
    began = time.monotonic()
    owner = start("first").wait_ready()
    report.add(f"import of a directory with {files} files", f"{time.monotonic() - began:.1f} s", "", f"and {files // 100} databases")
    single = Program(base / "single", *launcher, "--pages", "--app", "single", "--db", "app.db", "--", calls).wait_ready()
    single.time(SCHEMA % (1000, 10))
    for program in owner, single:
        program.time("PRAGMA synchronous=NORMAL")
    ratio, note = compare(owner, single, f"append {seconds / ROUNDS}")
    report.add("a line to an open log and a WAL commit there, x the same with --db", ratio, "", note)
    ratio, note = compare(owner, single, f"commit {seconds / ROUNDS}")
    report.add("WAL commit in that directory, x the same with --db", ratio, "<= 1.1 x", note)
    ratio, note = compare(owner, owner, f"upload {seconds / ROUNDS}", f"commit {seconds / ROUNDS}")
    report.add("upload of 100 KB and its commit, x a commit", ratio, "<= 5 x", note)
    single.stop()
    owner.time("".join(f"ATTACH '{number}/tenant.db' AS a; INSERT INTO a.t(name) VALUES(1); DETACH a;" for number in range(files // 100)))
    standby = start("second")
    for marker in "downloaded", "warm":
        (base / "first" / marker).write_text(marker)
        while not (base / "second" / marker).exists():
            time.sleep(0.1)
    report.add("launcher's memory with that directory", f"{owner.peak_mb():.0f} MB", "< 150 MB", f"a standby's: {standby.peak_mb():.0f} MB")
    began = time.monotonic()
    owner.process.terminate()
    standby.wait_ready()
    standby.time("INSERT INTO t(name) VALUES('first')")
    report.add("warm standby's first commit in it after SIGTERM", f"{time.monotonic() - began:.2f} s", "<= 1 s", "")
    owner.process.wait()
    standby.stop()


def compile_calls(base: Path) -> Path:
    calls = base / "timed_calls"
    subprocess.run(["cc", "-O2", Path(ROOT, "tests/bench/timed_calls.c"), "-lsqlite3", "-o", calls], check=True)
    return calls


def run_pages(base: str, seconds: float, megabytes: int, where: str, report: Any) -> None:
    calls = compile_calls(Path(base))
    cluster = Cluster(base, ["-on-disk"] if where == "disk" else [])
    nodes = ",".join(f"127.0.0.1:{node.http}" for node in cluster.nodes)
    launcher = [Path(BIN, "rqlite-run"), "--nodes", nodes, "--db", "app.db"]
    measure_calls(Path(base), launcher, calls, seconds, report)
    if megabytes:
        measure_large(Path(base), launcher, calls, megabytes, report)
    measure_directory(Path(base), nodes, seconds, int(os.environ.get("DIRECTORY_FILES") or 100000), report)
    for node in cluster.nodes:
        node.stop()
