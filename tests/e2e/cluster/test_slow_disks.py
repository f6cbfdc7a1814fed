"""A leader whose disk is much slower than a majority's hands over once, and no write fails. Timeouts are the defaults."""
import time

import pytest
from conftest import wait_until
from pages_hosts import SHORT_LEASE, empty_site  # noqa: F401
from traffic import repeating
from wan import SLOW_MS, every_variant, unmixed_variants, variant, wan  # noqa: F401


@pytest.mark.soak
@pytest.mark.exhaustive("2600-plain", "800-plain")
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
@pytest.mark.exhaustive("all-plain")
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
