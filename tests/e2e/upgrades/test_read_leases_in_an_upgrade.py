"""No read lease is granted while a voter runs a release that would ignore it."""
import pytest
from conftest import RQLITED, wait_until
from releases import FOURTH, released_binary
from test_connections_in_an_upgrade import start
from test_old_build import CALM, lead
from test_read_leases import LONG, VALUE, holders, is_local, lease, wait_held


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
