"""An adoption that a release finished or began (released_adoptions.py) serves rqlite's rows, and can be reverted."""
import pytest
from released_adoptions import checksums, place
from releases import EIGHTH, since, unpack
from test_adoption import revert
from test_adoption_cluster import assert_serve, is_fenced

pytestmark = [pytest.mark.parametrize("release", since(EIGHTH)), pytest.mark.parametrize("state", ["interrupted", "finished", "vote"])]


@pytest.fixture
def expected(cluster, directory, brisk, release, state):
    directory += "/stored"
    expected = unpack(f"{release}-adoption-{state}", directory)
    cluster.nodes = [place(cluster.make_node(name), directory) for name in expected["files"]]
    for node in cluster.nodes:
        node.flags = expected["flags"]
    return expected


def assert_reverted(nodes, expected):
    assert nodes
    for node in nodes:
        assert revert(node).returncode == 0 and checksums(node) == expected["files"][node.id]


@pytest.mark.soak("*-finished", "a70785c4-vote", "6291d62c-*", "86b68da1-*", "64a59647-*")
def test_it_continues_with_the_same_rows(cluster, expected):
    for _ in range(2):
        assert_serve(expected, *cluster.nodes)
        if status := expected.get("status"):  # with the stored verdict
            assert status.items() <= cluster[1].get("/status").json["adoption"].items()
        cluster[1].write("CREATE TABLE IF NOT EXISTS upgraded(v)")
        cluster.kill()
    assert_reverted(cluster.nodes, expected)


def test_it_reverts_without_a_start(cluster, expected):
    assert_reverted(list(filter(is_fenced, cluster.nodes)), expected)
