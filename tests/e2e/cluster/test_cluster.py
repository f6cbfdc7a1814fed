"""Clusters of processes: forming, joining, membership, handing over, recovery [membership]."""
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import threading
import time

import pytest

import peer
from conftest import PATIENCE, free_ports, run, shared_data, wait_until


def counter(node, name, group="store"):
    return node.get("/debug/vars").json[group].get(name, 0)


def addr(node):
    return "127.0.0.1:%d" % node.raft


def url(node, scheme="http"):
    return "%s://127.0.0.1:%d" % (scheme, node.http)


def make_table(node):
    node.write("CREATE TABLE foo (id INTEGER PRIMARY KEY, name TEXT)", "INSERT INTO foo(name) VALUES('a')")


# --- joining ---------------------------------------------------------------------------------


def test_three_nodes_are_one_database(cluster):
    cluster.start(3)
    make_table(cluster[1])
    assert cluster.wait_same("SELECT * FROM foo") == [[1, "a"]]
    cluster[3].execute("INSERT INTO foo(name) VALUES('b')")
    cluster[2].execute("INSERT INTO foo(name) VALUES('c')")
    assert cluster.wait_same("SELECT name FROM foo ORDER BY id") == [["a"], ["b"], ["c"]]
    for node in cluster.nodes:
        members = cluster.members(node)
        assert sorted(members) == ["1", "2", "3"]
        assert all(m["reachable"] and m["voter"] for m in members.values())
        assert [m["id"] for m in members.values() if m["leader"]] == ["1"]
        assert members["2"]["addr"] == addr(cluster[2]) and members["2"]["api_addr"] == url(cluster[2])
    cluster[1].wait_log("node with ID 2, at %s, joined successfully as voter" % addr(cluster[2]))
    cluster[2].wait_log("successfully joined cluster at " + addr(cluster[1]))
    assert counter(cluster[1], "num_joins") == 2


def test_a_follower_passes_a_join_on_to_the_leader(cluster):
    cluster.start(2)
    third = cluster.add(via=[cluster[2]])
    third.wait_log("successfully joined cluster at " + addr(cluster[2]))
    cluster.wait_voters(3)


@pytest.mark.parametrize("form", ["{1}", "{1}/", "http://127.0.0.1:9,{2}", "{2},{raft1}", "{http1}"])
def test_http_addresses_lead_in_as_well(cluster, form):
    cluster.start(2)
    join = form.format("", url(cluster[1]), url(cluster[2]), raft1=addr(cluster[1]),
                       http1="127.0.0.1:%d" % cluster[1].http)
    third = cluster.make_node("3").start("-join", join)
    cluster.nodes.append(third)
    third.wait_log("successfully joined cluster at ")
    if form == "{http1}":
        third.wait_log("join address 127.0.0.1:%d serves HTTP" % cluster[1].http)
    cluster.wait_voters(3)


def test_joining_twice_changes_nothing(cluster):
    cluster.start(3)  # so that node 1 goes on leading without node 2
    make_table(cluster[1])
    before = cluster[1].get("/status").json["store"]["raft"]["latest_configuration_index"]
    cluster[2].restart()
    cluster[2].wait_log("successfully joined cluster at ")
    cluster[1].wait_log("node 2 at %s already member of cluster, ignoring join request" % addr(cluster[2]))
    assert counter(cluster[1], "num_ignored_joins") == 1
    assert cluster[1].get("/status").json["store"]["raft"]["latest_configuration_index"] == before


def test_a_replica_neither_votes_nor_leads(cluster):
    cluster.start(2)
    replica = cluster.add("-raft-non-voter")
    make_table(replica)
    assert replica.query("SELECT * FROM foo") == [[1, "a"]]
    wait_until(lambda: cluster.members()["3"]["reachable"], "the replica")
    assert not cluster.members()["3"]["voter"]
    assert "3" not in cluster[1].get("/nodes").json
    cluster[1].wait_log("joined successfully as non-voter")
    answer = cluster[1].post("/leader?wait", {"id": "3"})
    assert (answer.status, answer.json["error"]) == (500, "node 3 is not a voter")
    assert cluster.leader() is cluster[1]


def test_a_replica_becomes_a_voter_and_back(cluster):
    cluster.start(2)
    third = cluster.add("-raft-non-voter")
    third.stop()
    third.start("-join", addr(cluster[1]))
    cluster.wait_voters(3)
    third.stop()
    third.start("-join", addr(cluster[1]), "-raft-non-voter")
    cluster.wait_members(cluster[1], lambda m: not m["3"]["voter"] and m["3"]["reachable"], "a replica again")


def test_a_replica_that_others_make_a_voter_counts_and_leads(cluster):
    """It has had no more than the key of a reader."""
    cluster.start(1)
    replica = cluster.add("-raft-non-voter")
    wait_until(lambda: cluster.members()["2"]["reachable"], "the replica")
    assert cluster[1].post("/join", {"id": "2", "addr": addr(replica), "voter": True}).status == 200
    cluster.wait_voters(2)
    make_table(cluster[1])
    wait_until(lambda: cluster[1].post("/leader?wait", {"id": "2"}).status == 200, "the new voter to lead")
    replica.execute("INSERT INTO foo(name) VALUES('b')")
    cluster.wait_same("SELECT * FROM foo")


def test_a_member_may_change_its_address(cluster):
    cluster.start(3)
    make_table(cluster[1])
    third = cluster[3]
    third.stop()
    third.raft = free_ports(1)[0]
    third.start()
    cluster.wait_members(cluster[1], lambda m: m["3"]["addr"] == addr(third) and m["3"]["reachable"], "the new address")
    cluster[1].wait_log("removed node 3 prior to rejoin with changed ID or address")
    assert counter(cluster[1], "num_removed_before_joins") == 1
    cluster[1].execute("INSERT INTO foo(name) VALUES('b')")
    cluster.wait_same("SELECT * FROM foo")


def test_another_id_at_a_known_address_takes_its_place(cluster):
    cluster.start(3)
    cluster[3].kill()
    fresh = cluster.make_node("4")
    fresh.raft = cluster[3].raft
    fresh.start("-join", addr(cluster[1]))
    cluster.wait_members(cluster[1], lambda m: sorted(m) == ["1", "2", "4"] and m["4"]["voter"], "node 4 instead of 3")


