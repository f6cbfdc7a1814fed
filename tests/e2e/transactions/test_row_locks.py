"""BEGIN LOCKING [isolation#locks]. The exact order and timing of waits is covered by tests/unit/fsm/transaction/test_lock_queue.c."""
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

import hrana
from conftest import CALM, wait_until
from json_connection import Connection
from test_transactions import COUNT, Tx, figures
from test_write_lease import pending

PATIENT = ["-tx-busy-timeout", "5m", "-tx-lease-idle-timeout", "5m"]
SCHEMA = """CREATE TABLE t(id INTEGER PRIMARY KEY, v, name UNIQUE COLLATE NOCASE, other);
    INSERT INTO t VALUES(1, 10, 'a', 0), (2, 20, 'b', 0), (3, 30, 'c', 0), (9, 90, 'z', 0);
    CREATE TABLE child(id INTEGER PRIMARY KEY, t REFERENCES t, n); CREATE INDEX child_t ON child(t, n);
    INSERT INTO child VALUES(1, 1, 1), (2, 1, 2), (3, 2, 1);
    CREATE TABLE w(a, b, v, PRIMARY KEY(a, b)) WITHOUT ROWID; INSERT INTO w VALUES(1, 1, 0), (1, 2, 0);
    CREATE TABLE named(k PRIMARY KEY COLLATE NOCASE, name UNIQUE, v) WITHOUT ROWID; INSERT INTO named VALUES('x', 'a', 0), ('y', 'b', 0);
    CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIRTUAL TABLE g USING fts5(a);
    CREATE TABLE log(a); CREATE TRIGGER count_log AFTER INSERT ON log BEGIN UPDATE t SET v = v + 1 WHERE id = new.a; END;
    CREATE TABLE link(a, b, FOREIGN KEY(a, b) REFERENCES w); CREATE INDEX w_v ON w(v) WHERE v < 0;
    CREATE TABLE tree(id INTEGER PRIMARY KEY, up REFERENCES tree, v); INSERT INTO tree VALUES(1, NULL, 0), (2, NULL, 0);
    CREATE TABLE tree_copy(id INTEGER PRIMARY KEY, up, v);
    CREATE TRIGGER adopt AFTER UPDATE OF v ON tree BEGIN INSERT INTO child(t) VALUES(3); END"""
LOCK, NOWAIT = " /* FOR UPDATE */", " /* FOR UPDATE NOWAIT */"


def read(key):
    return f"SELECT v FROM t WHERE id = {key}"


def add(key):
    return f"UPDATE t SET v = v + 1 WHERE id = {key}"


def locks(node):
    return node.get("/status").json["store"]["row_locks"]


def wait_waiters(node, n=1):
    wait_until(lambda: locks(node)["waiting"] == n, f"{n} waiting for row locks", pause=0.002)


def begin(node, *statements):
    connection = Connection(node)
    connection.run("BEGIN LOCKING", *statements)
    return connection


@pytest.fixture
def db(node):
    Connection(node.start("-fk", *PATIENT)).run(SCHEMA)
    return node


@pytest.fixture
def pool():
    executor = ThreadPoolExecutor(8)
    yield executor
    executor.shutdown(wait=False)


