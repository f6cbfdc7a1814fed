"""SQLAlchemy's ORM, Alembic and pandas on the Python client."""
import asyncio
import runpy
import subprocess
import sys
from contextlib import closing

import pandas
import pytest
import rqlited.sqlalchemy
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from alembic.migration import MigrationContext
from alembic.operations import Operations
from conftest import PATIENCE, die_with_us
from driver_fixtures import hosts, start_secure
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

Base = orm.declarative_base()


class Account(Base):
    __tablename__ = "account"
    id = sa.Column(sa.Integer, primary_key=True)
    balance = sa.Column(sa.Integer, index=True)


@pytest.fixture
def engine(node, make_node):
    down = make_node()
    engine = sa.create_engine(f"rqlited://{hosts(down)}?host={hosts(node.start())}&foreign_keys=true", pool_pre_ping=True)
    yield engine
    engine.dispose()


@pytest.fixture
def account(engine, node):
    Base.metadata.create_all(engine)
    node.execute("INSERT INTO account VALUES (1, 100)")


def test_session_detects_a_lost_update(engine, account, node):
    with pytest.raises(sa.exc.OperationalError) as error, orm.Session(engine) as session, session.begin():
        session.get(Account, 1).balance -= 40
        node.execute("UPDATE account SET balance = 0")
    assert isinstance(error.value.orig, rqlited.TransactionConflict)


def test_async_engine(engine, account):
    async def main():
        async_engine = create_async_engine(engine.url)
        async with AsyncSession(async_engine) as session:
            session.add_all([Account(balance=1), Account(balance=2)])
            await session.commit()
            assert [a.id async for a in await session.stream_scalars(sa.select(Account).order_by("id"))] == [1, 2, 3]
            assert (await session.execute(sa.text("SELECT sum(balance) FROM account"))).scalar() == 103
        await async_engine.dispose()
    asyncio.run(main())


def alembic_project(engine, tmp_path, metadata):
    command.init(Config(tmp_path / "alembic.ini"), str(tmp_path / "migrations"))
    config, env = Config(tmp_path / "alembic.ini", attributes={"metadata": metadata}), tmp_path / "migrations/env.py"
    config.set_main_option("sqlalchemy.url", str(engine.url).replace("%", "%%"))
    env.write_text(env.read_text().replace("target_metadata = None", "target_metadata = config.attributes['metadata']"))
    return config


def test_alembic_generates_upgrades_and_downgrades(engine, tmp_path):
    config = alembic_project(engine, tmp_path, Base.metadata)
    command.revision(config, autogenerate=True)
    command.upgrade(config, "head")
    command.check(config)
    assert sa.inspect(engine).get_indexes("account")[0]["column_names"] == ["balance"]
    command.downgrade(config, "base")
    assert sa.inspect(engine).get_table_names() == ["alembic_version"]


def test_alembic_table_rebuild_keeps_child_rows(engine, account, node):
    node.execute("CREATE TABLE card(account REFERENCES account ON DELETE CASCADE)", "INSERT INTO card VALUES (1)")
    with engine.begin() as connection:
        op = Operations(MigrationContext.configure(connection))
        op.execute("SELECT * FROM account")
        op.execute("PRAGMA foreign_keys = OFF")
        with op.batch_alter_table("account") as batch:
            batch.alter_column("balance", type_=sa.Text)
    assert node.query("SELECT balance FROM account, card") == [["100"]]


def secure_url(node, directory):
    return f"rqlited://all:p%40ss@{start_secure(node, directory)}"


