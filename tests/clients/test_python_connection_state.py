"""State that SQLite keeps in a connection, through the Python client."""
import asyncio
import sqlite3
from contextlib import closing, suppress

import pytest
import rqlited
import rqlited.sqlalchemy
import sqlalchemy
from conftest import wait_until
from driver_fixtures import hosts
from sqlalchemy.ext.asyncio import create_async_engine


@pytest.fixture
def db(node):
    node.start().execute("CREATE TABLE t(id INTEGER PRIMARY KEY)", "CREATE TABLE child(t REFERENCES t ON DELETE CASCADE)",
                         "INSERT INTO t VALUES(1)", "INSERT INTO child VALUES(1)")
    with closing(rqlited.connect(hosts(node))) as db:
        yield db


def test_a_temp_table_can_be_created_in_each_transaction(db, node):
    for begin in "", "BEGIN":
        for sql in ("CREATE TEMP TABLE k(a)", "CREATE INDEX i ON k(a)", "SELECT * FROM k", begin, "INSERT INTO k VALUES(NULL)",
                    "INSERT INTO t SELECT a FROM k"):
            db.execute(sql)
        db.commit()
    db.execute("CREATE TEMP TABLE k AS SELECT * FROM t")
    db.execute("CREATE TABLE autocommitted AS SELECT * FROM k")
    assert node.query("SELECT * FROM autocommitted") == [[1], [2], [3]]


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


@pytest.fixture
def connect(node):
    node.start()
    return lambda **options: rqlited.connect(hosts(node), **options)


SCHEMA = """DROP TABLE IF EXISTS p; DROP TABLE IF EXISTS k; DROP TABLE IF EXISTS w;
    CREATE TABLE p(id INTEGER PRIMARY KEY, n UNIQUE); CREATE TABLE k(p, v); CREATE TABLE w(p, t, PRIMARY KEY(p, t)) WITHOUT ROWID"""
# Each follows this connection's insert of row 7 and another's of row 500. A list is a script.
PROGRAMS = [
    ("CREATE TEMP TABLE p AS SELECT * FROM main.p", "BEGIN", "DELETE FROM p", "ROLLBACK", "SELECT * FROM p", "DELETE FROM p"),
    ("CREATE TEMP TRIGGER g AFTER INSERT ON p BEGIN INSERT INTO k VALUES(new.id, 0); END", "BEGIN", "INSERT INTO p VALUES(1, 1)", "COMMIT",
     "INSERT INTO p VALUES(2, 2)"),
    ("CREATE TEMP VIEW v AS SELECT * FROM p", "SELECT count(*) FROM v"),
    ("CREATE TEMP TABLE keep AS SELECT id FROM p", "DROP TABLE p", "CREATE TABLE p(id)", "INSERT INTO p SELECT * FROM keep", "DROP TABLE keep"),
    ("INSERT INTO w VALUES(last_insert_rowid(), 'a')", "BEGIN", "INSERT INTO w VALUES(last_insert_rowid(), 'b')",
     "INSERT INTO w VALUES(last_insert_rowid(), 'c')", "COMMIT"),
    ("INSERT INTO p VALUES(7, 0) ON CONFLICT DO UPDATE SET n = 1", "INSERT OR IGNORE INTO p VALUES(7, 0)",
     "INSERT INTO k SELECT last_insert_rowid(), value FROM json_each('[1, 2]')"),
    ("INSERT INTO p VALUES(8, 8) RETURNING n", "INSERT INTO k VALUES(last_insert_rowid(), changes())"),
    ("UPDATE p SET n = 5 WHERE id = 7", "INSERT INTO k SELECT 1, 1 WHERE changes() = 1"),
    ("INSERT INTO k VALUES('{}', 1), ('x', 2)", ["INSERT INTO p VALUES(1, 1); SELECT json(p) FROM k; DELETE FROM k"]),
    (["BEGIN; INSERT INTO p VALUES(1, 1); INSERT INTO p VALUES(2, 1); COMMIT"], "ROLLBACK"),
    ("SAVEPOINT a", "DELETE FROM p", "SAVEPOINT b", "RELEASE b", "RELEASE c", "RELEASE a"),
    ("PRAGMA journal_mode=WAL", "PRAGMA busy_timeout=7", "PRAGMA busy_timeout"),
]


def outcomes(connect, program):
    with closing(connect(isolation_level=None)) as db, closing(connect(isolation_level=None)) as other:
        other.executescript(SCHEMA)
        db.execute("INSERT INTO p VALUES(7, 7)")
        other.execute("INSERT INTO p VALUES(500, 500)")
        for step in (*program, "SELECT last_insert_rowid(), changes(), total_changes()", *(f"SELECT * FROM main.{t}" for t in "pkw")):
            try:
                cursor = db.execute(step) if isinstance(step, str) else db.executescript(*step)
                yield step, list(map(tuple, cursor)), step[:6] == "INSERT" and cursor.lastrowid, db.in_transaction
            except sqlite3.Error as error:
                yield step, type(error), db.in_transaction