PAIRS = [  # the holder's statement, another one, and whether that waits
    (add(1), add(1), True),
    (add(1), add(2), False),
    (add(1), "UPDATE t SET other = 1 WHERE id = 1", False),
    (add(1), "UPDATE t SET id = 5 WHERE id = 1", True),
    (add(1), "UPDATE t SET other = v WHERE id = 1", True),
    ("UPDATE t SET other = other WHERE id = 1", add(1), False),
    (add(1), "DELETE FROM child WHERE t = 1; DELETE FROM t WHERE id = 1", True),
    (add(1), read(1), False),
    (add(1), read(1) + LOCK, True),
    (add(1), "/*for  update*/" + read(1), True),
    (add(1), read(1) + f" AND '{LOCK}' != ''", False),
    (add(1), f"SELECT v AS [{LOCK}], v / 2 AS \"{LOCK}\" FROM t WHERE id = 1", False),
    (add(1), "SELECT v - 1, 'it''s' -- '\nFROM t WHERE id=2/2/*FOR UPDATE*/", True),
    (read(1) + LOCK, read(1) + LOCK, True),
    (read(1) + LOCK, add(1), True),
    (read(1) + LOCK, "INSERT INTO child(t) VALUES(1)", False),
    (read(1), add(1), False),
    (f"{add(2)}; {read(1)}", add(1), True),
    (f"{add(2)}; {read(1)}", f"{add(3)}; {read(1)}", False),
    (read(5) + LOCK, "INSERT INTO t(id) VALUES(5)", True),
    ("SELECT v FROM t WHERE name = 'A'" + LOCK, add(1), True),
    ("SELECT v FROM t WHERE name = 'a'" + LOCK, add(2), False),
    ("INSERT INTO t(name) VALUES('n')", "INSERT INTO t(name) VALUES('N')", True),
    ("INSERT INTO t(name) VALUES('n')", "INSERT INTO t(name) VALUES('m')", False),
    ("INSERT INTO t(v) VALUES(0)", "INSERT INTO t(v) VALUES(0)", False),
    ("INSERT INTO child(t) VALUES(3)", "DELETE FROM t WHERE id = 3", True),
    ("SELECT count(*) FROM t" + LOCK, "INSERT INTO t(v) VALUES(0)", True),
    ("SELECT sum(v) FROM t" + LOCK, add(9), True),
    ("SELECT sum(v) FROM t WHERE id < 2" + LOCK, add(9), False),
    ("SELECT v FROM t ORDER BY id LIMIT 1" + LOCK, add(1), True),
    ("SELECT v FROM t ORDER BY id LIMIT 1" + LOCK, add(2), False),
    ("SELECT max(id) FROM t" + LOCK, "INSERT INTO t(v) VALUES(0)", True),
    ("SELECT max(id) FROM t" + LOCK, "INSERT INTO t(id) VALUES(5)", False),
    ("SELECT n FROM child WHERE t = 1" + LOCK, "INSERT INTO child(t, n) VALUES(1, 7)", True),
    ("SELECT n FROM child WHERE t = 1" + LOCK, "INSERT INTO child(t, n) VALUES(2, 7)", False),
    ("DELETE FROM child WHERE id = (SELECT id FROM child WHERE t = 1 ORDER BY n LIMIT 1)", "INSERT INTO child(t, n) VALUES(1, 7)", False),
    ("DELETE FROM child WHERE id = (SELECT id FROM child WHERE t = 1 ORDER BY n LIMIT 1)", "INSERT INTO child(t, n) VALUES(1, 0)", True),
    ("UPDATE w SET v = 1 WHERE a = 1 AND b = 1", "UPDATE w SET v = 2 WHERE a = 1 AND b = 1", True),
    ("UPDATE w SET v = 1 WHERE a = 1 AND b = 1", "UPDATE w SET v = 2 WHERE a = 1 AND b = 2", False),
    ("INSERT INTO log VALUES(1)", add(1), True),
    ("SELECT * FROM f('x')" + LOCK, "INSERT INTO f VALUES('x')", True),
    ("SELECT * FROM f('x')" + LOCK, "INSERT INTO g VALUES('x')", False),
    ("INSERT INTO f VALUES('x')", "INSERT INTO f VALUES('y')", True),
    ("INSERT INTO f(rowid, a) VALUES(1, 'x')", "INSERT INTO f(rowid, a) VALUES(1, 'y')", True),
    ("INSERT INTO f(rowid, a) VALUES(1, 'x')", "INSERT INTO f(rowid, a) VALUES(2, 'y')", False),
    ("INSERT INTO tree(up) VALUES(1)", "UPDATE tree SET v = 1 WHERE id = 1", False),
    ("INSERT INTO tree(up) VALUES(1)", "UPDATE tree SET up = 2 WHERE id = 1", False),
    ("INSERT INTO tree(up) VALUES(1)", "UPDATE tree SET id = 7 WHERE id = 1", True),
    ("SELECT 1 FROM tree WHERE id = 7" + LOCK, "UPDATE tree SET id = 7 WHERE id = 1", True),
    ("UPDATE tree SET v = 1 WHERE id = 1", "UPDATE tree SET v = 2 WHERE id = 1", True),
    ("UPDATE tree SET v = 1 WHERE id = 1", add(3), False),
    ("INSERT INTO tree_copy SELECT * FROM tree", "UPDATE tree SET v = 1 WHERE id = 1", True),
    ("INSERT INTO link VALUES(1, 1)", "UPDATE w SET v = 1 WHERE a = 1 AND b = 1", False),
    ("INSERT INTO link VALUES(1, 1)", "UPDATE w SET b = 7 WHERE a = 1 AND b = 1", True),
    ("SELECT sum(v) FROM w" + LOCK, "UPDATE w SET v = 1 WHERE a = 1 AND b = 1", True),
    ("SELECT 1 FROM w WHERE a = 0" + LOCK, "INSERT INTO w VALUES(5, 5, 0)", False),
    ("SELECT 1 FROM w WHERE a = 1 AND b = 7" + LOCK, "INSERT INTO w VALUES(1, 7, 0) ON CONFLICT DO UPDATE SET v = 1", True),
    ("SELECT v FROM t WHERE other = 0" + LOCK, read(1) + LOCK, True),
    (read(1) + LOCK, "SELECT v FROM t WHERE id < 2" + LOCK, True),
    (read(9) + LOCK, "SELECT v FROM t WHERE id < 2" + LOCK, False),
    (read(1) + LOCK, f"{read(2)}{LOCK}; SELECT sum(v) FROM t", False),
    ("SELECT v FROM w WHERE a = 1" + LOCK, "SELECT v FROM w WHERE a = 1 AND b = 2" + LOCK, True),
    ("SELECT v FROM w WHERE a = 1 AND b = 1" + LOCK, "SELECT v FROM w WHERE a = 1 AND b = 2" + LOCK, False),
    ("SELECT id FROM t WHERE name = 'a'" + LOCK, read(1) + LOCK, True),
    (read(1) + LOCK, "SELECT 1 FROM t WHERE name = 'a'" + LOCK, True),
    ("SELECT id FROM t WHERE name = 'a'" + LOCK, read(2) + LOCK, False),
    (f"{add(9)}; SELECT id FROM t WHERE name = 'a'", read(1) + LOCK, False),
    ("SELECT n FROM child WHERE t = 1" + LOCK, "SELECT n FROM child WHERE id = 2" + LOCK, True),
    ("SELECT n FROM child WHERE t = 1 ORDER BY -n" + LOCK, "SELECT n FROM child WHERE id = 2" + LOCK, True),
    ("SELECT n FROM child WHERE t = 1 ORDER BY -n LIMIT 1" + LOCK, "SELECT n FROM child WHERE id = 2" + LOCK, True),
    ("SELECT n FROM child WHERE t = 1 ORDER BY -n" + LOCK, "SELECT n FROM child WHERE id = 3" + LOCK, False),
    ("SELECT k FROM named WHERE name = 'a'" + LOCK, "SELECT v FROM named WHERE k = 'X'" + LOCK, True),
    ("SELECT k FROM named WHERE name = 'a'" + LOCK, "SELECT sum(v) FROM named" + LOCK, True),
    ("SELECT k FROM named WHERE name = 'a'" + LOCK, "SELECT v FROM named WHERE k = 'y'" + LOCK, False),
    ("CREATE TABLE new(a)", add(1), True),
    (add(1), "CREATE TABLE new(a)", True),
    (add(1), "DELETE FROM log", False),
    ("DELETE FROM log", read(1) + LOCK, False),
    ("DELETE FROM log", "DELETE FROM log", True),
    ("DELETE FROM log", "INSERT INTO log DEFAULT VALUES", True),
    ("INSERT INTO log DEFAULT VALUES", "DELETE FROM log", True),
    ("DELETE FROM log", f"{add(1)}; SELECT * FROM log WHERE rowid = 1", True),
    (f"{add(1)}; SELECT * FROM log WHERE rowid = 1", "DELETE FROM log", True),
    (add(1), "CREATE TEMP TABLE new(a)", False),
]


