"""Three writers that pause for 2 s between a read and a write: pausing_writers.py MODE URL

Prints the outcome of each transaction, and "stalled" if the process itself was suspended.
"""
import sys
import time

block = time.sleep  # does not yield to an event loop, like hashing a password
MODE, URL = sys.argv[1:]
if MODE == "gevent":
    import gevent.monkey
    gevent.monkey.patch_all()
elif MODE == "eventlet":
    import eventlet
    eventlet.monkey_patch()

import asyncio  # noqa: E402
import os  # noqa: E402
import threading  # noqa: E402

import rqlited  # noqa: E402

OPTIONS = {"isolation_level": "IMMEDIATE", "autocommit": False, "timeout": 60}


def report(word):
    os.write(1, f"{word}\n".encode())


def pause():
    for _ in range(20):
        started = time.monotonic()
        block(0.1)
        if time.monotonic() - started > 0.8:
            report("stalled")


def write(db):
    try:
        with db:
            n, = db.execute("SELECT n FROM stock").fetchone()
            pause()
            db.execute("UPDATE stock SET n = ?", [n + 1])
        report("committed")
    except rqlited.TransactionConflict:
        report("conflict")
    db.close()


async def write_async():
    try:
        async with rqlited.aio.connect(URL, **OPTIONS) as db:
            n, = await (await db.execute("SELECT n FROM stock")).fetchone()
            pause()
            await db.execute("UPDATE stock SET n = ?", [n + 1])
        report("committed")
    except rqlited.TransactionConflict:
        report("conflict")


async def gather():
    await asyncio.gather(*(write_async() for _ in range(3)))


def fork():
    """The children inherit a connection, and the parent's timer is sending for it."""
    db = rqlited.connect(URL, **OPTIONS)
    db.execute("SELECT n FROM stock").fetchall()
    block(0.6)
    children = []
    for _ in range(3):
        if not (pid := os.fork()):
            db.rollback()
            return write(db)
        children.append(pid)
    db.close()
    assert [os.waitpid(pid, 0)[1] for pid in children] == [0] * 3


if MODE == "asyncio":
    asyncio.run(gather())
elif MODE == "fork":
    fork()
else:
    threads = [threading.Thread(target=write, args=[rqlited.connect(URL, **OPTIONS)]) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
