"""Clients that mean harm: each is turned away, and others are served meanwhile and afterwards."""
import contextlib
import itertools
import json
import os
import resource
import select
import socket
import struct
import urllib.parse

import pytest

import frames
from conftest import SANITIZED, basic, is_closed, read_all, wait_until
from frames import (CONTINUATION, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE, Client,
                    frame)
from wrong_clock import HOUR, NEVER


def fine(node):
    assert node.get("/db/query?q=SELECT%201").results == [{"columns": ["1"], "types": ["integer"], "values": [[1]]}]


def is_refused(s, data):
    try:
        s.sendall(data)
        return False
    except ConnectionError:
        return True


GET = b"GET /readyz?noleader HTTP/1.1\r\nHost: x\r\n"
POST = b"POST /db/query HTTP/1.1\r\nHost: x\r\n"
SECOND = b"GET /smuggled HTTP/1.1\r\nHost: x\r\n\r\n"


@pytest.mark.parametrize("data", [
    POST + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"Content-Length: 5\r\nContent-Length: 6\r\n\r\n[]\r\n\r\n" + SECOND,
    POST + b"Content-Length: 5, 6\r\n\r\n[]\r\n\r\n" + SECOND,
    POST + b"Content-Length: +5\r\n\r\n12345" + SECOND,
    POST + b"Content-Length: -1\r\n\r\n" + SECOND,
    POST + b"Content-Length: 99999999999999999999\r\n\r\n" + SECOND,
    POST + b"Content-Length : 0\r\n\r\n" + SECOND,
    POST + b"Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"Transfer-Encoding:\x0bchunked\r\n\r\n0\r\n\r\n" + SECOND,
    POST + b"X: y\n Transfer-Encoding: chunked\r\n\r\n" + SECOND,
    GET + b"X: y\r\n folded: z\r\n\r\n" + SECOND,
    GET + b"\tX: y\r\n\r\n" + SECOND,
    GET + b"X: y\nZ: z\r\n\r\n" + SECOND,
    GET.replace(b"\r\n", b"\n") + b"\n" + SECOND,
    GET + b"X\0Y: z\r\n\r\n" + SECOND,
    GET + b"X: y\0z\r\n\r\n" + SECOND,
    GET + b"Host: y\r\n\r\n" + SECOND,
    GET + b": nameless\r\n\r\n" + SECOND,
    b"GET  /readyz HTTP/1.1\r\nHost: x\r\n\r\n" + SECOND,
    b"GET /readyz HTTP/1.1 \r\nHost: x\r\n\r\n" + SECOND,
    b"GET /readyz\r\n\r\n" + SECOND,
    b"GET /readyz HTTP/1.1\r\n\r\n" + SECOND,
])
def test_no_request_is_smuggled(running_node, data):
    got = running_node.raw(data, half_close=True)
    assert got.startswith((b"HTTP/1.1 400 ", b"HTTP/1.1 501 "))
    assert got.count(b"HTTP/1.1 ") == 1  # nothing behind it was taken for a request
    fine(running_node)


@pytest.mark.parametrize("chunks", [
    b"fffffffffffffffff\r\n",
    b"ffffffffffffffff\r\nx",
    b"5 \r\n12345\r\n0\r\n\r\n",
    b"0x5\r\n12345\r\n0\r\n\r\n",
    b"-5\r\n12345\r\n0\r\n\r\n",
    b"5\r\n1234567\r\n0\r\n\r\n",
    b"5\n12345\n0\n\n",
    b"1;" + b"x" * 100000 + b"\r\n1\r\n0\r\n\r\n",
    b"1;e=1\r\n1\r\n" * 20000,
    b"0\r\n" + b"X-Trailer: y\r\n" * 20000,
])
def test_bad_chunks_end_the_connection(running_node, chunks):
    got = running_node.raw(POST + b"Transfer-Encoding: chunked\r\n\r\n" + chunks + SECOND, half_close=True)
    assert got.startswith((b"HTTP/1.1 400 ", b"HTTP/1.1 413 ")) or got == b""
    assert b"404" not in got
    fine(running_node)


def test_header_bombs(running_node):
    for bomb in (b"X: y\r\n" * 300000, b"X: " + b"y" * 2000000, b"X" * 2000000, b"\r\n" * 1000000):
        with socket.create_connection(("127.0.0.1", running_node.http), 60) as s:
            try:
                s.sendall(GET + bomb if bomb != b"\r\n" * 1000000 else bomb)
            except OSError:
                pass
            got = read_all(s) if bomb[:2] != b"\r\n" else b""
        assert b" 200 " not in got
        fine(running_node)


def test_many_small_headers_within_the_limit_are_served(running_node):
    got = running_node.raw(GET + b"X: y\r\n" * 100000 + b"Connection: close\r\n\r\n")
    assert got.startswith((b"HTTP/1.1 200 ", b"HTTP/1.1 431 ", b"HTTP/1.1 400 "))
    fine(running_node)


