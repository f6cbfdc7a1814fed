"""create_function(), set_trace_callback(), iterdump() and backup(), with sqlite3 as the reference."""
import asyncio
import datetime
import itertools
import re
import sqlite3
from contextlib import closing

import peewee
import pytest
import rqlited
from driver_fixtures import hosts

SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, v NOT NULL UNIQUE); INSERT INTO t(v) VALUES (1), (2.5), ('it''s'), (x'00ff');"
STEPS = [("execute", sql) for sql in (
    "SELECT TWICE(v), \"twice\" /* , */ (twice(id)), twice(1, max(2, 3)) FROM t ORDER BY id", "SELECT twice(NULL)",
    "SELECT twice() WHERE 0", "SELECT twice(1 << 62)", "SELECT unsupported(1)", "SELECT twice(CAST(x'ff' AS TEXT))",
    "SELECT id FROM t WHERE v REGEXP '^it'", "SELECT 'a' NOT REGEXP ('b'), 1 AS regexp", "VALUES (twice(''))",
    "WITH twice(a, b, c) AS (VALUES (1, 2, 3)) SELECT twice(c) FROM twice", "SELECT typeof(twice(random() / 4))",
    "UPDATE t SET v = twice(v) RETURNING twice(id)", "INSERT INTO t(v) VALUES (twice(1))", "INSERT INTO t(v) VALUES (serial())",
    "CREATE TABLE twice(a, b, c)", "INSERT INTO twice(a, b, c) VALUES (1, 2, twice(3))",
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) SELECT twice(printf('%50d', i)) FROM n",
)] + [
    ("executemany", "INSERT INTO t(v) VALUES (serial() + ?)", [(0,), (0,)]), ("commit",),
    ("executemany", "UPDATE t SET v = twice(v) WHERE id = ?", [(1,), (3,)]),
    ("executescript", "INSERT INTO t(v) VALUES (twice(21)); BEGIN; DELETE FROM t WHERE twice(id) = 2; ROLLBACK; SELECT twice(NULL)"),
]


def prepare(db):
    db.executescript(SCHEMA)
    db.create_function("Twice", 1, lambda value: value * 2)
    db.create_function("twice", 2, lambda a, b: a < b, deterministic=True)
    db.create_function("regexp", 2, lambda pattern, value: bool(re.search(pattern, str(value))))
    db.create_function("unsupported", -1, lambda *values: values)
    numbers = itertools.count(100)
    db.create_function("serial", -1, lambda *_: next(numbers))
    return closing(db)


@pytest.fixture(params=["", None])
def pair(node, request):
    with prepare(rqlited.connect(hosts(node.start()), isolation_level=request.param)) as db:
        with prepare(sqlite3.connect(":memory:", isolation_level=request.param)) as reference:
            yield db, reference


def observe(db, method, *arguments):
    try:
        cursor = getattr(db, method)(*arguments)
        outcome = cursor and (cursor.fetchall(), cursor.rowcount)
    except sqlite3.Error as error:
        outcome = type(error), str(error)
    return outcome, db.in_transaction, db.total_changes, list(db.iterdump())


def test_statement_with_a_function_can_be_explained(node):
    with prepare(rqlited.connect(hosts(node.start()))) as db:
        assert "SCAN t" in db.execute("EXPLAIN QUERY PLAN SELECT * FROM t WHERE twice(id) = 2").fetchone()[3]
        assert db.execute("EXPLAIN CREATE TABLE twice(a, b, c)").fetchall()


def test_functions_and_dumps_match_sqlite3(pair):
    db, reference = pair
    for step in STEPS:
        assert observe(db, *step) == observe(reference, *step), step


def test_each_call_of_a_non_deterministic_function_has_its_own_result(pair):
    db, reference = pair
    for sql in "SELECT serial(1) FROM t", "SELECT serial(1), serial(1)", "SELECT id + serial() FROM t":
        assert observe(db, "execute", sql) == observe(reference, "execute", sql)


def test_unsupported_uses_fail_and_change_nothing(pair):
    db, reference = pair
    for name in "LOWER", "like":
        with pytest.raises(sqlite3.NotSupportedError, match="override"):
            db.create_function(name, -1, str)
    with pytest.raises(sqlite3.OperationalError):
        db.execute("CREATE INDEX i ON t(twice(v))")
    for script in "", "BEGIN":
        db.executescript(script)
        with pytest.raises(sqlite3.OperationalError, match="raised exception"):
            db.executemany("INSERT INTO t(v) VALUES (twice(?))", [(7,), (None,)])
        db.commit()
    assert list(db.iterdump()) == list(reference.iterdump())


def test_traces_match_sqlite3(pair):
    traces = [], []
    for db, trace in zip(pair, traces):
        db.set_trace_callback(trace.append)
        db.execute("SELECT ?2, ?1, ?, '?', twice(?)", ("it's", b"\xff", None, 1.5))
        db.executemany("INSERT INTO t(v) VALUES (:v + :v)", [{"v": 5}, {"v": 6}])
        db.executescript("DELETE FROM t")
        db.set_trace_callback(None)
        db.execute("SELECT 1")
    assert traces[0] == traces[1]


def test_backup_copies_committed_data(pair):
    db, target = pair
    db.row_factory = lambda *_: None
    db.executescript("BEGIN; INSERT INTO t(v) VALUES (zeroblob(300000))")
    with pytest.raises(sqlite3.OperationalError, match="commit"):
        db.backup(target)
    db.commit()
    remaining = []
    db.backup(target, pages=10, progress=lambda _, left, total: remaining.append(left))
    assert list(target.iterdump()) == list(db.iterdump()) and remaining[0] > remaining[-1] == 0


def test_asyncio_has_the_same_methods(node):
    async def main(target):
        async with rqlited.aio.connect(hosts(node.start()), autocommit=True) as db:
            trace = []
            await db.create_function("twice", 1, lambda value: value * 2)
            await db.executescript(SCHEMA + "UPDATE t SET v = twice(v)")
            await db.set_trace_callback(trace.append)
            assert await (await db.execute("SELECT twice(min(v)) FROM t")).fetchall() == [(4,)]
            assert trace == ["SELECT twice(min(v)) FROM t"]
            await db.backup(target)
            assert [line async for line in db.iterdump()] == list(target.iterdump())
    with closing(sqlite3.connect(":memory:")) as target:
        asyncio.run(main(target))


def test_peewee_uses_its_functions(node, monkeypatch):
    monkeypatch.setattr(peewee, "sqlite3", rqlited)
    db = peewee.SqliteDatabase(hosts(node.start()), regexp_function=True)

    class Person(db.Model):
        name = peewee.TextField()
        born = peewee.DateField()

    with db:
        db.create_tables([Person])
        for name, year in ("fiona", 1990), ("fred", 1991), ("declan", 1990):
            Person.create(name=name, born=datetime.date(year, 1, 2))
        assert [p.name for p in Person.select().where(Person.name.regexp("^f"), Person.born.year == 1990)] == ["fiona"]
