"""Whoever sends a write a second time, since nobody answered, has it applied once: the queue, the shell, and clients
that number their requests."""
import json
import socket
import subprocess
import threading
import time

import pytest

from conftest import PATIENCE, RQLITE, wait_until

TABLE = "CREATE TABLE t(n INTEGER PRIMARY KEY, v)"


def send(node, key, serial, *statements):
    return node.post("/db/execute", list(statements), headers={"Idempotency-Key": key, "Idempotency-Serial": str(serial)})


def counter(node, name):
    return node.get("/debug/vars").json["http"][name]


def test_a10_a_queued_batch_is_applied_once_when_the_quorum_is_lost_for_a_while(cluster):
    cluster.start(3)
    leader = cluster.leader()
    leader.execute(TABLE)
    others = [n for n in cluster.nodes if n is not leader]
    for node in others:
        node.freeze()
    assert leader.post("/db/execute?queue", ["INSERT INTO t(v) VALUES('once')"]).status == 200
    # It is in the leader's log, nobody confirms it, and the queue does not know what became of it.
    wait_until(lambda: counter(leader, "queued_executions_leadership_lost") > 0, "the batch to fail")
    others[0].wake()  # whose log lacks it, so that the old leader leads again
    leader.wait_ready()
    wait_until(lambda: leader.post("/db/execute?queue&wait&timeout=1s", []).status == 200, "an empty queue")
    assert leader.one("SELECT count(*) FROM t") == 1
    others[1].wake()


ENDLESS = "INSERT INTO s WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT count(*) FROM r"
LARGE = ("INSERT INTO s WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT 1500) SELECT i FROM r"
         " RETURNING hex(zeroblob(50000))")


@pytest.mark.soak
@pytest.mark.parametrize("leader", ["stays", "hands over", "is killed"])
@pytest.mark.usefixtures("brisk")
def test_a10_what_is_queued_behind_a_slow_write_is_written_once(cluster, leader):
    """Also if the results of that, or of all together, are larger than nodes send or keep."""
    cluster.start(3, "-write-queue-timeout", "300ms", "-db-max-write-time", "2s")
    old, node = cluster.leader(), cluster.follower()
    old.execute(TABLE, "CREATE TABLE s(x)")
    for statements in ([LARGE], [ENDLESS], [["INSERT INTO t(v) VALUES(?)", i] for i in range(1500)]):
        assert node.post("/db/execute?queue", statements).status == 200
    if leader != "stays":
        time.sleep(1)  # now it runs, or soon: both must be well
        if leader == "is killed":
            old.kill()
        else:
            assert old.post("/leader").status == 200
        node.wait_ready()
    assert node.post("/db/execute?queue&wait&timeout=60s", ["SELECT 1"]).status == 200
    assert node.query("SELECT count(*), count(DISTINCT v) FROM t") == [[1500, 1500]]


@pytest.mark.exhaustive
def test_a10_a_queued_string_of_several_statements_is_run_once(node):
    node.start("-write-queue-timeout", "300ms", "-db-max-write-time", "500ms")
    node.execute(TABLE, "CREATE TABLE s(x)")
    for text in (ENDLESS, "INSERT INTO t(v) VALUES('once'); " + ENDLESS):
        assert node.post("/db/execute?queue", [text]).status == 200
    assert node.post("/db/execute?queue&wait&timeout=60s", ["SELECT 1"]).status == 200
    assert node.query("SELECT count(*) FROM t") == [[1]]


class Swallower:
    """A way to a node on which the first answer to a write is lost."""

    def __init__(self, node, how):
        self.node, self.how = node, how
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.lost = 0
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.relay, args=(client,), daemon=True).start()

    def relay(self, client):
        with client, socket.create_connection(("127.0.0.1", self.node.http)) as server:
            wrote, gone = threading.Event(), threading.Event()  # gone: the client has closed this connection
            threading.Thread(target=self.forward, args=(client, server, wrote, gone), daemon=True).start()
            try:
                while answer := server.recv(65536):
                    if wrote.is_set() and self.lost == 0:
                        self.lost += 1
                        if self.how == "late":
                            gone.wait(PATIENCE)
                        break
                    client.sendall(answer)
                client.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def forward(self, client, server, wrote, gone):
        try:
            while request := client.recv(65536):
                if b"INSERT" in request:
                    wrote.set()
                server.sendall(request)
        except OSError:
            pass
        gone.set()

    def close(self):
        self.listener.close()


