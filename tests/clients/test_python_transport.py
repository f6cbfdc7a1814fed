"""The Python client's HTTP/2 transport, against scripted servers and real nodes."""
import asyncio
import os
import random
import socket
import struct
import threading
from contextlib import closing, suppress

import hpack
import pytest
import rqlited
from conftest import PATIENCE
from driver_fixtures import hosts
from rqlited import database_pb2 as pb

DATA, HEADERS, RST_STREAM, SETTINGS, PUSH_PROMISE, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, *range(3, 10)
END_STREAM, END_HEADERS, PADDED, PRIORITY = 1, 4, 8, 32


def block(headers):
    return hpack.Encoder().encode(headers)


def message(value, last=True):
    result = {"columns": [{"name": "v"}], "packed_rows": {"kinds": b"\1", "integers": [value]} if isinstance(value, int) else value}
    body = pb.Response(results=[result], connection={"autocommit": True} if last else None).SerializeToString()
    return struct.pack(">BI", 0, len(body)) + body


def trailers(**more):
    return HEADERS, END_HEADERS | END_STREAM, block({"grpc-status": "0", **{k.replace("_", "-"): v for k, v in more.items()}})


HEAD = HEADERS, END_HEADERS, block({":status": "200", "content-type": "application/grpc"})
FIRST, LAST, OK = (DATA, 0, message(1, last=False)), (DATA, 0, message(2)), trailers()


def encode(frames, stream):
    return b"".join(struct.pack(">IBI", len(body) << 8 | kind, flags, 0 if kind in (SETTINGS, PING, GOAWAY) else stream) + body
                    for kind, flags, body in frames)


class Server:
    """Accepts each connection's first call. Later ones get the next response: frames, or bytes that end the connection. The last one repeats."""

    greeting = [HEAD, LAST, OK]

    def __init__(self, *responses):
        self.responses, self.calls, self.connections = list(responses), 0, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with suppress(OSError), self.listener:
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def serve(self, peer):
        self.connections += 1
        with suppress(OSError), peer, peer.makefile("rb") as file:
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            file.read(24)
            while head := file.read(9):
                word, flags, stream = struct.unpack(">IBI", head)
                file.read(word >> 8)
                if (word & 255, flags) != (DATA, END_STREAM):
                    continue
                response = [(SETTINGS, 0, b""), *self.greeting]
                if stream > 1:
                    response = self.responses[min(self.calls, len(self.responses) - 1)]
                    self.calls += 1
                if isinstance(response, bytes):
                    return peer.sendall(response)
                peer.sendall(encode(response, stream))


@pytest.fixture
def serve():
    servers = []
    yield lambda *responses: servers.append(Server(*responses)) or servers[-1]
    for server in servers:
        server.listener.shutdown(socket.SHUT_RDWR)


@pytest.fixture(params=["blocking", "asyncio"])
def fetch(request):
    async def fetch_async(address, sql, options):
        async with rqlited.aio.connect(address, **options) as db:
            return await (await db.execute(sql)).fetchall()

    def fetch(address, sql="SELECT v", retry_timeout=0):
        options = {"retry_timeout": retry_timeout, "autocommit": True}
        if request.param == "asyncio":
            return asyncio.run(fetch_async(address, sql, options))
        with closing(rqlited.connect(address, **options)) as db:
            return db.execute(sql).fetchall()
    return fetch


def test_unusual_framing_is_accepted(serve, fetch):
    body = FIRST[2] + LAST[2]
    server = serve([
        (HEADERS, END_HEADERS, block({":status": "100"})), (HEADERS, PADDED | PRIORITY, b"\2" + bytes(5) + HEAD[2][:3] + bytes(2)),
        (CONTINUATION, 0, b""), (CONTINUATION, END_HEADERS, HEAD[2][3:]), (PING, 0, bytes(8)), (99, 0, b"unknown"), (DATA, 0, b""),
        (GOAWAY, 0, struct.pack(">II", 2**31 - 1, 0)), *[(DATA, PADDED, b"\1" + body[i:i + 3] + b"\0") for i in range(0, len(body), 3)],
        (HEADERS, END_STREAM, OK[2]), (CONTINUATION, END_HEADERS, b""), (RST_STREAM, 0, bytes(4))])
    assert fetch(server.address) == [(1,), (2,)]


