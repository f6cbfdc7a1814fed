"""gRPC byte by byte, with nghttp as the client. tests/clients/test_stock_*.py use real gRPC libraries."""
import gzip
import re
import shutil
import socket
import struct
import subprocess

import pytest

import frames
from conftest import PATIENCE, SANITIZED, wait_until
from peer import field, statements
from protobuf_wire import select

QUERY, EXECUTE, LOAD = (f"rqlite.v1.Database/{m}" for m in ("Query", "Execute", "Load"))
REFLECT = "grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
GZIP = "grpc-encoding: gzip"


def frame(message, flag=0):
    return struct.pack(">BI", flag, len(message)) + message


def nghttp(node, method, body, headers, *flags):
    if not shutil.which("nghttp"):
        pytest.skip("needs nghttp")
    headers = [f"-H{h}" for h in ("content-type: application/grpc", *headers)]
    return subprocess.check_output(["nghttp", "-d-", *flags, *headers, f"http://127.0.0.1:{node.http}/{method}"],
                                   input=body, timeout=PATIENCE)


def status(node, method, body, *headers):
    return int(re.search(rb"grpc-status: (\d+)", nghttp(node, method, body, headers, "-nv"))[1])


def call(node, method, message, *headers):
    """The response messages, merged by concatenation."""
    body, merged = nghttp(node, method, frame(message), headers), b""
    while body:
        flag, size = struct.unpack_from(">BI", body)
        merged += gzip.decompress(body[5:5 + size]) if flag else body[5:5 + size]
        body = body[5 + size:]
    return merged


def test_bad_calls_get_their_status(node):
    node.start("-http-max-body-bytes", "10000")
    good = statements("SELECT 1")
    drop = frame(field(1, "DROP TABLE t;"))
    node.execute("CREATE TABLE t AS SELECT 1")
    for expected, *args in [
        (0, QUERY, frame(good)), (0, QUERY, frame(good + field(999, "from a later version"))),
        (0, QUERY, frame(gzip.compress(good), 1), GZIP), (0, REFLECT, frame(field(7, "")) * 2), (0, REFLECT, b""),
        (3, QUERY, frame(b"")), (7, QUERY, frame(good), "origin: http://other.example"),
        (8, QUERY, b"\0\xff\xff\xff\xff"), (8, QUERY, frame(bytes(10001))), (8, LOAD, drop + b"\0\xff\xff\xff\xff"),
        (8, QUERY, frame(gzip.compress(bytes(10**6)), 1), GZIP),
        (12, "no.Such/Method", frame(good)), (12, QUERY, frame(good), "grpc-encoding: snappy"),
        (13, QUERY, b""), (13, QUERY, frame(good)[:-1]), (13, QUERY, frame(good) * 2), (13, QUERY, frame(good, 2)),
        (13, QUERY, frame(good, 1)), (13, QUERY, frame(good, 1), GZIP), (13, QUERY, frame(good[:-1])),
        (13, QUERY, frame(good), "grpc-timeout: soon"), (13, LOAD, drop + b"\0\0"), (13, REFLECT, frame(b"\xff")),
    ]:
        assert status(node, *args) == expected, args
    assert node.one("SELECT * FROM t") == 1
    counted = f'rqlite_http_requests_total{{endpoint="/{QUERY}",method="POST",'
    wait_until(lambda: node.get("/metrics").text.count(counted) == 3, "the classes 2xx, 4xx and 5xx")


def test_execute_refuses_a_temp_table_that_it_never_uses(node):
    node.start().execute("CREATE TABLE t AS SELECT 1")
    copy = "CREATE TEMP TABLE bak AS SELECT * FROM t"
    assert b"never uses it" in call(node, EXECUTE, statements(copy, "DELETE FROM t"))
    assert b"never uses it" not in call(node, EXECUTE, statements(copy, "INSERT INTO t SELECT * FROM bak"))
    assert node.query("SELECT * FROM t") == [[1], [1]]


