"""Followers with -read-lease serve weak reads themselves. test_read_lease_faults.py breaks things meanwhile."""
import json
import os

import hrana
import pytest
from activity import ENDLESS_WRITE, background, cancel, wait_listed
from conftest import run, wait_until
from json_connection import Connection
from peer import statements
from test_clocks import Clock, library  # noqa: F401
from test_grpc_wire import QUERY, call

LONG = "-read-lease=10s"  # outlasts the pauses of a busy machine
QUICK_EXIT = "-raft-shutdown-stepdown=false"  # the last of two voters would wait for a successor
VALUE = "SELECT v FROM t"


def lease(node):
    return node.get("/status?key=store.read_lease").json


def holders(node):
    return {holder["id"]: holder for holder in lease(node)["holders"]}


def wait_held(*nodes):
    wait_until(lambda: all(lease(node)["held"] for node in nodes), "read leases")


def is_local(node, read):
    before = lease(node)["reads_local"]
    read()
    return lease(node)["reads_local"] > before


def test_a_holder_serves_weak_reads_of_every_protocol(cluster, mode):
    leader, voter, replica = cluster.add(QUICK_EXIT), cluster.add(LONG, *mode), cluster.add(LONG, "-raft-non-voter", *mode)
    leader.execute("CREATE TABLE t AS SELECT 'first' AS v")
    wait_held(voter, replica)
    for node in voter, replica:
        for name, read in {
            "query": lambda node=node: node.query(VALUE),
            "redirect": lambda node=node: node.query(VALUE, params="?redirect"),
            "request": lambda node=node: node.post("/db/request", [VALUE]).results,
            "connection": lambda node=node: Connection(node).run(VALUE),
            "grpc": lambda node=node: call(node, QUERY, statements(VALUE)),
            "libsql": lambda node=node: hrana.Stream(node).values(VALUE),
        }.items():
            leader.execute(["UPDATE t SET v = ?", "by " + name])
            if name != "redirect":
                assert "by " + name in str(read())
            wait_until(lambda node=node: is_local(node, lambda: node.query(VALUE)), "the write to be applied")
            assert is_local(node, read), name
        for level in "linearizable", "strong":
            assert not is_local(node, lambda node=node, level=level: node.query(VALUE, params="?level=" + level))
        assert not is_local(node, lambda node=node: node.query("PRAGMA Data_Version"))
        assert os.path.exists(node.in_data("db.sqlite-fresh")) == bool(mode)

    # On a stale schema, DROP TABLE IF EXISTS would pass for a read.
    for _ in range(20):
        leader.execute("CREATE TABLE u(a)")
        assert "error" not in replica.post("/db/request", ["DROP TABLE IF EXISTS u"]).results[0]


def test_reads_are_forwarded_during_a_long_write_and_local_after_it(cluster):
    leader, replica = cluster.add(), cluster.add(LONG, "-raft-non-voter")
    leader.execute("CREATE TABLE t AS SELECT 1 AS v")
    wait_held(replica)
    write = background(replica.post, "/db/execute", [ENDLESS_WRITE])
    running = wait_listed(leader)
    assert replica.one(VALUE) == 1 and lease(replica)["reads_forwarded_behind"] == 1
    cancel(replica, running)
    assert "cancelled" in write().text
    wait_until(lambda: is_local(replica, lambda: replica.query(VALUE)), "a local read")


def test_a_read_that_meets_corruption_is_forwarded(cluster):
    leader, replica = cluster.add(), cluster.add(LONG, "-raft-non-voter", "-on-disk")
    leader.execute("CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT 1 AS v, zeroblob(1000) FROM n")
    wait_until(lambda: is_local(replica, lambda: replica.query("SELECT 1")), "a local read")
    assert replica.post("/snapshot").status == 200
    with open(replica.in_data("db.sqlite"), "r+b") as f:
        f.seek(4096 * 100)
        f.write(b"x" * 4096)
    assert replica.one("SELECT sum(v) FROM t") == 1000
    replica.wait_log("is in use again")
    wait_until(lambda: is_local(replica, lambda: replica.query("SELECT sum(v) FROM t")), "a local read after the repair")


