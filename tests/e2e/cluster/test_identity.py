"""A member is who it is by its data directory, and a node belongs to the cluster that let it in (rules A5, A7, T5)."""
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import sqlite3
import threading

import pytest

from conftest import basic, free_ports, wait_until


def addr(node):
    return "127.0.0.1:%d" % node.raft


class Hanging:
    """An address that takes connections and says nothing."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.addr = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.taken = []
        self.called = threading.Event()
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        try:
            while True:
                self.taken.append(self.listener.accept()[0])
                self.called.set()
        except OSError:
            pass

    def close(self):
        for s in [self.listener, *self.taken]:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            s.close()


@pytest.fixture
def hanging():
    h = Hanging()
    yield h
    h.close()


def lose_disk(node):
    """It is down, and comes back with an empty data directory."""
    shutil.rmtree(node.data)


def put_back_image(node):
    """Its copy takes the place of its directory, and is told from it no more than an image of the whole disk."""
    lose_disk(node)
    os.rename(node.data + "-copy", node.data)
    os.unlink(node.in_data("wal", "place-id"))


# --- the number of a directory ---------------------------------------------------------------


def damage_number(node, how):
    path = node.in_data("wal", "directory-id")
    with open(path, encoding="ascii") as f:
        text = f.read()
    if how == "missing":
        os.unlink(path)
        return
    if how == "a digit":
        text = text[:5] + "%x" % (int(text[5], 16) ^ 4) + text[6:]
    else:
        text = text[:5] + "\0" + text[6:]
    with open(path, "w", encoding="ascii") as f:
        f.write(text)


@pytest.mark.parametrize("how", ["missing", "a digit", "no number"])
def test_a_node_knows_its_directory_without_the_number(node, how):
    node.start()
    node.execute("CREATE TABLE t(x)")
    node.kill()
    damage_number(node, how)
    node.start()
    node.execute("INSERT INTO t VALUES (1)")
    assert "directory-id is missing or corrupt" in node.log()
    node.restart()
    assert node.one("SELECT count(*) FROM t") == 1
    assert "directory-id is missing or corrupt" not in node.log()


def test_a_whole_cluster_may_lose_the_numbers(cluster):
    cluster.start(3)
    cluster[1].execute("CREATE TABLE t(x)")
    cluster.kill()
    for n in cluster.nodes:
        damage_number(n, "missing")
        n.launch()
    for n in cluster.nodes:
        n.wait_ready()
    cluster.leader().execute("INSERT INTO t VALUES (1)")
    assert len(cluster.wait_same("SELECT * FROM t")) == 1


def test_nodes_may_lose_the_number_of_their_cluster(cluster):
    def lose(node, text):
        node.kill()
        with open(node.in_data("cluster-id"), "w", encoding="ascii") as f:
            f.write(text)
        if not text:
            os.unlink(node.in_data("cluster-id"))
        node.start()

    cluster.start(1)
    cluster[1].execute("CREATE TABLE t(x)")
    lose(cluster[1], "")
    lose(cluster[1], "no number at all\n")
    cluster.start(2)  # who joins learns the new one
    for text in "", "no number at all\n":
        lose(cluster[2], text)
        cluster.leader().execute("INSERT INTO t VALUES (1)")
    assert len(cluster.wait_same("SELECT * FROM t")) == 2


def test_a_node_alone_with_another_number_says_what_to_do(node):
    node.start()
    node.execute("CREATE TABLE t(x)")
    node.kill()
    with open(node.in_data("wal", "directory-id"), "w", encoding="ascii") as f:
        f.write("0123456789abcdee\n")
    node.launch()
    node.wait_log("remove that file and start it again")
    node.kill()
    damage_number(node, "missing")
    node.start()
    node.execute("INSERT INTO t VALUES (1)")


# --- a voter that lost its disk --------------------------------------------------------------


@pytest.mark.exhaustive
def test_a5_a_voter_without_its_disk_elects_nobody_while_its_join_hangs(cluster, hanging):
    cluster.start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    first.execute("INSERT INTO t VALUES('acknowledged')")  # by 1 and 2
    first.kill()
    second.kill()
    lose_disk(second)
    second.launch("-join", "%s,%s" % (hanging.addr, addr(first)))
    assert hanging.called.wait(60)
    third.launch()
    # It has been told that 2 is not the 2 it looks for, so it has asked for its vote.
    third.wait_log("node 2 at %s has an empty data directory" % addr(second))
    first.start()
    assert cluster.members(first)["1"]["leader"]
    assert first.query("SELECT x FROM t") == [["acknowledged"]]
    hanging.close()
    second.wait_ready()
    cluster.wait_voters(3)
    assert cluster.wait_same("SELECT x FROM t") == [["acknowledged"]]


@pytest.mark.exhaustive
def test_a5_two_lost_disks_of_three_are_no_silent_loss(cluster):
    """Nobody leads, and everybody says why and what to do."""
    cluster.start(3)
    first = cluster[1]
    first.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    first.launch("-join", addr(cluster[2]))
    for node in cluster.nodes[1:]:
        lose_disk(node)
        node.launch("-join", addr(first), "-join-interval", "100ms", "-join-attempts", "1000")
    line = first.wait_log("2 of 3 voters are back without their data (2, 3)")
    assert "Keep the data directory of node 1" in line and "docs/guides/runbooks/quorum-loss.md" in line
    for node in cluster.nodes[1:]:
        node.wait_log("no leader: 2 of 3 voters are back without their data")
    assert first.post("/db/execute", ["INSERT INTO t VALUES(2)"]).status == 503
    # The way out that docs/guides/runbooks/quorum-loss.md describes.
    cluster.kill()
    with open(first.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": "1", "address": addr(first)}], f)
    first.flags = []
    first.start()
    for node in cluster.nodes[1:]:
        node.start()
    cluster.wait_voters(3)
    assert cluster.wait_same("SELECT x FROM t") == [[1]]


def test_a5_the_other_voter_of_two_lost_its_disk(cluster):
    cluster.start(2)
    first, second = cluster.nodes
    first.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    second.kill()
    lose_disk(second)
    first.wait_log("Leader is now unknown")  # before that it would go on alone
    second.launch("-join", addr(first), "-join-attempts", "1000", "-join-interval", "100ms")
    first.wait_log("1 of 2 voters are back without their data (2)")
    second.wait_log("no leader: 1 of 2 voters")
    assert first.query("SELECT x FROM t", params="?level=none") == [[1]]
    assert "back without their data" in first.get("/readyz").text
    second.kill()  # whoever that was, the node's own directory may still be there
    wait_until(lambda: "back without their data" not in first.get("/readyz").text, "/readyz to forget it")


def kept_by(node):
    """Which file it is depends on whether the two histories have the same terms."""
    path, = (p for p in map(node.in_data, ("outvoted.sqlite", "replaced.sqlite")) if os.path.exists(p))
    with contextlib.closing(sqlite3.connect(path)) as copy:
        return [x for x, in copy.execute("SELECT x FROM t")]


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_who_has_more_than_a_majority_of_old_copies_keeps_it(cluster):
    *old, last = cluster.start(3).nodes
    last.write("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    for n in cluster.nodes:
        n.flags = []
    for n in old:
        shutil.copytree(n.data, n.data + "-copy")
    for n in cluster.nodes:
        n.launch()
    last.wait_ready().write("INSERT INTO t VALUES('forgotten')")
    last.wait_rows("SELECT x FROM t", [["forgotten"]])
    cluster.kill()
    for n in old:
        put_back_image(n)
        n.launch()
    for _ in range(10):
        old[0].wait_ready().write("INSERT INTO t VALUES('new')")
    last.launch().wait_log("look there for writes that are missed")
    assert "forgotten" in kept_by(last)
    last.wait_rows("SELECT DISTINCT x FROM t", [["new"]])


@pytest.mark.usefixtures("brisk")
def test_who_is_recovered_with_other_data_than_the_leader_keeps_them(cluster):
    behind, ahead, third = cluster.start(3).nodes
    ahead.write("CREATE TABLE t(x)", "INSERT INTO t VALUES('both')")
    cluster.wait_same("SELECT x FROM t")
    behind.kill()
    ahead.write("INSERT INTO t VALUES('one')")
    ahead.wait_rows("SELECT count(*) FROM t", [[2]])
    third.kill()
    for n in ahead.kill(), behind:
        with open(n.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
            json.dump([{"id": m.id, "address": addr(m)} for m in (ahead, behind)], f)
        n.launch()
    behind.wait_log("look there for writes that are missed")
    assert kept_by(behind) == ["both"]
    cluster.nodes = [behind, ahead]


@pytest.mark.exhaustive
@pytest.mark.soak("mode0")
@pytest.mark.parametrize("mode", [[], ["-on-disk"]])
def test_no_node_shows_a_mixture_of_two_histories(cluster, mode):
    """An old copy of a disk is put back while nobody is there who could tell what it lacks."""
    cluster.start(3, *mode)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    second.kill()
    shutil.copytree(second.data, second.data + "-copy")
    second.start()
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    cluster.leader().execute("INSERT INTO t VALUES('forgotten')")
    wait_until(lambda: first.query("SELECT x FROM t", params="?level=none"), "the row on node 1")
    first.stop()  # with a snapshot that has it
    second.kill()
    put_back_image(second)
    for node in (second, third):
        node.flags = mode
        node.launch()
    for node in (second, third):
        node.wait_ready()
    third.execute("INSERT INTO t VALUES('new')")
    for _ in range(10):  # so that nobody votes for node 1, whichever has drawn the later term
        third.execute("DELETE FROM t WHERE 0")
    first.flags = mode
    first.launch()
    # The majority has forgotten its write, or has other data if even index and term are the same.
    wait_until(lambda: re.search("the leader has others|other data than the majority", first.log()), "the node to notice")
    first.wait_ready()
    assert first.query("SELECT x FROM t", params="?level=none") == [["new"]]
    assert "forgotten" in kept_by(first)
    first.execute("INSERT INTO t VALUES('newer')")
    assert cluster.wait_same("SELECT x FROM t") == [["new"], ["newer"]]


# --- a copy beside its original ---------------------------------------------------------------


@pytest.mark.parametrize("size", [1, 3])
def test_a5_a_copied_directory_is_refused_beside_its_original(cluster, make_node, size):
    cluster.start(size)
    original = cluster[size]
    cluster.leader().execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    cluster.wait_same("SELECT x FROM t")
    copy = make_node(original.id)
    shutil.copytree(original.data, copy.data)
    for _ in range(2):
        assert copy.launch().wait_end() == 1
        assert "is a copy of the one that node %s uses at %s. To move" % (original.id, addr(original)) in copy.log()
    assert cluster.members()[original.id]["addr"] == addr(original)
    original.execute("INSERT INTO t VALUES(2)")
    original.stop()  # as it says
    shutil.rmtree(copy.data)
    shutil.copytree(original.data, copy.data)
    copy.start()
    wait_until(lambda: cluster.members(copy)[copy.id]["addr"] == addr(copy), "the new address")
    assert copy.query("SELECT x FROM t") == [[1], [2]]


@pytest.mark.parametrize("leads", [True, False])
def test_a5_who_comes_back_beside_a_copy_of_its_directory_has_no_vote(cluster, make_node, leads):
    cluster.start(3)
    cluster[1].execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    cluster.wait_same("SELECT x FROM t")
    original = cluster.leader() if leads else next(n for n in cluster.nodes if n is not cluster.leader())
    others = [n for n in cluster.nodes if n is not original]
    original.stop()
    copy = make_node(original.id)
    shutil.copytree(original.data, copy.data)
    copy.start()
    wait_until(lambda: cluster.members(others[0])[copy.id]["addr"] == addr(copy), "the new address")
    cluster.nodes = [*others, copy]
    cluster.wait_voters(3)
    original.flags = []
    original.launch()
    original.wait_log("node %s is listed at %s with another data directory" % (copy.id, addr(copy)))
    assert "which has no vote. To add" in original.get("/readyz").text
    # One of the others fails, so the copy is needed for every write, and for an election.
    leader = cluster.leader()
    (others[0] if leader is copy else leader).kill()
    wait_until(lambda: copy.post("/db/execute", ["INSERT INTO t VALUES(2)"]).status == 200, "the next leader")
    assert cluster.wait_same("SELECT x FROM t") == [[1], [2]]
    assert cluster.members(copy)[copy.id]["addr"] == addr(copy)


@pytest.mark.soak
def test_a5_a_copy_has_no_vote_while_its_original_could_make_a_majority(cluster, make_node):
    cluster.start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    second.stop()
    copy = make_node("2")
    shutil.copytree(second.data, copy.data)
    for _ in range(2):  # it remembers what it is
        copy.launch()
        copy.wait_log("is a copy of the data directory of node 2, which was at %s" % addr(second))
        for node in (first, copy):
            wait_until(lambda n=node: "no response from node 2 at %s, 3 at %s" % (addr(second), addr(third))
                       in n.get("/readyz").text, "/readyz names who is missing")
        copy.stop()
    copy.launch()
    third.start()
    cluster.nodes = [first, copy, third]
    cluster.wait_voters(3)
    cluster.leader().execute("INSERT INTO t VALUES(1)")
    assert cluster.wait_same("SELECT x FROM t") == [[1]]


@pytest.mark.parametrize("upgraded", [False, True])
def test_a5_a_directory_that_is_no_copy_keeps_its_vote_elsewhere(cluster, upgraded):
    """Also if it was used by versions only that do not note where it is."""
    cluster.start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    for _ in range(2):
        second.stop()
        if upgraded:
            os.unlink(second.in_data("wal", "place-id"))
        second.raft = free_ports(1)[0]
        second.flags = []
        second.start()
        # Who moves again before it has heard that it is listed there looks like a copy.
        wait_until(lambda: cluster.members(second)[second.id]["addr"] == addr(second), "its new address to be listed")
        second.write("INSERT INTO t VALUES(1)")


@pytest.mark.exhaustive
def test_a5_an_old_copy_elsewhere_says_what_it_waits_for(cluster, make_node):
    cluster.start(3)
    third, copy = cluster[3], make_node("3")
    cluster[1].execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.stop()
    shutil.copytree(third.data, copy.data)
    third.start()
    cluster[1].execute("INSERT INTO t VALUES(1)")
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    copy.launch()
    copy.wait_log("start this one with -join")
    wait_until(lambda: "start this one with -join" in copy.get("/readyz").text, "/readyz says so")
    copy.stop()
    copy.start("-join", addr(cluster[1]))
    cluster.nodes = [*cluster.nodes[:2], copy]
    cluster.wait_voters(3)
    assert cluster.wait_same("SELECT x FROM t") == [[1]]


def test_a5_a_copy_takes_no_acknowledged_write_from_its_original(cluster, make_node):
    """Only nodes 1 and 2 have the write; the copy of 2 is older, and would make a majority with 3."""
    cluster.start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.stop()
    copy = make_node("2")
    shutil.copytree(second.data, copy.data)
    first.execute("INSERT INTO t VALUES('acknowledged')")
    first.kill()
    copy.launch()
    third.launch()
    assert copy.wait_end() == 1
    third.wait_ready()
    cluster.nodes = [second, third]
    assert cluster.wait_same("SELECT x FROM t") == [["acknowledged"]]


# --- a member that founds another cluster -----------------------------------------------------


def test_a_member_that_has_lost_its_disk_does_not_go_on_as_a_cluster_of_its_own(cluster):
    cluster.start(3)
    first, second, _ = cluster.nodes
    first.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('old')")
    cluster.wait_same("SELECT x FROM t")
    first.kill()
    lose_disk(first)
    first.flags = []
    first.launch()
    first.wait_log("bootstrapping single new node")
    # The others look for the leader there still, and wait for the next one.
    second.execute("INSERT INTO t VALUES('new')")
    line = first.wait_log("it is a member of the one that node ")
    assert any("-join %s. " % addr(n) in line for n in cluster.nodes[1:]) and "it takes no requests" in line
    for answer in [first.post("/db/execute", ["CREATE TABLE other(x)"]), first.get("/readyz"),
                   first.get("/db/query?q=SELECT+1"), first.get("/db/query?level=none&q=SELECT+1")]:
        assert answer.status == 503 and "start it with -join" in answer.text
    assert first.get("/db/backup").status == 200  # of what has been written to it
    # As it says.
    first.kill()
    lose_disk(first)
    first.start("-join", addr(second))
    cluster.wait_voters(3)
    assert cluster.wait_same("SELECT x FROM t") == [["old"], ["new"]]


@pytest.mark.exhaustive
def test_a_member_that_has_lost_its_disk_remembers_that_nobody_has_called_yet(cluster):
    cluster.start(3)
    first, others = cluster[1], cluster.nodes[1:]
    for n in cluster.nodes:
        n.stop()
    lose_disk(first)
    first.start()
    first.execute("CREATE TABLE other(x)")
    for _ in range(2):
        first.restart()
    first.execute("INSERT INTO other VALUES('kept')")
    for n in others:
        n.launch()
    assert "start it with -join" in first.wait_log("it is a member of the one that node ")
    wait_until(lambda: first.post("/db/execute", ["INSERT INTO other VALUES('lost')"]).status == 503, "its refusal")
    for how in ("", "&noleader"):
        assert b"kept" in first.get("/db/backup?fmt=sql" + how).body


@pytest.mark.exhaustive
def test_a_node_that_is_in_use_goes_on_when_an_old_cluster_wakes_up(cluster):
    """It has the address and the ID of one of the members."""
    cluster.start(3)
    first, others = cluster[1], cluster.nodes[1:]
    for n in cluster.nodes:
        n.stop()
    lose_disk(first)
    first.start()
    first.execute("CREATE TABLE own(x)")
    for i in range(20):
        first.execute("INSERT INTO own VALUES(%d)" % i)
    assert first.post("/snapshot?trailing_logs=0").status == 200
    first.restart()
    for n in others:
        n.launch()
    first.wait_log("has it for a member: remove it there")
    first.restart()
    first.wait_log("has it for a member: remove it there")
    first.execute("INSERT INTO own VALUES('more')")
    assert first.query("SELECT count(*) FROM own") == [[21]]


def test_one_of_two_that_has_lost_its_disk_says_who_misses_it(cluster):
    cluster.start(2)
    first, second = cluster.nodes
    first.kill()
    lose_disk(first)
    second.wait_log("Leader is now unknown")
    first.flags = []
    first.start()
    assert "If this node has lost its data, stop it" in first.wait_log("node 2 at %s has it for a member" % addr(second))


@pytest.mark.parametrize("decision", ["the file", "peers.json"])
def test_a_new_cluster_where_a_member_was_goes_on_only_when_told_to(cluster, decision):
    cluster.start(3)
    first = cluster[1]
    first.kill()
    lose_disk(first)
    first.flags = []
    first.launch()
    first.wait_log("it is a member of the one that node ")
    for _ in range(2):  # a supervisor is no operator
        first.kill()
        first.launch()
        first.wait_log("it is a member of the one that node ")
        wait_until(lambda: "start it with -join" in first.post("/db/execute", ["CREATE TABLE other(x)"]).text, "its refusal")
        assert first.get("/readyz").status == 503
    first.kill()
    if decision == "the file":
        os.unlink(first.in_data("disowned"))
    else:
        with open(first.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
            json.dump([{"id": first.id, "address": addr(first)}], f)
    first.start()
    first.execute("CREATE TABLE other(x)")
    first.restart()
    first.execute("CREATE TABLE another(x)")


@pytest.mark.exhaustive
@pytest.mark.parametrize("joins", [True, False])
def test_a5_a_voter_whose_disk_was_set_back_has_to_be_let_in_again(cluster, joins):
    cluster.start(3)
    leader, third = cluster[1], cluster[3]
    leader.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.stop()
    shutil.copytree(third.data, third.data + "-old")
    third.start()
    leader.execute("INSERT INTO t VALUES(1)")
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    lose_disk(third)
    os.rename(third.data + "-old", third.data)
    if not joins:
        third.flags = []
    third.start()
    third.wait_log("lacks entries that this node had acknowledged")
    leader.wait_log("removed node 3 prior to rejoin")
    cluster.wait_voters(3, leader)
    assert cluster.wait_same("SELECT x FROM t") == [[1]]
    leader.wait_log("node 3 has caught up and is a voter now")


def damage_note(data):
    with open(os.path.join(data, "wal", "place-id"), "r+b") as f:
        f.write(b"x")


def number_of(data):
    """Of that directory, as a list of members has it."""
    with open(os.path.join(data, "wal", "directory-id"), encoding="ascii") as f:
        return int(f.read(16), 16).to_bytes(8, "little")


def members_of(node):
    with open(node.in_data("wal", "members"), "rb") as f:
        return f.read()


def become_copy(node):
    node.kill().flags = []
    shutil.copytree(node.data, node.data + "-copy")
    lose_disk(node)
    os.rename(node.data + "-copy", node.data)


@pytest.mark.soak
@pytest.mark.exhaustive("copy")
@pytest.mark.usefixtures("brisk")
@pytest.mark.parametrize("old", ["copy", "original", "original of a replica", "original of a copy that was vouched for",
                                 "original of a vouched for replica"])
def test_a5_old_files_elect_nobody_with_a_voter_that_was_away(cluster, old):
    knows = cluster.add()
    forgets, away = cluster.add(*["-raft-non-voter"] * old.endswith("replica")), cluster.add()
    cluster.wait_voters(3 - old.endswith("replica"))
    knows.write("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    away.flags = forgets.kill().flags = []
    if old == "copy":
        shutil.copytree(forgets.data, forgets.data + "-copy")
        damage_note(forgets.data + "-copy")  # its spare tells the same
    else:  # it is moved to another disk, and that is taken back
        os.rename(forgets.data, forgets.data + "-copy")
        shutil.copytree(forgets.data + "-copy", forgets.data)
    if "vouched for" in old:
        os.unlink(forgets.in_data("wal", "place-id"))
        for n in knows, away:  # its first start finds no leader
            n.kill()
        forgets.launch().wait_log("place-id is missing")
        forgets.kill()
        for n in knows, away:
            n.launch()
    forgets.start("-join", addr(knows)).flags = []
    cluster.wait_voters(3)
    wait_until(lambda: old == "copy" or number_of(forgets.data + "-copy") != number_of(forgets.data) in members_of(away),
               "the copy to be listed")
    away.kill()
    forgets.write("INSERT INTO t VALUES('acknowledged')")
    knows.kill()
    lose_disk(forgets.kill())
    os.rename(forgets.data + "-copy", forgets.data)
    for n in forgets, away:
        n.launch()
    away.wait_readyz("node 2 runs on a copy of its data directory" if old == "copy" else "another data directory is there")
    knows.start()
    assert cluster.wait_same("SELECT x FROM t") == [["acknowledged"]]


@pytest.mark.exhaustive
@pytest.mark.usefixtures("brisk")
def test_a5_copies_are_as_good_as_their_originals_once_they_have_had_a_leader(cluster):
    *two, third = cluster.start(3).nodes
    third.write("CREATE TABLE t(x)")
    for n in cluster.nodes:
        become_copy(n)
    for n in cluster.nodes:
        n.launch()
    for x in range(2):
        third.wait_ready().write("INSERT INTO t VALUES(%d)" % x)
        cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    for n in two:
        n.launch()
    two[0].wait_ready().write("INSERT INTO t VALUES(2)")


@pytest.mark.usefixtures("brisk")
def test_a5_a_damaged_note_of_the_place_costs_no_majority_its_leader(cluster):
    _, second, third = cluster.start(3).nodes
    third.kill()
    damage_note(second.kill().data)
    second.flags = []
    second.start().write("CREATE TABLE t(x)")


def exchange_disk(node):
    """Its other data directory takes the place of this one."""
    node.kill()
    os.rename(node.data, node.data + "-here")
    if os.path.exists(node.data + "-there"):
        os.rename(node.data + "-there", node.data)
    os.rename(node.data + "-here", node.data + "-there")


def come_back_anew(node, others):
    """Its disk is not there, so it joins with an empty directory; the flags that it had before."""
    flags = node.flags
    exchange_disk(node)
    node.flags = [f for f in flags if f == "-raft-non-voter"]
    node.start(*node.flags, "-join", ",".join(map(addr, others)))
    return flags


@pytest.mark.soak
@pytest.mark.quick("joiner")
@pytest.mark.parametrize("who", ["founder", "joiner", "leader", "replica"])
def test_a5_whose_former_directory_comes_back_is_let_in_again(cluster, who):
    cluster.start(3)
    node, others = cluster[1 if who == "founder" else 3], [cluster[2], cluster[3 if who == "founder" else 1]]
    if who == "replica":
        node, others = cluster.add("-raft-non-voter"), cluster.nodes[:3]
    others[0].execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    flags = come_back_anew(node, others)
    others[0].execute("INSERT INTO t VALUES(1)")
    cluster.wait_voters(3)
    cluster.wait_same("SELECT x FROM t")
    for x in 2, 3:  # the former one, and then again the other
        if who == "leader":
            cluster.leader().post("/leader?wait", {"id": node.id})
            assert cluster.leader() is node
        exchange_disk(node)
        node.flags = flags
        node.start()
        others[0].execute("INSERT INTO t VALUES(%d)" % x)
        assert cluster.wait_same("SELECT x FROM t")[-1] == [x]
        cluster.wait_voters(3, others[0])


@pytest.mark.parametrize("who", [1, 3])
def test_t5_a_former_directory_needs_no_login_to_come_back(guarded, who):
    """The first node was never told as whom to join; it has the cluster's secret."""
    node = guarded[who]
    others = [n for n in guarded.nodes if n is not node]
    others[0].execute("CREATE TABLE t(x)")
    guarded.wait_same("SELECT x FROM t")
    exchange_disk(node)
    node.start(*guarded.auth, "-join-as", "joiner", "-join", ",".join(map(addr, others)))
    guarded.wait_voters(3)
    exchange_disk(node)
    node.start(*guarded.auth)
    others[0].execute("INSERT INTO t VALUES(1)")
    assert guarded.wait_same("SELECT x FROM t") == [[1]]
    guarded.wait_voters(3, others[0])


