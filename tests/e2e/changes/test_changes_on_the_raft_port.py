"""Database.Changes, message by message, and what its callers cannot do to a node."""
import itertools
import json
import time

import pytest

import peer as p
from conftest import SANITIZED, wait_until
from peer import Peer, field, hello

SNAPSHOT = field(1, 2)
SUBSCRIBER = {"user": "subscriber", "password": "subscriber"}


def since(index, skip=0, until=0):
    return field(1, 1) + field(2, index) + field(3, skip) + field(4, until)


def fields(data):
    """The numbers and values of a message."""
    def number():
        n = 0
        for shift in itertools.count(0, 7):
            byte = next(rest)
            n |= (byte & 127) << shift
            if byte < 128:
                return n

    rest, out = iter(data), []
    for tag in rest:
        size = 8 if tag & 7 == 1 else number()
        out.append((tag >> 3, bytes(itertools.islice(rest, size)) if tag & 7 else size))
    return out


def records(*messages):
    return [dict(fields(value)) for m in messages for number, value in fields(m) if number == 1]


def index_of(message):
    return dict(fields(message)).get(2, 0)


def position(node, index):
    """A message without records."""
    return field(2, index) + b"\x29" + p.look(node).cluster.to_bytes(8, "little")


def written(node, *sql):
    return node.post("/db/execute?raft_index", list(sql)).json["raft_index"]


def many(n):
    return "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < %d) INSERT INTO t SELECT zeroblob(1000) FROM c" % n


@pytest.fixture
def start(node, tmp_path):
    users = [{"username": perm, "password": perm, "perms": [perm]} for perm in ("all", "query", "execute")]
    users.append({"username": "subscriber", "password": "subscriber", "perms": ["query", "changes"]})
    (tmp_path / "users.json").write_text(json.dumps(users))
    node.login = "all:all"
    return lambda *flags: node.start("-auth", str(tmp_path / "users.json"), *flags)


def ask(node, message, **who):
    with Peer(node, hello()) as c:
        c.ask(p.SERVICE_CLUSTER, p.INFO, **who)
        return c.ask(p.SERVICE_DATABASE, p.CHANGES, message, **who)


def test_an_entry_spans_messages_and_the_last_says_so(start):
    node = start()
    a, b = written(node, "CREATE TABLE t(x)"), written(node, many(300), "INSERT INTO t VALUES(1)")
    written(node, "INSERT INTO t VALUES(2)")
    (first, *parts, last), error = ask(node, since(a, until=b), **SUBSCRIBER)
    assert (first, error, index_of(last)) == (position(node, a), "", b)
    assert parts and {index_of(m) for m in parts} == {a}
    got = records(*parts, last)
    assert [(r[1], r.get(3, 0)) for r in got] == [(b, 0)] * 300 + [(b, 1)]
    assert all(abs(r[2] / 1000 - time.time()) < 600 for r in got)
    assert records(*ask(node, since(b - 1, skip=298, until=b), **SUBSCRIBER)[0]) == got[298:]
    assert [r[1] for r in records(*ask(node, since(b - 1, skip=2**64 - 1, until=2**64 - 1), **SUBSCRIBER)[0])] == [b + 1]


def test_what_is_refused(start):
    node = start("-changes-max-size", str(1 << 20))
    a, b = written(node, "CREATE TABLE t(x)"), written(node, many(2000))
    for who in ({}, {"flags": p.OWN_AUTHORITY}, {"user": "execute", "password": "execute"}, {"user": "subscriber", "password": "x"},
                {"user": "query", "password": "query"}):
        messages, error = ask(node, since(b - 1, until=b), **who)
        assert not messages and error.endswith("unauthorized")
    for message, words in ((b"\xff", "INVALID"), (field(1, 3), "no such beginning"), (field(1, 2**64 - 1), "no such beginning"),
                           (SNAPSHOT + field(2, 1), "SINCE only"), (field(3, 1), "SINCE only"), (since(b, until=b), "behind since"),
                           (field(5, "t") * 257, "at most 256"), (field(5, "t" * 20000), "at most 256"),
                           (since(2**64 - 1), "has not come to that index"), (since(b) + b"\x39" + b"other id", "another cluster")):
        messages, error = ask(node, message, **SUBSCRIBER)
        assert not messages and words in error, error
    messages, error = ask(node, since(a), **SUBSCRIBER)
    assert messages == [field(4, b)] and "NOT_FOUND" in error and "behind index %d " % b in error