def test_a_voter_that_lost_its_disk_starts_from_nothing(cluster):
    cluster.start(3)
    make_table(cluster[1])
    lost = cluster[3]
    lost.kill()
    lost.data += "-new"
    lost.start()
    cluster.wait_voters(3)
    cluster.wait_same("SELECT * FROM foo")
    cluster[1].wait_log("removed node 3 prior to rejoin")


def test_what_cannot_be_joined_ends_the_start(make_node):
    node = make_node("2")
    node.launch("-join", "127.0.0.1:9", "-join-attempts", "2", "-join-interval", "10ms")
    assert node.wait_end() == 1
    log = node.log()
    assert "[cluster-join]" in log
    assert "failed to join via node at 127.0.0.1:9: " in log and "did you forget" not in log
    assert "failed to join cluster at [127.0.0.1:9], sleeping 10ms before retry" in log
    assert "failed to join cluster at [127.0.0.1:9], after 2 attempt(s)" in log
    assert log.splitlines()[-1].endswith("failed to join cluster: failed to join via node at 127.0.0.1:9: 127.0.0.1:9: connect: Connection refused")


@pytest.mark.parametrize("expect", [[], ["-bootstrap-expect", "3"]])
def test_an_address_that_accepts_and_says_nothing_does_not_hold_up_the_others(cluster, expect):
    cluster.start(1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        cluster.make_node("2").start("-join", "127.0.0.1:%d,%s" % (silent.getsockname()[1], addr(cluster[1])),
                                     "-cluster-connect-timeout", "1h", *expect)
    cluster.wait_voters(2)


def test_a_node_that_is_joining_serves_http_and_obeys_signals(make_node):
    node = make_node("2")
    node.launch("-join", "127.0.0.1:9", "-join-interval", "1h")
    node.wait_log("sleeping 1h0m0s before retry")
    assert node.get("/readyz").status == 503
    assert node.get("/readyz?noleader").status == 200
    assert node.get("/nodes").json == {}
    assert node.post("/db/execute", ["CREATE TABLE x (id)"]).status == 503
    node.stop(status=1)  # and not after an hour
    assert "clustering failure: failed to join cluster: join operation canceled" in node.log()


def test_who_joins_the_raft_port_by_http_is_told_so(node, make_node):
    other = make_node("2").launch("-join", "http://127.0.0.1:%d" % node.start().raft)
    other.wait_log("a Raft address is given without http://")
    other.kill()


def test_a_lone_node_is_not_to_join_others(cluster):
    cluster.start(1)
    lone = cluster.make_node("2").start()
    lone.stop()
    lone.launch("-join", addr(cluster[1]))
    assert lone.wait_end() == 1
    assert ("clustering failure: node is the only node in a single-node cluster, joining other clusters not supported"
            in lone.log())


def test_the_last_member_of_a_cluster_starts_as_it_always_did(cluster):
    cluster.start(2)
    make_table(cluster[1])
    cluster[1].kill()
    cluster[1].start()
    cluster[2].wait_ready()
    assert cluster[2].ask("DELETE", "/remove", {"id": "1"}).status == 200
    cluster[1].kill()
    cluster[2].wait_ready()
    cluster[2].restart()
    cluster[2].wait_log("-join is ignored")
    assert cluster[2].query("SELECT name FROM foo") == [["a"]]


def test_a_replica_needs_a_cluster(node):
    node.launch("-raft-non-voter")
    assert node.wait_end() == 1
    assert ("clustering failure: cannot create a new non-voting node without joining it to an existing cluster"
            in node.log())


def test_a_restarting_member_goes_on_when_nobody_lets_it_in(cluster):
    cluster.start(3)
    cluster.kill()
    second = cluster[2]
    second.launch("-join", addr(cluster[1]), "-join-attempts", "2", "-join-interval", "50ms")
    second.wait_log("going on as the member that this node is")
    second.wait_log("node HTTP API available at")
    assert second.get("/readyz").status == 503
    cluster[3].launch()
    cluster[3].wait_ready()
    second.wait_ready()


def test_a_restarting_member_that_is_told_to_end_while_it_asks_to_be_let_in_ends_in_order(cluster):
    cluster.start(3)
    cluster.kill()
    second = cluster[2]
    second.launch("-join", addr(cluster[1]), "-join-attempts", "1000", "-join-interval", "50ms")
    second.wait_log("failed to join cluster")
    second.stop()
    assert "clustering failure" not in second.log()


def test_a_restarting_member_that_is_elected_while_it_asks_to_be_let_in_is_a_member(cluster):
    cluster.start(2)
    cluster.kill()
    for node, other in zip(cluster.nodes, reversed(cluster.nodes)):
        node.launch("-join", addr(other), "-join-attempts", "1000", "-join-interval", "10ms")
    for node in cluster.nodes:
        node.wait_log("successfully joined cluster")
        assert "is that of the leader" not in node.log()


def test_all_nodes_restart_at_once(cluster):
    cluster.start(3)
    make_table(cluster[1])
    cluster.kill()
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    cluster[2].execute("INSERT INTO foo(name) VALUES('b')")
    assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]


def test_nodes_of_different_clusters_refuse_each_other(cluster, make_node):
    cluster.start(1)
    other = [make_node("a").start()]
    other.append(make_node("b").start("-join", addr(other[0])))
    other[1].stop()
    other[1].launch("-join", addr(cluster[1]), "-join-attempts", "1")
    line = other[1].wait_log("belongs to cluster")
    assert "node b at" in line and "node 1 at" in line
    cluster[1].wait_log("belongs to cluster")
    other[1].wait_ready()
    assert sorted(cluster.members()) == ["1"]


def test_post_join_and_notify_of_older_versions(cluster):
    cluster.start(2)
    body = {"id": "9", "addr": "127.0.0.1:9", "voter": False}
    answer = cluster[2].post("/join", body)
    assert (answer.status, answer.headers["Location"]) == (301, url(cluster[1]) + "/join")
    for _ in range(2):
        answer = cluster[1].post("/join", body)
        assert (answer.status, answer.body) == (200, b"")
    assert cluster.members()["9"]["addr"] == "127.0.0.1:9"
    answer = cluster[1].post("/join", {"id": "8", "addr": "no.such.invalid:1"})
    assert answer.status == 503 and answer.text.startswith("can't resolve no.such.invalid:1 (")
    assert cluster[1].post("/join", {"id": "8"}).status == 400
    assert cluster[1].post("/notify", {"id": "8", "addr": "127.0.0.1:9"}).status == 200