@pytest.mark.parametrize("users", [False, True])
def test_a5_nodes_whose_disks_were_swapped_go_on_as_each_other(request, users):
    cluster = request.getfixturevalue("guarded" if users else "cluster").start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    second.kill()
    third.kill()
    second.data, third.data = third.data, second.data
    second.id, third.id = third.id, second.id
    for node in second, third:
        node.launch()
    for node in second, third:
        node.wait_ready()
    first.execute("INSERT INTO t VALUES(1)")
    assert cluster.wait_same("SELECT x FROM t") == [[1]]

    def settled(m):
        return m["2"]["addr"] == addr(third) and m["3"]["addr"] == addr(second)

    if users:  # each has to take the other's place in the list, which needs a permission unless one of them leads
        wait_until(lambda: 'needs the permission "remove"' in second.log() + third.log() or settled(cluster.members(first)),
                   "a refusal, or who is where")
        return
    cluster.wait_voters(3, cluster.leader())
    cluster.wait_members(first, settled, "who is where")


@pytest.mark.exhaustive
def test_a5_a_replica_whose_former_key_is_of_no_use_says_so(cluster):
    """Its key is made of the number of its directory, so the leader cannot even talk to it."""
    cluster.start(3)
    replica = cluster.add("-raft-non-voter")
    flags = come_back_anew(replica, cluster.nodes[:3])
    exchange_disk(replica)
    replica.flags = ["-raft-non-voter"]
    replica.launch()
    replica.wait_log("Start it with -join, and it is admitted again")
    assert "is listed with another data directory" in replica.get("/readyz").text
    replica.kill()
    replica.flags = flags
    replica.start()
    cluster[1].execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")


