"""Listing and cancelling statements and transactions."""
import contextlib
import json
import time

import peer
import pytest
from activity import CANCELLED, ENDLESS, ENDLESS_WRITE, SQLITE_INTERRUPT, background, cancel, listed, wait_listed
from conftest import basic, wait_until
from hrana import AUTOCOMMIT, Stream
from json_connection import Connection
from test_old_build import CALM

FAILED = [{"error": CANCELLED}]
LONG_LEASE = ("-tx-lease-timeout", "5m", "-tx-lease-idle-timeout", "5m", "-tx-busy-timeout", "5m")


@pytest.fixture
def db(node):
    node.start(*LONG_LEASE).execute("CREATE TABLE t(a)")
    return node


def test_read_is_listed_without_parameters_and_cancelled(db):
    assert db.get("/db/activity").json == {"activity": []}
    sql = ENDLESS + " WHERE ? -- " + "€" * 400
    response = background(db.post, "/db/query", [[sql, "1 secret"], "SELECT 2"])
    item = wait_listed(db)
    assert item == {"id": item["id"], "kind": "read", "user": "", "sql": sql.encode()[:1024].decode(errors="ignore"),
                    "elapsed": item["elapsed"], "node": "1", "state": "running"}
    assert len(item["sql"].encode()) < 1024
    assert cancel(db, item) == 202
    assert response().results == FAILED * 2
    assert (listed(db), cancel(db, item)) == ([], 404)


def test_bad_cancels_are_rejected(db):
    for target, status in {"": 400, "/": 400, "?tag=": 400, "/1?tag=a": 400, "/x": 404, "/" + "0" * 16: 404, "/" + "f" * 99: 404, "x": 404}.items():
        assert db.ask("DELETE", "/db/activity" + target).status == status, target
    assert db.get("/db/activity/1").status == 405


def test_ids_differ_after_a_restart(db):
    def first_id():
        db.restart()
        response = background(db.post, "/db/query", [ENDLESS])
        item = wait_listed(db)
        assert (cancel(db, item), response().results) == (202, FAILED)
        return item["id"]
    assert first_id() != first_id()


def test_cancel_by_tag_may_overtake_its_request_and_spares_others(db):
    assert db.ask("DELETE", "/db/activity?tag=a").status == 202
    for path in "execute?", "request?", "request?connection&":
        assert db.post(f"/db/{path}tag=a", ["INSERT INTO t VALUES(1)"]).results == FAILED
    assert db.post("/db/load?tag=a", "INSERT INTO t VALUES(1)").results_of(400) == FAILED
    db.execute("INSERT INTO t VALUES(2)", params="?tag=b")
    assert db.query("SELECT a FROM t") == [[2]]


def test_cancelled_retry_reports_the_first_attempt(db):
    c = Connection(db)
    first = c.send("INSERT INTO t VALUES(1)", params="tag=a")
    db.ask("DELETE", "/db/activity?tag=a")
    assert c.retry()["results"] == first["results"] != FAILED


def test_cancel_ends_a_wait_for_a_reader(node):
    node.start("-db-max-ro-conns", "1", "-http-max-requests", "2")
    first = background(node.post, "/db/query", [ENDLESS])
    running = wait_listed(node)
    second = background(node.post, "/db/query", ["SELECT 2"])
    assert cancel(node, wait_listed(node, "SELECT 2", "waiting", waiting_for="reader")) == 202
    assert second().results == FAILED
    assert (cancel(node, running), first().results) == (202, FAILED)


def interrupted(node, function, *args):
    result = background(function, *args)
    assert cancel(node, wait_listed(node)) == 202
    return result()


def test_only_a_cancelled_write_ends_its_transaction(db):
    c = Connection(db)
    c.run("BEGIN", "INSERT INTO t VALUES(1)")
    assert interrupted(db, c.error, ENDLESS) == CANCELLED
    assert (c.info["sqlite_code"], c.info["autocommit"]) == (SQLITE_INTERRUPT, False)
    c.run("COMMIT", "BEGIN", "INSERT INTO t VALUES(2)")
    assert interrupted(db, c.error, ENDLESS_WRITE) == CANCELLED
    assert (c.info["sqlite_code"], c.info["autocommit"]) == (SQLITE_INTERRUPT, True)
    assert (listed(db), c.run("SELECT a FROM t")) == ([], [[1]])


