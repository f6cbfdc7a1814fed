"""rqlite-run locks as SQLite does: an unfinished statement holds its snapshot, and rowids appear in order."""
import os
import signal
from pathlib import Path

import pytest
from conftest import PATIENCE, freeze_process, wait_until
from run_fixtures import PROGRAMS, PYTHON, app, costly_with_replica, each_route, launcher  # noqa: F401 (fixtures)

pytestmark = pytest.mark.usefixtures("each_route")

TABLES = ("CREATE TABLE t(id INTEGER PRIMARY KEY, x)", "INSERT INTO t(x) VALUES(10), (20), (30)",
          "CREATE TABLE q(id INTEGER PRIMARY KEY AUTOINCREMENT, v)")
STALE = "SQLITE_BUSY_SNAPSHOT: database is locked"


def start(db, sql="SELECT id, x FROM t"):
    assert db.evaluate(f"globals().update(cursor=db.execute({sql!r}))") is None


def finish(db):
    assert db.evaluate("cursor.close()") is None


def freeze(db):
    """Stops the application, and returns a function that lets it go on."""
    child = int(Path(f"/proc/{db.process.pid}/task/{db.process.pid}/children").read_text())
    freeze_process(child)
    return lambda: os.kill(child, signal.SIGCONT)


@pytest.mark.soak("replica")
def test_interleaved_calls_equal_those_on_a_wal_file(app):
    first, count = os.environ.get("SEED", "1"), int(os.environ.get("ROUNDS", "40"))
    output = app.run(PYTHON, PROGRAMS / "interleave.py", first, str(count), timeout=PATIENCE + count).stdout
    complete, busy, stale, moved = map(int, output.split())
    assert complete == count
    assert count < 40 or (busy and stale and moved)
    assert not app.uses_replica or app.reads()["local"] > count * 5


def test_a_select_that_is_read_to_its_end_is_one_request(app, node):
    def requests():
        status = node.get("/status").json["store"]["transactions"]
        return node.get("/debug/vars").json["http"]["query_stmts_rx"], status["begun"]

    db = app.connect()
    db(*TABLES, "SELECT * FROM t")
    statements, transactions = requests()
    assert db(*["SELECT * FROM t"] * 20) == [(1, 10), (2, 20), (3, 30)]
    assert requests() == (statements + (0 if app.uses_replica else 20), transactions)


@pytest.mark.parametrize("query", ["SELECT id, x FROM t", "SELECT id, x, random(), strftime('%f') FROM t"])
def test_a_loop_writes_until_another_client_changes_its_rows(app, node, query):
    db = app.connect()
    db(*TABLES)
    start(db, query)
    for row in 1, 3:
        node.execute("INSERT INTO q(v) VALUES(1)")
        assert db(f"UPDATE t SET x = 0 WHERE id = {row}") == []
    node.execute("UPDATE t SET x = x + 100 WHERE id = 2")
    assert db("UPDATE t SET x = 21 WHERE id = 2") == STALE
    assert db("SELECT x FROM t") == [(0,), (20,), (0,)]
    finish(db)
    assert db("SELECT x FROM t") == [(0,), (120,), (0,)]


@pytest.mark.parametrize("query", ["SELECT id, x FROM t WHERE x < 25", "SELECT id, x FROM t ORDER BY x LIMIT 2"])
def test_a_loop_checks_the_rows_that_its_own_write_took_out_of_the_result(app, node, query):
    db = app.connect()
    db(*TABLES)
    start(db, query)
    assert db("UPDATE t SET x = 50 WHERE id = 1") == []
    node.execute("INSERT INTO q(v) VALUES(1)")
    assert db("UPDATE t SET x = 60 WHERE id = 1") == []
    node.execute("UPDATE t SET x = x + 100 WHERE id = 1")
    assert db("UPDATE t SET x = 11 WHERE id = 1") == STALE
    assert node.one("SELECT x FROM t WHERE id = 1") == 160


def test_a_loop_with_many_reads_survives_commits_to_other_tables(app, node):
    db = app.connect()
    db(*TABLES)
    start(db)
    db(*["SELECT x FROM t WHERE id = 3"] * 300)
    node.execute("INSERT INTO q(v) VALUES(1)")
    assert db("DELETE FROM t WHERE id = 1") == []
    node.execute("UPDATE t SET x = 0 WHERE id = 3")
    assert db("DELETE FROM t WHERE id = 2") == STALE


