"""A node forms a cluster only with the previous release, and the clusters of older ones upgrade with a stop of all nodes."""
import re
from pathlib import Path

import peer as p
import pytest
import released_cluster
import releases
from conftest import CALM, RQLITED, wait_until
from hrana import AUTOCOMMIT, INSERT, TABLE, Stream
from json_connection import Connection
from releases import FOURTH, OLDEST_PEER, released_binary, rows
from test_old_build import add, lead, wait_upgraded
from test_old_data import addresses  # noqa: F401 (fixture)
from test_random_secrets import ACCOUNT, follows
from test_upgrades import greet_as, logged_version, rules

# ruff: noqa: F811 (fixtures are imported)

REMEDY = "Upgrade through each release in turn, or stop all nodes and start them with the new one"


def is_refusal(text, node_id, release):
    return re.search(rf"node {node_id} runs [^,]*{re.escape(release)}[^,]*, which is too old.*{REMEDY}", text) is not None


@pytest.mark.parametrize("version", [OLDEST_PEER - 1, 18, None])
def test_an_older_peer_is_refused_with_the_remedy_and_lowers_no_version(cluster, version):
    leader, gone = cluster.start(3).leader(), cluster.follower()
    wait_until(lambda: rules(leader)["in_use"] == rules(leader)["newest"], "the newest state machine version")
    gone.kill()
    seen = p.look(leader)
    with p.Peer(leader, p.hello(p.RAFT, seen.cluster, gone.id, f"127.0.0.1:{gone.raft}", "v0.9", p.node_part(seen, p.SECRET, rules=version))) as c:
        assert is_refusal(c.closed().decode(errors="replace"), gone.id, "v0.9")
    assert not greet_as(gone, leader, version, "v0.9")
    assert is_refusal(leader.wait_log("which is too old"), gone.id, "v0.9")
    leader.execute("CREATE TABLE first(a)")
    assert logged_version(leader, "CREATE TABLE first") == rules(leader)["in_use"] == rules(leader)["newest"]
    assert len(cluster.members(leader)) == 3


@pytest.mark.exhaustive
def test_a_node_among_older_peers_gives_the_remedy_in_readyz(cluster):
    node, gone = cluster.start(2).nodes
    cluster.wait_secret()
    cluster.kill()
    node.launch("-fk=false")  # without -join

    def reports():
        assert not greet_as(gone, node, OLDEST_PEER - 1, "v0.9")
        response = node.get("/readyz")
        return response.status == 503 and is_refusal(response.text, gone.id, "v0.9")

    wait_until(reports, "the refusal in /readyz")


@pytest.mark.soak
def test_one_upgraded_node_of_v1_0_0_names_the_remedy_which_loses_nothing(addresses, cluster, directory):
    expected = released_cluster.unpack(f"{FOURTH}-cluster-clean", cluster, directory)
    *old, upgraded = cluster.nodes
    for node in old:
        node.program = released_binary(FOURTH)
    for node in cluster.nodes:
        node.launch()
    upgraded.wait_readyz(REMEDY)
    assert is_refusal(upgraded.get("/readyz").text, "[12]", "v1.0.0") and upgraded.get("/readyz").status == 503
    assert is_refusal(upgraded.wait_log("which is too old"), "[12]", "v1.0.0")
    wait_until(lambda: any(is_refusal(node.log(), node.id, "v1.0.0") for node in old), "the refusal in an old node's log")
    old[0].wait_ready().write("CREATE TABLE meanwhile AS SELECT 7")
    for node in cluster.nodes:
        node.stop().program = RQLITED
    releases.start_all(cluster)
    wait_upgraded(cluster)
    assert cluster.wait_same("SELECT * FROM meanwhile") == [[7]]
    check_rows(cluster.nodes, expected)


@pytest.mark.soak
@pytest.mark.parametrize("flags, refusal", [
    ([], "node 2 has SQLite 3.53.4, .*Run the newest release on all nodes"),
    (["-keep-sqlite"], f"node 2 runs [^,]*v1.0.0[^,]*, which is too old.*{REMEDY}")], ids=["switched", "keep-sqlite"])
def test_a_node_of_v1_0_0_cannot_join(node, make_node, flags, refusal):
    old = make_node("2")
    old.program = released_binary(FOURTH)
    assert old.launch("-join", f"127.0.0.1:{node.start(*flags).raft}", "-join-attempts=1").wait_end() == 1
    assert re.search(refusal, old.log())
    wait_until(lambda: re.search(refusal, node.log()), "the refusal in the member's log")
    assert list(node.get("/nodes?nonvoters").json) == [node.id] and rules(node)["in_use"] == rules(node)["newest"]


def write_first(node, *statements):
    """Sends the write as soon as the node's port is open, without waiting for /readyz."""
    def is_sent():
        try:
            return node.write(*statements)
        except ConnectionError:
            return False
    wait_until(is_sent, "the first write")