@pytest.mark.exhaustive
def test_a5_a_former_directory_that_nobody_can_let_in_says_so(cluster):
    cluster.start(3)
    first, second, third = cluster.nodes
    flags = come_back_anew(first, [second, third])
    cluster.wait_voters(3, second)
    second.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    exchange_disk(first)
    third.kill()
    first.flags = flags
    first.launch()
    for node in first, second:
        node.wait_log("no response from node 1 at %s (another data directory is there), 3 at " % addr(first))
        node.wait_readyz("another data directory is there")  # not while they dial each other again
    assert not cluster.members(second)["1"]["reachable"]
    third.start()
    cluster.wait_voters(3)
    cluster.wait_same("SELECT x FROM t")


# --- clusters that meet ----------------------------------------------------------------------


def test_a7_a_fresh_node_is_not_taken_by_who_looks_for_its_predecessor(cluster, make_node):
    """Its address and its ID were those of a member of another cluster, which still dials them."""
    cluster.start(3)
    cluster[1].execute("CREATE TABLE old(x)")
    gone = cluster[3]
    gone.kill()
    fresh = make_node("3")
    fresh.raft = gone.raft
    fresh.launch("-join", "127.0.0.1:9", "-join-attempts", "1000", "-join-interval", "50ms")
    cluster[1].wait_log("node 3 at %s has an empty data directory" % addr(gone))
    assert fresh.get("/nodes").json == {}
    fresh.process.terminate()
    assert fresh.wait_end() == 1
    founder = make_node("1").start()
    founder.execute("CREATE TABLE new(x)")
    fresh.start("-join", addr(founder))
    wait_until(lambda: founder.get("/nodes").json.get("3", {}).get("reachable"), "the new cluster's member")
    for node in (founder, fresh):
        assert node.query("SELECT name FROM sqlite_schema") == [["new"]]
    cluster.nodes = cluster.nodes[:2]
    cluster[1].execute("INSERT INTO old VALUES(1)")
    assert cluster.wait_same("SELECT x FROM old") == [[1]]