@pytest.fixture
def running(node):
    return node.start()


@pytest.fixture
def swallower():
    made = []

    def make(*args):
        made.append(Swallower(*args))
        return made[-1]
    yield make
    for s in made:
        s.close()


def shell(port, other, *lines):
    return subprocess.run([RQLITE, "-q", "-p", str(port), "-a", "127.0.0.1:%d" % other, "-t", "2s"],
                          input="\n".join(lines) + "\n", capture_output=True, text=True, timeout=PATIENCE)


@pytest.mark.parametrize("how", ["late", "broken"])
def test_a10_the_shell_sends_a_write_to_a_second_node_under_the_same_key(running, swallower, how):
    running.execute(TABLE)
    way = swallower(running, how)
    done = shell(way.port, running.http, "INSERT INTO t(v) VALUES('a')", "INSERT INTO t(v) VALUES('b')")
    assert done.stdout == "1 row affected\n1 row affected\n", done
    assert way.lost == 1 and ("is unavailable" in done.stderr or how == "broken")  # which libcurl mends itself
    assert running.query("SELECT v FROM t ORDER BY n") == [["a"], ["b"]]


def test_a10_the_shell_says_when_nobody_knows_the_outcome(running, swallower, tmp_path):
    running.execute(TABLE)
    dump = tmp_path / "dump.sql"
    dump.write_text("INSERT INTO t(v) VALUES('restored');\n")
    way = swallower(running, "broken")
    done = shell(way.port, running.http, ".restore %s" % dump)
    assert "it may or may not have been executed" in done.stderr
    assert running.query("SELECT v FROM t") == [["restored"]]  # once


def test_one_key_serves_a_sender_that_numbers_its_requests(running):
    running.execute(TABLE)
    insert = "INSERT INTO t(v) VALUES(%d)"
    first = send(running, "k", 1, insert % 1)
    assert first.json == {"results": [{"last_insert_id": 1, "rows_affected": 1}]}
    assert send(running, "k", 1, insert % 1).body == first.body
    assert send(running, "k", 2, insert % 2).results == [{"last_insert_id": 2, "rows_affected": 1}]
    answer = send(running, "k", 1, insert % 1)
    assert (answer.status, answer.text) == (422, "a later request with this idempotency key was carried out\n")
    assert send(running, "k", 2, insert % 3).status == 422
    assert send(running, "k", 10**18, insert % 4).status == 200  # numbers may be left out
    # A key without numbers is another one.
    assert running.post("/db/execute", [insert % 5], headers={"Idempotency-Key": "k"}).status == 200
    assert running.post("/db/request", [insert % 6], headers={"Idempotency-Key": "r", "Idempotency-Serial": "1"}).status == 200
    assert [v for v, in running.query("SELECT v FROM t ORDER BY n")] == [1, 2, 4, 5, 6]
    running.restart()
    assert send(running, "k", 2, insert % 2).status == 422
    assert running.one("SELECT count(*) FROM t") == 5


@pytest.mark.parametrize("serial", ["", "0", "-1", "x", "1.5", "9223372036854775808", "1" * 30])
def test_a_bad_number_is_refused(running, serial):
    answer = send(running, "k", serial, "CREATE TABLE bad(x)")
    assert (answer.status, answer.text) == (400, "Idempotency-Serial must be a number from 1 on\n")
    answer = running.post("/db/execute", ["SELECT 1"], headers={"Idempotency-Serial": "1"})
    assert (answer.status, answer.text) == (400, "Idempotency-Serial needs an Idempotency-Key\n")


@pytest.mark.exhaustive
def test_numbered_requests_do_not_push_out_other_keys(running):
    running.execute(TABLE)
    assert running.post("/db/execute", ["INSERT INTO t(v) VALUES('user')"], headers={"Idempotency-Key": "user"}).status == 200
    # Each answer has 60 kB, and there is room for 16 MiB.
    c = running.connect()
    for i in range(1, 301):
        answer = running.ask("POST", "/db/request", json.dumps(["INSERT INTO t(v) VALUES(1) RETURNING hex(zeroblob(30000))"]),
                             headers={"Idempotency-Key": "sender", "Idempotency-Serial": str(i)}, connection=c)
        assert answer.status == 200
    c.close()
    assert running.post("/db/execute", ["INSERT INTO t(v) VALUES('user')"], headers={"Idempotency-Key": "user"}).status == 200
    assert running.one("SELECT count(*) FROM t WHERE v = 'user'") == 1
