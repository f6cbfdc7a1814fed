"""The pause of autocommit writes under rqlite-run after a leader change, beside that of an HTTP client."""
import http.client
import itertools
import json
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing

from nodes import BIN, Cluster, Node, gap

from .lifecycle import filled_cluster, kill
from .results import OURS, Row
from .run import Run, verify

WATCH_S = 1.5  # longer than a new leader's reservation for replays
# Inserts until its input ends, and then prints the time of each acknowledgement.
WRITER = """
import select, sqlite3, sys, time
db, times = sqlite3.connect(sys.argv[1], isolation_level=None), []
db.execute("INSERT INTO forwarded VALUES(0)")
print(flush=True)
while not select.select([sys.stdin], [], [], 0.002)[0]:
    db.execute("INSERT INTO forwarded VALUES(1)")
    times.append(time.monotonic())
print(*times)
"""


def transfer(node: Node) -> None:
    with closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=60)) as connection:
        connection.request("POST", "/leader")
        verify("status of the transfer", connection.getresponse().status, 200)


def elected_at(candidates: list[Node]) -> float:
    """The start of the last poll in which none of them was the leader, so the estimate is never late."""
    before = time.monotonic()
    deadline = before + 15
    while (now := time.monotonic()) < deadline:
        if any(json.loads(node.get("/status?key=store.raft.state")[1]) == "Leader" for node in candidates):
            return before
        before = now
        time.sleep(0.002)
    sys.exit("no node was elected")


def pauses(cluster: Cluster, directory: str, change: Callable[[Node], None]) -> tuple[float, float, float]:
    """In seconds: the longest under rqlite-run, its part after the election, and the longest over HTTP."""
    leader, others = cluster.leader()
    leader.post("/db/execute", ["CREATE TABLE forwarded(v)"])
    nodes = ",".join(f"127.0.0.1:{node.http}" for node in cluster.nodes)
    command = [f"{BIN}/rqlite-run", "--nodes", nodes, "--db", "app.db", "--", "/usr/bin/python3", "-c", WRITER, "app.db"]
    elections: list[Future[float]] = []

    def change_and_watch(node: Node) -> None:
        elections.append(pool.submit(elected_at, others))
        change(node)

    with ThreadPoolExecutor() as pool, subprocess.Popen(command, cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as writer:
        assert writer.stdout
        writer.stdout.readline()
        plain = gap(cluster, change_and_watch, watch_s=WATCH_S)
        times = [float(word) for word in writer.communicate()[0].split()]
    verify("rows written under rqlite-run", others[0].value("SELECT sum(v) FROM forwarded", "strong"), len(times))
    elected, gaps = elections[0].result(), list(itertools.pairwise(times))
    return max(end - start for start, end in gaps), max(end - max(start, elected) for start, end in gaps), plain


def write_pauses(run: Run) -> None:
    for title, change in ("a leadership transfer", transfer), ("`kill -9` of the leader", kill):
        rows = [run.add(Row(f"Write gap after {title}, {client}", "ms"))
                for client in ("`rqlite-run`", "`rqlite-run` from the election", "HTTP client beside it")]
        for _ in range(run.rounds):
            with run.scratch() as scratch:
                for row, seconds in zip(rows, pauses(filled_cluster(run, OURS, scratch), scratch, change), strict=True):
                    row.record(OURS, 1000 * seconds)