# --- groups ----------------------------------------------------------------------------------


def group(make_node, n, *flags, expect=None):
    nodes = [make_node(str(i + 1)) for i in range(n)]
    where = ",".join(addr(node) for node in nodes)
    for node in nodes:
        node.launch("-bootstrap-expect", str(expect or n), "-join", where, *flags)
    return nodes


def test_a_group_forms_itself(make_node, cluster):
    cluster.nodes = group(make_node, 3)
    for node in cluster.nodes:
        node.wait_ready()
    cluster.wait_voters(3)
    servers = " ".join("{Voter %s %s}" % (n.id, addr(n)) for n in cluster.nodes)
    found = [n for n in cluster.nodes if "cluster bootstrap successful, servers: [%s]" % servers in n.log()]
    assert found  # the others may have joined the first one before they knew enough to do so
    make_table(cluster[2])
    for node in cluster.nodes:
        node.restart()
    assert cluster.wait_same("SELECT * FROM foo") == [[1, "a"]]


@pytest.mark.soak
def test_silent_addresses_do_not_hold_up_a_group(make_node, cluster):
    silent = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]  # they take connections, and say nothing
    cluster.nodes = [make_node(str(i + 1)) for i in range(3)]
    where = ["127.0.0.1:%d" % s.getsockname()[1] for s in silent] + [addr(node) for node in cluster.nodes]
    for node in cluster.nodes:
        node.launch("-bootstrap-expect", "3", "-join", ",".join(where))
    for node in cluster.nodes:
        node.wait_ready()  # it took minutes when each was waited for in turn
    cluster.wait_voters(3)
    for node in cluster.nodes:  # a member need not be let in: it waits for none longer than for its leader
        node.restart()
        node.wait_log("node HTTP API available")
        assert node.log().count("failed to join via node at ") < len(silent)
    for s in silent:
        s.close()


def test_a_group_of_one(make_node):
    node, = group(make_node, 1)
    node.wait_ready()
    make_table(node)
    node.restart()
    assert node.query("SELECT name FROM foo") == [["a"]]


def test_nodes_that_were_started_alone_do_not_pass_for_a_group(make_node):
    nodes = [make_node(str(i + 1)).start() for i in range(3)]
    where = ",".join(addr(node) for node in nodes)
    for node in nodes:
        node.stop()
    for node in nodes:
        node.launch("-bootstrap-expect", "3", "-join", where)
    for node in nodes:
        assert node.wait_end() == 1
        assert "take a backup, then move %s aside" % node.data in node.log().splitlines()[-1]


@pytest.mark.exhaustive
def test_more_nodes_than_expected_form_one_cluster(make_node, cluster):
    cluster.nodes = group(make_node, 5, expect=3)
    for node in cluster.nodes:
        node.wait_ready()
    cluster.wait_voters(5)
    assert len({n.get("/status").json["store"]["leader"]["node_id"] for n in cluster.nodes}) == 1


def test_a_group_that_is_not_complete_gives_up(make_node):
    node = make_node("1")
    node.launch("-bootstrap-expect", "3", "-join", "%s,127.0.0.1:9,127.0.0.1:10" % addr(node),
                "-bootstrap-expect-timeout", "3s")
    assert node.wait_end() == 1
    log = node.log()
    assert "failed to notify all targets: [%s 127.0.0.1:9 127.0.0.1:10] (failed to notify node at 127.0.0.1:9: " % (
        addr(node)) in log
    assert "waiting to bootstrap a cluster: 1 of 3 nodes are here: [1 at %s]; not reached: " \
        "127.0.0.1:9 (" % addr(node) in log
    assert "clustering failure: boot timeout: not all nodes were there in time" in log.splitlines()[-1]
    assert log.count("failed to join via node at 127.0.0.1:9: ") == 1  # and not in each pass
    assert log.count("cannot connect to 127.0.0.1:9: ") == 1


def test_a_group_that_names_only_the_others_is_told_so(make_node):
    a, b = make_node("1"), make_node("2")
    for node, other in ((a, b), (b, a)):
        node.launch("-bootstrap-expect", "2", "-join", addr(other), "-bootstrap-expect-timeout", "6s")
    a.wait_log("succeeded notifying all targets")
    wait_until(lambda: "1 of 2 nodes are here: [2 at %s]; -join lacks this node's own address" % addr(b)
               in a.get("/readyz").text, "/readyz to say what is missing")
    assert a.wait_end() == b.wait_end() == 1
    assert "boot timeout: -join lacks this node's own address, %s. Start every node with" % addr(a) in a.log().splitlines()[-1]


@pytest.mark.parametrize("wrong", ["127.0.0.1:{first}", "127.0.0.1:9", "no.such.invalid:4002"])
def test_a_group_is_not_founded_under_addresses_that_do_not_reach_its_nodes(make_node, cluster, wrong):
    """A flag copied to all machines, a port that is not open: such a cluster would never have a leader."""
    nodes = cluster.nodes = [make_node(str(i + 1)) for i in range(3)]
    flags = ["-bootstrap-expect", "3", "-join", ",".join(addr(node) for node in nodes)]
    for node in nodes:
        node.launch(*flags, "-raft-adv-addr", wrong.format(first=nodes[0].raft))
    reason = "failed to resolve no.such" if "invalid" in wrong else "is not to be reached at %s" % wrong.format(first=nodes[0].raft)
    for node in nodes[1:]:
        node.wait_log("failed to notify all targets")
        wait_until(lambda: reason in node.get("/readyz").text, "/readyz to say why")
    for node in nodes:
        assert "cluster bootstrap successful" not in node.log()
        node.kill()
    for node in nodes:
        node.launch(*flags)
    for node in nodes:
        node.wait_ready()
    cluster.wait_voters(3)


