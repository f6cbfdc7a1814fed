"""Rule A3: voters whose logs are damaged in different places need no operator; if an entry is nowhere, they say which."""
import contextlib
import os
import re

import pytest

from conftest import wait_until
from test_damage_stays_where_it_is import SNAPSHOTS_ONLY_WHEN_ASKED, fill, place_of, segments

QUICK = [x for t in ("heartbeat", "election", "leader-lease") for x in ("-raft-%s-timeout" % t, "200ms")]


def spoil(node, row, how="bytes"):
    """Eight bytes of the entry that wrote that row, or the whole block."""
    path = segments(node)[0]
    at = place_of(path, "row-%04d" % row)
    with open(path, "r+b") as f:
        f.seek(at if how == "bytes" else at // 4096 * 4096)
        f.write(b"\xff" * 8 if how == "bytes" else bytes(4096))


def begin(cluster, rows):
    cluster.start(3, *SNAPSHOTS_ONLY_WHEN_ASKED)
    cluster.leader().execute("CREATE TABLE t(n INTEGER PRIMARY KEY, x)")
    fill(cluster.leader(), 1, rows)
    cluster.wait_same("SELECT * FROM t")


def launch(*nodes):
    for node in nodes:
        node.launch(*SNAPSHOTS_ONLY_WHEN_ASKED, *QUICK)


def patient(test):
    """Nodes start anew meanwhile."""
    def attempt():
        with contextlib.suppress(ConnectionError):
            return test()
    return attempt


def all_have(cluster, rows):
    for node in cluster.nodes:
        wait_until(patient(lambda: node.wait_rows("SELECT count(*) FROM t", [[rows]]) or True), "all rows")
    assert any("the log is whole again" in node.log() for node in cluster.nodes)


def test_a3_every_log_is_damaged_at_another_entry(cluster):
    begin(cluster, 40)
    cluster.kill()
    for node, row in zip(cluster.nodes, (10, 20, 30)):
        spoil(node, row)
    launch(*cluster.nodes)
    all_have(cluster, 40)


@pytest.mark.exhaustive
def test_a3_every_log_has_lost_another_block_and_shows_no_old_data_meanwhile(cluster):
    begin(cluster, 5)
    assert [node.post("/snapshot").status for node in cluster.nodes] == [200] * 3
    for n in range(6, 41):  # a block holds a few
        cluster.leader().execute("INSERT INTO t VALUES (%d, 'row-%04d%s')" % (n, n, "x" * 900))
    cluster.wait_same("SELECT count(*) FROM t")
    cluster.kill()
    for node, row in zip(cluster.nodes, (12, 25, 40)):
        spoil(node, row, "block")
    launch(cluster[1])
    cluster[1].wait_log("what is lost has to come from other members")
    assert "a snapshot is taken, so that" not in cluster[1].log()
    ask = lambda: cluster[1].post("/db/query?level=none", ["SELECT count(*) FROM t"])
    wait_until(patient(lambda: ask().status == 503 and "has lost entries" in ask().text), "a refusal")
    cluster[1].kill()  # the old entries outlast a start
    launch(*cluster.nodes)
    all_have(cluster, 40)


def two_have_more(cluster, *rows):
    begin(cluster, 10)
    late = cluster.follower().kill()
    fill(cluster.leader(), 11, 29)
    cluster.leader().execute(["INSERT INTO t VALUES(30, ?)", os.urandom(50000).hex()])  # deflated; no brief answer
    others = [node.kill() for node in cluster.nodes if node is not late]
    for node, row in zip(others, rows):
        spoil(node, row)
    launch(*cluster.nodes)
    return others


@pytest.mark.exhaustive
def test_a3_the_only_whole_log_is_behind(cluster):
    two_have_more(cluster, 20, 25)
    all_have(cluster, 30)


@pytest.mark.soak
def test_a3_an_entry_that_nobody_has_is_named_and_the_advice_leaves_nobody_out(cluster):
    node, _ = two_have_more(cluster, 25, 25)
    node.wait_readyz("No reachable voter has entry")
    lost = re.search(r"entries from (\d+) on are lost", node.log()).group(1)
    node.wait_log("No reachable voter has entry %s." % lost)
    node.wait_readyz("every node that still has a data directory, corrupt or not")
    assert "pieced together" not in node.log()
