"""The previous release ignores a load's if_empty, so an upgraded node must refuse it until all nodes are upgraded."""
import pytest

from conftest import wait_until
from peer import field
from test_grpc_wire import LOAD, frame, status
from test_old_build import CALM, NEW, add, backup, lead

pytestmark = pytest.mark.exhaustive
FAILED_PRECONDITION, UNAVAILABLE = 9, 14
IF_EMPTY = b"\x10\x01"


@pytest.mark.parametrize("leader", ["old", "new"])
def test_a_load_if_empty_replaces_nothing_during_an_upgrade(previous_release, cluster, leader):
    old = add(cluster, previous_release, *CALM)
    new = add(cluster, NEW, *CALM, via=old)
    old.execute("CREATE TABLE imported(a)")
    load = frame(field(1, backup(old)) + IF_EMPTY)
    old.execute("DROP TABLE imported", "CREATE TABLE mine(a)")
    lead(cluster, old if leader == "old" else new)

    assert status(new, LOAD, load) == UNAVAILABLE
    assert new.query("SELECT name FROM sqlite_schema") == [["mine"]]

    old.stop().program = NEW
    old.start()
    wait_until(lambda: status(new, LOAD, load) == FAILED_PRECONDITION, "the condition to be checked")
    cluster.leader().write("DROP TABLE mine")
    assert status(new, LOAD, load) == 0
    assert cluster.leader().query("SELECT name FROM sqlite_schema") == [["imported"]]
