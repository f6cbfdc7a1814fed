"""No read lease is granted while a voter runs a release that would ignore it."""
import pytest
from conftest import RQLITED, wait_until
from releases import FIFTH, FOURTH, released_binary
from test_connections_in_an_upgrade import start
from test_old_build import CALM, lead
from test_read_leases import LONG, VALUE, holders, is_local, lease, wait_held


@pytest.mark.soak
@pytest.mark.parametrize("leader", ["old", "new"])
def test_leases_begin_with_the_last_upgrade(cluster, leader):
    old, new = start(cluster, released_binary(FOURTH), leader)
    new.write("CREATE TABLE t AS SELECT 1 AS v")
    replica = cluster.add(LONG, "-raft-non-voter")
    replica.wait_log("the leader refuses a read lease")
    assert "older release" in lease(replica)["reason"] and not holders(new)
    assert not is_local(replica, lambda: replica.query(VALUE))
    old.kill()
    old.program = RQLITED
    old.start(*CALM)
    lead(cluster, new)
    wait_held(replica)
    wait_until(lambda: is_local(replica, lambda: replica.query(VALUE)), "a local read")


@pytest.mark.soak
@pytest.mark.parametrize("leader", ["old", "new"])
def test_a_holder_restarts_although_one_side_knows_no_release(cluster, leader):
    old, new = start(cluster, released_binary(FIFTH), leader, "-read-lease=1s")
    third = cluster.add(*CALM, "-read-lease=1s")
    cluster.wait_voters(3)
    holder = new if leader == "old" else old
    third.write("CREATE TABLE t AS SELECT 1 AS v")
    wait_held(old, new, third)
    holder.stop()
    third.write("UPDATE t SET v = 2")
    holder.start(*holder.flags)
    wait_held(holder)
    assert holder.query(VALUE) == [[2]]
    cluster.kill()
