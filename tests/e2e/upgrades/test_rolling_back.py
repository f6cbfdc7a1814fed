"""The rolling way back of docs/guides/upgrades.md keeps every row."""
import shutil

import pytest
from conftest import RQLITED, wait_until
from releases import FIFTH, SEVENTH, released_binary
from test_old_build import CALM, add

TOTAL = "SELECT count(*), sum(length(v)) FROM t"
TEXT = "a large write " * 20000


@pytest.mark.soak
@pytest.mark.parametrize("commit", [FIFTH, SEVENTH])
def test_emptied_nodes_return_to_a_release_that_cannot_read_their_log(cluster, commit):
    release = released_binary(commit)
    first = add(cluster, RQLITED, *CALM)
    for _ in range(2):
        add(cluster, RQLITED, *CALM, via=first)
    wait_until(lambda: all(node.get("/status").json["store"]["rules"]["in_use"] >= 21 for node in cluster.nodes), "version 21")
    first.write("CREATE TABLE t(v)", ["INSERT INTO t VALUES(?)", TEXT])
    for rows, node in enumerate(cluster.nodes, 2):
        node.stop()
        shutil.rmtree(node.data)
        node.program = release
        node.start(*CALM, "-join", ",".join(f"127.0.0.1:{other.raft}" for other in cluster.nodes if other is not node))
        wait_until(lambda node=node: node.get("/readyz?sync").status == 200, "the emptied node to catch up")
        node.write(["REPLACE INTO t(rowid, v) VALUES(?, ?)", rows, TEXT])
        assert cluster.wait_same(TOTAL) == [[rows, rows * len(TEXT)]]
