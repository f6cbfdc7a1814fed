"""What holders of the write lease and of row locks, and their waiters, may cost others."""
from concurrent.futures import ThreadPoolExecutor

import pytest

import hrana
from conftest import wait_until
from json_connection import Connection
from test_row_locks import PATIENT, add, begin, locks, read, wait_waiters
from test_transactions import FOR_EVER
from test_write_lease import lease

SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 0), (2, 0)"
KINDS = pytest.mark.parametrize(("opening", "counts"), [("BEGIN IMMEDIATE", lease), ("BEGIN LOCKING", locks)], ids=["lease", "locks"])


@pytest.fixture
def pool():
    executor = ThreadPoolExecutor(16)
    yield executor
    executor.shutdown(wait=False)


def activity(node, **expected):
    return wait_until(lambda: [item for item in node.get("/db/activity").json["activity"] if expected.items() <= item.items()], str(expected))[0]


@KINDS
def test_a_holder_is_not_idle_while_its_request_waits_for_a_reader(node, clock, pool, opening, counts):
    node.start("-db-max-ro-conns", "1", "-tx-lease-idle-timeout", "7s", "-tx-lease-timeout", "5m", "-tx-busy-timeout", "8s")
    holder, waiter, busy = Connection(node), Connection(node), Connection(node)
    holder.run(SCHEMA)
    holder.run(opening, add(1))
    waiting = pool.submit(waiter.error, opening, add(1))
    wait_until(lambda: counts(node)["waiting"] == 1, "the waiter")
    pool.submit(busy.send, FOR_EVER)
    endless = activity(node, sql=FOR_EVER, state="running")
    queued = pool.submit(holder.run, read(1))
    activity(node, waiting_for="reader")
    clock.advance(8)
    wait_until(lambda: counts(node)["waiting"] == 0, "the end of the wait")
    node.ask("DELETE", "/db/activity/" + endless["id"])
    assert queued.result() == [[1]] and waiting.result().startswith("database is locked")
    holder.run("COMMIT")
    assert counts(node)["expiries"] == 0


def test_waiters_without_results_take_no_slot(node, pool):
    Connection(node.start("-tx-max-open", "2", *PATIENT)).run(SCHEMA)
    holder = begin(node, add(1))
    waiting = [pool.submit(begin, node, add(1), "COMMIT") for _ in range(8)]
    wait_waiters(node, 8)
    assert Connection(node).run("BEGIN", read(2)) == [[0]]
    holder.run("COMMIT")
    for each in waiting:
        each.result()
    assert node.one(read(1)) == 9


@KINDS
def test_a_libsql_holder_may_pause_for_five_seconds(node, clock, opening, counts):
    Connection(node.start("-tx-lease-timeout", "1m")).run(SCHEMA)
    holder, waiter = hrana.Stream(node), Connection(node)
    assert holder(opening, add(1)) == ["ok", "ok"]
    assert waiter.error("PRAGMA busy_timeout = 600", opening, add(1)).startswith("database is locked")
    assert holder(add(1), "COMMIT", opening, add(1)) == ["ok"] * 4
    clock.advance(5)
    Connection(node).run(opening, add(1))
    assert counts(node)["expiries"] == 1 and node.one(read(1)) == 2
