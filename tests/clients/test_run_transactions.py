"""Under rqlite-run, applications need not retry: leases, replay and failover."""
import pytest
from activity import ENDLESS, ENDLESS_WRITE, background, cancel, wait_listed
from conftest import wait_until
from run_fixtures import app, each_route, launcher  # noqa: F401 (fixtures)

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "INSERT INTO t(v) VALUES(1), (2)"
STALE = "SQLITE_BUSY_SNAPSHOT: database is locked"


def test_a_live_client_keeps_its_lease_and_a_dead_one_loses_it(app, node):
    holder, waiter = app.connect(), app.connect()
    assert holder(*TABLE, "BEGIN", "DELETE FROM t") == []
    assert waiter("PRAGMA busy_timeout=2500", "BEGIN IMMEDIATE") == "SQLITE_BUSY: database is locked"
    assert waiter("PRAGMA busy_timeout=0", "BEGIN", "DELETE FROM t") == "SQLITE_BUSY: database is locked"
    holder.process.kill()
    assert waiter("PRAGMA busy_timeout=20000", "INSERT INTO t(v) VALUES(3)", "COMMIT") == []
    assert node.query("SELECT v FROM t") == [[1], [2], [3]]


def test_an_autocommit_write_is_busy_while_another_client_writes(app, node):
    holder, db = app.connect(), app.connect()
    assert holder(*TABLE, "BEGIN", "DELETE FROM t") == []
    for timeout in 0, 50:
        assert db(f"PRAGMA busy_timeout={timeout}", "INSERT INTO t(v) VALUES(3)") == "SQLITE_BUSY: database is locked"
    assert holder("COMMIT", "SELECT * FROM t") == []


def test_temp_writes_need_no_lease(app, node):
    other, db = app.connect(), app.connect()
    assert other(*TABLE, "PRAGMA busy_timeout=0", "BEGIN IMMEDIATE") == []
    assert db("PRAGMA busy_timeout=0", "CREATE TEMP TABLE x(v)", "BEGIN", "INSERT INTO x VALUES(3)", "COMMIT") == []
    assert other("COMMIT") == db("BEGIN", "SELECT * FROM x", "INSERT INTO x VALUES(4)") == other("DELETE FROM t") == []
    assert db("INSERT INTO t(v) SELECT v FROM x") == []
    assert other("BEGIN IMMEDIATE") == "SQLITE_BUSY: database is locked"
    assert db("COMMIT", "SELECT v FROM t") == [(3,), (4,)]


def test_an_unrelated_temp_table_stops_no_update_after_a_restart(app, node):
    db = app.connect()
    assert db(*TABLE, "CREATE TABLE sales AS SELECT 1 v", "CREATE TEMP TABLE ids(v)", "CREATE TEMP TABLE copy AS SELECT * FROM sales") == []
    node.restart()
    assert db("UPDATE t SET v = 9 WHERE id = 1", "SELECT v FROM t WHERE id = 1") == [(9,)]
    assert "was lost" in db("UPDATE sales SET v = 2")


def test_a_write_after_a_read_fails_only_if_that_read_is_stale(app, node):
    db = app.connect()
    assert db(*TABLE, "BEGIN", "SELECT v FROM t WHERE id = 1") == [(1,)]
    node.execute("INSERT INTO t(v) VALUES(3)")
    assert db("INSERT INTO t(v) VALUES(4)", "COMMIT", "BEGIN", "SELECT max(id) FROM t") == [(4,)]
    node.execute("INSERT INTO t(v) VALUES(5)")
    assert db("DELETE FROM t") == db("DELETE FROM t") == STALE
    assert db("SELECT count(*) FROM t") == [(4,)]
    assert db("COMMIT") == STALE
    assert db("ROLLBACK", "SELECT count(*) FROM t") == [(5,)]


def test_a_stale_write_that_succeeds_later_is_committed(app, node):
    db = app.connect()
    assert db(*TABLE, "BEGIN", "SELECT max(id) FROM t") == [(2,)]
    node.execute("INSERT INTO t(v) VALUES(3)")
    assert db("UPDATE t SET v = 0") == STALE
    assert db("SELECT max(id) FROM t") == [(2,)]
    node.execute("DELETE FROM t WHERE id = 3")
    assert db("UPDATE t SET v = 0", "COMMIT") == []
    assert node.query("SELECT v FROM t") == [[0], [0]]


def test_rollback_to_a_savepoint_recovers_from_a_stale_write(app, node):
    db = app.connect()
    assert db(*TABLE, "BEGIN", "SELECT max(id) FROM t") == [(2,)]
    node.execute("INSERT INTO t(v) VALUES(3)")
    assert db("SAVEPOINT a", "DELETE FROM t") == STALE
    assert db("ROLLBACK TO a", "RELEASE a", "COMMIT", "SELECT count(*) FROM t") == [(3,)]


def test_a_write_after_a_read_can_be_repeated_when_the_lease_is_free(app, node):
    holder, db = app.connect(), app.connect()
    assert holder(*TABLE, "BEGIN IMMEDIATE") == []
    assert db("PRAGMA busy_timeout=0", "BEGIN", "SELECT v FROM t", "DELETE FROM t") == "SQLITE_BUSY: database is locked"
    assert holder("COMMIT") == db("DELETE FROM t", "ROLLBACK") == []
    assert db("BEGIN", "SELECT random() FROM t", "DELETE FROM t WHERE id = 1", "COMMIT") == []
    assert node.query("SELECT v FROM t") == [[2]]


