"""Boot, join, backup, restart, failover, and the cost of an idle node."""
import json
import os
import signal
import subprocess
import time
from contextlib import ExitStack

import big
from nodes import BIN, Cluster, Node, gap

from .results import Row, growth
from .run import Run, interleave, series, verify
from .statements import make_file

ROWS_PER_MB = 10_400
SMALL_TABLE = ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)", series(1000) + "INSERT INTO t SELECT i, 'fiona' FROM n"]
COUNT = "SELECT count(*) FROM t"


def wait_for_row(node: Node, rowid: int) -> None:
    deadline = time.monotonic() + 300
    while b'"values"' not in node.get(f"/db/query?level=none&q=SELECT+1+FROM+t+WHERE+id%3D{rowid}")[1]:
        if time.monotonic() > deadline:
            raise SystemExit(f"{node.binary} did not catch up with the leader")
        time.sleep(0.002)


def transfer(run: Run, megabytes: int) -> list[Row]:
    source, count = run.directory / "boot.sqlite", megabytes * ROWS_PER_MB
    make_file(source, count)
    size = f"{source.stat().st_size / 1e6:,.0f} MB"
    boot, join = (run.add(Row(f"{name}, {size}", "s")) for name in ("`/boot`", "Adding a node"))
    for system in interleave(run.binaries, run.long_rounds):
        with run.scratch() as scratch:
            first = run.node(system, scratch)
            boot.record(system, big.send(first, "/boot", source))
            first.settle()
            second = Node(scratch, [*first.flags, "-join", f"127.0.0.1:{first.raft}"], 2, first.binary)
            started = time.monotonic()
            second.start()
            wait_for_row(second, count)
            join.record(system, time.monotonic() - started)
            for node in first, second:
                verify(f"rows on node {node.id} of {system}", node.value(COUNT, "none"), count)
    source.unlink()
    return [boot, join]


def boot_join(run: Run) -> None:
    megabytes = run.scaled(100)
    small = transfer(run, megabytes)
    large = transfer(run, 10 * megabytes) if run.full else []
    for name, before, after in zip(("`/boot`", "Adding a node"), small, large, strict=False):
        run.add(growth(f"{name}, cost of 10 × the size", before, after))


def backup(run: Run) -> None:
    source = run.directory / "boot.sqlite"
    make_file(source, run.scaled(100) * ROWS_PER_MB)
    size = source.stat().st_size
    seconds, memory = (run.add(Row(f"{name}, {size / 1e6:,.0f} MB", unit)) for name, unit in (("Backup", "s"), ("Memory after it", "MiB")))
    for system in interleave(run.binaries, run.long_rounds):
        with run.scratch() as scratch:
            node = run.node(system, scratch)
            big.send(node, "/boot", source)
            node.settle()
            seconds.record(system, big.fetch(node, "/db/backup", size)[0])
            memory.record(system, node.rss_mb())
    source.unlink()


def kill(node: Node) -> None:
    node.stop(signal.SIGKILL)


def filled_cluster(run: Run, system: str, scratch: str) -> Cluster:
    cluster = run.cluster(system, scratch)
    cluster.leader()[0].post("/db/execute", SMALL_TABLE)
    for node in cluster.nodes:
        wait_for_row(node, 1000)
    return cluster


def failover(run: Run) -> None:
    write_gap = run.add(Row("Write gap after `kill -9` of the leader", "ms"))
    old_leader = run.add(Row("Killed leader ready again, 3 nodes", "ms"))
    for system in interleave(run.binaries, run.rounds):
        with run.scratch() as scratch:
            cluster = filled_cluster(run, system, scratch)
            leader, others = cluster.leader()
            write_gap.record(system, 1000 * gap(cluster, kill, watch_s=0.2))
            old_leader.record(system, 1000 * leader.start())
            wait_for_row(leader, others[0].value(COUNT))


def restart(run: Run) -> None:
    member = run.add(Row("Killed follower ready again, 3 nodes", "ms"))
    single = run.add(Row("Killed single node ready again", "ms"))
    for system in interleave(run.binaries, run.rounds):
        with run.scratch() as scratch:
            alone = run.node(system, scratch)
            alone.post("/db/execute", SMALL_TABLE)
            follower = filled_cluster(run, system, scratch).leader()[1][0]
            for row, node in (member, follower), (single, alone):
                kill(node)
                row.record(system, 1000 * node.start())
                wait_for_row(node, 1000)


def term(cluster: Cluster) -> int:
    return max(int(json.loads(node.get("/status")[1])["store"]["raft"]["term"]) for node in cluster.nodes)


def elections(run: Run) -> None:
    """All clusters run at the same time, each with 8 writers, beside 8 busy processes per core."""
    seconds = run.scaled(10)
    row = run.add(Row(f"False elections in {seconds} s on a busy machine", "count"))
    with run.scratch() as scratch, ExitStack() as stack:
        clusters = {system: filled_cluster(run, system, scratch) for system in run.binaries}
        before = {system: term(cluster) for system, cluster in clusters.items()}
        writers = [[f"{BIN}/rqbench", "-a", f"127.0.0.1:{cluster.leader()[0].http}", "-c", "8", "-d", f"{seconds}s",
                    "INSERT INTO t(name) VALUES('fiona')"] for cluster in clusters.values()]
        for command in writers + [["sh", "-c", "while :; do :; done"]] * (8 * len(os.sched_getaffinity(0))):
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        time.sleep(seconds)
        stack.close()
        for system, cluster in clusters.items():
            row.record(system, term(cluster) - before[system])
            verify(f"{system} accepted writes", cluster.nodes[0].value(COUNT, "none") > 1000, True)


def footprint(run: Run) -> None:
    """All systems are idle at the same time."""
    sizes = "1 node", "3 nodes"
    cpu = {size: run.add(Row(f"Idle CPU, {size}", "ms/s")) for size in sizes}
    memory = {size: run.add(Row(f"Idle memory, {size}", "MiB")) for size in sizes}
    seconds = run.scaled(3)
    for _ in range(run.long_rounds):
        with run.scratch() as scratch:
            groups = {(system, size): nodes for system in run.binaries
                      for size, nodes in zip(sizes, ([run.node(system, scratch)], run.cluster(system, scratch).nodes), strict=True)}
            time.sleep(1)
            before = {node: node.cpu() for nodes in groups.values() for node in nodes}
            time.sleep(seconds)
            for (system, size), nodes in groups.items():
                cpu[size].record(system, 1000 * sum(node.cpu() - before[node] for node in nodes) / seconds)
                memory[size].record(system, sum(node.rss_mb() for node in nodes))
