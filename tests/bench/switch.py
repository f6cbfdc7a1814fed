"""How long the switch to the next SQLite pauses writes: `make bench ARGS="--mode switch"`."""
import contextlib
import http.client
import json
import signal
import statistics
import sys
import tempfile
import threading
from typing import Any

import nodes

ROUNDS = 3
KEEP = "-keep-sqlite"
SCHEMA = ["CREATE TABLE t(name)", "CREATE TABLE person(id INTEGER PRIMARY KEY, email, deleted_at, active DEFAULT 1, notes)",
          "CREATE INDEX present ON person(email) WHERE deleted_at IS NULL", "CREATE INDEX active ON person(id) WHERE active",
          "CREATE INDEX by_email ON person(lower(email))"]
TEN_MEGABYTES = ("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 40000)"
                 " INSERT INTO person(email, notes) SELECT hex(randomblob(8)), randomblob(155) FROM n")


def sqlite_of(node: Any) -> str:
    return str(json.loads(node.get("/status?key=store.sqlite3.version")[1]))


def queue_writes(node: Any, enough: threading.Event) -> None:
    while not enough.wait(0.01):
        with contextlib.suppress(OSError, http.client.HTTPException, SystemExit):
            node.post("/db/execute?queue", ["INSERT INTO t VALUES(0)"])


def pause(base: str, flags: list[str]) -> float:
    """A read replica holds the switch back, so that no voter restarts during the measurement."""
    cluster = nodes.Cluster(base, [KEEP, *flags])
    replica = nodes.Node(base, [KEEP, "-on-disk", "-raft-non-voter", "-join", f"127.0.0.1:{cluster.nodes[0].raft}"], 4)
    replica.start()
    for node in cluster.nodes:
        node.stop()
        node.flags.remove(KEEP)
        node.start()
    for statement in SCHEMA + [TEN_MEGABYTES] * 30:
        cluster.nodes[0].post("/db/execute", [statement])
    for node in [*cluster.nodes, replica]:
        node.settle()
    earlier = sqlite_of(replica)
    enough = threading.Event()
    for node in cluster.nodes:
        threading.Thread(target=queue_writes, args=(node, enough), daemon=True).start()
    longest = float(nodes.gap(cluster, lambda _: replica.stop(signal.SIGKILL), watch_s=10))
    enough.set()
    if earlier in map(sqlite_of, cluster.nodes):
        sys.exit("the cluster has not switched")
    nodes.kill_nodes()
    return longest


def run_switch(base: str, report: Any) -> None:
    for label, flags in ("in memory", []), ("-on-disk", ["-on-disk"]):
        pauses = []
        for _ in range(ROUNDS):
            with tempfile.TemporaryDirectory(dir=base) as directory:
                pauses.append(pause(directory, flags))
        report.add(f"switch with 300 MB, {label}", f"{statistics.median(pauses):.2f} s", "< 2 s", f"{max(pauses):.2f} s at most")
