"""What a plain BEGIN guarantees beside other writers. Row locks would break each of these, so they need BEGIN LOCKING."""
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import wait_until
from json_connection import Connection
from test_transactions import COUNT
from test_write_lease import PATIENT, lease, wait_lease

COSTLY = COUNT % 300000 + "SELECT count(*) FROM n, account WHERE id = 1"


@pytest.fixture
def db(node):
    node.start(*PATIENT, "-tx-lease-idle-timeout", "5m")
    node.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, n)", "INSERT INTO account VALUES(1, 0), (2, 0), (3, 0)",
                 "CREATE TABLE event(id INTEGER PRIMARY KEY AUTOINCREMENT, v)", "CREATE TABLE other(v)")
    return node


@pytest.fixture
def pool():
    executor = ThreadPoolExecutor(17)
    yield executor
    executor.shutdown(wait=False)


def begin(node, *statements):
    connection = Connection(node)
    connection.run("BEGIN", *statements)
    return connection


def test_transfers_in_any_order_never_fail(db, pool):
    def transfer(seed):
        for i in range(5):
            source, target = random.Random(10 * seed + i).sample([1, 2, 3], 2)
            connection = begin(db, f"UPDATE account SET n = n - 1 WHERE id = {source} RETURNING n")
            connection.run(f"UPDATE account SET n = n + 1 WHERE id = {target} RETURNING n")
            connection.run("COMMIT")

    list(pool.map(transfer, range(6)))
    assert db.one("SELECT sum(n) FROM account") == 0


def test_a_consumer_that_polls_by_id_sees_every_row(db, pool):
    def produce(seed):
        for _ in range(5):
            connection = begin(db, "INSERT INTO event(v) VALUES(0)")
            for _ in range(seed):
                connection.run("SELECT count(*) FROM other")
            connection.run("COMMIT")

    def poll():
        done = all(producer.done() for producer in producers)
        seen.extend(row[0] for row in db.query("SELECT id FROM event WHERE id > ? ORDER BY id", max(seen, default=0)))
        return done

    seen, producers = [], [pool.submit(produce, seed) for seed in range(6)]
    wait_until(poll, "the producers", pause=0.001)
    assert [producer.result() for producer in producers] == [None] * 6 and len(seen) == 30


def test_a_plain_write_waits_for_only_one_of_many_writers_of_its_row(db, pool):
    update, may_commit = "UPDATE account SET n = n + 1 WHERE id = 1", threading.Event()

    def write():
        connection = begin(db, update)
        may_commit.wait()
        connection.run("COMMIT")

    first = begin(db, update)
    writers = [pool.submit(write) for _ in range(15)]
    wait_lease(db, waiting=15)
    plain = pool.submit(db.execute, update)
    wait_lease(db, deferred_writes=1)
    first.run("COMMIT")
    plain.result()
    assert db.one("SELECT n FROM account WHERE id = 1") == 2
    may_commit.set()
    assert [writer.result() for writer in writers] == [None] * 15 and db.one("SELECT n FROM account WHERE id = 1") == 17


def test_a_writer_with_a_long_statement_commits_beside_plain_writes(db, pool):
    connection = begin(db, "UPDATE account SET n = n + 1 WHERE id = 1 RETURNING n")
    plain = pool.submit(db.execute, "UPDATE account SET n = n * 10 WHERE id = 1")
    wait_lease(db, deferred_writes=1)
    connection.run(COSTLY)
    connection.run("COMMIT")
    plain.result()
    assert db.one("SELECT n FROM account WHERE id = 1") == 10


def test_a_reader_delays_no_one_although_others_update_after_the_same_query(db):
    query = "SELECT n FROM account WHERE id = 1"

    def increment():
        connection = begin(db, query)
        connection.run("UPDATE account SET n = n + 1 WHERE id = 1")
        connection.run("COMMIT")

    for _ in range(10):
        increment()
    report = begin(db, query)
    increment()
    assert begin(db).run(query) == [[11]] and report.run(query) == [[10]]
    report.run("COMMIT")
    assert lease(db)["waits"] == 0


def test_a_large_result_is_read_after_others_have_changed_an_earlier_one(db):
    reader = begin(db, "SELECT n FROM account")
    begin(db, "UPDATE account SET n = 1").run("COMMIT")
    assert reader.run(COUNT % 1000 + "SELECT n, zeroblob(100) FROM n, account")[-1][0] == 0
    reader.run("COMMIT")


def test_a_query_is_not_repeated_for_each_insert_beside_other_transactions(node):
    """A new snapshot would need the query to run again, so the snapshot must stay."""
    node.start().execute("CREATE TABLE account(id INTEGER PRIMARY KEY)", "INSERT INTO account VALUES(1)", "CREATE TABLE other(v)")
    connection = begin(node, COSTLY)
    for i in range(30):
        begin(node, "INSERT INTO other VALUES(0)").run("COMMIT")
        connection.run(f"INSERT INTO account VALUES({i + 2})")
    assert connection.run("SELECT count(*) FROM other") == [[0]]
