"""The Python client when nodes die and responses are lost."""
import asyncio
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import rqlited
from conftest import PATIENCE
from driver_fixtures import hosts, kill_leaders, lossy  # noqa: F401

INSERT = "INSERT INTO t VALUES (?)"


def test_leader_kills_neither_lose_nor_double_writes(brisk, cluster):
    url = f"{hosts(*cluster.start().nodes)}?retry_timeout={PATIENCE}&level=linearizable&autocommit=true"
    db = rqlited.connect(url)
    db.execute("CREATE TABLE t(v)")
    changes, stop, counter, acknowledged = db.changes(), threading.Event(), itertools.count(), []

    def write(interactive):
        db = rqlited.connect(url)
        while not stop.is_set():
            row = (next(counter),)
            db.transact(lambda db, row=row: db.execute(INSERT, row)) if interactive else db.execute(INSERT, row)
            acknowledged.append(row)

    async def write_async():
        async with rqlited.aio.connect(url) as db:
            while not stop.is_set():
                await db.execute(INSERT, row := (next(counter),))
                acknowledged.append(row)

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write, i > 0) for i in range(3)] + [pool.submit(asyncio.run, write_async())]
        try:
            kill_leaders(cluster, lambda: not any(w.done() for w in writers))
        finally:
            stop.set()
            for writer in writers:
                writer.result()
    assert db.execute("SELECT v FROM t ORDER BY v").fetchall() == sorted(acknowledged)
    db.execute(INSERT, [None])
    assert sorted((v,) for v in iter(lambda: next(changes).after["v"], None)) == sorted(acknowledged)


def test_lost_responses_apply_writes_once(lossy, node):
    with rqlited.connect(lossy) as db:
        db.execute("CREATE TABLE t(v)").execute(INSERT, [1]).execute(INSERT, [2])
    with pytest.raises(rqlited.OutcomeUnknown):
        rqlited.connect(lossy, retry_timeout=0, autocommit=True).execute(INSERT, [3])
    assert node.query("SELECT v FROM t") == [[1], [2], [3]]


def test_change_stream_resumes_inside_a_large_write(lossy, node):
    node.execute("CREATE TABLE t(v)")
    db = rqlited.connect(lossy)
    with db.changes() as changes:
        for _ in range(2):
            node.execute(*[[INSERT, "x" * 2000]] * 300)
        assert [next(changes).new_row_id for _ in range(600)] == list(range(1, 601))


def test_interrupted_snapshot_is_an_error(lossy, node):
    node.execute("CREATE TABLE t(v)", *[[INSERT, "x" * 2000]] * 300)
    with pytest.raises(rqlited.OperationalError, match="snapshot"):
        list(rqlited.connect(lossy).changes(snapshot=True))


def test_lost_transaction_commits_nothing(node):
    db = rqlited.connect(hosts(node.start()))
    db.execute("PRAGMA foreign_keys = ON").execute("CREATE TABLE t(v)").execute(INSERT, [1])
    node.kill().start()
    for call in (lambda: db.execute(INSERT, [2]), lambda: db.execute(INSERT, [3]), db.commit):
        with pytest.raises(rqlited.TransactionConflict):
            call()
    assert db.execute("SELECT * FROM t").fetchall() == []
    assert db.execute("PRAGMA foreign_keys").fetchall() == [(1,)]


def test_only_level_none_reads_without_a_quorum(cluster):
    cluster.start(2)[1].kill()
    db = rqlited.connect(hosts(*cluster.nodes), level="none", retry_timeout=0)
    assert db.execute("SELECT 1").fetchall() == [(1,)]
    db.level = "linearizable"
    with pytest.raises(rqlited.Unavailable):
        db.execute("SELECT 1")
