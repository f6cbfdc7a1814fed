"""Nobody makes a node keep more open than leaves others their turn, nor for longer than he goes on [T3]; and a node that has no
descriptors left waits."""
import json
import os
import resource
import select
import socket
import struct
import threading
import time

import pytest

import frames
import peer as p
from conftest import PATIENCE, basic, wait_until
from peer import Peer, Thief, field, hello, node_part, prove, statements
from test_strangers_on_the_raft_port import as_member, raft, raft_message, reader_keys
from wrong_clock import HOUR, NEVER


@pytest.fixture
def auth(tmp_path):
    """Users who are named after the one thing that they may do."""
    perms = ("all", "query", "load", "backup", "join-read-only")
    (tmp_path / "users.json").write_text(json.dumps([{"username": x, "password": x, "perms": [x]} for x in perms]))
    return "-auth", str(tmp_path / "users.json")


@pytest.fixture
def start(make_node, auth):
    def start(*flags, node_id="1", files=1024):
        node = make_node(node_id)
        node.login = "all:all"
        return node.start(command=["prlimit", "--nofile=%d:%d" % (files, files), *node.command(*auth, *flags)])
    return start


def fill(node, size=600000):
    node.execute("CREATE TABLE t(b)", "INSERT INTO t VALUES(zeroblob(%d))" % size)
    return node


def descriptors(node):
    return sorted(int(name) for name in os.listdir("/proc/%d/fd" % node.process.pid))


def login(node, user):
    """A connection with a window of one byte."""
    body = bytearray(hello())
    body[14:18] = struct.pack("<I", 1)
    c, who = Peer(node, bytes(body)), {"user": user, "password": user}
    assert c.ask(p.SERVICE_CLUSTER, p.INFO, **who)[1] == ""
    return c, who


def end_of(c):
    """Pings are answered meanwhile."""
    since = time.monotonic()
    while (f := c.until(p.END, p.PING))[0] == p.PING:
        assert time.monotonic() < since + PATIENCE
        c.send(p.frame(p.PONG, f[3]))
    return f[3]


ENDLESS = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) SELECT count(*) FROM c"


@pytest.mark.parametrize("user,method,message,how,most", [
    ("load", p.LOAD, b"", 0, 32),
    ("load", p.SCRIPT, field(1, ENDLESS), p.MESSAGE_HERE | p.LAST, 32),
    ("backup", p.BACKUP, b"", p.MESSAGE_HERE | p.LAST, 8)], ids=["load", "script", "backup"])
def test_t3_a_user_has_only_so_many_files_on_the_raft_port(start, user, method, message, how, most):
    node = fill(start())
    c, who = login(node, user)
    with c:
        for _ in range(100):
            c.call(p.SERVICE_DATABASE, method, message, how, **who)
        ends = [end_of(c) for _ in range(100 - most)] + c.ends_so_far()
        assert len(ends) == 100 - most and all(b"too many" in end for end in ends)
        with Peer(node, hello(p.BULK)) as other:
            other.call(p.SERVICE_DATABASE, method, message, how, user="all", password="all")
            assert not any(b"too many" in end for end in other.ends_so_far())
    if method == p.SCRIPT:
        node.kill()


@pytest.mark.parametrize("method,target,most", [("POST", "/db/load", 32), ("GET", "/db/backup", 8)])
def test_t3_a_user_has_only_so_many_files_on_the_http_port(start, method, target, most):
    node, user = fill(start()), target[4:]
    head = frames.request(target, method, ("authorization", basic(user + ":" + user)))
    with frames.Client(node.http, struct.pack(">HI", 4, 0)) as c:  # no window
        for stream in range(1, 2 * (most + 1), 2):
            c.send(frames.frame(frames.HEADERS, frames.END_HEADERS | (method == "GET"), stream, head),
                   frames.frame(frames.DATA, 0, stream, b"-") if method == "POST" else b"")
        c.until(lambda kind, flags, at, payload: kind == frames.HEADERS and at == stream)

        def ask(login):
            return node.ask(method, target, "SELECT 1;" if method == "POST" else None, {"Authorization": basic(login)})
        refused = ask(user + ":" + user)
        assert refused.status == 503 and "too many" in refused.text
        assert ask("all:all").status == 200
    wait_until(lambda: ask(user + ":" + user).status == 200, "the files to be given back")


