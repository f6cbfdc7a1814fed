"""A table rebuild keeps its child rows, with the tools that send it and with or without -fk."""
import subprocess
from contextlib import closing
from pathlib import Path

import pyrqlite.dbapi2
import pytest
import rqlited.sqlalchemy  # noqa: F401 (registers the dialect)
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from libsql_fixtures import js, paused_sqlalchemy, run  # noqa: F401 (fixture)
from sql_lines import Program

REBUILD = ["PRAGMA foreign_keys=OFF", "CREATE TABLE n(id INTEGER PRIMARY KEY, name TEXT NOT NULL)", "INSERT INTO n SELECT * FROM users",
           "DROP TABLE users", "ALTER TABLE n RENAME TO users"]


@pytest.fixture(params=[["-fk"], []], ids=["fk", "default"])
def family(node, request):
    node.start(*request.param).execute(
        "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT)", "CREATE TABLE posts(user REFERENCES users(id) ON DELETE CASCADE)",
        "INSERT INTO users VALUES(1, 'fiona')", "INSERT INTO posts VALUES(1)")
    return node


def assert_rebuilt(node):
    assert node.query("SELECT name, user FROM users, posts") == [["fiona", 1]]
    assert node.one("SELECT \"notnull\" FROM pragma_table_info('users') WHERE name = 'name'") == 1


def test_alembic(family):
    engine = sa.create_engine(f"rqlited://127.0.0.1:{family.http}")
    with engine.begin() as connection, Operations(MigrationContext.configure(connection)).batch_alter_table("users") as batch:
        batch.alter_column("name", nullable=False)
    assert_rebuilt(family)
    with engine.begin() as connection:
        connection.exec_driver_sql("DROP TABLE users")
        connection.exec_driver_sql("DROP TABLE posts")
    engine.dispose()
    assert family.query("SELECT name FROM sqlite_schema") == []


def test_alembic_with_libsql(family):
    with paused_sqlalchemy("rebuild", family):
        assert_rebuilt(family)
    assert family.query("SELECT name FROM sqlite_schema") == []


def test_pyrqlite(family):
    cursor = pyrqlite.dbapi2.connect(host="127.0.0.1", port=family.http).cursor()
    with pytest.raises(pyrqlite.dbapi2.Error, match="never uses it"):
        cursor.execute("CREATE TEMP TABLE bak AS SELECT * FROM users")
    for sql in REBUILD:
        cursor.execute(sql)
    assert_rebuilt(family)


@pytest.mark.soak("fk")
def test_go_driver(family, tmp_path):
    subprocess.check_call(["go", "build", "-buildvcs=false", "-o", tmp_path / "lines", "./lines"], cwd=Path(__file__).with_name("go"))
    with closing(Program(tmp_path / "lines", f"127.0.0.1:{family.http}")) as program:
        for sql in "BEGIN", *REBUILD, "COMMIT":
            assert not program.run(sql).error, sql
    assert_rebuilt(family)


@pytest.mark.soak("default")
@pytest.mark.usefixtures("js")
def test_kysely(family, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", f"http://127.0.0.1:{family.http}")
    run("node", "kysely_rebuild.js")
    assert_rebuilt(family)
