"""Hundreds of calls at once on one channel of stock grpcio."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import PATIENCE, wait_until
from stock_stubs import Client, Reply, abrupt_end, pb  # noqa: F401 (fixture)

pytestmark = pytest.mark.usefixtures("abrupt_end")
WAITERS = 500


@pytest.mark.soak
@pytest.mark.parametrize("nodes", [1, pytest.param(2, marks=pytest.mark.soak)])
def test_waiting_calls_do_not_keep_out_the_lease_holder(cluster, nodes):
    """Nothing times out here, so the holder can only commit beside the waiters."""
    leader = cluster.start(nodes, "-tx-busy-timeout", "5m", "-tx-lease-timeout", "5m", "-tx-lease-idle-timeout", "5m").leader()
    leader.execute("CREATE TABLE t AS SELECT 0 AS n")
    db = Client(cluster.follower() if nodes > 1 else leader).db

    def run(state, *statements):
        reply = Reply(db.Run(pb.RunRequest(statements=[{"sql": s} for s in statements], state=state), timeout=PATIENCE))
        assert not any(reply.codes)
        return reply.messages[-1].connection.state

    def begin():
        return run(b"", "BEGIN IMMEDIATE", "UPDATE t SET n = n + 1")

    holder = begin()
    with ThreadPoolExecutor(WAITERS) as pool:
        waiters = [pool.submit(lambda: run(begin(), "COMMIT")) for _ in range(WAITERS)]
        wait_until(lambda: leader.get("/status").json["store"]["write_lease"]["waiting"] == WAITERS, "all waiters", pause=0.05)
        run(holder, "COMMIT")
        assert all(waiter.result() for waiter in waiters)
    assert leader.one("SELECT n FROM t") == WAITERS + 1


def test_subscriptions_do_not_keep_out_other_calls(cluster):
    node = cluster.start(1).leader()
    client = Client(node)
    subscriptions = [client.changes() for _ in range(150)]
    for each in subscriptions:
        next(each)
    assert Reply(client.db.Run(pb.RunRequest(statements=[{"sql": "SELECT 1"}]), timeout=PATIENCE)).rows == [[1]]


@pytest.mark.soak
def test_a_burst_of_large_writes_queues_in_the_client(cluster):
    """Together they exceed the node's memory. The calls before them must not leave the connection's limit raised."""
    node = cluster.start(1, "-http-max-memory", str(48 << 20)).leader()
    client = Client(node)
    # A burst of short calls would raise it too, but grpcio can hang if the limit falls while it has queued calls.
    subscriptions = [client.changes() for _ in range(250)]
    for each in subscriptions:
        next(each)
    for each in subscriptions:
        each.cancel()
    client.execute("CREATE TABLE t(a)")  # Its response follows the lower limit.

    request = pb.RunRequest(statements=[{"sql": "INSERT INTO t VALUES(length(?))", "parameters": [{"text": "x" * 100000}]}])
    node.freeze()
    calls = [client.db.Run(request, timeout=PATIENCE) for _ in range(WAITERS)]
    node.wake()
    # grpcio may start the calls in any order, and an unread response keeps its stream. Reading in order could deadlock.
    with ThreadPoolExecutor(WAITERS) as pool:
        assert not any(any(reply.codes) for reply in pool.map(Reply, calls))
    assert node.one("SELECT count(*) FROM t") == WAITERS