def test_server_enforces_the_deadline(cluster):
    for node in cluster.start(2).nodes:
        for columns in ("count(*) AS silent", "i AS streaming"):
            assert status(node, QUERY, frame(statements(ENDLESS + f"SELECT {columns} FROM n")), "grpc-timeout: 100m") == 4
        for method in ("rqlite.v1.Database/Changes", "grpc.health.v1.Health/Watch"):
            assert status(node, method, frame(b""), "grpc-timeout: 50m") == 4
        assert status(node, EXECUTE, frame(statements("CREATE TABLE late(v)")), "grpc-timeout: 1n") == 4
        assert node.query("SELECT * FROM sqlite_schema") == []


def test_error_code_survives_forwarding_replay_and_restart(cluster):
    leader, follower = cluster.start(2).nodes
    leader.execute("CREATE TABLE t(a UNIQUE, b NOT NULL)")
    a, b = (field(3, field(1, name) + field(2, field(3, name))) for name in "ab")

    def codes(node, parameters):
        insert = field(1, field(1, "INSERT INTO t VALUES(:a, :b)") + parameters)
        return select(call(node, EXECUTE, insert * 2 + statements("UPDATE t SET b = NULL") + field(5, "key")), 1, 7, 1)

    assert codes(follower, a + b) == codes(follower, b + a) == [2067, 1299]
    assert leader.ask("DELETE", "/remove", {"id": follower.id}).status == 200
    leader.post("/snapshot")
    assert codes(leader.kill().start(), a + b) == [2067, 1299]


def test_streams_round_trip_with_gzip(node):
    node.start().execute("CREATE TABLE t AS " + ENDLESS + "SELECT printf('%500d', i) FROM n LIMIT 1000")
    chunks = select(call(node, "rqlite.v1.Database/Backup", b"", GZIP), 1)
    node.execute("DROP TABLE t")
    assert status(node, LOAD, b"".join(frame(field(1, c)) for c in chunks)) == 0
    query = statements("SELECT * FROM t")
    assert select(call(node, QUERY, query, GZIP), 1, 3, 1, 3) == [b"%500d" % i for i in range(1, 1001)]
    assert len(nghttp(node, QUERY, frame(query), [GZIP])) < 100_000


@pytest.mark.exhaustive
def test_cancelling_calls_that_have_a_response_keeps_the_connection(node):
    headers = frames.request("/" + QUERY, "POST", ("content-type", "application/grpc"))
    with frames.Client(node.start().http) as c:
        c.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for stream in range(1, 4000, 2):  # beyond our burst and nghttp2's
            c.send(frames.frame(frames.HEADERS, frames.END_HEADERS, stream, headers),
                   frames.frame(frames.DATA, frames.END_STREAM, stream, frame(statements("SELECT zeroblob(1000)"))))
            # The connection window is never extended, so most responses stay unfinished.
            last = c.until(lambda kind, _, on, __, stream=stream: kind == frames.GOAWAY or on == stream)[1]
            assert last and last[0] == frames.HEADERS
            c.send(frames.frame(frames.RST_STREAM, 0, stream, struct.pack(">I", 8)))


def call_frames(stream, method, sql):
    headers = frames.request("/" + method, "POST", ("content-type", "application/grpc"))
    return (frames.frame(frames.HEADERS, frames.END_HEADERS, stream, headers)
            + frames.frame(frames.DATA, frames.END_STREAM, stream, frame(statements(sql))))


def last_stream_of_goaway(client):
    last, error = struct.unpack(">II", client.until(lambda kind, *_: kind == frames.GOAWAY)[1][3])
    assert error == 0
    return last


