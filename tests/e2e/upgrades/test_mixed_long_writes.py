"""Releases choose differently which writes share a SQLite transaction. The data must not show it."""
import pytest

from test_old_build import NEW, add

SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
LONG = SERIES % 1_200_000  # over 20 million steps
SPARSE = "FROM n WHERE i % 1000 = 0"
WRITES = [
    ("", LONG + f"INSERT INTO t SELECT i, random() {SPARSE}", None),
    ("", "UPDATE t SET v = v / 2 + changes() WHERE id < 9000", None),
    ("", LONG + f"INSERT INTO t SELECT iif(i < 1200000, i + 1, i), random() {SPARSE}", "UNIQUE"),
    ("", SERIES % 2000 + "INSERT OR FAIL INTO t SELECT i, random() FROM n", "UNIQUE"),
    ("?transaction", SERIES % 2000 + "INSERT OR FAIL INTO t SELECT i + 1000, random() FROM n", "UNIQUE"),
    ("?db_timeout=100ms", SERIES % -1 + f"INSERT INTO t SELECT -i, random() {SPARSE}", "timeout"),
    ("", "INSERT INTO t(v) VALUES(last_insert_rowid())", None),
]


@pytest.mark.exhaustive
@pytest.mark.soak("old_leads")
@pytest.mark.parametrize("old_leads", [True, False], ids=["old_leads", "new_leads"])
def test_long_failing_and_timed_out_writes_leave_equal_data(previous_release, cluster, old_leads):
    leader = add(cluster, previous_release) if old_leads else add(cluster, NEW, "-keep-sqlite")
    add(cluster, NEW if old_leads else previous_release, "-on-disk", via=leader)
    leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
    for options, sql, error in WRITES:
        response = leader.post("/db/execute" + options, [sql])
        assert response.status == 200
        assert error in response.text if error else "error" not in response.text
        cluster.wait_same("SELECT * FROM t")
    assert leader.query("SELECT count(*) FROM t") == [[1200 + 999 + 1]]
    assert not any("has other data" in node.log() for node in cluster.nodes)
