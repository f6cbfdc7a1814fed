"""The log changes to Zstandard only once v1.1.0 need not read it."""
import subprocess
from pathlib import Path

import pytest
from conftest import RQLITED, wait_until
from releases import FIFTH, released_binary
from test_old_build import CALM, add

TOTAL = "SELECT count(*), sum(length(v)) FROM t"
TEXT = "a large write " * 20000


def formats(node):
    return {int.from_bytes(path.read_bytes()[8:12], "little") for path in Path(node.data, "wal").glob("*.seg")}


def restart_as(node, program):
    node.kill()
    node.program = program
    node.start(*CALM)


@pytest.mark.soak
def test_a_node_can_be_rolled_back_until_all_are_upgraded(cluster):
    release = released_binary(FIFTH)
    old = add(cluster, release, *CALM)
    new = add(cluster, RQLITED, *CALM, via=old)
    add(cluster, RQLITED, *CALM, via=old)
    old.execute("CREATE TABLE t(v)", ["INSERT INTO t VALUES(?)", TEXT])
    assert cluster.wait_same(TOTAL) == [[1, len(TEXT)]]
    assert formats(new) == {1}
    for program in release, RQLITED:
        restart_as(new, program)
        assert cluster.wait_same(TOTAL) == [[1, len(TEXT)]]
    assert "is damaged" not in new.log()

    old.program = RQLITED
    old.restart(*CALM)
    wait_until(lambda: all(node.get("/status").json["store"]["rules"]["in_use"] >= 20 for node in cluster.nodes), "version 20")

    def writes_zstd():
        cluster.leader().execute(["REPLACE INTO t(rowid, v) VALUES(2, ?)", TEXT])
        return 2 in formats(new)

    wait_until(writes_zstd, "a segment of format 2")
    assert cluster.wait_same(TOTAL) == [[2, 2 * len(TEXT)]]
    new.kill()
    refused = subprocess.run([release, "-node-id", new.id, "-http-addr", f"127.0.0.1:{new.http}", "-raft-addr", f"127.0.0.1:{new.raft}", new.data],
                             capture_output=True, text=True, timeout=60, check=False)
    assert refused.returncode and "the log is of format 2" in refused.stderr
    new.start(*CALM)
    assert cluster.wait_same(TOTAL) == [[2, 2 * len(TEXT)]]
