"""No read can hurt others: it ends, it fits into memory and on the disk, and nobody waits for it for long."""
import contextlib
import glob
import json
import os
import re
import select
import socket
import sqlite3
import struct
import time
import urllib.parse

import pytest

import frames
import test_raft_port as port
from conftest import SANITIZED, basic, wait_until
from followers import Stream
from test_entries_that_end_nodes import Boom

COUNTING = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) SELECT %s FROM c"
SILENT = COUNTING % "count(*)"  # endless, and without a single row
NAPPING = COUNTING % "count(boom('nap'))"  # the same, but it leaves the processor to others


@pytest.fixture
def naps(directory):
    """The flags that NAPPING needs."""
    boom = Boom(directory)
    boom.arm()
    return boom.flags


def path(sql, more="", endpoint="/db/query"):
    return endpoint + "?q=" + urllib.parse.quote(sql) + more


def hang_up(client):
    """Leave at once; who only closes may have closed one direction, and is given some seconds."""
    client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


@contextlib.contextmanager
def asking(node, sql, more="", n=1):
    """n clients that wait for the answer to a read."""
    clients = [node.connect() for _ in range(n)]
    try:
        for c in clients:
            c.request("GET", path(sql, more))
        yield clients
    finally:
        for c in clients:
            if c.sock:
                hang_up(c)


def running(node):
    """Reads that are being carried out."""
    return node.get("/status?key=store.sqlite3.conn_pool_stats.ro.in_use").json


def test_a8_an_endless_strong_read_holds_up_no_write(node):
    node.start()
    node.execute("CREATE TABLE t(x)")
    for more in ("&level=strong", "&level=linearizable"):
        with asking(node, SILENT, more):
            wait_until(lambda: running(node) == 1, "a read under way")
            node.execute("INSERT INTO t VALUES(1)")
            assert node.one("SELECT count(*) > 0 FROM t", params="?level=strong") == 1
    request = node.post("/db/request?level=strong&raft_index", ["SELECT count(*) FROM t"]).json
    assert request["results"][0]["values"] == [[2]] and request["raft_index"] > 0


@pytest.mark.soak
def test_a8_reads_leave_enough_files_to_writes(node):
    node.launch(command=["prlimit", "--nofile=128:128", *node.command()]).wait_ready()
    writer = node.connect()
    node.execute("CREATE TABLE t(a, b)", "INSERT INTO t " + COUNTING % "i, hex(randomblob(100))" + " LIMIT 160000",
                 connection=writer)
    files = "/proc/%d/fd" % node.process.pid
    with asking(node, "SELECT 1", n=50) as clients:
        for c in clients:  # all are let in before there are too many files
            assert answer(c)[0] == 200
        for c in clients:
            c.request("GET", path("SELECT x.b FROM t x, t y ORDER BY x.b || y.b LIMIT 1 OFFSET 99999999"))
        wait_until(lambda: len(os.listdir(files)) > 90, "reads that have many files open")
        time.sleep(1)  # they want ever more
        for i in range(3):
            got = node.post("/db/execute", ["CREATE INDEX i%d ON t(b)" % i], connection=writer)
            assert got.status == 200 and "error" not in got.text, got
    writer.close()
    assert "could not apply" not in node.log()


def answer(client):
    r = client.getresponse()
    return r.status, r.read().decode()


@pytest.mark.soak
def test_a8_reads_that_want_all_memory_get_little_of_it(node):
    node.start("-db-max-read-memory", str(32 << 20))
    node.execute("CREATE TABLE t(x)")
    greedy = ["SELECT length(randomblob(900000000))",
              COUNTING % "length(group_concat(hex(zeroblob(1000))))",
              COUNTING % "length(json_group_array(hex(zeroblob(1000))))",
              "SELECT length(replace(hex(zeroblob(100000)), '00', hex(zeroblob(1000))))"]
    n = 4 if SANITIZED else 100  # slow reads that keep others waiting are interrupted for that instead
    peak = node.rss()
    for sql in greedy:
        with asking(node, sql, n=n) as clients:
            while clients:
                node.execute("INSERT INTO t VALUES(1)")
                peak = max(peak, node.rss())
                status, text = answer(clients.pop())
                assert status == 200 and "-db-max-read-memory" in text, text
    assert SANITIZED or peak < 400 << 20  # sanitizers add shadow memory
    assert node.one("SELECT count(*) FROM t") == 4 * n


