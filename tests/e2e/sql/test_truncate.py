"""DELETE without WHERE frees a table whole. Its results, events and rows equal those of a row-by-row DELETE."""
import pytest

from test_changes import told
from test_transactions import COUNT, Tx

SCHEMAS = [
    "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT, b UNIQUE, c REAL DEFAULT 1)",
    "CREATE TABLE t(b, c REAL DEFAULT 1, a, PRIMARY KEY(a DESC, b)) WITHOUT ROWID",
    "CREATE TABLE t(v AS (a * 2), a, s AS (a + 1) STORED, b); CREATE INDEX i ON t(v) WHERE a > 3",
    "CREATE TABLE t(a, b); CREATE TRIGGER d AFTER DELETE ON t BEGIN INSERT INTO log VALUES(old.a); END",
]
FILL = COUNT % 12 + "INSERT INTO t(a, b) SELECT i * 3, i || hex(zeroblob(i * 300)) FROM n"
SCRIPTS = [
    ["%s", "SELECT changes()", "%s", "INSERT INTO t(a, b) VALUES(1, 1)"],
    ["BEGIN", "%s", "ROLLBACK"],
    ["SAVEPOINT s", "%s", "ROLLBACK TO s", "DELETE FROM t WHERE a = 3", "RELEASE s"],
    ["ALTER TABLE t ADD z DEFAULT 7", "%s"],
    ["CREATE TRIGGER e BEFORE INSERT ON go BEGIN %s; END", "BEGIN", "INSERT INTO go VALUES(NULL)", "COMMIT"],
    ["CREATE TRIGGER e BEFORE INSERT ON go BEGIN %s; END", "INSERT INTO go VALUES(1), (2)"],
]


def reset(node, schema):
    node.execute("DROP TABLE IF EXISTS go; DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS log",
                 "CREATE TABLE log(a); INSERT INTO log VALUES(0); CREATE TABLE go(a NOT NULL)", schema, FILL)


def outcome(node, schema, statements):
    reset(node, schema)
    results = node.post("/db/request", statements).results
    reset(node, schema)
    events = [e for e in told(node, *statements, errors=True) if "sql" not in e]
    return results, events, node.query("SELECT * FROM t"), node.query("PRAGMA integrity_check")


@pytest.mark.parametrize("schema", SCHEMAS, ids=["rowid", "without-rowid", "generated", "trigger"])
def test_truncation_equals_deleting_each_row(node, schema):
    node.start()
    for script in SCRIPTS:
        whole, each = (outcome(node, schema, [s.replace("%s", delete) for s in script])
                       for delete in ("DELETE FROM t", "DELETE FROM t WHERE 1"))
        assert whole == each, script


def test_truncation_in_a_transaction_reaches_every_node(cluster):
    leader = cluster.start(3).leader()
    reset(leader, SCHEMAS[0])
    tx = Tx(leader)
    assert tx.run("BEGIN", "DELETE FROM t", "INSERT INTO t(b) VALUES(0)")[1]["rows_affected"] == 12
    assert leader.one("SELECT count(*) FROM t") == 12
    tx.commit()
    cluster.follower().kill().start()
    assert cluster.wait_same("SELECT a FROM t") == [[37]]