@pytest.mark.filterwarnings("error::sqlalchemy.exc.SAWarning")
@pytest.mark.parametrize("type_name", ["F32_BLOB(2)", "FLOAT32(2)", "f32_blob (2)"])
def test_alembic_table_rebuild_keeps_a_vector_column_and_its_indexes(node, directory, type_name):
    engine = sa.create_engine(secure_url(node, directory))
    node.execute(f"CREATE TABLE doc(id INTEGER PRIMARY KEY, title TEXT UNIQUE, embedding {type_name}, weight FLOAT32)",
                 "CREATE INDEX by_angle ON DOC (/* ann */ libsql_vector_idx(embedding /* ) */) -- where\n)",
                 "CREATE INDEX by_weight ON doc (weight)",
                 """CREATE INDEX near ON doc (libsql_vector_idx("embedding", 'metric=l2')) /**/ WHERE title NOT IN (':draft', '--')""",
                 "INSERT INTO doc VALUES (1, 'a', vector32('[9, 0]'), 1), (2, 'b', vector32('[1, 1]'), 1), (3, ':draft', '[1, 0.5]', 1)")
    with engine.begin() as connection, Operations(MigrationContext.configure(connection)).batch_alter_table("doc") as batch:
        batch.alter_column("title", nullable=False)
    assert node.query("""SELECT type, "notnull" FROM pragma_table_info('doc') WHERE cid""") == [["TEXT", 1], [type_name.upper().replace(" ", ""), 0], ["REAL", 0]]
    assert [node.one(f"SELECT id FROM vector_top_k('{index}', '[1, 0]', 1)") for index in ("by_angle", "near")] == [1, 2]
    assert [index["name"] for index in sa.inspect(engine).get_indexes("doc")] == ["by_angle", "by_weight", "near"]
    engine.dispose()


@pytest.mark.filterwarnings("ignore:.*expression-based index")
def test_alembic_generates_a_table_with_vectors(engine, node, tmp_path):
    doc = sa.Table("doc", sa.MetaData(), sa.Column("id", sa.Integer, primary_key=True), sa.Column("v", rqlited.sqlalchemy.Vector(2)),
                   sa.Index("near", sa.text("libsql_vector_idx(v)")))
    config = alembic_project(engine, tmp_path, doc.metadata)
    template = tmp_path / "migrations/script.py.mako"
    template.write_text(template.read_text().replace("import sqlalchemy as sa", "import sqlalchemy as sa\nimport rqlited.sqlalchemy"))
    command.revision(config, autogenerate=True)
    command.upgrade(config, "head")
    with engine.begin() as connection:
        Operations(MigrationContext.configure(connection)).create_index("near", "doc", [sa.text("libsql_vector_idx(v)")])
    command.check(config)
    with engine.begin() as connection:
        connection.execute(doc.insert(), [{"v": v} for v in ([0, 1], pandas.Series([1, 0.5]).to_numpy(), "[-1, 0]", None)])
        assert connection.scalars(sa.select(doc.c.v)).all() == [[0, 1], [1, 0.5], [-1, 0], None]
    assert node.one("SELECT id FROM vector_top_k('near', '[1, 0]', 1)") == 2


def test_begin_follows_reads_but_not_writes(engine, account):
    with engine.connect() as connection:
        for sql in "SELECT * FROM account", "BEGIN IMMEDIATE", "DELETE FROM account":
            connection.exec_driver_sql(sql)
        connection.rollback()
        connection.exec_driver_sql("DELETE FROM account")
        with pytest.raises(sa.exc.OperationalError, match="within a transaction"):
            connection.exec_driver_sql("BEGIN")
        connection.rollback()
        assert connection.exec_driver_sql("SELECT count(*) FROM account").scalar() == 1


@pytest.mark.filterwarnings("ignore:The ``noload`` loader")
def test_a_celery_worker_runs_each_task_once(node, directory, tmp_path):
    url = secure_url(node, directory)
    (tmp_path / "tasks.py").write_text(f"""
import celery
import rqlited.sqlalchemy  # pip has not installed it here
app = celery.Celery("tasks", broker={"sqla+" + url!r}, backend={"db+" + url!r})
@app.task(name="double")
def double(n):
    with open("runs", "a") as runs:
        print(n, file=runs)
    return 2 * n
""")
    double = runpy.run_path(str(tmp_path / "tasks.py"))["double"]
    results = [double.delay(n) for n in range(6)]
    with subprocess.Popen([sys.executable, "-m", "celery", "-A", "tasks", "worker", "-c", "2"], cwd=tmp_path, preexec_fn=die_with_us) as worker:
        try:
            assert [result.get(timeout=PATIENCE, interval=0.1) for result in results] == [2 * n for n in range(6)]
        finally:
            worker.terminate()
    assert sorted((tmp_path / "runs").read_text().split()) == list("012345")


