"""What maintenance costs on a database larger than memory, beside rqlite. A part of bench.py.

Each node has -on-disk and, as root, a cgroup of 512 MiB. The first node's disk is then a loop device, whose power can be cut.
The background disk check is off, because its reads would count toward each operation.
"""
import contextlib
import fcntl
import os
import shutil
import signal
import sqlite3
import struct
import subprocess
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from pathlib import Path

import big
import cgroups
from footprint import disk_bytes
from nodes import BIN, RQLITED, Node, kill_nodes

MEMORY_BYTES = 512 << 20
ROW_BYTES = 1150  # with its share of the indexes
MISSED_WRITES = 100_000
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


def make_database(path: Path, megabytes: int) -> int:
    """Rows of 1 KB with a random key and two more indexes, already analyzed. Returns their number."""
    rows = megabytes * 1_000_000 // ROW_BYTES
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript(f"""PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA cache_size=-1000000;
            CREATE TABLE t(key TEXT, owner INTEGER, n INTEGER, body BLOB); CREATE TABLE small(id INTEGER PRIMARY KEY, v);
            WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows})
            INSERT INTO t SELECT hex(randomblob(16)), abs(random()) % 10000, i, randomblob(950) FROM n;
            CREATE UNIQUE INDEX by_key ON t(key); CREATE INDEX by_owner ON t(owner); CREATE INDEX by_n ON t(n); ANALYZE""")
    return rows


def limit_memory(stack: contextlib.ExitStack, number: int) -> list[str]:
    """A wrapper that runs a command in a new cgroup. Empty where none can be created."""
    try:
        return cgroups.wrapper(stack, "memory", {"memory.limit_in_bytes": MEMORY_BYTES}, {"memory.max": MEMORY_BYTES})
    except OSError as error:
        print(f"node {number} has no memory limit: {error}")
        return []


