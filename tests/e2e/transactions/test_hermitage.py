"""The anomalies of the Hermitage suite cannot occur at SERIALIZABLE, whichever kinds of transaction meet. READ COMMITTED acts as in PostgreSQL.

Each step runs once the previous one has ended or waits. The oracle is plain SQLite: the committed transactions must have got the
results of some serial order, which also gives the stored rows. Any other must have read a state that some such order passes through.
"""
import itertools
import sqlite3
from concurrent.futures import ThreadPoolExecutor

import pytest

from conftest import wait_until
from json_connection import Connection

SETUP = "DROP TABLE IF EXISTS t; CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 10), (2, 20)"
SQL = {"r": "SELECT v FROM t WHERE id = {}", "w": "UPDATE t SET v = {1} WHERE id = {0}", "all": "SELECT * FROM t",
       "multiples": "SELECT * FROM t WHERE v % {} = 0", "insert": "INSERT INTO t VALUES({}, {})",
       "raise": "UPDATE t SET v = v + 10 RETURNING id", "delete": "DELETE FROM t WHERE v = {} RETURNING id",
       "commit": "COMMIT", "abort": "ROLLBACK"}
# A step is the number of its transaction, a key of SQL, and arguments.
SCHEDULES = {
    "G0": "0 w 1 11, 1 w 1 12, 0 w 2 21, 0 commit, 1 w 2 22, 1 commit",
    "G1a": "0 w 1 101, 1 all, 0 abort, 1 all, 1 commit",
    "G1b": "0 w 1 101, 1 all, 0 w 1 11, 0 commit, 1 all, 1 commit",
    "G1c": "0 w 1 11, 1 w 2 22, 0 r 2, 1 r 1, 0 commit, 1 commit",
    "OTV": "0 w 1 11, 0 w 2 19, 1 w 1 12, 0 commit, 2 r 1, 1 w 2 18, 2 r 2, 1 commit, 2 r 2, 2 r 1, 2 commit",
    "PMP": "0 multiples 30, 1 insert 3 30, 1 commit, 0 multiples 3, 0 commit",
    "PMP-write": "0 raise, 1 all, 1 delete 20, 0 commit, 1 all, 1 commit",
    "P4": "0 r 1, 1 r 1, 0 w 1 11, 1 w 1 12, 0 commit, 1 commit",
    "G-single": "0 r 1, 1 r 1, 1 r 2, 1 w 1 12, 1 w 2 18, 1 commit, 0 r 2, 0 commit",
    "G-single-write": "0 r 1, 1 all, 1 w 1 12, 1 w 2 18, 1 commit, 0 delete 20, 0 r 2, 0 commit",
    "G2-item": "0 all, 1 all, 0 w 1 11, 1 w 2 21, 0 commit, 1 commit",
    "G2": "0 multiples 3, 1 multiples 3, 0 insert 3 30, 1 insert 4 42, 0 commit, 1 commit",
    "G2-read-only": "0 all, 1 w 2 25, 1 commit, 2 all, 2 commit, 0 w 1 0, 0 commit",
}
HINTED = "LOCKING with the hint"
READ_COMMITTED = "ISOLATION LEVEL READ COMMITTED"
# PostgreSQL 18.6 at READ COMMITTED: the rows of each transaction's statements other than "w" and "insert", and those stored in the end.
POSTGRESQL = {
    "G0": ([[], [], []], [[1, 12], [2, 22]]),
    "G1a": ([[], [[[1, 10], [2, 20]], [[1, 10], [2, 20]]], []], [[1, 10], [2, 20]]),
    "G1b": ([[], [[[1, 10], [2, 20]], [[1, 11], [2, 20]]], []], [[1, 11], [2, 20]]),
    "G1c": ([[[[20]]], [[[10]]], []], [[1, 11], [2, 22]]),
    "OTV": ([[], [], [[[11]], [[19]], [[18]], [[12]]]], [[1, 12], [2, 18]]),
    "PMP": ([[[], [[3, 30]]], [], []], [[1, 10], [2, 20], [3, 30]]),
    "PMP-write": ([[[[1], [2]]], [[[1, 10], [2, 20]], [], [[1, 20], [2, 30]]], []], [[1, 20], [2, 30]]),
    "P4": ([[[[10]]], [[[10]]], []], [[1, 12], [2, 20]]),
    "G-single": ([[[[10]], [[18]]], [[[10]], [[20]]], []], [[1, 12], [2, 18]]),
    "G-single-write": ([[[[10]], [], [[18]]], [[[1, 10], [2, 20]]], []], [[1, 12], [2, 18]]),
    "G2-item": ([[[[1, 10], [2, 20]]], [[[1, 10], [2, 20]]], []], [[1, 11], [2, 21]]),
    "G2": ([[[]], [[]], []], [[1, 10], [2, 20], [3, 30], [4, 42]]),
    "G2-read-only": ([[[[1, 10], [2, 20]]], [], [[[1, 10], [2, 25]]]], [[1, 0], [2, 25]]),
}
# The DELETE runs again as a whole after its wait, and so finds the row that has the value by then.
STRONGER = {"PMP-write": ([[[[1], [2]]], [[[1, 10], [2, 20]], [[1]], [[2, 30]]], []], [[2, 30]])}
OTHERS = ["LOCKING", HINTED, "CONCURRENT", "IMMEDIATE", "DEFERRED", "autocommit"]


