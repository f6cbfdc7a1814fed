"""A transaction loads and logs only the pages of the TEMP database that it uses."""
import random
import sqlite3
from pathlib import Path

import pytest
from json_connection import Connection

FILL = ("CREATE TEMP TABLE s AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
        "SELECT i, format('%%060d', i) v FROM n")


@pytest.fixture
def db(node):
    connection = Connection(node.start("-raft-snap", "100000"))
    connection.run("CREATE TABLE u(v); CREATE TABLE wanted(i)")
    return connection


def test_a_write_logs_only_the_temp_pages_that_it_read(db):
    db.run(FILL % 50000)
    for i in range(1, 50000, 5000):
        db.run(["INSERT INTO u SELECT v FROM s WHERE rowid = ?", i])
    db.node.kill()
    log = b"".join(path.read_bytes() for path in Path(db.node.in_data("wal")).iterdir())
    assert b"%060d" % 5001 in log and b"%060d" % 7500 not in log
    assert db.node.start().query("SELECT v FROM u") == [[f"{i:060}"] for i in range(1, 50000, 5000)]


def test_an_optimistic_commit_may_need_other_temp_pages(db):
    db.run(FILL % 5000, "INSERT INTO wanted VALUES(1)")
    copy = "INSERT INTO u SELECT v FROM s WHERE rowid = (SELECT i FROM wanted)"
    db.run("BEGIN CONCURRENT", copy)
    db.node.execute("UPDATE wanted SET i = 4000")
    db.run("COMMIT")
    db.node.kill()
    assert db.node.start().query("SELECT v FROM u") == [[f"{4000:060}"]]


@pytest.mark.soak
@pytest.mark.parametrize("seed", [1])
def test_temp_pages_survive_changes_spills_and_rollbacks(db, seed):
    rnd = random.Random(seed)
    plain = sqlite3.connect(":memory:", isolation_level=None)
    plain.execute("CREATE TABLE u(v)")
    forms = ["DELETE FROM s WHERE rowid BETWEEN {0} AND {0} + 900", "UPDATE s SET v = v || zeroblob(9000) WHERE rowid = {0}",
             "INSERT INTO s SELECT i, v FROM s WHERE rowid BETWEEN {0} AND {0} + 900", "UPDATE s SET i = i + 1 WHERE rowid > {0}",
             "INSERT INTO u SELECT i FROM s WHERE rowid = {0}", "INSERT INTO u SELECT max(i) FROM s WHERE rowid < {0}",
             "SAVEPOINT p", "ROLLBACK TO p"]

    def run(sql):
        assert db.run(sql) == [list(row) for row in plain.execute(sql)], sql
    run(FILL % 40000)
    for _ in range(25):
        run("SAVEPOINT p")
        for _ in range(rnd.randint(1, 4)):
            run(rnd.choice(forms).format(rnd.randint(1, 40000)))
        run("COMMIT" if rnd.random() < 0.8 else "ROLLBACK")
    run("SELECT count(*), sum(i), sum(length(CAST(v AS BLOB))) FROM s")
    run("PRAGMA temp.integrity_check")
    db.node.kill()
    assert db.node.start().query("SELECT * FROM u") == [list(row) for row in plain.execute("SELECT * FROM u")]