def test_nodes_of_the_same_id_found_nothing_and_say_so(make_node):
    nodes = [make_node("1") for _ in range(3)]
    for node in nodes:
        node.launch("-bootstrap-expect", "3", "-join", ",".join(addr(node) for node in nodes))
    for node in nodes:
        node.wait_log("failed to notify all targets")
        wait_until(lambda: "choose another -node-id" in node.get("/readyz").text, "/readyz to say why")
        assert "cluster bootstrap successful" not in node.log()


def test_a_node_that_the_leader_cannot_reach_is_told_so(make_node, cluster):
    first, second = cluster.nodes = [make_node("1").start(), make_node("2")]
    second.launch("-join", addr(first), "-raft-adv-addr", "127.0.0.1:9")
    second.wait_log("node 2 has to confirm that it is at 127.0.0.1:9: ")
    second.wait_log("See its -raft-adv-addr, and whether that port is open")
    assert [n["id"] for n in first.get("/nodes?nonvoters&ver=2").json["nodes"]] == ["1"]
    second.kill()
    second.launch("-join", addr(first))
    second.wait_ready()
    cluster.wait_voters(2)


def test_a_signal_ends_the_wait_for_a_group(make_node):
    node = make_node("1")
    node.launch("-bootstrap-expect", "3", "-join", "%s,127.0.0.1:9,127.0.0.1:10" % addr(node))
    node.wait_log("failed to notify all targets")
    for _ in range(3):  # as long as it waits, whatever it has just tried
        wait_until(lambda: "leader does not exist: waiting to bootstrap a cluster: 1 of 3 nodes are here: "
                   "[1 at %s]; not reached: 127.0.0.1:9 (" % addr(node) in node.get("/readyz").text,
                   "/readyz to say what it waits for")
    node.process.send_signal(signal.SIGINT)
    assert node.wait_end() == 1
    assert "clustering failure: boot canceled" in node.log()


def test_nodes_without_their_disks_do_not_found_the_cluster_anew(make_node, cluster):
    """Two wiped nodes and one with data: neither a new cluster of the three nor the votes of those who have
    forgotten may decide what is acknowledged."""
    nodes = cluster.nodes = group(make_node, 3)
    for node in nodes:
        node.wait_ready()
    make_table(nodes[0])
    cluster.wait_same("SELECT * FROM foo")
    for node in nodes:
        node.kill()
    for node in nodes[1:]:
        node.data += "-new"
    for node in nodes:
        node.launch()
    nodes[1].wait_log("failed to join via node at %s: no leader" % addr(nodes[0]))
    for node in nodes:  # whoever is asked knows why, also those that can only have heard of it
        wait_until(lambda: "2 of 3 voters are back without their data" in node.get("/readyz").text, "the reason")
        for path in ("/db/query", "/db/execute?queue"):
            answer = node.post(path, ["SELECT 1"])
            assert answer.status == 503 and re.match("leader not found: .*2 of 3 voters are back", answer.text), answer
    time.sleep(4)
    assert all("cluster bootstrap successful" not in n.log() for n in nodes)
    assert all(n.get("/readyz").status == 503 for n in nodes)
    for node in nodes:
        node.kill()


# --- leaving ---------------------------------------------------------------------------------


def says_that_it_was_removed(node):
    text = "this node was removed from the cluster. To bring it back, restart it with -join"
    node.wait_log(text)
    assert node.get("/readyz").text.endswith("leader does not exist: " + text)
    answer = node.post("/db/execute", ["SELECT 1"])
    assert (answer.status, answer.text) == (503, "leader not found: %s\n" % text)


def test_a_removed_node_is_out_and_may_come_back(cluster):
    cluster.start(3)
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    assert cluster[2].ask("DELETE", "/remove", {"id": "3"}).status == 200
    cluster[1].wait_log("received request to remove node 3")
    cluster[1].wait_log("node 3 removed successfully")
    assert sorted(cluster.members()) == ["1", "2"]
    cluster[3].wait_log("Leader is now unknown")
    wait_until(lambda: cluster[3].get("/readyz").status == 503, "node 3 to notice")
    assert cluster[3].query("SELECT * FROM foo", params="?level=none") == [[1, "a"]]
    assert cluster[3].post("/db/execute", ["SELECT 1"]).text.startswith("leader not found")
    assert cluster[1].ask("DELETE", "/remove", {"id": "nosuch"}).status == 200
    says_that_it_was_removed(cluster[3])
    cluster[3].stop()
    cluster[3].launch(command=cluster[3].command())  # without -join
    says_that_it_was_removed(cluster[3])
    cluster[3].restart()
    cluster.wait_voters(3)


def test_the_leader_may_be_removed(cluster):
    cluster.start(3)
    assert cluster[1].ask("DELETE", "/remove", {"id": "1"}).status == 200
    wait_until(lambda: cluster.leader_id(cluster[2]) in ("2", "3"), "another leader")
    wait_until(lambda: sorted(cluster.members(cluster[2])) == ["2", "3"], "two members")
    cluster[1].wait_log("Leader is now unknown")
    says_that_it_was_removed(cluster[1])


def test_a_node_leaves_when_it_is_told_to_on_shutdown(cluster):
    cluster.start(3, "-raft-cluster-remove-shutdown")
    cluster[3].stop()
    log = cluster[3].log()
    assert "initiating removal of this node from cluster before shutdown" in log
    assert "[cluster-remove]" in log and "removing node 3 from cluster via leader at " + addr(cluster[1]) in log
    assert "removed this node successfully from cluster before shutdown" in log
    assert sorted(cluster.members(cluster[1])) == ["1", "2"]
    cluster[1].stop()  # the leader itself
    wait_until(lambda: sorted(cluster.members(cluster[2])) == ["2"], "one member")
    cluster[2].wait_ready()
    cluster[2].stop()
    assert "this node stays a member: need at least one voter" in cluster[2].log()


