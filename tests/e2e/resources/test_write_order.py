"""In a backlog, one user's writes keep their order, and none is lost that its client relies on."""
import contextlib
import json
import signal
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import frames
import pytest
from activity import background
from conftest import basic, read_all, wait_until
from peer import statements
from test_entries_that_end_nodes import Boom
from test_http2_concurrency import SECRET
from test_write_lease import immediate, wait_lease
from write_backlog import COSTLY, SMALL, Backlog

JSON, MIXED, HRANA, GRPC = "/db/execute", "/db/request", "/v2/pipeline", "/rqlite.v1.Database/Execute"


@pytest.fixture
def backlog(cluster, directory):
    boom = Boom(directory)
    cluster.start(2, *boom.flags)
    with contextlib.ExitStack() as stack:
        yield Backlog(cluster.leader(), boom, stack, crowd=0)


def request(stream, path, sql, login=None):
    if path == GRPC:
        message = statements(sql)
        body, kind = struct.pack(">BI", 0, len(message)) + message, "application/grpc"
    else:
        body, kind = json.dumps({"requests": [{"type": "execute", "stmt": {"sql": sql}}]} if path == HRANA else [sql]).encode(), "application/json"
    headers = [("content-type", kind), *([("authorization", basic(login))] if login else [])]
    return (frames.frame(frames.HEADERS, frames.END_HEADERS, stream, frames.request(path, "POST", *headers))
            + frames.frame(frames.DATA, frames.END_STREAM, stream, body))


def burst(node, writes, paths=(JSON,)):
    """Sends all at once on one HTTP/2 connection."""
    client = frames.Client(node.http)
    client.send(*(request(2 * i + 1, paths[i % len(paths)], sql) for i, sql in enumerate(writes)))
    return client


def stored(node, count):
    node.wait_rows("SELECT count(*) FROM t", [[count]])
    return [int(name) for name, in node.query("SELECT name FROM t ORDER BY rowid")]


def alternating(count):
    return [(SMALL if i % 3 else COSTLY) % i for i in range(count)]


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_overlapping_writes_keep_their_order_over_every_protocol(cluster, backlog, role):
    waiting = backlog.status()["waiting"]
    with burst(getattr(cluster, role)(), alternating(60), (MIXED, JSON, HRANA, GRPC)):
        backlog.wait("waiting", waiting + 60)
        backlog.age()
        backlog.release()
        assert stored(backlog.leader, 60) == list(range(60))


def test_a_write_stays_behind_requests_that_may_read_or_write(node):
    node.start().execute("CREATE TABLE t(name)")
    with burst(node, [SMALL % i for i in range(400)], (MIXED, MIXED, JSON)):
        assert stored(node, 400) == list(range(400))


def test_a_write_passes_unrelated_requests_that_wait_for_a_read_slot(node, directory):
    boom = Boom(directory)
    node.start(*boom.flags)
    with contextlib.ExitStack() as stack, frames.Client(node.http) as client:
        backlog = Backlog(node, boom, stack, crowd=0)
        waiting = backlog.status()["waiting"]
        client.send(*(request(2 * i + 1, MIXED, SMALL % i, "a:") for i in range(150)))
        backlog.wait("waiting", waiting + 100)
        with backlog.one_more():
            client.send(request(301, JSON, SMALL % 150, "b:"))
        backlog.release()
        assert sorted(stored(node, 151)) == list(range(151))


@pytest.mark.soak
def test_the_first_check_of_a_password_keeps_the_order_of_writes(node, directory):
    users = [{"username": f"u{i}", "password": SECRET, "perms": ["all"]} for i in range(20)]
    file = Path(directory, "users.json")
    file.write_text(json.dumps([*users, {"username": "*", "perms": ["all"]}]))
    node.start("-auth", str(file)).execute("CREATE TABLE t(name)")
    for user in users:
        with frames.Client(node.http) as client:
            for i in range(95):  # Spread, so that some arrive just as the check ends.
                client.send(request(2 * i + 1, JSON, SMALL % i, user["username"] + ":secret"))
                time.sleep(0.0003)
            assert stored(node, 95) == list(range(95))
        node.execute("DELETE FROM t")


@pytest.mark.soak
@pytest.mark.exhaustive("removal")
@pytest.mark.parametrize("event", ["nothing", "transfer", "shutdown", "removal", "demotion"])
def test_cheap_writes_stay_behind_costly_ones_of_other_connections_and_nodes(cluster, backlog, event):
    """A proxy may keep a connection open after its client has moved on to the next write."""
    follower = cluster.follower()
    if event == "shutdown":
        cluster.add(*backlog.boom.flags, launch=True)
        cluster.wait_voters(3)
    nodes = [follower] if event == "shutdown" else cluster.nodes
    clients = [backlog.add(nodes[i % len(nodes)], sql) for i, sql in enumerate(alternating(40))]
    backlog.age()
    if event == "transfer":
        assert backlog.leader.post("/leader?wait", {"id": follower.id}).status == 200
    elif event == "shutdown":
        backlog.leader.process.send_signal(signal.SIGTERM)
        backlog.leader.wait_log("stepping down as Leader")
    elif event != "nothing":
        method, path = ("DELETE", "/remove") if event == "removal" else ("POST", "/demote")
        response = background(lambda: backlog.leader.ask(method, path, {"id": backlog.leader.id}))
        follower.wait_log(f"this node (ID={follower.id}, addr=127.0.0.1:{follower.raft}) is now Leader")
    backlog.boom.disarm()
    assert all(b'"rows_affected":1' in read_all(client) for client in clients)
    assert stored(follower, 40) == list(range(40))
    if event == "shutdown":
        assert backlog.leader.wait_end() == 0
    elif event in ("removal", "demotion"):
        assert response().status == 200