def test_a_statement_waits_only_for_the_rows_and_columns_that_it_uses(db):
    wrong = []
    for held, wanted, waits in PAIRS:
        holder, other = begin(db, held), begin(db, "PRAGMA busy_timeout = 0")
        if other.send(wanted).get("error", "").startswith("database is locked") != waits:
            wrong.append((held, wanted))
        holder.run("ROLLBACK")
        other.run("ROLLBACK")
    assert not wrong


def test_a_waiter_gets_the_committed_row_and_keeps_its_earlier_results(db, pool):
    a, b = begin(db, add(1)), begin(db, "CREATE TEMP TABLE mine AS SELECT random() AS r", "SAVEPOINT s")
    [[rowid, chance]] = b.run("INSERT INTO child(n) SELECT r FROM mine RETURNING id, n")
    waiting = pool.submit(b.send, read(1) + LOCK, params="timings")
    wait_waiters(db)
    a.run("COMMIT")
    [result] = waiting.result()["results"]
    assert result["values"] == [[11]] and result["time"] > 0
    assert b.run("SELECT last_insert_rowid(), total_changes()") == [[rowid, 1]]
    b.run("RELEASE s", "COMMIT")
    assert db.one(f"SELECT n FROM child WHERE id = {rowid}") == chance and b.run("SELECT r FROM mine") == [[chance]]


