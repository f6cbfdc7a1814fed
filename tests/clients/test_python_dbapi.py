"""The Python client against one node, with sqlite3 as the reference."""
import asyncio
import datetime
import random
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
import rqlited
from driver_fixtures import hosts, start_secure

ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"
SCHEMA = """PRAGMA foreign_keys = ON;
    CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE); CREATE TABLE log(v);
    CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED);
    CREATE TRIGGER logs AFTER DELETE ON t BEGIN INSERT INTO log VALUES (old.v || ';'); END;"""
STEPS = [("execute", sql) for sql in (
    "BEGIN", "begin immediate;", "COMMIT", "END TRANSACTION", "ROLLBACK", "SAVEPOINT a", 'SAVEPOINT "b"', "RELEASE A",
    "RELEASE SAVEPOINT b", "ROLLBACK TO a", "", "-- nothing", "SELEC 1", "SELECT 1; SELECT 2", "SELECT ?", "SELECT * FROM t ORDER BY id; -- ?",
    "SELECT * FROM log ORDER BY v", "SELECT * FROM child", "/* ? */ DELETE FROM t", "DELETE FROM child", "INSERT INTO child VALUES (1)",
    "UPDATE t SET v = v || 'x' RETURNING v", "INSERT INTO t VALUES ('x', 1)", "PRAGMA foreign_keys", "PRAGMA foreign_keys = OFF",
    "PRAGMA foreign_keys = ON", "PRAGMA table_info(t)", "CREATE TABLE u(a)", "DROP TABLE u", "PRAGMA user_version = 3",
    "PRAGMA user_version", "WITH x(a) AS (VALUES (1)) SELECT a, a FROM x",
)] + [
    ("commit",), ("rollback",),
    ("execute", "INSERT INTO t VALUES (?, ?)", (1, "é")),
    ("execute", "REPLACE INTO t VALUES (:id, @v || :id)", {"id": 2, "v": 0.5, "unused": 1}),
    ("execute", "SELECT ?2, ?1, ?, '?'", [True, bytearray(b"\0"), None]),
    ("execute", "SELECT :a", {}), ("execute", "SELECT ?", (2**63,)), ("execute", "SELECT ?", (1, 2)),
    ("executemany", "INSERT INTO log VALUES (?)", [(1,), (2,)]), ("executemany", "SELECT ?", [(1,)]),
    ("executescript", "BEGIN; DELETE FROM log; COMMIT"), ("executescript", "BEGIN; INSERT INTO log VALUES (3)"),
    ("executescript", "INSERT INTO log VALUES (4); oops; INSERT INTO log VALUES (5)"),
]


@pytest.fixture
def db(node):
    with closing(rqlited.connect(hosts(node.start()))) as db:
        db.executescript(SCHEMA)
        yield db


def observe(db, method, *arguments):
    try:
        cursor = getattr(db, method)(*arguments)
        return cursor and (cursor.fetchall(), cursor.description, cursor.rowcount), db.in_transaction, db.total_changes
    except (sqlite3.Error, OverflowError) as error:
        return type(error), getattr(error, "sqlite_errorname", None), db.in_transaction


@pytest.mark.parametrize("seed, isolation_level", list(enumerate(["", None, "IMMEDIATE"])))
def test_random_programs_behave_as_in_sqlite3(db, seed, isolation_level):
    reference = sqlite3.connect(":memory:", isolation_level=isolation_level, cached_statements=0)
    reference.executescript(SCHEMA)
    db.isolation_level = isolation_level
    steps = random.Random(seed).choices(STEPS, k=800)
    for i, step in enumerate(steps):
        assert observe(db, *step) == observe(reference, *step), steps[max(0, i - 8):i + 1]


def test_factories_adapters_and_converters(db, node):
    db.row_factory = sqlite3.Row
    assert db.execute("INSERT INTO t VALUES (7, CAST(x'ff' AS TEXT))").lastrowid == 7
    with pytest.raises(rqlited.OperationalError, match="UTF-8"):
        db.execute("SELECT v FROM t").fetchall()
    db.text_factory = bytes
    row = db.execute("SELECT * FROM t").fetchone()
    assert (row["ID"], row[-1], dict(row)) == (7, b"\xff", {"id": 7, "v": b"\xff"})
    db.commit()
    typed, day = rqlited.connect(hosts(node), detect_types=rqlited.PARSE_DECLTYPES | rqlited.PARSE_COLNAMES), datetime.date(2024, 2, 29)
    typed.executescript("CREATE TABLE days(d DATE); INSERT INTO days VALUES ('2024-02-29')")
    assert typed.execute('SELECT d, ? AS "x [date]" FROM days', (day,)).fetchall() == [(day, day)]