def test_a8_a_text_of_very_many_short_reads_has_a_time_limit(node):
    node.start()
    for path in "/db/query", "/db/request":
        assert "timeout" in node.post(path + "?db_timeout=10ms", ["SELECT 1;" * 1000000]).text, path


@pytest.mark.exhaustive
def test_a8_a_read_has_a_time_limit(node):
    node.start("-db-max-read-time", "300ms")
    for more in ("", "&level=strong", "&db_timeout=1h"):
        assert "-db-max-read-time" in node.get(path(SILENT, more)).text
    assert node.get(path(SILENT, "&db_timeout=10ms")).results == [{"error": "query timeout"}]
    assert "-db-max-read-time" in node.post("/db/request", [SILENT]).text


def over_http_1(node, target):
    c = node.connect()
    c.request("GET", target)
    return c.close


def over_http_2(node, target):
    c = frames.Client(node.http)
    c.get(1, target)

    def leave():  # the connection stays
        c.send(frames.frame(frames.RST_STREAM, 0, 1, bytes([0, 0, 0, 8])))
        leave.client = c
    return leave


def over_the_raft_port(node, target):
    sql = urllib.parse.unquote(target.partition("?q=")[2]).encode()
    statement = b"\x0a" + bytes([len(sql)]) + sql
    c = port.Peer(node, port.PREFACE + port.hello() + port.call(2, 1, b"\x0a" + bytes([len(statement)]) + statement))
    return c.s.close


@pytest.mark.parametrize("ask", (over_http_1, over_http_2, over_the_raft_port))
def test_a8_a_read_ends_when_its_client_leaves(node, naps, ask):
    node.start(*naps)
    leave = ask(node, path(NAPPING))
    wait_until(lambda: running(node) == 1, "a read under way")
    leave()
    wait_until(lambda: running(node) == 0, "its end", 10)


@pytest.mark.soak
def test_a8_so_does_one_that_was_forwarded(cluster, naps):
    cluster.start(3, *naps)
    leader, follower = cluster.leader(), cluster.follower()
    body = json.dumps([NAPPING])
    for target in ("/db/query", "/db/query?level=strong", "/db/request?level=weak"):
        c = follower.connect()
        c.request("POST", target, body)
        wait_until(lambda: running(leader) == 1, "a read under way")
        hang_up(c)
        wait_until(lambda: running(leader) == 0, "its end", 10)
    with socket.create_connection(("127.0.0.1", follower.http)) as s:
        s.sendall(b"POST /db/request?level=weak HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (
            len(body), body.encode()))
        wait_until(lambda: running(leader) == 1, "a read under way")
        follower.kill()
        wait_until(lambda: running(leader) == 0, "its end", 20)


def test_a8_so_does_a_dump_of_rows_that_take_long_to_compute(node):
    node.start().execute("CREATE TABLE u(a)", "WITH c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT 10000) INSERT INTO u SELECT i FROM c",
                         "ALTER TABLE u ADD b AS (%s)" % "+".join(["length(hex(zeroblob(30000000+a)))"] * 2))
    c = node.connect()
    c.request("GET", "/db/backup?fmt=sql")
    wait_until(lambda: glob.glob(node.in_data("scratch", "copy-*")), "a dump under way")
    hang_up(c)
    wait_until(lambda: not glob.glob(node.in_data("scratch", "copy-*")), "its end")
    node.stop()