def test_counters_scripts_and_temp_objects_match_sqlite3(connect, tmp_path):
    for program in PROGRAMS:
        assert list(outcomes(connect, program)) == list(outcomes(lambda **options: sqlite3.connect(tmp_path / "db", **options), program))


def test_a_temp_table_shadows_a_real_one_after_a_rollback(db, node):
    db.execute("CREATE TEMP TABLE t AS SELECT * FROM main.t")
    assert not db.in_transaction
    for end in db.rollback, db.commit:
        assert db.execute("DELETE FROM t").rowcount == 1
        end()
    assert node.query("SELECT * FROM t") == [[1]]


@pytest.mark.parametrize("transaction_temp, counts", [(False, [1, 2]), (True, [1, 1])])
def test_transaction_temp_ends_temp_tables_at_commit(connect, transaction_temp, counts):
    db = connect(transaction_temp=transaction_temp)
    for count in counts:
        with db:
            db.execute("CREATE TEMP TABLE IF NOT EXISTS x(a)").execute("INSERT INTO x VALUES(1)")
            assert db.execute("SELECT count(*) FROM x").fetchone()[0] == count


@pytest.mark.soak
@pytest.mark.exhaustive("steps5")
@pytest.mark.parametrize("steps", [
    ("INSERT INTO t SELECT length(a) FROM big", "COMMIT"), ("BEGIN", "INSERT INTO t SELECT length(a) FROM big", "COMMIT"),
    ("SAVEPOINT a", "SAVEPOINT b", "ROLLBACK TO a", "INSERT INTO t SELECT length(a) FROM big", "RELEASE a"),
    ("CREATE TABLE copy AS SELECT length(a) FROM big",), ("DROP TABLE big",), ("VACUUM",)])
def test_transaction_temp_allows_a_temp_table_too_large_to_keep(db, node, steps):
    with rqlited.connect(hosts(node), transaction_temp=True) as brief:
        brief.execute("CREATE TEMP TABLE big AS SELECT zeroblob(20000000) AS a")
        assert brief.execute("SELECT count(*) FROM big").fetchall() == [(1,)]
        for sql in steps:
            brief.execute(sql)
        assert not brief.in_transaction
        brief.execute("INSERT INTO t VALUES(2)")
    assert node.one("SELECT count(*) FROM t") == 2 + (len(steps) > 1)


def test_counters_are_unknown_after_an_interrupted_write_but_not_a_read(connect, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    def execute_without_response(sql):
        with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
            patch.setattr("rqlited._transport.Transport.read", interrupt)
            db.execute(sql)

    db = connect(isolation_level=None)
    db.executescript("CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t VALUES(7)")
    execute_without_response("SELECT * FROM t")
    assert db.execute("SELECT last_insert_rowid()").fetchone()[0] == 7
    execute_without_response("INSERT INTO t VALUES(8)")
    for sql in "", "", "BEGIN":
        with pytest.raises(sqlite3.Error, match="is unknown"):
            db.execute(sql).execute("SELECT last_insert_rowid()")
    assert db.execute("INSERT INTO t VALUES(9)").execute("SELECT last_insert_rowid()").fetchone()[0] == 9


@pytest.mark.parametrize("asynchronous", [False, True])
def test_a_pool_replaces_a_connection_that_lost_its_temp_objects(db, node, asynchronous):
    def use(engine):
        with engine.begin() as connection:
            connection.exec_driver_sql("CREATE TEMP TABLE child(a)")
        node.restart()
        with engine.connect() as connection:
            for _ in range(2):
                with pytest.raises(sqlalchemy.exc.OperationalError, match="was lost"):
                    connection.exec_driver_sql("DELETE FROM child")
                connection.rollback()
        with engine.begin() as connection:
            connection.exec_driver_sql("INSERT INTO child VALUES(2)")
        engine.dispose()

    url = f"rqlited://{hosts(node)}"
    if asynchronous:
        asyncio.run(sqlalchemy.util.greenlet_spawn(use, create_async_engine(url).sync_engine))
    else:
        use(sqlalchemy.create_engine(url))
    assert node.query("SELECT * FROM child") == [[1], [2]]


@pytest.mark.parametrize("concurrent", [False, True])
def test_a_first_write_takes_the_lease_unless_concurrent(connect, node, concurrent):
    node.execute("CREATE TABLE t(a)")
    db, other = connect(concurrent=concurrent), connect()
    other.execute("PRAGMA busy_timeout=0")

    def locks():
        with db, other:
            db.executemany("INSERT INTO t VALUES(?)", [["x" * 200_000]] * 3)
            with suppress(rqlited.DatabaseLocked):
                other.execute("BEGIN IMMEDIATE")
            return not other.in_transaction

    # A holder loses the lease if this process is descheduled for half a second.
    assert not locks() if concurrent else wait_until(locks, "a held lease")


def test_an_unrelated_temp_table_stops_no_update_after_a_restart(db, node):
    db.isolation_level = None
    db.execute("CREATE TEMP TABLE ids(v)")
    db.execute("CREATE TEMP TABLE copy AS SELECT * FROM child WHERE t > ?", [0])
    node.restart()
    assert db.execute("UPDATE t SET id = id + 1").rowcount == 1