def test_a_connection_with_temp_objects_waits_too(db, pool):
    a, b = begin(db, add(1)), Connection(db)
    b.run("CREATE TEMP TABLE mine AS SELECT 1 AS id")
    waiting = pool.submit(b.run, "SELECT * FROM mine; BEGIN LOCKING; INSERT INTO mine VALUES(2); "
                                 "UPDATE t SET v = v * 2 WHERE id IN mine; COMMIT")
    wait_waiters(db)
    a.run("COMMIT")
    waiting.result()
    assert db.query("SELECT v FROM t WHERE id < 3") == [[22], [40]] and b.run("SELECT * FROM mine") == [[1], [2]]


@pytest.mark.quick
@pytest.mark.parametrize("protocol", ["connection", "token"])
def test_a_transaction_of_one_request_waits_too(db, pool, protocol):
    holder = begin(db, read(1) + LOCK)
    waiting = pool.submit((Connection if protocol == "connection" else Tx)(db).run, "BEGIN LOCKING", add(1), "COMMIT")
    wait_waiters(db)
    holder.run("UPDATE t SET v = 100 WHERE id = 1", "COMMIT")
    waiting.result()
    assert db.one(read(1)) == 101


def test_inserts_that_come_with_commit_take_no_rowid_of_another_transaction(db):
    insert = "INSERT INTO tree_copy(v) VALUES('%s')"
    early, late = begin(db, insert % "early"), Tx(db)
    Tx(db).run("BEGIN LOCKING", insert % "alone", "INSERT INTO child(t) VALUES(1)", insert % "alone", "COMMIT")
    late.run("BEGIN LOCKING", insert % "late")
    middle = begin(db, insert % "middle")
    late.run(insert % "last", "COMMIT")
    early.run("COMMIT")
    middle.run("COMMIT")
    rows = [[1, "early"], [2, "alone"], [3, "alone"], [4, "late"], [5, "middle"], [6, "last"]]
    assert db.query("SELECT id, v FROM tree_copy") == rows and db.one("SELECT max(id) FROM child") == 4
    db.kill()
    assert db.start("-fk").query("SELECT id, v FROM tree_copy") == rows


@pytest.mark.parametrize("path", ["execute", "request", "execute?queue&wait"])
def test_a_plain_request_that_cannot_begin_its_transaction_executes_nothing(db, path):
    for first in "BEGIN LOCKING", "/**/ begin concurrent transaction;", add(2) + "; BEGIN LOCKING":
        assert "need ?connection or ?tx" in db.post("/db/" + path, [first, add(1), "ROLLBACK"]).text
    db.execute("BEGIN TRANSACTION locking", "UPDATE t SET other = '; BEGIN LOCKING'", "COMMIT")
    assert db.query("SELECT v, other FROM t WHERE id < 3") == [[10, "; BEGIN LOCKING"], [20, "; BEGIN LOCKING"]]


def test_a_libsql_batch_waits_too(db, pool):
    holder = hrana.Stream(db)
    assert holder("BEGIN LOCKING", read(1) + LOCK) == ["ok", "ok"]
    assert hrana.Stream(db)("BEGIN LOCKING", read(1) + NOWAIT, "ROLLBACK") == ["ok", "SQLITE_BUSY", "ok"]
    batch = hrana.transaction(add(1))
    batch["batch"]["steps"][0]["stmt"]["sql"] = "BEGIN LOCKING"
    waiting = pool.submit(hrana.Stream(db), batch, hrana.CLOSE)
    wait_waiters(db)
    assert holder("UPDATE t SET v = 100 WHERE id = 1", "COMMIT") == ["ok", "ok"]
    assert waiting.result() == [["ok", "ok", "ok", None], "ok"] and db.one(read(1)) == 101


def test_a_row_that_was_committed_after_the_snapshot_is_read_anew_without_a_wait(db):
    late = begin(db, add(2))
    begin(db, add(1), "COMMIT")
    assert late.run(read(1)) == [[11]]
    assert late.run(COUNT % 2000 + "SELECT v, zeroblob(100) FROM n, t WHERE id = 1")[-1][0] == 11
    late.run("COMMIT")
    assert locks(db)["waits"] == 0