class Client:
    """In autocommit, each of its statements is a transaction."""

    def __init__(self, node, kind):
        self.connection, self.kind, self.thread = Connection(node), kind, ThreadPoolExecutor(1)
        self.steps, self.results, self.committed, self.failed = [], [], [], False

    def run(self, sql):
        control = sql in ("COMMIT", "ROLLBACK")
        if self.failed or (control and self.kind == "autocommit"):
            return
        begin = [] if self.results or self.kind == "autocommit" else ["BEGIN " + self.kind.removesuffix(" with the hint")]
        body = self.connection.send(*begin, sql + " /* FOR UPDATE */" * self.kind.endswith("hint"))
        if error := body.get("error") or body["results"][-1].get("error"):
            assert error.startswith("transaction conflict"), error
            self.failed = True
            self.connection.send("ROLLBACK")
        elif self.kind == "autocommit":
            self.committed.append([(sql, body["results"][-1].get("values", []))])
        elif sql == "COMMIT":
            self.committed.append(self.results)
        elif not control:
            self.results.append((sql, body["results"][-1].get("values", [])))

    def is_busy(self):
        return bool(self.steps) and not self.steps[-1].done()


def replay(transactions):
    """The rows after this serial order, or None if a result differs in it."""
    db = sqlite3.connect(":memory:")
    db.executescript(SETUP)
    same = all([list(row) for row in db.execute(sql)] == rows for results in transactions for sql, rows in results)
    return [list(row) for row in db.execute(SQL["all"])] if same else None


def play(node, schedule, kinds):
    def is_settled():
        busy = sum(client.is_busy() for client in clients)
        return not busy or busy == sum(item.get("waiting_for") in ("lock", "lease") and "blocked_by" not in item
                                       for item in node.get("/db/activity").json["activity"])

    Connection(node).run(SETUP)
    clients = [Client(node, kind) for kind in kinds]
    for step in SCHEDULES[schedule].split(", "):
        number, verb, *arguments = step.split()
        client = clients[int(number)]
        client.steps.append(client.thread.submit(client.run, SQL[verb].format(*arguments)))
        wait_until(is_settled, f"{step} in {schedule} with {kinds}", pause=0.001)
    for client in clients:
        client.thread.shutdown()
        assert [step.result() for step in client.steps] == [None] * len(client.steps)
    return clients


def check(node, schedule, kinds):
    clients = play(node, schedule, kinds)
    committed, rows = [results for client in clients for results in client.committed], node.query(SQL["all"])
    orders = [order for order in itertools.permutations(committed) if replay(order) == rows]
    assert committed and orders, (schedule, kinds, committed, rows)
    for client in clients:
        assert client.committed or any(replay([*order[:n], client.results]) is not None
                                       for order in orders for n in range(len(order) + 1)), (schedule, kinds, client.results)


@pytest.mark.soak(*OTHERS[1:])
@pytest.mark.exhaustive
@pytest.mark.parametrize("other", OTHERS)
def test_locking_transactions_are_serializable_beside(node, other):
    node.start("-tx-busy-timeout", "5m", "-tx-lease-idle-timeout", "5m", "-tx-lease-timeout", "5m")
    for schedule, mine in itertools.product(SCHEDULES, ["LOCKING", HINTED]):
        check(node, schedule, [mine, other, mine])
        if other not in ("LOCKING", HINTED):
            check(node, schedule, [other, mine, mine])


def test_read_committed_has_the_outcomes_of_postgresql(node):
    node.start("-tx-busy-timeout", "5m", "-tx-lease-idle-timeout", "5m")
    for schedule, expected in (POSTGRESQL | STRONGER).items():
        clients = play(node, schedule, [READ_COMMITTED] * 3)
        seen = [[rows for sql, rows in client.results if sql.startswith("SELECT") or "RETURNING" in sql] for client in clients]
        assert (seen, node.query(SQL["all"])) == expected and not any(client.failed for client in clients), schedule


@pytest.mark.exhaustive
def test_the_higher_levels_are_serializable(node):
    node.start("-tx-busy-timeout", "5m", "-tx-lease-idle-timeout", "5m", "-tx-lease-timeout", "5m")
    for schedule in SCHEDULES:
        check(node, schedule, ["ISOLATION LEVEL SERIALIZABLE", "ISOLATION LEVEL REPEATABLE READ", "DEFERRED"])
        check(node, schedule, ["DEFERRED with the hint"] * 3)