def test_shutdown_serves_calls_that_cross_the_first_goaway(node):
    with frames.Client(node.start().http) as busy, frames.Client(node.http) as silent:
        for c in busy, silent:
            c.send(call_frames(1, QUERY, "SELECT 1"))
            assert c.answer(1)
        node.process.terminate()
        assert last_stream_of_goaway(busy) == 2**31 - 1
        kind, _, _, ping = busy.read()
        assert kind == frames.PING
        busy.send(call_frames(3, EXECUTE, "CREATE TABLE a(v)"), frames.frame(frames.PING, 1, 0, ping),
                  call_frames(5, EXECUTE, "CREATE TABLE b(v)"))
        rest = list(iter(busy.read, None))
        assert [payload for kind, _, _, payload in rest if kind == frames.GOAWAY] == [struct.pack(">II", 5, 0)]
        assert {stream for kind, _, stream, _ in rest if kind == frames.DATA} == {3, 5}
        busy.s.close()
        assert node.wait_end() == 0
        assert [last_stream_of_goaway(silent), last_stream_of_goaway(silent)] == [2**31 - 1, 1]
    assert "have not finished" not in node.log()
    assert node.start().one("SELECT count(*) FROM sqlite_schema") == 2


def test_followers_name_the_leader(cluster):
    def named(node, method=QUERY, sql="SELECT 1"):
        return re.findall(r"rqlite-leader: (\S+)", nghttp(node, method, frame(statements(sql)), [], "-nv").decode())

    first, second = cluster.start(2).nodes
    address = [f"127.0.0.1:{first.http}"]
    assert named(first) == []
    wait_until(lambda: named(second) == address, "the leader's address")
    assert named(second, "no.Such/Method") == named(second, sql=ENDLESS + "SELECT i FROM n LIMIT 50000") == address
    assert first.post("/leader?wait").status == 200
    wait_until(lambda: named(first) == [f"127.0.0.1:{second.http}"], "the successor's address")
    assert named(second) == []


def test_pings_are_acknowledged_while_a_statement_runs(node):
    with frames.Client(node.start().http) as c:
        c.send(call_frames(1, QUERY, ENDLESS + "SELECT count(*) FROM n"))
        for i in range(1200):  # more than nghttp2's flood limits
            c.send(frames.frame(frames.PING, 0, 0, b"%8d" % i))
            _, reply = c.until(lambda kind, *_: kind not in (frames.SETTINGS, frames.WINDOW_UPDATE))
            assert reply == (frames.PING, 1, 0, b"%8d" % i)


def test_forwarded_call_without_a_deadline_ends_when_the_leader_freezes(cluster):
    leader, follower = cluster.start(2).nodes
    with frames.Client(follower.http) as c:
        before = leader.get("/debug/vars").json["cluster"]["num_query_req"]
        c.send(call_frames(1, QUERY, ENDLESS + "SELECT count(*) FROM n"))
        wait_until(lambda: leader.get("/debug/vars").json["cluster"]["num_query_req"] > before, "the forwarded read")
        leader.freeze()
        try:
            assert c.answer(1) == b""
        finally:
            leader.kill()


def test_oversized_message_is_refused_at_its_length_prefix(node):
    prefix = struct.pack(">BI", 0, 1 << 30)
    assert b"-http-max-body-bytes" in nghttp(node.start(), QUERY, prefix, [], "-nv")
    with frames.Client(node.http) as c:
        headers = frames.request("/" + QUERY, "POST", ("content-type", "application/grpc"))
        c.send(frames.frame(frames.HEADERS, frames.END_HEADERS, 1, headers),
               frames.frame(frames.DATA, 0, 1, prefix[:2]), frames.frame(frames.DATA, 0, 1, prefix[2:]))
        assert c.answer(1) == b""
        c.send(call_frames(3, QUERY, "SELECT 'still open'"))
        assert b"still open" in c.answer(3)


@pytest.mark.soak
@pytest.mark.skipif(SANITIZED, reason="sanitizers need more address space")
def test_request_that_exhausts_its_memory_gets_advice(node):
    node.start(command=["prlimit", f"--as={1 << 30}", *node.command()])
    assert b"send it in parts" in nghttp(node, EXECUTE, frame(statements("SELECT 1") * 6_000_000), [], "-nv")
