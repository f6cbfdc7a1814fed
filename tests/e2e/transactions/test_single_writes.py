"""Writes outside a transaction wait for row locks [isolation#single-writes]."""
import pytest

import hrana
from conftest import CALM, wait_until
from json_connection import Connection
from test_holders import activity
from test_read_committed import begin
from test_row_locks import PATIENT, SCHEMA, add, db, locks, pool, read, wait_waiters

__all__ = ["db", "pool"]

DOUBLE = "UPDATE t SET v = v * 2 WHERE id = 1"
PROTOCOLS = {
    "execute": lambda node: node.execute(["UPDATE t SET v = v * ? WHERE id = ?", 2, 1]),
    "request": lambda node: node.post("/db/request", [DOUBLE]),
    "queue": lambda node: node.post("/db/execute?queue&wait", [DOUBLE]),
    "script": lambda node: node.execute(f"BEGIN; {add(2)}; {DOUBLE}; COMMIT"),
    "parameters": lambda node: node.execute(["SELECT ?; UPDATE t SET v = v WHERE id = ?; UPDATE t SET v = v * 2 WHERE id = ?", 3, 2, 1]),
    "rollback": lambda node: node.post("/db/execute", ["INSERT OR ROLLBACK INTO t(id) VALUES(2)", DOUBLE]),
    "savepoint": lambda node: node.execute("BEGIN", "SAVEPOINT s", "DELETE FROM t WHERE id = 3", "ROLLBACK TO s",
                                           "UPDATE t SET v = v * 2 WHERE id = (SELECT id - 2 FROM t WHERE id = 3)", "COMMIT"),
    "connection": lambda node: Connection(node).run(DOUBLE),
    "whole transaction": lambda node: Connection(node).run("BEGIN", DOUBLE, "COMMIT"),
    "libsql": lambda node: hrana.Stream(node)(DOUBLE),
}


def check_protocols(leader, node, pool):
    for name, write in PROTOCOLS.items():
        holder = begin(leader, read(1) + " FOR UPDATE")
        waiting = pool.submit(write, node)
        wait_waiters(leader)
        holder.run("UPDATE t SET v = 4 WHERE id = 1", "COMMIT")
        waiting.result()
        assert leader.one(read(1)) == 8, name


def test_a_write_waits_on_every_protocol(db, pool):
    check_protocols(db, db, pool)


@pytest.mark.exhaustive
def test_a_write_waits_on_a_follower(cluster, pool):
    cluster.start(3, *CALM, *PATIENT)
    leader = cluster.leader()
    Connection(leader).run(SCHEMA)
    check_protocols(leader, next(cluster[i] for i in range(3) if cluster[i] is not leader), pool)


def test_holders_never_fail_beside_a_busy_writer(db, pool):
    begin(db, add(1), "COMMIT")
    writers = [pool.submit(lambda: [db.execute(add(1)) for _ in range(50)]) for _ in range(3)]
    for _ in range(20):
        holder = begin(db)
        [[v]] = holder.run(read(1) + " FOR UPDATE")
        holder.run(f"UPDATE t SET v = {v + 1} WHERE id = 1", "COMMIT")
    for writer in writers:
        writer.result()
    assert db.one(read(1)) == 181


def test_only_writes_of_other_rows_pass_a_waiting_one(db, pool):
    holder = begin(db, add(1))
    first = pool.submit(db.execute, "UPDATE t SET v = 1 WHERE id IN (1, 2)")
    wait_waiters(db)
    Connection(db).run(add(3))
    db.execute("CREATE TABLE note(m)", "INSERT INTO note VALUES(1)", add(3))
    second = pool.submit(db.execute, "UPDATE t SET v = 2 WHERE id = 2")
    wait_waiters(db, 2)
    holder.run("COMMIT")
    first.result()
    second.result()
    assert db.query("SELECT v FROM t WHERE id < 4") == [[1], [2], [32]]


def test_queued_writes_keep_their_order(db):
    holder = begin(db, add(1))
    db.post("/db/execute?queue", [add(1), "INSERT INTO tree_copy(v) VALUES('first')"])
    wait_waiters(db)
    db.post("/db/execute?queue", ["INSERT INTO tree_copy(v) VALUES('second')"])
    holder.run("COMMIT")
    db.post("/db/execute?queue&wait", [])
    assert db.query("SELECT v FROM tree_copy ORDER BY id") == [["first"], ["second"]]


@pytest.mark.parametrize("key", ["", "AUTOINCREMENT"])
def test_an_insert_neither_waits_nor_takes_a_reserved_rowid(db, key):
    db.execute(f"CREATE TABLE n(id INTEGER PRIMARY KEY {key}, who)")
    holder = begin(db, "INSERT INTO n(who) VALUES('holder')")
    db.execute("INSERT INTO n(who) VALUES('single')")
    holder.run("COMMIT")
    db.kill()
    assert db.start("-fk").query("SELECT * FROM n") == [[1, "holder"], [2, "single"]]