@pytest.mark.parametrize("more", [0, p.MORE], ids=["messages", "parts"])
def test_t3_a_byte_now_and_then_keeps_no_load(start, clock, more):
    c, who = login(start("-http-stall-timeout", "1h"), "load")
    stream = c.call(p.SERVICE_DATABASE, p.LOAD, how=0, **who)

    def trickle():
        c.send(p.frame(p.MESSAGE, field(1, "x"), more, stream))
        return c.ends_so_far()
    assert b"too little" in clock.advance_until(trickle, "the end of the load", step=HOUR // 10)[0]


@pytest.mark.parametrize("user,method,message", [
    ("backup", p.BACKUP, b""),
    ("query", p.QUERY, statements("SELECT zeroblob(100000) FROM (VALUES(1), (2), (3))")),
    ("query", p.QUERY, statements(ENDLESS.replace("count(*)", "i")))], ids=["backup", "results", "read"])
def test_t3_what_is_not_taken_on_the_raft_port_ends(start, clock, user, method, message):
    c, who = login(fill(start("-http-stall-timeout", "1h", "-db-max-read-time", NEVER)), user)
    c.call(p.SERVICE_DATABASE, method, message, **who)
    assert c.until(p.MESSAGE)
    assert b"not taken in time" in clock.advance_until(c.ends_so_far, "the end of the call")[0]


def test_t3_a_user_leaves_connections_to_others(start):
    node = start("-http-max-conns", "16", files=256)
    large = statements("SELECT '%s'" % ("x" * 30000))
    hogs = [login(node, "query") for _ in range(16)]
    assert "after a login" in hogs[-1][0].ask(p.SERVICE_DATABASE, p.QUERY, large, **hogs[-1][1])[1]
    with Peer(node, hello()) as c:
        for service, method, message in (p.SERVICE_CLUSTER, p.INFO, b""), (p.SERVICE_DATABASE, p.QUERY, large):
            assert c.ask(service, method, message, user="all", password="all")[1] == ""
    for i in range(16):
        c = node.connect()
        c.source_address = ("127.0.0.%d" % (2 + i % 2), 0)
        hogs.append(c)
        assert node.get("/db/query?q=SELECT+1", headers={"Authorization": basic("query:query")}, connection=c).status == 200
    assert node.get("/status").status == 200


@pytest.mark.exhaustive
@pytest.mark.soak("disk-*")
@pytest.mark.parametrize("left", [0, 1, 2])
def test_a9_a_node_without_descriptors_waits(node, mode, left):
    c, pid = node.start(*mode).connect(), node.process.pid
    node.execute("CREATE TABLE t(b)", "INSERT INTO t VALUES(0)", connection=c)
    before, used = resource.prlimit(pid, resource.RLIMIT_NOFILE), descriptors(node)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, ([n for n in range(used[-1] + 4) if n not in used][left], before[1]))

    def work():
        for i in range(4):  # each needs another segment of the log
            node.post("/db/execute", ["UPDATE t SET b = %d /*%s*/" % (i, os.urandom(300000 << i).hex())], connection=c)
            node.post("/snapshot", connection=c)
        node.post("/reap", connection=c)
    worker = threading.Thread(target=work)
    worker.start()
    wait_until(lambda: not worker.is_alive() or "open files" in node.log(), "the work to end, or to wait")
    worker.join(1)
    assert node.alive(), node.log()[-1000:]
    resource.prlimit(pid, resource.RLIMIT_NOFILE, before)
    worker.join()
    wait_until(lambda: b"rows_affected" in node.post("/db/execute", ["UPDATE t SET b = 9"]).body, "writes")
    node.restart()
    assert node.one("SELECT b FROM t") == 9


def wait_bound_key(node):
    def look():
        keys = reader_keys(node) if os.path.exists(node.in_data("cluster-secret")) else {}
        return max(keys, default=1) > 1 and max(keys.items())
    return wait_until(look, "the key of a read-only node")


