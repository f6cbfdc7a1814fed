"""A disk that is cut off and comes back while the machine stays up: what had not been synced is gone."""
import os
import sqlite3
import subprocess

import pytest

from conftest import SANITIZED
from test_entries_that_end_nodes import boom  # noqa: F401 (fixture)
from test_healing import last_index, snapshot
from volumes import volume  # noqa: F401 (fixture)


@pytest.mark.skipif(SANITIZED, reason="a sanitizer reports the crash")
def test_a1_what_was_acknowledged_is_never_left_out(node, boom, volume):  # noqa: F811
    node.start(*boom.flags)
    node.execute("CREATE TABLE t(x)")
    index = last_index(node) + 1
    node.execute("INSERT INTO t VALUES(boom('fault'))")
    volume.cut_off_and_attach()
    boom.arm()
    for _ in range(3):  # it crashes twice; then it says so and ends, as it has nobody to wait for
        status = node.launch().wait_end()
    assert status == 1 and "could not apply entry %d: it has crashed this process twice" % index in node.log()
    os.unlink(boom.armed)
    os.unlink(node.in_data("applied"))  # have it tried anew
    node.start()
    assert node.query("SELECT x FROM t") == [["fault"]]


@pytest.mark.exhaustive
def test_a_file_that_may_have_lost_rows_is_repaired(node, volume):  # noqa: F811
    node.start("-on-disk")
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, n INTEGER, filler BLOB)",
                 "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i < 20000)"
                 " INSERT INTO t SELECT i, 0, zeroblob(1500) FROM c")
    snapshot(node)
    subprocess.run(["sync", "-f", node.data], check=True)
    for row in range(77, 20000, 4000):
        node.execute(["UPDATE t SET n = 1 WHERE id = ?", row])
    snapshot(node)
    volume.cut_off_and_attach()
    node.start()
    assert "pages from the snapshot" in node.log()
    db = sqlite3.connect("file:%s?mode=ro" % node.in_data("db.sqlite"), uri=True)
    assert db.execute("SELECT sum(n) FROM t").fetchall() == [(5,)]
    db.close()