def test_cancel_is_no_conflict_with_tx_or_hrana(db):
    token = interrupted(db, db.post, "/db/request?tx&transaction", ["INSERT INTO t VALUES(1)", ENDLESS]).json["tx"]
    response = interrupted(db, db.post, "/db/request?tx=" + token, [ENDLESS_WRITE])
    assert (response.status, response.json) == (200, {"results": [], "error": CANCELLED})
    assert interrupted(db, Stream(db), "BEGIN", ENDLESS_WRITE, AUTOCOMMIT) == ["ok", "SQLITE_INTERRUPT", True]


def test_cancelled_script_with_temp_tables_is_not_rerun(db):
    c = Connection(db)
    assert interrupted(db, c.error, f"CREATE TEMP TABLE s(a); INSERT INTO s {ENDLESS}; INSERT INTO t VALUES(1)") == CANCELLED
    assert c.info["autocommit"]
    assert (listed(db), c.run("SELECT a FROM t")) == ([], [])


@pytest.mark.parametrize("sql", ["INSERT INTO t VALUES(4)", "COMMIT"])
def test_lease_waiters_and_the_holder_are_cancelled(db, sql):
    holder, other = Connection(db), Connection(db)
    holder.run("BEGIN IMMEDIATE", "INSERT INTO t VALUES(1)")
    for blocked in "BEGIN IMMEDIATE", "INSERT INTO t VALUES(2)":
        error = background(other.error, blocked)
        assert cancel(db, wait_listed(db, blocked, "waiting", waiting_for="lease")) == 202
        assert (error(), other.info["sqlite_code"], other.info["autocommit"]) == (CANCELLED, SQLITE_INTERRUPT, True)
    write = background(db.execute, "INSERT INTO t VALUES(3)")
    wait_listed(db, "VALUES(3)", "waiting", kind="write")
    item = wait_listed(db, "VALUES(1)", "idle", kind="transaction", lease=True)
    assert (cancel(db, item), cancel(db, item)) == (202, 404)
    write()
    assert holder.error(sql).startswith("transaction cancelled")
    assert (holder.info["sqlite_code"], holder.info["autocommit"]) == (SQLITE_INTERRUPT, True)
    assert db.query("SELECT a FROM t") == [[3]]


def test_cancelling_a_transaction_stops_its_read(db):
    c = Connection(db)
    error = background(c.error, "BEGIN", ENDLESS)
    statement, transaction = wait_listed(db), wait_listed(db, "", "active")
    assert statement["transaction"] == transaction["id"]
    assert (cancel(db, transaction), error(), c.info["autocommit"]) == (202, CANCELLED, True)


@pytest.mark.soak
def test_cancelled_transaction_is_remembered_on_a_busy_node(db):
    c = Connection(db)
    c.run("BEGIN", "INSERT INTO t VALUES(1)")
    cancel(db, wait_listed(db, "INSERT", "idle"))
    wait_until(lambda: db.get("/status").json["store"]["transactions"]["open"] == 0, "the rollback")
    for _ in range(1030):
        db.post("/db/request?tx", ["ROLLBACK"])
    assert c.error("COMMIT").startswith("transaction cancelled")


@pytest.mark.soak
def test_long_write_of_every_front_end_is_cancelled(cluster):
    leader, follower = cluster.start(2, *CALM).leader(), cluster.follower()
    leader.execute("CREATE TABLE t(a)")
    for path, body in [("execute", [ENDLESS_WRITE]), ("request", [ENDLESS_WRITE]), ("request?tx", [ENDLESS_WRITE, "COMMIT"]),
                       ("request?connection", [f"BEGIN; INSERT INTO t VALUES(1); {ENDLESS_WRITE}; COMMIT"]), ("load", ENDLESS_WRITE)]:
        response = interrupted(follower, follower.post, "/db/" + path, body)
        assert (response.status, CANCELLED in response.text) == (200, True), (path, response)
    assert interrupted(leader, Stream(follower), ENDLESS_WRITE) == ["SQLITE_INTERRUPT"]
    interrupted(follower, follower.post, "/db/execute?queue", [ENDLESS_WRITE])
    follower.post("/db/execute?queue&wait", ["INSERT INTO t VALUES(2)"])
    assert cluster.wait_same("SELECT a FROM t") == [[2]]


