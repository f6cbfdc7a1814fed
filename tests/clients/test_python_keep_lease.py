"""The option keep_lease of the Python client."""
import gc
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import rqlited
from conftest import PATIENCE, freeze_process, wait_until
from driver_fixtures import hosts, start_secure

STOCK = "CREATE TABLE stock AS SELECT 0 AS n"
HOLDER = """
import sys, rqlited
db = rqlited.connect(sys.argv[1], keep_lease=True)
db.execute("BEGIN IMMEDIATE")
print(flush=True)
sys.stdin.read()
"""


def lease(node):
    return node.get("/status").json["store"]["write_lease"]


def run_writers(node, mode, url):
    """Return the outcomes, and whether a process stalled, which rightly costs a holder its lease."""
    node.execute(STOCK)
    command = [sys.executable, "-W", "ignore", Path(__file__).with_name("pausing_writers.py"), mode, url]
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(subprocess.run, command, capture_output=True, text=True, timeout=PATIENCE, check=False)
        stalled = False
        while not running.done():
            started = time.monotonic()
            lease(node)
            time.sleep(0.1)
            stalled |= time.monotonic() - started > 0.8
    done = running.result()
    assert (done.returncode, done.stderr) == (0, "")
    outcomes = [word for word in done.stdout.split() if word != "stalled"]
    assert len(outcomes) == 3 and node.one("SELECT n FROM stock") == outcomes.count("committed")
    return outcomes, stalled or "stalled" in done.stdout


@pytest.mark.parametrize("mode", ["threads", "asyncio", "gevent", "eventlet", "fork"])
def test_writers_that_pause_all_commit(node, directory, mode):
    outcomes, stalled = run_writers(node, mode, f"all:p%40ss@{start_secure(node, directory)}&keep_lease=true")
    assert outcomes == ["committed"] * 3 or stalled


def test_heartbeats_reach_the_leader_through_a_follower(cluster):
    cluster.start(2)
    outcomes, stalled = run_writers(cluster.leader(), "threads", f"{hosts(cluster.follower())}?keep_lease=true")
    assert outcomes == ["committed"] * 3 or stalled


@pytest.mark.parametrize("ending", ["off by default", "killed", "frozen", "leaked"])
def test_absent_holder_loses_the_lease(node, ending):
    node.start("-tx-heartbeat-timeout", "1h")
    with ExitStack() as stack:
        if ending in ("killed", "frozen"):
            holder = stack.enter_context(subprocess.Popen([sys.executable, "-c", HOLDER, hosts(node)], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            stack.callback(holder.kill)
            holder.stdout.readline()
            freeze_process(holder.pid) if ending == "frozen" else holder.send_signal(signal.SIGKILL)
        else:
            db = rqlited.connect(hosts(node), **({"keep_lease": True} if ending == "leaked" else {}))
            db.execute("BEGIN IMMEDIATE")
            if ending == "leaked":
                del db
                gc.collect()
        node.execute(STOCK)
        assert lease(node)["expiries"] == 1


def test_autocommit_write_outwaits_its_timeout(node):
    """With RunRequest.heartbeat, it would fail with "database is locked"."""
    with closing(rqlited.connect(hosts(node.start()), keep_lease=True, timeout=0)) as db, closing(rqlited.connect(hosts(node))) as holder:
        holder.execute("BEGIN IMMEDIATE")
        db.execute(STOCK)
    assert node.one("SELECT n FROM stock") == 0


def test_connections_share_one_thread(node):
    def count(kind):
        return len(os.listdir(f"/proc/self/{kind}"))

    node.start()
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(rqlited.connect(hosts(node), keep_lease=True, concurrent=True))) for _ in range(20)]
        gc.collect()
        threads, descriptors = count("task"), count("fd")
        for db in connections:
            db.executescript("BEGIN; CREATE TABLE t(v)")
        wait_until(lambda: count("fd") >= descriptors + 20, "a channel for each paused transaction")
        assert count("task") <= threads + 1
