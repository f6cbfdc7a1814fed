"""Parts of a data directory that do not belong together are refused, and nothing is lost by trying
[fault-model#corruption]."""
import json
import os
import shutil

import pytest

from conftest import wait_until

QUICK = ["-raft-heartbeat-timeout", "500ms", "-raft-election-timeout", "500ms", "-raft-leader-lease-timeout", "500ms"]


def write(node, *values):
    for value in values:
        node.write("CREATE TABLE IF NOT EXISTS t(x)", ["INSERT INTO t VALUES(?)", value])
    return node


def snapshot(node, params=""):
    assert node.post("/snapshot" + params).status == 200
    return node


def values(node):
    return [x for x, in node.query("SELECT x FROM t")]


def term(node):
    return node.get("/status?key=store.raft.term").json


def swap(one, other):
    for old, new in ((one, other + "-"), (other, one), (other + "-", other)):
        os.rename(old, new)


def refused(node, part, other, words):
    """It does not start with that part of the data directory other; then it has its own again."""
    swap(node.in_data(part), os.path.join(other, part))
    assert node.launch().wait_end() == 1
    assert words in node.log(), node.log()
    swap(node.in_data(part), os.path.join(other, part))


def fork(nodes, go_on):
    """Copies of the nodes go on by themselves, in a far later term.  Where each then lies."""
    for node in nodes:
        shutil.copytree(node.kill().data, node.data + "-own")
    go_on()
    for node in nodes:
        os.rename(node.kill().data, node.data + "-copy")
        os.rename(node.data + "-own", node.data)
    return [node.data + "-copy" for node in nodes]


def restart_until_later(node):
    """Later than one start of the original can come."""
    before = term(node.start())
    while term(node) <= before + 1001:
        node.kill().start()
    return node


@pytest.mark.parametrize("part, snapshots", [("snapshots", True), ("wal", True), ("wal", False)])
def test_a7_no_part_of_another_cluster_is_taken(make_node, mode, part, snapshots):
    mine, other = write(make_node().start(*mode), 1, 2), write(make_node().start(*mode), 0)
    if snapshots:
        snapshot(mine)
        snapshot(other)
    write(other, 0, 0, 0, 0).kill()
    refused(write(mine, 3).kill(), part, other.data, "of cluster")
    assert values(mine.start()) == [1, 2, 3]


@pytest.mark.parametrize("theirs", [1, 40], ids=["within the log", "behind it"])
@pytest.mark.parametrize("applied", [True, False], ids=["applied", "no such file"])
def test_no_log_is_dropped_for_the_snapshot_of_a_copy(node, theirs, applied):
    copy, = fork([write(node.start(), 1)], lambda: snapshot(write(restart_until_later(node), *[0] * theirs)))
    write(node.start(), *range(2, 30)).kill()
    if not applied:
        os.unlink(node.in_data("applied"))
    refused(node, "snapshots", copy, "does not lead to the snapshot")
    assert values(node.start()) == list(range(1, 30))


def test_who_accepts_the_loss_goes_on_with_the_snapshot_and_keeps_the_log(node):
    copy, = fork([write(node.start(), 1)], lambda: snapshot(write(restart_until_later(node), 0, 0, 0)))
    swap(write(node.start(), 2).kill().in_data("snapshots"), os.path.join(copy, "snapshots"))
    os.makedirs(node.in_data("raft"), exist_ok=True)
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    assert values(node.start()) == [1, 0, 0, 0]
    assert os.listdir(node.in_data("wal-found"))


@pytest.mark.parametrize("snapshots", [True, False])
def test_the_log_of_a_copy_does_not_pass_by_its_later_term(node, snapshots):
    copy, = fork([write(node.start(), 1)], lambda: write(restart_until_later(node), 0))
    write(node.start(), *range(2, 30))
    write(snapshot(node) if snapshots else node, 30).kill()
    refused(node, "wal", copy, "the log has gone on without it")
    assert values(node.start()) == list(range(1, 31))


def test_log_and_snapshots_of_a_copy_are_told_by_what_was_applied(node):
    copy, = fork([write(node.start(), 1)], lambda: write(snapshot(write(restart_until_later(node), *[0] * 9)), 0))
    swap(write(node.start(), 2).kill().in_data("snapshots"), os.path.join(copy, "snapshots"))
    refused(node, "wal", copy, "the log has gone on without it")


@pytest.fixture(params=["", "?trailing_logs=1"], ids=["whole log", "snapshot alone"])
def parted(cluster, request):
    """Three voters that have 1 and 2, and are stopped.  Where their copies lie, which have other rows, and a later term."""
    def start():
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            node.wait_ready()
        return cluster.leader()

    copied_terms = set()

    def go_on():
        before = term(start())
        while term(cluster.leader()) <= before + 300:  # more than three nodes leap at their first campaigns
            copied_terms.add(term(cluster.leader()))
            cluster.kill()
            start()
        for _ in range(6 if request.param else 0):  # the log is let go by whole files
            cluster.leader().write(["SELECT ?", os.urandom(4000000).hex()])
        write(cluster.leader(), *[0] * 30)
        cluster.wait_same("SELECT x FROM t")
        snapshot(cluster[3], request.param)

    write(cluster.start(3, *QUICK)[1], 1)
    cluster.wait_same("SELECT x FROM t")
    for node in cluster.nodes:
        node.flags = QUICK
    copies = fork(cluster.nodes, go_on)
    # Terms leap at random. If both histories draw the same one, their logs match and only the data differs.
    while term(start()) in copied_terms:
        cluster.kill()
    write(cluster.leader(), 2)
    cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    return copies


@pytest.mark.soak
def test_a2_a_member_that_is_a_copy_takes_nobody_with_it(cluster, parted, request):
    first, second, third = cluster.nodes
    swap(third.data, parted[2])
    first.launch()
    third.launch()  # only it can be elected
    first.wait_readyz("has acknowledged writes that node 3 lacks")
    if "alone" in request.node.name:
        first.wait_log("lacks writes that were acknowledged here")
    write(second.start(), 3)
    assert cluster.wait_same("SELECT x FROM t") == [[1], [2], [3]]
    assert os.path.exists(third.in_data("outvoted.sqlite")) and not os.path.exists(first.in_data("outvoted.sqlite"))


@pytest.mark.exhaustive
def test_a2_an_image_of_the_only_voter_deposes_no_leader_again_and_again(cluster):
    image = write(cluster.add(*QUICK), 1)
    wait_until(lambda: os.path.exists(image.in_data("cluster-secret")), "its secret")
    shutil.copytree(image.kill().data, image.data + "-image")
    image.start()
    others = cluster.start(3, *QUICK).nodes[1:]
    write(others[0], 2)
    cluster.wait_same("SELECT x FROM t")
    swap(image.kill().data, image.data + "-image")
    for node in others:
        node.kill().flags = QUICK
    write(image.start(), *[0] * 40).kill()
    for node in others:
        node.launch()
    write(others[0].wait_ready(), 3)
    image.launch().wait_log("look there for writes that are missed")
    assert cluster.wait_same("SELECT x FROM t") == [[1], [2], [3]]
    assert image.log().count("is now Leader") <= 6, image.log()