@pytest.mark.parametrize("key", ["AUTOINCREMENT", ""])
def test_a_delayed_insert_keeps_the_rowid_that_it_has_reserved(db, pool, key):
    insert = "INSERT INTO n(who) VALUES('{}')".format
    db.execute(f"CREATE TABLE n(id INTEGER PRIMARY KEY {key}, who)")
    holder, immediate = begin(db, insert("holder")), Connection(db)
    immediate.run("BEGIN IMMEDIATE", "SELECT * FROM n")
    single = pool.submit(db.execute, insert("single"))
    wait_until(lambda: activity(db, waiting_for="lease"), "the write to wait for the lease")
    immediate.run(insert("immediate"))
    holder.run(insert("holder"))
    immediate.run("COMMIT")
    single.result()
    holder.run("COMMIT")
    assert db.query("SELECT who FROM n") == [["holder"], ["single"], ["immediate"], ["holder"]]


@pytest.mark.parametrize("is_rehearsed", [False, True])
@pytest.mark.quick
def test_the_first_holder_in_a_table_keeps_its_rowid_beside_an_earlier_write(db, pool, is_rehearsed):
    insert = "INSERT INTO n(who) VALUES('{}')".format
    db.execute("CREATE TABLE n(id INTEGER PRIMARY KEY, who)")
    if is_rehearsed:
        begin(db, add(1)).run("COMMIT")
    immediate = Connection(db)
    immediate.run("BEGIN IMMEDIATE", "SELECT * FROM n")
    single = pool.submit(db.execute, insert("single"))
    wait_until(lambda: activity(db, waiting_for="lease"), "the write to wait for the lease")
    immediate.run(insert("immediate"))
    holder = begin(db, insert("holder"))
    immediate.run("COMMIT")
    single.result()
    holder.run("COMMIT")
    assert db.query("SELECT who FROM n") == [["immediate"], ["single"], ["holder"]]


def test_a_write_of_another_column_does_not_wait_for_a_serializable_holder(db):
    holder = Connection(db)
    holder.run("BEGIN", read(1) + " FOR UPDATE")
    db.execute("UPDATE t SET other = 5 WHERE id = 1")
    holder.run(add(1), "COMMIT")


@pytest.mark.parametrize("held", [read(9) + " FOR UPDATE", add(9)], ids=["read", "write"])
def test_a_truncation_waits_only_for_holders_of_its_table(node, pool, held):
    Connection(node.start(*PATIENT)).run(SCHEMA)  # foreign keys would make it delete row by row
    holder = begin(node, held)
    node.execute("DELETE FROM child")
    waiting = pool.submit(node.execute, "DELETE FROM t")
    wait_waiters(node)
    holder.run("COMMIT")
    assert waiting.result()[0]["rows_affected"] == 4


def test_a_write_with_nowait_fails_at_once(db):
    holder = begin(db, add(1))
    assert "NOWAIT" in db.post("/db/execute", ["UPDATE t SET v = 0 WHERE id = (SELECT 1 /* FOR UPDATE NOWAIT */)"]).text
    holder.run("COMMIT")
    assert db.one(read(1)) == 11


def test_a_cancelled_write_stops_waiting(db, pool):
    holder = begin(db, add(1))
    waiting = pool.submit(Connection(db).error, DOUBLE)
    wait_waiters(db)
    db.ask("DELETE", "/db/activity/" + activity(db, waiting_for="lock")["id"])
    assert "cancelled" in waiting.result()
    holder.run("COMMIT")
    assert db.one(read(1)) == 11


def test_after_the_busy_timeout_it_is_applied_anyway(node):
    Connection(node.start("-tx-busy-timeout", "50ms", "-tx-lease-idle-timeout", "5m")).run(SCHEMA)
    holder = begin(node, add(1))
    node.execute(DOUBLE)
    assert holder.error("COMMIT").startswith("transaction conflict")
    assert node.one(read(1)) == 20 and locks(node)["timeouts"] == 1


@pytest.mark.exhaustive
def test_waiting_writes_go_to_the_next_leader_in_their_order(cluster, pool):
    cluster.start(3, *CALM, *PATIENT)
    leader = cluster.leader()
    Connection(leader).run(SCHEMA)
    begin(leader, read(1) + " FOR UPDATE")
    first = pool.submit(leader.execute, add(1))
    wait_waiters(leader)
    second = pool.submit(leader.execute, DOUBLE)
    wait_until(lambda: sum(item.get("waiting_for") == "lock" for item in leader.get("/db/activity").json["activity"]) == 2, "both writes")
    assert leader.post("/leader?wait=true", "").status == 200
    first.result()
    second.result()
    assert leader.one(read(1)) == 22


@pytest.mark.soak
def test_a_stopping_node_fails_its_waiting_writes(db, pool):
    begin(db, add(1))
    waiting = [pool.submit(db.post, "/db/execute", [DOUBLE]) for _ in range(3)]
    wait_waiters(db)
    db.stop()
    assert all(each.exception() or each.result().status in (200, 503) for each in waiting)
    applied = sum(not each.exception() and "rows_affected" in each.result().text for each in waiting)
    assert db.start().one(read(1)) == 10 * 2 ** applied
