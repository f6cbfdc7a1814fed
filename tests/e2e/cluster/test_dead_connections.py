"""Connections between nodes that fail silently are replaced soon. Timeouts are the defaults unless a test sets them.

Each node replaces only the connections that it has dialed, so most tests run only this build.
"""
import os
import time

import pytest
from conftest import wait_until
from pages_hosts import SHORT_LEASE, empty_site  # noqa: F401
from test_failover import NO_TIMEOUTS
from traffic import Client, repeating
from wan import every_variant, unmixed_variants, variant, wan  # noqa: F401

LINK = {"rtt_ms": 20, "mbit": 100}
PING_S = 10  # an idle connection is not probed sooner, so recovery before that did not depend on a probe


def seconds_until_write(node):
    """Retries like an application, with a short timeout."""
    client, start = Client(node, "timeout=1s"), time.monotonic()
    wait_until(client.write, "a write on node " + node.id)
    client.close()
    return time.monotonic() - start


def use_every_connection(wan):
    for node in wan.nodes:
        wan.client(node).write(100_000)
        wan.client(node).read()
        node.get("/nodes")
    wan.check()


@pytest.mark.soak("five", "leases", "tls")
@unmixed_variants
def test_election_succeeds_although_the_followers_connections_are_dead(wan):
    leader, *followers = wan.start(**LINK)
    use_every_connection(wan)
    wan.net.drop_established(followers, followers)
    leader.kill()
    assert seconds_until_write(followers[0]) < 0.7 * PING_S


@pytest.mark.soak
@unmixed_variants
@pytest.mark.parametrize("dropped", ["one-follower", "all"])
def test_follower_serves_writes_after_its_connections_to_the_leader_die(wan, dropped):
    leader, follower, *_ = wan.start(**LINK)
    use_every_connection(wan)
    wan.net.drop_established(leader, None if dropped == "all" else follower)
    assert seconds_until_write(follower) < 0.7 * PING_S
    wan.cluster.wait_same("SELECT count(*) FROM t")
    if dropped == "one-follower":
        wan.check()


@pytest.mark.soak
@unmixed_variants
def test_replication_resumes_after_the_leaders_connections_to_a_follower_die(wan):
    leader, follower, *_ = wan.start(**LINK)
    wan.net.drop_established(leader, follower)
    start = time.monotonic()
    wan.client(leader).write()
    follower.wait_rows("SELECT count(*) FROM t", [[1]])
    assert time.monotonic() - start < 0.7 * PING_S
    wan.check()


@pytest.mark.soak
@unmixed_variants
@pytest.mark.parametrize("seconds", [8, 27, 36])
@pytest.mark.parametrize("victim", ["follower", "leader"])
def test_node_serves_writes_soon_after_a_cut_ends(wan, victim, seconds):
    leader, follower, other, *_ = wan.start(**LINK)
    use_every_connection(wan)
    node = leader if victim == "leader" else follower
    wan.net.cut(node)
    background = Client(other)
    with repeating(background.write, pause=0.5):
        time.sleep(seconds)
        if victim == "leader":
            # A rival with a higher term can depose the first winner: one that campaigned at the same time, or timed out while syncing its vote.
            seconds_until_write(other)
            assert 1 <= wan.elections() <= 3
            wan.reset_elections(other)
        wan.net.restore()
        assert seconds_until_write(node) < 4.5
    background.close()
    wan.check()


@pytest.mark.soak
@every_variant
def test_idle_cluster_works_behind_a_firewall_that_forgets_connections(wan):
    leader, *followers = wan.start(**LINK)
    use_every_connection(wan)
    wan.net.forget_idle(seconds=20)
    time.sleep(25)
    use_every_connection(wan)
    leader.kill()
    assert seconds_until_write(followers[0]) < 0.7 * PING_S


@pytest.mark.soak
@pytest.mark.exhaustive("leader-plain")
@every_variant
@pytest.mark.parametrize("victim", ["follower", "leader"])
def test_node_returns_at_another_address_after_its_host_vanished(wan, victim):
    leader, follower, other, *_ = wan.start(**LINK)
    use_every_connection(wan)
    node = leader if victim == "leader" else follower
    wan.net.cut(node)
    node.kill().move(wan.hosts[-1])
    node.start(*wan.flags, "-join", f"{other.host}:{other.raft}")
    wan.cluster.wait_voters(wan.size, other)
    node.write("INSERT INTO t VALUES(1)")
    wan.cluster.wait_same("SELECT count(*) FROM t")
    wan.reset_elections()
    use_every_connection(wan)


@pytest.mark.soak
@every_variant
def test_killed_leader_is_replaced_without_a_timeout_after_large_writes(wan):
    """Large writes open further connections. The followers must still notice that the leader's process has exited."""
    wan.start(*NO_TIMEOUTS, **LINK)
    for count in 1, 2:
        leader = wan.cluster.leader()
        wan.cluster.follower().write(["INSERT INTO t VALUES(?)", "x'%s'" % os.urandom(500_000).hex()])
        wan.cluster.wait_same("SELECT count(*) FROM t")
        leader.kill()
        wan.cluster.alive()[0].write("INSERT INTO t VALUES(1)")
        leader.start()
        assert wan.cluster.wait_same("SELECT count(*) FROM t") == [[2 * count]]


@pytest.mark.soak
@pytest.mark.parametrize("rtt_ms", [20, 80])
def test_standby_takes_over_when_the_host_of_the_owner_and_the_leader_vanishes(wan, empty_site, rtt_ms):
    leader, follower, *_ = wan.start(rtt_ms=rtt_ms, mbit=100)
    site = wan.attach(empty_site)
    owner, standby = site.create(), site.host()
    with leader.machine.entered():
        owner.start(flags=SHORT_LEASE).connect("INSERT INTO t VALUES(1)")
    with follower.machine.entered():
        standby.start(flags=SHORT_LEASE).wait_log("standing by")
    time.sleep(2)  # the standby becomes ready
    wan.net.cut(leader)
    owner.crash()
    leader.kill()
    start = time.monotonic()
    worker = standby.connect("INSERT INTO t VALUES(2)")
    print(f"the takeover took {time.monotonic() - start:.1f} s")
    assert worker("SELECT v FROM t") == [(1,), (2,)]
    wan.check(elections=1)


@pytest.mark.exhaustive
def test_leader_whose_large_packets_are_dropped_is_replaced(wan):
    leader, *followers = wan.start(**LINK)
    if leader.machine.run(["tc", "qdisc", "add", "dev", "tun0", "root", "tbf", "rate", "100mbit", "burst", "1300", "limit", "200000"], check=False).returncode:
        pytest.skip("needs the queueing discipline tbf")
    client = Client(leader, "queue")
    client.write(5000)
    client.close()
    wait_until(wan.elections, "an election", timeout=30)
    followers[0].write("INSERT INTO t VALUES(1)")
    leader.kill()  # its large responses are dropped too
