"""The Python client keeps the write lease while its program pauses."""
import gc
import os
import signal
import sqlite3
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, nullcontext, suppress
from functools import partial
from pathlib import Path

import pytest
import rqlited
from conftest import PATIENCE, freeze_process, wait_until
from driver_fixtures import hosts, start_secure

STOCK = "CREATE TABLE stock AS SELECT 0 AS n"
HOLDER = """
import sys, rqlited
db = rqlited.connect(sys.argv[1])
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


@pytest.mark.soak
@pytest.mark.exhaustive("threads")
@pytest.mark.parametrize("mode", ["threads", "asyncio", "gevent", "eventlet", "fork"])
def test_writers_that_pause_all_commit(node, directory, mode):
    outcomes, stalled = run_writers(node, mode, f"all:p%40ss@{start_secure(node, directory)}")
    assert outcomes == ["committed"] * 3 or stalled


@pytest.mark.soak
def test_heartbeats_reach_the_leader_through_a_follower(cluster):
    cluster.start(2)
    outcomes, stalled = run_writers(cluster.leader(), "threads", hosts(cluster.follower()))
    assert outcomes == ["committed"] * 3 or stalled


@pytest.mark.parametrize("ending", ["killed", "frozen", "leaked"])
def test_absent_holder_loses_the_lease(node, ending):
    node.start("-tx-heartbeat-timeout", "1h")
    with ExitStack() as stack:
        if ending in ("killed", "frozen"):
            holder = stack.enter_context(subprocess.Popen([sys.executable, "-c", HOLDER, hosts(node)], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            stack.callback(holder.kill)
            holder.stdout.readline()
            freeze_process(holder.pid) if ending == "frozen" else holder.send_signal(signal.SIGKILL)
        else:
            rqlited.connect(hosts(node)).execute("BEGIN IMMEDIATE")
            gc.collect()
        node.execute(STOCK)
        assert lease(node)["expiries"] == 1


def test_autocommit_write_outwaits_its_timeout(node):
    """With RunRequest.heartbeat, it would fail with "database is locked"."""
    with closing(rqlited.connect(hosts(node.start()), timeout=0)) as db:
        rqlited.connect(hosts(node)).execute("BEGIN IMMEDIATE")  # leaked, so its lease expires
        gc.collect()
        db.execute(STOCK)
    assert node.one("SELECT n FROM stock") == 0


@pytest.mark.parametrize("isolation_level", ["", "IMMEDIATE"])
def test_invalid_write_blocks_no_other_writer(node, tmp_path, isolation_level):
    node.start()
    for connect in partial(sqlite3.connect, tmp_path / "file.db"), partial(rqlited.connect, hosts(node)):
        with closing(connect(isolation_level=isolation_level)) as db, closing(connect(timeout=0)) as other:
            db.execute(STOCK)
            for invalid in partial(db.execute, "DELETE FROM missing"), partial(db.executemany, "INSERT INTO missing VALUES (?)", [(0,)] * 2000):
                for _ in range(2):
                    with pytest.raises(sqlite3.OperationalError, match="no such table"):
                        invalid()
                other.execute("UPDATE stock SET n = n + 1")
                other.commit()
                db.execute("DELETE FROM stock")
                db.rollback()
            assert db.execute("SELECT n FROM stock").fetchall() == [(2,)]


@pytest.mark.parametrize("begin", ["BEGIN", "SAVEPOINT a", "BEGIN IMMEDIATE"])
def test_statement_without_a_write_lock_blocks_writers_as_on_a_file(node, tmp_path, begin):
    def is_locked(other):
        try:
            with other:
                other.execute("UPDATE stock SET n = n WHERE 0")
        except sqlite3.OperationalError as error:
            assert "database is locked" in str(error)
            return True
        return False

    node.start()
    with closing(sqlite3.connect(tmp_path / "file.db")) as file:
        file.execute("PRAGMA journal_mode = WAL")  # or else a read lock would block the writer
    for connect in partial(sqlite3.connect, tmp_path / "file.db"), partial(rqlited.connect, hosts(node)):
        with closing(connect()) as db, closing(connect(timeout=0)) as other:
            db.execute(STOCK)
            for sql in "DELETE FROM missing", "CREATE TABLE stock(n)", "CREATE TABLE IF NOT EXISTS stock(n)", "DROP TABLE IF EXISTS missing":
                db.execute(begin)
                for _ in range(2):
                    with suppress(sqlite3.OperationalError):
                        db.execute(sql)
                    assert is_locked(other) == (begin == "BEGIN IMMEDIATE"), sql
                db.execute("UPDATE stock SET n = n + 1")
                assert lease(node)["held"] or connect.func is sqlite3.connect, sql
                db.commit()
            assert db.execute("SELECT n FROM stock").fetchall() == [(4,)]


@pytest.mark.parametrize("other_commits", [True, False])
def test_commit_conflicts_if_another_writer_has_used_the_lost_lease(node, other_commits):
    node.start("-tx-heartbeat-timeout", "1ms").execute("CREATE TABLE event(who)")
    with closing(rqlited.connect(hosts(node))) as slow, closing(rqlited.connect(hosts(node))) as fast:
        slow.execute("INSERT INTO event VALUES ('slow')")
        fast.execute("INSERT INTO event VALUES ('fast')")
        fast.commit() if other_commits else fast.rollback()
        with pytest.raises(rqlited.TransactionConflict, match="lost the write lease") if other_commits else nullcontext():
            slow.commit()
        assert slow.execute("SELECT who FROM event").fetchall() == [("fast" if other_commits else "slow",)]


def test_connections_share_one_thread(node):
    def count(kind):
        return len(os.listdir(f"/proc/self/{kind}"))

    node.start()
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(rqlited.connect(hosts(node), concurrent=True))) for _ in range(20)]
        gc.collect()
        threads, descriptors = count("task"), count("fd")
        for db in connections:
            db.executescript("BEGIN; CREATE TABLE t(v)")
        wait_until(lambda: count("fd") >= descriptors + 20, "a channel for each paused transaction")
        assert count("task") <= threads + 1


def test_process_without_a_transaction_forks_and_idles_without_heartbeats(node):
    program = """if True:
        import os, sys, time, rqlited
        db = rqlited.connect(sys.argv[1])
        descriptors = len(os.listdir("/proc/self/fd"))
        def wait_for(kind, condition):
            while not condition(len(os.listdir("/proc/self/" + kind))):
                time.sleep(0.01)
        for _ in range(2):
            db.execute("BEGIN IMMEDIATE")
            wait_for("fd", lambda count: count > descriptors)
            db.commit()
            wait_for("fd", lambda count: count == descriptors)
            if not os.fork():
                os._exit(0)
            wait_for("task", lambda count: count == 1)
        """
    program = program.replace("db = ", "rqlited._heartbeat._LINGER_SECONDS = 3600; db = ")
    subprocess.run([sys.executable, "-c", program, hosts(node.start())], timeout=PATIENCE, check=True)


def poll_events(connect, pause):
    """Return the IDs that a poller sees while a slow writer and a fast one commit."""
    def insert_fast():
        with closing(connect()) as fast, fast:
            fast.execute("INSERT INTO event(who) VALUES ('fast')")

    def poll():
        seen.extend(id for id, in poller.execute("SELECT id FROM event WHERE id > ? ORDER BY id", [max(seen, default=0)]))

    seen = []
    with closing(connect()) as slow, closing(connect()) as poller, ThreadPoolExecutor(1) as pool:
        slow.execute("CREATE TABLE event(id INTEGER PRIMARY KEY AUTOINCREMENT, who)")
        slow.execute("INSERT INTO event(who) VALUES ('slow')")
        inserted = pool.submit(insert_fast)
        pause(poll)
        slow.commit()
        inserted.result()
        poll()
    return seen


def work_off_jobs(connect, pause):
    """Return the jobs that two workers perform."""
    def work():
        with closing(connect()) as db:
            db.execute("BEGIN IMMEDIATE")
            job, = db.execute("SELECT min(id) FROM job WHERE NOT done").fetchone()
            performed.append(job)
            pause(lambda: None)
            db.execute("UPDATE job SET done = 1 WHERE id = ?", [job])
            db.commit()

    performed = []
    with closing(connect()) as db, ThreadPoolExecutor(2) as pool:
        db.executescript("CREATE TABLE job(id, done); INSERT INTO job VALUES (1, 0), (2, 0)")
        for worker in [pool.submit(work) for _ in range(2)]:
            worker.exception()
    return performed


@pytest.mark.parametrize("program", [poll_events, work_off_jobs])
def test_program_that_pauses_has_the_results_of_a_file(node, tmp_path, program):
    stalled = threading.Event()

    def pause(meanwhile):
        for _ in range(20):
            started = time.monotonic()
            meanwhile()
            lease(node)
            time.sleep(0.1)
            if time.monotonic() - started > 0.8:
                stalled.set()

    node.start()
    with ThreadPoolExecutor(1) as pool:
        on_file = pool.submit(program, lambda: sqlite3.connect(tmp_path / "file.db", timeout=PATIENCE), pause)
        on_cluster = program(lambda: rqlited.connect(hosts(node)), pause)
    assert on_file.result() == [1, 2]
    assert on_cluster == on_file.result() or stalled.is_set()
