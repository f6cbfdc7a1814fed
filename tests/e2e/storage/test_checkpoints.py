"""Checkpoints of a full WAL with -on-disk."""
import resource

import pytest
from conftest import wait_until

SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "


@pytest.mark.soak
def test_a_read_after_a_huge_write_is_not_aborted_for_its_checkpoint(node):
    # A file size limit at startup scales the WAL's thresholds down, here from gigabytes to 32 MiB.
    node.start(command=["prlimit", f"--fsize={16 << 20}:", *node.command("-on-disk", "-changes-max-size=0", "-raft-snap-int=1h")])
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, resource.getrlimit(resource.RLIMIT_FSIZE))
    node.execute("CREATE TABLE t(b)")
    fill = SERIES % 15000 + "INSERT INTO t SELECT zeroblob(4000) FROM n"
    wait_until(lambda: "rows_affected" in node.post("/db/execute", [fill]).text, "a write under the raised limit")
    endless = SERIES % -1 + "SELECT count(*) FROM n CROSS JOIN t"
    assert node.post("/db/query?db_timeout=2s", [endless]).results == [{"error": "query timeout"}]