def test_a_vote_that_is_needed_is_not_taken(cluster):
    cluster.start(3, "-raft-cluster-remove-shutdown")
    cluster[1].kill()
    wait_until(lambda: cluster.leader_id(cluster[2]) in ("2", "3"), "another leader")
    time.sleep(2)  # until node 1 counts as silent
    answer = cluster[2].ask("DELETE", "/remove", {"id": "3"})
    assert answer.status == 500
    assert "node 1 does not respond" in answer.text and "remove node 1 first" in answer.text
    cluster[3].stop()
    assert "this node stays a member: node 1 does not respond" in cluster[3].log()
    cluster[3].start()
    cluster[2].wait_ready()
    assert "error" not in cluster[2].post("/db/execute", ["CREATE TABLE t(v)"]).text
    assert cluster[2].ask("DELETE", "/remove", {"id": "1"}).status == 200
    wait_until(lambda: sorted(cluster.members(cluster[2])) == ["2", "3"], "two members")
    cluster[2].stop()
    cluster[3].wait_ready()
    cluster[3].stop()


def test_raft_stops_in_a_node_that_sees_its_removal(cluster):
    cluster.start(2, "-raft-remove-shutdown")
    cluster[1].ask("DELETE", "/remove", {"id": "1"})
    wait_until(lambda: cluster[1].get("/status").json["store"]["raft"]["state"] == "Shutdown", "Raft to stop")
    assert cluster[1].get("/readyz").status == 503
    cluster[2].wait_ready()


def test_unreachable_members_are_reaped(cluster):
    flags = ["-raft-reap-node-timeout", "4s", "-raft-reap-read-only-node-timeout", "3s"]
    cluster.start(3)
    cluster.add("-raft-non-voter")
    cluster[3].kill()
    cluster[4].kill()
    for node in cluster.alive():  # only now: one that joins slowly is not meant
        node.restart(*node.flags, *flags)
    wait_until(lambda: sorted(cluster.members()) == ["1", "2"], "nodes 3 and 4 to be reaped")

    def logged(text):
        return any(text in n.log() for n in cluster.alive())

    wait_until(lambda: logged("successfully reaped voting node 3"), "the line about node 3")
    wait_until(lambda: logged("successfully reaped non-voting node 4"), "the line about node 4")
    assert sum(counter(n, "nodes_reaped_ok") for n in cluster.alive()) == 2


# --- handing over ----------------------------------------------------------------------------


def test_leadership_goes_where_it_is_sent(cluster):
    cluster.start(3)
    answer = cluster[1].post("/leader?wait", {"id": "3"})
    assert (answer.status, answer.body) == (200, b"")
    assert cluster.leader() is cluster[3]
    answer = cluster[1].post("/leader?wait", {"id": "1"})  # forwarded
    assert answer.status == 200
    assert cluster.leader() is cluster[1]
    assert cluster[1].post("/leader?wait").status == 200
    assert cluster.leader() is not cluster[1]
    for body, status, text in (({"id": "nosuch"}, 404, "node not found in cluster"),
                               ({"id": cluster.leader().id}, 500, "cannot step down to the current Leader")):
        answer = cluster[2].post("/leader?wait", body)
        assert (answer.status, answer.json["error"]) == (status, text)


@pytest.mark.exhaustive
@pytest.mark.soak("leader")
@pytest.mark.parametrize("leads", [True, False], ids=["leader", "follower"])
def test_a_node_that_was_paused_does_not_take_its_data_for_fresh(cluster, leads):
    cluster.start(3).leader().execute("CREATE TABLE t(v)", "INSERT INTO t VALUES('old')")
    cluster.wait_same("SELECT v FROM t", *cluster.nodes)
    paused = cluster.leader() if leads else cluster.follower()
    others = [n for n in cluster.nodes if n is not paused]
    paused.freeze()
    wait_until(lambda: "rows_affected" in others[0].post("/db/execute", ["UPDATE t SET v = 'new'"]).text, "the write")
    time.sleep(3)  # in which what the leader says waits in the sockets of the one that is paused
    for node in others:
        node.kill()
    paused.wake()
    end = time.monotonic() + 1.5
    while time.monotonic() < end:
        for strict in "", "&freshness_strict":
            assert "stale read" in paused.get("/db/query?level=none&freshness=2s%s&q=SELECT+v+FROM+t" % strict).text


def test_nobody_to_step_down_to(running):
    answer = running.post("/leader?wait")
    assert (answer.status, answer.json["error"]) == (500, "cannot find peer")
    assert running.post("/leader").status == 200


def test_a_leader_that_stops_hands_over(cluster):
    """The longest gap between writes accepted elsewhere stays far below an election timeout, made long here."""
    cluster.start(3, "-raft-heartbeat-timeout", "20s", "-raft-election-timeout", "20s")
    make_table(cluster[1])
    gaps, done = [], threading.Event()

    def write():
        last = time.monotonic()
        while not done.is_set():
            try:
                ok = "error" not in cluster[2].post("/db/execute?timeout=2s", ["INSERT INTO foo(name) VALUES('x')"]).json
            except (OSError, ValueError):
                ok = False
            if ok:
                now = time.monotonic()
                gaps.append(now - last)
                last = now

    writer = threading.Thread(target=write)
    writer.start()
    wait_until(lambda: len(gaps) > 50, "writes")
    cluster[1].stop()
    assert "stepping down as Leader before shutdown" in cluster[1].log()
    n = len(gaps)
    wait_until(lambda: len(gaps) > n + 50, "writes after the hand-over")
    done.set()
    writer.join()
    if "failed to step down" not in cluster[1].log():  # a machine may be too busy for that
        assert max(gaps) < 15, sorted(gaps)[-5:]
    assert cluster.leader() in (cluster[2], cluster[3])


# --- recovery by raft/peers.json -------------------------------------------------------------


def write_peers(node, *members):
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": i, "address": a, **more} for i, a, more in members], f)


@pytest.mark.parametrize("recovered_before", [False, True])
def test_a7_two_copies_of_a_disk_that_are_recovered_alone_are_two_clusters(cluster, directory, recovered_before):
    cluster.start(1)
    first, image = cluster[1], os.path.join(directory, "image")
    make_table(first)
    if recovered_before:
        write_peers(first.kill(), ("1", addr(first), {}))
        first.start()
    shutil.copytree(first.kill().data, image)
    write_peers(first, ("1", addr(first), {}))
    first.start()
    second = cluster.add("-raft-non-voter")
    first.execute("INSERT INTO foo(name) VALUES('first')")
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    shutil.rmtree(first.data)
    shutil.copytree(image, first.data)
    write_peers(first, ("1", addr(first), {}))
    first.start().execute("INSERT INTO foo(name) VALUES('second')")
    second.launch()
    second.wait_log("delete no data directory")
    assert list(first.get("/nodes?nonvoters").json) == ["1"]


