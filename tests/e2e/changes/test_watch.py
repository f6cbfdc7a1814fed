"""Live queries [live-queries].  That nothing was sent shows in what comes next, never by waiting."""
import json
import os
import socket
import sqlite3
import struct
import threading
import urllib.parse

import pytest

from conftest import basic, wait_until
from proxy import Network

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT %d UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"


def path_of(sql, params=""):
    return "/db/watch?q=" + urllib.parse.quote(sql) + params


class Watcher:
    def __init__(self, node, sql, params="", login=None, window=0):
        self.connection = node.connect()
        if window:
            self.connection.sock = socket.socket()
            self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
            self.connection.sock.settimeout(self.connection.timeout)
            self.connection.sock.connect((node.host, node.http))
        self.connection.request("GET", path_of(sql, params), headers={"Authorization": basic(login)} if login else {})
        self.answer = self.connection.getresponse()
        assert (self.answer.status, self.answer.headers["Content-Type"]) == (200, "text/event-stream")

    def line(self):
        """The next data."""
        while True:
            line = self.answer.readline()
            assert line, "the stream has ended"
            if line.startswith(b"data: "):
                assert self.answer.readline() == b"\n"
                return line[6:-1]

    def next(self):
        """Its rows, or its error."""
        whole = json.loads(self.line())
        return whole.get("error") or whole["results"][0].get("error") or whole["results"][0].get("values", [])

    def until(self, wanted):
        """All that came before."""
        return list(iter(self.next, wanted))

    def close(self):
        """By a reset: after a mere end of file the node waits for some seconds."""
        if self.connection.sock:
            self.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.answer.close()
        self.connection.close()


@pytest.fixture
def watch():
    made = []
    yield lambda *args, **more: made.append(Watcher(*args, **more)) or made[-1]
    for w in made:
        w.close()


def figures(node):
    return node.get("/status?key=http.watch").json


def test_messages_are_answers_of_queries(running, watch):
    node = running
    node.execute("CREATE TABLE t(r REAL, b BLOB, s)", "INSERT INTO t VALUES(1, x'00ff', 'a' || char(10, 10, 13))")
    forms = ["", "&associative", "&exact", "&blob_array", "&qualify_columns", "&associative&exact&db_timeout=9s&level=none"]
    watchers = [watch(node, "SELECT * FROM t", form + "&pretty&timings&raft_index") for form in forms]
    for _ in range(2):
        assert [w.line() for w in watchers] == [node.get("/db/query?q=SELECT+*+FROM+t" + form).body.strip() for form in forms]
        node.execute("INSERT INTO t VALUES(2.5, NULL, printf('%20000d', 1))")


def test_what_makes_no_sense_is_refused(node, watch):
    node.start()
    node.execute("CREATE TABLE t(a)")
    for path in ["/db/watch", path_of("PRAGMA journal_mode=off")] + [path_of("SELECT 1", p) for p in ("&tx", "&level=strong", "&freshness=1s")]:
        assert node.get(path).status == 400, path
    assert node.post(path_of("SELECT 1")).status == 405
    assert node.get(path_of("SELECT 1"), headers={"Origin": "http://evil.example"}).status == 403
    for sql in "INSERT INTO t VALUES(1) RETURNING a", "SELECT 1; DROP TABLE t":
        assert watch(node, sql).next() == "attempt to change database via query operation"
    assert node.one("SELECT count(*) FROM t") == 0
    assert watch(node, "SELECT 9e999").next() == [["Infinity"]]


def test_many_watchers_cost_one_evaluation_and_other_tables_none(node, watch):
    node.start("-changes-max-size=0")
    node.execute("CREATE TABLE t(a)", "CREATE TABLE other(a)", "CREATE VIEW v AS SELECT max(a) FROM t")
    watchers = [watch(node, "SELECT * FROM v") for _ in range(100)]
    assert [w.next() for w in watchers] == [[[None]]] * 100
    witness = watch(node, "SELECT count(*) FROM other")
    assert witness.next() == [[0]]
    node.execute("INSERT INTO other VALUES(1)")
    assert witness.next() == [[1]]
    node.execute("INSERT INTO t VALUES(5)")
    assert [w.next() for w in watchers] == [[[5]]] * 100
    assert [figures(node)[k] for k in ("evaluations", "queries", "watchers")] == [4, 2, 101]
    node.execute("INSERT INTO t VALUES(4)")  # the result is the same
    wait_until(lambda: figures(node) == {"evaluations": 5, "queries": 2, "running": 0, "watchers": 101}, "one more")
    node.execute("INSERT INTO t VALUES(6)")
    assert [w.next() for w in watchers] == [[[6]]] * 100
    for w in watchers:
        w.close()
    wait_until(lambda: figures(node) == {"evaluations": 6, "queries": 1, "running": 0, "watchers": 1}, "them to be gone")
    node.stop()
    assert witness.next() == "the node is shutting down"


