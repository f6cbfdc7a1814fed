"""POST /promote and /demote, and roles that outlast -raft-non-voter [membership#change-a-role]."""
import json
from pathlib import Path

import pytest
from conftest import basic, wait_until
from test_adoption_cluster import BEHIND, address, assert_members, assert_serve, unpack, write_peers

NON_VOTER = "-raft-non-voter"


def voters(cluster):
    return "".join(sorted(name for name, member in cluster.members(cluster.leader()).items() if member["voter"]))


def assign(node, verb, member, user=None):
    return node.post("/" + verb, {"id": member}, headers={"Authorization": basic(f"{user}:secret")} if user else {})


def rejoin(cluster, node, *flags):
    """Restarts the node, and waits until the leader has served its request to join. A node that wants a vote is ready only with one."""
    def joins():
        return sum(leader.log().count(text) for text in ("ignoring join request", "joined successfully"))

    if node.alive():
        node.stop()
    leader = cluster.leader()
    before = joins()
    node.start("-join", address(leader), *flags)
    wait_until(lambda: joins() > before, "the request to join")


@pytest.mark.quick
@pytest.mark.parametrize(("verb", "flags", "matching", "assigned", "former"),
                         [("demote", [], [NON_VOTER], "12", "123"), ("promote", [NON_VOTER], [], "123", "12")], ids=["demote", "promote"])
def test_a_role_outlasts_restarts_until_the_flag_changes(cluster, verb, flags, matching, assigned, former):
    third = cluster.start(2).add(*flags)
    for _ in range(2):
        assert assign(cluster[2], verb, "3").status == 200 and voters(cluster) == assigned
    third.write("CREATE TABLE t(v)")
    third.wait_rows("SELECT count(*) FROM t", [[0]])
    third.wait_ready().kill()
    for given, expected in (flags, assigned), (flags, assigned), (matching, assigned), (flags, former):
        rejoin(cluster, third, *given)
        assert voters(cluster) == expected


def test_invalid_requests_change_nothing(cluster):
    replica = cluster.start(1).add(NON_VOTER)
    for node in cluster.nodes:
        for verb in "promote", "demote":
            response = assign(node, verb, "missing")
            assert (response.status, response.json) == (404, {"error": "node not found in cluster"})
            assert [node.post("/" + verb, body).status for body in ("", {}, {"id": 2}, ["2"])] == [400] * 4
            assert node.get("/" + verb).status == 405
        assert "need at least one voter" in assign(node, "demote", "1").text
    assert replica.post("/promote?redirect", {"id": "2"}).status == 301
    cluster[1].restart().write("CREATE TABLE t(v)")
    assert voters(cluster) == "1"


@pytest.mark.soak
def test_a_dead_voter_can_be_demoted_but_not_one_that_the_quorum_needs(cluster):
    cluster.start(3)[3].kill()
    wait_until(lambda: not cluster.members()["3"]["reachable"], "the loss")
    assert "no majority would be left" in assign(cluster[1], "demote", "2").text
    assert assign(cluster[1], "demote", "3").status == 200
    assert "is unreachable" in assign(cluster[1], "promote", "3").text
    assert cluster[1].post("/leader?wait", {"id": "2"}).status == 200
    rejoin(cluster, cluster[3])
    cluster[3].wait_log("made this node a read replica")
    rejoin(cluster, cluster[3])
    assert voters(cluster) == "12" and "made this node" not in cluster[2].log()


@pytest.mark.exhaustive
def test_a_demoted_leader_steps_down_and_can_be_recovered_as_a_voter(cluster):
    first = cluster.start(3)[1]
    assert assign(cluster[2], "demote", "1").status == 200
    first.write("CREATE TABLE t(v)")
    first.wait_ready().wait_rows("SELECT count(*) FROM t", [[0]])
    assert voters(cluster) == "23" and cluster.leader() is not first
    cluster.kill()
    write_peers(first, first)
    first.start().write("INSERT INTO t VALUES(1)")
    assert "keeps its assigned role" not in first.log()


@pytest.mark.exhaustive
def test_a_refused_demotion_has_no_later_effect(cluster):
    first = cluster.start(1)[1]
    assert "need at least one voter" in assign(first, "demote", "1").text
    second = cluster.start(2)[2]
    assert first.post("/leader?wait", {"id": "2"}).status == 200
    assert second.ask("DELETE", "/remove", {"id": "1"}).status == 200
    rejoin(cluster, first)
    cluster.wait_voters(2, second)


