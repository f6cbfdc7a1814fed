"""Writes that wait behind a held one: which are dropped, and in what order the rest is applied."""
import contextlib
import socket

import frames
import pytest
from test_entries_that_end_nodes import Boom
from write_backlog import CANCEL, COSTLY, CROWD, SMALL, Backlog


@pytest.fixture
def backlog(cluster, directory):
    boom = Boom(directory)
    cluster.start(3, *boom.flags)
    with contextlib.ExitStack() as stack:
        yield Backlog(cluster.leader(), boom, stack)


def grpc_write(backlog, node, sql):
    """Returns a function that cancels it."""
    def field(data):
        return bytes([10, len(data)]) + data

    message = field(field(sql.encode()))
    headers = frames.request("/rqlite.v1.Database/Execute", "POST") + frames.field("content-type", "application/grpc")
    client = backlog.stack.enter_context(frames.Client(node.http))
    with backlog.one_more():
        client.send(frames.frame(frames.HEADERS, frames.END_HEADERS, 1, headers),
                    frames.frame(frames.DATA, frames.END_STREAM, 1, len(message).to_bytes(5, "big") + message))
    return lambda: client.send(frames.frame(frames.RST_STREAM, 0, 1, CANCEL))


def test_writes_that_were_given_up_are_dropped_and_a_small_one_overtakes(cluster, backlog):
    nodes = backlog.leader, cluster.follower()
    sockets = [backlog.add(node, SMALL % "given up", path) for node in nodes for path in ("/db/execute", "/db/request", "/v2/pipeline")]
    cancels = [grpc_write(backlog, node, SMALL % "given up") for node in nodes]
    backlog.age()
    for s in sockets:
        s.close()
    for cancel in cancels:
        cancel()
    backlog.wait("abandoned", 8)
    assert "\nrqlite_write_backlog_abandoned_total 8\n" in backlog.leader.get("/metrics").text
    backlog.leader.wait_log("write backlog: ")
    small = backlog.add(nodes[1], SMALL % "small", user="other")
    backlog.age()
    names = backlog.release(small)
    assert "given up" not in names
    assert names.index("small") < CROWD / 2
    backlog.leader.wait_log("write backlog cleared")


@pytest.mark.exhaustive
def test_a_write_on_a_half_closed_connection_keeps_its_place(backlog):
    with backlog.one_more():
        first = backlog.send(backlog.leader, COSTLY % "first", flags=socket.MSG_MORE)  # leaves with the FIN
        first.shutdown(socket.SHUT_WR)
    second = backlog.add(backlog.leader, SMALL % "second")
    backlog.age()
    names = backlog.release(first, second)
    assert names.index("first") < names.index("second")


@pytest.mark.exhaustive
def test_a_write_given_up_at_a_frozen_follower_is_not_applied_after_the_next(cluster, backlog):
    follower = cluster.follower()
    first = backlog.add(follower, COSTLY % "first")
    backlog.age()
    follower.freeze()
    first.close()
    second = backlog.add(backlog.leader, SMALL % "second")
    backlog.age()
    names = backlog.release(second)
    follower.wake()
    assert "first" not in names[names.index("second"):]