def test_parameters_survive_at_each_encoding_boundary(db):
    values = [sign * 2**bits + offset for bits in range(63) for sign in (1, -1) for offset in (-1, 0)] + [2**63 - 1, -2**63]
    values += [unit * size for unit in ("x", "é", b"\0") for size in (0, *range(124, 130), *range(16380, 16386))] + [0.1, float("inf"), None]
    assert db.execute("SELECT " + ",".join("?" * len(values)), values).fetchall() == [tuple(values)]


def test_executemany_is_atomic(db):
    with pytest.raises(rqlited.IntegrityError):
        db.executemany("INSERT INTO t(v) VALUES (?)", [(1,), (2,), (1,)])
    assert db.execute("SELECT * FROM t").fetchall() == []


@pytest.mark.parametrize("values", ["(?, ?) -- note", "(:a, :b);", "(?2, ?1)", "(?, ? + 1)", "(?, ?) ON CONFLICT DO NOTHING"])
def test_bulk_insert_matches_sqlite3(db, values):
    reference = sqlite3.connect(":memory:")
    reference.executescript(SCHEMA)
    rows = [{"b": -i, "a": i} if ":" in values else (i, -i) for i in range(1234)]
    for step in ("executemany", "INSERT INTO t VALUES " + values, rows), ("execute", "SELECT *, changes() FROM t ORDER BY id"):
        assert observe(db, *step) == observe(reference, *step)


@pytest.mark.parametrize("level", ["", None])
def test_bulk_insert_keeps_the_boundaries_of_statements_that_can_observe_them(db, level):
    def outcome(connection, schema):
        connection.isolation_level = level
        connection.executescript(f"PRAGMA foreign_keys=ON; DROP TABLE IF EXISTS b; CREATE {schema}")
        try:
            connection.executemany("INSERT INTO b(id, up) VALUES (?, ?)", [(i, 1051 if i == 1050 else None) for i in range(1500)])
        except sqlite3.IntegrityError as error:
            return str(error)
        return connection.execute("SELECT * FROM b").fetchall()

    trigger = "; CREATE TRIGGER g AFTER INSERT ON b BEGIN UPDATE b SET up = %s WHERE id = new.id; END"
    for schema in ("TABLE b(id INTEGER PRIMARY KEY, up REFERENCES b)", "TABLE b(id, up, c DEFAULT (changes() = 100))",
                   "TABLE b(id, up, CHECK (id = 0 OR changes() = 1))", "TABLE b(id PRIMARY KEY, up)" + trigger % "(SELECT count(*) FROM b)",
                   "TABLE b(id INTEGER PRIMARY KEY AUTOINCREMENT, up)" + trigger % "(SELECT seq FROM sqlite_sequence WHERE name = 'b')",
                   "VIRTUAL TABLE b USING fts5(id, up)", "TEMP TABLE b(id INTEGER PRIMARY KEY, up REFERENCES b)"):
        assert outcome(db, schema) == outcome(sqlite3.connect(":memory:"), schema), schema


def test_bulk_inserts_replicate_after_a_concurrent_write(cluster):
    leader = cluster.start(2).leader()
    leader.execute("CREATE VIRTUAL TABLE f USING fts5(v)", "CREATE TABLE other(v)")
    with rqlited.connect(hosts(leader), concurrent=True) as db:
        db.execute("BEGIN").execute("CREATE TABLE t(v)")
        for table in "tf":
            db.executemany(f"INSERT INTO {table} VALUES (?)", zip(range(1500)))
        leader.execute("INSERT INTO other VALUES (zeroblob(100000))")
    assert leader.one("SELECT count(*) FROM f") == 1500
    cluster.wait_same("SELECT * FROM t UNION ALL SELECT * FROM f")


@pytest.mark.parametrize("returning", ["", "RETURNING id"])
def test_executemany_of_several_requests_is_atomic(db, node, returning):
    sql, rows = "INSERT INTO t(v) VALUES (?) " + returning, [(f"{i:20000}",) for i in range(100)]
    assert db.executemany(sql, rows[:50]).rowcount == 50
    with pytest.raises(rqlited.IntegrityError):
        db.executemany(sql, reversed(rows))
    db.commit()
    assert node.one("SELECT count(*) FROM t") == 50


def test_a_large_request_is_not_abandoned_early(db, monkeypatch):
    db.isolation_level = None
    monkeypatch.setattr("rqlited._transport._SHORT_PATIENCE", 0)
    assert db.executemany("INSERT INTO log VALUES (? + 0)", zip(range(30_000))).rowcount == 30_000
    assert not db._transport.in_doubt


