"""A leader whose disk is much slower than a majority's hands over once, and no write fails. Timeouts are the defaults."""
import time
from functools import partial

import pytest
from conftest import wait_until
from frames import grpc_send
from json_connection import Connection
from pages_hosts import SHORT_LEASE, empty_site  # noqa: F401
from peer import field, statements
from traffic import repeating
from wan import SLOW_MS, every_variant, unmixed_variants, variant, wan  # noqa: F401

POSTPONED = "the leadership transfer waits for "


@pytest.mark.soak
@every_variant
@pytest.mark.parametrize("sync_ms", [SLOW_MS, 300, 2600])
def test_leader_with_a_slow_disk_hands_over(wan, variant, sync_ms):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    # A holder's registration changes the configuration, and no write commits until the leader's own disk has that.
    if variant == "leases":
        wait_until(lambda: all(node.get("/status?key=store.read_lease").json["held"] for node in wan.nodes), "read leases")
    with wan.steady_writes():
        leader.disk.set(sync_ms)
        wan.wait_leader(*followers)
        wan.wait_requests(6)
    wan.check(elections=1)
    assert followers[0].one("SELECT count(*) FROM t") == len(wan.clients)
    if variant != "leases":  # a lease holder's disk delays every write
        assert min(wan.durations()[-4:]) < sync_ms / 1000


@pytest.mark.exhaustive
@pytest.mark.soak("temp")
@pytest.mark.parametrize("obstacle, create, use, release", [
    ("open transactions", "BEGIN CONCURRENT; INSERT INTO own VALUES(7)", "SELECT a FROM own", "COMMIT"),
    ("connections' TEMP objects", "CREATE TEMP TABLE x AS SELECT 7 AS a", "SELECT a FROM x", "INSERT INTO own SELECT a FROM x; DROP TABLE x"),
], ids=["transaction", "temp"])
def test_slow_leader_stays_while_a_client_would_lose_its_state(wan, obstacle, create, use, release):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    leader.write("CREATE TABLE own(a)")
    db = Connection(followers[0])
    db.run(create)
    with wan.steady_writes():
        leader.disk.set(300)
        wait_until(lambda: POSTPONED in leader.log() or wan.elections(), "the leader's decision")
        wan.wait_requests(12)
        assert db.run(use) == [[7]]
        assert ".stepdown" in leader.wait_log(POSTPONED + obstacle)
        db.run(release)
        wan.wait_leader(*followers)
    wan.check(elections=1)
    assert db.run("SELECT a FROM own") == [[7]]


@pytest.mark.soak
def test_slow_leader_stays_while_it_keeps_a_read_snapshot(wan):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    run = statements("SELECT count(*) FROM t") + field(5, "reader") + field(12, 1) + field(30, 1)  # connection_id, serial, keep_snapshot
    with wan.steady_writes():
        with repeating(lambda: grpc_send(followers[0], "/rqlite.v1.Database/Run", run)):
            leader.disk.set(300)
            wait_until(lambda: POSTPONED + "the read snapshots" in leader.log() or wan.elections(), "the leader's decision")
            assert wan.elections() == 0
        wan.wait_leader(*followers)
    wan.check(elections=1)


@pytest.mark.soak
def test_slow_leader_stays_while_a_pause_could_outlast_a_timeout(wan):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    db = Connection(followers[0])
    with wan.steady_writes():
        with repeating(lambda: [db.send(sql, params="timeout=4s") for sql in ("BEGIN CONCURRENT; SELECT count(*) FROM t", "COMMIT")]):
            leader.disk.set(300)
            wait_until(lambda: POSTPONED + "transactions with a timeout" in leader.log() or wan.elections(), "the leader's decision")
            assert wan.elections() == 0
        wan.wait_leader(*followers)
    wan.check(elections=1)


@pytest.mark.soak
@pytest.mark.parametrize("reason", ["hung disk", "priority"])
def test_temp_objects_delay_no_other_handover(wan, reason):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    Connection(leader).run("CREATE TEMP TABLE x(a)")
    with wan.steady_writes():
        if reason == "priority":
            followers = [wan.add("-raft-priority", "1")]
        else:
            leader.disk.set(2600)
        wan.wait_leader(*followers)
    wan.check(elections=1)


@pytest.mark.soak
@pytest.mark.parametrize("begin", ["BEGIN CONCURRENT", "BEGIN IMMEDIATE"])
def test_slow_leader_hands_over_between_overlapping_transactions(wan, begin):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    replica = wan.add("-raft-non-voter")
    responses = []

    def transact(db):
        for sql in (begin, *["INSERT INTO t VALUES(1)"] * 8, "COMMIT"):
            responses.append(db.send(sql))
            time.sleep(0 if sql == "COMMIT" else 0.06)  # the application's work

    with repeating(*(partial(transact, Connection(node)) for node in (leader, *followers, replica)), pause=0):
        leader.disk.set(SLOW_MS)
        wan.wait_leader(*followers, timeout=90)
    assert [body for body in responses if "error" in body or "error" in body["results"][0]] == []
    wan.check(elections=1)
    assert leader.one("SELECT count(*) FROM t") == 8 * len(responses) // 10


