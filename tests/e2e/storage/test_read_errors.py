"""A read that fails on this node's disk is never a statement's result, because other nodes and a replay apply the write."""
import pytest
from large_data import NUMBERS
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