def test_a7_both_clusters_go_on_when_an_address_changes_hands(cluster, make_node):
    cluster.start(3)
    cluster[1].execute("CREATE TABLE t(x)")
    gone = cluster.nodes.pop()
    gone.kill()
    other = make_node("4")
    other.raft = gone.raft
    other.start()  # founds a cluster of its own
    other.execute("CREATE TABLE mine(x)")
    cluster[1].wait_log("belongs to cluster")
    other.execute("INSERT INTO mine VALUES(1)")
    cluster[1].execute("INSERT INTO t VALUES(1)")
    assert cluster.wait_same("SELECT x FROM t") == [[1]]
    assert other.query("SELECT x FROM mine") == [[1]]
    other.kill().start()
    assert other.query("SELECT x FROM mine") == [[1]]


# --- who may change whom ---------------------------------------------------------------------


def user(name, *perms):
    return {"username": name, "password": "p", "perms": list(perms)}


@pytest.fixture
def guarded(cluster, directory):
    """Three voters, who need a login for everything."""
    path = os.path.join(directory, "users.json")
    with open(path, "w", encoding="ascii") as f:
        json.dump([user("admin", "all"), user("joiner", "join"), user("reader", "join-read-only"),
                   user("remover", "join", "remove")], f)
    cluster.auth = ["-auth", path]
    make = cluster.make_node

    def with_login(node_id="1"):
        node = make(node_id)
        node.login = "admin:p"
        return node
    cluster.make_node = with_login
    cluster.add(*cluster.auth)
    for _ in range(2):
        cluster.add(*cluster.auth, "-join-as", "joiner")
    cluster.wait_voters(3)
    return cluster