@pytest.mark.exhaustive
@pytest.mark.skipif(SANITIZED, reason="a sanitizer keeps what is freed")
def test_a8_a_dump_has_little_memory_for_computed_columns(node):
    node.start().execute("CREATE TABLE u(a)", "INSERT INTO u VALUES(1)",
                         *("ALTER TABLE u ADD b%d AS (printf('%%.*c', 60000000+a+%d, 'x'))" % (i, i) for i in range(30)))
    assert "VALUES(1);" in node.get("/db/backup?fmt=sql").text
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as f:
        assert int(re.search(r"VmHWM:\s+(\d+)", f.read()).group(1)) < 900 << 10  # kB; all at once would be twice that


@pytest.mark.exhaustive
def test_a8_the_echo_of_a_statement_counts_as_an_answer(node):
    node.start("-http-max-memory", "100000000")
    assert node.post("/db/sql", ["SELECT 1 --" + "<" * 100000]).status == 200
    answer = node.post("/db/sql", ["SELECT 1 --" + "<" * 10000000])
    assert answer.status in (413, 503) and "memory" in answer.text, answer.status


def test_a8_statements_that_are_only_looked_at_have_their_time_limit(node):
    answer = node.start().post("/db/sql?db_timeout=1us", ["SELECT 1"] * 20000)
    assert "query timeout" in answer.text, answer.text[:200]


def slow_to_check(directory):
    """A SQLite file of a few pages whose check takes minutes: a column has to be computed for it."""
    path_ = os.path.join(directory, "slow.sqlite")
    work = "+".join(["length(hex(zeroblob(1000+a)))"] * 600)
    c = sqlite3.connect(path_)
    c.executescript("CREATE TABLE t(a); INSERT INTO t SELECT 1 FROM (%s LIMIT 100000); PRAGMA writable_schema=ON;"
                    "UPDATE sqlite_schema SET sql='CREATE TABLE t(a, g AS (%s) NOT NULL)'" % (COUNTING % "i", work))
    c.close()
    with open(path_, "rb") as f:
        return f.read()


def test_a8_a_load_ends_when_its_client_leaves(cluster, directory):
    cluster.start(2)
    leader, file = cluster.leader(), slow_to_check(directory)
    leader.execute("CREATE TABLE mine(x)")
    for node in (leader, cluster.follower()):
        c = node.connect()
        c.request("POST", "/db/load", file)
        wait_until(lambda: running(leader) == 1, "a load under way")
        hang_up(c)
        wait_until(lambda: running(leader) == 0, "its end", 10)
    assert leader.one("SELECT count(*) FROM mine") == 0


def test_a8_so_does_one_whose_few_steps_take_long(node, directory):
    node.start()
    if node.query("SELECT CAST(0.1 + 0.2 AS TEXT)") == [["0.3"]]:
        pytest.skip("built with the system's SQLite, which does not end amid a step")
    c = sqlite3.connect(os.path.join(directory, "heavy"))
    c.execute("CREATE TABLE t(a, b)")
    c.execute("INSERT INTO t VALUES(?, ?)", ("a" * 2000000, "%" + "a" * 900 + "b"))
    c.executescript("CREATE INDEX i ON t(%s); PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql=replace(sql, '=', 'LIKE')"
                    % "+".join(["(a = b)"] * 30))
    c.close()
    c = node.connect()
    with open(os.path.join(directory, "heavy"), "rb") as f:
        c.request("POST", "/db/load", f.read())
    wait_until(lambda: running(node) == 1, "a load under way")
    assert not select.select([c.sock], [], [], 0.3)[0], c.getresponse().read()
    hang_up(c)
    wait_until(lambda: running(node) == 0, "its end", 10)


@pytest.mark.exhaustive
def test_a8_a_user_without_a_reader_does_not_wait_for_all_of_another(node, directory):
    with open(os.path.join(directory, "users"), "w", encoding="ascii") as f:
        json.dump([{"username": "*", "perms": ["query"]}, {"username": "root", "password": "x", "perms": ["all"]}], f)
    node.login = "root:x"
    node.start("-auth", f.name, "-db-max-ro-conns", "4")
    endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"
    with asking(node, endless, "&db_timeout=200ms", n=200) as clients:
        assert select.select([c.sock for c in clients], [], [], 60)[0]
        assert node.get(path("SELECT 1"), headers={"Authorization": basic("root:x")}).status == 200
        assert node.get("/db/backup").status == 200
        with Stream(node, "q=SELECT+1", path="/db/watch") as s:
            assert s.next().data["results"]
        assert len(select.select([c.sock for c in clients], [], [], 0)[0]) < 150


