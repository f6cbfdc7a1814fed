"""Series, regular expressions, percentiles and UUIDs [sql#added-functions]."""
import sqlite3
import statistics
import uuid

import pytest
from test_ordinary_sql import load, regexp  # noqa: F401 (a fixture)

COSTLY = "replace(hex(zeroblob(500000)), '0', 'a') REGEXP '(a?){5000}b'"


def test_they_give_sqlites_results_in_reads(node):
    node.start()
    assert node.query("SELECT value FROM generate_series(10, 1, -4)") == [[10], [6], [2]]
    assert node.query(r"SELECT 'a12' REGEXP '^a\d{2,}$', 'A' REGEXP 'a', regexpi('a', 'A'), NULL REGEXP 'a'") == [[1, 0, 1, None]]
    assert "'?' without operand" in node.post("/db/query", ["SELECT 'a' REGEXP '(?i)a'"]).results[0]["error"]
    assert node.query("SELECT median(value), percentile(value, 25), percentile_cont(value, 0.75), percentile_disc(value, 0.75) "
                      "FROM generate_series(1, 4)") == [[2.5, 1.75, 3.25, 3]]
    values = [i * 37 % 11 for i in range(1, 30)]
    assert node.query("SELECT median(value * 37 % 11) OVER (ROWS 4 PRECEDING) FROM generate_series(1, 29)") == [
        [statistics.median(values[max(0, i - 4):i + 1])] for i in range(29)]
    first, second, text = node.query("SELECT uuid(), uuid(), uuid_str(uuid_blob('{A0EEBC999C0B4EF8BB6D6BB9BD380A11}'))")[0]
    assert first != second and uuid.UUID(first).version == 4 and text == "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"


def test_a_repetition_may_lack_its_upper_bound(node):
    assert node.start().query("SELECT 'b' REGEXP '^a{0,}b', 'aaab' REGEXP '^a{0,}b', 'cb' REGEXP '^a{0,}b', 'ab' REGEXP '^a{2,}b'") == [[1, 1, 0, 0]]
    assert "n less than m" in node.post("/db/query", ["SELECT 'aa' REGEXP 'a{2,0}'"]).results[0]["error"]


def test_percentiles_work_in_views_and_triggers(node):
    node.start().execute("CREATE TABLE t(x)", "CREATE TABLE log(x)",
                         "CREATE VIEW v AS SELECT percentile(x, 100), percentile_cont(x, 0.5), percentile_disc(x, 0.5) FROM t",
                         "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log SELECT median(x) FROM t; END", "INSERT INTO t VALUES (1), (2)")
    assert node.query("SELECT * FROM v") == [[2, 1.5, 1]]
    assert node.query("SELECT * FROM log") == [[1], [1.5]]


def test_the_repetitions_of_a_pattern_count_as_steps(node):
    node.start("-db-max-write-time", "200ms").execute("CREATE TABLE t(x)")
    result, = node.execute("INSERT INTO t SELECT 'b' REGEXP replace(printf('%.5000c', 'x'), 'x', '(){12000}')", errors=True)
    assert "more steps than" in result["error"]


def test_writes_defaults_and_indexes_give_every_node_the_same_rows(cluster):
    leader = cluster.start(2).leader()
    leader.execute("CREATE TABLE t(id DEFAULT (uuid()), n CHECK (n REGEXP '^[0-9]+$'), b AS (hex(uuid_blob(id))) STORED)",
                   "CREATE INDEX odd ON t(n) WHERE n REGEXP '[13579]$'", "CREATE VIEW few AS SELECT value FROM generate_series(1, 50)",
                   "INSERT INTO t(n) SELECT value FROM few", "INSERT INTO t(n) SELECT CAST(median(n) AS INT) FROM t")
    assert "CHECK" in leader.execute("INSERT INTO t(n) VALUES('x')", errors=True)[0]["error"]
    rows = cluster.wait_same("SELECT * FROM t")
    assert len({row[0] for row in rows}) == 51
    assert leader.one("SELECT count(*) FROM t INDEXED BY odd WHERE n REGEXP '[13579]$'") == 26
    cluster.follower().kill().start().wait_rows("SELECT * FROM t", rows)
    assert load(leader, leader.get("/db/backup").body).status == 200
    assert cluster.wait_same("SELECT * FROM t") == rows


@pytest.mark.parametrize("sql", ["SELECT " + COSTLY, "SELECT count(*) FROM generate_series(1, 1e18)"], ids=["pattern", "series"])
@pytest.mark.parametrize("endpoint", ["query", "execute"])
def test_endless_work_ends_at_the_time_limit(node, endpoint, sql):
    node.start().execute("CREATE TABLE t(x)")
    result, = node.post(f"/db/{endpoint}?db_timeout=50ms", [sql if endpoint == "query" else "INSERT INTO t " + sql]).results
    assert "timeout" in result["error"]
    assert node.query("SELECT count(*), 'ab' REGEXP 'b' FROM t") == [[0, 1]]


def test_a_table_or_an_extension_of_that_name_wins(node, regexp):  # noqa: F811
    node.start("-extensions-path", regexp).execute("CREATE TABLE generate_series(value DEFAULT 7)", "INSERT INTO generate_series DEFAULT VALUES")
    assert node.query("SELECT * FROM generate_series") == [[7]]
    assert "n less than m" in node.post("/db/query", ["SELECT 'aa' REGEXP 'a{2,}'"]).results[0]["error"]


@pytest.mark.parametrize("schema", ["CREATE TABLE t(x CHECK (x REGEXP '(?i)^A'))", "CREATE TABLE t(x); CREATE INDEX i ON t(x) WHERE x REGEXP '(?i)^A'"],
                         ids=["check", "index"])
@pytest.mark.quick
def test_a_file_whose_schema_has_another_programs_patterns_still_loads(node, schema):
    db = sqlite3.connect(":memory:")
    db.create_function("regexp", 2, lambda *_: 1, deterministic=True)
    db.executescript(schema + "; INSERT INTO t VALUES('a')")
    response = load(node.start(), db.serialize())
    db.close()
    assert response.status == 200 and node.query("SELECT x FROM t") == [["a"]], response