def test_a3_a_recovery_does_without_a_damaged_snapshot_while_the_log_has_all(node):
    make_table(node.start())
    assert node.post("/snapshot").status == 200
    node.execute("INSERT INTO foo(name) VALUES('b')")
    node.kill()
    base, = glob.glob(node.in_data("snapshots", "base*.sqlite"))
    with open(base, "r+b") as f:
        f.seek(8000)
        f.write(b"xx")
    write_peers(node, ("1", addr(node), {}))
    assert node.start().query("SELECT name FROM foo") == [["a"], ["b"]]
    assert "snapshots-damaged" in node.log()


def test_a3_a_recovery_takes_no_log_for_whole_that_ends_before_the_damaged_snapshot(node, directory):
    make_table(node.start())
    for i in range(20):
        node.execute("INSERT INTO foo(name) VALUES('row %02d')" % i)
    assert node.post("/snapshot").status == 200
    node.stop()
    base, = glob.glob(node.in_data("snapshots", "base*.sqlite"))
    with open(base, "r+b") as f:
        f.seek(8000)
        f.write(b"xx")
    for segment in glob.glob(node.in_data("wal", "*.seg")):
        with open(segment, "r+b") as f:
            at = f.read().find(b"row 10")
            if at > 0:
                f.truncate(at)
    copy = shutil.copytree(node.data, os.path.join(directory, "copy"))  # which does not know how far its log went
    os.rename(node.data, os.path.join(directory, "original"))
    os.rename(copy, node.data)
    write_peers(node, ("1", addr(node), {}))
    assert node.launch().wait_end() == 1
    assert "checksum" in node.log() and "still holds everything" not in node.log()


def test_recovery_without_the_node_itself_is_refused(node):
    node.start().stop()
    write_peers(node, ("2", addr(node), {}))
    node.launch()
    assert node.wait_end() == 1
    assert 'it does not name this node, whose ID is "1"' in node.log()
    write_peers(node, ("1", addr(node), {}))
    node.start()


@pytest.mark.parametrize("mode", [[], ["-on-disk"]])
def test_one_of_three_goes_on_alone(cluster, mode):
    cluster.start(3, *mode)
    make_table(cluster[1])
    cluster[1].execute(*["INSERT INTO foo(name) VALUES('%d')" % i for i in range(100)])
    want = cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    node = cluster[2]
    write_peers(node, ("2", addr(node), {"non_voter": False}))
    node.start()  # with the -join that it always had, as units and manifests keep it
    node.wait_log("-join is ignored")
    path = node.in_data("raft", "peers.json")
    node.wait_log("attempting node recovery using " + path)
    node.wait_log("node recovered successfully using " + path)
    assert not os.path.exists(path) and os.path.exists(node.in_data("raft", "peers.info"))
    assert sorted(cluster.members(node)) == ["2"]
    assert node.query("SELECT * FROM foo") == want
    assert counter(node, "num_recoveries") == 1
    node.execute("INSERT INTO foo(name) VALUES('after')")
    fresh = cluster.make_node("4").start("-join", addr(node), *mode)
    cluster.nodes = [node, fresh]
    cluster.wait_voters(2)
    assert len(cluster.wait_same("SELECT * FROM foo")) == len(want) + 1
    node.restart()
    assert node.one("SELECT count(*) FROM foo") == len(want) + 1


def test_all_addresses_change_at_once(cluster):
    cluster.start(3)
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    for node in cluster.nodes:
        node.raft = free_ports(1)[0]
    for node in cluster.nodes:
        write_peers(node, *[(n.id, addr(n), {}) for n in cluster.nodes])
        node.flags = []
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    cluster[3].execute("INSERT INTO foo(name) VALUES('b')")
    assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]
    assert {m["addr"] for m in cluster.members().values()} == {addr(n) for n in cluster.nodes}


def lose_all_but_a_write(cluster, behind):
    """All are down; one has missed the row 'b'."""
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    behind.kill()
    cluster.leader().write("INSERT INTO foo(name) VALUES('b')")
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    for node in cluster.nodes:
        node.flags = [f for f in node.flags if f == "-raft-non-voter"]


def recover_all(cluster, *members):
    for node in cluster.nodes:
        write_peers(node, *(members or [(n.id, addr(n), {}) for n in cluster.nodes]))
        node.launch()


@pytest.mark.exhaustive
def test_a_recovery_may_be_done_again_after_a_node_has_led(cluster):
    cluster.start(3)
    second, third = cluster[2], cluster[3]
    lose_all_but_a_write(cluster, second)
    write_peers(second, ("2", addr(second), {}))
    second.start()
    assert second.query("SELECT name FROM foo", params="?level=strong") == [["a"]]
    second.stop()
    cluster.nodes = [second, third]
    for _ in range(2):
        recover_all(cluster)
        for node in cluster.nodes:
            node.wait_ready()
        assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]
        for node in cluster.nodes:
            node.stop()


def a_stranger_speaks_for(ahead, behind):
    """T1: only who answers at a member's address is taken for that member."""
    def said(node, **hello):
        with peer.Peer(node, peer.hello(**hello)) as p:
            return p.read()[3]

    for node in ahead, behind:
        write_peers(node, *[(n.id, addr(n), {}) for n in (ahead, behind)])
    ahead.launch().wait_log("service listening on " + addr(ahead))
    theirs = peer.Hello(said(ahead)).cluster
    ahead.kill()
    behind.launch().wait_log("service listening on " + addr(behind))
    said(behind, kind=peer.RAFT, cluster=theirs, name=ahead.id, address=addr(ahead))
    assert peer.Hello(said(behind)).cluster != theirs
    behind.kill()