def test_a_query_with_node_local_values_conflicts_only_if_its_tables_have_changed(db):
    for change, conflicts in ("UPDATE w SET v = 5", False), ("UPDATE child SET n = 5", True):
        late = begin(db, "SELECT sqlite_version(), n FROM child")
        begin(db, add(1), change, "COMMIT")
        assert late.send(add(1)).get("error", "").startswith("transaction conflict") == conflicts
        late.send("COMMIT")
    assert db.one(read(1)) == 13


def test_a_plain_transaction_ignores_locks_and_commit_notices(db):
    holder = begin(db, read(1) + LOCK, add(1))
    Tx(db).run("BEGIN", add(1), "COMMIT")
    assert holder.error("COMMIT").startswith("transaction conflict")
    assert db.one(read(1)) == 11


def test_a_deadlock_aborts_the_younger_transaction_at_once(db, pool):
    old, young = begin(db, add(1)), begin(db, add(2))
    waiting = pool.submit(young.error, add(1))
    wait_waiters(db)
    old.run(add(2), "COMMIT")
    assert waiting.result().startswith("transaction conflict: deadlock; nothing was applied; retry the whole transaction")
    assert "FOR UPDATE" in waiting.result() and young.error(read(1))
    assert db.query("SELECT v FROM t WHERE id < 3") == [[11], [21]]
    assert "rqlite_transactions_lock_deadlocks_total 1" in db.get("/metrics").text


def test_a_wait_beyond_the_busy_timeout_aborts_the_waiter(db):
    holder, waiter = begin(db, add(1)), begin(db, add(2), "PRAGMA busy_timeout = 30")
    assert waiter.error(add(1)).startswith("database is locked: a row was locked for longer than busy_timeout")
    holder.run(add(2), "COMMIT")
    assert waiter.error("COMMIT") and db.one(read(2)) == 21 and locks(db)["timeouts"] == 1


@pytest.mark.parametrize("statement", [read(1), add(1) + " RETURNING v"], ids=["query", "write"])
def test_nowait_fails_only_its_statement(db, statement):
    holder, other = begin(db, add(1)), begin(db, add(2), "SAVEPOINT s")
    assert other.error(statement + NOWAIT).startswith("database is locked") and other.info["sqlite_code"] == 5
    other.run("ROLLBACK TO s", read(3) + NOWAIT)
    holder.run("COMMIT")
    assert other.run(read(1) + NOWAIT) == [[11]]
    other.run("COMMIT")
    assert db.query("SELECT v FROM t WHERE id < 3") == [[11], [21]] and locks(db)["waits"] == 0


def test_a_duplicate_of_a_waiting_request_runs_once(db, pool):
    holder, tx = begin(db, add(1)), Tx(db)
    tx.run("BEGIN LOCKING")
    copies = [pool.submit(db.post, "/db/request?tx=" + tx.name, [add(1) + " RETURNING v"]) for _ in range(2)]
    wait_until(lambda: sum("transaction" in item and item.get("waiting_for") == "lock"
                           for item in db.get("/db/activity").json["activity"]) == 2, "both copies")
    holder.run("COMMIT")
    assert [copy.result().results[0]["values"] for copy in copies] == [[[12]]] * 2
    tx.name = copies[0].result().json["tx"]
    tx.commit()
    assert db.one(read(1)) == 12


def test_activity_shows_the_blocker_and_cancelling_it_ends_the_wait(db, pool):
    holder, waiter = begin(db, add(1)), begin(db)
    waiting = pool.submit(waiter.run, read(1) + LOCK)
    blocked = wait_until(lambda: [item for item in db.get("/db/activity").json["activity"] if "blocked_by" in item], "a waiter")[0]
    blocker = next(item for item in db.get("/db/activity").json["activity"] if item["id"] == blocked["blocked_by"])
    assert (blocked["state"], blocked["waiting_for"], blocker["sql"]) == ("waiting", "lock", add(1))
    assert db.ask("DELETE", "/db/activity/" + blocker["id"]).status == 202
    assert waiting.result() == [[10]] and "cancelled" in holder.error("COMMIT")