@pytest.mark.soak
def test_bulk_insert_fits_a_transaction(db, node):
    with db:
        db.execute("CREATE TABLE unrelated(v DEFAULT (changes()))")
        db.executemany("INSERT INTO log VALUES (?)", zip(range(600_000)))
    assert node.one("SELECT sum(v) FROM log") == sum(range(600_000))


def test_bulk_insert_whose_rows_read_a_counter_fits_without_groups(db, node):
    with db:
        db.execute("CREATE TABLE b(v, c DEFAULT (changes()))").executemany("INSERT INTO b(v) VALUES (?)", zip(range(600_000)))
    assert node.one("SELECT count(*) FROM b WHERE c <= 1") == 600_000


@pytest.mark.soak
def test_bulk_insert_of_wide_rows_fits_a_transaction(db, node):
    with db:
        db.execute("CREATE TABLE wide(a, b, c, d, e, f, g, h, i, j)")
        db.executemany("INSERT INTO wide VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", [(7,) * 10] * 150_000)
    assert node.one("SELECT sum(j) FROM wide") == 7 * 150_000


def test_rows_stream_and_survive_other_statements(db):
    assert db.execute(ENDLESS).fetchmany(50_000)[-1] == (50_000,)
    cursor = db.execute(ENDLESS + " LIMIT 100000")
    assert db.execute("SELECT zeroblob(5000000)").fetchone() == (bytes(5_000_000),)
    assert sum(1 for _ in cursor) == 100_000
    cursor.execute(ENDLESS + " WHERE json(iif(i < 100000, 1, 'x'))")
    with pytest.raises(rqlited.OperationalError, match="JSON"):
        cursor.fetchall()
    db.close()
    with pytest.raises(rqlited.ProgrammingError, match="closed"):
        cursor.execute("SELECT 1")


def test_rows_stream_inside_a_transaction_on_request(db, node):
    cursor = db.cursor()
    cursor.stream = True
    db.execute("INSERT INTO log VALUES (1)")
    for _ in range(2):  # the first result is abandoned
        assert cursor.execute(f"SELECT i, zeroblob(10000) FROM ({ENDLESS} LIMIT 1000)").fetchone()[0] == 1
    db.commit()
    assert (len(cursor.fetchall()), node.query("SELECT * FROM log")) == (999, [[1]])
    assert cursor.execute("BEGIN").execute(ENDLESS).fetchone() == (1,)


def test_conflict_and_lock_have_their_own_errors(db, node):
    with pytest.raises(rqlited.TransactionConflict), db:
        db.execute("BEGIN CONCURRENT").execute("INSERT INTO t VALUES (1, 'mine')")
        node.execute("INSERT INTO t VALUES (1, 'theirs')")
    db.execute("BEGIN IMMEDIATE")
    with pytest.raises(rqlited.DatabaseLocked):
        rqlited.connect(hosts(node), timeout=0, isolation_level="IMMEDIATE").execute("DELETE FROM t")


def test_statement_that_rolls_back_is_not_a_conflict(db):
    with pytest.raises(rqlited.IntegrityError):
        db.transact(lambda db: db.execute("INSERT OR ROLLBACK INTO t(v) VALUES (1), (1)"))
    assert db.execute("SELECT * FROM t").fetchall() == []


def test_statement_that_rolls_back_ends_the_transaction_as_in_sqlite3(db):
    plain = sqlite3.connect(":memory:")
    plain.executescript(SCHEMA)
    for sql in "INSERT INTO t VALUES (1, 1)", "INSERT OR ROLLBACK INTO t VALUES (1, 2)", "SELECT * FROM t":
        assert observe(db, "execute", sql) == observe(plain, "execute", sql)


def test_transact_loses_no_update(db, node):
    def increment(db):
        db.execute("UPDATE t SET v = ?", db.execute("SELECT v + 1 FROM t").fetchone())

    node.execute("INSERT INTO t VALUES (1, 0)")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: rqlited.connect(hosts(node)).transact(increment), range(40)))
    assert node.one("SELECT v FROM t") == 40


def test_changes_start_from_a_snapshot_or_position(db, node):
    node.execute("INSERT INTO t VALUES (1, x'00')")
    with db.changes(snapshot=True, tables=["t"]) as stream:
        assert stream.position is None and next(stream).after == {"id": 1, "v": b"\0"}
        node.execute("UPDATE t SET v = 2")
        node.execute("DELETE FROM t")
        assert next(stream).op == "update"
    with pytest.raises(rqlited.PositionUnavailable, match="another cluster"):
        db.changes(since=stream.position, cluster_id=stream.cluster_id ^ 1)
    resumed = db.changes(since=stream.position, cluster_id=stream.cluster_id, tables=["t"])
    change = next(resumed)
    assert (change.op, change.before, change.after) == ("delete", {"id": 1, "v": 2}, None)
    with ThreadPoolExecutor() as pool:
        rest = pool.submit(list, resumed)
        db.close()
        assert rest.result() == []


