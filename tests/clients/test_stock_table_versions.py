"""RunRequest.changed_since: the server reports whether a query's tables have changed."""
import json
import shutil
from pathlib import Path

import pytest
from stock_stubs import Client, RunConnection, abrupt_end, failure, pb, with_old_node  # noqa: F401 (a fixture)

pytestmark = pytest.mark.usefixtures("abrupt_end")

UNCHECKED, UNCHANGED, CHANGED = pb.Description.UNCHECKED, pb.Description.UNCHANGED, pb.Description.MAY_HAVE_CHANGED
JOBS = "SELECT id FROM jobs WHERE done = ?"
SCHEMA = """
    CREATE TABLE jobs(id INTEGER PRIMARY KEY AUTOINCREMENT, done); CREATE INDEX by_state ON jobs(done);
    CREATE TABLE log(v); CREATE TABLE docs(body); CREATE TABLE pairs(k PRIMARY KEY, v) WITHOUT ROWID;
    CREATE VIEW open AS SELECT * FROM jobs; CREATE VIEW texts AS SELECT rowid, body FROM docs;
    CREATE TABLE inbox(v); CREATE TRIGGER queued AFTER INSERT ON inbox BEGIN INSERT INTO jobs(done) VALUES(0); END;
    CREATE VIRTUAL TABLE five USING fts5(body); CREATE VIRTUAL TABLE four USING fts4(body);
    CREATE VIRTUAL TABLE external5 USING fts5(body, content = 'texts'); CREATE VIRTUAL TABLE external4 USING fts4(content="docs");
    CREATE VIRTUAL TABLE boxes USING rtree(id, low, high); CREATE VIRTUAL TABLE words USING fts5vocab(five, row);
    INSERT INTO jobs(done) VALUES(0)
"""
QUERIES = {
    "jobs": JOBS,
    "view": "SELECT * FROM OPEN",
    "join": "SELECT 1 FROM json_each(?) JOIN pairs ON k = value",
    "five": "SELECT * FROM five WHERE five MATCH 'a'",
    "four": "SELECT * FROM four WHERE four MATCH 'a'",
    "external5": "SELECT * FROM external5",
    "external4": "SELECT * FROM external4",
    "boxes": "SELECT * FROM boxes",
    "catalog": "SELECT * FROM sqlite_master",
}
AFFECTS = {
    "INSERT INTO log VALUES(1)": set(),
    "UPDATE jobs SET done = 1 WHERE id = 99": set(),
    "UPDATE jobs SET done = 1": {"jobs", "view"},
    "INSERT INTO inbox VALUES(1)": {"jobs", "view"},
    "DELETE FROM jobs": {"jobs", "view"},
    "REPLACE INTO pairs VALUES(1, 2)": {"join"},
    "INSERT INTO five VALUES('a')": {"five"},
    "INSERT INTO five(five) VALUES('rebuild')": {"five"},
    "INSERT INTO four VALUES('a')": {"four"},
    "INSERT INTO docs VALUES('a')": {"external5", "external4"},
    "INSERT INTO external5(rowid, body) VALUES(1, 'a')": {"external5"},
    "INSERT INTO boxes VALUES(1, 2, 3)": {"boxes"},
    "PRAGMA user_version = 3": set(QUERIES),
    "ALTER TABLE log ADD w": set(QUERIES),
    "DROP TABLE pairs; CREATE TABLE pairs(k, v)": set(QUERIES),
    "VACUUM": set(QUERIES),
}


def connect(node):
    return RunConnection(node, connection_id="c", serial=1, heartbeat=True, replay=True)


def write(node, sql):
    """The log index of the last write."""
    db = RunConnection(node)
    assert db(sql).codes == [0]
    return db.info.write_index


def describe(db, sql, since):
    reply = db(sql, describe=True, changed_since=since)
    assert reply.codes == [0], reply.results
    return reply.messages[-1].description.tables


def check(node, since, *queries):
    db = connect(node)
    db("BEGIN IMMEDIATE")
    verdicts = [describe(db, sql, since) for sql in queries]
    db("ROLLBACK")
    return verdicts


def test_a_write_affects_exactly_the_queries_that_read_its_tables(node):
    since = write(node.start(), SCHEMA)
    for sql, affected in AFFECTS.items():
        index = write(node, sql)
        assert dict(zip(QUERIES, check(node, since, *QUERIES.values()), strict=True)) == {
            name: CHANGED if name in affected else UNCHANGED for name in QUERIES}, sql
        since = index


