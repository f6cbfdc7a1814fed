"""Transactions of several requests [transactions]."""
import http.client
import json
import os
import socket
import struct
import threading

import pytest

from conftest import basic, wait_until

IMPATIENT = ["-tx-busy-timeout", "1ms"]
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)"
COUNT = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
FOR_EVER = COUNT % -1 + "SELECT count(*) FROM n"


class Tx:
    """It is opened by its first request."""

    def __init__(self, node, **more):
        self.node, self.name, self.more = node, "", more

    def send(self, *statements, path="request", params=""):
        answer = self.node.post("/db/%s?tx=%s%s" % (path, self.name, params), list(statements), **self.more)
        self.open = answer.status == 200 and "tx" in answer.json
        if self.open:
            self.name = answer.json["tx"]
            assert answer.headers["Rqlite-Tx"] == self.name
        return answer

    def run(self, *statements, **more):
        results = self.send(*statements, **more).results
        assert not any("error" in r for r in results), results
        return results

    def rows(self, sql):
        return self.run(sql)[0].get("values", [])

    def error(self, *statements, **more):
        return self.send(*statements, **more).results[-1]["error"]

    def refused(self, status, text, *statements, **more):
        answer = self.send(*statements or ["COMMIT"], **more)
        assert answer.status == status and answer.text.startswith(text), answer
        return answer.text

    def commit(self, *statements):
        assert self.run(*statements, "COMMIT")[-1] == {} and not self.open


def begin(node, *statements, **more):
    tx = Tx(node, **more)
    tx.run("BEGIN", *statements)
    return tx


def figures(node):
    return node.get("/status").json["store"]["transactions"]


@pytest.fixture
def db(node):
    node.start("-fk").execute(TABLE, "INSERT INTO t VALUES(1, 10), (2, 20)")
    return node


def test_nobody_sees_it_before_commit_and_rollback_leaves_nothing(db):
    tx = begin(db, "DELETE FROM t")
    assert tx.rows("SELECT count(*) FROM t") == [[0]] and db.one("SELECT count(*) FROM t") == 2
    assert tx.run("ROLLBACK") == [{}] and not tx.open
    tx.refused(409, "transaction lost", "DELETE FROM t")
    tx = begin(db, "UPDATE t SET v = v + 1")
    assert db.one("SELECT sum(v) FROM t") == 30
    tx.commit()
    assert db.one("SELECT sum(v) FROM t") == 32
    assert {k: v for k, v in figures(db).items() if "m" != k[0]} == dict(
        open=0, kept_snapshots=0, disk=0, begun=2, committed=1, conflicts=0, rolled_back=1, lost=0)
    assert "rqlite_transactions_committed_total 1" in db.get("/metrics").text


