"""A member that comes late to the previous release's adoption runs its cluster's SQLite, and switches with it."""
import pytest
from conftest import RQLITED
from test_adoption_cluster import DEPOSED, assert_members, assert_serve, unpack
from test_old_build import wait_upgraded

pytestmark = [pytest.mark.exhaustive, pytest.mark.usefixtures("brisk")]


@pytest.mark.parametrize("others", ["previous", "upgraded"])
def test_a_late_member_of_this_release_gets_the_data(cluster, previous_release, others):
    facts = unpack(cluster, DEPOSED)
    late, *early = cluster.nodes
    for node in early:
        node.program = previous_release
    assert_serve(facts, *early)
    early[0].write("CREATE TABLE meanwhile AS SELECT 7")
    if others == "upgraded":
        upgrade(early)
    assert_serve(facts, late)
    if others == "previous":
        upgrade(early)
    wait_upgraded(cluster)
    assert_serve(facts, *cluster.nodes)
    assert_members(cluster, facts)
    assert cluster.wait_same("SELECT * FROM meanwhile") == [[7]]


def upgrade(nodes):
    for node in nodes:
        node.stop().program = RQLITED
    for node in nodes:
        node.launch()
