"""A million small inserts fit one transaction, with default flags and through every client."""
import contextlib
import os
import re
import subprocess
from pathlib import Path

import pytest
import rqlited
from conftest import ROOT, Node
from driver_fixtures import hosts
from test_repeated_statements import BULK, CHECKSUM, INSERT, batches, checksum, rows
from test_transactions import begin

pytestmark = pytest.mark.soak
HERE = Path(__file__).parent


def load_json(node, count):
    tx = begin(node)
    for batch in batches(count):
        tx.run(*batch)
    tx.commit()


def load_python(node, count):
    with contextlib.closing(rqlited.connect(hosts(node))) as db, db:
        db.executemany(INSERT, rows(0, count))


def load_go(node, count):
    subprocess.check_call(["go", "run", "./bulk", hosts(node), str(count)], cwd=HERE / "go")


def load_jdbc(node, count):
    jar = os.environ.get("JDBC_JAR")
    if not jar:
        subprocess.check_call(["make", "jdbc"], cwd=ROOT)
    subprocess.check_call(["java", "-cp", jar or f"{ROOT}/build/java/rqlited-jdbc.jar", HERE / "BulkInsert.java", hosts(node), str(count)])


def cpu_ticks(node):
    return sum(map(int, Path(f"/proc/{node.process.pid}/stat").read_text().split()[13:15]))


def peak_bytes(node):
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) * 1024


def terms(cluster):
    return [node.get("/status").json["store"]["raft"]["term"] for node in cluster.nodes]


@pytest.mark.parametrize("load", [load_json, load_python, load_jdbc, load_go])
def test_a_million_rows_commit_on_three_nodes(cluster, monkeypatch, load):
    monkeypatch.setattr(Node, "timeouts", [])
    leader = cluster.start(3).leader()
    before, ticks = terms(cluster), []
    for count in 100_000, 1_000_000:
        leader.execute("DROP TABLE IF EXISTS bulk", BULK)
        started = cpu_ticks(leader)
        load(leader, count)
        ticks.append(cpu_ticks(leader) - started)
        for node in cluster.nodes:
            node.wait_rows(CHECKSUM, checksum(count))
    peaks = [peak_bytes(node) for node in cluster.nodes]
    print("CPU ticks of the leader:", ticks, "peak memory:", peaks)
    assert terms(cluster) == before
    assert max(peaks) < 10**9
    assert ticks[1] < 25 * ticks[0]  # quadratic growth would give 100