@pytest.mark.parametrize("told, other, conflict", [
    ("SELECT v FROM t WHERE id = 1", "UPDATE t SET v = 0 WHERE id = 1", True),
    ("SELECT v FROM t WHERE id = 1", "UPDATE t SET v = 0 WHERE id = 2", False),
    ("SELECT count(*) FROM t WHERE v > 15", "INSERT INTO t(v) VALUES(16)", True),
    ("SELECT a.id FROM t a JOIN u USING(id)", "INSERT INTO u(id) VALUES(1)", True),
    ("SELECT * FROM seen", "INSERT INTO u(id) VALUES(1)", True),
    ("SELECT * FROM t", "ALTER TABLE t ADD w", True),
    ("SELECT * FROM child", "DROP TABLE child; CREATE TABLE child(t BOOLEAN)", True),
    ("SELECT id FROM t", "ALTER TABLE t ADD w", False),
    ("SELECT 'a' LIKE 'A'", "PRAGMA case_sensitive_like=1", True),
    ("INSERT INTO child VALUES(2);DELETE FROM child", "PRAGMA foreign_keys=OFF", True),  # though it is told the same
    ("ALTER TABLE t RENAME TO t2", "PRAGMA legacy_alter_table=ON; SELECT 1", False),
    ("DELETE FROM t", "PRAGMA foreign_keys=ON", False),
    ("SELECT seq FROM sqlite_sequence", "INSERT INTO u DEFAULT VALUES", True),
    ("SELECT seq FROM sqlite_sequence", "INSERT OR IGNORE INTO u(a) VALUES(0)", True),  # which changes no row
    (COUNT % -1 + "SELECT count(*) FROM (SELECT i FROM n LIMIT (SELECT max(v) FROM t))", "UPDATE t SET v = 1e15", True),
    ("UPDATE t SET v = v + 1 WHERE id = 1", "UPDATE t SET v = v + 1 WHERE id = 1", False),
    ("UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v", "UPDATE t SET v = v + 1 WHERE id = 1", True),
    ("DELETE FROM t WHERE v > 15", "INSERT INTO t(v) VALUES(16)", True),
    ("INSERT INTO t VALUES(3, 0)", "INSERT INTO t VALUES(3, 1)", True),
    ("INSERT INTO t VALUES(1, 0)", "DELETE FROM t WHERE id = 1", True),  # it was told of an error
    ("INSERT INTO t VALUES(1, 0)", "DELETE FROM t WHERE id = 2", False),
    ("INSERT OR ROLLBACK INTO t VALUES(3, 0)", "INSERT INTO t VALUES(3, 1)", True),
    ("INSERT INTO child VALUES(2)", "DELETE FROM t WHERE id = 2", True),
    ("UPDATE t SET v = (SELECT count(*) FROM u); SELECT v FROM t", "INSERT INTO u(id) VALUES(1)", True),
    ("SELECT random(), unixepoch('subsec'), hex(randomblob(9))", "ALTER TABLE t ADD w", False),
    ("PRAGMA database_list", "ALTER TABLE t ADD w", False),
])
def test_commit_succeeds_only_if_all_that_was_told_holds(db, told, other, conflict):
    db.execute("CREATE TABLE u(id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE)", "INSERT INTO u VALUES(9, 0)", "CREATE VIEW seen AS SELECT * FROM u",
               "CREATE TABLE done(a)", "CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    tx = begin(db)
    tx.send(*told.split(";"))
    tx.run("INSERT INTO done VALUES(1)")
    db.execute(other)
    if conflict:
        assert tx.refused(409, "transaction conflict") == tx.refused(409, "transaction conflict")
    else:
        tx.commit()
    assert db.one("SELECT count(*) FROM done") == (not conflict)


def test_one_that_only_reads_always_commits_and_needs_no_entry(db):
    tx = begin(db, "SELECT * FROM t")
    db.execute("DROP TABLE t")
    last = db.get("/status").json["store"]["raft"]["last_log_index"]
    for _ in range(2):
        assert tx.run("SELECT count(*) FROM t", "COMMIT")[0]["values"] == [[2]] and not tx.open
    assert db.get("/status").json["store"]["raft"]["last_log_index"] == last


def test_what_comes_with_commit_runs_once_and_its_error_undoes_all(db):
    tx = begin(db, "INSERT INTO t VALUES(3, 0)")
    db.execute("UPDATE t SET v = 11 WHERE id = 1")
    for _ in range(2):
        assert tx.run("UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v", "COMMIT")[0]["values"] == [[12]]
    tx = begin(db, "DELETE FROM t WHERE id = 2")
    assert "UNIQUE" in tx.error("INSERT INTO t VALUES(1, 0)", "DELETE FROM t", "COMMIT") and not tx.open
    assert db.query("SELECT * FROM t") == [[1, 12], [2, 20], [3, 0]]
    db.execute("CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    assert begin(db).error("INSERT INTO child VALUES(9)", "COMMIT") == "FOREIGN KEY constraint failed"
    assert Tx(db).run("BEGIN IMMEDIATE", "DELETE FROM t", "END TRANSACTION;") == [{}, {"rows_affected": 3}, {}]


def test_the_timeout_of_a_commit_is_for_what_comes_with_it(db):
    long = "INSERT INTO t(v) " + COUNT % 50000 + "SELECT count(*) FROM n"

    def commit(earlier, last):
        """The leader prepares the statement first. That counts by the clock, so a pause of its thread can use up the timeout."""
        tx = begin(db, *earlier)
        results = tx.send(last, "COMMIT", params="&db_timeout=1ms").results
        if tx.open:
            tx.run("ROLLBACK")
        return results[0].get("error") != "query timeout" and results

    assert not any("error" in result for result in wait_until(lambda: commit([long], "DELETE FROM t WHERE id = 1"), "the commit"))
    assert wait_until(lambda: commit([], long), "the commit")[-1]["error"] == "execute timeout"
    assert db.query("SELECT v FROM t") == [[20], [50000]]


def test_what_it_was_told_is_what_is_stored_also_after_a_restart(running):
    running.execute("CREATE TABLE r(id INTEGER PRIMARY KEY, a DEFAULT (random()), b DEFAULT (unixepoch('subsec')), c)")
    tx = begin(running, "INSERT INTO r(c) VALUES(randomblob(8)), (changes())", "SAVEPOINT s", "DROP TABLE r", "ROLLBACK TO s",
               "CREATE VIRTUAL TABLE f USING fts5(x)", "INSERT INTO f VALUES('one two')", "ALTER TABLE r RENAME TO q",
               "INSERT INTO q(c) VALUES(total_changes() || last_insert_rowid())")
    assert tx.rows("SELECT rowid FROM f('two')") == [[1]]
    told = tx.rows("SELECT * FROM q")
    running.execute("CREATE TABLE other(a)")
    tx.commit()
    assert running.query("SELECT * FROM q") == told
    running.kill()
    running.start(*running.flags)
    assert running.query("SELECT * FROM q") == told
    tx.commit()


@pytest.mark.parametrize("counted", ["", "AUTOINCREMENT"])
def test_ids_are_kept_as_told(db, counted):
    db.execute("CREATE TABLE p(id INTEGER PRIMARY KEY %s, who)" % counted, "CREATE TABLE log(id)",
               "CREATE TRIGGER noted AFTER INSERT ON p BEGIN INSERT INTO log VALUES(NEW.id); END")
    begin(db, "INSERT INTO p(who) VALUES(0)").run("ROLLBACK")
    all_open = [Tx(db) for _ in range(5)]
    for tx in all_open:
        tx.run("BEGIN CONCURRENT" if counted else "BEGIN")
    db.execute("INSERT INTO p(who) VALUES('plain')")
    ids = [tx.run(["INSERT INTO p(who) VALUES(?)", i])[0]["last_insert_id"] for i, tx in enumerate(all_open)]
    assert ids == [2, 3, 4, 5, 6]
    for i in 3, 0, 4, 2, 1:
        all_open[i].commit()
    assert db.query("SELECT * FROM p JOIN log USING(id) ORDER BY id") == [[1, "plain"]] + [[n, i] for i, n in enumerate(ids)]


def test_after_a_plain_write_took_an_id_room_is_left(db):
    for room in False, True:
        tx = begin(db, "INSERT INTO t(v) VALUES('told')")
        db.execute("INSERT INTO t(v) VALUES('plain')")
        assert (tx.send("COMMIT").status == 200) == room
    assert db.query("SELECT id, v FROM t WHERE id > 2") == [[3, "plain"], [4, "plain"], [103, "told"]]
    tx = begin(db, *["CREATE TABLE u%d(a)" % i for i in range(200)])
    assert {r["last_insert_id"] for r in tx.run(*["INSERT INTO u%d VALUES(0)" % i for i in range(200)])} == {1}


def test_a_read_whose_tables_are_unchanged_is_not_run_again(node):
    """It would not fit into one write together with the other.  A snapshot knows which they are, too."""
    node.start("-db-max-write-time", "100ms").execute(TABLE, "CREATE TABLE u(a)", "INSERT INTO t VALUES(1, 1)")
    long = COUNT % 70000 + "SELECT count(*) FROM n, t"
    first, second = (begin(node, long, long, "INSERT INTO u(rowid) VALUES(%d)" % i) for i in (1, 2))
    node.execute("INSERT INTO u(rowid) VALUES(3)")
    assert node.post("/snapshot").status == 200
    first.commit()
    node.execute("UPDATE t SET v = 2")
    second.refused(413, "transaction too large")
    node.kill()
    assert node.start(*node.flags).query("SELECT rowid FROM u") == [[1], [3]]


def test_a_cached_read_depends_on_the_tables_of_the_current_schema(db):
    read = "SELECT v FROM w"
    db.execute("CREATE TABLE log(a)", "CREATE TABLE w(v)")
    begin(db, read, read).commit()
    db.execute("DROP TABLE w", "CREATE VIEW w AS SELECT v FROM t")
    for _ in range(2):
        tx = begin(db, read, "INSERT INTO log VALUES(1)")
        db.execute("UPDATE t SET v = v + 1")
        tx.refused(409, "transaction conflict")


@pytest.mark.exhaustive
def test_it_sees_one_state_whatever_others_do(running):
    fill = COUNT % 3000 + "INSERT INTO t SELECT i, printf('%.900c', 'a') FROM n"
    running.execute(TABLE, fill)
    seen = []
    for i, change in enumerate(["UPDATE t SET v = replace(v, 'a', 'b')", "UPDATE t SET v = 'c' || v WHERE id % 3", "DELETE FROM t WHERE id > 9",
                                "VACUUM", "CREATE TEMP TABLE x(a); DELETE FROM x", "DELETE FROM t", fill, "DELETE FROM t WHERE id % 2"]):
        seen.append((begin(running), running.query("SELECT count(*), sum(length(v)), min(v), max(v) FROM t")))
        running.execute(change)
        if i % 2:
            running.post("/snapshot")
    for tx, rows in seen[::2] + seen[1::2]:
        assert tx.rows("SELECT count(*), sum(length(v)), min(v), max(v) FROM t") == rows
        assert tx.rows("PRAGMA integrity_check") == [["ok"]]
        tx.commit()
        running.execute("UPDATE t SET v = v || 'd'")
        running.post("/snapshot")
    wait_until(lambda: figures(running)["memory"] < 3 << 20, "the old pages to be freed")


def test_a_request_that_is_sent_again_is_not_run_again(db):
    tx = begin(db)
    before, add = tx.name, "UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v"
    answers = []
    threads = [threading.Thread(target=lambda: answers.append(db.post("/db/request?tx=" + before, [add]).json)) for _ in range(8)]
    [t.start() for t in threads], [t.join() for t in threads]
    assert answers == answers[:1] * 8 and answers[0]["results"][0]["values"] == [[11]]
    tx.refused(422, "the transaction has gone on", "DELETE FROM t")
    tx.refused(422, "the transaction has gone on")
    tx.refused(422, "the transaction has gone on", add, params="&transaction")
    tx.name = before.split(".")[0]
    assert tx.rows(add) == [[12]]
    assert db.post("/db/execute", ["COMMIT"], headers={"Rqlite-Tx": tx.name}).results == [{}]
    tx.refused(409, "transaction lost: its COMMIT came before", "ROLLBACK")
    assert db.one("SELECT v FROM t WHERE id = 1") == 12


def test_errors_leave_it_open(db):
    db.execute("CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    tx = begin(db, "INSERT INTO child VALUES(3)")
    assert "syntax" in tx.error("nonsense")
    assert tx.error("BEGIN") == "cannot start a transaction within a transaction"
    assert tx.error("COMMIT") == "FOREIGN KEY constraint failed" and tx.open
    assert tx.error("DELETE FROM t", path="query") == "attempt to change database via query operation"
    assert "UNIQUE" in tx.error("DELETE FROM t WHERE id = 2", "INSERT INTO t VALUES(1, 0)", params="&transaction")
    assert "UNIQUE" in tx.error("INSERT OR FAIL INTO t VALUES(7, 1), (1, 0)", params="&transaction")
    assert tx.error(FOR_EVER, params="&db_timeout=10ms") == "query timeout"
    for sql in ("ATTACH ':memory:' AS m", "PRAGMA auto_vacuum=1"):
        assert "not authorized" in tx.error(sql), sql
    assert [r["error"] for r in tx.send(FOR_EVER, "SELECT 1", params="&db_timeout=10ms").results] == ["query timeout"] * 2
    tx.refused(400, "the transaction has written", "COMMIT", path="query")
    assert "within a transaction" in tx.error("VACUUM")
    for statements in ["COMMIT", "DELETE FROM t"], ["DELETE FROM t; COMMIT"], ["ROLLBACK; DELETE FROM t"]:
        assert "has to be the last statement" in tx.refused(400, "", *statements)
    for sql in "SAVEPOINT a", "RELEASE a", "ROLLBACK TRANSACTION TO a":
        tx.refused(400, "with transaction the request is a savepoint", "DELETE FROM t", sql, params="&transaction")
    for no_name in "(", "select", "'abc", "[abc", '"a""':
        assert tx.error("COMMIT TRANSACTION " + no_name), no_name
    tx.refused(400, "queue cannot", "DELETE FROM t", path="execute", params="&queue")
    tx.refused(400, "disallowed pragma", "PRAGMA synchronous=NORMAL")
    tx.refused(400, "nofk cannot", "DELETE FROM t", params="&nofk")
    assert db.post("/db/execute?tx", ["DELETE FROM t"], headers={"Idempotency-Key": "k"}).status == 400
    tx.run("EXPLAIN QUERY PLAN CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT 1; END")
    tx.run("CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT 1; END", "INSERT INTO t VALUES(3, 30)")
    tx.commit()
    assert db.one("SELECT sum(v) FROM t") == 60 and db.one("PRAGMA recursive_triggers") == 0


def test_the_savepoint_of_an_atomic_request_does_not_time_out(db):
    db.execute("CREATE VIRTUAL TABLE f USING fts5(v)")
    tx = begin(db, COUNT % 5000 + "INSERT INTO f SELECT 'w' || i FROM n")  # the savepoint flushes these terms
    assert tx.error(FOR_EVER, "DELETE FROM f", params="&transaction&db_timeout=1ns") == "query timeout"
    tx.commit()
    assert db.one("SELECT count(*) FROM f('w*')") == 5000


@pytest.mark.parametrize("sql, params, why", [
    ("INSERT OR ROLLBACK INTO t VALUES(1, 0)", "", "a statement has rolled it back: UNIQUE"),
    ("UPDATE t SET v = (%s)" % FOR_EVER, "&db_timeout=10ms", "query timeout")])
def test_no_statement_runs_outside_of_one_that_is_lost(db, sql, params, why):
    tx = begin(db, "DELETE FROM t WHERE id = 2")
    tx.refused(409, "transaction lost: " + why, sql, "DELETE FROM t", params=params)
    tx.refused(409, "transaction lost: " + why, "DELETE FROM t")
    tx.refused(409, "transaction lost: " + why, "DELETE FROM t", "COMMIT")
    assert tx.run("ROLLBACK") == [{}]
    for tx.name in "nonsense", "0" * 32 + tx.name[32:], "0" * 32 + "-" + "9" * 30:
        tx.refused(409, "transaction lost", "DELETE FROM t")
        tx.refused(409, "transaction lost", "DELETE FROM t", "COMMIT")
    assert db.one("SELECT count(*) FROM t") == 2


def test_a_load_loses_those_that_are_open(running):
    running.execute(TABLE)
    for body, kind in (running.get("/db/backup").body, "application/octet-stream"), ("CREATE TABLE u(a);", "text/plain"):
        tx = begin(running, "INSERT INTO t(v) VALUES(1)")
        assert running.post("/db/load", body, headers={"Content-Type": kind}).status == 200
        tx.refused(409, "transaction lost: the database was replaced")
    begin(running, "INSERT INTO u VALUES(1)").commit()
    assert running.one("SELECT count(*) FROM t") == 0


def test_an_idle_one_is_lost(node):
    node.start("-tx-idle-timeout", "1ms").execute(TABLE)
    tx = begin(node, "INSERT INTO t(v) VALUES(1)")
    wait_until(lambda: figures(node)["open"] == 0, "it to be lost")
    tx.refused(409, "transaction lost: it was idle")


@pytest.mark.exhaustive
def test_memory_is_bounded(node):
    node.start(*IMPATIENT, "-tx-max-memory", str(16 << 20)).execute(TABLE, COUNT % 3000 + "INSERT INTO t SELECT i, zeroblob(4000) FROM n")
    begin(node).refused(413, "transaction too large", *[["SELECT length(?)", "x" * 500000]] * 10)
    old = begin(node)
    node.execute("UPDATE t SET v = randomblob(4000)")
    old.refused(409, "transaction lost: it is too old", "SELECT 1")
    many = [begin(node, "UPDATE t SET v = 0 WHERE id <= 60") for _ in range(30)]
    assert figures(node)["memory"] <= 16 << 20
    many[0].refused(409, "transaction lost: it is too old")
    many[-1].commit()


def test_who_keeps_old_pages_goes_before_one_that_is_new(node):
    node.start("-tx-max-memory", str(16 << 20)).execute(TABLE, COUNT % 1900 + "INSERT INTO t SELECT i, zeroblob(4000) FROM n")
    old = begin(node)
    node.execute("UPDATE t SET v = randomblob(4000)")
    new = begin(node, "UPDATE t SET v = zeroblob(4000) WHERE id <= 300", ["SELECT length(?)", "x" * 1400000])
    new.run("SELECT 1")
    new.commit()
    old.refused(409, "transaction lost: it is too old")


def test_an_id_that_was_never_committed_moves_nobody_elses(db):
    tx = begin(db, "INSERT INTO t(v) VALUES(0)")
    begin(db, "INSERT INTO t VALUES(4000000000000000000, 0)", "INSERT INTO t(v) VALUES(0)").run("ROLLBACK")
    assert tx.run("INSERT INTO t(v) VALUES(0)")[0]["last_insert_id"] == 4


def test_who_takes_much_loses_his_own(node):
    node.start(*IMPATIENT, "-tx-max-memory", str(16 << 20), "-tx-max-open", "12").execute(TABLE)
    node.execute(COUNT % 600 + "INSERT INTO t SELECT i, zeroblob(4000) FROM n")
    modest = begin(node, ["SELECT length(?)", "x" * 1500000])
    node.execute("UPDATE t SET v = randomblob(4000)")
    node.post("/snapshot")  # its old pages are put aside
    other = http.client.HTTPConnection("127.0.0.1", node.http, source_address=("127.0.0.2", 0))
    for size in [1000000] * 12 + [1] * 12:
        Tx(node, connection=other).send(["SELECT length(?)", "x" * size])
    other.close()
    assert figures(node)["open"] == 12 and figures(node)["lost"] > 0
    begin(node).commit()
    modest.commit()


def test_who_keeps_all_of_his_busy_locks_nobody_out(node):
    node.start("-tx-max-open", "2")
    others = [http.client.HTTPConnection("127.0.0.1", node.http, source_address=("127.0.0.2", 0)) for _ in range(2)]
    for other in others:
        other.request("POST", "/db/query?tx", json.dumps([FOR_EVER]))
    wait_until(lambda: figures(node)["open"] == 2, "both to run")
    begin(node).commit()
    for other in others:  # a reset, which ends its read at once
        other.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        other.close()


@pytest.mark.soak
def test_zeros_that_find_no_memory_end_no_node(node):
    node.start("-tx-max-memory", str(32 << 20)).execute(TABLE, "CREATE INDEX i ON t(v)")
    for size in range(1500000, 4000000, 100000):
        assert Tx(node).send("INSERT INTO t(v) VALUES(zeroblob(%d))" % size, "ROLLBACK").status in (200, 413)
    node.execute(*["CREATE INDEX i%d ON t(v)" % i for i in range(3)])
    assert "error" in node.execute("INSERT INTO t(v) VALUES(zeroblob(60000000))", errors=True)[0]
    assert node.one("SELECT count(*) FROM t") == 0


def test_a_repeated_commit_says_what_is_so(db, make_node):
    many = COUNT % 20000 + "INSERT INTO t(v) SELECT i FROM n RETURNING id"
    undone, done = begin(db), begin(db)
    assert "UNIQUE" in undone.error(many, "INSERT INTO t VALUES(1, 0)", "COMMIT")
    assert "was rolled back" in undone.send(many, "INSERT INTO t VALUES(1, 0)", "COMMIT").json["error"]
    done.commit(many)
    assert "was committed" in done.send(many, "COMMIT").json["error"]
    done.refused(422, "the transaction has gone on", "DELETE FROM t", "COMMIT")
    done.commit()
    done.node = make_node().start()
    assert "the outcome is unknown" in done.send("COMMIT").json["error"]
    assert db.one("SELECT count(*) FROM t") == 20002


def test_users_keep_to_their_rights_and_their_own(cluster, directory):
    users = os.path.join(directory, "users.json")
    with open(users, "w", encoding="ascii") as f:
        json.dump([{"username": name, "password": "p", "perms": [perm]}
                   for name, perm in [("a", "all"), ("q", "query"), ("e", "execute")]] +
                  [{"username": "*", "perms": ["status", "ready"]}], f)
    cluster.start(2, "-auth", users, "-join-as", "a", "-tx-max-open", "3", *IMPATIENT)
    a, q, e = ({"headers": {"Authorization": basic(name + ":p")}} for name in "aqe")
    node = cluster.follower()
    node.execute(TABLE, **a)
    writer, reader = Tx(node, **e), Tx(node, **q)
    assert "values" not in writer.run("INSERT INTO t(v) VALUES(1)", "SELECT * FROM t", path="execute")[1]
    assert "attempt to change" in reader.error("INSERT INTO t(v) VALUES(1)", "COMMIT", path="query")
    assert Tx(node, **q).send("SELECT 1").status == Tx(node, **e).send("SELECT 1", path="query").status == 401
    assert node.post("/db/request?tx=" + writer.name, ["COMMIT"], **a).status == 401
    assert writer.run("COMMIT", path="execute") == [{}]
    greedy = [begin(node, **a) for _ in range(3)]
    assert Tx(node, **a).refused(503, "too many open transactions", "BEGIN")
    assert Tx(node, **q).run("SELECT v FROM t", path="query")[0]["values"] == [[1]]
    greedy[0].refused(409, "transaction lost: its user had the most")
    last = cluster.leader().get("/status").json["store"]["raft"]["last_log_index"]
    reader.name = "0" * 32 + writer.name[32:]
    reader.refused(409, "transaction lost", "COMMIT", path="query")
    assert cluster.leader().get("/status").json["store"]["raft"]["last_log_index"] == last


def test_through_any_node_and_beyond_its_leader(brisk, cluster):
    cluster.start(3)
    old = cluster.leader()
    others = [n for n in cluster.nodes if n is not old]
    old.write(TABLE)
    done, left = (begin(n, "INSERT INTO t(v) VALUES(random())") for n in others)
    done.node = old
    told = done.rows("SELECT * FROM t")
    assert others[0].post("/db/request?redirect&tx=" + done.name, ["COMMIT"]).status == 301
    done.commit()
    old.kill()
    cluster.leader()
    for done.node in others:
        assert wait_until(lambda: done.send("COMMIT").outcome, "the same answer") == [{}]
        left.node = done.node
        left.refused(409, "transaction lost", "SELECT 1")
        left.refused(409, "transaction lost")
    assert cluster.wait_same("SELECT * FROM t") == told


@pytest.mark.parametrize("body", [["INSERT INTO t VALUES(1); INSERT INTO t VALUES(1)"], ["INSERT OR FAIL INTO t VALUES(1), (1)", ""],
                                  ["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(1)"]])
def test_a_queued_transaction_is_undone_as_a_whole_and_says_so(node, body):
    node.start().execute("CREATE TABLE t(a PRIMARY KEY)")
    answer = node.post("/db/execute?queue&wait&transaction", body)
    assert answer.status == 500 and "UNIQUE" in answer.text and node.query("SELECT * FROM t") == []


def test_queued_transactions_that_share_a_batch_fail_each_for_itself(node):
    """Whatever the schema says; and the others are written once, in their order."""
    node.start("-fk", "-write-queue-timeout", "0", "-write-queue-batch-size", "9").execute(
        "CREATE TABLE t(a UNIQUE ON CONFLICT FAIL)", "CREATE TABLE p(id INTEGER PRIMARY KEY)",
        "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
        "CREATE TRIGGER no BEFORE INSERT ON t WHEN new.a = 13 BEGIN SELECT RAISE(FAIL, 'not that'); END")
    writes = [("&transaction", "INSERT INTO t VALUES(1)", None),
              ("&transaction", "INSERT INTO c VALUES(7)", "FOREIGN KEY"),
              ("&transaction", "INSERT INTO p VALUES(7)", None),
              ("&transaction", "INSERT INTO t VALUES(2), (1)", "UNIQUE"),
              ("", "INSERT INTO t VALUES(3), (1)", None),
              ("&transaction", "INSERT INTO t VALUES(4), (13)", "not that"),
              ("&transaction", "INSERT OR ROLLBACK INTO t VALUES(5), (1)", "UNIQUE"),
              ("", "VACUUM", None),
              ("&transaction", ["INSERT INTO t VALUES(? /* %s */)" % ("x" * 100), 6], None)]
    clients = []
    for flag, statement, _ in writes:
        clients.append(node.connect())
        clients[-1].request("POST", "/db/execute?queue&wait" + flag, json.dumps([statement]))
        wait_until(lambda: node.get("/debug/vars").json["queue"]["objects_rx"] == len(clients), "it to be queued")
    for c, (_, statement, error) in zip(clients, writes):
        answer = c.getresponse()
        assert answer.status == (500 if error else 200) and (error or "sequence_number") in answer.read().decode(), statement
        c.close()
    assert node.query("SELECT a FROM t ORDER BY rowid") == [[1], [3], [6]]
    assert node.query("SELECT * FROM c") == [] and node.query("SELECT * FROM p") == [[7]]


def test_a_load_does_what_its_parameters_say_or_refuses_them(node):
    node.start().execute("CREATE TABLE t(a)")
    insert = "INSERT INTO t VALUES(1);\n"
    for text in (insert, "PRAGMA foreign_keys=OFF; PRAGMA foreign_keys=ON;" + insert):
        assert node.post("/db/load?nofk", text).status == 200 and node.query("SELECT * FROM t") == [[1]], text
        node.execute("DELETE FROM t")
    node.execute(insert, "CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; SELECT 2; END", "CREATE VIEW v AS SELECT 1")
    for copy in node.get("/db/backup").body, node.get("/db/backup?fmt=sql").body:
        node.execute("DROP VIEW v", "DROP TABLE t")
        answer = node.post("/db/load?timings&level=weak&transaction&nofk", copy)
        assert answer.status == 200 and "error" not in answer.text and node.query("SELECT * FROM t") == [[1]], answer.text


def test_a_backup_or_a_stream_is_no_part_of_a_transaction(node):
    node.start()
    for path in "/db/backup?tx=new", "/db/changes?tx=new&since=x":
        answer = node.get(path)
        assert answer.status == 400 and "leave out tx" in answer.text


def test_a_load_is_no_part_of_a_transaction(node):
    node.start().execute("CREATE TABLE t(a)")
    assert node.post("/db/load?tx=new", "INSERT INTO t VALUES(1);").status == 400 and node.query("SELECT * FROM t") == []
    assert "leave out tx" in node.post("/boot?tx=new", node.get("/db/backup").body).text