def test_t1_who_only_says_so_takes_no_node_out_of_service(guarded):
    """Where there are users, a stranger may not remove a node, nor pretend that it belongs elsewhere."""
    first = guarded[1]
    first.kill()
    lose_disk(first)
    first.flags = guarded.auth
    first.start()
    assert "where it goes on" in first.wait_log("looks for a member at this node's address")
    first.execute("CREATE TABLE other(x)")


def join_as(node, who, **body):
    return node.post("/join", body, headers={"Authorization": basic(who + ":p")})


def test_t5_nobody_demotes_or_removes_a_voter_by_joining_in_its_place(guarded):
    leader, second = guarded[1], guarded[2]
    before = guarded.members(leader)
    elsewhere = "127.0.0.1:%d" % free_ports(1)[0]
    for who, body in [
            ("reader", {"id": "2", "addr": addr(second), "voter": False}),
            ("reader", {"id": "2", "addr": elsewhere, "voter": False}),
            ("reader", {"id": "4", "addr": addr(second), "voter": False}),
            ("joiner", {"id": "2", "addr": elsewhere}),
            ("joiner", {"id": "4", "addr": addr(second)}),
            ("joiner", {"id": "2", "addr": addr(second), "directory": "00000000000000aa"})]:
        answer = join_as(leader, who, **body)
        assert answer.status != 200, (body, answer)
        if elsewhere in body["addr"] or body["id"] == "4" or not body.get("voter", True):
            assert answer.status == 401 and 'permission "remove"' in answer.text, (body, answer)
    # Who may remove members may replace them, too, but only by a node that is there.
    answer = join_as(leader, "remover", id="2", addr=elsewhere)
    assert answer.status == 503 or "has to confirm" in answer.text, answer
    answer = join_as(leader, "remover", id="4", addr=addr(second))
    assert "node 4 has to confirm that it is at %s" % addr(second) in answer.text, answer
    after = guarded.members(leader)
    assert {i: (m["addr"], m["voter"]) for i, m in after.items()} == {
        i: (m["addr"], m["voter"]) for i, m in before.items()}


