"""A node's memory and disk space with 1 GB of data, in memory and on disk. A part of bench.py."""
import contextlib
import shutil
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from nodes import Node

ROWS = 976_000
STEP_ROWS = 8000
SAMPLE_S = 0.05


def disk_bytes(node: Node) -> int:
    """Hard links count once."""
    blocks = {}
    for path in Path(node.data).rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            info = path.stat()
            blocks[info.st_ino] = info.st_blocks
    return sum(blocks.values()) * 512


@contextlib.contextmanager
def peaks(node: Node, title: str, report: Any) -> Iterator[None]:
    samples: list[tuple[float, int]] = []
    ended = threading.Event()

    def sample() -> None:
        while not samples or not ended.wait(SAMPLE_S):
            with contextlib.suppress(FileNotFoundError):
                samples.append((node.rss_mb() * 2**20, disk_bytes(node)))

    sampler = threading.Thread(target=sample, daemon=True)
    sampler.start()
    yield
    node.settle()
    ended.set()
    sampler.join()
    memory, disk = map(max, zip(*samples, strict=True))
    report.add(title, f"{memory / 1e9:.2f} GB, disk {disk / 1e9:.2f} GB", "")


def run_footprint(base: str, report: Any) -> None:
    for flags in [], ["-on-disk"]:
        print("on disk" if flags else "in memory")
        node = Node(base, flags)
        node.start()
        node.post("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"])
        with peaks(node, "empty", report):
            pass
        with peaks(node, "peak while filling", report):
            for _ in range(ROWS // STEP_ROWS):
                node.post("/db/execute", [(f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {STEP_ROWS}) "
                                           "INSERT INTO t(v) SELECT randomblob(1000) FROM n")])
        with peaks(node, "filled", report):
            pass
        with peaks(node, "peak while updating a tenth", report):
            for first in range(0, ROWS, 10 * STEP_ROWS):
                node.post("/db/execute", [["UPDATE t SET v = randomblob(1000) WHERE id > ? AND id <= ? AND id % 10 = 0",
                                           first, first + 10 * STEP_ROWS]])
        with peaks(node, "during a backup", report):
            node.get("/db/backup")
        node.stop()
        node.start()
        with peaks(node, "after a restart", report):
            pass
        with peaks(node, "peak during VACUUM", report):
            node.post("/db/execute", ["VACUUM"])
        node.stop()
        shutil.rmtree(node.data)