@pytest.mark.parametrize("sql", ["DELETE FROM t WHERE x = 99", "CREATE TABLE IF NOT EXISTS t(a)", "INSERT OR IGNORE INTO t VALUES(1, 0)"])
def test_a_write_that_changes_nothing_makes_a_loop_repeat_no_read(app, node, sql):
    def transactions_of_a_write():
        before = node.get("/status").json["store"]["transactions"]["begun"]
        assert db("UPDATE t SET x = x + 1") == []
        return node.get("/status").json["store"]["transactions"]["begun"] - before

    db = app.connect()
    db(*TABLES)
    start(db)
    alone = transactions_of_a_write()
    node.execute(sql)
    assert transactions_of_a_write() == alone


@pytest.mark.parametrize("begin, end", [(["BEGIN", "SAVEPOINT s"], ["RELEASE s", "COMMIT"]), (["SAVEPOINT s"], ["RELEASE s"])])
def test_only_the_write_fails_on_a_stale_snapshot(app, node, begin, end):
    db = app.connect()
    db(*TABLES)
    start(db)
    node.execute("UPDATE t SET x = 1")
    assert db(*begin, "DELETE FROM t") == STALE
    finish(db)
    assert db("ROLLBACK TO s", "SELECT sum(x) FROM t") == [(60,)]
    assert db(*end, "SELECT sum(x) FROM t") == [(3,)]


@pytest.mark.parametrize("name", ["user_version", "main.application_id"])
def test_header_pragmas_use_the_snapshot(app, node, name):
    db = app.connect()
    db(*TABLES)
    start(db)
    assert db(f"PRAGMA {name} = 1") == []
    node.execute(f"PRAGMA {name} = 5")
    assert db(f"PRAGMA {name}") == [(1,)]
    assert db(f"PRAGMA {name} = 2") == STALE
    finish(db)
    assert db(f"PRAGMA {name}") == [(5,)]


def test_a_blob_handle_holds_its_snapshot(app, node):
    db = app.connect()
    db(*TABLES, "INSERT INTO q(v) VALUES(x'00')")
    db.evaluate("globals().update(cursor=db.blobopen('q', 'v', 1, readonly=True))")
    node.execute("UPDATE q SET v = x'05'")
    assert db("SELECT v FROM q") == [(b"\0",)]
    assert db("UPDATE q SET v = x'01'") == STALE
    finish(db)
    assert db("SELECT v FROM q") == [(b"\5",)]


@pytest.mark.parametrize("begin", [[], ["BEGIN"], ["BEGIN", "SELECT * FROM t"], ["SAVEPOINT s"]])
def test_a_writable_blob_handle_holds_the_lease(app, node, begin):
    db, other = app.connect(), app.connect()
    db(*TABLES, "INSERT INTO q(v) VALUES(x'0000')", *begin)
    assert db.evaluate("globals().update(cursor=db.blobopen('q', 'v', 1))") is None
    assert other("PRAGMA busy_timeout=0", "UPDATE q SET v = x'0505'") == "SQLITE_BUSY: database is locked"
    assert db.evaluate("cursor.write(b'a')") is None
    assert other("SELECT v FROM q") == [(b"\0\0",)]
    finish(db)
    assert db.evaluate("db.commit()") is None
    assert other("UPDATE t SET x = 0", "SELECT v FROM q") == [(b"a\0",)]


@costly_with_replica
def test_heartbeats_keep_the_snapshot_longer_than_that_of_a_frozen_client(app, node):
    live, frozen = app.connect(), app.connect()
    live(*TABLES)
    start(live)
    node.execute("UPDATE t SET x = 1")
    start(frozen)
    thaw = freeze(frozen)
    node.execute("UPDATE t SET x = 2")
    wait_until(lambda: node.get("/status").json["store"]["transactions"]["kept_snapshots"] == (0 if app.uses_replica else 1), "the expiry")
    thaw()
    assert live("SELECT sum(x) FROM t") == [(60,)]
    assert ((3,) if app.uses_replica else "lost the snapshot") in frozen("SELECT sum(x) FROM t")
    finish(frozen)
    assert frozen("SELECT sum(x) FROM t") == [(6,)]


@costly_with_replica
def test_a_loop_survives_leader_changes(brisk, cluster, launcher):
    cluster.start()
    launcher.nodes = cluster.alive()
    db = launcher.connect()
    db(*TABLES)
    start(db)
    old = cluster.leader().kill()
    cluster.leader().write("INSERT INTO q(v) VALUES(1)")
    assert db("SELECT sum(x) FROM t") == [(60,)]
    assert db("UPDATE t SET x = 11 WHERE id = 1") == []
    old.start()
    cluster.leader().kill()
    assert db("UPDATE t SET x = 21 WHERE id = 2", "SELECT sum(x) FROM t") == [(62,)]