@pytest.mark.soak
def test_queued_writes_are_accepted_during_a_handover(wan):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=80)
    with repeating(*(wan.client(node, "queue").write for node in wan.nodes), pause=0.02):
        leader.disk.set(300)
        wan.wait_leader(*followers)
    for node in wan.nodes:
        wan.client(node, "queue&wait").write()
    wan.check(elections=1)
    assert leader.one("SELECT count(*) FROM t") == len(wan.durations())


@pytest.mark.soak
@every_variant
@pytest.mark.parametrize("slow", ["all", "followers", "one-follower", "all-but-a-follower"])
def test_leader_stays_unless_a_majority_is_faster(wan, slow):
    nodes = wan.start(sync_ms=0, rtt_ms=2)
    for node in {"all": nodes, "followers": nodes[1:], "one-follower": nodes[1:2], "all-but-a-follower": nodes[:-1]}[slow]:
        node.disk.set(SLOW_MS)
    with wan.steady_writes():
        time.sleep(12)  # longer than a handover may take
    wan.check()


@pytest.mark.soak
def test_equally_slow_disks_keep_their_leader_through_snapshots_and_new_log_segments(wan):
    """Those take several syncs in a row."""
    leader, *_ = wan.start(sync_ms=0, rtt_ms=2)
    for node in wan.nodes:
        node.disk.set(SLOW_MS)
    with wan.steady_writes():
        for _ in range(8):
            wan.client(leader).write(5_000_000)
        assert leader.post("/snapshot").status in (200, 204)
        wan.wait_requests(6)
    wan.check()


@pytest.mark.soak
def test_slow_leader_hands_over_during_large_writes(wan):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    with wan.steady_writes():
        leader.disk.set(SLOW_MS)
        for _ in range(4):
            wan.client(leader).write(10_000_000)
        wan.wait_leader(*followers)
    wan.check(elections=1)


@pytest.mark.exhaustive
def test_the_long_sync_of_a_large_write_ends_no_transaction(wan):
    leader, *_ = wan.start(sync_ms=0, rtt_ms=2)
    leader.write("CREATE TABLE own(a)")
    db = Connection(leader)
    db.run("BEGIN CONCURRENT; INSERT INTO own VALUES(7)")
    for node in wan.nodes:
        node.disk.set(2000)
    wan.client(leader).write(25_000_000)
    for node in wan.nodes:
        node.disk.set(0)
    db.run("COMMIT")
    wan.check()
    assert leader.one("SELECT a FROM own") == 7


@pytest.mark.soak
def test_leader_whose_disk_hangs_during_a_large_write_hands_over(wan):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    leader.disk.set(600_000)
    wan.client(leader).write(25_000_000)
    leader.wait_log("the disk hangs here")
    wait_until(lambda: wan.elections(), "an election")
    leader.kill()
    wan.wait_leader(*followers)
    assert followers[0].one("SELECT count(*) FROM t") == 1


@pytest.mark.soak
@unmixed_variants
def test_nodes_with_slow_disks_elect_a_leader(wan):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    for node in followers:
        node.disk.set(SLOW_MS)
    leader.kill()
    wan.wait_leader(*followers)
    followers[0].write("INSERT INTO t VALUES(1)")
    wan.reset_elections()
    for node in followers:
        wan.client(node).write()
    wan.check()


@pytest.mark.soak
def test_one_slow_sync_causes_no_handover(wan):
    leader, *_ = wan.start(sync_ms=0, rtt_ms=2)
    client = wan.client(leader)
    for _ in range(4):
        leader.disk.set(SLOW_MS)
        client.write()
        leader.disk.set(0)
        with wan.steady_writes():
            wan.wait_requests(4)
    wan.check()


@pytest.mark.soak
def test_application_keeps_running_while_the_leaders_disk_is_slow(wan, empty_site):
    leader, *followers = wan.start(sync_ms=0, rtt_ms=2)
    site = wan.attach(empty_site)
    worker = site.create().start(flags=SHORT_LEASE).connect()
    for _ in range(2):
        site.host().start(flags=SHORT_LEASE).wait_log("standing by")
    leader.disk.set(SLOW_MS)
    wan.wait_leader(*followers)
    time.sleep(6)  # longer than the lease
    worker("INSERT INTO t VALUES(1)")
    assert site.stored() == [1]
    wan.check(elections=1)
