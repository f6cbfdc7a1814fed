"""Thousands of streams on one HTTP/2 connection, and what keeps their memory bounded."""
import collections
import gzip
import json
import shutil
import struct
import subprocess
import threading
from pathlib import Path

import frames
import pytest
from conftest import PATIENCE, SANITIZED, basic, wait_until
from frames import DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PING, RST_STREAM, SETTINGS, Client, frame
from peer import statements

SECRET = "$2b$08$abcdefghijklmnopqrstuuKxCcvB7KZ7.BpDoK0bh6qM7Dl1/xiJa"  # the hash of "secret"
MAX_CONCURRENT_STREAMS, REFUSED_STREAM, CANCEL = 3, 7, 8
NO_WINDOW = struct.pack(">HI", 4, 0)
GRPC = ("content-type", "application/grpc")
JAVA = ("user-agent", "Java-http-client/17")  # is offered the whole limit
FENCE = frame(PING, 0, 0, bytes(8))


@pytest.fixture
def users(directory):
    path = Path(directory, "users.json")
    path.write_text(json.dumps([{"username": "bob", "password": SECRET, "perms": ["all"]}, {"username": "*", "perms": ["ready"]}]))
    return ["-auth", str(path)]


def post(stream, path, body, *headers):
    """Without a body, the request never ends."""
    head = frame(HEADERS, END_HEADERS, stream, frames.request(path, "POST", *headers))
    return head if body is None else head + frame(DATA, END_STREAM, stream, body)


def grpc_message(message):
    return struct.pack(">BI", 0, len(message)) + message


def streams(n, first=1):
    return range(first, first + 2 * n, 2)


def exchange(client, data):
    """Sends data, and returns the frames that arrive until the node has read all of it."""
    sender = threading.Thread(target=client.send, args=(*data, FENCE))
    sender.start()
    seen, fence = client.until(lambda kind, *_: kind == PING)
    if fence:  # A PING overtakes other frames.
        sender.join()
        client.send(FENCE)
        seen += client.until(lambda kind, *_: kind == PING)[0]
    sender.join()
    assert fence and GOAWAY not in [f[0] for f in seen]
    return seen


def limits(seen):
    return [value for kind, _, _, payload in seen if kind == SETTINGS
            for key, value in struct.iter_unpack(">HI", payload) if key == MAX_CONCURRENT_STREAMS]


def refused(seen):
    return sum(f[0] == RST_STREAM and f[3] == struct.pack(">I", REFUSED_STREAM) for f in seen)


def test_a_burst_of_writes_waits_for_the_first_password_check(node, users):
    node.start()
    node.execute("CREATE TABLE t(a)")
    node.restart(*users, "-http-max-header-bytes", "16384")  # less than all headers together
    with Client(node.http) as c:
        seen = exchange(c, [post(i, "/db/execute", b'["INSERT INTO t VALUES(1)"]', ("authorization", basic("bob:secret")), JAVA)
                            for i in streams(1000)])
        assert limits(seen) == [100, 5000] and refused(seen) == 0
        node.login = "bob:secret"
        wait_until(lambda: node.one("SELECT count(*) FROM t") == 1000, "all writes")


@pytest.mark.quick
@pytest.mark.parametrize("request_on", [
    lambda i: post(i, "/db/execute", None),
    lambda i: post(i, "/db/execute", None, ("authorization", basic("bob:wrong"))),
    lambda i: frame(HEADERS, END_STREAM | END_HEADERS, i, frames.request())], ids=["no-login", "wrong-password", "unread-probe"])
def test_an_unauthenticated_client_holds_at_most_100_streams(node, users, request_on):
    node.start(*users)
    before = node.rss()
    with Client(node.http, NO_WINDOW) as c:
        seen = exchange(c, map(request_on, streams(3000)))
        assert set(limits(seen)) == {100} and refused(seen) == 2900
        assert SANITIZED or node.rss() - before < 12 << 20  # 3,000 streams would take 30 MB
        exchange(c, [frame(RST_STREAM, 0, i, struct.pack(">I", CANCEL)) for i in streams(100)])
        assert limits(exchange(c, [post(6001, "/db/execute", None, JAVA)])) == [5000]


def test_a_stream_beyond_an_acknowledged_limit_is_refused_without_closing(node, users):
    with Client(node.start(*users).http) as c:
        seen = exchange(c, [post(i, "/db/execute", None) for i in streams(101)])
        acknowledgements = [frame(SETTINGS, 1) for _ in limits(seen)]
        assert refused(seen) == refused(exchange(c, [*acknowledgements, post(203, "/db/execute", None)])) == 1


def test_public_reads_get_no_more_streams(node, users):
    Path(users[1]).write_text(json.dumps([{"username": "*", "perms": ["ready", "query"]}]))
    with Client(node.start(*users).http, NO_WINDOW) as c:
        assert refused(exchange(c, [post(i, "/db/query", b'["SELECT 1"]', JAVA) for i in streams(300)])) == 200


