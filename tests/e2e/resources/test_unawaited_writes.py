"""The write of a client that disconnects without waiting is applied, wherever it is at that moment."""
import contextlib
import json
import socket
import struct
import time

import frames
import pytest
from activity import ENDLESS, listed
from conftest import read_all, wait_until
from test_write_order import GRPC, JSON, MIXED, backlog, request, stored  # noqa: F401 (fixture)
from write_backlog import COSTLY, SMALL

pytestmark = pytest.mark.exhaustive


def send_and_reset(node, *statements):
    """Returns once the node has finished the request, in whatever way."""
    with contextlib.closing(node.connect()) as client:
        client.request("POST", MIXED + "?timeout=10m", json.dumps(statements), {"Content-Type": "application/json"})
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        time.sleep(0.05)  # for the work to begin
    wait_until(lambda: not listed(node), "the request to end", pause=0.1)


def is_applied(node, *statements):
    """If a process pauses at the wrong moment, the client seems to have waited. So this has a second and a third attempt."""
    node.execute("CREATE TABLE t(name)")
    for _ in range(3):
        send_and_reset(node, *statements)
        if node.query("SELECT 1 FROM t", params="?level=strong"):
            return True
    return False


@pytest.mark.soak
@pytest.mark.parametrize("role, pauses", [("leader", False), ("follower", False), ("follower", True)])
def test_writes_in_a_backlog(cluster, backlog, role, pauses):  # noqa: F811 (fixture)
    node, waiting = getattr(cluster, role)(), backlog.status()["waiting"]
    with frames.Client(node.http) as client:
        client.s.sendall(b"".join(request(2 * i + 1, (JSON, MIXED, GRPC)[i % 3], COSTLY % i) for i in range(50)), socket.MSG_MORE)
        client.s.shutdown(socket.SHUT_WR)
        read_all(client.s)
    if pauses:  # before its first report to the leader
        backlog.wait("waiting", waiting + 50)
        node.freeze()
        for _ in range(2):
            backlog.age()
        node.wake()
    for _ in range(3):  # until a follower has cancelled its calls
        backlog.age()
    assert backlog.status()["abandoned"] == 0
    backlog.release()
    assert stored(backlog.leader, 50) == list(range(50))


@pytest.mark.soak
def test_a_request_that_is_not_yet_known_to_write(node):
    """The reads before the write take long to prepare."""
    node.start().execute("CREATE VIEW wide AS " + " UNION ALL ".join(f"SELECT {i} AS n" for i in range(400)))
    assert is_applied(node, *(f"SELECT n FROM wide WHERE n = {i}" for i in range(200)), SMALL % 1)


def test_a_large_write_on_a_slow_link_to_the_leader(net, net_cluster):
    leader, follower = net_cluster.start(2).nodes
    net.shape(follower, leader, rtt_ms=20, mbit=2)
    assert is_applied(follower, SMALL % ("x" * 1_000_000))


def test_a_forwarded_read_is_still_cancelled(cluster):
    leader, follower = cluster.start(2).leader(), cluster.follower()
    send_and_reset(follower, ENDLESS)
    wait_until(lambda: not listed(leader), "the leader to end the read")
