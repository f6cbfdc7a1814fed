"""Runs Alembic migrations and sqlite3 programs through rqlite_tx and in SQLite: with_migrations.py PORT"""
import concurrent.futures
import contextlib
import sqlite3
import sys

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

import rqlite_tx
import rqlite_tx.dialect

PORT = int(sys.argv[1])


def connect(**options):
    return rqlite_tx.connect(host="127.0.0.1", port=PORT, **options)


def migrate(url, keys):
    """Rebuild a parent table. Returns its columns, and the children before and after a cascading delete."""
    with sa.create_engine(url).connect() as c:
        for sql in ("PRAGMA foreign_keys=ON", "DROP TABLE IF EXISTS book", "DROP TABLE IF EXISTS author",
                    "CREATE TABLE author(id INTEGER PRIMARY KEY, name TEXT, old TEXT)",
                    "CREATE TABLE book(author INTEGER REFERENCES author(id) ON DELETE CASCADE)",
                    "INSERT INTO author(name) VALUES('a'), ('b')", "INSERT INTO book VALUES(1), (2)"):
            c.exec_driver_sql(sql)
        c.commit()
        context = MigrationContext.configure(c)
        context.get_current_revision()
        op = Operations(context)
        op.create_index("by_author", "book", ["author"])
        op.execute("PRAGMA foreign_keys=" + keys)
        with op.batch_alter_table("author") as batch:
            batch.alter_column("name", nullable=False)
            batch.drop_column("old")
        c.commit()
        seen = [c.exec_driver_sql(sql).all() for sql in ("PRAGMA table_info(author)", "SELECT * FROM book")]
        op.execute("PRAGMA foreign_keys=ON")
        op.execute("DELETE FROM author WHERE id = 1")
        seen.append(c.exec_driver_sql("SELECT * FROM book").all())
        c.commit()
        return seen


def program(db):
    script = """PRAGMA foreign_keys=ON; PRAGMA synchronous=NORMAL; PRAGMA user_version=4; PRAGMA user_version;
        SELECT typeof(sqlite_version()); CREATE TABLE p(id PRIMARY KEY); CREATE TABLE c(p REFERENCES p);
        PRAGMA defer_foreign_keys=ON; BEGIN IMMEDIATE; INSERT INTO c VALUES(1); INSERT INTO p VALUES(1); COMMIT;
        DELETE FROM c; PRAGMA foreign_keys=OFF; PRAGMA user_version=5; PRAGMA recursive_triggers=ON; ROLLBACK;
        SELECT * FROM c, pragma_foreign_keys, pragma_user_version, pragma_recursive_triggers"""
    with contextlib.closing(db):
        return [list(map(tuple, db.execute(sql))) for sql in script.split(";")]


REBUILD = "CREATE TABLE n(id PRIMARY KEY, more); INSERT INTO n SELECT id, ';' FROM p; DROP TABLE p; ALTER TABLE n RENAME TO p"


def family(**options):
    connect(autocommit=True).execute("""DROP TABLE c; DROP TABLE p; CREATE TABLE p(id PRIMARY KEY);
        CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); INSERT INTO p VALUES(1); INSERT INTO c VALUES(1)""")
    return connect(**options)


def committed(sql):
    return list(map(tuple, connect(autocommit=True).execute(sql)))


def rebuilds_keep_child_rows():
    off = "/* ; */ PRAGMA main.foreign_keys = OFF"
    for autocommit in True, False:
        for calls in ([f"ALTER TABLE c ADD x; {off}; {REBUILD}; PRAGMA foreign_keys=ON;"],
                      ["SELECT 1", f"{off}; BEGIN; {REBUILD}; COMMIT"],
                      ["ALTER TABLE c ADD x; CREATE TRIGGER g AFTER INSERT ON c BEGIN SELECT 1; DELETE FROM c; END", off, REBUILD],
                      ["WITH one AS (SELECT 1) UPDATE c SET p = (SELECT * FROM one)", off, REBUILD]):
            db = family(autocommit=autocommit)
            for sql in calls:
                db.execute(sql)
            db.commit()
            assert committed("SELECT c.p, more FROM c, p") == [(1, ";")], calls


