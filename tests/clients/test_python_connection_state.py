"""State that SQLite keeps in a connection, through the Python client."""
from contextlib import closing

import pytest
import rqlited
from driver_fixtures import hosts


@pytest.fixture
def db(node):
    node.start().execute("CREATE TABLE t(id INTEGER PRIMARY KEY)", "CREATE TABLE child(t REFERENCES t ON DELETE CASCADE)",
                         "INSERT INTO t VALUES(1)", "INSERT INTO child VALUES(1)")
    with closing(rqlited.connect(hosts(node))) as db:
        yield db


def test_a_temp_table_lasts_until_commit(db, node):
    for begin in "", "BEGIN":
        for sql in ("CREATE TEMP TABLE k(a)", "CREATE INDEX i ON k(a)", "SELECT * FROM k", begin, "INSERT INTO k VALUES(NULL)",
                    "INSERT INTO t SELECT a FROM k"):
            db.execute(sql)
        db.commit()
    db.execute("CREATE TEMP TABLE k AS SELECT * FROM t")
    db.execute("CREATE TABLE autocommitted AS SELECT * FROM k")
    assert node.query("SELECT * FROM autocommitted") == [[1], [2], [3]]


def test_a_temp_table_that_shadows_a_real_one_raises_when_it_ends(db, node):
    db.execute("CREATE TEMP TABLE t(a)")
    db.execute("DELETE FROM t")
    with pytest.raises(rqlited.OperationalError, match="shadows"):
        db.commit()
    db.isolation_level = None
    with pytest.raises(rqlited.OperationalError, match="shadows"):
        db.execute("CREATE TEMP TABLE t(a)")
    assert node.query("SELECT * FROM t") == [[1]]


@pytest.mark.parametrize("level", ["", None])
def test_last_insert_rowid_belongs_to_the_connection(db, node, level):
    db.isolation_level = level
    db.execute("INSERT INTO t VALUES(5)")
    db.commit()
    node.execute("INSERT INTO t VALUES(9)")
    cursor = db.execute("SELECT last_insert_rowid()")
    assert (cursor.description[0][0], cursor.fetchall()) == ("last_insert_rowid()", [(5,)])
    db.execute("INSERT INTO child VALUES(last_insert_rowid())")
    assert db.execute("SELECT max(t), last_insert_rowid() FROM child").fetchall() == [(5, 2)]


@pytest.mark.parametrize("first, script", [("WITH x AS (SELECT 2) INSERT INTO t SELECT * FROM x", ""), ("", "INSERT INTO t VALUES(2);")])
def test_an_implicit_transaction_does_not_disable_foreign_keys_off(db, node, first, script):
    with closing(rqlited.connect(hosts(node), autocommit=False, foreign_keys=True)) as migration:
        migration.execute(first)
        migration.executescript(script + "PRAGMA foreign_keys=OFF; DROP TABLE t")
        migration.commit()
    assert db.execute("SELECT * FROM child").fetchall() == [(1,)]


def test_an_upsert_that_updates_keeps_lastrowid(db):
    db.execute("INSERT INTO t VALUES(5)")
    db.commit()
    assert db.execute("INSERT INTO t VALUES(5) ON CONFLICT DO UPDATE SET rowid = 6").lastrowid == 5
    assert db.execute("INSERT INTO t VALUES(0)").lastrowid == 0


def test_busy_timeout_reads_back(db):
    for value in 2007, 0:
        db.execute(f"PRAGMA busy_timeout={value}")
        assert db.execute("PRAGMA busy_timeout").fetchall() == [(value,)]
