"""E7: entries have the newest state machine version that all voters support."""
import os
import re
from pathlib import Path

import pytest

import peer as p
from conftest import wait_until
from releases import NEWEST, OLDEST_PEER

MADE = "CREATE TABLE t(a)"
needs_two_versions = pytest.mark.skipif(OLDEST_PEER == NEWEST, reason="every peer that this build accepts has its state machine version")


def rules(node):
    return node.get("/status").json["store"]["rules"]


def is_newest(leader):
    return rules(leader)["in_use"] == rules(leader)["newest"]


def logged_version(node, sql):
    """The state machine version in the log entry with that SQL. It is field 18 of proto/command.proto, and field 19 follows it."""
    def find():
        log = b"".join(path.read_bytes() for path in sorted(Path(node.data, "wal").glob("*.seg")))
        return re.search(re.escape(sql.encode()) + rb".*?\x8d\x01.{4}\x90\x01(.)\x98\x01", log, re.S)
    return wait_until(find, "the entry in the log")[1][0]


def greet_as(gone, leader, version, software="v1"):
    """Responds to the leader's next dial as a node with that state machine version. Returns whether the leader then makes a call."""
    with open(gone.in_data("cluster-secret"), encoding="ascii") as f:
        key = bytes.fromhex(f.readline().split()[-1])
    with p.Thief(gone.raft) as thief:
        while True:
            with thief.take() as c:
                if c.answer.id != leader.id.encode() or c.answer.kind != p.RAFT:
                    continue
                body = p.hello(p.RAFT, c.answer.cluster, gone.id, "127.0.0.1:%d" % gone.raft, software,
                               p.node_part(c.answer, p.SECRET, rules=version))
                c.send(p.PREFACE + p.frame(p.HELLO, body) + p.frame(p.PROOF, p.prove(key, c.answer.body, body, dialer=False)))
                return c.until(p.CALL) is not None


@pytest.mark.exhaustive
@needs_two_versions
def test_e7_entries_follow_the_newest_rules_that_all_members_know(cluster):
    """An older version would come to other data with them, or stop."""
    cluster.start(3)
    leader, third = cluster.leader(), cluster.follower()
    leader.execute(MADE)
    wait_until(lambda: is_newest(leader), "the newest rules")
    third.kill()
    assert greet_as(third, leader, OLDEST_PEER)
    assert (rules(leader)["in_use"], rules(leader)["held_back_by"]) == (OLDEST_PEER, third.id)
    leader.execute("INSERT INTO t VALUES('lowered')")
    assert logged_version(leader, "'lowered'") == OLDEST_PEER
    third.start()  # upgraded
    wait_until(lambda: is_newest(leader), "the newest rules")
    assert all(n.alive() for n in cluster.nodes)


@needs_two_versions
def test_e7_a_read_only_node_lowers_no_rules(cluster):
    """Nor for a later leader, which has never met it."""
    cluster.start(1)
    first, reader = cluster[1], cluster.add("-raft-non-voter")
    first.execute(MADE)
    with open(first.in_data("cluster-secret"), encoding="ascii") as f:
        secret = f.read()
    reader.kill()
    with open(reader.in_data("cluster-secret"), "w", encoding="ascii") as f:
        f.write(secret)  # the shortest way to have it believed
    assert greet_as(reader, first, OLDEST_PEER)
    assert is_newest(first)
    first.wait_log("read-only node 2 is too old")
    assert rules(first)["too_old"] == "2"
    later = cluster.add()
    cluster.wait_voters(2)

    def handed_over():
        first.post("/leader?wait")
        return cluster.leader() is later
    wait_until(handed_over, "the other voter to lead")
    assert is_newest(later)


def test_e7_a_member_that_is_down_takes_no_rules_back(cluster):
    """What it knew is known after a restart of all others."""
    cluster.start(3)
    cluster.leader().execute(MADE)
    wait_until(lambda: all(is_newest(n) and os.path.exists(n.in_data("rules-known")) for n in cluster.nodes), "the notes")
    cluster.follower().kill()
    rest = cluster.alive()
    for n in rest:
        n.stop()
    for n in rest:
        n.launch()
    for n in rest:
        n.wait_ready()
    assert is_newest(cluster.leader())
