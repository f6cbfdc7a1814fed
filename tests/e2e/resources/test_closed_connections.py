"""Writes whose clients close, or half-close, before the response."""
import json
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import PATIENCE, read_all, wait_until
from test_write_backlog import backlog  # noqa: F401
from write_backlog import COSTLY, SMALL

pytestmark = pytest.mark.exhaustive


def request(sql):
    body = json.dumps([sql])
    return (f"POST /db/execute HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def test_a_follower_delivers_a_write_whose_client_did_not_wait(cluster, backlog):  # noqa: F811
    with backlog.one_more():
        client = backlog.send(cluster.follower(), SMALL % "unattended", flags=socket.MSG_MORE)
        client.shutdown(socket.SHUT_WR)
    assert read_all(client) == b""  # the follower has given up on the connection
    backlog.age()
    backlog.release()
    backlog.leader.wait_rows("SELECT count(*) FROM t WHERE name = 'unattended'", [[1]])


@pytest.mark.soak
def test_writes_that_wait_and_then_half_close_are_applied_in_their_place(cluster, backlog):  # noqa: F811
    clients = [backlog.add(node, COSTLY % "first") for node in (backlog.leader, cluster.follower())]
    backlog.age()
    for client in clients:
        client.shutdown(socket.SHUT_WR)
    second = backlog.add(backlog.leader, SMALL % "second")
    backlog.age()
    assert [name for name in backlog.release(*clients, second) if name != "crowd"] == ["first", "first", "second"]


def test_a_half_closed_write_survives_a_transfer_without_a_backlog(cluster):
    leader, follower, successor = cluster.start(3).nodes
    leader.execute("CREATE TABLE t(name)")
    successor.freeze()
    with ThreadPoolExecutor() as pool, socket.create_connection((follower.host, follower.http), PATIENCE) as client:
        pool.submit(leader.post, "/leader?wait", {"id": successor.id})
        time.sleep(0.2)
        client.sendall(request(SMALL % "held"))
        time.sleep(0.4)  # as long as a client that gives up
        client.shutdown(socket.SHUT_WR)
        successor.wake()
        assert b'"rows_affected":1' in read_all(client)


@pytest.mark.soak
def test_a_pipelined_write_that_was_given_up_is_not_applied_after_the_next(backlog):  # noqa: F811
    """The close is behind more input than the server reads ahead."""
    with socket.create_connection((backlog.leader.host, backlog.leader.http), PATIENCE) as client:
        with backlog.one_more():
            client.sendall(request(COSTLY % "first") + request("SELECT 1") + request("SELECT 1" + " " * 100000))
        backlog.age()
    second = backlog.add(backlog.leader, SMALL % "second")
    backlog.age()
    backlog.release(second)
    wait_until(lambda: not backlog.status()["waiting"], "the backlog to end")
    names = [name for name, in backlog.leader.query("SELECT name FROM t ORDER BY rowid", params="?level=strong")]
    assert "first" not in names[names.index("second"):]
