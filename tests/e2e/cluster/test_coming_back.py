"""Who was told to join is a member again after the reaper or its own shutdown has taken it out; who was removed on
purpose is not [membership]."""
import shutil
import time

import pytest

from conftest import wait_until
from proxy import Network


def where(*nodes):
    return ",".join("127.0.0.1:%d" % node.raft for node in nodes)


def wait_ids(cluster, node, *ids):
    wait_until(lambda: sorted(cluster.members(node)) == list(ids), "the members " + " ".join(ids))


def reaps(after):
    return "-raft-reap-node-timeout", after, "-raft-reap-read-only-node-timeout", after, "-join-interval", "100ms"


@pytest.mark.soak
def test_a_reaped_node_that_starts_before_the_others_comes_back(cluster):
    first, second, third = cluster.start(3, *reaps("3s")).nodes
    third.kill()
    wait_ids(cluster, first, "1", "2")
    first.kill()
    second.kill()
    third.launch("-join", where(first, second), "-join-attempts", "1", *reaps("3s"))
    third.wait_log("going on as the member that this node is")
    second.launch()
    first.start()
    cluster.wait_voters(3, first)
    third.wait_ready()


def test_a_node_that_was_cut_off_until_it_was_reaped_comes_back(cluster):
    first, _, third = cluster.start(3, *reaps("3s")).nodes
    third.freeze()
    wait_ids(cluster, first, "1", "2")
    third.wake()
    cluster.wait_voters(3, first)
    third.wait_ready()


def test_a_leader_that_was_paused_reaps_nobody_for_that(cluster):
    """What it has not heard meanwhile is no silence of others."""
    first = cluster.start(1, *reaps("2s"))[1]
    reader = cluster.add("-raft-non-voter", *reaps("2s"))
    for _ in range(2):
        first.freeze()
        time.sleep(3)
        first.wake()
        time.sleep(1)  # it looks several times
        assert "reaped" not in first.log()
    reader.kill()
    first.wait_log("successfully reaped non-voting node " + reader.id)


def test_a_new_node_that_nobody_reaches_is_no_member_and_asks_again(cluster):
    first = cluster.start(1, *reaps("2s"))[1]
    second = cluster.make_node("2")
    cluster.nodes.append(second)
    network = Network()
    try:
        advertised = network.add("2", second.raft)
        network.refuse("*", "2")
        second.launch("-raft-adv-addr", "127.0.0.1:%d" % advertised, "-join", where(first), "-join-attempts", "1000", *reaps("2s"))
        second.wait_log("node 2 has to confirm that it is at 127.0.0.1:%d" % advertised)
        assert sorted(cluster.members(first)) == ["1"]
        network.heal()
        second.wait_ready()
        cluster.wait_voters(2, first)
    finally:
        network.close()


@pytest.mark.parametrize("flags", [reaps("1h"), reaps("1h")[-2:]], ids=["reaps", "never reaps"])
def test_a_node_that_was_removed_on_purpose_stays_out_until_it_is_restarted(cluster, flags):
    first, _, third = cluster.start(3, *flags).nodes
    third.freeze()
    assert first.ask("DELETE", "/remove", {"id": "3"}).status == 200
    third.wake()
    third.wait_log("node 3 at %s is no member any more: restart it with -join" % where(third))
    wait_until(lambda: "To bring it back, restart it with -join" in third.get("/readyz").text, "what to do")
    assert sorted(cluster.members(first)) == ["1", "2"]
    third.restart()
    cluster.wait_voters(3, first)


def test_the_next_leader_knows_who_was_removed_on_purpose(cluster):
    first, second, third = cluster.start(3, *reaps("1h")).nodes
    third.freeze()
    assert first.ask("DELETE", "/remove", {"id": "3"}).status == 200
    assert first.post("/leader", {"id": "2"}).status == 200
    wait_until(lambda: cluster.leader_id(second) == "2", "node 2 to lead")
    third.wake()
    third.wait_log("node 3 at %s is no member any more: restart it with -join" % where(third))
    assert sorted(cluster.members(second)) == ["1", "2"]
    third.restart()
    cluster.wait_voters(3, second)