def test_response_truncated_at_any_byte_is_an_error(serve, fetch):
    whole, server = encode([HEAD, FIRST, LAST, OK], 3), serve()
    for size in range(len(whole)):
        server.responses = [whole[:size]]
        with pytest.raises(rqlited.Unavailable):
            fetch(server.address)
        with pytest.raises(rqlited.OutcomeUnknown):
            fetch(server.address, "DELETE FROM t")
    server.responses = [whole]
    assert fetch(server.address) == [(1,), (2,)]


MALFORMED = {
    "no message": [HEAD, OK],
    "no last message": [HEAD, FIRST, OK],
    "two last messages": [HEAD, LAST, LAST, OK],
    "short message": [HEAD, FIRST, (DATA, 0, LAST[2][:-1]), OK],
    "no headers": [LAST, OK],
    "two headers": [HEAD, HEAD, LAST, OK],
    "no trailers": [HEAD, (DATA, END_STREAM, LAST[2])],
    "no status": [HEAD, LAST, (HEADERS, END_HEADERS | END_STREAM, b"")],
    "reset": [HEAD, FIRST, (RST_STREAM, 0, bytes(4))],
    "compressed": [HEAD, (DATA, 0, b"\1" + LAST[2][1:]), OK],
    "protobuf": [HEAD, (DATA, 0, b"\0\0\0\0\1\xff"), OK],
    "hpack": [(HEADERS, END_HEADERS, b"\xff")],
    "padding": [HEAD, (DATA, PADDED, b"\xff")],
    "interrupted headers": [(HEADERS, 0, HEAD[2]), LAST, OK],
    "short control frame": [(WINDOW_UPDATE, 0, b"\0")],
    "push": [(PUSH_PROMISE, END_HEADERS, bytes(4))],
    "web page": [(HEADERS, END_HEADERS, block({":status": "200", "content-type": "text/html"})), LAST, OK],
    "HTTP/1.1": b"HTTP/1.1 400 Bad Request\r\n\r\n",
    "missing value": [HEAD, (DATA, 0, message({"kinds": b"\1\1", "integers": [1]})), OK],
    "missing value among NULLs": [HEAD, (DATA, 0, message({"kinds": b"\0\1"})), OK],
    "unknown kind": [HEAD, (DATA, 0, message({"kinds": b"\7"})), OK],
}


@pytest.mark.parametrize("name", MALFORMED)
def test_malformed_response_is_an_error(serve, fetch, name):
    with pytest.raises(rqlited.OperationalError, match="malformed|reset|status missing"):
        fetch(serve(MALFORMED[name]).address)


def test_corrupt_response_raises_only_database_errors(serve, fetch):
    server, generator, failures = serve(), random.Random(1), 0
    for _ in range(300):
        data = bytearray(encode([HEAD, FIRST, LAST, OK], 3))
        data[generator.randrange(len(data))] ^= 1 << generator.randrange(8)
        server.responses = [bytes(data)]
        try:
            fetch(server.address)
        except rqlited.Error:
            failures += 1
    assert failures > 150


@pytest.mark.parametrize("refusal", [(GOAWAY, 0, struct.pack(">II", 1, 0)), (RST_STREAM, 0, struct.pack(">I", 7))])
def test_refused_write_is_known_not_to_have_run(serve, fetch, refusal):
    assert fetch(serve([refusal], [HEAD, LAST, OK]).address, "DELETE FROM t RETURNING v") == [(2,)]
    with pytest.raises(rqlited.Unavailable):
        fetch(serve([refusal]).address, "DELETE FROM t")


def test_status_413_is_not_retried(serve, fetch):
    server = serve([(HEADERS, END_HEADERS, block({":status": "413"}))])
    with pytest.raises(rqlited.OperationalError, match="413"):
        fetch(server.address, "DELETE FROM t", PATIENCE)
    assert server.calls == 1