def test_every_kind_of_change_is_seen(running, watch, directory):
    node = running
    w = watch(node, "SELECT * FROM v")
    assert w.next() == "no such table: v"
    for statements, rows in (
            (["CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID", "CREATE TABLE u(a)", "CREATE VIEW v AS SELECT * FROM t",
              "CREATE TRIGGER r AFTER INSERT ON u BEGIN INSERT INTO t(a) VALUES(new.a); END"], []),
            (["INSERT INTO u VALUES(1)"], [[1]]),
            (["ALTER TABLE t ADD b DEFAULT 2"], [[1, 2]]),
            (["DELETE FROM t"], []),
            (["DROP VIEW v", "CREATE VIEW v AS SELECT json(a) FROM u"], [["1"]]),
            (["UPDATE u SET a = '{'"], "malformed JSON"),
            (["UPDATE u SET a = 3"], [["3"]]),
            (["DELETE FROM u"], []),
            (["DROP VIEW v", "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT)", "CREATE VIEW v AS SELECT 1, max(seq) FROM sqlite_sequence"],
             [[1, None]]),
            (["INSERT INTO s VALUES(7)"], [[1, 7]]),
            (["DROP VIEW v", "CREATE VIRTUAL TABLE v USING fts5(a)"], []),
            (["INSERT INTO v VALUES('word')"], [["word"]])):
        node.execute(*statements, params="?transaction")
        assert w.next() == rows, statements
    version = watch(node, "PRAGMA user_version")
    assert version.next() == [[0]]
    node.execute("PRAGMA user_version=4")
    assert version.next() == [[4]]
    for value, route in enumerate(["/db/load", "/db/load", "/boot"]):
        path = os.path.join(directory, "%d.db" % value)
        db = sqlite3.connect(path)
        db.executescript("CREATE TABLE v(a); INSERT INTO v VALUES(%d)" % value)
        db.close()
        with open(path, "rb") as f:
            assert node.post(route, f.read()).status == 200
        w.until([[value]])
        node.execute("UPDATE v SET a = 'written'")
        assert w.next() == [["written"]]
    node.post("/db/load", "UPDATE v SET a = 'text';")
    assert w.next() == [["text"]]
    name = node.post("/db/request?tx", ["UPDATE v SET a = 'early'"]).json["tx"]
    node.post("/db/request?tx=" + name, ["UPDATE v SET a = 'committed'", "COMMIT"])
    assert w.next() == [["committed"]]


def test_the_last_commit_is_never_missed_and_nobody_begins_with_an_old_result(node, watch):
    node.start()
    node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(0)")
    # It reads first and computes then, so commits fall into its evaluations.
    sql = "WITH RECURSIVE n(i, a) AS (SELECT 1, a FROM t UNION ALL SELECT i + 1, a FROM n WHERE i < 20000) SELECT max(a) FROM n"
    w = watch(node, sql)
    for burst in range(1, 9):
        writers = [threading.Thread(target=node.execute, args=["UPDATE t SET a = a + 1"]) for _ in range(5)]
        for t in writers:
            t.start()
        for t in writers:
            t.join()
        if burst % 2:
            assert watch(node, sql).next() == [[5 * burst]]
        before = w.until([[5 * burst]])
        assert before == sorted(before)


def test_a_replica_tells_what_it_applies_and_a_snapshot_that_it_is_sent(make_node, watch, request):
    network, leader, replica = Network(), make_node("1"), make_node("2")
    request.addfinalizer(network.close)
    first, second = ("127.0.0.1:%d" % network.add(n.id, n.raft) for n in (leader, replica))
    leader.start("-raft-adv-addr", first)
    replica.start("-raft-adv-addr", second, "-raft-non-voter", "-join", first)
    leader.execute("CREATE TABLE t(a)")
    w = watch(replica, "SELECT count(*) FROM t")
    w.until([[0]])
    leader.execute("INSERT INTO t VALUES(1)")
    assert w.next() == [[1]]
    network.refuse("*", "*")
    for i in range(5):
        leader.execute("INSERT INTO t VALUES(2)" if i == 0 else "DELETE FROM t WHERE 0")
    assert leader.post("/snapshot?trailing_logs=1").status == 200
    network.heal()
    w.until([[2]])
    replica.wait_log("node restored from snapshot")
    leader.execute("INSERT INTO t VALUES(3)")
    assert w.next() == [[3]]