@pytest.mark.exhaustive
@pytest.mark.parametrize("had_a_leader", [True, False])
def test_who_missed_all_writes_since_a_recovery_is_only_behind_at_the_next(cluster, had_a_leader):
    """If it had no leader in between, it may also have more: then the other says what it has."""
    cluster.start(3)
    first, second, third = cluster.nodes
    make_table(first)
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    for node in cluster.nodes:
        node.flags = ["-raft-timeout", "150ms", "-raft-election-timeout", "150ms", "-raft-leader-lease-timeout", "150ms"]
    members = [(n.id, addr(n), {"non_voter": n is third}) for n in cluster.nodes]
    for node in cluster.nodes:
        write_peers(node, *members)
    third.launch()
    third.wait_log("node recovered successfully")
    if not had_a_leader:
        third.kill()
    first.launch()
    second.launch()
    for node in cluster.alive():
        node.wait_ready()
    if had_a_leader:
        wait_until(lambda: third.get("/status").json["store"]["raft"]["applied_index"] > 10**12, "an entry")
        third.kill()
    second.write("INSERT INTO foo(name) VALUES('b')")
    first.kill()
    second.kill()
    cluster.nodes = [second, third]
    if had_a_leader:
        a_stranger_speaks_for(second, third)
    for _ in range(2):
        recover_all(cluster)
        if had_a_leader:
            for node in cluster.nodes:
                node.wait_ready()
            assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]
        else:
            second.wait_log("node 2 has what was written since the recovery before this one, and node 3 has none")
        cluster.kill()


def write_and_snapshot(nodes):
    nodes[0].write("INSERT INTO foo(name) VALUES('c')")
    for node in nodes:
        node.wait_rows("SELECT name FROM foo", [["a"], ["c"]])
        wait_until(lambda: node.post("/snapshot").status in (200, 204), "a snapshot")  # one that was sent to it has all


@pytest.mark.soak
def test_a_recovered_voter_puts_its_data_aside_if_the_leader_cannot_compare(cluster):
    cluster.start(3)
    late, early = cluster[3], [cluster[1], cluster[2]]
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    for node in early:
        node.kill()
        shutil.copytree(node.data, node.data + ".image")
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    cluster.leader().write("INSERT INTO foo(name) VALUES('b')")
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    for node in early:
        shutil.rmtree(node.data)
        os.rename(node.data + ".image", node.data)
        os.unlink(node.in_data("wal", "place-id"))  # or copies wait for all voters
    for node in cluster.nodes:
        node.flags = ["-raft-timeout", "100ms", "-raft-election-timeout", "100ms", "-raft-leader-lease-timeout", "100ms"]
        write_peers(node, *[(n.id, addr(n), {}) for n in cluster.nodes])
    for node in early:
        node.launch()
    for node in early:
        node.wait_ready()
    write_and_snapshot(early)
    late.launch()
    kept = re.search(r"keeps its own as (\S+):", late.wait_log("keeps its own as")).group(1)
    with contextlib.closing(sqlite3.connect(kept)) as db:
        assert db.execute("SELECT name FROM foo").fetchall() == [("a",), ("b",)]
    late.wait_ready()
    assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["c"]]


@pytest.mark.exhaustive
def test_a_recovered_read_only_node_keeps_what_the_voters_lack(cluster):
    cluster.start(3)
    second, reader = cluster[2], cluster.add("-raft-non-voter")
    lose_all_but_a_write(cluster, second)
    cluster.nodes = [second, reader]
    recover_all(cluster, ("2", addr(second), {}), ("4", addr(reader), {"non_voter": True}))
    reader.wait_log("may have acknowledged writes that the leader")
    reader.wait_readyz("keeps its data")
    reader.wait_rows("SELECT name FROM foo", [["a"], ["b"]])
    assert reader.get("/db/backup?noleader").status == 200
    for node in cluster.nodes:  # the way out that it names
        node.stop()
    recover_all(cluster)
    for node in cluster.nodes:
        node.wait_ready()
    assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]


@pytest.mark.soak
def test_a_recovered_voter_that_came_late_keeps_its_data_over_restarts(cluster):
    """Also when the leader, after a snapshot, can no longer tell what it began with."""
    cluster.start(5)
    for node in cluster[4], cluster[5]:
        node.wait_ready()
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    late, early = cluster[3], [cluster[4].kill(), cluster[5].kill()]
    cluster.leader().write("INSERT INTO foo(name) VALUES('b')")
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    cluster.nodes = [late, *early]
    for node in cluster.nodes:
        node.flags = ["-raft-timeout", "300ms", "-raft-election-timeout", "300ms", "-raft-leader-lease-timeout", "300ms"]
        write_peers(node, *[(n.id, addr(n), {}) for n in cluster.nodes])
    for node in early:
        node.launch()
    for node in early:
        node.wait_ready()
    late.launch()
    late.wait_log("may have acknowledged writes that the leader")
    late.stop()
    write_and_snapshot(early)
    late.launch()
    wait_until(lambda: "keeps its data" in late.log() or "is now Leader" in late.log(), "it to hear the leader")
    late.wait_readyz("keeps its data")
    late.wait_rows("SELECT name FROM foo", [["a"], ["b"]])


def test_a_voter_that_is_only_told_not_to_vote_says_so_and_reads_as_a_voter(cluster):
    cluster.start(2)
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    second = cluster[2]
    second.flags = ["-raft-non-voter"]
    second.launch()
    second.wait_log("is listed as a voter")
    second.wait_log("visit the rqlite console")
    assert second.post("/db/query?level=auto&timeout=1s", ["SELECT * FROM foo"]).status == 503


def test_a_recovered_read_only_node_that_has_less_follows(cluster):
    cluster.start(1)
    first, reader = cluster[1], cluster.add("-raft-non-voter")
    lose_all_but_a_write(cluster, reader)
    recover_all(cluster, ("1", addr(first), {}), ("2", addr(reader), {"non_voter": True}))
    for node in cluster.nodes:
        node.wait_ready()
    assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]