def mount(stack: contextlib.ExitStack, top: Path, size: int) -> Callable[[Node], None] | None:
    """Mounts a new file system. Returns a function that cuts its power, kills the node, and mounts it again."""
    image = top.with_suffix(".img")
    if os.geteuid() or not shutil.which("mkfs.ext4"):
        return None
    top.mkdir()
    with open(image, "wb") as file:
        file.truncate(size)
    subprocess.run(["mkfs.ext4", "-q", image], check=True)
    attached = subprocess.run(["losetup", "--find", "--show", "--direct-io=on", image], capture_output=True, text=True, check=False)
    if attached.returncode:
        return None
    device = attached.stdout.strip()
    stack.callback(subprocess.run, ["losetup", "--detach", device], check=False)
    subprocess.run(["mount", device, top], check=True)
    stack.callback(subprocess.run, ["umount", top], check=False)

    def cut_power(node: Node) -> None:
        fd = os.open(top, os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(fd)
        node.stop(signal.SIGKILL)
        subprocess.run(["umount", top], check=True)
        subprocess.run(["mount", device, top], check=True)

    return cut_power


def loopback_bytes() -> int:
    return next(int(line.split()[1]) for line in Path("/proc/net/dev").read_text().splitlines() if line.strip().startswith("lo:"))


def usage(node: Node) -> list[float]:
    """Bytes read from and written to the disk, and CPU seconds, of the running process."""
    if not node.proc or node.proc.poll() is not None:
        return [0, 0, 0]
    counters = dict(line.split(": ") for line in Path(f"/proc/{node.proc.pid}/io").read_text().splitlines())
    return [int(counters["read_bytes"]), int(counters["write_bytes"]), node.cpu()]


def forget_cache(node: Node) -> None:
    for path in filter(Path.is_file, Path(node.data).rglob("*")):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Run:
    """The operations on one system, with one database."""

    def __init__(self, file: Path, rows: int, leader: Node, follower: Node) -> None:
        self.file, self.rows, self.size, self.leader, self.follower = file, rows, file.stat().st_size, leader, follower

    @contextlib.contextmanager
    def sampling(self, node: Node, samples: list[int]) -> Iterator[None]:
        ended = threading.Event()

        def sample() -> None:
            while not ended.wait(0.05):
                with contextlib.suppress(FileNotFoundError):
                    samples.append(disk_bytes(node))

        sampler = threading.Thread(target=sample, daemon=True)
        sampler.start()
        yield
        ended.set()
        sampler.join()
        samples.append(disk_bytes(node))

    def measure(self, title: str, node: Node, operation: Callable[[], object], *, has_writer: bool = False) -> None:
        """Prints a row. An operation may return a note."""
        forget_cache(node)
        before, sent, disk, notes = usage(node), loopback_bytes(), [disk_bytes(node)], []
        with self.sampling(node, disk):
            begun = time.monotonic()
            if has_writer:
                longest, seconds = big.longest_write(self.leader, lambda: notes.append(operation()))
            else:
                notes.append(operation())
                longest, seconds = None, time.monotonic() - begun
            node.settle()
        read, written, cpu = (now - then for now, then in zip(usage(node), before, strict=True))
        cells = [title, f"{read / 1e6:.1f}", f"{written / 1e6:.0f}", f"{(loopback_bytes() - sent) / 1e6:.0f}", f"{disk[0] / self.size:.2f}",
                 f"{max(disk) / self.size:.2f}", f"{seconds:.2f}", f"{cpu:.2f}", f"{longest:.3f}" if longest else "",
                 notes[0] if isinstance(notes[0], str) else ""]
        print("|", " | ".join(cells), "|", flush=True)

    def write(self, count: int, statement: str) -> None:
        done = subprocess.run([os.path.join(BIN, "rqbench"), "-a", f"127.0.0.1:{self.leader.http}", "-c", "16", "-n", str(count), statement],
                              capture_output=True, text=True, check=False)
        if done.returncode:
            raise SystemExit(f"{done.stdout}{self.leader.binary}, exit status {self.leader.proc.poll()}:\n{Path(self.leader.log.name).read_text()[-2000:]}")

    def update(self, count: int) -> None:
        self.write(count, f"UPDATE t SET body = randomblob(950) WHERE rowid = (SELECT 1 + abs(random()) % {self.rows})")

    def catch_up(self) -> None:
        last = self.leader.post("/db/execute", ["INSERT INTO small(v) VALUES(0)"])["results"][0]["last_insert_id"]
        self.follower.launch()
        while self.follower.proc.poll() is None:
            with contextlib.suppress(OSError):
                if f"[[{last}]]".encode() in self.follower.get(f"/db/query?level=none&q=SELECT+id+FROM+small+WHERE+id={last}")[1]:
                    return
            time.sleep(0.05)
        raise SystemExit(f"the follower has exited; see {self.follower.log.name}")

    def kill_in_a_snapshot(self) -> None:
        def request() -> None:
            with contextlib.suppress(OSError):
                big.snapshot(self.leader)

        database = Path(self.leader.data, "db.sqlite")
        changed_ns, deadline = database.stat().st_mtime_ns, time.monotonic() + 60
        threading.Thread(target=request, daemon=True).start()
        while database.stat().st_mtime_ns == changed_ns and time.monotonic() < deadline:
            time.sleep(0.0002)
        self.leader.stop(signal.SIGKILL)

    def delete_a_tenth(self) -> str:
        """The next write waits for any work that the node does after its response."""
        seconds = []
        for sql in f"DELETE FROM t WHERE rowid <= {self.rows // 10}", "INSERT INTO small(v) VALUES(0)":
            begun = time.monotonic()
            self.leader.post("/db/execute", [sql])
            seconds.append(time.monotonic() - begun)
        return f"the DELETE {seconds[0]:.2f} s, the next write {seconds[1]:.2f} s"

    def all(self, cut_power: Callable[[Node], None] | None) -> None:
        leader, follower = self.leader, self.follower
        leader.start()
        self.measure("/boot", leader, lambda: big.send(leader, "/boot", self.file))
        self.measure("Optimize with nothing to do", leader, lambda: leader.post("/db/execute", ["PRAGMA optimize"]), has_writer=True)
        self.measure("Backup", leader, lambda: f"first byte after {big.fetch(leader, '/db/backup', self.size)[1]:.2f} s", has_writer=True)
        self.measure("30,000 random updates", leader, lambda: self.update(30_000))
        big.snapshot(leader)
        self.update(2000)
        self.kill_in_a_snapshot()
        self.measure("Start after a kill in a snapshot", leader, leader.start)
        if cut_power:
            big.snapshot(leader)
            self.update(2000)
            cut_power(leader)
            self.measure("Start after a power cut", leader, leader.start)
        self.measure("An empty node joins", follower, self.catch_up, has_writer=True)
        follower.stop()
        self.write(MISSED_WRITES, "INSERT INTO small(v) VALUES(1)")
        big.snapshot(leader)
        self.measure(f"A follower is {MISSED_WRITES:,} writes behind", follower, self.catch_up)
        follower.stop()
        self.measure("DELETE of a tenth, and one more write", leader, self.delete_a_tenth)


def run_system(base: Path, binary: str, file: Path, rows: int) -> None:
    print("| Operation | Read, MB | Written, MB | Network, MB | Disk before, D | Peak disk, D | Time, s | CPU, s | Longest write, s | |")
    print("| --- " * 10 + "|")
    base.mkdir()
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, base)
        flags = ["-on-disk", "-disk-check-int", "0"] if binary == RQLITED else []
        cut_power = mount(stack, base / "data1", 10 * file.stat().st_size + (2 << 30))
        leader = Node(str(base), flags, 1, binary, limit_memory(stack, 1))
        leader.data = os.path.join(leader.data, "node")
        follower = Node(str(base), [*flags, "-raft-non-voter", "-join", f"127.0.0.1:{leader.raft}"], 2, binary, limit_memory(stack, 2))
        stack.callback(kill_nodes)
        Run(file, rows, leader, follower).all(cut_power)


def run_maintenance(base: str, opts: Namespace) -> None:
    for megabytes in opts.megabytes, 10 * opts.megabytes:
        if opts.only and opts.only != str(megabytes):
            continue
        file = Path(base, "large.sqlite")
        rows = make_database(file, megabytes)
        for name, binary in ("rqlited", RQLITED), ("rqlite", opts.rqlite):
            if binary:
                print(f"\n{name}, D = {file.stat().st_size / 1e6:.0f} MB\n")
                run_system(Path(base, name), str(binary), file, rows)
        file.unlink()
