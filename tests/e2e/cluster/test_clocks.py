"""A6: no clock is believed alone.  One node's clock, even the leader's, neither moves the time of the database nor
makes answers be forgotten."""
import json
import os
import re
import time

import pytest

from conftest import wait_until
from test_history import Backup, Model
from wrong_clock import Clock

YEAR = 365 * 24 * 3600


@pytest.fixture(scope="session")
def library(clock_library):
    return clock_library


@pytest.fixture
def clocks(library, directory, cluster):
    """A cluster of three with a table, and the clocks of its nodes."""
    found = []
    for i in range(3):
        found.append(Clock(library, os.path.join(directory, "clock%d" % i)))
        node = cluster.make_node(str(i + 1))
        cluster.nodes.append(node)
        join = ["-join", "127.0.0.1:%d" % cluster[1].raft] if i else []
        node.start(*join, env=found[i].env())
    cluster.wait_voters(3)
    cluster.leader().execute("CREATE TABLE t(n INTEGER PRIMARY KEY, at DEFAULT (unixepoch('now')), what)")
    return found


def insert(node, key=None, errors=False):
    """Seconds by which the time of the new row differs from the truth."""
    headers = {"Idempotency-Key": key} if key else {}
    result = node.post("/db/execute", ["INSERT INTO t(what) VALUES('x') RETURNING at"], headers=headers).results[0]
    return abs(result["values"][0][0] - time.time())


def test_a6_a_leader_with_a_wrong_clock_writes_the_time_of_the_others(cluster, clocks):
    leader = cluster.leader()
    clock = clocks[cluster.nodes.index(leader)]
    insert(leader, key="k")
    for ahead in (40 * YEAR, -5 * 3600, 90):
        clock.ahead(ahead)
        assert insert(leader) < 30
        leader.wait_log("this node's clock is ")
        assert insert(leader, key="k") < 60  # the first answer, not a second row
    assert leader.one("SELECT count(*) FROM t") == 4
    clock.ahead(0)
    assert insert(leader) < 30
    leader.wait_log("this node's clock agrees with the others again")
    cluster.wait_same("SELECT * FROM t")


def test_a6_a_transaction_has_the_time_of_the_others_just_after_a_jump(cluster, clocks):
    leader = cluster.leader()
    for ahead in (10 * YEAR, 0, -7200, 0):
        clocks[cluster.nodes.index(leader)].ahead(ahead)
        assert abs(leader.post("/db/request?tx", ["SELECT unixepoch()"]).results[0]["values"][0][0] - time.time()) < 30


def test_a6_two_clocks_that_disagree_are_both_told_of(cluster, clocks, brisk):
    """The third voter is down, and has not been heard since the start."""
    cluster.kill()
    clocks[0].ahead(9 * YEAR)
    for node, clock in zip(cluster.nodes[:2], clocks):
        node.launch(env=clock.env())
    cluster[1].wait_log("ahead of that of node 2, and no third is known")
    cluster[2].wait_log("behind that of node 1, and no third is known")


def test_a6_time_comes_back_and_keys_outlive_the_jump(library, directory, node):
    """A single node has no other clock to ask; but what it wrote under a wrong one does no harm afterwards."""
    clock = Clock(library, os.path.join(directory, "clock"))
    node.start(env=clock.env())
    node.execute("CREATE TABLE t(n INTEGER PRIMARY KEY, at DEFAULT (unixepoch('now')), what)")
    insert(node, key="before")
    clock.ahead(40 * YEAR)
    assert insert(node, key="within") > 39 * YEAR
    clock.ahead(0)
    assert insert(node) < 30
    node.kill().start(env=clock.env())
    assert insert(node) < 30
    insert(node, key="before")
    insert(node, key="within")
    assert node.one("SELECT count(*) FROM t") == 4
    wait_until(lambda: node.post("/snapshot").status == 200, "a snapshot")
    node.kill().start(env=clock.env())
    insert(node, key="before")
    assert node.one("SELECT count(*) FROM t") == 4
    assert insert(node) < 30


@pytest.mark.parametrize("ahead", [3600, -7200])
def test_a6_a_clock_that_was_wrong_between_two_uploads_gives_no_other_moment(library, directory, node, ahead):
    backup, clock = Backup(directory), Clock(library, os.path.join(directory, "clock"))
    model = Model().begin(node.start(*backup.flags, env=clock.env()), backup)
    node.stop().flags = []
    node.start(env=clock.env())
    for seconds in (0, 0, ahead, 0, 0):
        clock.ahead(seconds)
        model.rows[len(model.rows)] = "x"
        model.execute(node, "INSERT INTO t(k, v) VALUES(%d, 'x')" % max(model.rows))
    node.restart(*backup.flags)
    backup.wait(model)
    refused = 0
    for m in model.moments[1:]:
        said, rows = backup.try_restore("-until", m.time)
        if rows is None:
            first, last = map(int, re.search(r"set back among .* it is (\d+) or (\d+)", said).groups())
            assert first <= m.index <= last
            rows, refused = backup.restore("-until", m.index), refused + 1
        assert rows == m.rows
    assert 0 < refused < 5


def test_a6_the_history_that_followed_one_under_a_fast_clock_is_restored(library, directory, make_node):
    backup, clock = Backup(directory), Clock(library, os.path.join(directory, "clock"))
    clock.ahead(YEAR)
    old = make_node().start(*backup.flags, env=clock.env())
    Model().begin(old, backup)
    old.stop()
    before, new = set(backup.links()), make_node().start("-auto-restore", backup.path, *backup.flags)
    model = Model({1: "x"})
    model.execute(new, "INSERT INTO t(k, v) VALUES(1, 'x')")
    wait_until(lambda: any(link.end >= model.moments[-1].index for link in set(backup.links()) - before), "an upload")
    assert backup.restore() == model.rows


def timestamped(directory):
    """The configuration, and where the backups go."""
    path, store = os.path.join(directory, "backup.json"), os.path.join(directory, "store")
    with open(path, "w", encoding="ascii") as f:
        json.dump({"type": "file", "interval": "50ms", "timestamp": True, "sub": {"dir": store, "name": "db"}}, f)
    return path, store


def write_and_back_up(node, sql):
    index = node.post("/db/execute?raft_index", [sql]).json["raft_index"]
    wait_until(lambda: int(node.get("/status").json["auto_backups"]["last_index"]) >= index, "a backup")


def test_a6_a_later_backup_is_the_newest_whatever_the_clock_was(library, directory, node, make_node):
    (config, _), clock = timestamped(directory), Clock(library, os.path.join(directory, "clock"))
    clock.ahead(YEAR)
    write_and_back_up(node.start("-auto-backup", config, env=clock.env()), "CREATE TABLE t(v)")
    node.stop()
    clock.ahead(0)
    write_and_back_up(node.start(env=clock.env()), "INSERT INTO t VALUES(1)")
    assert make_node("new").start("-auto-restore", config).one("SELECT count(*) FROM t") == 1