def test_a_burst_of_probes_needs_no_login(node, users):
    with Client(node.start(*users).http) as c:
        seen = exchange(c, [frame(HEADERS, END_STREAM | END_HEADERS, i, frames.request()) for i in streams(1000)])
        assert limits(seen) == [100] and collections.Counter(f[0] for f in seen)[HEADERS] == 1000


def test_a_node_that_is_short_of_memory_lowers_the_limit_instead_of_closing(node):
    node.start("-http-max-memory", str(64 << 20))
    with Client(node.http) as first, Client(node.http) as second:
        seen = exchange(first, [post(i, "/db/execute", None, JAVA) for i in streams(512)])
        assert limits(seen) == [100, 512] and refused(seen) == 0
        seen = exchange(second, [post(i, "/db/execute", None, JAVA) for i in streams(512)])
        assert limits(seen)[-1] == 100 and 0 < refused(seen) <= 412
        with Client(node.http) as third:
            assert limits(exchange(third, [post(1, "/db/execute", None, JAVA)])) == [100]
            first.s.close()
            wait_until(lambda: limits(exchange(third, [])) == [512], "the full limit")


def test_only_complete_requests_raise_the_offer(node):
    with Client(node.start().http, NO_WINDOW) as c:
        assert limits(exchange(c, [post(i, "/db/execute", None) for i in streams(100)])) == [100]
        assert limits(exchange(c, [frame(DATA, END_STREAM, i, b"[]") for i in streams(100)]))[-1] == 200
        assert limits(exchange(c, [frame(RST_STREAM, 0, i, struct.pack(">I", CANCEL)) for i in streams(100)]))[-1] == 100
        assert refused(exchange(c, [post(i, "/db/execute", None) for i in streams(200, first=201)])) == 0  # were in flight


def test_the_offer_is_computed_while_another_thread_decodes_a_call(node):
    """A compressed message is decoded off the connection's thread, and its call then holds more memory."""
    message = gzip.compress(statements(f"SELECT 'length ' || length('{'x' * 500000}') AS n"))
    call = "/rqlite.v1.Database/Query", struct.pack(">BI", 1, len(message)) + message, GRPC, ("grpc-encoding", "gzip")
    with Client(node.start().http) as c:
        exchange(c, [post(i, "/db/execute", None) for i in streams(60)])
        for stream in streams(10, first=121):
            c.send(post(stream, *call))
            assert b"length 500000" in c.answer(stream)


def test_many_waiting_calls_can_be_cancelled_at_once(node):
    with Client(node.start().http) as c:
        seen = exchange(c, [post(i, "/rqlite.v1.Database/Query", None, GRPC) for i in streams(2000)])
        assert refused(seen) == 0
        exchange(c, [frame(RST_STREAM, 0, i, struct.pack(">I", CANCEL)) for i in streams(2000)])
        c.send(post(4001, "/rqlite.v1.Database/Query", grpc_message(statements("SELECT 'still open'")), GRPC))
        assert b"still open" in c.answer(4001)


@pytest.mark.quick
@pytest.mark.parametrize("read", [
    ("/db/query", b'["SELECT 1"]'),
    ("/rqlite.v1.Database/Query", grpc_message(statements("SELECT 1")), GRPC),
    ("/v2/pipeline", b'{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}')], ids=["http", "grpc", "libsql"])
def test_unread_results_delay_further_reads_but_not_writes(node, read):
    def responded(seen):
        return [f[2] for f in seen if f[0] == HEADERS]

    def cancel(which):
        return [frame(RST_STREAM, 0, i, struct.pack(">I", CANCEL)) for i in which]

    with Client(node.start().http, NO_WINDOW) as c:
        seen = exchange(c, [*(post(i, *read) for i in streams(300)), post(601, "/db/execute", b'["CREATE TABLE t(a)"]')])
        while len(responded(seen)) < 101:
            seen.append(c.read())
        assert sorted(responded(seen + exchange(c, []))) == [*streams(100), 601]
        seen = exchange(c, cancel(streams(50, first=201)) + cancel(streams(10)))
        while len(responded(seen)) < 10:
            seen.append(c.read())
        assert sorted(responded(seen + exchange(c, []))) == [*streams(10, first=301)]
    node.stop()  # It would wait for any read that is still queued.


@pytest.mark.soak
@pytest.mark.parametrize("login", [None, "bob:secret"], ids=["open", "users"])
def test_one_java_client_completes_1000_concurrent_writes(node, users, login):
    if not shutil.which("javac"):
        pytest.skip("no JDK is installed")
    node.login = login
    node.start(*(users if login else [])).execute("CREATE TABLE t(a)")
    done = subprocess.run(["java", "-XX:TieredStopAtLevel=1", Path(__file__).with_name("ConcurrentWrites.java"),
                           f"http://127.0.0.1:{node.http}", basic("bob:secret")], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (0, "{HTTP_2 200=1000}\n"), done.stderr
    assert node.one("SELECT count(DISTINCT a) FROM t") == 1000