def test_a_leader_that_was_removed_on_purpose_stays_out(cluster):
    first, second, third = cluster.start(3, *reaps("1h")).nodes
    assert third.post("/leader", {"id": "3"}).status == 200
    wait_until(lambda: cluster.leader_id(third) == "3", "node 3 to lead")
    assert third.ask("DELETE", "/remove", {"id": "3"}).status == 200
    wait_until(lambda: "To bring it back, restart it with -join" in third.get("/readyz").text, "what to do")
    assert sorted(cluster.members(second)) == ["1", "2"]
    third.restart()
    cluster.wait_voters(3, first)


def test_all_that_leave_when_they_end_are_one_cluster_when_they_start(cluster):
    """The first has no -join, and the others know of nobody but the first, which has left like them."""
    flags = ("-raft-cluster-remove-shutdown", "-join-interval", "100ms")
    first, second, third = cluster.start(3, *flags).nodes
    first.stop()
    wait_ids(cluster, third, "2", "3")
    second.stop()
    wait_ids(cluster, third, "3")
    third.stop()  # it stays the member that it is: there is no other
    for node in cluster.nodes:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    cluster.wait_voters(3, third)
    cluster.kill()  # the last one could not leave in order


@pytest.mark.soak
def test_who_has_lost_its_disk_is_ready_when_it_has_all_and_votes(cluster):
    """Not with what has come so far: the next disk may be exchanged then."""
    first, _, third = cluster.start(3).nodes
    first.execute("CREATE TABLE t(x)")
    for _ in range(20):
        first.execute(["INSERT INTO t VALUES(?)", "x" * 2_000_000])
    third.kill()
    shutil.rmtree(third.data)
    third.launch("-join", where(first))

    def is_ready():
        try:
            ready = third.get("/readyz").status == 200
            rows = third.post("/db/query?level=none", ["SELECT count(*) FROM t"])
        except OSError:
            return False  # it has just been started
        assert rows.status == 503 or rows.json["results"][0].get("values") == [[20]], rows.text
        return ready
    wait_until(is_ready, "node 3 to be ready", pause=0.01)
    assert first.get("/nodes?nonvoters").json["3"]["voter"]


def test_a_voter_without_a_majority_does_not_say_that_it_is_out(cluster):
    first, second = cluster.start(2, "-join-interval", "100ms").nodes
    cluster.wait_voters(2, second)
    first.kill()
    wait_until(lambda: "this node looks for a leader: " in second.get("/db/backup").text, "the reason", pause=0.05)


def test_a_member_with_a_leader_retries_its_join_within_the_interval(cluster, brisk):
    cluster.start(3, "-join-interval", "1h").wait_voters(3)
    cluster[1].kill()
    cluster[2].kill()  # without a quorum, the first attempt must fail
    cluster[3].kill().launch()
    cluster[3].wait_log("sleeping")
    cluster[2].start()
    cluster[3].wait_log("is now Leader")
    cluster[2].write("CREATE TABLE t(a)")
    cluster[1].start()
    cluster[3].wait_log("successfully joined")


@pytest.mark.soak
def test_a_leaving_node_retries_at_a_leader_that_has_stopped_contacting_it(cluster):
    """That happens if its removal succeeded, but the response was lost."""
    leader = cluster.start(1).leader()

    def attempt():
        """It shows nothing unless the node forgets the leader between two of its requests."""
        node = cluster.add("-raft-non-voter", "-raft-cluster-remove-shutdown", "-raft-heartbeat-timeout", "1s", "-raft-leader-lease-timeout", "1s")
        leader.freeze()
        node.stop(status=1)
        leader.wake()
        log = node.log().partition("removing node")[2]
        return "no leader found" in log and log

    assert "removing node" in wait_until(attempt, "a forgotten leader").partition("Leader is now unknown")[2]
