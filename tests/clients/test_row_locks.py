"""Row locks through the Python client, SQLAlchemy and Django."""
from contextlib import closing

import pytest
import rqlited.sqlalchemy
import sqlalchemy as sa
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
def test_with_for_update_locks_its_rows(connect, node, stream):
    def lock(connection, key, **options):
        return connection.execute(sa.select(sa.text("n FROM t")).where(sa.column("id") == key).limit(1).with_for_update(**options)).all()

    engine = sa.create_engine(url(node) + "?locking=true", poolclass=sa.NullPool).execution_options(stream_results=stream)
    with engine.begin() as holder, engine.begin() as other:
        lock(holder, 1)
        assert lock(other, 2, nowait=True) == [(0,)]
        with pytest.raises(sa.exc.OperationalError, match=r"\(NOWAIT\)"):
            lock(other, 1, nowait=True)


def test_djangos_locking_mode(django, node):
    django.run(PROGRAMS / "row_locks.py", url(node.start()))
