"""Rule A3: what a snapshot covers is not needed from the log; what the log cannot give, others do; a node that has
nobody says what is lost, and goes on only when it is told to."""
import contextlib
import filecmp
import glob
import json
import os
import random
import shutil
import sqlite3

import pytest

from conftest import PATIENCE, wait_until

SNAPSHOTS_ONLY_WHEN_ASKED = ["-raft-snap", "0"]


def segments(node):
    return sorted(glob.glob(node.in_data("wal", "*.seg")))


def change(path, at, bits=0x55):
    """One byte of a file on disk."""
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ bits]))


def place_of(path, text):
    with open(path, "rb") as f:
        at = f.read().find(text.encode())
    assert at > 0, "%r is not in %s" % (text, path)
    return at


def damage_row(node, text, bits=0x55):
    """In the log, where that was written."""
    path = next(p for p in segments(node) if text.encode() in open(p, "rb").read())
    change(path, place_of(path, text), bits)
    return path


def fill(node, first, last):
    for n in range(first, last + 1):
        node.execute("INSERT INTO t VALUES (%d, 'row-%04d')" % (n, n))


def rows(node):
    return [n for (n,) in node.query("SELECT n FROM t ORDER BY n")]


# --- one node ---------------------------------------------------------------------------------------

def test_a3_what_a_snapshot_covers_is_not_needed_from_the_log(node, mode):
    node.start(*mode, *SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 20)
    assert node.post("/snapshot").status == 200
    fill(node, 21, 30)
    node.kill()
    path = damage_row(node, "row-0007")
    node.start()
    assert rows(node) == list(range(1, 31))
    said = [line for line in node.log().splitlines() if path in line and line.startswith("[wal]")]
    assert len(said) == 1 and "no entry is lost" in said[0], said
    fill(node, 31, 31)
    node.restart()
    assert rows(node) == list(range(1, 32))


def blank(node):
    """As a disk does that has lost blocks: the log's file is there, and holds zeroes."""
    [path] = segments(node)
    size = os.path.getsize(path)
    os.truncate(path, 4096)
    os.truncate(path, size)