def test_now_is_not_before_the_last_write_on_a_holder_with_a_late_clock(cluster, directory, library):
    leader, replica, clock = cluster.add(), cluster.make_node("2"), Clock(library, os.path.join(directory, "clock"))
    replica.start(LONG, "-raft-non-voter", "-join", f"127.0.0.1:{leader.raft}", env=clock.env())
    leader.execute("CREATE TABLE t AS SELECT CURRENT_TIMESTAMP AS v")
    wait_until(lambda: is_local(replica, lambda: replica.query(VALUE)), "a local read")
    clock.ahead(-3600)
    assert replica.one("SELECT v <= CURRENT_TIMESTAMP FROM t") == 1


def test_a_dead_holder_delays_writes_once_and_is_reported(cluster):
    leader, replica = cluster.add(), cluster.add("-read-lease=250ms", "-raft-non-voter", "-on-disk")
    assert lease(leader)["reason"] == "started without -read-lease"
    wait_held(replica)
    wait_until(lambda: leader.execute("PRAGMA user_version = 1") and holders(leader)["2"]["commits"], "a commit under the lease")
    replica.kill()
    leader.execute("CREATE TABLE t(v)")
    dead = holders(leader)["2"]
    assert (dead["held"], dead["period_seconds"]) == (False, 0.25) and dead["expiries"] >= 1
    leader.execute("INSERT INTO t VALUES(1)")
    assert holders(leader)["2"] == dead
    assert f'rqlite_read_lease_holder_expiries_total{{peer="2"}} {dead["expiries"]}\n' in leader.get("/metrics").text

    replica.start(*replica.flags, "-read-lease=0")
    wait_until(lambda: not holders(leader), "the end of the listing")
    assert not os.path.exists(replica.in_data("db.sqlite-fresh"))


@pytest.mark.exhaustive
def test_a_rolling_restart_does_not_wait_for_any_lease(cluster):
    cluster.start(3, LONG, "-on-disk")
    cluster.leader().execute("CREATE TABLE t(v)")
    for node in cluster.follower(), cluster.leader():
        wait_held(*cluster.nodes)
        node.stop()
        leader = cluster.leader()
        leader.execute("INSERT INTO t VALUES(1)")
        stopped = holders(leader)[node.id]
        assert (stopped["held"], stopped["expiries"]) == (False, 0)
        node.start(*node.flags)
    wait_held(*cluster.nodes)
    cluster.kill()


def test_a_single_node_holds_a_lease_and_keeps_it_when_others_join(cluster):
    first = cluster.add(LONG, QUICK_EXIT)
    wait_held(first)
    assert first.get("/status?key=store.raft.latest_configuration_index").json == 1
    second = cluster.add()
    wait_until(lambda: list(holders(second)) == ["1"], "the listing")
    wait_held(first)


@pytest.mark.exhaustive
def test_a_replica_of_a_read_only_user_cannot_delay_writes(cluster, directory):
    users = os.path.join(directory, "users.json")
    with open(users, "w", encoding="utf-8") as f:
        json.dump([{"username": "*", "perms": ["status", "ready"]},
                   {"username": "reader", "password": "r", "perms": ["join-read-only", "query"]},
                   {"username": "writer", "password": "w", "perms": ["join-read-only", "execute"]},
                   {"username": "voter", "password": "v", "perms": ["join"]}], f)
    leader = cluster.add("-auth", users, QUICK_EXIT)
    reader, writer = (cluster.add("-auth", users, "-join-as", name, "-raft-non-voter", LONG) for name in ("reader", "writer"))
    voter = cluster.add("-auth", users, "-join-as", "voter", LONG)
    assert "join or execute permission" in reader.wait_log("the leader refuses a read lease")
    wait_held(writer, voter)
    assert set(holders(leader)) == {writer.id, voter.id}
    assert "not listed" in lease(reader)["reason"]
    assert writer.post("/db/query", ["SELECT 1"]).status == 401


@pytest.mark.parametrize("period", ["49ms", "11s"])
def test_a_period_out_of_range_is_refused(directory, period):
    status, _, error = run("-read-lease", period, directory)
    assert status != 0 and "between 50ms and 10s" in error
