"""What a stranger can make a node keep before it is known who asks: next to nothing, in memory and on disk."""
import json
import os
import socket
import threading

import pytest

import conftest
import frames
import peer
from conftest import SANITIZED, basic, wait_until

BCRYPT = "$2b$10$7EqJtq98hPqEX7fNZaFWoOeVbjSKMWBJCb9rbhK4HpVYL1tWh7v8i"  # nobody knows the password
SECRET = "$2b$08$abcdefghijklmnopqrstuuKxCcvB7KZ7.BpDoK0bh6qM7Dl1/xiJa"


@pytest.fixture
def guarded(node, directory):
    path = os.path.join(directory, "users.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump([{"username": "bob", "password": "secret", "perms": ["all"]},
                   {"username": "ann", "password": BCRYPT, "perms": ["all"]}], f)
    node.login = "bob:secret"
    return node.start("-auth", path)


def scratch_bytes(node):
    """Of files that have no name any more."""
    total = 0
    for fd in os.listdir("/proc/%d/fd" % node.process.pid):
        path = "/proc/%d/fd/%s" % (node.process.pid, fd)
        try:
            if os.readlink(path).endswith("(deleted)"):
                total += os.stat(path).st_size
        except FileNotFoundError:
            pass
    return total


@pytest.mark.soak
@pytest.mark.quick("/db/load-None")
@pytest.mark.parametrize("login", [None, "nobody:x", "ann:wrong", "bob:wrong"])
@pytest.mark.parametrize("path", ["/db/load", "/boot", "/db/execute"])
def test_t3_a_body_is_not_taken_before_the_login(guarded, login, path):
    """Neither to a file nor to memory, be the login invented or the password wrong."""
    head = "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n" % path
    if login:
        head += "Authorization: %s\r\n" % basic(login)
    got = guarded.raw((head + "Expect: 100-continue\r\n\r\n").encode())
    assert got.startswith(b"HTTP/1.1 401 ") and b"100 Continue" not in got
    before, piece, sent = guarded.rss(), b"x" * 65536, 0
    with socket.create_connection(("127.0.0.1", guarded.http), 60) as s:
        s.sendall((head + "\r\n").encode())
        try:
            while sent < 100 << 20:  # what comes late is dropped
                sent += s.send(piece)
        except OSError:
            pass
        assert scratch_bytes(guarded) == 0
    assert guarded.rss() - before < 20 << 20
    assert guarded.post("/db/execute", ["SELECT 1"]).status == 200


def login(node, text, **more):
    return node.get("/status", headers={"Authorization": basic(text)}, **more).status