def test_a_pipeline_without_end(running_node):
    """Answers that nobody reads do not pile up; those that are read come in order."""
    before = running_node.rss()
    one = b"GET /db/query?q=SELECT%20printf('%25.*c',%2010000,%20'x') HTTP/1.1\r\nHost: x\r\n\r\n"
    with socket.create_connection(("127.0.0.1", running_node.http), 60) as s:
        s.settimeout(1)
        sent = 0
        try:
            while sent < 100 << 20:
                sent += s.send(one * 100)
        except socket.timeout:
            pass
        assert sent < 100 << 20
        if not SANITIZED:
            assert running_node.rss() - before < 32 << 20
        fine(running_node)
    got = running_node.raw(b"".join(b"GET /db/query?q=SELECT%%20%d HTTP/1.1\r\nHost: x\r\n%s\r\n" %
                                    (i, b"Connection: close\r\n" if i == 999 else b"") for i in range(1000)))
    at = [got.index(b"[[%d]]" % i) for i in range(1000)]
    assert at == sorted(at)


H2 = frames.PREFACE + frame(SETTINGS)
UNFINISHED = {
    "header": [b"GET / HT", GET + b"X: y\r\n", frames.PREFACE[:10], H2 + frame(HEADERS, 0, 1, b"\x82")],
    "idle": [b"", H2],
    "stall": [POST + b"Content-Length: 100\r\n\r\n[", POST + b"Transfer-Encoding: chunked\r\n\r\n5\r\n12",
              H2 + frame(HEADERS, END_HEADERS, 1, frames.request("/db/query", "POST"))]}


def only_timeout(name):
    """Flags that make this HTTP timeout an hour, and keep the others from expiring."""
    return ["-http-%s-timeout=%s" % (other, "1h" if other == name else NEVER) for other in UNFINISHED]