@pytest.mark.exhaustive
def test_a8_endless_reads_do_not_use_up_all_readers(node, naps):
    node.start("-db-max-ro-conns", "20", *naps)
    node.execute("CREATE TABLE t(x)")
    with asking(node, NAPPING, n=60):
        wait_until(lambda: running(node) >= 20, "as many reads as may run")
        for _ in range(20):
            assert node.get("/readyz").status == 200
            assert node.get("/status").status == 200
            node.execute("INSERT INTO t VALUES(1)")
            assert "error" not in node.post("/db/request", ["INSERT INTO t VALUES(1)"]).text
        assert node.post("/snapshot").status == 200
        assert node.one("SELECT count(*) FROM t") == 40


@pytest.mark.soak("disk")
def test_a8_a_node_stops_though_a_read_never_ends(node, directory, mode):
    boom = Boom(directory)
    node.start(*boom.flags, *mode)
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    boom.arm()
    with asking(node, "SELECT boom('held') FROM t"):
        wait_until(lambda: running(node) == 1, "a read under way")
        node.execute("INSERT INTO t VALUES(2)")
        node.stop()
    assert "pre-close snapshot failed" not in node.log() and "snapshot-on-close took" in node.log()
    node.start(*boom.flags, *mode)
    assert node.one("SELECT sum(x) FROM t") == 3


@pytest.mark.soak
def test_large_values_count_before_they_are_written(cluster):
    """As JSON such a text is six times as long; 300 MB would be wanted."""
    cluster.start(2, "-http-max-memory", str(25 << 20))
    leader, follower = cluster.leader(), cluster.follower()
    sql = "SELECT replace(hex(zeroblob(2500000)), '0', char(1))"
    small = "SELECT length(replace(hex(zeroblob(2500000)), '0', char(1)))"
    for node in (leader, follower):
        before = node.rss(), leader.rss()
        with asking(node, sql, n=10) as clients:
            for c in clients:
                text = answer(c)[1]
                assert "too much memory" in text or "results are too large" in text, text[:200]
        assert node.one(small) == 5000000
        assert node.rss() - before[0] < 150 << 20 and leader.rss() - before[1] < 150 << 20


@pytest.mark.exhaustive
def test_a8_a_large_body_is_not_read_by_a_thread_that_others_need(node):
    def cpu_aside():
        for task in glob.glob("/proc/%d/task/*/stat" % node.process.pid):
            with contextlib.suppress(OSError), open(task, encoding="ascii") as f:
                name, _, rest = f.read().rpartition(")")
                if name.endswith("http-aside"):
                    return sum(map(int, rest.split()[11:13]))
        return 0

    node.start()
    assert node.post("/db/query", b'[["SELECT ?",' + b"1e-300," * 1000000 + b"1]]").results[0]["values"] == [[1e-300]]
    assert cpu_aside() > 0
    assert node.post("/db/execute", b'["SELECT 1",' + b" " * 2000000 + b"x]").status == 400


@pytest.mark.soak
def test_a8_clients_take_turns_with_large_bodies(node):
    node.start()
    body = b'[["SELECT ?",' + b"1e-300," * 1000000 + b"1]]"
    many = [socket.create_connection(("127.0.0.1", node.http), 60, ("127.0.0.2", 0)) for _ in range(8)]
    head = b"POST /db/query HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % len(body)
    for piece in head + body[:-1], body[-1:]:  # so all are complete at once
        for s in many:
            s.sendall(piece)
    assert node.post("/db/query", b'["SELECT 1"' + b" " * 1100000 + b"]").status == 200
    answered = select.select(many, [], [], 0)[0]
    for s in many:
        s.close()
    assert len(answered) < len(many)