@pytest.mark.exhaustive
def test_a_slow_client_gets_the_newest_and_holds_up_nobody(node, watch):
    node.start()
    node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(0)")
    with open("/proc/sys/net/ipv4/tcp_wmem", encoding="ascii") as f:
        size = int(f.read().split()[2]) + (2 << 20)  # more than the kernel takes
    if size > 15 << 20:
        pytest.skip("this kernel buffers a whole result")
    sql = "SELECT a, printf('%%%dd', 1) FROM t" % size
    slow, quick = watch(node, sql, window=4096), watch(node, sql)
    assert slow.answer.read(len(b": open\n\ndata: ")) == b": open\n\ndata: "
    for i in range(4):
        node.execute(["UPDATE t SET a = ?", i])
        assert quick.next()[0][0] == i
    assert json.loads(b"{" + slow.answer.readline()[1:])["results"][0]["values"][0][0] == 0
    assert slow.next()[0][0] == 3


@pytest.mark.soak
def test_endless_queries_starve_nobody_and_end_with_their_watchers(node, watch):
    node.start()
    node.execute("CREATE TABLE t(a)")
    endless = [watch(node, ENDLESS % i) for i in range(6)]
    w = watch(node, "SELECT count(*) FROM t")
    for i in range(3):
        assert w.next() == [[i]] == node.query("SELECT count(*) FROM t")
        assert 2 <= figures(node)["running"] <= 4
        node.execute("INSERT INTO t VALUES(1)")
    for e in endless:
        e.close()
    wait_until(lambda: [figures(node)[k] for k in ("queries", "running")] == [1, 0], "them to end")


@pytest.mark.soak
def test_users_take_turns(node, watch, directory):
    with open(os.path.join(directory, "users.json"), "w", encoding="ascii") as f:
        json.dump([{"username": name, "password": "x", "perms": ["all"]} for name in "ab"], f)
    node.login = "b:x"
    node.start("-auth", f.name)
    for i in range(100):
        watch(node, ENDLESS % i, login="a:x")
    wait_until(lambda: figures(node)["queries"] == 100, "all of them")
    assert watch(node, "SELECT 1", login="b:x").next() == [[1]]
    assert figures(node)["evaluations"] < 100  # so many of the other's still wait for their first
    assert "timeout" in watch(node, ENDLESS % 0, "&db_timeout=700ms", login="b:x").next()  # so it has had a slow place
    assert figures(node)["evaluations"] < 200


def test_a_node_without_a_leader_begins_no_watch(cluster):
    cluster.start(1)
    node = cluster.add("-raft-non-voter")
    cluster[1].kill()
    wait_until(lambda: not node.get("/status").json["store"]["leader"]["addr"], "no leader")
    answer = node.get(path_of("SELECT 1"))
    assert answer.status == 503 and "leader not found" in answer.text


def test_what_has_run_out_of_time_is_tried_again_without_a_commit(node, watch):
    node.start()
    assert "timeout" in watch(node, ENDLESS % 1, "&db_timeout=10ms").next()
    wait_until(lambda: figures(node)["evaluations"] > 1, "another evaluation")


@pytest.mark.exhaustive
def test_results_are_bounded_and_counted_for_their_users(node, watch, directory):
    users = os.path.join(directory, "users.json")
    with open(users, "w", encoding="ascii") as f:
        json.dump([{"username": name, "password": "x", "perms": [perm]} for name, perm in
                   (("a", "query"), ("b", "query"), ("root", "all"), ("writer", "execute"), ("*", "ready"))], f)
    node.login = "root:x"
    node.start("-auth", users, "-http-max-memory", str(48 << 20))
    assert node.get(path_of("SELECT 1"), headers={"Authorization": basic("writer:x")}).status == 401
    rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) SELECT printf('%%100000d', i) FROM n"
    assert "too large for a live query" in watch(node, rows % 200, login="a:x").next()
    kept = []
    while not isinstance(got := (last := watch(node, rows % (30 + len(kept)), login="a:x")).next(), str):
        kept.append(last)
        assert len(kept) < 11
    assert "too much memory" in got and len(kept) > 3
    assert len(watch(node, rows % 10, login="b:x").next()) == 10
    for w in kept[1:]:
        w.close()
    assert len(last.next()) == 30 + len(kept)
    assert [len(watch(node, rows % 30, login="a:x").next()) for _ in range(15)] == [30] * 15  # they share it