@pytest.mark.quick
@pytest.mark.parametrize("timeout", UNFINISHED)
def test_slow_clients_are_cut_off(node, clock, timeout):
    node.start(*only_timeout(timeout))
    with contextlib.ExitStack() as stack:
        clients = []
        for begun in UNFINISHED[timeout]:
            clients.append(stack.enter_context(socket.create_connection(("127.0.0.1", node.http), 60)))
            clients[-1].sendall(begun)
        clock.advance(HOUR // 2)
        fine(node)
        assert not any(map(is_closed, clients))
        clock.advance_until(lambda: all(map(is_closed, clients)), "the end of the connections")
    fine(node)


def test_headers_that_drip_do_not_keep_a_connection(node, clock):
    """Each byte is progress, but the time for all of them is limited."""
    node.start(*only_timeout("header"))
    lines = itertools.chain([GET], itertools.repeat(b"X: y\r\n"))
    with socket.create_connection(("127.0.0.1", node.http), 60) as s:
        clock.advance_until(lambda: is_refused(s, next(lines)), "the end of the connection", step=HOUR // 6)
    fine(node)


# --- HTTP/2 -------------------------------------------------------------------------------


def flood(node, make, most=200000):
    """Send make(i), a few at a time, until the node closes.  It does, before all are sent."""
    with Client(node.http) as c:
        for i in range(0, most, 100):
            if not c.send(*(make(k) for k in range(i, i + 100))):
                break
        c.s.settimeout(20)
        try:
            c.until(lambda *_: False)
        except socket.timeout:
            return False
        return True


def test_rapid_reset(running_node):
    def make(i):
        stream = 2 * i + 1
        return (frame(HEADERS, END_STREAM | END_HEADERS, stream, frames.request("/db/query?q=SELECT%201")) +
                frame(RST_STREAM, 0, stream, struct.pack(">I", 8)))
    assert flood(running_node, make, 20000)
    fine(running_node)


def test_rapid_mistakes_that_we_have_to_reset(running_node):
    """The same with a fault in each stream instead, so that it is the node that resets it."""
    def make(i):
        stream = 2 * i + 1
        return (frame(HEADERS, END_STREAM | END_HEADERS, stream, frames.request("/db/query?q=SELECT%201")) +
                frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", 0x7fffffff)))
    assert flood(running_node, make, 20000)
    fine(running_node)


def test_continuation_flood(running_node):
    def make(i):
        if i == 0:
            return frame(HEADERS, END_STREAM, 1, frames.request())
        return frame(CONTINUATION, 0, 1, frames.field("x", "y" * 100))
    assert flood(running_node, make)
    fine(running_node)


def test_empty_continuation_flood(running_node):
    assert flood(running_node, lambda i: frame(CONTINUATION, 0, 1) if i else frame(HEADERS, END_STREAM, 1, frames.request()),
                 2000000)
    fine(running_node)


def test_header_list_bomb(running_node):
    """A few bytes on the wire that stand for megabytes: one field of the dynamic table, over and over."""
    big = b"\x40" + frames.text("x") + frames.text("y" * 4000)  # into the table
    with Client(running_node.http) as c:
        c.send(frame(HEADERS, 0, 1, frames.request() + big),
               *(frame(CONTINUATION, 0, 1, b"\xbe" * 16000) for _ in range(20)),
               frame(CONTINUATION, END_HEADERS, 1, b""))
        c.until(lambda kind, flags, stream, payload: kind in (GOAWAY, RST_STREAM, HEADERS))
    fine(running_node)


@pytest.mark.parametrize("make", [lambda i: frame(PING, 0, 0, b"12345678"),
                                  lambda i: frame(SETTINGS, 0, 0, struct.pack(">HI", 3, i + 1))])
def test_floods_of_frames_that_want_answers(running_node, make):
    """A client that reads no answers: they do not pile up."""
    before = running_node.rss()
    with Client(running_node.http) as c:
        c.s.settimeout(2)
        try:
            for i in range(0, 400000, 1000):
                if not c.send(*(make(k) for k in range(i, i + 1000))):
                    break
        except socket.timeout:
            pass
        if not SANITIZED:
            assert running_node.rss() - before < 32 << 20
        fine(running_node)


def test_more_streams_than_allowed(running_node):
    with Client(running_node.http) as c:
        c.send(*(frame(HEADERS, END_HEADERS, 2 * i + 1, frames.request("/db/query", "POST")) for i in range(5001)))
        seen, f = c.until(lambda kind, *_: kind in (RST_STREAM, GOAWAY))
        assert f
    fine(running_node)


def test_answers_that_nobody_reads(running_node):
    """One connection asks for many large ones, and gives none of them a window."""
    large = "/db/query?q=" + urllib.parse.quote("SELECT hex(zeroblob(100000)) FROM (VALUES(1),(2),(3),(4),(5),(6),(7),(8))")
    before = running_node.rss()
    with Client(running_node.http, struct.pack(">HI", 4, 0)) as c:  # SETTINGS_INITIAL_WINDOW_SIZE
        for i in range(250):
            c.get(2 * i + 1, large)
        for _ in range(100):  # The others wait for these to be read.
            assert c.until(lambda kind, *_: kind in (HEADERS, RST_STREAM))[1]
        if not SANITIZED:
            assert running_node.rss() - before < 150 << 20
        fine(running_node)


def test_answers_that_nobody_reads_may_take_all_memory(node):
    """Then others fail, perhaps at their first piece, or their connection ends; the node goes on."""
    node.start("-http-max-memory", str(8 << 20))
    large = "/db/query?q=" + urllib.parse.quote("SELECT hex(zeroblob(40000))")
    for _ in range(3):
        with Client(node.http, struct.pack(">HI", 4, 0)) as c:
            for i in range(100):
                c.get(2 * i + 1, large)
            answers = [c.until(lambda kind, *_: kind in (HEADERS, RST_STREAM)) for _ in range(100)]
            assert answers[0][1]
        wait_until(lambda: node.get(large).status == 200, "memory for others")


# --- memory that others need --------------------------------------------------------------


@pytest.fixture
def shared(node, directory):
    """Somebody may do all, and everybody may query, and ask whether it is ready."""
    path = os.path.join(directory, "users.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump([{"username": "bob", "password": "secret", "perms": ["all"]}, {"username": "*", "perms": ["ready", "query"]}] +
                  [{"username": "eve%d" % i, "password": "x", "perms": ["query"]} for i in range(3)], f)
    node.login = "bob:secret"
    node.start("-auth", path, "-http-max-memory", str(64 << 20))
    node.execute("CREATE TABLE t (x)")
    return node


def most_of_a_body(node, login, size, line=b"POST /db/query"):
    """A connection that has sent it and waits; None: it was answered, or has ended."""
    s = socket.create_connection(("127.0.0.1", node.http), 60)
    head = line + b" HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n" % size
    if login:
        head += b"Authorization: %s\r\n" % basic(login).encode()
    try:
        s.sendall(head + b"\r\n[" + b" " * (size - size // 20 - 1))
        if not select.select([s], [], [], 0.1)[0]:
            return s
    except OSError:
        pass
    s.close()
    return None


def take_all(node, logins, line=b"POST /db/query"):
    """Until not even the smallest is taken."""
    held = []
    for size in (16 << 20, 4 << 20, 1 << 20, 256 << 10, 64 << 10, 16 << 10):
        for login in logins:
            for _ in range(20):
                s = most_of_a_body(node, login, size, line)
                if not s:
                    break
                held.append(s)
    return held


def served(node):
    assert node.get("/readyz").status == 200 and node.get("/status").status == 200
    node.execute("INSERT INTO t VALUES (zeroblob(10000))")
    assert node.one("SELECT length('%s')" % ("x" * 100000)) == 100000
    assert len(node.one("SELECT hex(zeroblob(100000))")) == 200000


@pytest.mark.parametrize("logins", [[None], ["eve0:x"], ["eve0:x", "eve1:x", "eve2:x"]], ids=["stranger", "user", "users"])
def test_t3_bodies_that_never_end_leave_memory_to_others(shared, logins):
    held = take_all(shared, logins)
    assert len(held) >= 3
    for _ in range(3):
        for s in held:
            try:
                s.send(b" ")
            except OSError:
                pass
        served(shared)
    for s in held:
        s.close()


@pytest.mark.soak
def test_t3_no_user_shares_his_memory_with_another_by_chance(node, directory):
    path = os.path.join(directory, "users.json")
    names = ["u%d" % i for i in range(1500)]
    with open(path, "w", encoding="utf-8") as f:
        json.dump([{"username": name, "password": "x", "perms": ["all"]} for name in names], f)
    node.login = "u0:x"
    node.start("-auth", path, "-http-max-memory", str(64 << 20), "-http-stall-timeout", "1h")
    held = take_all(node, [name + ":x" for name in names[:3]])
    c = node.connect()
    for name in names[3:]:
        node.login = name + ":x"
        assert node.post("/db/query", ["SELECT 1" + " " * 30000], connection=c).status == 200, name
    for s in [c, *held]:
        s.close()


@pytest.mark.soak
@pytest.mark.quick("POST /snapshot")
@pytest.mark.parametrize("line", [b"GET /readyz", b"GET /db/query?q=SELECT%201", b"POST /snapshot", b"POST /"])
def test_t3_a_body_that_nobody_wants_takes_no_memory(shared, line):
    before = shared.rss()
    for login in (None, "bob:secret"):
        held = take_all(shared, [login], line)
        if not SANITIZED:
            assert shared.rss() - before < 12 << 20
        served(shared)
        for s in held:
            s.close()
    with socket.create_connection(("127.0.0.1", shared.http), 60) as s:  # a small one does not hurt
        for _ in range(2):
            s.sendall(GET + b"Content-Length: 2\r\n\r\n{}")
            assert s.recv(4096).startswith(b"HTTP/1.1 200 ")


def test_t3_many_requests_in_a_connection_leave_memory_to_others(shared):
    """Each is small, and none of them ever ends."""
    held = []
    for _ in range(30):  # whose requests are small, but the node's memory of them was not
        shared.get("/readyz?" + "x" * 5000)
    for _ in range(100):
        c = Client(shared.http)
        c.send(*(frame(HEADERS, END_HEADERS, 2 * i + 1, frames.request("/readyz", "GET")) for i in range(100)))
        held.append(c)
    served(shared)
    for c in held:
        c.s.close()


@pytest.mark.exhaustive
def test_t3_a_body_that_comes_too_slowly_is_ended(node, clock):
    """A byte now and then is not enough; a slow line is."""
    node.start(*only_timeout("stall"), "-cpus", "1")  # one HTTP thread, which fine() then waits for
    with socket.create_connection(("127.0.0.1", node.http), 60) as s, \
            socket.create_connection(("127.0.0.1", node.http), 60) as honest:
        s.sendall(POST + b"Content-Length: 1000000\r\n\r\n[")
        body = b'["SELECT 1"' + b" " * 999988 + b"]"
        honest.sendall(POST + b"Content-Length: 1000000\r\n\r\n")
        for i in range(0, len(body), 25000):  # for four hours
            clock.advance(HOUR // 10)
            fine(node)
            honest.sendall(body[i:i + 25000])
            is_refused(s, b" ")
        assert honest.recv(4096).startswith(b"HTTP/1.1 200 ")
        wait_until(lambda: is_refused(s, b" "), "the end of the slow request")


@pytest.mark.exhaustive
def test_idle_connections_cost_little(running_node):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    n = min(2000, (hard if hard > 0 else 4096) - 200)
    if soft < n + 200:
        resource.setrlimit(resource.RLIMIT_NOFILE, (n + 200, hard))
    before = running_node.rss()
    held = []
    try:
        for _ in range(n):
            s = socket.create_connection(("127.0.0.1", running_node.http), 60)
            s.sendall(GET + b"\r\n")
            held.append(s)
        for s in held:
            assert s.recv(4096)
        fine(running_node)
        if not SANITIZED:
            assert running_node.rss() - before < n * 8192
    finally:
        for s in held:
            s.close()


@pytest.fixture(scope="module")
def running_node(tmp_path_factory):
    from conftest import Node
    node = Node(str(tmp_path_factory.mktemp("hostile")))
    node.start()
    yield node
    node.clean_up()