@pytest.mark.parametrize("mode", [[], ["-on-disk"]])
def test_a3_an_empty_log_of_a_node_alone_is_no_new_node(node, mode):
    node.start(*mode, *SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    node.kill()
    blank(node)
    node.launch()
    assert node.wait_end() == 1
    assert "a record that was known to be synced is corrupt: entries from 1 on are lost" in node.log()
    assert ("may still have them, and is kept" in node.log()) == bool(mode)


def lose_end(node, how):
    """The last block that was written, or the file from there on."""
    path = segments(node)[-1]
    data = open(path, "rb").read()
    at = (len(data.rstrip(b"\0")) - 1) // 4096 * 4096
    assert at > 0
    os.truncate(path, at)
    if how != "cut":
        with open(path, "ab") as f:
            f.write(bytes(how == "spoiled" and byte and byte ^ 0x5a or 0 for byte in data[at:at + 4096]))
            f.write(data[at + 4096:])


def test_a3_a_node_alone_misses_the_end_of_its_log(node):
    node.start(*SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 5)
    node.kill()
    lose_end(node, "zeroed")
    node.launch()
    assert node.wait_end() == 1
    assert "known to be synced is corrupt: entries from" in node.log()


@pytest.mark.parametrize("note", ["kept", "gone"])
def test_a3_an_emptied_segment_is_missed_also_where_indexes_have_jumped(node, note):
    """As they do in a recovery, within a segment whose name still says 1."""
    node.start(*SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    node.kill()
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    node.start()
    fill(node, 1, 5)
    node.kill()
    for segment in glob.glob(node.in_data("wal", "*.seg")):
        os.truncate(segment, 0)
    if note == "gone":
        os.unlink(node.in_data("wal", "synced"))
    node.launch()
    wait_until(lambda: not node.alive() or "no entry is lost" in node.log(), "it to judge its log")
    assert "entries from 1000000000001 on" in node.log()
    assert node.wait_end() == 1


@pytest.mark.exhaustive
@pytest.mark.parametrize("how", ["zeroed", "cut"])
def test_a3_nobody_leads_without_what_the_end_of_a_log_had(cluster, how):
    """Two have acknowledged the writes.  One of them has lost them and meets the third, which never had them."""
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    cluster[1].execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    cluster.wait_same("SELECT * FROM t")
    victim, late = cluster.leader(), cluster.follower()
    other = next(n for n in cluster.nodes if n not in (victim, late))
    late.kill()
    fill(victim, 1, 5)
    victim.kill()
    other.kill()
    lose_end(victim, how)
    victim.launch()
    late.launch()
    victim.wait_log("waits for a member that has them")
    other.launch()
    for node in cluster.nodes:
        node.wait_ready()
    assert len(cluster.wait_same("SELECT * FROM t")) == 5


@pytest.mark.exhaustive
def test_a3_an_empty_log_founds_no_cluster_that_others_follow(cluster):
    """The first node has no -join, so it would."""
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    cluster[1].execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(cluster[1], 1, 5)
    cluster.wait_same("SELECT * FROM t")
    cluster.kill()
    blank(cluster[1])
    cluster[1].launch()
    cluster[1].wait_log("waits for a member that has them")
    for node in cluster.nodes[1:]:
        node.launch()
    for node in cluster.nodes:
        node.wait_ready()
    assert len(cluster.wait_same("SELECT * FROM t")) == 5
    fill(cluster[1], 6, 7)
    assert len(cluster.wait_same("SELECT * FROM t")) == 7


@pytest.mark.parametrize("row", [20, 30])
def test_a3_a_flipped_bit_in_the_log_is_turned_back(node, row):
    node.start(*SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 30)
    node.kill()
    path = damage_row(node, "row-%04d" % row, 16)
    node.start()
    assert node.query("SELECT x FROM t WHERE n=%d" % row) == [["row-%04d" % row]]
    assert rows(node) == list(range(1, 31))
    said = [line for line in node.log().splitlines() if path in line]
    assert len(said) == 1 and "a bit had flipped" in said[0], said


@pytest.mark.parametrize("row", [20, 30])
def test_a3_a_single_node_says_what_is_lost_and_goes_on_when_told_to(node, row):
    node.start(*SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 30)
    node.kill()
    path = damage_row(node, "row-%04d" % row)
    before = open(path, "rb").read()
    node.launch()
    assert node.wait_end() == 1
    said = node.log().splitlines()[-1]
    assert path in said and "offset " in said and "entries from " in said and "runbooks/corruption.md" in said, said
    assert open(path, "rb").read() == before
    kept = node.in_data("wal-found", os.path.basename(path))
    if row == 30:
        os.mkdir(node.in_data("wal-found"))
        with open(kept, "w", encoding="ascii") as f:
            f.write("of another time")
        kept += "-2"
    assert rows(recover_alone(node)) == list(range(1, row))
    assert "acknowledged may be among them. What is left of it is kept" in node.log()
    if "Input/output error" in said:  # in test_bad_sectors.py: the copy has zeroes for that block
        at = (before.index(b"ow-%04d" % row) - 1) // 4096 * 4096
        before = before[:at] + bytes(4096) + before[at + 4096:]
    assert open(kept, "rb").read() == before
    fill(node, row, row + 1)
    node.restart()
    assert rows(node) == list(range(1, row + 2))


def put_back_log(node):
    shutil.rmtree(node.in_data("wal"))
    os.rename(node.data + ".wal", node.in_data("wal"))


def test_a3_a_node_alone_does_not_go_on_with_a_log_that_was_put_back(node):
    node.start("-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED).execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    shutil.copytree(node.kill().in_data("wal"), node.data + ".wal")
    fill(node.start(), 1, 5)
    put_back_log(node.kill())
    assert node.launch().wait_end() == 1
    assert "was applied here, but is not in the log" in node.log()
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    assert rows(node.start()) == []
    assert found(node) == [1, 2, 3, 4, 5]
    assert rows(node.restart()) == []


def test_a3_a_log_that_is_older_than_the_snapshot_takes_no_term_back(node):
    node.start().execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    shutil.copytree(node.kill().in_data("wal"), node.data + ".wal")
    for n in 1, 2:
        fill(node.start(), n, n)
        assert node.post("/snapshot").status == 200
        node.kill()
    put_back_log(node)
    fill(node.start(), 3, 3)
    assert rows(node.kill().start()) == [1, 2, 3]


@pytest.mark.parametrize("how", ["segments gone", "put back", "no flags"])
def test_a3_a_read_only_node_that_has_lost_entries_follows_again(cluster, how):
    leader = cluster.add()
    leader.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    replica = cluster.add("-raft-non-voter")
    shutil.copytree(replica.kill().in_data("wal"), replica.data + ".wal")
    replica.start()
    fill(leader, 1, 3)
    replica.wait_rows("SELECT count(*) FROM t", [[3]])
    replica.kill()
    if how == "put back":
        put_back_log(replica)
    else:
        for path in segments(replica):
            os.remove(path)
    if how == "no flags":
        replica.flags = []
    replica.start()
    fill(leader, 4, 4)
    replica.wait_rows("SELECT count(*) FROM t", [[4]])
    if how == "no flags":
        assert "this node stays read-only" in replica.log()
        assert not cluster.members()[replica.id]["voter"]
        replica.kill().start("-join", "127.0.0.1:%d" % leader.raft)
        assert cluster.members(replica)[replica.id]["voter"]  # not ready before


def test_a3_of_two_voters_one_may_lose_all_segments(cluster, brisk):
    other, node = cluster.start(2, *SNAPSHOTS_ONLY_WHEN_ASKED).nodes
    other.write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)", "INSERT INTO t(n) VALUES(1)")
    node.wait_rows("SELECT n FROM t", [[1]])
    other.kill()
    lose_segments(node.kill())
    node.flags = []
    node.launch().wait_log("service listening on 127.0.0.1:%d" % node.raft)
    node.kill().launch()  # it still knows its cluster, and what it owes
    other.launch()
    node.wait_ready().write("INSERT INTO t(n) VALUES(2)")
    assert cluster.wait_same("SELECT n FROM t") == [[1], [2]]


def test_a3_voters_that_cannot_elect_for_a_lost_log_say_what_to_do(cluster):
    timeouts = [x for t in ("heartbeat", "election", "leader-lease") for x in ("-raft-%s-timeout" % t, "500ms")]
    other, node = cluster.add(*timeouts), cluster.add(*timeouts)
    cluster.wait_voters(2)
    lose_segments(node.kill())
    os.remove(node.in_data("wal", "synced"))
    node.launch()
    for who, text in (node, "node 2 has lost entries of its log"), (other, "enough voters respond, but elect no leader"):
        who.wait_log(text)
        who.wait_readyz("corrupt or not, needs a raft/peers.json that names them all")


def test_a5_a_voter_with_an_old_disk_is_not_ready_before_it_has_its_vote(cluster):
    cluster.start(3)
    node = cluster.follower()
    shutil.move(node.kill().data, node.data + ".old")
    node.start("-join", "127.0.0.1:%d" % cluster.leader().raft)
    cluster.wait_voters(3)
    shutil.rmtree(node.kill().data)
    os.rename(node.data + ".old", node.data)
    assert cluster.members(node.start())[node.id]["voter"]


def recover_alone(node):
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    return node.start()


def test_a3_a_recovery_keeps_snapshots_that_an_older_manifest_does_not_list(node):
    node.start().execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    assert node.post("/snapshot").status == 200
    shutil.copytree(node.kill().in_data("wal"), node.data + ".wal")
    shutil.copyfile(node.in_data("snapshots", "manifest"), node.data + ".old")
    fill(node.start(), 1, 3)
    assert node.post("/snapshot").status == 200
    put_back_log(node.kill())
    shutil.copyfile(node.data + ".old", node.in_data("snapshots", "manifest"))
    shutil.copytree(node.in_data("snapshots"), node.data + ".snapshots")
    assert rows(recover_alone(node).restart()) == []
    names = os.listdir(node.data + ".snapshots")
    assert filecmp.cmpfiles(node.data + ".snapshots", node.in_data("snapshots-found"), names, False)[0] == names


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a3_an_old_image_of_the_data_directory_costs_no_database_that_lies_elsewhere(node, end):
    path = node.data + ".sqlite"
    node.start("-on-disk", "-on-disk-path", path).execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    getattr(node, end)()
    shutil.copytree(node.data, node.data + ".image")
    fill(node.start(), 1, 3)
    getattr(node, end)()
    assert not os.path.exists(path + "-found")
    shutil.rmtree(node.data)
    os.rename(node.data + ".image", node.data)
    assert rows(node.start()) == []
    assert found(node, path + "-found") == [1, 2, 3]
    node.kill().start()
    assert not os.path.exists(path + "-found-2")


def term_of(node):
    return node.get("/status").json["store"]["raft"]["last_log_term"]


def put_back_image(node):
    shutil.rmtree(node.kill().data)
    shutil.copytree(node.data + ".image", node.data)
    return node


def outlive_an_image(cluster, *flags, terms=0, slow=False):
    """A voter that is put back to before rows 1 to 5, and has yet to start, and its replica, which has them."""
    voter = cluster.add()
    replica = cluster.add("-raft-non-voter", *flags)
    voter.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    shutil.copytree(voter.kill().data, voter.data + ".image")
    while term_of(voter.start()) < terms:
        voter.kill()
    for _ in range(200 * slow):  # to be applied again at the replica's start
        voter.execute("WITH c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT 10000) DELETE FROM t WHERE n=(SELECT max(i) FROM c) OR 0 IN c")
    fill(voter, 1, 5)
    replica.wait_rows("SELECT count(*) FROM t", [[5]])
    return put_back_image(voter), replica


def kept_by(replica, name="outvoted.sqlite"):
    wait_until(lambda: name + ": look there" in replica.log(), "the replica to keep its data")
    return found(replica, replica.in_data(name))


@pytest.mark.parametrize("flags, runs, starts", [((), True, 1), (("-on-disk",), False, 1), ((), False, 2)])
def test_a3_an_old_image_of_the_only_voter_costs_no_replica_its_data(cluster, flags, runs, starts):
    voter, replica = outlive_an_image(cluster, *flags)
    if not runs:
        replica.kill()
    for _ in range(starts - 1):
        voter.start().kill()
    fill(voter.start(), 11, 12)
    if not runs:
        replica.launch()
    assert kept_by(replica) == [1, 2, 3, 4, 5]
    replica.wait_rows("SELECT n FROM t", [[11], [12]])
    assert len(glob.glob(replica.in_data("outvoted*"))) == 1


@pytest.mark.parametrize("terms", [0, 1010], ids=["any term", "an earlier term"])
def test_a3_nor_if_the_voter_has_only_a_snapshot_to_give(cluster, terms):
    voter, replica = outlive_an_image(cluster, terms=terms)
    theirs = term_of(replica)
    replica.kill()
    while term_of(voter.start()) == theirs:  # once in a thousand times, and nobody can tell
        put_back_image(voter)
    with open(replica.in_data("outvoted.sqlite"), "w", encoding="ascii") as f:
        f.write("of another time")
    fill(voter, 11, 40)
    assert voter.post("/snapshot?trailing_logs=1").status == 200
    replica.launch()
    assert kept_by(replica, "outvoted.sqlite-2") == [1, 2, 3, 4, 5]
    replica.wait_rows("SELECT count(*) FROM t", [[30]])


@pytest.mark.exhaustive
def test_a3_the_copy_has_all_of_a_long_log(cluster):
    voter, replica = outlive_an_image(cluster, slow=True)
    replica.kill()
    fill(voter.start(), 11, 12)
    assert kept_by(replica.launch()) == [1, 2, 3, 4, 5]


def test_a3_a_replica_that_cannot_write_its_copy_keeps_its_data(cluster):
    voter, replica = outlive_an_image(cluster)
    os.mkdir(replica.in_data("outvoted.sqlite.part"))
    fill(voter.start(), 11, 12)
    replica.wait_log("keep a copy of data that the leader may have lost")
    os.rmdir(replica.kill().in_data("outvoted.sqlite.part"))  # nothing was replaced so far
    assert kept_by(replica.launch()) == [1, 2, 3, 4, 5]
    replica.wait_rows("SELECT n FROM t", [[11], [12]])


def test_a5_nor_if_the_image_is_from_before_the_replica_has_joined(cluster):
    voter = cluster.add()
    voter.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    shutil.copytree(voter.kill().data, voter.data + ".image")
    voter.start()
    replica = cluster.add("-raft-non-voter")
    fill(voter, 1, 5)
    replica.wait_rows("SELECT count(*) FROM t", [[5]])
    replica.stop()
    fill(put_back_image(voter).start(), 11, 40)
    replica.launch().wait_log("has members and data that node 1 lacks")
    assert list(cluster.members(voter)) == [voter.id]
    replica.wait_rows("SELECT count(*) FROM t", [[5]])


def end_with_five_rows(cluster, first, others):
    """The others vote, have rows 1 to 5, and are down."""
    cluster.wait_voters(1 + len(others))
    fill(first, 1, 5)
    for n in others:
        n.wait_rows("SELECT count(*) FROM t", [[5]])
    for n in others:
        n.kill()


@pytest.mark.soak
@pytest.mark.exhaustive("behind")
@pytest.mark.parametrize("last, joined", [(40, False), (11, False), (40, True)], ids=["ahead", "behind", "joined by another"])
def test_a5_an_image_from_when_a_voter_was_alone_takes_no_others_back(cluster, brisk, last, joined):
    first = cluster.add()
    first.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    wait_until(lambda: os.path.exists(first.in_data("cluster-secret")), "the secret, by which the others know it")
    shutil.copytree(first.kill().data, first.data + ".image")
    theirs = term_of(first.start())
    others = [cluster.add(), cluster.add()]
    end_with_five_rows(cluster, first, others)
    while term_of(put_back_image(first).start()) == theirs:  # once in a thousand times
        pass
    fill(first, 11, last)
    if joined:
        cluster.add("-raft-non-voter").kill()
    for n in others:
        n.launch()
    first.wait_rows("SELECT n FROM t", [[1], [2], [3], [4], [5]])
    assert kept_by(first) == list(range(11, last + 1))
    assert all(rows(n) == [1, 2, 3, 4, 5] for n in others)


@pytest.mark.exhaustive
def test_a5_nor_those_that_had_no_vote_in_it(cluster, brisk):
    first = cluster.add()
    first.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    others = [cluster.add("-raft-non-voter").stop() for _ in range(2)]
    shutil.copytree(first.kill().data, first.data + ".image")
    first.start()
    for n in others:
        n.flags.remove("-raft-non-voter")
        n.start()
    end_with_five_rows(cluster, first, others)
    fill(put_back_image(first).start(), 11, 40)
    assert first.post("/snapshot?trailing_logs=1").status == 200
    for n in others:
        n.launch()
    assert kept_by(first) == list(range(11, 41))
    assert cluster.wait_same("SELECT n FROM t") == [[1], [2], [3], [4], [5]]


def test_a5_who_is_let_in_again_by_a_snapshot_alone_keeps_a_copy(cluster):
    """Only the terms in its snapshot, if that has any, tell this leader from one that has removed the node."""
    first = cluster.add()
    first.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    shutil.copytree(first.kill().data, first.data + ".image")
    first.start()
    other = cluster.add()
    end_with_five_rows(cluster, first, [other])
    fill(put_back_image(first).start(), 11, 40)
    cluster.add("-raft-non-voter").kill()
    assert first.kill().start().post("/snapshot?trailing_logs=1").status == 200
    other.launch().wait_log(": look there")
    assert kept_by(other, "outvoted.sqlite" if "outvoted.sqlite" in other.log() else "replaced.sqlite") == [1, 2, 3, 4, 5]


def test_a3_nor_after_a_start_that_has_applied_nothing(cluster):
    node = cluster.add("-on-disk", "-on-disk-path", cluster.make_node("db").data + ".sqlite")
    path, other = node.flags[-1], cluster.add()
    node.write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    shutil.copytree(node.kill().data, node.data + ".image")
    fill(node.start(), 1, 3)
    cluster.wait_same("SELECT n FROM t")
    other.kill()
    node.stop()
    node.launch().wait_readyz("leader")  # alone it has no majority
    node.stop()
    shutil.rmtree(node.data)
    os.rename(node.data + ".image", node.data)
    node.launch().wait_log("entries that the log lacks")
    assert found(node, path + "-found") == [1, 2, 3]


@pytest.mark.exhaustive
def test_a3_a_second_recovery_is_a_new_one_also_for_who_has_lost_the_log_since_the_first(cluster):
    nodes = cluster.start(2, *SNAPSHOTS_ONLY_WHEN_ASKED).nodes
    nodes[0].write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    for time in 1, 2:
        cluster.wait_same("SELECT n FROM t")
        for n in nodes:
            with open(n.kill().in_data("raft", "peers.json"), "w", encoding="ascii") as f:
                json.dump([{"id": m.id, "address": "127.0.0.1:%d" % m.raft} for m in nodes], f)
        for segment in glob.glob(nodes[1].in_data("wal", "*.seg")) if time == 2 else ():
            os.unlink(segment)
        for n in nodes:
            n.launch()
        nodes[0].wait_ready().write("INSERT INTO t VALUES(%d, 0)" % time)
    assert cluster.wait_same("SELECT n FROM t") == [[1], [2]]


@pytest.mark.exhaustive
def test_a3_a_voter_keeps_a_log_from_before_a_recovery(cluster):
    nodes = cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED).nodes
    node = nodes[1]
    node.write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)", "INSERT INTO t VALUES(1, 'the last copy')")
    cluster.wait_same("SELECT n FROM t")
    for n in nodes:
        with open(n.kill().in_data("raft", "peers.json"), "w", encoding="ascii") as f:
            json.dump([{"id": m.id, "address": "127.0.0.1:%d" % m.raft} for m in nodes], f)
    shutil.copytree(node.in_data("wal"), node.data + ".wal")
    for n in nodes:
        n.launch()
    node.wait_ready()
    put_back_log(node.kill())
    shutil.rmtree(node.in_data("snapshots"))
    node.launch().wait_log("so it keeps its data, and does not follow")
    assert recover_alone(node.kill()).query("SELECT x FROM t") == [["the last copy"]]