class Reader:
    """Stands in for a read-only node that asks for snapshots, takes none, and says that it is still at it."""

    def __init__(self, start):
        self.leader = fill(start(), 5000000)
        self.node = start("-raft-non-voter", "-join", "127.0.0.1:%d" % self.leader.raft, "-join-as", "join-read-only",
                          node_id="2")
        self.bound, self.key = wait_bound_key(self.node)
        self.node.kill()

    def dial(self, kind):
        return as_member(self.leader, self.node, self.key, kind, p.READER, self.bound)[0]

    def pin(self):
        self.sendings, self.over = [], threading.Event()
        wish = raft_message(6, self.node.id, self.leader.id, raft(self.leader)["term"], accepted=1, match=0, wanted=1)
        with Thief(self.node.raft) as thief, self.dial(p.RAFT) as c:
            c.send(p.frame(p.CALL, p.text(p.meta()), 0, 1, p.SERVICE_RAFT, p.STEP))
            while not self.sendings:
                c.send(p.frame(p.MESSAGE, wish, 0, 1))
                if select.select([thief.listener], [], [], 0.1)[0]:
                    self.answer(thief.take())
        threading.Thread(target=self.dawdle, daemon=True).start()

    def answer(self, c):
        theirs = c.answer
        body = hello(theirs.kind, theirs.cluster, self.node.id, "127.0.0.1:%d" % self.node.raft, "v1",
                     node_part(theirs, p.READER, bound=self.bound))
        if theirs.kind != p.BULK:
            c.s.close()
            return
        c.send(p.PREFACE + p.frame(p.HELLO, body) + p.frame(p.PROOF, prove(self.key, theirs.body, body, False)))
        self.sendings.append((c, c.until(p.CALL)[2]))

    def dawdle(self):
        c, stream = self.sendings[0]
        while not c.over:
            c.send(p.frame(p.MESSAGE, field(4, 0), 0, stream))
            time.sleep(0.2)
        self.over.set()


def test_t3_a_read_only_node_has_only_so_many_connections(start):
    reader = Reader(start)
    first, others = reader.dial(p.CALLS), []
    assert first.ask(p.SERVICE_CLUSTER, p.INFO)[1] == ""
    for _ in range(16):
        others.append(reader.dial(p.CALLS))
        assert others[-1].ask(p.SERVICE_CLUSTER, p.INFO)[1] == ""
    assert first.ask(p.SERVICE_CLUSTER, p.INFO)[1] == "closed"


@pytest.mark.soak("changes faster")
@pytest.mark.exhaustive
@pytest.mark.parametrize("why", ["no member any more", "changes faster", pytest.param("nothing was taken", marks=pytest.mark.soak)])
def test_t3_a_read_only_node_does_not_keep_snapshots_from_being_folded(start, why):
    reader = Reader(start)
    leader = reader.leader
    reader.pin()
    if why == "no member any more":
        assert leader.ask("DELETE", "/remove", {"id": "2"}).status == 200
    for _ in range(17 if why == "changes faster" else 0):
        leader.execute("UPDATE t SET b = randomblob(5000000)")
        leader.post("/snapshot")
    assert reader.over.wait(30 + PATIENCE)
    wait_until(lambda: why in leader.log() or "nothing was taken" in leader.log(), "the reason")  # first, on a busy machine
    wait_until(lambda: leader.post("/reap").status == 200, "the snapshots to be folded")


def test_t1_who_answers_at_a_join_address_gets_no_proof_to_pass_on(cluster):
    cluster.start(2)
    cluster.wait_secret()
    leader, other = cluster.leader(), cluster.follower()
    other.stop()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        other.launch("-join", "127.0.0.1:%d" % listener.getsockname()[1])
        victim = Peer(None, s=listener.accept()[0])
    victim.s.settimeout(PATIENCE)
    with victim, Peer(leader, victim.greeted().body) as c:
        assert c.greeted().proof == p.SECRET
        victim.send(p.PREFACE + p.frame(p.HELLO, c.answer.body) + p.frame(p.PROOF, c.until(p.PROOF)[3]))
        assert victim.until(p.PROOF, p.CALL) is None
    other.wait_log("successfully joined")  # at the address that the other advertises