@pytest.mark.parametrize("begin, end", [("BEGIN", "COMMIT"), ("SAVEPOINT a", "RELEASE a")])
def test_replay_hides_a_leader_change(brisk, cluster, launcher, begin, end):
    cluster.start()
    launcher.nodes = cluster.alive()
    db = launcher.connect()
    db.evaluate("db.create_function('f', 1, str, deterministic=True)")
    rows = db(*TABLE, begin, "INSERT INTO t(v) VALUES(f(random())), (strftime('%f'))", "INSERT INTO t(v) VALUES(random())", "SELECT * FROM t")
    cluster.leader().kill()
    assert db(end) == []
    assert cluster.leader().query("SELECT * FROM t") == [list(row) for row in rows]


@pytest.mark.usefixtures("each_route")
def test_a_replay_with_other_results_applies_nothing(app, node):
    db = app.connect()
    assert db(*TABLE, "BEGIN", "DELETE FROM t WHERE id = 1", "SELECT v FROM t") == [(2,)]
    node.kill().start().execute("UPDATE t SET v = 9")
    assert db("COMMIT") == db("COMMIT") == STALE
    assert db("ROLLBACK", "SELECT v FROM t") == [(9,), (9,)]


def test_an_unavailable_cluster_is_an_error_and_the_connection_recovers(app, node):
    db = app.connect("--timeout", "1s")
    assert db(*TABLE) == []
    node.kill()
    assert db("DELETE FROM t").startswith("SQLITE_IOERR: the cluster is unavailable")
    node.start()
    assert db("SELECT count(*) FROM t") == [(2,)]


def interrupt(db, sql, *listed_as):
    result = background(db.evaluate, f"interrupt_on_next_line() or db.execute({sql!r}).fetchall()")
    wait_listed(*listed_as)
    print(file=db.process.stdin, flush=True)
    assert (result(), db.evaluate("db.in_transaction")) == ("SQLITE_INTERRUPT: interrupted", False)


@pytest.mark.usefixtures("each_route")
def test_interrupt_stops_a_write_or_its_wait_for_the_lease(app, node):
    holder, db = app.connect(), app.connect()
    assert holder("CREATE TABLE t(a)", "BEGIN", "INSERT INTO t VALUES(1)") == db("BEGIN", "SELECT * FROM t") == []
    interrupt(db, "INSERT INTO t VALUES(2)", node, "BEGIN IMMEDIATE", "waiting")
    interrupt(holder, ENDLESS_WRITE, node)
    interrupt(db, ENDLESS_WRITE, node)
    assert db("INSERT INTO t VALUES(3)", "SELECT * FROM t") == [(3,)]


def test_cancelled_work_is_not_replayed(app, node):
    db = app.connect()
    read = background(db, *TABLE, "BEGIN", "SELECT * FROM t", ENDLESS)
    cancel(node, wait_listed(node))
    assert (read(), db("DELETE FROM t")) == ("SQLITE_INTERRUPT: statement cancelled", [])
    cancel(node, wait_listed(node, "DELETE", "idle"))
    wait_until(lambda: node.get("/status").json["store"]["transactions"]["open"] == 0, "the rollback")
    assert db("COMMIT").startswith("SQLITE_INTERRUPT: transaction cancelled")
    assert db("BEGIN", "SELECT count(*) FROM t") == [(2,)]


@pytest.mark.parametrize("reads", [1, 70])
def test_cancelled_transaction_that_only_read_is_not_replayed(app, node, reads):
    db = app.connect()
    db(*TABLE, "BEGIN", *["SELECT * FROM t"] * reads)
    cancel(node, wait_listed(node, "SELECT", "idle"))
    wait_until(lambda: node.get("/status").json["store"]["transactions"]["open"] == 0, "the rollback")
    assert "SQLITE_INTERRUPT: transaction cancelled" in db("DELETE FROM t")
    assert db("BEGIN", "SELECT count(*) FROM t") == [(2,)]


@pytest.mark.parametrize("sql, rows", [("SELECT f(v) FROM t", 3), ("UPDATE t SET v = f(v)", 2)])
@pytest.mark.parametrize("deterministic", [False, True])
@pytest.mark.usefixtures("each_route")
def test_interrupt_during_an_application_function_stops_the_statement(app, sql, rows, deterministic):
    db = app.connect()
    db.evaluate(f"db.create_function('f', 1, lambda _: db.interrupt(), {deterministic=})")
    assert db(*TABLE, "BEGIN", "INSERT INTO t(v) VALUES(3)", sql) == "SQLITE_INTERRUPT: interrupted"
    assert db("SELECT count(v) FROM t") == [(rows,)]


def test_schema_queries_stay_out_of_the_statistics(app, node):
    app.connect()("CREATE TABLE t(a)", "SELECT a FROM t")
    assert {s["sql"] for s in node.get("/db/statements").json["statements"]} - {"BEGIN", "COMMIT", "ROLLBACK"} == {
        "CREATE TABLE t(a)", "SELECT a FROM t"}
