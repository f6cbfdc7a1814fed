"""Whoever has a login may speak the nodes' own protocol, and gets no more by that than on the HTTP port: no node's thread, no
memory that is not counted, no disk."""
import json
import socket

import pytest

import peer as p
from conftest import SANITIZED, wait_until
from peer import Peer, field, hello, statements
from test_entries_that_end_nodes import Boom

SELECT = statements("SELECT 1")


@pytest.fixture
def start(make_node, tmp_path):
    """A node whose users are named after the one thing that they may do."""
    users = [{"username": perm, "password": perm, "perms": [perm]} for perm in ("all", "query", "execute", "load")]
    (tmp_path / "users.json").write_text(json.dumps(users))

    def start(*flags):
        node = make_node()
        node.login = "all:all"
        return node.start("-auth", str(tmp_path / "users.json"), *flags)
    return start


def login(node, user):
    """A connection that may send large messages, and what its calls need."""
    c, who = Peer(node, hello()), {"user": user, "password": user}
    assert c.ask(p.SERVICE_CLUSTER, p.INFO, **who)[1] == ""
    return c, who


@pytest.mark.exhaustive
@pytest.mark.parametrize("user,method,count", [("query", p.QUERY, 3000000), ("execute", p.EXECUTE, 9000000)])
def test_a8_others_are_heard_while_a_request_is_read(start, user, method, count):
    """What is refused for its last field has been read as a whole; heartbeats would wait as this ping does."""
    node = start("-http-max-memory", "0")
    c, who = login(node, user)
    with c:
        c.call(p.SERVICE_DATABASE, method, SELECT + b"\x0a\x00" * count + field(4, 1), **who)
        c.send(p.frame(p.PING, bytes(8)))
        assert c.until(p.PONG, p.END)[0] == p.PONG
        assert b"unauthorized" in c.until(p.END)[3]


SHORT = {  # sent four million times: a field of two or three bytes takes a hundred in memory
    "statements": ("query", p.QUERY, b"\x0a\x00", "takes more memory than requests may"),
    "fields of no version": ("query", p.QUERY, b"\x88\x01\x00", "more than 100 fields"),
    "fields of no version, to write": ("execute", p.EXECUTE, b"\x60\x00", "more than 100 fields"),
    "the same again": ("execute", p.EXECUTE, b"\x10\x00", "more than 100 fields"),
    "fields of no version, in a load": ("load", p.SCRIPT, b"\x60\x00", "more than 65536 fields"),
}


@pytest.mark.skipif(SANITIZED, reason="a sanitizer's memory is no measure")
@pytest.mark.parametrize("what", SHORT)
def test_t3_short_fields_take_no_more_memory_than_is_counted(start, what):
    user, method, short, refusal = SHORT[what]
    # What is bounded by itself is so with any memory.
    node = start("-http-max-memory", str(64 << 20) if what == "statements" else "0")
    before, index = node.rss(), node.get("/status").json["store"]["raft"]["last_log_index"]
    c, who = login(node, user)
    with c:
        for _ in range(3):
            messages, error = c.ask(p.SERVICE_DATABASE, method, SELECT + short * 4000000, **who)
            assert not messages and refusal in error, (messages, error)
    assert peak(node) - before < 130 << 20
    assert node.get("/status").json["store"]["raft"]["last_log_index"] == index


def peak(node):
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as f:
        return next(int(line.split()[1]) << 10 for line in f if line.startswith("VmHWM"))