def test_a3_an_installed_snapshot_is_missed_when_older_files_are_put_back(cluster):
    leader = cluster.add()
    leader.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    recover_alone(leader.kill())  # from now on a new member needs a snapshot
    node = cluster.add("-raft-non-voter").kill()
    for name in "wal", "snapshots":
        shutil.copytree(node.in_data(name), node.data + "." + name)
    shutil.rmtree(node.in_data("snapshots"))
    fill(leader, 1, 3)
    assert leader.post("/snapshot").status == 200
    node.flags = ["-raft-non-voter"]
    node.start().wait_rows("SELECT count(*) FROM t", [[3]])
    leader.kill()
    put_back_log(node.kill())
    shutil.rmtree(node.in_data("snapshots"))
    os.rename(node.data + ".snapshots", node.in_data("snapshots"))
    node.launch().wait_log("service listening on 127.0.0.1:%d" % node.raft)
    assert "was applied here, but is not in the log" in node.log()


def test_a3_a_recovery_forgives_a_log_that_was_found_gone_before(cluster):
    node, other = cluster.start(2).nodes
    node.write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)", "INSERT INTO t(n) VALUES(1)")
    node.wait_rows("SELECT n FROM t", [[1]])
    assert node.post("/snapshot").status == 200
    other.kill()
    for path in segments(node.kill()):
        os.remove(path)
    node.launch().wait_log("service listening on 127.0.0.1:%d" % node.raft)
    with open(node.kill().in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    fill(node.start(), 2, 2)
    assert rows(node) == [1, 2]


def test_a3_an_older_manifest_costs_no_snapshot(node):
    node.start().execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    assert node.post("/snapshot").status == 200
    fill(node, 1, 3)
    manifest = node.kill().in_data("snapshots", "manifest")
    shutil.copyfile(manifest, node.data + ".old")
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:  # then the log has it no longer
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    node.start().kill()
    shutil.copyfile(manifest, node.data + ".new")
    shutil.copyfile(node.data + ".old", manifest)
    assert node.launch().wait_end() == 1
    shutil.copyfile(node.data + ".new", manifest)
    assert rows(node.start()) == [1, 2, 3]


@pytest.mark.exhaustive
def test_a3_a_log_that_was_put_back_makes_no_majority_without_what_it_lacks(cluster):
    a, b, c = cluster.start(3, "-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED).nodes
    a.write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    cluster.wait_same("SELECT count(*) FROM t")
    c.kill()
    shutil.copytree(b.kill().in_data("wal"), b.data + ".wal")
    b.start().write(*("INSERT INTO t(n) VALUES(%d)" % n for n in range(1, 6)))
    b.wait_rows("SELECT count(*) FROM t", [[5]])
    term = b.get("/status").json["store"]["raft"]["term"]
    a.kill()
    put_back_log(b.kill())
    c.launch()
    b.launch().wait_log("was applied here, but is not in the log")
    with pytest.raises(AssertionError, match="a ready node"):
        b.wait_ready(timeout=4)
    assert b.get("/status").json["store"]["raft"]["term"] > term  # it follows no leader of the past
    b.kill().launch().wait_log("was applied here, but is not in the log")
    a.start()
    cluster.leader()
    assert cluster.wait_same("SELECT count(*) FROM t") == [[5]]
    assert found(b) == [1, 2, 3, 4, 5]
    assert not os.path.exists(b.in_data("db.sqlite-found-2"))


def test_a3_a_recovery_can_be_repeated_when_the_logs_are_lost_again(cluster):
    def recover():
        for node in cluster.nodes:
            with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
                json.dump([{"id": n.id, "address": "127.0.0.1:%d" % n.raft} for n in cluster.nodes], f)
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            node.wait_ready()

    cluster.start(2, "-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)[1].write("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    cluster.wait_same("SELECT count(*) FROM t")
    cluster.kill()
    recover()
    cluster[1].write("INSERT INTO t(n) VALUES(1)")
    cluster.wait_same("SELECT count(*) FROM t")
    for node in cluster.nodes:
        shutil.rmtree(node.kill().in_data("wal"))
    recover()
    assert cluster.wait_same("SELECT count(*) FROM t") == [[0]]
    assert [found(node) for node in cluster.nodes] == [[1], [1]]


@pytest.mark.parametrize("group", [False, True], ids=["alone", "group of one"])
def test_a3_a_node_that_has_lost_log_and_snapshots_founds_no_empty_cluster(node, group):
    flags = ["-bootstrap-expect", "1", "-join", "127.0.0.1:%d" % node.raft] if group else []
    node.start(*flags).execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    node.stop()
    for name in "wal", "snapshots":
        os.rename(node.in_data(name), node.data + "." + name)
    for _ in range(2):
        node.launch().wait_log("cluster bootstrap failed" if group else "its log and its snapshots are gone")
        assert group or node.process.wait(PATIENCE) == 1
        node.kill()
    for name in "wal", "snapshots":
        shutil.rmtree(node.in_data(name), ignore_errors=True)
        os.rename(node.data + "." + name, node.in_data(name))
    fill(node.start(), 1, 3)
    assert rows(node) == [1, 2, 3]


def contents(node):
    """Every file and directory, but for two notes: how far the log is synced, and which process has the database."""
    found = {}
    for where, _, names in os.walk(node.data):
        found[where] = sorted(names)
        for name in names:
            if name not in ("synced", "db.sqlite-lock"):
                with open(os.path.join(where, name), "rb") as f:
                    found[os.path.join(where, name)] = f.read()
    return found


def lose_segments(node):
    for path in segments(node):
        os.unlink(path)


def lose_log(node):
    shutil.rmtree(node.in_data("wal"))


def spoil_snapshots(node):
    """After a recovery: the log has lost its beginning then, and cannot stand in for them."""
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    node.start().stop()  # a kill could leave the note of the members behind the log, and any start brings it up to date
    for path in glob.glob(node.in_data("snapshots", "base*")):
        change(path, os.path.getsize(path) // 2)


@pytest.mark.parametrize("damage, snapshot, told, says", [
    (lose_segments, False, True, "no initial state"),
    (blank, False, True, "no initial state"),
    (spoil_snapshots, True, True, "runbooks/corruption.md"),
    (lose_log, True, False, "the files of the log are missing"),
])
def test_a3_a_start_that_is_refused_leaves_everything_as_it_was(node, damage, snapshot, told, says):
    """Above all no empty log, which the next start would take for a whole one."""
    node.start("-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    assert not snapshot or node.post("/snapshot").status == 200
    node.kill()
    damage(node)
    if told:
        with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
            json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    before = contents(node)
    node.launch()
    assert node.wait_end() == 1
    assert says in node.log().splitlines()[-1]
    assert contents(node) == before
    if told and not snapshot:
        os.unlink(node.in_data("raft", "peers.json"))
        node.launch()
        assert node.wait_end() == 1
        assert "entries from 1 on are lost" in node.log()


def found(node, name="db.sqlite-found"):
    """The rows in the file that was put aside."""
    with sqlite3.connect(node.in_data(name)) as db:
        answer = [n for (n,) in db.execute("SELECT n FROM t ORDER BY n")]
    db.close()
    return answer


@pytest.mark.parametrize("after", [[], ["-on-disk"]])
@pytest.mark.parametrize("lost", ["a row", "all files"])
def test_a3_a_database_file_that_has_more_than_the_log_is_kept(node, after, lost):
    node.start("-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 10)
    assert node.post("/snapshot").status == 200
    fill(node, 11, 30)
    node.kill()
    if lost == "a row":
        damage_row(node, "row-0020")
    else:
        for path in glob.glob(node.in_data("wal", "*")):
            os.unlink(path)
    node.launch()
    assert node.wait_end() == 1
    with open(node.in_data("raft", "peers.json"), "w", encoding="ascii") as f:
        json.dump([{"id": node.id, "address": "127.0.0.1:%d" % node.raft}], f)
    node.start(*after)
    assert rows(node) == list(range(1, 20 if lost == "a row" else 11))
    assert "db.sqlite-found" in node.log()
    assert "has no vote" not in node.log()  # it leads
    assert found(node) == list(range(1, 31))


@pytest.mark.parametrize("after", [[], ["-on-disk"]])
def test_a3_a_database_file_is_kept_when_all_else_is_gone(node, after):
    node.start("-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 10)
    node.kill()
    shutil.rmtree(node.in_data("wal"))
    os.remove(node.in_data("applied"))
    node.start(*after)
    assert found(node) == list(range(1, 11))


@pytest.mark.parametrize("how", [shutil.copyfile, os.replace], ids=["copied", "moved"])
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_database_put_in_place_of_the_nodes_own_is_kept(node, directory, how, end):
    node.start("-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 10)
    getattr(node, end)()
    backup = os.path.join(directory, "backup.db")
    with sqlite3.connect(backup) as db:
        db.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
        db.executemany("INSERT INTO t VALUES(?, 'old')", [(n,) for n in range(50, 60)])
    db.close()
    how(backup, node.in_data("db.sqlite"))
    node.start()
    assert rows(node) == list(range(1, 11))
    assert "renamed to %s" % node.in_data("db.sqlite-found") in node.log()
    assert found(node) == list(range(50, 60))
    node.kill()
    node.start()
    assert not os.path.exists(node.in_data("db.sqlite-found-2"))


def test_a_node_that_is_killed_again_and_again_takes_its_file_for_its_own(node, directory):
    path = os.path.join(directory, "other.db")
    node.start("-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)
    for n in range(1, 5):
        assert node.post("/snapshot").status in (200, 204)
        with contextlib.closing(sqlite3.connect(path)) as db:
            db.execute("DROP TABLE IF EXISTS t%d" % (n - 1))
            db.execute("CREATE TABLE t%d(x)" % n)
            db.executemany("INSERT INTO t%d VALUES(?)" % n, [("%d-%d" % (n, i) * 100,) for i in range(1000)])
            db.commit()
        with open(path, "rb") as f:
            assert node.post("/db/load", f.read()).status == 200
        node.kill()
        node.start()
        assert node.one("SELECT count(*) FROM t%d" % n) == 1000
    assert glob.glob(node.in_data("db.sqlite-found*")) == []


# --- one of three -----------------------------------------------------------------------------------

@pytest.mark.soak
@pytest.mark.exhaustive("leader-60")
@pytest.mark.parametrize("who,row", [("leader", 60), ("follower", 1), ("follower", 60)])
def test_a3_what_one_member_has_lost_it_gets_from_the_others(cluster, who, row):
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    cluster[1].execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(cluster[1], 1, 60)
    cluster.wait_same("SELECT * FROM t")
    victim = cluster.leader() if who == "leader" else cluster.follower()
    victim.kill()
    damage_row(victim, "row-%04d" % row)
    others = [n for n in cluster.nodes if n is not victim]
    fill(cluster.leader(), 61, 65)
    victim.start()
    victim.wait_log("waits for a member that has them")
    assert len(cluster.wait_same("SELECT * FROM t")) == 65
    # It counts again: without it there would be no majority.
    cluster.wait_voters(3)
    others[0].kill()
    fill(cluster.leader(), 66, 70)
    others[0].start()
    assert len(cluster.wait_same("SELECT * FROM t")) == 70


def test_a3_a_member_on_disk_that_has_lost_its_log_heals(cluster):
    """Its database is there, and does not make it a stranger's directory."""
    cluster.start(3, "-on-disk", *SNAPSHOTS_ONLY_WHEN_ASKED)
    cluster[1].execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(cluster[1], 1, 5)
    cluster.wait_same("SELECT * FROM t")
    victim = cluster.follower()
    assert victim.post("/snapshot").status == 200
    victim.kill()
    shutil.rmtree(victim.in_data("wal"))
    victim.start()
    victim.wait_log("the files of the log are missing")
    fill(cluster.leader(), 6, 7)
    assert len(cluster.wait_same("SELECT * FROM t")) == 7


@pytest.mark.parametrize("how", ["spoiled", "zeroed", "cut"])
def test_a3_a_member_that_has_lost_the_end_of_its_log_deposes_nobody(cluster, how):
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    leader, victim = cluster.leader(), cluster.follower()
    leader.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(leader, 1, 5)
    cluster.wait_same("SELECT * FROM t")
    term = leader.get("/status?key=store.raft").json["term"]
    victim.kill()
    lose_end(victim, how)
    victim.start()
    victim.wait_log("waits for a member that has them")
    fill(leader, 6, 7)
    assert len(cluster.wait_same("SELECT * FROM t")) == 7
    # A busy machine may have an election, but no leap over a thousand terms.
    assert leader.get("/status?key=store.raft").json["term"] < term + 1000


def test_a3_a_member_that_has_lost_its_log_deposes_nobody(cluster):
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    leader, victim = cluster.leader(), cluster.follower()
    leader.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(leader, 1, 5)
    cluster.wait_same("SELECT * FROM t")
    assert victim.post("/snapshot").status == 200
    term = leader.get("/status?key=store.raft").json["term"]
    victim.kill()
    shutil.rmtree(victim.in_data("wal"))
    victim.start()
    fill(leader, 6, 7)
    assert len(cluster.wait_same("SELECT * FROM t")) == 7
    cluster.wait_voters(3)
    # A busy machine may have an election, but no leap over a thousand terms.
    assert leader.get("/status?key=store.raft").json["term"] < term + 1000
    # It counts again.
    next(n for n in cluster.nodes if n not in (leader, victim)).kill()
    fill(leader, 8, 9)


@pytest.mark.parametrize("row", [10, 20])
def test_a3_a_cluster_of_two_heals_too(cluster, row):
    cluster.start(2, *SNAPSHOTS_ONLY_WHEN_ASKED)
    cluster[1].execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(cluster[1], 1, 20)
    cluster.wait_same("SELECT * FROM t")
    victim = cluster.leader()
    victim.kill()
    damage_row(victim, "row-%04d" % row)
    victim.start()
    assert len(cluster.wait_same("SELECT * FROM t")) == 20
    fill(cluster.leader(), 21, 22)


@pytest.mark.soak
def test_a3_what_the_leaders_log_cannot_give_is_sent_as_a_snapshot(cluster):
    """The entries that the follower lacks are no longer in the leader's memory, and damaged on its disk."""
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    leader, late = cluster.leader(), cluster.follower()
    leader.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    cluster.wait_same("SELECT * FROM t")
    late.kill()
    fill(leader, 1, 5)
    noise = random.Random(1)
    for n in range(6, 36):  # more than it keeps in memory
        leader.execute(["INSERT INTO t VALUES (?, ?)", n, "%x" % noise.getrandbits(4 * 700000)])
    path = damage_row(leader, "row-0003")
    late.start()
    assert len(cluster.wait_same("SELECT n FROM t")) == 35
    said = [line for line in leader.log().splitlines() if path in line]
    assert len(said) == 1 and "gets a snapshot" in said[0], said
    leader.restart()
    wait_until(lambda: len(cluster.wait_same("SELECT n FROM t")) == 35, "equal nodes")


# --- files that are removed while the node runs -------------------------------------------------------

GONE = "the files of the log are not there any more"


def test_a3_a_node_alone_acknowledges_nothing_while_its_log_is_away(node, mode):
    node.start(*mode)
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 5)
    os.rename(node.in_data("wal"), node.in_data("elsewhere"))
    node.wait_log(GONE)  # also if nobody writes
    answer = node.post("/db/execute", ["INSERT INTO t VALUES (6, 'lost')"])
    assert "files of the leader's log were removed" in answer.text, answer.text
    assert "files of the log were removed" in node.get("/readyz").text
    assert rows(node) == list(range(1, 6))
    assert node.get("/db/backup").status == 200
    os.rename(node.in_data("elsewhere"), node.in_data("wal"))
    node.wait_log("the files are back")
    fill(node, 6, 6)
    node.kill()
    node.start()
    assert rows(node) == list(range(1, 7))


@pytest.mark.parametrize("who", ["leader", "follower"])
def test_a3_the_others_go_on_without_a_node_whose_directory_was_removed(cluster, who):
    cluster.start(3)
    cluster[1].execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    victim = cluster.leader() if who == "leader" else cluster.follower()
    others = [n for n in cluster.nodes if n is not victim]
    fill(victim, 1, 5)
    shutil.rmtree(victim.data)
    victim.wait_log(GONE)
    wait_until(lambda: any(n.get("/status").json["store"]["raft"]["state"] == "Leader" for n in others), "another leader")
    fill(others[0], 6, 10)
    victim.kill()
    fill(others[0], 11, 15)
    assert rows(others[1]) == list(range(1, 16))
    victim.start("-join", "127.0.0.1:%d" % others[0].raft)  # with an empty directory
    assert len(cluster.wait_same("SELECT * FROM t")) == 15


def test_a3_a_node_whose_log_was_removed_saves_what_it_has(node):
    node.start(*SNAPSHOTS_ONLY_WHEN_ASKED).execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(node, 1, 30)
    lose_segments(node)
    wait_until(lambda: node.get("/status?key=store.raft.last_snapshot_index").json > 0, "a snapshot")
    node.kill()
    assert rows(recover_alone(node)) == list(range(1, 31))


@pytest.mark.parametrize("name, how, end", [
    ("snapshots/base*.sqlite", "remove", "kill"), ("snapshots/base*.sqlite", "cut", "kill"), ("snapshots/*.delta", "remove", "kill"),
    ("snapshots/manifest", "remove", "kill"), ("snapshots", "remove", "kill"), ("snapshots/base*.sqlite", "remove", "stop"),
    ("snapshots/manifest", "cut", "kill"), ("snapshots/manifest", "other", "kill"), ("wal/0*", "remove", "kill")])
def test_a3_what_is_removed_under_a_running_node_is_made_again(node, name, how, end):
    def snapshots():
        return node.get("/debug/vars").json["store"]["num_snapshots"]

    node.start().execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(500000))")
    for _ in range(2):
        node.execute("INSERT INTO t VALUES(1)")
        assert node.post("/snapshot?trailing_logs=1").status == 200
    while name.startswith("wal") and len(glob.glob(node.in_data(name))) < 3:
        node.execute(["INSERT INTO t SELECT 1 WHERE length(?) = 0", os.urandom(1000000).hex()])
    before = snapshots()
    path = min(glob.glob(node.in_data(name)))
    if how == "cut":
        os.truncate(path, 10)
    elif how == "other":
        with open(path, "r+b") as f:
            f.write(bytes(os.path.getsize(path)))
    else:
        shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)
    if end == "kill":
        node.wait_log("snapshot takes its place" if name.startswith("wal") else "a whole snapshot is taken")
        wait_until(lambda: snapshots() > before, "another snapshot")
    getattr(node, end)()
    node.start()
    assert node.one("SELECT count(*) FROM t") == 3


@pytest.mark.parametrize("how", ["emptied", "cut", "older", "older, and writes go on"])
def test_a3_and_so_is_the_newest_file_of_the_log(node, how):
    node.start().execute("CREATE TABLE t(a)")
    path, = glob.glob(node.in_data("wal/0*"))
    with open(path, "rb") as f:
        older = f.read()
    for _ in range(4):
        node.execute(["INSERT INTO t VALUES(?)", os.urandom(3000).hex()])
    with open(path, "r+b") as f:
        f.write(older) if how.startswith("older") else f.truncate(4096 if how == "cut" else 0)
    if how.endswith("go on"):
        node.execute("UPDATE t SET a = 1")
    node.wait_log("a snapshot takes its place")
    wait_until(lambda: not os.path.exists(path), "a log without that file")
    node.execute("INSERT INTO t VALUES(1)")
    node.kill()
    node.start()
    assert node.one("SELECT count(*) FROM t") == 5
