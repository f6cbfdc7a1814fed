"""Transactions of several requests are serializable, and what their clients are told of COMMIT is true, while
leaders die, nodes are cut off and answers are lost.

ROUNDS=n repeats the faults (make soak); SEED=n repeats a run's choices.
"""
import contextlib
import random

import pytest

from chaos import ROUNDS, SEED, SNAPSHOTS, Cluster
from conftest import wait_until
from transactors import READ_COMMITTED, Work, send


@pytest.fixture
def make_cluster(directory):
    with contextlib.ExitStack() as stack:
        yield lambda *flags: stack.enter_context(contextlib.closing(Cluster(directory, flags))).start(3)


def kill_leader(cluster, leader):
    leader.kill()


def cut_off_leader(cluster, leader):
    cluster.network.isolate(leader.id)


def deafen_leader(cluster, leader):
    """What it proposes may be committed, and it never hears of that."""
    cluster.network.cut("*", leader.id)


def pause_leader(cluster, leader):
    leader.pause()


def cut_off_follower(cluster, leader):
    cluster.network.isolate(cluster.followers(leader)[0].id)


def break_connections(cluster, leader):
    cluster.network.reset()


def kill_all(cluster, leader):
    for node in cluster.nodes:
        node.kill()
    cluster.mend()


FAULTS = [kill_leader, cut_off_leader, deafen_leader, break_connections]
SLOW_FAULTS = [pause_leader, cut_off_follower, kill_all]
BEGINS = {"optimistic": [None], "leases": [None] * 2 + ["BEGIN IMMEDIATE"] * 3, "locks": ["BEGIN LOCKING"],
          "mixed": [None, "BEGIN IMMEDIATE", "BEGIN CONCURRENT"] + ["BEGIN LOCKING"] * 3,
          "levels": [None, "BEGIN IMMEDIATE", "BEGIN LOCKING"] + [READ_COMMITTED] * 3}


@pytest.mark.exhaustive
@pytest.mark.soak("*-disk", "leases-memory", "locks-memory", "mixed-memory", "levels-memory")
@pytest.mark.parametrize("flags", [[], pytest.param(["-on-disk"], marks=pytest.mark.soak)],
                         ids=["memory", "disk"])
@pytest.mark.parametrize("kinds", ["optimistic", "leases", *(pytest.param(kinds, marks=pytest.mark.soak) for kinds in ("locks", "mixed", "levels"))])
def test_lists_a_bank_and_doctors_under_faults(make_cluster, flags, kinds):
    # Those whose first answer was lost stay open, and must not take all places in a long run.
    cluster = make_cluster(*SNAPSHOTS, "-tx-idle-timeout", "20s", *flags)
    with contextlib.closing(Work(cluster, BEGINS[kinds])) as work:
        for fault in random.Random(SEED).choices(FAULTS + SLOW_FAULTS, k=ROUNDS) or FAULTS:
            work.wait_progress()
            fault(cluster, cluster.wait_leader())
            work.wait_progress()
            cluster.mend()
        wait_until(lambda: all(work.count(what) for what in ("conflict", "lost", "COMMIT again")), "all that may go wrong")
        wait_until(lambda: kinds == "optimistic" or work.count("died") and work.count("paused"), "silent holders")
        work.finish()


def insist(node, name, *statements):
    return wait_until(lambda: send(node, name, statements), "an answer to %s" % (statements,))


def test_of_two_doctors_who_leave_at_once_one_stays(make_cluster):
    """Write skew, which snapshot isolation allows: they write different rows."""
    cluster = make_cluster()
    a, b, c = cluster.nodes
    a.write("CREATE TABLE doctors(name, on_call)", "INSERT INTO doctors VALUES('alice', 1), ('bob', 1)")

    def both_leave():
        """None if an election has come between."""
        a.write("UPDATE doctors SET on_call = 1")
        opened = [insist(node, "new", "SELECT count(*) FROM doctors WHERE on_call",
                         "UPDATE doctors SET on_call = 0 WHERE name = '%s'" % name) for node, name in ((a, "alice"), (b, "bob"))]
        if any(status != 200 or answer["results"][0].get("values") != [[2]] for status, answer in opened):
            return None
        ends = [insist(c, answer["tx"], "COMMIT") for _, answer in opened]
        return None if (409, "lost") in ends else ends
    first, second = wait_until(both_leave, "two transactions under one leader")
    assert first[0] == 200 and second == (409, "conflict")
    assert insist(c, "new", "SELECT name FROM doctors WHERE on_call")[1]["results"][0]["values"] == [["bob"]]
