"""-raft-priority on real links: a healthy, current voter with a higher priority takes over, and no write fails."""
import time

import pytest
from traffic import elections_won
from wan import SLOW_MS, unmixed_variants, variant, wan  # noqa: F401

PREFERRED = "-raft-priority", "1"


@pytest.mark.soak
@unmixed_variants
def test_preferred_voter_takes_over_when_it_joins(wan):
    wan.start(rtt_ms=20, mbit=10)
    with wan.steady_writes():
        wan.wait_leader(wan.add(*PREFERRED))
        wan.wait_requests(6)
    wan.check(elections=1)


@pytest.mark.exhaustive
def test_distant_voter_leads_only_while_no_other_can(wan):
    wan.net.shape(rtt_ms=80)
    wan.net.shape(wan.hosts[0], wan.hosts[1], rtt_ms=1)
    near = wan.add(*PREFERRED), wan.add(*PREFERRED)
    distant = wan.start()[-1]
    # Only the distant node has the last write, so it wins the election.
    wan.net.cut(*near)
    near[0].write("INSERT INTO t VALUES(1)")
    near[0].freeze()
    near[1].write("INSERT INTO t VALUES(2)")
    wan.net.restore()
    near[0].wake()
    wan.wait_leader(*near)
    assert elections_won(distant.log_path) == 1
    assert wan.cluster.wait_same("SELECT a FROM t") == [[1], [2]]


@pytest.mark.soak
def test_preferred_voter_with_a_slow_disk_does_not_take_the_leadership_back(wan):
    wan.add(*PREFERRED, sync_ms=0)
    preferred, *others = wan.start(rtt_ms=2)
    with wan.steady_writes():
        preferred.disk.set(SLOW_MS)
        wan.wait_leader(*others)
        time.sleep(90)
        assert wan.elections() == 1
        preferred.disk.set(0)
        wan.wait_leader(preferred, timeout=120)
    wan.check(elections=2)


@pytest.mark.soak
@pytest.mark.parametrize("variant", ["five"])
def test_preferred_voter_that_reaches_only_the_leader_causes_few_elections(wan):
    """It is tried again only if the same leader is elected, and then after a pause that doubles from 5 s."""
    leader, *followers = wan.start(rtt_ms=2)
    preferred = followers.pop().kill()
    wan.net.cut(preferred, followers)
    won = elections_won(leader.log_path)
    with wan.steady_writes():
        preferred.start(*preferred.flags, *PREFERRED)
        time.sleep(20)
    preferred.kill()
    wan.check(elections=min(wan.elections(), 1 + elections_won(leader.log_path) - won, 3))