@pytest.mark.filterwarnings("ignore:pandas only supports")
@pytest.mark.parametrize("direct", [False, True])
def test_pandas_round_trip(engine, node, direct):
    db = rqlited.connect(hosts(node)) if direct else engine
    frame = pandas.DataFrame({"n": range(2**62, 2**62 + 3000), "x": [0.1, None, 2.0] * 1000, "s": ["é", "", None] * 1000,
                              "at": pandas.date_range("2024-01-01", periods=3000, freq="h")})
    for _ in range(2):
        assert frame.to_sql("frame", db, index=False, if_exists="replace") == 3000
    chunks = pandas.read_sql("SELECT * FROM frame", db, parse_dates=["at"], chunksize=700)
    pandas.testing.assert_frame_equal(pandas.concat(chunks, ignore_index=True), frame)


def test_regexp_match_works_unless_the_program_has_its_own_function(engine):
    matches = sa.select(*(sa.literal(text, sa.String).regexp_match("(?i)^A") for text in ("abc", "cba", None)))
    with engine.connect() as connection:
        assert connection.execute(matches).one() == (True, False, None)
    engine.dispose()
    sa.event.listen(engine, "connect", lambda db, _: db.create_function("regexp", 2, lambda pattern, text: text is None))
    with engine.connect() as connection:
        assert connection.execute(matches).one() == (False, False, True)


@pytest.mark.parametrize("count", [2, -1])
def test_regexp_function_of_a_creator_is_kept(node, count):
    def connect():
        db = rqlited.connect(hosts(node))
        db.create_function("regexp", count, lambda *_: 7)
        return db

    node.start()
    with sa.create_engine("rqlited://", creator=connect, poolclass=sa.NullPool).connect() as connection:
        assert connection.exec_driver_sql("SELECT 'a' REGEXP 'b'").scalar() == 7


def test_column_named_regexp_is_no_application_function(engine, node):
    node.execute("CREATE TABLE rule (regexp TEXT)")
    with engine.connect() as connection:
        connection.exec_driver_sql("INSERT INTO rule (regexp) VALUES (?)", [("a",), ("b",)])
        session = connection.connection.dbapi_connection._session
        assert not session.uses_functions(rqlited._sql.scan("INSERT INTO rule (regexp) VALUES (?)"))  # it would not be batched
        update = sa.text("UPDATE rule SET regexp = regexp || 'x' WHERE regexp REGEXP :pattern")
        assert connection.execute(update, [{"pattern": "^a"}, {"pattern": "x"}]).rowcount == 2
        connection.commit()
    assert node.query("SELECT * FROM rule") == [["axx"], ["b"]]


def test_regexp_is_pythons_on_a_raw_connection_and_refused_in_the_schema(engine):
    with closing(engine.raw_connection()) as raw:
        assert raw.cursor().execute(r"SELECT 'é' REGEXP '^\w$'").fetchall() == [(1,)]
    table = sa.Table("names", sa.MetaData(), sa.Column("name", sa.Text), sa.CheckConstraint(sa.column("name").regexp_match(r"^\w+$")))
    with pytest.raises(sa.exc.OperationalError, match="the application's REGEXP"):
        table.create(engine)


def test_regexp_match_works_in_asyncio_and_in_a_stream(node):
    async def main():
        engine = create_async_engine(f"rqlited://{hosts(node.start())}")
        async with engine.connect() as connection:
            assert await (await connection.stream(sa.select(sa.literal("abc").regexp_match("^a")))).all() == [(True,)]
        await engine.dispose()

    asyncio.run(main())


def test_user_who_may_only_write_can_connect(node, directory):
    address, _, options = start_secure(node, directory).partition("?")
    engine = sa.create_engine(f"rqlited://execute:p%40ss@{address}?{options}")
    with engine.begin() as connection:
        connection.exec_driver_sql("CREATE TABLE t AS SELECT 1 AS v")
    engine.dispose()
    assert node.one("SELECT v FROM t") == 1


def test_an_old_sqlalchemy_is_named_as_the_cause(monkeypatch):
    monkeypatch.setattr(sa, "__version__", "1.4.54")
    with pytest.raises(ImportError, match="needs SQLAlchemy 2.0 or later, but 1.4.54 is installed"):
        runpy.run_path(rqlited.sqlalchemy.__file__, run_name="rqlited.old")
