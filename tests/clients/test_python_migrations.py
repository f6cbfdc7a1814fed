"""Migrations and their idioms through a follower, compared with sqlite3."""
import sqlite3
from contextlib import closing, suppress

import rqlited.sqlalchemy
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from driver_fixtures import hosts

REBUILD = "CREATE TABLE n(id PRIMARY KEY, more); INSERT INTO n SELECT id, ';' FROM p; DROP TABLE p; ALTER TABLE n RENAME TO p"
FAMILY = """PRAGMA foreign_keys=ON; CREATE TABLE p(id PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);
    INSERT INTO p VALUES(1); INSERT INTO c VALUES(1)"""


def migrate(url: str, keys: str) -> list:
    """Rebuild a parent table. Returns its columns, and the children before and after a cascading delete."""
    with sa.create_engine(url, poolclass=sa.NullPool).connect() as c:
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


def pragmas(db: sqlite3.Connection) -> list:
    script = """PRAGMA foreign_keys=ON; PRAGMA synchronous=NORMAL; PRAGMA user_version=4; PRAGMA user_version;
        SELECT typeof(sqlite_version()); CREATE TABLE a(id PRIMARY KEY); CREATE TABLE b(a REFERENCES a);
        BEGIN IMMEDIATE; PRAGMA defer_foreign_keys=ON; INSERT INTO b VALUES(1); INSERT INTO a VALUES(1); COMMIT;
        DELETE FROM b; PRAGMA foreign_keys=OFF; PRAGMA user_version=5; PRAGMA recursive_triggers=ON; ROLLBACK;
        SELECT * FROM b, pragma_foreign_keys, pragma_user_version, pragma_recursive_triggers"""
    return [db.execute(sql).fetchall() for sql in script.split(";")]


def idioms(db: sqlite3.Connection) -> list:
    db.executescript(FAMILY)
    db.execute("INSERT INTO p VALUES(2)")
    db.executescript(f"/* ; */ PRAGMA main.foreign_keys = OFF; BEGIN; {REBUILD}; COMMIT;").executescript("")
    with db:
        db.executemany("INSERT INTO c VALUES(?)", [(2,), (3,)])
    with suppress(KeyError), db:
        db.execute("DELETE FROM c")
        raise KeyError
    for sql in "VACUUM", "CREATE INDEX i ON c(p)", "VACUUM", "INSERT INTO c VALUES(4)":
        db.execute(sql)
    db.isolation_level = None
    db.execute("INSERT INTO c VALUES(5)")
    db.isolation_level = ""
    db.execute("DELETE FROM c")
    db.rollback()
    return db.execute("SELECT sum(p), (SELECT count(more) FROM p) FROM c").fetchall()


def connection_state(db: sqlite3.Connection) -> list:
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


def test_alembic_and_sqlite3_programs_match_sqlite(cluster) -> None:
    url = "rqlited://" + hosts(cluster.start(3, "-fk").follower())
    for keys in "ON", "OFF":
        assert migrate(url, keys) == migrate("sqlite://", keys), keys
    for program in pragmas, idioms, connection_state:
        with closing(rqlited.connect(url)) as ours, closing(sqlite3.connect(":memory:")) as theirs:
            assert program(ours) == program(theirs)
    assert cluster.wait_same("SELECT author FROM book") == [[2]]
