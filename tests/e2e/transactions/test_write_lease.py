"""BEGIN IMMEDIATE transactions take turns by the leader's write lease.

A loaded machine can make any client look idle. Tests that need the lease held run an endless query in the holder.
The exact timing is covered by tests/unit/fsm/transaction/test_lease.c.
"""
import contextlib
import json
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import CALM, wait_until
from test_transactions import COUNT, FOR_EVER, TABLE, Tx, begin, figures

PATIENT = ["-tx-busy-timeout", "5m", "-tx-lease-timeout", "5m"]


def lease(node):
    return node.get("/status").json["store"]["write_lease"]


def wait_lease(node, **expected):
    wait_until(lambda: expected.items() <= lease(node).items(), "a write lease with %s" % expected)


def immediate(node, *statements):
    tx = Tx(node)
    tx.run("BEGIN IMMEDIATE", *statements)
    return tx


@contextlib.contextmanager
def pending(node, *statements):
    """Sends the first request of a transaction, and resets the connection on exit."""
    with contextlib.closing(node.connect()) as connection:
        connection.request("POST", "/db/request?tx", json.dumps(statements))
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        yield


@contextlib.contextmanager
def held(node):
    begun = figures(node)["begun"]
    with pending(node, "BEGIN IMMEDIATE", FOR_EVER):
        wait_until(lambda: figures(node)["begun"] > begun, "the holder to begin")
        yield


@pytest.fixture
def db(node):
    node.start(*PATIENT).execute(TABLE, "INSERT INTO t VALUES(1, 0)")
    return node


@pytest.fixture
def pool():
    executor = ThreadPoolExecutor(16)
    yield executor
    executor.shutdown(wait=False)


def test_job_queue_workers_on_all_nodes_do_not_conflict(cluster, pool):
    cluster.start(3, *CALM, *PATIENT)
    leader = cluster.leader()
    leader.write(TABLE, COUNT % 160 + "INSERT INTO t SELECT i, 0 FROM n", "CREATE TABLE hot AS SELECT 0 AS n")

    def work(node):
        jobs = []
        while len(jobs) < 20:
            tx = immediate(node)
            [[job, n]] = tx.rows("SELECT id, n FROM t, hot WHERE v = 0 ORDER BY id LIMIT 1")
            tx.run(["UPDATE t SET v = v + 1 WHERE id = ?", job], ["UPDATE hot SET n = ?", n + 1])
            if tx.send("COMMIT").status == 200:
                jobs.append(job)
                node.execute("UPDATE hot SET n = n + 1")
        return jobs

    taken = [job for jobs in pool.map(work, [cluster[i % 3] for i in range(8)]) for job in jobs]
    assert sorted(taken) == list(range(1, 161)) and leader.one("SELECT n FROM hot") == 320
    assert figures(leader)["conflicts"] <= lease(leader)["expiries"] < 80


def test_only_a_writable_immediate_or_exclusive_transaction_takes_the_lease(db):
    for statements, path, takes in [
            (["BEGIN IMMEDIATE"], "request", 1), (["; begin /* x */ exclusive transaction;", "DELETE FROM t"], "execute", 1),
            (["BEGIN"], "request", 0), (["BEGIN DEFERRED -- IMMEDIATE"], "request", 0), (["BEGIN IMMEDIATE"], "query", 0)]:
        tx = Tx(db)
        tx.run(*statements, path=path)
        assert lease(db)["held"] == takes, statements
        tx.run("ROLLBACK")
        assert lease(db)["held"] == 0


def test_every_end_of_a_transaction_releases_the_lease(db):
    for statements in (["COMMIT"], ["UPDATE t SET v = 1", "COMMIT"], ["INSERT INTO t VALUES(1, 1)", "COMMIT"],
                       ["INSERT OR ROLLBACK INTO t VALUES(1, 1)"]):
        immediate(db).send(*statements)
        assert lease(db)["held"] == 0, statements


def test_an_idle_holder_continues_as_an_optimistic_transaction(db):
    stale = immediate(db, "SELECT v FROM t WHERE id = 1")
    unaffected = immediate(db, "INSERT INTO t VALUES(2, 0)")
    db.execute("UPDATE t SET v = 5")
    stale.refused(409, "transaction conflict", "UPDATE t SET v = 1", "COMMIT")
    unaffected.commit()
    assert db.query("SELECT v FROM t") == [[5], [0]]
    expiries = lease(db)["expiries"]
    assert expiries >= 2 and "rqlite_transactions_lease_expiries_total %d\n" % expiries in db.get("/metrics").text


def test_reads_pass_and_writes_go_before_the_next_holder(db, pool):
    with held(db):
        waiter = pool.submit(Tx(db).run, "BEGIN IMMEDIATE", "SELECT v FROM t")
        wait_lease(db, waiting=1)
        write = pool.submit(db.execute, "UPDATE t SET v = 7")
        wait_lease(db, deferred_writes=1)
        for level in "none", "weak", "linearizable", "strong":
            assert db.one("SELECT v FROM t", params="?level=" + level) == 0
        begin(db, "SELECT v FROM t").commit()
        with pending(db, "BEGIN IMMEDIATE"):
            wait_lease(db, waiting=2)
        wait_lease(db, waiting=1, waits=2)
    assert write.result()[0]["rows_affected"] == 1 and waiter.result()[1]["values"] == [[7]]


def test_an_active_holder_does_not_starve_plain_writes(node):
    node.start("-tx-lease-timeout", "50ms")
    with held(node):
        node.execute(TABLE)
        assert lease(node)["expiries"] == 1


def test_the_busy_error_is_forwarded_and_waiters_follow_a_new_leader(cluster, pool):
    cluster.start(3, *CALM, "-tx-busy-timeout", "20ms", "-tx-lease-timeout", "5m")
    leader, follower = cluster.leader(), cluster.follower()
    leader.write(TABLE)
    assert Tx(leader).send("BEGIN IMMEDIATE", params="&busy_timeout=soon").status == 400
    with held(leader):
        for node in leader, follower:
            for params in "", "&busy_timeout=0", "&busy_timeout=30ms":
                answer = Tx(node).send("BEGIN IMMEDIATE", "INSERT INTO t(v) VALUES(1)", params=params)
                assert answer.status == 503 and answer.text.startswith("database is locked"), answer
                assert answer.headers["Rqlite-Error"] == "LOCKED" and answer.headers["Retry-After"]
        assert lease(leader)["timeouts"] == 6 and figures(leader)["open"] == 1

        tx = Tx(follower)
        waiter = pool.submit(tx.run, "BEGIN IMMEDIATE", params="&busy_timeout=5m")
        write = pool.submit(leader.execute, "INSERT INTO t(v) VALUES(2)")
        wait_lease(leader, waiting=1, deferred_writes=1)
        assert leader.post("/leader?wait").status == 200
        waiter.result()
        write.result()
    tx.commit("INSERT INTO t(v) VALUES(3)")
    assert follower.query("SELECT v FROM t") == [[2], [3]]


@pytest.mark.soak
def test_a_forwarded_request_outlasts_the_default_timeout_of_30_seconds(cluster):
    cluster.start(2, *CALM)
    with held(cluster.leader()):
        Tx(cluster.follower()).refused(503, "database is locked", "BEGIN IMMEDIATE", params="&busy_timeout=32s")