def sqlite3_idioms_work():
    db = family()
    db.execute("INSERT INTO p VALUES(2)")
    db.executescript(f"PRAGMA foreign_keys=OFF; BEGIN; {REBUILD}; COMMIT;").executescript("")
    with db:
        db.executemany("INSERT INTO c VALUES(?)", [(2,), (3,)])
    with contextlib.suppress(KeyError), db:
        db.execute("DELETE FROM c")
        raise KeyError
    for sql in "VACUUM", "CREATE INDEX i ON c(p)", "VACUUM", "INSERT INTO c VALUES(4)":
        db.execute(sql)
    db.isolation_level = None
    db.execute("INSERT INTO c VALUES(5)")
    db.isolation_level = ""
    db.execute("DELETE FROM c")
    db.close()
    assert committed("SELECT sum(p), (SELECT count(more) FROM p) FROM c") == [(15, 2)]


def begin_works_after_an_expired_read():
    db = family()
    db.execute("SELECT * FROM c")
    connect()._post(b'["ROLLBACK"]', [], state=db._remote["state"])  # as the idle timeout does
    for sql in "BEGIN IMMEDIATE", "DELETE FROM c", "COMMIT":
        db.execute(sql)
    assert committed("SELECT * FROM c") == []


def retried_increments_all_commit():
    def worker(_):
        db = connect()

        def increment():
            n, = db.execute("SELECT n FROM counter").fetchone()
            db.execute("UPDATE counter SET n = ?", (n + 1,))
            db.commit()
        for _ in range(10):
            rqlite_tx.retry(increment)

    connect(autocommit=True).execute("CREATE TABLE counter AS SELECT 0 AS n")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(worker, range(8)))
    assert connect(autocommit=True).execute("SELECT n FROM counter").fetchone()[0] == 80


def retry_takes_the_lease_after_a_conflict_and_retries_when_busy():
    db, other, outcomes = connect(), connect(autocommit=True), []
    db.execute("PRAGMA busy_timeout=0")

    def work():
        if outcomes and rqlite_tx.DatabaseLocked not in outcomes:
            other.begin("IMMEDIATE")
        try:
            db.execute("UPDATE counter SET n = n + 1 RETURNING n")
            if rqlite_tx.DatabaseLocked not in outcomes:
                connect(autocommit=True).execute("UPDATE counter SET n = n + 1")
            db.commit()
        except rqlite_tx.TryAgain as e:
            outcomes.append(type(e))
            raise
        finally:
            other.rollback()

    rqlite_tx.retry(work)
    assert (outcomes[0], outcomes[-1]) == (rqlite_tx.TransactionConflict, rqlite_tx.DatabaseLocked), outcomes


def connection_state(db):
    """TEMP tables, last_insert_rowid(), named transactions and outermost savepoints."""
    for sql in "CREATE TABLE ids(a)", "CREATE TEMP TABLE seed AS SELECT 7", "INSERT INTO ids SELECT * FROM seed":
        db.execute(sql)
    db.commit()
    db.isolation_level, seen = None, []
    for sql in ("INSERT INTO ids VALUES(last_insert_rowid())", "SELECT LAST_INSERT_ROWID(), 'last_insert_rowid()'",
                "BEGIN TRANSACTION x", "INSERT INTO ids VALUES(last_insert_rowid()), (last_insert_rowid())", 'END TRANSACTION "x"',
                "SAVEPOINT a", "SAVEPOINT b", "DELETE FROM ids", "ROLLBACK TRANSACTION TO a", "SAVEPOINT a", "RELEASE a",
                "INSERT INTO ids VALUES(9)", "RELEASE SAVEPOINT [A]", "SELECT * FROM ids"):
        cursor = db.execute(sql)
        seen.append((list(map(tuple, cursor)), cursor.description, db.in_transaction))
    db.execute("BEGIN")
    seen.append(db.execute("INSERT INTO ids(rowid) VALUES(1) ON CONFLICT DO UPDATE SET a = 0").lastrowid)
    db.commit()
    return seen + [list(map(tuple, db.execute("PRAGMA busy_timeout" + value))) for value in ("=2007", "", "(0)", "")]


if __name__ == "__main__":
    for setting in "ON", "OFF":
        assert migrate(f"rqlite+tx://127.0.0.1:{PORT}/", setting) == migrate("sqlite://", setting), setting
    assert program(connect()) == program(sqlite3.connect(":memory:"))
    rebuilds_keep_child_rows()
    sqlite3_idioms_work()
    assert connection_state(connect()) == connection_state(sqlite3.connect(":memory:"))
    assert tuple(connect().execute("PRAGMA journal_mode=WAL").fetchone()) == ("wal",)
    begin_works_after_an_expired_read()
    retried_increments_all_commit()
    retry_takes_the_lease_after_a_conflict_and_retries_when_busy()
