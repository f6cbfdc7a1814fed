"""writer.py KIND URL RETRY_SECONDS

Each writer inserts (its name, 0), (its name, 1), ... until standard input ends, and then prints its name and the
number of acknowledged rows. Any error ends the process.
"""
import asyncio
import itertools
import os
import sys
import threading
import time
import traceback

INSERT = "INSERT INTO t VALUES (?, ?)"
LARGE = "x" * 2_000_000
kind, url, patience = sys.argv[1:]
stopped = threading.Event()


def rows(name):
    for n in itertools.count():
        if stopped.is_set():
            os.write(1, f"{name} {n}\n".encode())
            return
        yield name, n


def driver_writers():
    import rqlited

    def autocommit():
        db = rqlited.connect(url, autocommit=True, retry_timeout=patience)
        assert db.execute("SELECT ?", [LARGE]).fetchall() == [(LARGE,)]
        for row in rows("python"):
            db.execute(INSERT, row)

    def transactions():
        db = rqlited.connect(url, retry_timeout=patience)
        for row in rows("python-transaction"):
            db.transact(lambda db, row=row: db.execute(INSERT, row))

    async def asynchronous():
        async with rqlited.aio.connect(url, autocommit=True, retry_timeout=patience) as db:
            assert await (await db.execute("SELECT ?", [LARGE])).fetchall() == [(LARGE,)]
            for row in rows("python-asyncio"):
                await db.execute(INSERT, row)

    return [autocommit, transactions, lambda: asyncio.run(asynchronous())]


def django_writers():
    """Requests with 30 ms of work, each on a new connection. Django retries nothing."""
    from django.conf import settings
    from django.db import connection, transaction

    def write(name):
        for row in rows(name):
            with transaction.atomic(), connection.cursor() as cursor:
                cursor.execute("INSERT INTO t VALUES (%s, %s)", row)
                time.sleep(0.03)
            connection.close()

    settings.configure(DATABASES={"default": {"ENGINE": "rqlited.django", "NAME": f"rqlited://{url}"}})
    return [lambda: write("django-1"), lambda: write("django-2")]


def sqlite_writers():
    """For rqlite-run. The URL is the file's name."""
    import sqlite3

    def write(name):
        db = sqlite3.connect(url, isolation_level=None, timeout=float(patience))
        for row in rows(name):
            db.execute(INSERT, row)

    return [lambda: write("run-1"), lambda: write("run-2")]


def stub_writers():
    import grpc
    from stock_stubs import OPTIONS, Client

    def write(number, host):
        """Stays with one node, and keeps grpcio's transparent retries on."""
        backoff = [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 100)]
        client = Client(None, grpc.insecure_channel(host, OPTIONS + backoff), timeout=None)
        for name, n in rows(f"stubs-{number}"):
            while True:
                try:
                    assert client.execute(f"INSERT INTO t VALUES ('{name}', {n})", idempotency_key=f"{name}-{n}").codes == [0]
                    break
                except grpc.RpcError:
                    time.sleep(0.01)

    return [lambda pair=pair: write(*pair) for pair in enumerate(url.partition("?")[0].split(",") * 2)]


def fail(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = fail
KINDS = {"driver": driver_writers, "django": django_writers, "sqlite": sqlite_writers, "stubs": stub_writers}
threads = [threading.Thread(target=writer) for writer in KINDS[kind]()]
for thread in threads:
    thread.start()
sys.stdin.read()
stopped.set()
for thread in threads:
    thread.join()