def test_t5_nor_by_a_read_only_node_at_the_address_of_one_that_is_down(guarded):
    leader, third = guarded[1], guarded[3]
    third.kill()
    lose_disk(third)
    third.flags = [*guarded.auth, "-raft-non-voter", "-join", addr(leader), "-join-as", "reader"]
    third.launch()
    third.wait_log('needs the permission "remove"')
    assert guarded.members(leader)["3"]["voter"]


def directories(node):
    """The number of each member's data directory, as every replica has them."""
    with open(os.path.join(node.data, "wal", "members"), "rb") as f:
        data = f.read()
    found = {}
    for member in re.finditer(rb"[\x00\x01]\x01\x00(\d)(.)\x00(?=127\.0\.0\.1:)", data, re.S):
        at = member.end() + member[2][0]  # behind the address, of which the number may seem to be a part
        found[member[1].decode()] = "%016x" % int.from_bytes(data[at:at + 8], "little")
    return found


def test_t5_who_may_add_replicas_changes_no_member_by_its_number(guarded):
    """Every replica has the numbers of all directories: they prove nothing."""
    leader = guarded[1]
    replica = guarded.add(*guarded.auth, "-join-as", "reader", "-raft-non-voter")
    guarded.wait_members(leader, lambda m: "4" in m and m["4"]["reachable"], "the replica")
    before, numbers = guarded.members(leader), directories(replica)
    elsewhere = "127.0.0.1:%d" % free_ports(1)[0]
    assert sorted(numbers) == ["1", "2", "3", "4"]
    for node, where in [(guarded[2], elsewhere), (guarded[2], addr(guarded[2])), (guarded[3], elsewhere),
                        (replica, elsewhere)]:
        answer = join_as(leader, "reader", id=node.id, addr=where, voter=False, directory=numbers[node.id], key="09" * 32)
        assert answer.status == 401 and 'permission "remove"' in answer.text, answer
    # Nor is he told the key of a replica that is there already.
    answer = join_as(leader, "reader", id="4", addr=addr(replica), voter=False, directory=numbers["4"], key="09" * 32)
    assert answer.status != 200 and "node 4 has to confirm that it is at" in answer.text, answer
    after = guarded.members(leader)
    assert {i: (m["addr"], m["voter"]) for i, m in after.items()} == {
        i: (m["addr"], m["voter"]) for i, m in before.items()}
    # The replica itself may move: it has its key.
    replica.stop()
    replica.raft = free_ports(1)[0]
    replica.start()
    guarded.wait_members(leader, lambda m: m["4"]["addr"] == addr(replica), "the new address")