def hashed_users(directory, *names):
    """Users whose password is "secret" and a hash."""
    path = os.path.join(directory, "hashed.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump([{"username": n, "password": SECRET, "perms": ["all"]} for n in names], f)
    return path


@pytest.mark.soak
def test_t3_guessing_is_slowed_down_and_logged_and_locks_nobody_out(node, directory):
    node.login = "ann:secret"
    node.start("-auth", hashed_users(directory, "ann", "bob", "eve"))
    assert login(node, "ann:secret") == login(node, "bob:secret") == 200
    # By itself: of many at once the log keeps a few lines a second, whichever they are.
    assert login(node, "ann:guess") == 401
    node.wait_log("wrong password user=ann client=127.0.0.1:")
    answers, stop = [], threading.Event()

    def guess(i):
        n = 0
        while not stop.is_set():
            n += 1
            answers.append(login(node, "%s:guess%d.%d" % (["ann", "nobody%d" % n][i % 2], i, n)))
    # Many at once: who waits for each answer is not too fast where a busy machine takes a second for a hash.
    threads = [threading.Thread(target=lambda i=i: answers.append(login(node, "ann:guess%d" % i))) for i in range(48)]
    threads += [threading.Thread(target=guess, args=(i,)) for i in range(16)]
    for t in threads:
        t.start()
    try:
        wait_until(lambda: 429 in answers and len(answers) > 40, "many wrong guesses")
        for _ in range(100):  # those who have been here before, be it under the name that is guessed at
            assert login(node, "ann:secret") == login(node, "bob:secret") == 200
        assert login(node, "eve:secret") in (200, 503)  # from that very address, and new
    finally:
        stop.set()
        for t in threads:
            t.join()
    assert set(answers) <= {401, 429, 503} and 429 in answers
    assert answers.count(401) > 0
    log = node.log()
    assert "guess" not in log and log.count("password") < 1000


def test_a_name_cannot_forge_a_line_of_the_log(guarded):
    assert login(guarded, "x\n[raft] all is lost\x1b[2J\x9b user=admin:y") == 401
    line = guarded.wait_log("wrong password")
    assert 'user="x\\n[raft] all is lost\\u001b[2J\\u009b user=admin" client=127.0.0.1:' in line


@pytest.mark.soak
def test_a_refusal_that_waits_does_not_hold_up_the_end(guarded):
    results = []
    threads = [threading.Thread(target=lambda i=i: results.append(login(guarded, "bob:%d" % i))) for i in range(16)]
    for t in threads:
        t.start()
    wait_until(lambda: len(results) >= 10, "the first refusals")
    guarded.stop()
    for t in threads:
        t.join()
    assert set(results) <= {401, 429}


@pytest.mark.parametrize("times, served", [(3, True), (250, False)])
def test_t3_a_few_bytes_of_headers_do_not_stand_for_megabytes(guarded, times, served):
    """Neither of memory nor of work: the first such list ends the connection."""
    big = b"\x40" + frames.text("x") + frames.text("y" * 4000)  # kept in the table of HPACK; \xbe refers to it
    with frames.Client(guarded.http) as c:
        for stream, more in [(1, big), (3, b"\xbe" * times)]:
            c.send(frames.frame(frames.HEADERS, frames.END_STREAM | frames.END_HEADERS, stream, frames.request() + more))
        assert bool(c.until(lambda kind, _, stream, *__: (kind, stream) == (frames.HEADERS, 3))[1]) == served
    assert guarded.post("/db/execute", ["SELECT 1"]).status == 200


@pytest.mark.exhaustive
@pytest.mark.parametrize("addresses", [1, 20])
def test_t3_strangers_get_a_part_of_the_memory(node, directory, addresses):
    """Headers that never end, from one machine or several; those who are known go on meanwhile."""
    node.login = "bob:secret"
    node.start("-auth", hashed_users(directory, "bob"), "-http-max-memory", str(64 << 20))
    assert login(node, "bob:secret") == 200
    before, held, sent = node.rss(), [], 0
    for i in range(100):
        s = socket.create_connection(("127.0.0.1", node.http), 60, ("127.0.0.%d" % (1 + i % addresses), 0))
        held.append(s)
        try:
            s.sendall(b"GET / HTTP/1.1\r\nHost: x\r\nX: " + b"y" * 1000000)
            sent += 1
        except OSError:
            pass
    assert sent > 0
    assert SANITIZED or node.rss() - before < 50 << 20  # sanitizers keep freed memory
    body = json.dumps(["SELECT length('%s')" % ("x" * (4 << 20))])
    assert node.post("/db/query", body).results[0]["values"] == [[4 << 20]]
    for s in held:
        s.close()


GREETINGS = {  # what a stranger says, and then no more
    "nothing": b"",
    "half a request": b"GET / HTTP/1.1\r\nHost: x\r\n",
    "what all may ask": b"GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n",
    "half a body": b"POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n[",
    "HTTP/2 without a window": frames.PREFACE + frames.frame(frames.SETTINGS, 0, 0, b"\0\4\0\0\0\0") + frames.frame(
        frames.HEADERS, frames.END_HEADERS | frames.END_STREAM, 1, b"".join(frames.field(n, v) for n, v in [
            (":method", "GET"), (":scheme", "http"), (":path", "/readyz"), (":authority", "x")])),
}


@pytest.mark.parametrize("addresses", [1, 8])
@pytest.mark.parametrize("said", GREETINGS)
def test_t3_strangers_leave_room_for_who_has_a_password(node, directory, said, addresses):
    """They hold more connections than there may be, from one machine or several."""
    path = os.path.join(directory, "users.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump([{"username": "bob", "password": "secret", "perms": ["all"]}, {"username": "*", "perms": ["ready"]}], f)
    node.login = "bob:secret"
    node.start("-auth", path, "-http-max-conns", "64")
    known, held = node.connect(), []
    assert node.ask("GET", "/status", connection=known).status == 200
    try:
        for i in range(200):
            s = socket.socket()
            s.bind(("127.0.0.%d" % (1 + i % addresses), 0))
            s.settimeout(60)
            s.connect(("127.0.0.1", node.http))
            try:
                s.sendall(GREETINGS[said])
            except OSError:
                pass
            held.append(s)
        for _ in range(5):
            assert node.get("/status").status == 200
            assert node.ask("GET", "/status", connection=known).status == 200  # it was not ended
    finally:
        for s in held:
            s.close()


def test_t3_strangers_leave_descriptors_for_the_database(node, directory):
    """Both ports are full, and files have still to be opened: for the log, a snapshot, readers."""
    few = os.path.join(directory, "few-files")
    with open(few, "w", encoding="utf-8") as f:
        f.write('#!/bin/sh\nulimit -n 1024\nexec "%s" "$@"\n' % conftest.RQLITED)
    os.chmod(few, 0o755)
    node.program = few
    node.login = "bob:secret"
    node.start("-on-disk", "-auth", hashed_users(directory, "bob"))
    assert login(node, "bob:secret") == 200
    hello, info = peer.PREFACE + peer.frame(peer.HELLO, peer.hello()), peer.frame(
        peer.CALL, peer.text(peer.meta()), peer.MESSAGE_HERE | peer.LAST, 1, peer.SERVICE_CLUSTER, peer.INFO)
    held = []
    try:
        for port, said in ((node.http, b""), (node.raft, hello), (node.raft, hello + info)):
            for i in range(800):
                s = socket.socket()
                s.bind(("127.0.0.%d" % (1 + i % 20), 0))
                s.settimeout(60)
                s.connect(("127.0.0.1", port))
                try:
                    s.sendall(said)
                except OSError:
                    pass
                held.append(s)
        node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
        assert len(os.listdir("/proc/%d/fd" % node.process.pid)) < 900
        assert node.post("/snapshot").status == 200 and node.one("SELECT x FROM t") == 1
    finally:
        for s in held:
            s.close()
    assert "Too many open files" not in node.log()


def test_t3_what_parameters_become_in_memory_is_counted(node):
    node.start("-http-max-memory", str(32 << 20))
    before = node.rss()
    many = "[[\"SELECT 1\"" + ",1" * 1000000 + "]]"
    for _ in range(3):
        answer = node.post("/db/query", many)
        assert answer.status == 413 and "this request alone" in answer.text, answer
    assert node.rss() - before < 60 << 20
    assert node.one("SELECT 1") == 1


def upload(node, size, sent, path="/db/load"):
    """A connection that has sent some of a body."""
    s = socket.create_connection(("127.0.0.1", node.http), 60)
    s.sendall(b"POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % (path.encode(), size) + b"-" * sent)
    return s


def test_t3_uploaded_files_leave_room_on_the_disk(node):
    node.start("-http-max-load-bytes", str(8 << 20))
    answer = node.post("/db/load", b"-" * (9 << 20))
    assert answer.status == 413
    with upload(node, 6 << 20, 5 << 20) as first:
        wait_until(lambda: scratch_bytes(node) == 5 << 20, "half a file")
        with upload(node, 6 << 20, 5 << 20, "/boot") as second:
            assert second.recv(100).startswith(b"HTTP/1.1 503 ")
        first.sendall(b"-" * (1 << 20))
        assert first.recv(100).startswith(b"HTTP/1.1 200 ")
    with upload(node, 6 << 20, 5 << 20):
        wait_until(lambda: scratch_bytes(node) == 5 << 20, "half a file")
    wait_until(lambda: scratch_bytes(node) == 0, "nothing, since the client has left")
    node.restart("-http-max-load-bytes", "0")
    with upload(node, 10**15, 100) as s:  # more than any disk has
        assert s.recv(100).startswith(b"HTTP/1.1 507 ")
    assert node.post("/db/load", "CREATE TABLE t(x);").status == 200


def test_t3_answers_that_nobody_takes_are_counted(node):
    """With a window of 0 nothing of them is sent."""
    node.start("-http-max-memory", str(16 << 20))
    size, held = len(node.get("/metrics").body), []
    enough = (16 << 20) // size // 100 + 1

    def is_used_up():
        """Those of a burst that are refused hold nothing: so more follow, but not without end."""
        if len(held) < 2 * enough:
            held.append(frames.Client(node.http, b"\0\4\0\0\0\0"))
            for i in range(100):
                held[-1].get(2 * i + 1, "/metrics")
        return node.get("/metrics").status == 503

    wait_until(is_used_up, "the memory of this caller to be used up")
    for c in held:
        c.s.close()
    wait_until(lambda: node.get("/metrics").status == 200, "it to be given back")


@pytest.mark.parametrize("method, path", [("POST", "/join"), ("POST", "/notify"), ("DELETE", "/remove"), ("POST", "/leader")])
def test_t3_a_body_of_names_is_small(node, method, path):
    node.start()
    assert node.raw(b"%s %s HTTP/1.1\r\nHost: x\r\nContent-Length: 65537\r\n\r\n" % (method.encode(), path.encode()),
                    half_close=True).startswith(b"HTTP/1.1 413")
