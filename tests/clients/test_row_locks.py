"""Row locks through the Python client, SQLAlchemy and Django."""
import re
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import rqlited.sqlalchemy
import sqlalchemy as sa
from conftest import ROOT
from django_fixtures import PROGRAMS, django, url  # noqa: F401 (fixture)

LOCK_FIRST = "SELECT n FROM t WHERE id = 1 /* FOR UPDATE */"


@pytest.fixture
def connect(node):
    node.start().execute("CREATE TABLE t (id INTEGER PRIMARY KEY, n)", "INSERT INTO t VALUES (1, 0), (2, 0)")
    return lambda: closing(rqlited.connect(url(node), locking=True, busy_timeout=0.001))


def test_timeout_ends_the_transaction_and_later_writes_do_not_autocommit(connect, node):
    with connect() as holder, connect() as db:
        holder.execute(LOCK_FIRST)
        db.execute("UPDATE t SET n = 1 WHERE id = 2")
        with pytest.raises(rqlited.DatabaseLocked):
            db.execute(LOCK_FIRST)
        with pytest.raises(rqlited.TransactionConflict), db:
            db.execute("INSERT INTO t VALUES (3, 3)")
        holder.commit()
        with db:
            db.execute("UPDATE t SET n = 5 WHERE id = 1")
    assert node.query("SELECT n FROM t") == [[5], [0]]


def test_the_hint_locks_in_any_case_and_spacing(connect):
    with connect() as holder, connect() as db:
        holder.execute("select n from t where id = 1 /*for  update*/")
        with pytest.raises(rqlited.DatabaseLocked):
            db.execute(LOCK_FIRST)


def test_transact_retries_with_row_locks(connect, node):
    def work(db):
        if len(begun) == 3:
            holder.rollback()
        db.execute("UPDATE t SET n = n + 1")

    begun = []
    with connect() as holder, connect() as db:
        holder.execute(LOCK_FIRST)
        db.set_trace_callback(lambda sql: sql.startswith("BEGIN") and begun.append(sql))
        db.transact(work)
    assert (begun, node.query("SELECT n FROM t")) == (["BEGIN LOCKING"] * 3, [[1], [1]])


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("option", ["", "locking=true", "isolation_level=read_committed"])
def test_with_for_update_locks_its_rows(connect, node, stream, option):
    def lock(connection, key, **options):
        return connection.execute(sa.select(sa.text("n FROM t")).where(sa.column("id") == key).limit(1).with_for_update(**options)).all()

    engine = sa.create_engine(f"{url(node)}?{option}", poolclass=sa.NullPool).execution_options(stream_results=stream)
    with engine.begin() as holder, engine.begin() as other:
        lock(holder, 1)
        assert lock(other, 1, skip_locked=True) == []
        assert lock(other, 2, nowait=True) == [(0,)]
        with pytest.raises(sa.exc.OperationalError, match=r"\(NOWAIT\)"):
            lock(other, 1, nowait=True)


def test_for_update_opens_a_transaction_and_starts_heartbeats(connect, node):
    with closing(rqlited.connect(url(node))) as db:
        db.execute("SELECT '/* FOR UPDATE */' AS \"update\" /* for update of the cache */")
        assert not db.in_transaction
        for earlier in "", "BEGIN":
            for clause in "FOR UPDATE", "/* FOR UPDATE SKIP LOCKED */":
                if earlier:
                    db.execute(earlier)
                    db.execute("SELECT n FROM t WHERE id = 2").fetchall()
                    assert not db._remote.lease_state()
                db.execute("SELECT n FROM t WHERE id = 1 " + clause)
                assert db._remote.lease_state() and db._remote.watched
                with connect() as other, pytest.raises(rqlited.DatabaseLocked):
                    other.execute(LOCK_FIRST)
                db.commit()


def test_sqlalchemy_sets_the_level_for_one_connection_and_the_pool_restores_it(connect, node):
    def sees_later_commit(engine):
        with engine.connect() as connection:
            before = connection.scalar(sa.text("SELECT sum(n) FROM t"))
            node.execute("UPDATE t SET n = n + 1")
            return connection.scalar(sa.text("SELECT sum(n) FROM t")) > before

    for query, default in ("", False), ("?isolation_level=read_committed", True):
        engine = sa.create_engine(url(node) + query)
        for level in "READ COMMITTED", "SERIALIZABLE", "REPEATABLE READ":
            assert sees_later_commit(engine.execution_options(isolation_level=level)) == (level == "READ COMMITTED")
            with engine.execution_options(isolation_level=level).connect() as connection:
                assert connection.get_isolation_level() == level
            assert sees_later_commit(engine) == default
        engine.dispose()


def test_sqlalchemys_level_yields_to_the_option_immediate(node):
    engine = sa.create_engine(url(node.start()) + "?immediate=true", isolation_level="READ COMMITTED")
    with engine.connect() as connection:
        assert connection.get_isolation_level() == "IMMEDIATE"
    engine.dispose()


@pytest.mark.parametrize("claim", ["{}", "UPDATE t SET n = twice(id) WHERE id = ({}) RETURNING id"], ids=["query", "write"])
def test_skip_locked_passes_locked_rows_with_a_function_of_the_application(connect, node, claim):
    node.execute("INSERT INTO t VALUES (3, 0), (4, 0)")
    sql = claim.format("SELECT id FROM t WHERE twice(id) > 2 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED")
    with ExitStack() as stack:
        workers = [stack.enter_context(closing(rqlited.connect(url(node) + "?isolation_level=read_committed&busy_timeout=1"))) for _ in range(4)]
        for db in workers:
            db.create_function("twice", 1, lambda n: 2 * n)
        assert [db.execute(sql).fetchall() for db in workers] == [[(2,)], [(3,)], [(4,)], []]
        for db in workers:
            db.commit()
    assert node.one("SELECT sum(n) FROM t") == (0 if claim == "{}" else 18)


def test_the_guides_job_queue(node, capsys):
    guide = Path(ROOT, "docs/guides/row-locks.md").read_text()
    schema, worker, claim = re.findall(r"```\w+\n(.*?)```", guide.partition("## Example: a job queue")[2], re.S)[:3]
    node.start().execute(schema, "INSERT INTO job (payload) VALUES ('a'), ('b'), ('c')")
    with closing(rqlited.connect(url(node), autocommit=True)) as db:
        assert db.execute(claim).fetchall() == [(1, "a")]
    exec(worker.replace("rqlited://localhost:4001", url(node)) + "db.close()", {"rqlited": rqlited})
    assert capsys.readouterr().out == "running b\nrunning c\n"
    assert node.query("SELECT state FROM job ORDER BY id") == [["taken"], ["done"], ["done"]]


def test_django_at_read_committed(django, node):
    django.run(PROGRAMS / "row_locks.py", url(node.start()))
