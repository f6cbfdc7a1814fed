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


def test_the_schema_never_calls_the_servers_function_in_place_of_the_programs(pair):
    db, reference = pair
    for each in pair:
        each.create_function("uuid", 0, lambda: "mine")
    for sql in ("CREATE TABLE u(v CHECK (v REGEXP 'a'))", "CREATE TEMP TABLE u(v CHECK (v REGEXP 'a'))", "CREATE TABLE u(v DEFAULT (uuid()))",
                "CREATE TABLE u(v, w AS (v REGEXP 'a'))", "CREATE INDEX u ON t(v) WHERE v REGEXP 'a'", "CREATE INDEX u ON t(v REGEXP 'a')",
                "CREATE VIEW u AS SELECT (SELECT uuid())", "CREATE TEMP VIEW u AS SELECT uuid()",
                "CREATE TRIGGER u AFTER DELETE ON t BEGIN INSERT INTO t(v) VALUES (uuid()); END",
                "CREATE TABLE u AS WITH c AS (SELECT uuid()) SELECT * FROM c", "ALTER TABLE t ADD w AS (v REGEXP 'a')", "ALTER TABLE t ADD CHECK (v NOT REGEXP '^$')"):
        with pytest.raises(sqlite3.OperationalError, match="cannot use the application's"):
            db.execute(sql)
    for sql in "CREATE TABLE twice(id)", "BEGIN", "CREATE TABLE uuid(id PRIMARY KEY)", "ALTER TABLE uuid ADD regexp REFERENCES uuid(id)", "COMMIT":
        assert observe(db, "execute", sql) == observe(reference, "execute", sql), sql


def test_a_query_with_the_programs_function_uses_no_index_on_the_servers(node):
    node.start().execute("CREATE TABLE t(v)", "INSERT INTO t VALUES ('é'), ('a')", r"CREATE INDEX words ON t(v) WHERE v REGEXP '^\w$'",
                         "CREATE INDEX ids ON t(uuid_str(v))")
    with closing(rqlited.connect(hosts(node))) as db:
        db.create_function("regexp", 2, lambda pattern, value: bool(re.search(pattern, value)), deterministic=True)
        db.create_function("uuid_str", 1, str.upper, deterministic=True)
        assert db.execute(r"SELECT v FROM t WHERE v REGEXP '^\w$' ORDER BY v").fetchall() == [("a",), ("é",)]
        assert db.execute("SELECT v FROM t WHERE uuid_str(v) = 'A'").fetchall() == [("a",)]


def test_traces_match_sqlite3(pair):
    traces = [], []
    for db, trace in zip(pair, traces, strict=True):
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


ROWS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100) "
SHIFT = "UPDATE c SET v = shift(v)"
RAISES = "CREATE TABLE c(id INTEGER PRIMARY KEY, v); CREATE TRIGGER g %s UPDATE ON c WHEN new.v IS NOT old.v + 5000 BEGIN SELECT RAISE(%s, 'no'); END"
# A table c(id, v), and a statement in which a placeholder for shift() would fail.
CONSTRAINED = [
    ("CREATE TABLE c(id INTEGER PRIMARY KEY, v NOT NULL CHECK (v % 5000 = id))", SHIFT),
    ("CREATE TABLE c(id INTEGER PRIMARY KEY, v NOT NULL UNIQUE)", SHIFT + " RETURNING shift(-v)"),
    ("CREATE TABLE c(id INTEGER PRIMARY KEY, v NOT NULL ON CONFLICT ROLLBACK UNIQUE ON CONFLICT FAIL)", SHIFT),
    ("CREATE TABLE c(id INTEGER PRIMARY KEY, v UNIQUE)", "UPDATE c SET id = shift(id)"),
    ("CREATE TABLE c(id UNIQUE, v PRIMARY KEY) WITHOUT ROWID", SHIFT),
    ("CREATE TABLE c(id INT, v INT, label ANY, g INT AS (v)) STRICT", "UPDATE c SET v = shift(v), label = label(shift(v))"),
    ("CREATE TABLE c(id, v NOT NULL UNIQUE)", "INSERT INTO c SELECT id, shift(v) FROM c"),
    ("CREATE TABLE c(id UNIQUE, v NOT NULL UNIQUE)", "INSERT INTO c SELECT id, -v FROM c WHERE 1 ON CONFLICT (id) DO UPDATE SET v = shift(v)"),
    (RAISES % ("BEFORE", "ABORT"), SHIFT),
    (RAISES % ("AFTER", "ROLLBACK"), SHIFT),
    ("CREATE TABLE c(id, v); CREATE TABLE log(v NOT NULL UNIQUE); CREATE TRIGGER g AFTER UPDATE ON c BEGIN INSERT INTO log VALUES (new.v); END", SHIFT),
    ("CREATE TABLE c(id, v UNIQUE); CREATE TABLE child(v REFERENCES c(v) ON UPDATE RESTRICT); "
     "CREATE TRIGGER g AFTER INSERT ON c BEGIN INSERT INTO child VALUES (new.v); END", "UPDATE c SET v = shift(v) - 5000"),
    ("CREATE VIRTUAL TABLE c USING rtree_i32(id, v, w)", "UPDATE c SET w = shift(v) - 5000"),
    ("CREATE TABLE c(id, v)", "UPDATE c SET v = json_object(label(v), shift(v))"),
    ("CREATE TABLE c(id, v)", "SELECT shift(shift(v) + iif(v % 2, 0, shift(shift(-v)))) FROM c"),
]


@pytest.mark.parametrize("begin", ["", "BEGIN"])
def test_a_placeholder_that_violates_a_constraint_costs_no_run_for_each_row(node, monkeypatch, begin):
    monkeypatch.setattr(rqlited._functions, "_MAX_RUNS", 6)

    def outcomes(db, schema, sql):
        db.create_function("label", 1, "#{}".format, deterministic=True)
        columns = "c(id, v, w) SELECT i, i, i" if "rtree" in schema else "c(id, v) SELECT i, i"
        db.executescript(f"PRAGMA foreign_keys = ON; {schema}; {ROWS} INSERT INTO {columns} FROM n")
        found = []
        for shift in (lambda v: 5001 if v == 90 else v + 5000), (lambda v: v + 5000):  # the first violates most constraints
            db.create_function("shift", 1, shift, deterministic=True)
            db.execute(begin)
            try:
                found.append(db.execute(sql).fetchall())
            except sqlite3.DatabaseError as error:
                found.append((type(error), str(error)))
            found += db.in_transaction, db.execute("SELECT * FROM c ORDER BY id, v").fetchall()
            db.commit()
        db.executescript("DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS log; DROP TABLE c")
        return found

    with closing(rqlited.connect(hosts(node.start()), isolation_level=None)) as db:
        for case in CONSTRAINED:
            with closing(sqlite3.connect(":memory:", isolation_level=None)) as reference:
                assert outcomes(db, *case) == outcomes(reference, *case), case