def test_a_cancelled_query_stops_waiting_and_leaves_its_transaction_open(db, pool):
    begin(db, add(1))
    waiter = begin(db, add(2))
    waiting = pool.submit(waiter.error, read(1) + LOCK)
    request = wait_until(lambda: [item for item in db.get("/db/activity").json["activity"]
                                  if "transaction" in item and item.get("waiting_for") == "lock"], "the request")[0]
    db.ask("DELETE", "/db/activity/" + request["id"])
    assert "cancelled" in waiting.result()
    waiter.run("COMMIT")
    assert db.one(read(2)) == 21


def test_a_dead_client_loses_its_locks_and_its_place_in_the_queue(node, clock, pool):
    Connection(node.start("-tx-busy-timeout", "10m", "-tx-lease-idle-timeout", "1m")).run(SCHEMA)
    dead = begin(node, add(1))
    with pending(node, "BEGIN LOCKING", add(1)):
        wait_waiters(node)
    wait_waiters(node, 0)
    waiting = pool.submit(begin, node, add(1), "COMMIT")
    wait_waiters(node)
    clock.advance(61)
    waiting.result()
    assert dead.error("COMMIT").startswith("transaction lost: it was idle while another transaction needed its row locks")
    assert node.one(read(1)) == 11 and locks(node)["expiries"] == 1


@pytest.mark.soak
def test_a_stopping_node_fails_its_waiters(db, pool):
    begin(db, add(1))
    waiting = pool.submit(Tx(db).send, "BEGIN LOCKING", add(1))
    wait_waiters(db)
    db.stop()
    assert waiting.exception() or waiting.result().status == 503


def test_locks_count_against_the_memory_of_transactions(node):
    node.start("-tx-max-memory", str(16 << 20)).execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    lookups = COUNT % 40000 + "SELECT count(*) FROM n CROSS JOIN t ON id = i" + LOCK
    node.execute("INSERT INTO t VALUES(1)")
    Connection(node).run("BEGIN CONCURRENT", lookups, "COMMIT")
    assert begin(node).error(lookups).startswith("transaction too large")


def test_statistics_count_a_statement_that_waits_once(db, pool):
    holder = begin(db, add(1))
    waiting = pool.submit(begin, db, "UPDATE t SET v = -v WHERE id = 1")
    wait_waiters(db)
    holder.run("COMMIT")
    waiting.result()
    assert [s["calls"] for s in db.get("/db/statements").json["statements"] if "-" in s["sql"] and "UPDATE" in s["sql"]] == [1]


@pytest.mark.exhaustive
def test_a_transaction_that_is_replayed_at_each_statement_locks_everything_instead(db):
    db.execute(COUNT % 1000 + "INSERT INTO t(id, v) SELECT i + 10, 0 FROM n")
    long, other = begin(db, add(1)), Connection(db)
    other.run("PRAGMA busy_timeout = 0")
    for key in range(11, 1011):
        if error := other.send("BEGIN LOCKING", add(key), "COMMIT").get("error"):
            break
        long.run(add(key))
    assert error.startswith("database is locked") and 100 < key < 300
    long.run(add(1010), "COMMIT")
    assert db.one(read(1)) == 11


@pytest.mark.exhaustive
def test_contending_clients_on_all_nodes_never_fail(cluster, pool):
    cluster.start(3, *CALM, *PATIENT)
    leader = cluster.leader()
    leader.write("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "INSERT INTO t VALUES(0, 0), (1, 0), (2, 0)",
                 "CREATE TABLE job(id INTEGER PRIMARY KEY, done)", "CREATE INDEX job_done ON job(done)",
                 COUNT % 80 + "INSERT INTO job SELECT i, 0 FROM n")

    def work(seed):
        connection, jobs, rand = Connection(cluster[seed % 3]), [], random.Random(seed)
        for _ in range(10):
            key = rand.randrange(3)
            [[v]] = connection.run("BEGIN LOCKING", read(key) + LOCK)
            connection.run(f"UPDATE t SET v = {v + 1} WHERE id = {key}", "COMMIT")
            [[job]] = connection.run("BEGIN LOCKING", "SELECT id FROM job WHERE done = 0 ORDER BY id LIMIT 1" + LOCK)
            connection.run(f"UPDATE job SET done = 1 WHERE id = {job}", "INSERT INTO job(done) VALUES(0)", "COMMIT")
            jobs.append(job)
        return jobs

    assert sorted(job for jobs in pool.map(work, range(8)) for job in jobs) == list(range(1, 81))
    assert leader.one("SELECT sum(v) FROM t") == 80 and figures(leader)["conflicts"] == 0 and locks(leader)["waits"] > 0