def test_node_without_the_run_method_is_skipped(serve, fetch):
    old = serve()
    old.greeting = [HEAD, trailers(grpc_status="12")]
    with pytest.raises(rqlited.Unavailable, match="upgrade the servers"):
        fetch(old.address)
    assert fetch([old.address, serve([HEAD, LAST, OK]).address]) == [(2,)]


def test_begin_and_the_end_of_a_read_only_transaction_need_no_response(serve):
    body = pb.Response(results=[{}, {"statement": 1}], connection={"read_only": True}).SerializeToString()
    server = serve([HEAD, (DATA, 0, struct.pack(">BI", 0, len(body)) + body), OK], [], [HEAD, LAST, OK])
    db = rqlited.connect(server.address, retry_timeout=0)
    assert db.execute("BEGIN").execute("SELECT v").execute("COMMIT").execute("SELECT v").fetchall() == [(2,)]
    assert (server.connections, server.calls) == (1, 3)


def test_silent_node_is_abandoned_and_new_connections_skip_it(serve, fetch):
    silent, healthy = serve([]), serve([HEAD, LAST, OK])
    for _ in range(2):
        assert fetch([silent.address, healthy.address], retry_timeout=PATIENCE) == [(2,)]
    assert silent.connections == 1


@pytest.mark.parametrize("name", ["127.0.0.1", "localhost"])
def test_connection_moves_to_a_listed_leader_except_at_level_none(serve, name):
    def responders(db):
        return [db.execute("SELECT v").fetchone()[0] for _ in range(2)]

    leader, other = serve([HEAD, LAST, OK]), serve()
    follower = serve([HEAD, (DATA, 0, message(1)), trailers(rqlite_leader=leader.address.replace("127.0.0.1", name))])
    assert responders(rqlited.connect([follower.address, other.address])) == [1, 1]
    listed = [follower.address, other.address, leader.address]
    assert responders(db := rqlited.connect(listed)) == [1, 2]
    assert responders(rqlited.connect(listed)) == [2, 2]
    assert responders(rqlited.connect(listed, level="none")) == [1, 1]
    db.level = "none"
    assert responders(db) == [1, 1]


def test_write_continues_when_the_leader_freezes(brisk, cluster):
    frozen = cluster.start().leader()
    db = rqlited.connect(hosts(frozen, cluster.follower()), autocommit=True, retry_timeout=PATIENCE)
    db.execute("CREATE TABLE t(v)")
    frozen.freeze()
    db.execute("INSERT INTO t VALUES (1)")
    frozen.wake()
    assert cluster.wait_same("SELECT * FROM t") == [[1]]


def test_socket_closed_while_idle_is_replaced_without_a_retry(node):
    db = rqlited.connect(hosts(node.start()), retry_timeout=0)
    node.restart()
    db.execute("CREATE TABLE t(v)")
    assert node.query("SELECT * FROM t") == []


def test_child_process_shares_neither_socket_nor_transaction(node):
    def insert():
        for i in range(50):
            assert db.execute("INSERT INTO t VALUES (?) RETURNING v", [i]).fetchall() == [(i,)]

    db = rqlited.connect(hosts(node.start()), autocommit=True, retry_timeout=0)
    db.execute("CREATE TABLE t(v)").execute("BEGIN CONCURRENT").execute("INSERT INTO t(rowid) VALUES (-1)")
    if not (child := os.fork()):
        try:
            with pytest.raises(rqlited.TransactionConflict):
                db.commit()
            insert()
            db.close()
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    db.commit()
    insert()
    assert node.one("SELECT count(*) FROM t") == 101


def test_a_proxys_404_is_reported_as_such(serve, fetch, monkeypatch):
    monkeypatch.setattr(Server, "greeting", [(HEADERS, END_HEADERS | END_STREAM, block({":status": "404"}))])
    with pytest.raises(rqlited.Unavailable, match="HTTP status 404"):
        fetch(serve().address)
