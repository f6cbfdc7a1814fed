"""A launcher stays with a cluster that has kept its quorum, although a stale node is recovered beside it."""
import select
import socket

import pytest
from conftest import PATIENCE, wait_until
from pages_hosts import SQLITE3, empty_site  # noqa: F401 (fixture)
from recovery import (CONTESTED, REFUSAL, health, launch_recovery, recover, recover_offline, rejoin_empty, restore_images, revive, save_images,
                      stop_level, stop_level_one, wait_health, wait_recovery)

pytestmark = pytest.mark.usefixtures("brisk")
QUICK = ["--timeout", "1s"]
WARNING = "its cluster had not lost its quorum"


@pytest.fixture
def site(cluster, empty_site):  # noqa: F811
    empty_site.nodes = list(cluster.start(3).nodes)
    return empty_site


@pytest.mark.soak("offline")
@pytest.mark.parametrize("is_offline", [False, True], ids=["online", "offline"])
def test_an_owner_stays_with_the_majority_until_the_stale_node_has_joined_again(site, cluster, is_offline):
    host, stale = site.create().start(), cluster[3]
    worker = host.connect("INSERT INTO t VALUES (1)")
    wait_health(cluster.nodes, kept_quorum=True)
    stop_level_one(cluster, stale)
    worker("INSERT INTO t VALUES (2)")
    assert recover_offline(stale) if is_offline else WARNING in recover(stale).log()
    host.wait_log("[cluster_split: back up both sides first")
    worker("INSERT INTO t VALUES (3)")
    site.operator.ports = [stale.http, cluster[1].http, cluster[2].http]
    assert site.stored() == [1, 2, 3]
    wait_until(lambda: CONTESTED in site.operator.run(flags=["--status"]).stdout, "the cause of the split")
    rejoin_empty(stale.stop(), cluster[1])
    worker("INSERT INTO t VALUES (4)")
    assert site.stored() == [1, 2, 3, 4] and not list(host.directory.glob("*-cluster"))


@pytest.mark.exhaustive
def test_a_removed_node_never_replaces_the_cluster(site, cluster):
    host, stale = site.create(), cluster[3]
    leader = stop_level_one(cluster, stale)
    assert leader.ask("DELETE", "/remove", {"id": stale.id}).status == 200
    cluster.add()
    host.run(SQLITE3, "app.db", "INSERT INTO t VALUES (1)")
    recover(stale).write("CREATE TABLE repaired(v)")
    recover(stale.stop())
    cluster[2].stop()
    host.ports = [cluster[2].http, stale.http, cluster[1].http]
    assert host.run(SQLITE3, "app.db", "SELECT v FROM t").stdout == "1\n"
    stop_level([cluster[1], cluster[4]])
    wait_until(lambda: CONTESTED in host.run("true", flags=QUICK, status=125).stderr, "the refusal")
    assert site.operator.run(flags=["--status", "--nodes", f"127.0.0.1:{stale.http}"]).stdout, "alone, it can be read"


@pytest.mark.soak
def test_two_stale_nodes_of_five_form_one_cluster_that_is_refused(site, cluster):
    cluster.start(5)
    host, stale = site.create(), cluster.nodes[3:]
    wait_health(cluster.nodes, kept_quorum=True)
    for node in stale:
        stop_level_one(cluster, node)
    host.run(SQLITE3, "app.db", "INSERT INTO t VALUES (1)")
    recover(*stale).write("CREATE TABLE repaired(v)")
    host.ports = [node.http for node in reversed(cluster.nodes)]
    assert host.run(SQLITE3, "app.db", "SELECT v FROM t").stdout == "1\n"


@pytest.mark.exhaustive
def test_survivors_form_one_cluster_although_the_majority_stops_between_their_starts(cluster):
    *majority, first, second = cluster.start(5).nodes
    for node in (first, second):
        stop_level_one(cluster, node)
    members = {node.id: node.raft for node in (first, second)}
    launch_recovery(first, members)
    wait_recovery(first)
    stop_level(majority)
    launch_recovery(second, members)
    second.wait_ready().write("CREATE TABLE repaired(v)")


@pytest.mark.exhaustive
def test_voters_that_return_beside_their_recovered_replica_have_not_kept_their_quorum(cluster):
    voter = cluster.start(1)[1]
    replica = cluster.add("-raft-non-voter")
    wait_health([voter], kept_quorum=True)
    stop_level(cluster.nodes)
    recover(replica)
    revive([voter])
    wait_health([replica], kept_quorum=True)
    wait_health([voter], split=True, voters=1)
    assert not health(voter)["kept_quorum"]


def test_the_refusal_names_the_record_and_an_option_ignores_it(node, empty_site):  # noqa: F811
    empty_site.nodes = [node.start()]
    host = empty_site.create()
    save_images([node], "production")
    recover(node)
    host.run("true")
    record = host / "app.db-rqlite-cluster"
    before = record.read_text()
    restore_images([node], "production")
    node.start()
    wait_until(lambda: f"recorded in {record}" in host.run("true", flags=QUICK, status=125).stderr, "the refusal")
    wait_until(lambda: REFUSAL in host.run(flags=[*QUICK, "--status"], status=125).stderr, "the refusal")
    host.run("true", flags=["--any-cluster"])
    assert record.read_text() == before


@pytest.mark.exhaustive
def test_the_status_contacts_no_other_node_while_the_cluster_has_a_quorum(site, cluster):
    site.create()
    silent = cluster.follower()
    leader = stop_level_one(cluster, silent)
    wait_health([leader], missing_voters=[silent.id])
    with socket.create_server(("127.0.0.1", silent.http)) as listener:
        site.operator.ports = [leader.http, silent.http]
        site.operator.run(flags=["--status"])
        assert not select.select([listener], [], [], 0)[0]
        site.host().run("true", flags=["--nodes", f"127.0.0.1:{leader.http},127.0.0.1:{silent.http}"])
        assert select.select([listener], [], [], PATIENCE)[0], "a program's launcher does look"