def test_t3_one_user_leaves_streams_to_others_and_slow_ones_take_little(start):
    node = start("-http-stall-timeout", "1h")
    a = written(node, "CREATE TABLE t(x)")
    written(node, many(20000))
    before = node.rss()
    with Peer(node, hello()) as c:
        c.ask(p.SERVICE_CLUSTER, p.INFO, **SUBSCRIBER)
        for _ in range(520):
            c.call(p.SERVICE_DATABASE, p.CHANGES, since(a), **SUBSCRIBER)
        assert b"too many streams of changes" in c.until(p.END)[3]
        messages, error = ask(node, since(0, until=a) + field(6, 1), user="all", password="all")
        assert (len(records(*messages)), error) == (1, "")
        assert SANITIZED or node.rss() - before < 150 << 20
    wait_until(lambda: ask(node, since(0, until=a), **SUBSCRIBER)[1] == "", "their places to be free")


def test_quiet_streams_hear_how_far_the_node_is_and_that_it_stops(start, clock):
    node = start("-http-stall-timeout", "1h")
    a = written(node, "CREATE TABLE t(x)")
    with Peer(node, hello()) as quiet, Peer(node, hello()) as slow:
        for c, message in ((quiet, field(5, "other")), (slow, b"")):
            c.call(p.SERVICE_DATABASE, p.CHANGES, message, **SUBSCRIBER)
            assert c.until(p.MESSAGE)[3] == position(node, a)
        b = written(node, many(2000))
        heartbeat = position(node, b)
        wait_until(lambda: quiet.until(p.MESSAGE)[3] == heartbeat, "a sign of life")
        # Each ping also keeps its connection alive across the next jump.
        ends = clock.advance_until(lambda: quiet.ends_so_far() + slow.ends_so_far(), "the end of the slow stream")
        assert len(ends) == 1 and b"not taken in time" in ends[0] and not quiet.ends_so_far()
        quiet.call(p.SERVICE_DATABASE, p.CHANGES, SNAPSHOT, **SUBSCRIBER)
        wait_until(lambda: quiet.until(p.MESSAGE)[2] == 2, "the snapshot to begin")
        node.stop()
        last = quiet.until(p.END, p.GOAWAY)
        assert last is None or b"shutting down" in last[3]


@pytest.mark.soak
def test_a_node_without_a_leader_ends_its_streams(cluster):
    cluster.start(2)
    left = cluster.follower()
    with Peer(left, hello()) as c:
        c.call(p.SERVICE_DATABASE, p.CHANGES)
        assert c.until(p.MESSAGE)
        cluster.leader().kill()
        while (f := c.until(p.PING, p.END))[0] == p.PING:
            c.send(p.frame(p.PONG, f[3]))
        assert b"leader not found" in f[3]


@pytest.mark.parametrize("left", [[{"username": "subscriber", "password": "subscriber", "perms": ["query"]}], []], ids=["permission", "user"])
def test_a_stream_ends_when_its_user_or_permission_is_removed(start, tmp_path, left):
    node = start()
    with Peer(node, hello()) as c:
        c.ask(p.SERVICE_CLUSTER, p.INFO, **SUBSCRIBER)
        c.call(p.SERVICE_DATABASE, p.CHANGES, **SUBSCRIBER)
        assert c.until(p.MESSAGE)
        (tmp_path / "users.json").write_text(json.dumps([{"username": "all", "password": "all", "perms": ["all"]}, *left]))
        assert b"the users have changed" in c.until(p.END)[3]


def test_a_follower_refuses_an_index_of_another_cluster(cluster):
    cluster.start(1)
    messages, error = ask(cluster.add("-raft-non-voter"), since(1000))
    assert not messages and "CONFLICT" in error
