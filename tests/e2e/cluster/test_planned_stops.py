"""A planned change of leader lets short transactions commit [leadership#handovers]."""
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from conftest import wait_until
from json_connection import Connection
from traffic import repeating

DRAIN_S = 2


def begin(node):
    db = Connection(node)
    db.run("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)")
    return db


@pytest.mark.parametrize(("size", "flags"), [(3, []), (1, []), (3, ["-raft-shutdown-stepdown=false"])], ids=["cluster", "sole", "no-step-down"])
def test_a_stopping_leader_keeps_its_port_open_for_a_commit(cluster, size, flags):
    leader = cluster.start(size, *flags).leader()
    leader.execute("CREATE TABLE t(a)")
    db = begin(leader)
    signalled = time.monotonic()
    leader.process.send_signal(signal.SIGTERM)
    leader.wait_log("waiting for open transactions")
    try:
        db.run("COMMIT")
    except (OSError, AssertionError):
        if time.monotonic() - signalled >= DRAIN_S:
            pytest.skip("this process was suspended for longer than the leader waits")
        raise
    assert leader.wait_end() == 0
    assert leader.start(*flags).one("SELECT count(*) FROM t") == 1


@pytest.mark.exhaustive
def test_a_stopping_sole_node_refuses_a_new_transaction(node):
    node.start().execute("CREATE TABLE t(a)")
    waiting = Connection(node)
    begin(node)
    node.process.send_signal(signal.SIGTERM)
    node.wait_log("waiting for open transactions")
    with pytest.raises((AssertionError, OSError), match="store not open|refused"):
        waiting.run("BEGIN IMMEDIATE", "INSERT INTO t VALUES (2)")
    assert node.wait_end() == 0
    assert "have not finished" not in node.log()
    assert node.start().one("SELECT count(*) FROM t") == 0


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["step-down", pytest.param("priority", marks=pytest.mark.soak)])
def test_a_handover_fails_no_transaction_of_busy_clients(cluster, cause):
    leader = cluster.start().leader()
    leader.execute("CREATE TABLE t(a)")
    outcomes = []

    def transact(db):
        outcomes.append(db.send("BEGIN CONCURRENT", "INSERT INTO t VALUES (1)"))
        time.sleep(0.03)  # the application's work
        outcomes.append(db.send("COMMIT"))

    with repeating(*(partial(transact, Connection(node)) for node in cluster.nodes * 2), pause=0):
        wait_until(lambda: len(outcomes) > 20, "transactions")
        if cause == "priority":
            cluster.add("-raft-priority", "1")
        else:
            assert leader.post("/leader?wait").status == 200
        wait_until(lambda: cluster.leader() is not leader, "another leader")
    assert [body for body in outcomes if "error" in body or "error" in body["results"][-1]] == []
    assert leader.one("SELECT count(*) FROM t") == len(outcomes) // 2


@pytest.mark.exhaustive
def test_a_second_step_down_waits_with_the_first(cluster):
    leader = cluster.start().leader()
    leader.execute("CREATE TABLE t(a)")
    forgotten = begin(leader)
    with ThreadPoolExecutor() as pool:
        statuses = list(pool.map(lambda _: leader.post("/leader?wait").status, range(2)))
    assert 200 in statuses
    assert forgotten.error("COMMIT").startswith("transaction lost")
    assert leader.one("SELECT count(*) FROM t") == 0