def test_t5_a_member_comes_back_as_itself_without_more_rights(guarded):
    leader, third = guarded[1], guarded[3]
    third.stop()
    third.raft = free_ports(1)[0]
    third.start()  # at a new address
    guarded.wait_members(leader, lambda m: m["3"]["addr"] == addr(third) and m["3"]["voter"], "the new address")
    third.kill()
    lose_disk(third)
    third.start()  # without its data, where it was
    leader.wait_log("removed node 3 prior to rejoin")
    guarded.wait_voters(3, leader)
    # Neither: that is another node under its name.
    third.kill()
    lose_disk(third)
    third.raft = free_ports(1)[0]
    third.launch(*third.flags, "-join-attempts", "1")
    assert third.wait_end() == 1
    assert 'permission "remove"' in third.log()


# --- recovery by hand while the others sleep -------------------------------------------------


def write_peers(node, *members):
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": m.id, "address": addr(m)} for m in members], f)


@pytest.mark.soak
@pytest.mark.usefixtures("brisk")
def test_a5_a_copy_with_a_peers_file_in_it_elects_nobody_with_a_voter_that_was_away(cluster):
    knows, forgets, away = cluster.start(3).nodes
    knows.write("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    for n in cluster.nodes:
        n.flags = ["-raft-timeout", "100ms", "-raft-election-timeout", "100ms", "-raft-leader-lease-timeout", "100ms"]
        write_peers(n, *cluster.nodes)
    shutil.copytree(forgets.data, forgets.data + "-copy")
    for n in knows, forgets:
        n.launch()
    wait_until(lambda: "rows_affected" in knows.wait_ready().post(
        "/db/execute", ["REPLACE INTO t(rowid, x) VALUES(1, 'acknowledged')"]).text, "a write")
    knows.kill()
    lose_disk(forgets.kill())
    os.rename(forgets.data + "-copy", forgets.data)
    for n in cluster.nodes:
        n.flags = []
    for n in forgets, away:
        n.launch()
    away.wait_readyz("node 2 runs on a copy of its data directory")
    knows.start()
    away.wait_rows("SELECT x FROM t", [["acknowledged"]])


@pytest.mark.exhaustive
def test_a7_the_old_majority_does_not_take_a_recovered_node_back(cluster):
    cluster.start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES('before')")
    cluster.wait_same("SELECT x FROM t")
    cluster.kill()
    write_peers(third, third)
    third.flags = []
    third.start()
    third.execute("INSERT INTO t VALUES('recovered')")
    first.launch("-join", addr(second))
    second.launch()
    # Each is told what has happened, and both go on with what they have acknowledged.
    for node in (first, second):
        node.wait_ready()
        assert "recovered with raft/peers.json" in node.wait_log("node 3 at %s" % addr(third))
    third.wait_log("recovered with raft/peers.json")
    first.execute("INSERT INTO t VALUES('old')")
    assert second.query("SELECT x FROM t") == [["before"], ["old"]]
    third.execute("INSERT INTO t VALUES('more')")
    third.restart()
    assert third.query("SELECT x FROM t") == [["before"], ["recovered"], ["more"]]
    # The next step that the line names.
    second.kill()
    lose_disk(second)
    second.start("-join", addr(third))
    cluster.nodes = [third, second]
    cluster.wait_voters(2, third)
    assert cluster.wait_same("SELECT x FROM t") == [["before"], ["recovered"], ["more"]]


def test_a7_two_recovered_nodes_are_one_cluster_without_the_third(cluster):
    cluster.start(3)
    first, second, third = cluster.nodes
    first.execute("CREATE TABLE t(x)")
    cluster.wait_same("SELECT x FROM t")
    third.kill()
    first.execute("INSERT INTO t VALUES(1)")
    first.kill()
    second.kill()
    for node in (second, third):  # unequal: 3 lacks the row
        write_peers(node, second, third)
        node.flags = []
        node.launch()
    for node in (second, third):
        node.wait_ready()
    cluster.nodes = [second, third]
    assert cluster.wait_same("SELECT x FROM t") == [[1]]
    first.launch("-join", addr(second))
    first.wait_log("recovered with raft/peers.json")
    second.execute("INSERT INTO t VALUES(2)")
    assert cluster.wait_same("SELECT x FROM t") == [[1], [2]]


# --- a second node of one name ----------------------------------------------------------------


def test_a_member_that_is_up_keeps_its_name(cluster, make_node):
    cluster.start(3)
    second, other = cluster[2], make_node("2")
    other.launch("-join", addr(cluster[1]), "-join-attempts", "1")
    other.wait_end()
    assert "node 2 is up at %s: choose another -node-id, with an empty data directory" % addr(second) in other.log()
    assert cluster.members(cluster[1])["2"]["addr"] == addr(second)
    cluster[3].kill()
    cluster.leader().execute("CREATE TABLE t(x)")  # a majority is still there


def test_who_replaces_a_member_that_hangs_takes_its_place(cluster, make_node):
    cluster.start(3)
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(x)")
    gone = cluster.follower()
    gone.freeze()  # its connections stay
    other = make_node(gone.id)
    other.launch("-join", addr(leader), "-join-interval", "200ms", "-join-attempts", "100")
    other.wait_ready()
    leader.execute("INSERT INTO t VALUES(1)")
    wait_until(lambda: other.query("SELECT x FROM t", params="?level=none") == [[1]], "the row on the new node")
    os.kill(gone.process.pid, signal.SIGCONT)
    wait_until(lambda: gone.get("/readyz").status == 503, "the one that was replaced to say that it is not ready")
    leader.execute("INSERT INTO t VALUES(2)")
    wait_until(lambda: other.query("SELECT x FROM t", params="?level=none") == [[1], [2]], "the next row on the new node")


def test_a_member_that_moved_is_listed_where_it_is_now(cluster):
    """Also the first one, which was never told to join."""
    cluster.start(3)
    first, second = cluster[1], cluster[2]
    first.execute("CREATE TABLE t(x)")
    for node in (first, second):
        node.stop()
        node.http, node.raft = free_ports(2)
        node.flags = []
        node.start()
        other = next(n for n in cluster.nodes if n is not node)
        cluster.wait_members(other, lambda m, n=node: m[n.id]["addr"] == addr(n) and m[n.id]["reachable"], "the new address")