def check_rows(nodes, expected):
    """Each node has the rows, and has not been repaired."""
    for node in nodes:
        node.wait_rows("SELECT rowid, * FROM gaps ORDER BY 1", expected["gaps"])
        assert rows(node) == expected
        assert not node.has_rebuilt()


@pytest.mark.parametrize("end", ["killed", "clean"])
def test_the_first_write_of_an_old_cluster_with_a_member_down_has_a_supported_version(addresses, cluster, directory, end):
    expected = released_cluster.unpack(f"{FOURTH}-cluster-{end}", cluster, directory)
    for node in cluster.nodes[:2]:
        node.launch()
    write_first(cluster[1], "CREATE TABLE first(a)")
    assert 21 <= logged_version(cluster[1], "CREATE TABLE first") <= 25
    check_rows(cluster.nodes[:2], expected)
    wait_until(lambda: rules(cluster.leader()).get("held_back_by") == "3", "the member to hold the switch back")


@pytest.mark.exhaustive
@pytest.mark.parametrize("end", ["killed", "clean"])
def test_a_stop_of_all_nodes_upgrades_a_cluster_whose_member_lags_behind_a_snapshot(addresses, cluster, directory, end):
    expected = released_cluster.unpack(f"{FOURTH}-cluster-{end}", cluster, directory)
    releases.start_all(cluster)
    wait_upgraded(cluster)
    check_rows(cluster.nodes, expected)
    assert any("sending snapshot" in node.log() for node in cluster.nodes)
    cluster[3].write("CREATE TABLE first AS SELECT 7")
    assert cluster.wait_same("SELECT * FROM first") == [[7]]
    releases.wait_equal_hashes(cluster)
    check_rows(cluster.nodes, expected)


@pytest.mark.exhaustive
def test_a_joiner_applies_the_snapshot_and_entries_of_an_old_cluster_without_a_repair(addresses, cluster, directory):
    def snapshot_index(node):
        return node.get("/status").json["store"]["raft"]["last_snapshot_index"]

    expected = released_cluster.unpack(f"{FOURTH}-cluster-killed", cluster, directory)
    cluster[1].flags = ["-keep-sqlite"]
    releases.start_all(cluster)
    check_rows(cluster.nodes, expected)
    joiner = cluster.make_node("4")
    cluster.nodes.append(joiner.start("-join", f"{releases.HOSTS[0]}:4102"))
    check_rows([joiner], expected)
    # The last of the old writes came after the snapshot, so the joiner has it as an entry.
    assert snapshot_index(joiner) > 0 and logged_version(joiner, releases.WRITES[-1]) == 18
    releases.wait_equal_hashes(cluster)
    check_rows(cluster.nodes, expected)


@pytest.mark.exhaustive
@pytest.mark.soak("old")
@pytest.mark.parametrize("leader", ["new", "old"])
def test_an_open_libsql_transaction_alternates_between_this_release_and_the_previous(cluster, previous_release, leader):
    old = add(cluster, previous_release, *CALM)
    new = add(cluster, RQLITED, *CALM, via=old)
    lead(cluster, old if leader == "old" else new)
    old.execute(TABLE)
    steps = ["BEGIN", "SAVEPOINT a", INSERT, "INSERT INTO t VALUES(last_insert_rowid() + 1, changes())", "RELEASE a", "SAVEPOINT b",
             "DELETE FROM t", "ROLLBACK TO b", "COMMIT"]
    for first, second in (old, new), (new, old):
        stream = Stream(first)
        for number, sql in enumerate(steps):
            assert old.query("SELECT * FROM t") == []
            stream.node = (first, second)[number % 2]
            assert stream(sql, AUTOCOMMIT) == ["ok", sql == "COMMIT"], sql
        assert cluster.wait_same("SELECT * FROM t") == [[1, "x"], [2, "1"]]
        old.execute("DELETE FROM t")


@pytest.mark.parametrize("founder", ["dead", "alive"])
def test_a_new_cluster_has_transactions_and_secure_random_values_from_its_first_write(cluster, brisk, founder):
    nodes = cluster.nodes = [cluster.make_node(i) for i in "123"]
    for node in nodes:
        node.launch("-bootstrap-expect", "3", "-join", ",".join(f"127.0.0.1:{other.raft}" for other in nodes))
    if founder == "dead":
        # The others restart without what they have learnt of its version, as if it had died before its first handshake.
        for node in nodes:
            node.wait_ready()
        cluster.kill()
        for node in nodes[:2]:
            Path(node.in_data("rules-known")).unlink(missing_ok=True)
            node.launch()
    write_first(nodes[0], ACCOUNT, "INSERT INTO account(name) VALUES('first')")
    assert not follows(*nodes[0].query("SELECT id, token FROM account")[0])
    db = Connection(nodes[0])
    db.run("BEGIN", "INSERT INTO account(name) VALUES('second')")
    db.run("COMMIT")
    assert cluster.wait_same("SELECT name FROM account") == [["first"], ["second"]]
    assert len(cluster.members()) == 3 and logged_version(nodes[0], "CREATE TABLE account") >= OLDEST_PEER