def test_writes_to_many_other_tables_leave_a_table_unchanged(node):
    names = [f"t{i}" for i in range(200)]
    since = write(node.start(), "BEGIN;" + "".join(f"CREATE TABLE {name}(v);" for name in ["jobs", *names]) + "COMMIT")
    assert check(node, since, "SELECT " + ", ".join(f"EXISTS(SELECT 1 FROM {name})" for name in names)) == [UNCHANGED]
    node.execute(*(f"INSERT INTO {name} VALUES(1)" for name in names))
    assert check(node, since, "SELECT * FROM jobs", "SELECT * FROM t199") == [UNCHANGED, CHANGED]


def test_own_writes_do_not_count_and_the_check_does_not_affect_the_commit(node):
    since, db = write(node.start(), SCHEMA), connect(node)
    db("BEGIN IMMEDIATE", "UPDATE jobs SET done = 1", "SELECT * FROM five")
    assert describe(db, JOBS, since) == describe(db, QUERIES["five"], since) == UNCHANGED
    assert db("SELECT * FROM missing", describe=True, changed_since=since).codes == [1]
    assert db("COMMIT").codes == [0]
    write(node, "INSERT INTO log VALUES(1)")
    assert check(node, since, JOBS) + check(node, db.info.write_index, JOBS) == [CHANGED, UNCHANGED]
    assert node.query("SELECT done FROM jobs") == [[1]]


def test_doubt_is_never_reported_as_unchanged(node):
    since, db = write(node.start(), SCHEMA), connect(node)
    untracked = "SELECT * FROM sqlite_sequence", "SELECT * FROM words", "SELECT * FROM pragma_page_count", "DELETE FROM jobs"
    assert check(node, since, *untracked) == [CHANGED] * len(untracked)
    assert check(node, since + 100, JOBS) == [CHANGED]
    assert describe(db, JOBS, since) == UNCHECKED
    write(node, "INSERT INTO log VALUES(1)")
    db("BEGIN IMMEDIATE", "ALTER TABLE log RENAME TO renamed")
    assert describe(db, "SELECT * FROM renamed", since) == CHANGED
    db("ROLLBACK")
    Client(node).load(Client(node).backup())
    assert check(node, since, JOBS) == [CHANGED]
    later = write(node, "INSERT INTO log VALUES(1)")
    assert check(node, since, JOBS) + check(node, later, JOBS) == [CHANGED, UNCHANGED]


def test_versions_survive_snapshots_restarts_and_leader_changes(cluster):
    first = cluster.start(2).leader()
    since = write(first, SCHEMA)
    write(first, "INSERT INTO log VALUES(1)")
    cluster.wait_same("SELECT * FROM log")
    second = cluster.follower()
    assert second.post("/snapshot").status == 200
    write(first, "INSERT INTO docs VALUES(1)")
    second.restart()
    queries, expected = (JOBS, "SELECT * FROM log", "SELECT * FROM docs"), [UNCHANGED, CHANGED, CHANGED]
    assert cluster.leader() is second or first.post("/leader?wait=true").status == 200
    assert check(second, since, *queries) == check(first, since, *queries) == expected


def test_an_index_from_before_a_recovery_proves_nothing(node, directory):
    write(node.start(), SCHEMA)
    shutil.copytree(node.kill().data, Path(directory, "old"))
    lost = write(node.start(), "DELETE FROM jobs")
    shutil.rmtree(node.kill().data)
    shutil.copytree(Path(directory, "old"), node.data)
    Path(node.in_data("raft", "peers.json")).write_text(json.dumps([{"id": node.id, "address": f"127.0.0.1:{node.raft}"}]))
    later = write(node.start(), "INSERT INTO log VALUES(1)")
    assert check(node, lost, JOBS) + check(node, later, JOBS) == [CHANGED, UNCHANGED]


def test_the_check_needs_the_permission_to_query(node, directory):
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "*", "perms": ["execute", "status", "ready"]}]))
    since, db = write(node.start("-auth", str(users)), "CREATE TABLE jobs(id, done)"), connect(node)
    db("BEGIN IMMEDIATE")
    assert failure(lambda: describe(db, JOBS, since)) == ("INVALID_ARGUMENT", "REJECTED")