@pytest.mark.soak("execute-0")
@pytest.mark.exhaustive
@pytest.mark.parametrize("user,method", [("execute", p.EXECUTE), ("load", p.SCRIPT)])
def test_t3_a_request_counts_until_it_is_done(start, directory, user, method):
    """A script also when its caller has left; a write that has not begun leaves with him."""
    boom, held = Boom(directory), "CREATE TABLE h AS SELECT boom('held')"
    node = start("-http-max-memory", str(40 << 20), *boom.flags)
    boom.arm()
    comment = "-- %s\nCREATE TABLE IF NOT EXISTS t(x);" % ("x" * 5000000)
    long, message = [statements(sql) if method == p.EXECUTE else field(1, sql) for sql in (held, comment)]
    first, who = login(node, user)
    with first:
        first.call(p.SERVICE_DATABASE, method, long, **who)
        wait_until(lambda: node.get("/status?key=store.sqlite3.conn_pool_stats.rw.in_use").json, "the first to begin")

        def refused():
            """The refusal comes at once, an answer when the first one is through."""
            c, _ = login(node, user)
            callers.append(c)
            c.call(p.SERVICE_DATABASE, method, message, **who)
            c.send(p.frame(p.PING, bytes(8)))
            f = c.until(p.PONG, p.END)
            if method == p.SCRIPT:
                c.s.close()
            return f[3].decode("utf-8", "replace") if f[0] == p.END and f[3] != field(2, "OK") else ""
        callers = []
        answers = [refused() for _ in range(12)]
        boom.disarm()
        assert answers[0] == "" and "too much memory" in answers[-1], answers
        first.until(p.END)
        for c in callers:
            c.s.close()

    def done():
        c, _ = login(node, user)
        with c:
            return c.ask(p.SERVICE_DATABASE, method, message, **who)[1] == ""
    wait_until(done, "memory for the next")


class Load:
    """A file on its way to the node, piece by piece."""

    def __init__(self, node):
        self.c, who = login(node, "load")
        self.stream = self.c.call(p.SERVICE_DATABASE, p.LOAD, how=0, **who)

    def send(self, data, size=0):
        self.c.send(p.frame(p.MESSAGE, field(1, data) + (field(2, size) if size else b""), 0, self.stream))

    def refusal(self):
        return self.c.until(p.END)[3].decode("utf-8", "replace")


def test_t3_a_load_leaves_room_on_the_disk(start, clock):
    """As one that comes by HTTP does."""
    node = start("-http-max-load-bytes", str(1 << 20), "-http-stall-timeout", "1h")
    load = Load(node)
    load.send(bytes(600000))
    load.c.until(p.WINDOW)
    load.send(bytes(600000))
    assert "larger than -http-max-load-bytes allows" in load.refusal()
    load = Load(node)
    load.send(bytes(1000), 10**15)  # more than any disk has
    assert "too little for this file and the node itself" in load.refusal()
    first, second = Load(node), Load(node)
    first.send(bytes(700000))
    first.c.until(p.WINDOW)
    second.send(bytes(700000))
    assert "too many large files are being uploaded" in second.refusal()
    assert b"nothing more came of the file" in clock.advance_until(first.c.ends_so_far, "the end of the load")[0]
    assert node.post("/db/load", "CREATE TABLE t(x);").status == 200


@pytest.mark.parametrize("whose", ["a voter's", "a read-only node's"])
def test_t1_the_password_to_join_goes_to_nobody_who_only_has_a_member_s_address(cluster, tmp_path, whose):
    (tmp_path / "users.json").write_text(json.dumps([{"username": "joiner", "password": "top-secret", "perms": ["all"]},
                                                     {"username": "*", "perms": ["status", "ready"]}]))
    flags = ["-auth", str(tmp_path / "users.json"), "-join-as", "joiner"]
    cluster.add("-auth", flags[1])
    second = cluster.add(*flags)
    third = cluster.add(*flags)
    reader = cluster.add(*flags, "-raft-non-voter")
    cluster.wait_voters(3, second)
    wait_until(lambda: reader.id in cluster.members(second), "node 2 to know them all")
    second.stop()
    cluster.kill()
    taken = third if whose == "a voter's" else reader
    with socket.create_server((taken.host, taken.raft)) as port:
        port.settimeout(0.05)
        second.launch("-join-interval", "10ms", *second.flags)
        heard = []

        def listen():
            try:
                with Peer(None, s=port.accept()[0]) as c:
                    his = c.greeted()
                    if his and his.kind == p.CALLS:
                        c.send(p.PREFACE + p.frame(p.HELLO, hello(cluster=his.cluster, name=taken.id, node=p.node_part(his, p.NOTHING),
                                                                  address="%s:%d" % (taken.host, taken.raft))))
                        heard.append(c.until(p.CALL))
            except TimeoutError:
                pass
            return "failed to join cluster at" in second.log()
        wait_until(listen, "a round of questions")
    assert bool(heard) == (taken is third) and "top-secret" not in repr(heard)
    second.kill()
