"""A read that fails on this node's disk is never a statement's result, because other nodes and a replay apply the write."""
import base64
import os

import pytest
from large_data import NUMBERS
from test_adoption_cluster import write_peers
from test_disk_faults import disk, library  # noqa: F401 (fixtures)

CHANGE = "UPDATE t SET n = 1"


@pytest.mark.exhaustive
@pytest.mark.parametrize("file, sql", [("db.sqlite", CHANGE), ("/scratch/sqlite-", f"BEGIN; {CHANGE}; SAVEPOINT a; UPDATE t SET n = 2; ROLLBACK TO a; COMMIT")],
                         ids=["database", "journal"])
def test_a_write_that_meets_a_read_error_is_not_reported_as_failed(node, disk, file, sql):  # noqa: F811
    node.start("-on-disk", "-disk-check-int", "0").execute("CREATE TABLE t(n, v)", f"INSERT INTO t SELECT 0, zeroblob(3000) FROM ({NUMBERS % 1500})")
    node.stop().start(env=disk.env()).execute("UPDATE t SET n = 0 WHERE rowid = 1")
    disk.fail("read", "EIO", file)
    try:
        response = node.post("/db/execute", [sql])
        assert "the write is in the log and will be applied" in response.text
    except ConnectionError:
        pass  # the node has exited
    disk.heal()
    assert node.kill().start().one("SELECT sum(n) FROM t") == 1500


@pytest.mark.exhaustive
@pytest.mark.soak("peers.json")
@pytest.mark.usefixtures("brisk")
@pytest.mark.parametrize("way", ["restart", "peers.json"])
def test_voters_return_after_a_passing_read_error_in_their_snapshot_manifests(cluster, disk, way):  # noqa: F811
    cluster.start(3)
    cluster.leader().execute("CREATE TABLE t(n)")
    for _ in range(8):  # more than a segment, so that the log can lose its beginning
        cluster.leader().execute(["INSERT INTO t VALUES(length(?))", base64.b64encode(os.urandom(3 << 20)).decode()])
    cluster.wait_same("SELECT count(*) FROM t")
    for node in cluster.nodes:
        assert node.post("/snapshot?trailing_logs=1").status == 200
    cluster.leader().execute("INSERT INTO t VALUES('after the snapshot')")
    cluster.wait_same("SELECT count(*) FROM t")
    cluster.kill()
    disk.fail("read", "EIO", "snapshots/manifest")
    for node in cluster.nodes:
        node.launch(env=disk.env()).wait_log("snapshots-damaged")
    cluster.kill()
    disk.heal()
    for node in cluster.nodes[:1] if way == "peers.json" else cluster.nodes:
        if way == "peers.json":
            write_peers(node, node)
        node.launch().wait_log("can be read again")
    assert cluster[1].wait_ready().one("SELECT count(*) FROM t") == 9