@pytest.mark.exhaustive
def test_requests_behind_a_long_write_are_cancelled(db):
    long_write = background(db.post, "/db/execute", [[ENDLESS_WRITE + " WHERE ?", 7]])
    wait_until(lambda: wait_listed(db)["elapsed"] > 1.5, "the leader to stop proposing")
    for path, sql in ("query?level=strong", "SELECT 5"), ("execute", "INSERT INTO t VALUES(5)"):
        response = background(db.post, "/db/" + path, [sql])
        assert (cancel(db, wait_listed(db, sql, "waiting", waiting_for="log")), response().results) == (202, FAILED)
    item, = listed(db)
    assert (item["sql"], cancel(db, item), long_write().results) == (ENDLESS_WRITE + " WHERE ?", 202, FAILED)


def test_write_outlives_its_client_and_a_restart_until_it_is_cancelled(db):
    client = db.connect()
    client.request("POST", "/db/execute", json.dumps([ENDLESS_WRITE]))
    elapsed = wait_listed(db)["elapsed"]
    client.close()
    wait_until(lambda: wait_listed(db)["elapsed"] > elapsed + 0.3, "the write to go on")
    db.kill().launch()

    def open_again():
        with contextlib.suppress(OSError):
            return db.get("/db/activity").status == 200
    wait_until(open_again, "the restart")
    assert cancel(db, wait_listed(db, kind="write")) == 202
    db.write("INSERT INTO t VALUES(1)")
    assert db.query("SELECT a FROM t") == [[1]]


def login(user):
    return {"headers": {"Authorization": basic(f"{user}:pw")}}


@pytest.mark.exhaustive
def test_every_node_shows_and_cancels_what_the_user_may(make_node, tmp_path):
    users = {"root": "all", "ann": "query", "bob": "query", "viewer": "status", "operator": "leader-ops", "other": "backup"}
    (tmp_path / "users").write_text(json.dumps([{"username": u, "password": "pw", "perms": [p]} for u, p in users.items()]))
    nodes = leader, follower, replica = [make_node(name) for name in "123"]
    join = ("-join", f"127.0.0.1:{leader.raft}", "-join-as", "root")
    for node, flags in zip(nodes, [(), join, (*join, "-raft-non-voter")], strict=True):
        node.login = "root:pw"
        node.start("-auth", str(tmp_path / "users"), *CALM, *flags)
    for origin, level, via, user in [(follower, "weak", replica, "ann"), (replica, "none", follower, "operator"),
                                     (follower, "none", replica, "operator"), (replica, "weak", leader, None)]:
        tag = origin.id + level
        response = background(origin.post, f"/db/request?level={level}&tag={tag}&connection", [ENDLESS], **login("ann"))
        item = wait_listed(via, user="ann", node=origin.id if level == "none" else leader.id)
        for node in nodes:
            assert [cancel(node, item, **login(u)) for u in ("bob", "viewer", "other")] == [404, 404, 401]
            node.ask("DELETE", "/db/activity?tag=" + tag, **login("operator"))
            assert [len(listed(node, **login(u))) for u in ("ann", "viewer", "bob", "operator")] == [1, 1, 0, 0]
        with peer.Peer(via, peer.hello()) as native:
            claim = peer.field(1, item["id"].encode()) + peer.field(5, b"ann") + peer.field(6, 1)
            assert "no such statement" in native.ask(peer.SERVICE_DATABASE, peer.ACTIVITY, claim, user="bob", password="pw")[1]
        assert "cancelled" not in wait_listed(via)
        assert via.ask("DELETE", "/db/activity" + ("/" + item["id"] if user else "?tag=" + tag), **login(user or "ann")).status == 202
        assert response().results == FAILED


def check_without_leader(node, warning):
    response = background(node.post, "/db/query?level=none", [ENDLESS])
    body = wait_until(lambda: (body := node.get("/db/activity?timeout=500ms").json)["activity"] and body, "the read")
    assert any(warning in text for text in body["warnings"]), body
    assert (cancel(node, body["activity"][0]), response().results) == (202, FAILED)


def test_silent_leader_is_reported(cluster):
    follower, leader = cluster.start(2).follower(), cluster.leader()
    leader.freeze()
    check_without_leader(follower, f" {leader.id}: ")
    leader.wake()


def test_cancelled_read_waits_for_the_leader_to_end_it(cluster):
    follower, leader = cluster.start(2, *CALM).follower(), cluster.leader()
    response = background(follower.post, "/db/query?tag=a", [ENDLESS])
    wait_listed(leader)
    leader.freeze()
    start = time.monotonic()
    cancelled = background(follower.ask, "DELETE", "/db/activity?tag=a")
    assert response().results == FAILED
    assert time.monotonic() - start > 0.9
    leader.wake()
    cancelled()
