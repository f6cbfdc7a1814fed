"""The vector SQL exists only from its state machine version on."""
import os

import pytest
import releases
from conftest import RQLITED
from test_old_build import CALM, SCHEMA, add, backup, check_equal, lead
from test_old_data import addresses  # noqa: F401 (fixture)
from test_released_data import unpack
from test_rolling_back import wait_upgraded

pytestmark = pytest.mark.exhaustive

TABLE = "CREATE TABLE doc(e F32_BLOB(1))"
VECTOR_SQL = ["CREATE INDEX doc_e ON doc(libsql_vector_idx(e))", "INSERT INTO doc VALUES(vector32('[1]'))",
              "INSERT INTO doc SELECT json_array(id + 1) FROM vector_top_k('doc_e', '[1]', 1)"]
MISSING = ["no such function: libsql_vector_idx", "no such function: vector32", "no such table: vector_top_k"]


def errors(node):
    return [result.get("error") for result in node.execute(*VECTOR_SQL, errors=True)]


def test_old_entries_still_fail_and_a_rollback_needs_only_to_drop_the_index(node, previous_release):
    node.program = previous_release
    node.start().execute(TABLE)
    assert errors(node) == MISSING
    node.program = RQLITED
    assert node.kill().start().query("SELECT * FROM doc") == []
    node.execute(*VECTOR_SQL)
    with_index = backup(node)

    assert node.post("/snapshot").status == 200
    node.stop().program = previous_release
    assert node.start().one("SELECT count(*) FROM doc") == 2
    assert "unknown function" in node.execute("DELETE FROM doc WHERE rowid = 1", errors=True)[0]["error"]
    for _ in range(2):
        node.execute("DROP INDEX doc_e", "DELETE FROM doc WHERE rowid = 1")
        assert node.query("SELECT e FROM doc") == [["[2]"]]
        answer = node.post("/db/load", with_index, headers={"Content-Type": "application/octet-stream"})
        assert answer.status == 200 and "error" not in answer.text, answer


@pytest.mark.soak
def test_a_mixed_cluster_stays_equal(cluster, previous_release):
    old = add(cluster, previous_release, *CALM)
    new = add(cluster, RQLITED, *CALM, via=old)
    add(cluster, RQLITED, *CALM, via=old)
    old.execute(*SCHEMA, TABLE)
    for leader in old, new:
        lead(cluster, leader)
        assert errors(new) == MISSING
        check_equal(cluster)
    old.stop().program = RQLITED
    old.start()
    wait_upgraded(cluster)
    assert errors(cluster.leader()) == [None] * 3
    check_equal(cluster)


@pytest.mark.soak
def test_the_content_check_passes_with_vector_sql_in_the_schema(addresses, cluster, directory):  # noqa: F811
    unpack(f"{releases.FIRST}-lagging-cluster", directory)
    cluster.nodes += [releases.place(cluster.make_node(i), directory) for i in "123"]
    releases.start_all(cluster)
    releases.wait_content_check(cluster)
    wait_upgraded(cluster)
    cluster.leader().write(TABLE, *VECTOR_SQL, "CREATE TABLE computed(a, e AS (vector(a)))", "INSERT INTO computed VALUES('[1]')")
    for node in cluster.nodes:
        assert node.post("/snapshot").status in (200, 204)
    for node in cluster.nodes:
        marker = node.stop().in_data("content-checked")
        if os.path.exists(marker):
            os.unlink(marker)
    releases.start_all(cluster)
    releases.wait_content_check(cluster)
    cluster.leader().write(*VECTOR_SQL[1:])
    assert cluster.wait_same("SELECT count(*) FROM vector_top_k('doc_e', '[1]', 9)") == [[4]]
    assert not any(node.has_rebuilt() for node in cluster.nodes)