@pytest.mark.soak
def test_a_cancelled_call_keeps_the_connection_to_a_busy_node(db, node, monkeypatch):
    async def main():
        async with rqlited.aio.connect(hosts(node)) as db:
            call = asyncio.ensure_future(db.execute(ENDLESS + " WHERE i < 0"))
            on_control = rqlited._http2.Channel._on_control

            def cancel_after_a_ping(channel, current, kind, *rest):
                on_control(channel, current, kind, *rest)
                if kind == rqlited._http2._PING:
                    call.cancel()

            monkeypatch.setattr(rqlited._http2.Channel, "_on_control", cancel_after_a_ping)
            monkeypatch.delattr(rqlited._sockets.AsyncSocket, "open")
            with pytest.raises(asyncio.CancelledError):
                await call
            assert await (await db.execute("SELECT 7")).fetchall() == [(7,)]
            while "i < 0" in str(node.get("/db/activity").json):
                await asyncio.sleep(0.01)
    asyncio.run(asyncio.wait_for(main(), 60))


def test_asyncio_interface(db, node):
    async def main():
        async with rqlited.aio.connect(hosts(node)) as db, db.changes() as changes:
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(changes.__anext__(), 0.01)
            await asyncio.gather(*(db.execute("INSERT INTO t VALUES (?, NULL)", (i,)) for i in range(10)))
            await db.commit()
            assert (await changes.__anext__()).after == {"id": 0, "v": None}
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(db.execute(ENDLESS + " WHERE i < 0"), 0.05)
            async with db.execute(ENDLESS + " LIMIT 50000") as cursor:
                assert await cursor.fetchone() == (1,)
                assert len([row async for row in cursor]) == 49_999
            with pytest.raises(rqlited.IntegrityError):
                await db.transact(lambda db: db.execute("INSERT INTO t VALUES (1, 1)"))
            await db.executemany("DELETE FROM t WHERE id = ?", [(1,), (2,)])
    asyncio.run(main())
    assert node.one("SELECT count(*) FROM t") == 8


def test_users_over_mutual_tls(node, directory):
    url = start_secure(node, directory)
    reader, writer, unknown = (rqlited.connect(f"rqlited://{user}:p%40ss@{url}") for user in ("query", "execute", "other"))
    with writer:
        writer.execute("CREATE TABLE t(v)").execute("INSERT INTO t VALUES (1)")
    assert reader.transact(lambda db: db.execute("PRAGMA table_info(t)").execute("SELECT v FROM t").fetchall()) == [(1,)]
    for db, sql in (reader, "DELETE FROM t"), (writer, "SELECT 1"), (unknown, "SELECT 1"):
        with pytest.raises(rqlited.AccessDenied):
            db.execute(sql)
    with pytest.raises(rqlited.Unavailable, match="(?i)certificate"):
        rqlited.connect(url, tls_ca=None)


@pytest.mark.parametrize("url", ["", "{},", "{}x", "{}/db", "http://{}", "{}?levle=none", "{}?level=x", "{}?tls=maybe", "{}?timeout=-1"])
def test_invalid_url_is_rejected(node, url):
    with pytest.raises(rqlited.ProgrammingError):
        rqlited.connect(url.format(hosts(node)))


def test_a_legacy_rename_comes_with_its_pragmas(db, node):
    node.execute("CREATE TABLE before_rename(a)")
    with db.changes(ddl=True) as stream:
        node.execute("PRAGMA legacy_alter_table=ON", "ALTER TABLE before_rename RENAME TO b", "PRAGMA foreign_keys=ON", "ALTER TABLE b RENAME TO c")
        assert [(change.legacy_alter_table, change.foreign_keys) for change in (next(stream), next(stream))] == [(True, False), (True, True)]


def test_connections_share_a_tls_context_until_a_file_changes(node, directory, monkeypatch):
    url = "all:p%40ss@" + start_secure(node, directory)
    authority = Path(rqlited._options.parse(url, {}).tls_ca)
    monkeypatch.setenv("SSL_CERT_FILE", str(authority))
    for options in {}, {"tls_ca": None}:
        with closing(rqlited.connect(url, **options)) as first, closing(rqlited.connect(url, **options)) as second:
            assert first._transport._tls is second._transport._tls
    authority.write_bytes(Path(rqlited._options.parse(url, {}).tls_cert).read_bytes())
    for options in {}, {"tls_ca": None}:
        with pytest.raises(rqlited.Unavailable, match="certificate verify failed"):
            rqlited.connect(url, **options)
