"""interrupt() and Ctrl-C in the Python client."""
import asyncio
import signal
import sys
import threading
from contextlib import closing

import pytest
import rqlited
import rqlited.aio
from activity import CANCELLED, ENDLESS, ENDLESS_WRITE, SQLITE_INTERRUPT, background, cancel, listed, wait_listed
from conftest import wait_until
from driver_fixtures import hosts


@pytest.fixture(autouse=True)
def table(node):
    node.start().execute("CREATE TABLE t(a)")


@pytest.fixture
def db(node):
    with closing(rqlited.connect(hosts(node))) as db:
        yield db


def interrupt(node, db, sql):
    sent = background(lambda: wait_listed(node, sql) and db.interrupt())
    with pytest.raises(rqlited.OperationalError, match=CANCELLED):
        db.execute(sql).fetchall()
    sent()


def test_interrupt_hits_only_the_running_statement(node, db):
    db.execute("INSERT INTO t VALUES(1)")
    db.interrupt()
    interrupt(node, db, ENDLESS)
    db.commit()
    db.execute("INSERT INTO t VALUES(2)")
    interrupt(node, db, ENDLESS_WRITE)
    db.rollback()
    db.autocommit = True
    interrupt(node, db, ENDLESS_WRITE)
    db.execute("INSERT INTO t VALUES(3)")
    assert node.query("SELECT a FROM t") == [[1], [3]]


def test_ctrl_c_stops_an_autocommit_write(node, db, request):
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, previous))
    db.autocommit = True
    background(lambda: wait_listed(node) and signal.pthread_kill(threading.main_thread().ident, signal.SIGINT))
    with pytest.raises(KeyboardInterrupt):
        db.execute(ENDLESS_WRITE)
    wait_until(lambda: not listed(node), "the write to stop")
    assert db.execute("SELECT a FROM t").fetchall() == []


@pytest.mark.parametrize("repeatedly", [False, True])
def test_cancelled_task_stops_its_write(node, repeatedly):
    async def main():
        async with rqlited.aio.connect(hosts(node), autocommit=True) as db:
            task = asyncio.ensure_future(db.execute(ENDLESS_WRITE))
            await asyncio.to_thread(wait_listed, node)
            while task.cancel() and repeatedly:  # as AnyIO does
                await asyncio.sleep(0)
            with pytest.raises(asyncio.CancelledError):
                await task
            await asyncio.to_thread(wait_until, lambda: not listed(node), "the write to stop")
            await db.execute("INSERT INTO t VALUES('next')")
    asyncio.run(main())
    assert node.query("SELECT a FROM t") == [["next"]]


def test_exception_from_a_signal_handler_stops_an_autocommit_write(node, request):
    previous = signal.signal(signal.SIGUSR1, lambda *_: sys.exit())
    request.addfinalizer(lambda: signal.signal(signal.SIGUSR1, previous))
    with closing(rqlited.connect(hosts(node), autocommit=True)) as db:
        background(lambda: wait_listed(node) and signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1))
        with pytest.raises(SystemExit):
            db.execute(ENDLESS_WRITE)
    wait_until(lambda: not listed(node), "the write to stop")
    assert node.query("SELECT a FROM t") == []


def test_cancelled_transaction_is_not_retried(node, db):
    attempts = []

    def work(*_):
        attempts.append(db.execute("INSERT INTO t VALUES(1)").rowcount)  # which sends the write
        cancel(node, wait_listed(node, "INSERT", "idle"))
        db.execute("INSERT INTO t VALUES(2)")
        db.commit()
    with pytest.raises(rqlited.OperationalError, match="transaction cancelled"):
        db.transact(work)
    assert (len(attempts), node.query("SELECT a FROM t")) == (1, [])


def test_interrupt_between_requests_stops_a_script(node):
    with closing(rqlited.connect(hosts(node))) as db:
        db.set_trace_callback(lambda _: db.interrupt())
        with pytest.raises(rqlited.OperationalError, match=CANCELLED):
            db.executescript("SELECT 1; INSERT INTO t VALUES(1)")
    assert node.query("SELECT a FROM t") == []


def test_asyncio_interrupt_spares_another_connection(node):
    async def main():
        async with rqlited.aio.connect(hosts(node)) as a, rqlited.aio.connect(hosts(node)) as b:
            tasks = [asyncio.ensure_future(db.execute(ENDLESS)) for db in (a, b)]
            for db, task, running in zip((a, b), tasks, (2, 1), strict=True):
                await asyncio.to_thread(wait_until, lambda n=running: sum("cancelled" not in i for i in listed(node)) == n, "the reads")
                await db.interrupt()
                with pytest.raises(rqlited.OperationalError) as caught:
                    await task
                assert caught.value.sqlite_errorcode == SQLITE_INTERRUPT
    asyncio.run(main())


@pytest.mark.parametrize("sql, rows", [("SELECT f(a) FROM t", [(1,), (2,)]), ("UPDATE t SET a = f(a)", [])])
def test_interrupt_during_an_application_function_stops_the_statement(node, sql, rows):
    calls = []
    with closing(rqlited.connect(hosts(node))) as db:
        db.create_function("f", 1, lambda a: calls.append(a) or db.interrupt())
        db.execute("INSERT INTO t VALUES(1), (2)")
        with pytest.raises(rqlited.OperationalError, match=CANCELLED):
            db.execute(sql).fetchall()
        assert (calls, db.in_transaction, db.execute("SELECT a FROM t").fetchall()) == ([1], bool(rows), rows)


def test_schema_queries_stay_out_of_the_statistics(node):
    with closing(rqlited.connect(hosts(node), isolation_level=None)) as db:
        db.executescript("/* nostats */ SELECT 1;\n/* nostats */ DELETE FROM t")
        db.create_function("f", 1, abs)
        db.executemany("INSERT INTO t VALUES(?)", [(1,)] * 1002)
    assert {s["sql"] for s in node.get("/db/statements").json["statements"]} == {"CREATE TABLE t(a)", "INSERT INTO t VALUES(?)"}
