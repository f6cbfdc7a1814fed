"""With -auth and no node TLS, only a node that shares a privileged user takes part in an adoption."""
import json
import os
import shutil
from pathlib import Path

import pytest
from conftest import wait_until
from test_adoption import contents
from test_adoption_cluster import BEHIND, address, assert_members, assert_serve, is_fenced, unpack

pytestmark = pytest.mark.usefixtures("brisk")


def user(name, *perms, password="secret"):
    return {"username": name, "password": password, "perms": perms}


READER, ADMIN = user("reader", "query", "status", "ready", "join-read-only"), user("admin", "all")
WRITER = user("writer", "execute")
FAILED = "authentication failed with"


def give(node, *users):
    """Replaces the node's flags by a user file with READER and these."""
    path = Path(f"{node.data}-users.json")
    path.write_text(json.dumps([READER, *users]), encoding="ascii")
    node.flags, node.login = ["-auth", path], "reader:secret"
    return node


@pytest.mark.parametrize("ours, theirs", [
    pytest.param([ADMIN], None, id="no-file"),
    pytest.param([ADMIN], [user("admin", "all", password="guess")], id="other-password"),
    pytest.param([ADMIN], [user("reader", "all")], id="read-only-password", marks=pytest.mark.exhaustive),
    pytest.param([WRITER], [user("reader", "all")], id="no-user-may-join", marks=pytest.mark.exhaustive),
    pytest.param([], [], id="only-readers", marks=pytest.mark.exhaustive)])
def test_a_node_without_a_common_user_has_no_vote(cluster, ours, theirs):
    unpack(cluster, BEHIND)
    outsider, member = cluster[1] if theirs is None else give(cluster[1], *theirs), give(cluster[2], *ours)
    before = contents(outsider), contents(member)
    for node, other in (outsider.launch(), member.launch()), (member, outsider):
        node.wait_readyz(f"{FAILED} {other.id} at {address(other)}. Give all members the same -auth file")
        node.wait_log(FAILED)
    assert (contents(outsider.stop()), contents(member.stop())) == before


@pytest.mark.soak
def test_a_late_member_needs_a_common_user_also_after_restarts(cluster):
    facts = unpack(cluster, BEHIND)
    late, before = cluster[1], contents(cluster[1])
    assert_serve(facts, give(cluster[2], user("other", "join"), ADMIN), give(cluster[3], ADMIN, WRITER))
    late.launch().wait_readyz(FAILED)
    assert contents(late.stop()) == before
    assert_serve(facts, cluster[2].kill(), cluster[3].kill())
    assert_serve(facts, give(late, ADMIN))
    cluster[2].kill()
    assert_serve(facts, give(cluster[4], ADMIN))
    assert Path(cluster[4].in_data("cluster-secret")).read_text(encoding="ascii").startswith("reader ")
    assert_members(cluster, facts)


@pytest.mark.exhaustive
def test_a_members_address_alone_gets_neither_the_secret_nor_the_data(cluster):
    unpack(cluster, BEHIND)
    for node in cluster.nodes:
        give(node, ADMIN)
    # Without a leader, node1 becomes a member that the cluster still awaits.
    cluster[2].launch(*cluster[2].flags, "-raft-heartbeat-timeout", "1h", "-raft-election-timeout", "1h")
    outsider = cluster[1].launch()
    outsider.wait_log("adopted rqlite's data")
    Path(outsider.kill().in_data("cluster-secret")).unlink(missing_ok=True)
    give(cluster[2].kill(), ADMIN).launch()
    give(outsider).launch().wait_log("does not know this cluster's secret")
    assert outsider.get("/db/query?level=none&q=SELECT+*+FROM+books").status == 503
    assert not os.path.exists(outsider.in_data("cluster-secret"))


@pytest.mark.soak
@pytest.mark.parametrize("users", [[WRITER], [user("*", "join")], [user(f"u{i}", "join") for i in range(10)]], ids=["none", "anyone", "many"])
def test_a_shared_file_works_whichever_users_may_join(cluster, users):
    facts = unpack(cluster, BEHIND)
    assert_serve(facts, *(give(node, *users) for node in cluster.nodes))


@pytest.mark.soak
@pytest.mark.parametrize("more", [[], ["-bootstrap-expect", "3"]], ids=["join", "bootstrap"])
def test_a_removed_member_joins_as_a_user(cluster, more):
    facts = unpack(cluster, BEHIND)
    for node in cluster.nodes:
        give(node, ADMIN).login = "admin:secret"
        node.flags += ["-join", ",".join(address(n) for n in cluster.nodes[:3] if more or n is not node), "-join-as", "admin", *more]
    assert_serve(facts, cluster[2], cluster[3])
    assert cluster.leader().ask("DELETE", "/remove", {"id": "node1"}).status == 200
    for node in cluster.alive():
        cluster.wait_members(node, lambda members: "node1" not in members, "the removal")
    assert_serve(facts, cluster[1])
    cluster.wait_voters(3)


@pytest.mark.soak
def test_a_revoked_password_proves_nothing_and_an_empty_directory_joins(cluster):
    facts = unpack(cluster, BEHIND)
    late, changed = give(cluster[1], ADMIN), user("admin", "all", password="new")
    assert_serve(facts, give(cluster[2], ADMIN), give(cluster[3], ADMIN))
    for node in cluster[2], cluster[3]:
        give(node, changed).login = "admin:new"
        wait_until(lambda node=node: node.get("/status").status == 200, "the new password")
    late.launch().wait_readyz(f"{FAILED} node2 at {address(cluster[2])}, node3")
    assert not is_fenced(late.stop())
    shutil.rmtree(late.data)
    assert_serve(facts, late.launch(*give(late, changed).flags, "-join", address(cluster[2]), "-join-as", "admin"))