def auth_flags(directory):
    users = Path(directory, "users.json")
    names = "all", "join", "join-read-only", "remove", "promote", "demote", "execute"
    users.write_text(json.dumps([*({"username": name, "password": "secret", "perms": [name]} for name in names),
                                 {"username": "*", "perms": ["ready", "status"]}]), encoding="ascii")
    return "-auth", users


@pytest.mark.exhaustive
def test_each_direction_needs_its_permission_and_members_keep_their_users(cluster, directory):
    auth = auth_flags(directory)
    as_voter, as_replica = (*auth, "-join-as", "join"), (*auth, "-join-as", "join-read-only", NON_VOTER)
    cluster.start(3, *as_voter).add(*as_replica)
    for verb, others in ("promote", ("demote", "remove")), ("demote", ("promote", "join")):
        assert {assign(cluster[2], verb, "4", user).status for user in (*others, "execute", "join-read-only", None)} == {401}
    for verb, member, user in ("promote", "4", "promote"), ("demote", "4", "demote"), ("promote", "4", "join"), ("demote", "3", "remove"):
        assert assign(cluster[2], verb, member, user).status == 200
    cluster[3].wait_log("made this node a read replica")
    rejoin(cluster, cluster[3], *as_voter)
    rejoin(cluster, cluster[4], *as_replica)
    assert voters(cluster) == "124"


@pytest.mark.soak
@pytest.mark.parametrize("promoted", [1, 2], ids=["follower", "winner"])
def test_adopted_members_keep_roles_that_contradict_their_flags(cluster, directory, promoted):
    facts, auth = unpack(cluster, BEHIND), (*auth_flags(directory), "-join-as", "all")
    for node in cluster.nodes:
        node.login, node.flags = "all:secret", [*auth, "-join", ",".join(address(other) for other in cluster.nodes if other is not node)]
    cluster[promoted].flags.append(NON_VOTER)
    assert_serve(facts, cluster[1], cluster[2])
    assert_serve(facts, *cluster.nodes)
    assert cluster[4].post("/db/execute?queue&wait", ["CREATE TABLE queued(v)"]).status == 200
    assert cluster.wait_same("SELECT count(*) FROM queued") == [[0]]
    rejoin(cluster, cluster[promoted], *auth, NON_VOTER)
    rejoin(cluster, cluster[4], *auth)
    assert_members(cluster, facts)
    rejoin(cluster, cluster[4], *auth, NON_VOTER)
    rejoin(cluster, cluster[4], *auth)
    cluster.wait_voters(4)


@pytest.mark.exhaustive
def test_a_voter_that_missed_a_promotion_and_a_new_secret_follows_the_promoted_leader(cluster):
    """Node 3 accepts the leader's connection as a replica's, and receives the secret only afterwards."""
    stale, promoted, contact = cluster.start(3)[3], cluster.add(NON_VOTER), cluster.add(NON_VOTER)
    cluster[1].write("CREATE TABLE t(v)")
    stale.wait_rows("SELECT count(*) FROM t", [[0]])
    stale.stop()
    assert assign(cluster[1], "promote", promoted.id).status == 200
    others = cluster.alive()
    cluster.kill()
    for node in cluster.nodes:
        Path(node.in_data("cluster-secret")).unlink()
    for node in others:
        node.launch(*([NON_VOTER] if node in (promoted, contact) else []))
    wait_until(lambda: all(Path(node.in_data("cluster-secret")).exists() for node in others), "a new secret")
    for node in others:
        node.wait_ready()
    wait_until(lambda: cluster.leader() is promoted or cluster[1].post("/leader?wait", {"id": promoted.id}).status == 200, "the transfer")
    promoted.write("INSERT INTO t VALUES(1)")

    contact.freeze()
    stale.launch("-join", address(contact), "-raft-log-level", "DEBUG")
    stale.wait_log(f"node {promoted.id} at {address(promoted)},")
    assert stale.get("/readyz").status == 503
    contact.wake()
    stale.wait_rows("SELECT v FROM t", [[1]])
    assert cluster.leader() is promoted
