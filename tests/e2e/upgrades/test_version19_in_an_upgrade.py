"""Writes that state machine version 19 applies differently, during a rolling upgrade."""
import pytest
from conftest import RQLITED, wait_until
from json_connection import Connection
from releases import FOURTH, released_binary
from test_cancel_writes import ROWS, TABLE, errors, insert
from test_connections_in_an_upgrade import start
from test_old_build import CALM, lead
from test_temp_pages import FILL


@pytest.mark.soak
@pytest.mark.parametrize("leader", ["old", "new"])
def test_timeouts_and_temp_reads_have_one_effect_on_both_versions(cluster, leader):
    def write():
        db = Connection(new)
        db.run(FILL % 5000, "INSERT INTO t(v) SELECT i FROM s WHERE rowid = 4000")
        return errors(new.post("/db/execute?db_timeout=20ms", [insert("fast", 100000)]))

    old, new = start(cluster, released_binary(FOURTH), leader)
    new.write(TABLE)
    assert write() == ["execute timeout"]
    assert cluster.wait_same(ROWS) == [[1, 4000]]
    old.kill()
    old.program = RQLITED
    old.start(*CALM)
    lead(cluster, new)
    wait_until(lambda: new.get("/status").json["store"]["rules"]["in_use"] >= 19, "version 19")
    assert write() == [None]
    assert [v for _, v in cluster.wait_same(ROWS)] == [4000, 4000] + ["fast"] * 3
