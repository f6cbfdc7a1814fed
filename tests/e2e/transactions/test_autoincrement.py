"""AUTOINCREMENT gives unused IDs that rise in commit order [transactions#rowids-time-and-randomness]."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import wait_until
from json_connection import Connection
from test_transactions import begin
from test_write_lease import PATIENT, lease, wait_lease

INSERT = "INSERT INTO job(v) VALUES(0) RETURNING id"


@pytest.fixture
def db(node):
    node.start(*PATIENT, "-tx-lease-idle-timeout", "5m")
    node.execute("CREATE TABLE cfg(a)", "CREATE TABLE plain(a)", "CREATE TABLE job(id INTEGER PRIMARY KEY AUTOINCREMENT, v)")
    return node


@pytest.fixture
def pool():
    executor = ThreadPoolExecutor(4)
    yield executor
    executor.shutdown(wait=False)


def reader(db, first="BEGIN", options=""):
    connection = Connection(db, options)
    connection.run(first, "SELECT * FROM cfg")
    return connection


def test_a_plain_write_waits_and_gets_the_next_id(db, pool):
    a = reader(db)
    assert a.run(INSERT) == [[1]]
    other = pool.submit(db.execute, "INSERT INTO job(v) VALUES('B')", "DELETE FROM job WHERE v = 'B'")
    wait_lease(db, deferred_writes=1)
    a.run("COMMIT")
    assert other.result()[0]["last_insert_id"] == 2


@pytest.mark.parametrize("insert", [INSERT, 'WITH n(v) AS (VALUES(0)) REPLACE INTO main."JOB"(v) SELECT v FROM n RETURNING id',
                                    "SELECT 1; " + INSERT])
def test_transactions_take_turns_without_a_conflict(db, pool, insert):
    a, b = reader(db), reader(db)
    assert a.run(insert) == [[1]]
    waiting = pool.submit(b.run, insert)
    wait_lease(db, waiting=1)
    a.run("COMMIT")
    assert waiting.result() == [[2]]
    b.run("COMMIT")
    assert db.query("SELECT id FROM job") == [[1], [2]]


def test_the_request_that_opens_a_transaction_waits_too(db, pool):
    a, b = reader(db), Connection(db)
    a.run(INSERT)
    waiting = pool.submit(b.run, "BEGIN", "SELECT * FROM cfg", INSERT)
    wait_lease(db, waiting=1)
    a.run("COMMIT")
    assert waiting.result() == [[2]]
    b.run("COMMIT")


def test_an_id_is_above_the_committed_counter(db):
    a = reader(db)
    db.execute("INSERT INTO job VALUES(5000000, 0)", "DELETE FROM job")
    assert a.run(INSERT) == [[5000001]]
    a.run("COMMIT")
    assert db.query("SELECT id, seq FROM job, sqlite_sequence") == [[5000001, 5000001]]


def test_without_the_lease_commit_conflicts_once_the_counter_has_reached_the_id(db):
    holder = begin(db, INSERT)
    a = reader(db)
    a.run("PRAGMA busy_timeout=1")
    assert a.run(INSERT) == [[2]] and a.run(INSERT) == [[3]]
    assert lease(db)["timeouts"] == 1
    holder.commit("INSERT INTO job VALUES(2, 0)", "DELETE FROM job")
    assert a.error("COMMIT").startswith("transaction conflict")


def test_a_rollback_during_the_wait_frees_the_lease(db, pool):
    holder, late = begin(db, INSERT), begin(db, "SELECT * FROM cfg")
    waiting = pool.submit(db.post, "/db/request?tx=" + late.name, [INSERT])
    wait_lease(db, waiting=1)
    late.run("ROLLBACK")
    holder.commit()
    assert waiting.result().text.startswith("transaction lost")
    wait_until(lambda: not lease(db)["held"], "the lease to be free")


@pytest.mark.quick
@pytest.mark.parametrize("first, options, table", [("BEGIN CONCURRENT", "", "job"), ("BEGIN", "concurrent", "job"), ("BEGIN", "", "plain")])
def test_concurrent_transactions_and_other_tables_do_not_wait(db, first, options, table):
    a, b = reader(db, first, options), reader(db, first, options)
    assert [c.run(f"INSERT INTO {table} DEFAULT VALUES RETURNING rowid") for c in (a, b)] == [[[1]], [[2]]]
    b.run("COMMIT")
    a.run("COMMIT")
    assert lease(db)["grants"] == 0


JOB = "CREATE TABLE job(id INTEGER PRIMARY KEY AUTOINCREMENT, v)"
RESETS = [["DELETE FROM job", "DELETE FROM sqlite_sequence WHERE name = 'job'"], ["DELETE FROM job", "DELETE FROM sqlite_sequence"],
          ["DELETE FROM job; UPDATE sqlite_sequence SET seq = 0"], ["DELETE FROM job", "INSERT INTO plain VALUES(0)"], ["DROP TABLE job", JOB],
          [JOB.replace("job", "n"), "DROP TABLE job", "ALTER TABLE n RENAME TO job"]]


def test_a_transaction_that_resets_the_counter_starts_at_1(db):
    db.execute("CREATE TRIGGER reset AFTER INSERT ON plain BEGIN DELETE FROM sqlite_sequence; END")
    for first, last in ("BEGIN", "COMMIT"), ("SAVEPOINT s", "RELEASE s"):
        for reset in RESETS:
            db.execute("INSERT INTO job VALUES(50, 0)")
            a = reader(db, first)
            for sql in reset:
                a.run(sql)
            assert a.run(INSERT) + a.run(INSERT) == [[1], [2]], reset
            a.run(last)
            assert db.query("SELECT id, seq FROM job, sqlite_sequence") == [[1, 2], [2, 2]], reset


def test_the_ids_of_others_count_unless_the_transaction_has_restarted_that_table(db):
    db.execute(JOB.replace("job", "other"), "INSERT INTO other VALUES(7, 0)")
    a = reader(db)
    db.execute("INSERT INTO job VALUES(50, 0)", "DELETE FROM job", "INSERT INTO plain(rowid) VALUES(9)")
    a.run("UPDATE sqlite_sequence SET seq = 20 WHERE name = 'other'", JOB.replace("job", "IF NOT EXISTS job"))
    assert a.run(INSERT) == [[51]]
    assert a.run("DROP TABLE plain", "CREATE TABLE plain(a)", "INSERT INTO plain VALUES(0) RETURNING rowid") == [[1]]
    a.run("COMMIT")