def test_a_temp_write_takes_the_lease_only_with_a_trigger_on_temp(app):
    db, other = app.connect(), app.connect()
    db(*TABLES, "PRAGMA busy_timeout=0", "CREATE TEMP TABLE x(v)", "CREATE TEMP TRIGGER copy AFTER INSERT ON q BEGIN INSERT INTO x VALUES(0); END")
    assert other("PRAGMA busy_timeout=0", "BEGIN IMMEDIATE") == db("INSERT INTO x VALUES(1)", "BEGIN", "INSERT INTO x VALUES(2)") == []
    assert other("COMMIT", "INSERT INTO t(x) VALUES(40)") == db("COMMIT") == []
    db("CREATE TEMP TRIGGER back AFTER INSERT ON X BEGIN DELETE FROM t WHERE id = new.v; END", "BEGIN", "INSERT INTO x VALUES(3)")
    assert other("BEGIN IMMEDIATE") == "SQLITE_BUSY: database is locked"
    assert db("COMMIT", "SELECT (SELECT sum(v) FROM x), sum(x) FROM t") == [(6, 70)]


def test_a_transaction_that_began_with_a_savepoint_takes_the_lease(app, node):
    db, other = app.connect(), app.connect()
    assert db(*TABLES, "SAVEPOINT s", "SELECT * FROM t", "INSERT INTO q(v) VALUES('a')") == []
    for sql in "BEGIN IMMEDIATE", "INSERT INTO q(v) VALUES('b')":
        assert other("PRAGMA busy_timeout=0", sql) == "SQLITE_BUSY: database is locked"
    assert db("RELEASE s") == other("INSERT INTO q(v) VALUES('b')") == []
    assert node.query("SELECT * FROM q") == [[1, "a"], [2, "b"]]


@pytest.mark.parametrize("then", ["SELECT 1", "DELETE FROM q WHERE v = 'b'"])
@costly_with_replica
def test_a_transaction_that_lost_the_lease_commits_no_lower_id(app, node, then):
    db, other = app.connect(), app.connect()
    assert db(*TABLES, "BEGIN IMMEDIATE", "INSERT INTO q(v) VALUES('a')") == []
    thaw = freeze(db)
    other("BEGIN IMMEDIATE", "INSERT INTO q(v) VALUES('b'), ('c')", "COMMIT", then)
    thaw()
    assert db("COMMIT") == STALE
    assert db("ROLLBACK", "INSERT INTO q(v) VALUES('d')", "SELECT * FROM q WHERE v <> 'b'") == [(2, "c"), (3, "d")]


@costly_with_replica
def test_a_loop_that_lost_the_lease_overwrites_nothing(app, node):
    db = app.connect()
    db(*TABLES)
    start(db)
    assert db("BEGIN", "UPDATE t SET x = 21 WHERE id = 2") == []
    finish(db)
    thaw = freeze(db)
    node.execute("UPDATE t SET x = x + 100 WHERE id = 2")
    thaw()
    assert db("COMMIT") == STALE
    assert node.one("SELECT x FROM t WHERE id = 2") == 120


@costly_with_replica
def test_a_transaction_that_lost_the_lease_to_an_unrelated_write_is_replayed(app, node):
    db = app.connect()
    assert db(*TABLES, "BEGIN IMMEDIATE", "UPDATE t SET x = x + 1 WHERE id = 2") == []
    thaw = freeze(db)
    node.execute("INSERT INTO q(v) VALUES('a')")
    thaw()
    assert db("COMMIT", "SELECT x FROM t WHERE id = 2") == [(21,)]


def test_an_insert_with_returning_is_two_requests(app, node):
    def requests():
        counts = node.get("/debug/vars").json["http"]
        return counts["executions"] + counts["queries"]

    db = app.connect()
    db(*TABLES, "INSERT INTO t(x) VALUES(0) RETURNING id")
    before = requests()
    assert db(*["INSERT INTO t(x) VALUES(0) RETURNING id"] * 20) == [(24,)]
    assert 40 <= requests() - before < 50  # some may be heartbeats
    assert db("INSERT OR FAIL INTO t VALUES(30, 0), (1, 0) RETURNING id").startswith("SQLITE_CONSTRAINT")
    assert db("INSERT OR ROLLBACK INTO t VALUES(31, 0), (1, 0) RETURNING id").startswith("SQLITE_CONSTRAINT")
    assert node.one("SELECT max(id) FROM t") == 30


@costly_with_replica
def test_an_unfinished_insert_with_returning_survives_a_leader_change(brisk, cluster, launcher):
    cluster.start()
    launcher.nodes = cluster.alive()
    db = launcher.connect()
    db(*TABLES)
    start(db, "INSERT INTO q(v) VALUES(random()), (strftime('%f')), (3) RETURNING id, v")
    assert cluster.leader().one("SELECT count(*) FROM q") == 0
    cluster.leader().kill()
    rows = db.evaluate("[list(row) for row in cursor]")
    assert len(rows) == 3 and cluster.leader().query("SELECT * FROM q") == rows