@pytest.mark.parametrize("slip", ["one has no file", "a wrong address", "a damaged cluster-id"])
def test_a_recovery_may_be_done_again(cluster, slip):
    cluster.start(3)
    make_table(cluster[1])
    cluster.wait_same("SELECT * FROM foo")
    cluster.kill()
    first, second = cluster.nodes = cluster.nodes[:2]
    right = [(n.id, addr(n), {}) for n in cluster.nodes]
    if slip == "a damaged cluster-id":
        for where in ".", "wal":  # either would tell the other
            with open(second.in_data(where, "cluster-id"), "r+b") as f:
                f.write(b"xyz")
    else:
        write_peers(first, right[0], ("2", "127.0.0.1:1", {}) if slip == "a wrong address" else right[1])
        first.launch()
        second.launch()
        first.wait_log("node recovered successfully")
        second.wait_log("belongs to cluster" if slip == "one has no file" else "service listening")
        for node in cluster.nodes:
            node.stop()
    for node in cluster.nodes:
        write_peers(node, *right)
        node.launch()
    if slip == "a damaged cluster-id":
        assert second.wait_end() == 1
        assert "copy the file recovered-from of a member that has been recovered" in second.log()
        first.wait_log("node recovered successfully")
        shutil.copy(first.in_data("recovered-from"), second.in_data("cluster-id"))
        second.launch()
    for node in cluster.nodes:
        node.wait_ready()
    second.execute("INSERT INTO foo(name) VALUES('b')")
    assert cluster.wait_same("SELECT name FROM foo") == [["a"], ["b"]]


def test_nodes_that_are_all_elsewhere_say_who_does_not_answer(cluster):
    cluster.start(3)
    make_table(cluster[1])
    old = [addr(node) for node in cluster.nodes]
    cluster.kill()
    for node in cluster.nodes:
        node.raft = free_ports(1)[0]
        node.flags = []
        node.launch()
    line = cluster[1].wait_log("no response from node 2 at %s, 3 at %s, " % (old[1], old[2]))
    assert "lost for good" in line
    assert line.index("Start them again.") < line.index("raft/peers.json")
    wait_until(lambda: "leader does not exist: no response from node" in cluster[3].get("/readyz").text,
               "/readyz names who is missing")
    assert cluster[3].post("/db/query", ["SELECT 1"]).text.startswith("leader not found: no response from node")


@pytest.mark.parametrize("content, text", [
    ("{", "failed to read peers file: "),
    ("[]", "failed to read peers file: need at least one voter in configuration: {[]}"),
    ('[{"id":"1","address":"127.0.0.1:1","non_voter":true}]',
     "failed to read peers file: need at least one voter in configuration: {[{Nonvoter 1 127.0.0.1:1}]}"),
    ('[{"id":"","address":"127.0.0.1:1"}]', "failed to read peers file: empty ID in configuration: "),
    ('[{"id":"1","address":"127.0.0.1:1"},{"id":"1","address":"127.0.0.1:2"}]',
     "failed to read peers file: found duplicate ID in configuration: 1"),
    ('[{"id":"1","address":"127.0.0.1:1"},{"id":"2","address":"127.0.0.1:1"}]',
     "failed to read peers file: found duplicate address in configuration: 127.0.0.1:1"),
    ('[{"id":"1","address":"127.0.0.1"}]',
     "failed to recover node: invalid address in configuration: 127.0.0.1"),
    ('[{"id":"1","address":"http://127.0.0.1:1"}]',
     "failed to recover node: protocol specified in address: http://127.0.0.1:1"),
])
def test_a_bad_peers_file_is_refused_and_stays(node, content, text):
    node.start()
    make_table(node)
    node.stop()
    path = node.in_data("raft", "peers.json")
    with open(path, "w", encoding="ascii") as f:
        f.write(content)
    node.launch()
    assert node.wait_end() == 1
    assert "failed to open store: " + text in node.log().splitlines()[-1]
    os.unlink(path)
    node.start()
    assert node.query("SELECT * FROM foo") == [[1, "a"]]


def test_an_empty_node_has_nothing_to_recover(node):
    os.makedirs(node.in_data("raft"))
    write_peers(node, ("1", addr(node), {}))
    node.launch()
    assert node.wait_end() == 1
    assert "failed to open store: failed to recover node: refused to recover cluster with no initial state" in node.log()


# --- addresses -------------------------------------------------------------------------------


def test_a_lone_node_corrects_its_own_address(node):
    node.start()
    make_table(node)
    node.stop()
    node.raft = free_ports(1)[0]
    node.start()
    wait_until(lambda: node.get("/nodes").json["1"]["addr"] == addr(node), "the new address")
    assert node.get("/nodes").json["1"]["reachable"]


def test_a_taken_raft_port_is_an_early_error(make_node):
    first = make_node("1").start()
    second = make_node("2")
    second.raft = first.raft
    second.launch()
    assert second.wait_end() == 1
    assert ("failed to listen on %s: listen tcp %s: bind: address already in use" % (addr(first), addr(first))
            in second.log())


# --- much data -------------------------------------------------------------------------------


@pytest.mark.soak
@pytest.mark.exhaustive("disk")
def test_chinook_loaded_through_a_follower_is_the_same_everywhere(cluster, mode):
    cluster.start(3, *mode)
    with open(shared_data("chinook.sql"), "rb") as f:
        answer = cluster.follower().post("/db/load", f.read(), headers={"Content-Type": "text/plain"})
    assert answer.status == 200, answer
    tables = [r[0] for r in cluster[1].query("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name")]
    assert "Track" in tables
    for table in tables:
        cluster.wait_same('SELECT * FROM "%s"' % table)
    dumps = {n.get("/db/backup?fmt=sql&noleader").body for n in cluster.nodes}
    assert len(dumps) == 1
    late = cluster.add(*mode)
    cluster.wait_same("SELECT count(*), sum(Milliseconds) FROM Track", late)


def test_flags_that_contradict_each_other_are_refused():
    status, _, err = run("-bootstrap-expect", "3", "-raft-non-voter", "-join", "a:1", "/nonexistent/x")
    assert (status, err) == (1, "fatal: bootstrapping only applicable to voting nodes\n")


def test_a_request_to_a_follower_waits_for_the_successor_of_a_dead_leader(cluster):
    # It waits for three seconds: room for some elections in which nobody wins.
    cluster.start(3, "-raft-timeout", "400ms", "-raft-election-timeout", "400ms", "-raft-leader-lease-timeout", "400ms")
    cluster[1].write("CREATE TABLE t (n)")
    leader = cluster.leader().kill()
    follower = next(n for n in cluster.nodes if n is not leader)
    # Nobody has noticed yet: the leader cannot be dialled, so the write was certainly not run and goes to the next one.
    assert follower.execute("INSERT INTO t VALUES (1)") == [{"last_insert_id": 1, "rows_affected": 1}]
    assert follower.query("SELECT n FROM t") == [[1]]