@pytest.mark.exhaustive
def test_a_logged_backlog_gets_its_first_responses_before_its_last_write_ends(cluster, backlog):
    follower = cluster.follower()
    clients = [backlog.add(follower, SMALL % i) for i in range(10)]
    backlog.add(follower, "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n")
    assert backlog.leader.post("/leader?wait", {"id": follower.id}).status == 200
    backlog.boom.disarm()
    assert b'"rows_affected":1' in read_all(clients[0])
    assert "WITH RECURSIVE n(i)" in backlog.leader.get("/db/activity").text
    cluster.kill()


@pytest.mark.soak
@pytest.mark.exhaustive("shutdown-300")
@pytest.mark.parametrize("event, count", [("shutdown", 300), ("preferred voter", 800)])
def test_a_transfer_that_can_wait_does_not_log_a_long_backlog(cluster, directory, event, count):
    """The next leader would apply all of it before any other user's request."""
    boom = Boom(directory)
    leader, follower = cluster.start(3, *boom.flags).leader(), cluster.follower()
    leader.execute("CREATE TABLE t(name)")
    with burst(follower, [COSTLY % i for i in range(count)]):
        wait_until(lambda: leader.get("/status").json["store"]["write_backlog"]["work_seconds"] > 2 or leader.one("SELECT count(*) FROM t") == count,
                   "the backlog")
        if event == "shutdown":
            leader.process.send_signal(signal.SIGTERM)
            leader.wait_log("stepping down as Leader")
        else:
            cluster.add(*boom.flags, "-raft-priority", "1", launch=True)
            leader.wait_log("transferring leadership")
        assert follower.query("SELECT count(*) FROM t", params="?level=none")[0][0] > count - 200
        wait_until(lambda: follower.query("SELECT count(*) FROM t", params="?level=none") == [[count]], "all writes")
        assert stored(follower, count) == list(range(count))
    if event == "shutdown":
        assert leader.wait_end() == 0


@pytest.mark.soak
@pytest.mark.parametrize("user", [None, "other"])
def test_a_transaction_waits_only_for_the_writes_of_its_own_user(backlog, user):
    clients = [backlog.add(backlog.leader, COSTLY % i, user=user) for i in range(40)]
    with ThreadPoolExecutor(1) as pool:
        seen = pool.submit(lambda: immediate(backlog.leader).rows("SELECT count(*) FROM t")[0][0])
        wait_lease(backlog.leader, waiting=1)
        backlog.age()
        assert backlog.release(*clients) == [str(i) for i in range(40)]
        assert (seen.result() == 40) == (user is None)


@pytest.mark.exhaustive
def test_only_writes_to_the_tables_of_rqlite_run_pass_the_backlog(backlog):
    clients = [backlog.add(backlog.leader, COSTLY % i) for i in range(40)]
    clients.append(backlog.add(backlog.leader, SMALL % "UPDATE _rqlite_apps"))
    backlog.add(backlog.leader, "/* nostats */ CREATE TABLE _rqlite_apps(beat)")
    clients.append(backlog.add(backlog.leader, "/* nostats */ INSERT INTO _rqlite_apps SELECT count(*) FROM t"))
    backlog.age()
    assert backlog.release(*clients)[-1] == "UPDATE _rqlite_apps"
    assert backlog.leader.one("SELECT beat FROM _rqlite_apps") < 20


@pytest.mark.exhaustive
def test_each_hundred_writes_of_a_burst_get_their_own_forwarding_timeout(cluster, backlog):
    with burst(cluster.follower(), [SMALL % i for i in range(900)]) as client:
        client.send(frames.frame(frames.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 20)), request(1801, JSON + "?timeout=1s", SMALL % 900))
        backlog.wait("waiting", 901)
        for _ in range(3):
            backlog.age()
        backlog.boom.disarm()
        assert b'"rows_affected":1' in client.answer(1801)
        assert stored(backlog.leader, 901) == list(range(901))


@pytest.mark.soak
@pytest.mark.exhaustive("leader")
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_skipped_write_is_refused_and_never_applied(cluster, directory, role):
    boom = Boom(directory)
    leader, node = cluster.start(2, *boom.flags).leader(), getattr(cluster, role)()

    def attempt():
        """Nothing is skipped if a process pauses at the wrong moment."""
        leader.execute("DROP TABLE IF EXISTS t")
        with contextlib.ExitStack() as stack:
            backlog = Backlog(leader, boom, stack, crowd=0)
            before = backlog.status()
            with burst(node, [SMALL % "left"] * 8):
                patient, with_deadline = backlog.add(node, SMALL % "patient"), backlog.add(node, SMALL % "deadline", JSON + "?timeout=30s")
                others = [backlog.add(node, COSTLY % "other") for _ in range(40)]
                for _ in range(3):
                    backlog.age()
            backlog.wait("abandoned", before["abandoned"] + 8)
            backlog.release(with_deadline, *others)
            response = read_all(patient)
            return backlog.status()["skipped"] and response

    response = wait_until(attempt, "a skipped write")
    assert response.startswith(b"HTTP/1.1 503") and b"write skipped" in response
    assert leader.query("SELECT DISTINCT name FROM t ORDER BY rowid", params="?level=strong") == [["deadline"], ["other"]]
    assert "\nrqlite_write_backlog_skipped_total 1\n" in leader.get("/metrics").text
