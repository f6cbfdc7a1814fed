"""Writes that wait behind a held one: which are dropped, and in what order the rest is applied."""
import contextlib
import json
import socket
from concurrent.futures import ThreadPoolExecutor

import frames
import pytest
from conftest import PATIENCE, read_all, wait_until
from test_entries_that_end_nodes import Boom
from test_write_lease import immediate, wait_lease

COSTLY = "INSERT INTO t SELECT '%s' FROM (WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 60000) SELECT max(i) FROM c)"
SMALL = "INSERT INTO t VALUES('%s')"
CROWD = 40
CANCEL = (8).to_bytes(4, "big")


class Backlog:
    def __init__(self, leader, boom, stack):
        self.leader, self.boom, self.stack = leader, boom, stack
        leader.execute("CREATE TABLE t(name)")
        boom.arm()
        self.send(leader, "SELECT boom('held')")
        wait_until(lambda: self.send(leader, "SELECT 1") and self.status()["waiting"], "the log to fill", pause=0.1)
        self.age()
        self.crowd = [self.add(leader, COSTLY % "crowd") for _ in range(CROWD)]

    def status(self):
        return self.leader.get("/status").json["store"]["write_backlog"]

    def wait(self, name, least):
        wait_until(lambda: self.status()[name] >= least, f"{name} to reach {least}")

    def age(self):
        """Every write so far has waited long enough to overtake, or to count as given up."""
        self.wait("delay_seconds", self.status()["delay_seconds"] + 0.5)

    def send(self, node, sql, path="/db/execute", flags=0):
        body = json.dumps({"requests": [{"type": "execute", "stmt": {"sql": sql}}]} if "pipeline" in path else [sql])
        s = self.stack.enter_context(socket.create_connection((node.host, node.http), PATIENCE))
        s.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json\r\n"
                  f"Content-Length: {len(body)}\r\n\r\n{body}".encode(), flags)
        return s

    @contextlib.contextmanager
    def one_more(self):
        waiting = self.status()["waiting"]
        yield
        self.wait("waiting", waiting + 1)

    def add(self, *args):
        with self.one_more():
            return self.send(*args)

    def release(self, *others):
        self.boom.disarm()
        for s in (*others, *self.crowd):
            assert b'"rows_affected":1' in read_all(s)
        return [name for name, in self.leader.query("SELECT name FROM t ORDER BY rowid", params="?level=strong")]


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
    small = backlog.add(nodes[1], SMALL % "small")
    backlog.age()
    names = backlog.release(small)
    assert "given up" not in names
    assert names.index("small") < CROWD / 2
    backlog.leader.wait_log("write backlog cleared")


@pytest.mark.exhaustive
def test_begin_immediate_does_not_wait_for_the_backlog(backlog):
    def transact():
        return immediate(backlog.leader).rows("SELECT count(*) FROM t")[0][0]

    with ThreadPoolExecutor(1) as pool:
        seen = pool.submit(transact)
        wait_lease(backlog.leader, waiting=1)
        wait_until(lambda: backlog.leader.get("/db/activity").text.count('"lease"') > CROWD, "the backlog to be deferred")
        assert backlog.status()["waiting"] >= CROWD
        assert backlog.release() == ["crowd"] * CROWD
        assert seen.result() < CROWD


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


@pytest.mark.exhaustive
def test_a_write_given_up_at_a_released_follower_is_not_applied_after_the_next(cluster, directory, previous_release):
    boom = Boom(directory)
    for number in 1, 2:
        node = cluster.make_node(str(number))
        if number == 2:
            node.program = previous_release
        cluster.nodes.append(node.start(*boom.flags, *(["-join", f"127.0.0.1:{cluster[1].raft}"] if number == 2 else [])))
    with contextlib.ExitStack() as stack:
        backlog = Backlog(cluster[1], boom, stack)
        first = backlog.add(cluster[2], COSTLY % "first")
        backlog.age()
        first.close()
        second = backlog.add(cluster[1], SMALL % "second")
        backlog.age()
        names = backlog.release(second)
    assert "first" not in names[names.index("second"):]
