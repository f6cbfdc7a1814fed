"""READ COMMITTED, the FOR UPDATE clause, and the hint in a plain BEGIN [isolation]."""
import pytest

import hrana
from json_connection import Connection
from test_row_locks import LOCK, add, db, locks, pool, read, wait_waiters
from test_transactions import COUNT, Tx, figures

__all__ = ["db", "pool"]

BEGIN = "BEGIN ISOLATION LEVEL READ COMMITTED"
IMPATIENT = "PRAGMA busy_timeout = 0"


def begin(node, *statements):
    connection = Connection(node)
    connection.run(BEGIN, *statements)
    return connection


WRITERS = {"read committed": lambda node, sql: begin(node, sql, "COMMIT"),
           "serializable": lambda node, sql: Tx(node).run("BEGIN", sql, "COMMIT"),
           "single": lambda node, sql: node.execute(sql)}
CHANGES = [  # a query, and a write that changes its result
    (read(2), add(2)),
    ("SELECT count(*) FROM t", "INSERT INTO t(v) VALUES(0)"),
    ("SELECT v FROM t WHERE name = 'B'", add(2)),
    ("SELECT sum(n) FROM child WHERE t = 2", "INSERT INTO child(t, n) VALUES(2, 5)"),
    ("SELECT v FROM w WHERE a = 1 AND b = 2", "UPDATE w SET v = v + 1 WHERE a = 1 AND b = 2"),
    ("SELECT count(*) FROM t CROSS JOIN tree CROSS JOIN tree_copy", "INSERT INTO tree_copy(v) VALUES(1)"),
    ("SELECT count(*) FROM f('x')", "INSERT INTO f VALUES('x')"),
    ("SELECT max(id) FROM child", "UPDATE tree SET v = v + 1 WHERE id = 2"),
    ("SELECT count(*) FROM child", "DELETE FROM child WHERE id = 3"),
]


@pytest.mark.quick
@pytest.mark.parametrize("writer", WRITERS)
def test_a_query_sees_the_latest_commits_and_its_own_writes(db, writer):
    for query, write in CHANGES:
        readers = begin(db), begin(db, add(9)), begin(db, "SAVEPOINT s", "CREATE TEMP TABLE mine(a)")
        before = [reader.run(query) for reader in readers]
        WRITERS[writer](db, write)
        assert [reader.run(query) for reader in readers] == [db.query(query)] * 3 != before, query
        assert readers[1].run(read(9)) == [[db.one(read(9)) + 1]]
        for reader in readers:
            reader.run("COMMIT")
    assert locks(db)["waits"] == 0


@pytest.mark.parametrize("query", ["SELECT v FROM plain WHERE id = 1", "SELECT id FROM plain WHERE v = 5"], ids=["rowid", "index"])
@pytest.mark.quick
def test_a_lookup_sees_a_truncation(node, query):
    node.start().execute("CREATE TABLE plain(id INTEGER PRIMARY KEY, v UNIQUE)", "CREATE TABLE other(a)", "INSERT INTO plain VALUES(1, 5)")
    reader = begin(node, "INSERT INTO other VALUES(1)")
    assert reader.run(query)
    begin(node, IMPATIENT, "DELETE FROM plain").run("COMMIT")
    assert reader.run(query) == []
    reader.run("COMMIT")


def test_a_query_sees_a_new_table(db):
    reader = begin(db, "SAVEPOINT s", read(1))
    db.execute("CREATE TABLE new AS SELECT 7")
    assert reader.run("SELECT * FROM new") == [[7]]


def test_a_write_sees_a_commit_without_locks(db):
    late = begin(db, add(1))
    Tx(db).run("BEGIN", "INSERT INTO t(id, v) VALUES(5, 50)", "COMMIT")
    assert late.run("INSERT INTO child(t) VALUES(5)", add(5) + " RETURNING v") == [[51]]
    Tx(db).run("BEGIN", "INSERT INTO tree_copy(v) VALUES(1)", "COMMIT")
    assert late.run("DELETE FROM tree_copy", "SELECT changes()") == [[1]]
    late.run("COMMIT")


def test_blocks_that_insert_a_child_and_count_the_children_never_fail(db, pool):
    def work(_):
        connection = Connection(db)
        for _ in range(10):
            connection.run(BEGIN, "INSERT INTO child(t) VALUES(3)")
            assert connection.run("SELECT count(*) FROM child WHERE t = 3") > [[0]]
            connection.run("COMMIT")
            connection.run("INSERT INTO child(t) VALUES(3)")

    list(pool.map(work, range(4)))
    assert db.one("SELECT count(*) FROM child WHERE t = 3") == 80 and locks(db)["deadlocks"] == 0


@pytest.mark.quick
@pytest.mark.parametrize(("write", "query", "other"), [
    (add(1), read(1), "UPDATE t SET v = -5 WHERE id = 1"),
    (add(1), "SELECT * FROM t WHERE id = 1", "UPDATE t SET other = 5 WHERE id = 1"),
    ("UPDATE w SET v = v + 1", "SELECT * FROM w", "UPDATE w SET v = 5"),
    ("INSERT INTO log VALUES(1)", read(1), add(1)),
    ("DELETE FROM child WHERE n = 2", "SELECT id FROM child", "UPDATE child SET n = 3 - n WHERE t = 1"),
    ("DELETE FROM w WHERE v = 0 AND b = (SELECT v - 9 FROM t WHERE id = 1)", "SELECT * FROM w", add(1)),
    ("UPDATE tree SET v = 1 WHERE id = 1", "SELECT id FROM child WHERE t = 3", "INSERT INTO child(t) VALUES(1)"),
    ("INSERT INTO f(rowid, a) SELECT 1, v FROM t WHERE id = 1", "SELECT * FROM f", add(1)),
], ids=["column", "other column", "without rowid", "trigger", "delete", "delete without rowid", "rowid of a trigger", "virtual table"])
def test_what_a_client_has_read_back_is_what_commits(db, write, query, other):
    writer = begin(db, write, query)
    Tx(db).run("BEGIN", other, "COMMIT")
    assert writer.error("COMMIT").startswith("transaction conflict")
    writer = begin(db, write)
    rows = writer.run(query)
    writer.run("COMMIT")
    assert db.query(query) == rows


@pytest.mark.parametrize("action", ["DELETE FROM tree_copy", "UPDATE tree_copy SET v = 9"])
def test_a_trigger_changes_the_row_that_the_client_has_read_back(db, action):
    db.execute("INSERT INTO tree_copy(id) VALUES(10), (11)",
               f"CREATE TRIGGER pick AFTER INSERT ON link BEGIN {action} WHERE id = (SELECT v FROM t WHERE id = 1); END")
    writer = begin(db, "INSERT INTO link VALUES(1, 1)", "SELECT * FROM tree_copy")
    Tx(db).run("BEGIN", add(1), "COMMIT")
    assert writer.error("COMMIT").startswith("transaction conflict")


def test_a_temp_table_keeps_its_rows(db):
    writer = begin(db, "CREATE TEMP TABLE copy AS SELECT * FROM t", add(2))
    Tx(db).run("BEGIN", add(1), "COMMIT")
    assert writer.error(read(1)).startswith("transaction conflict")


LOCKS_FIRST_ROW = ["SELECT id FROM t WHERE id = 1 FOR UPDATE", "SELECT 1 FROM t WHERE name = 'a' OR id = 7 ORDER BY -id FOR UPDATE",
                   "SELECT count(*) FROM (SELECT id FROM t WHERE name = 'a' FOR UPDATE)", "SELECT count(*) FROM (SELECT id FROM t FOR UPDATE)",
                   "SELECT EXISTS(SELECT 1 FROM t WHERE name = 'a' FOR UPDATE)", "SELECT 'a' IN (SELECT name FROM t FOR UPDATE)",
                   "SELECT * FROM (SELECT id FROM t WHERE name = 'a' LIMIT 1) FOR UPDATE", "SELECT id FROM t WHERE id = 1 FOR UPDATE SKIP LOCKED",
                   "WITH l AS (SELECT id FROM t WHERE name = 'a' FOR UPDATE) INSERT INTO child(t) SELECT id FROM l"]


def test_for_update_locks_and_validates_whole_rows(db):
    for query in LOCKS_FIRST_ROW:
        holder = begin(db, query, read(1))
        assert "(NOWAIT)" in Connection(db).error(read(1) + " FOR UPDATE NOWAIT"), query
        Tx(db).run("BEGIN", add(1), "COMMIT")
        assert holder.error("UPDATE t SET v = 0 WHERE id = 1", "COMMIT").startswith("transaction conflict"), query


def test_a_comment_in_prose_is_no_hint(db):
    begin(db, read(1) + " /* for update of t */")
    assert begin(db).run(read(1) + " FOR UPDATE NOWAIT") == [[10]]


def test_rows_that_triggers_insert_do_not_conflict(db):
    writers = [begin(db, f"UPDATE tree SET v = 1 WHERE id = {key}", read(1)) for key in (1, 2)]
    for writer in writers:
        writer.run("COMMIT")
    assert db.one("SELECT count(*) FROM child WHERE t = 3") == 2


@pytest.mark.quick
@pytest.mark.parametrize(("held", "wanted", "waits"), [
    (add(1), "UPDATE t SET other = 1 WHERE id = 1", True),
    ("SELECT id FROM t WHERE name = 'a' FOR UPDATE", add(1), True),
    ("INSERT INTO t(name) VALUES('n')", "INSERT INTO t(name) VALUES('N')", True),
    ("INSERT INTO child(t) VALUES(3)", "DELETE FROM t WHERE id = 3", True),
    ("INSERT INTO child(t) VALUES(3)", add(3), False),
    (f"{add(2)}; SELECT * FROM t", add(1), False),
    (add(1), f"{add(2)}; SELECT * FROM t", False),
], ids=range(7))
def test_writers_wait_for_whole_rows_and_queries_for_nothing(db, held, wanted, waits):
    begin(db, held)
    assert begin(db, IMPATIENT).send(wanted).get("error", "").startswith("database is locked") == waits


def calls_before_escalation(node, change):
    """Each query of the long transaction would need a replay."""
    long = begin(node, add(1))
    for i in range(1000):
        if not change():
            return long, i
        if error := long.send("INSERT INTO t(v) VALUES(0)", read(2)).get("error"):
            return error, i
    return long, None


@pytest.mark.exhaustive
def test_replays_are_bounded(db):
    other = Connection(db)
    other.run(IMPATIENT)
    long, n = calls_before_escalation(db, lambda: "error" not in other.send(BEGIN, add(2), "COMMIT"))
    long.run("COMMIT")
    assert 100 < n < 400
    error, n = calls_before_escalation(db, lambda: Tx(db).run("BEGIN", add(2), "COMMIT"))
    assert error.startswith("transaction too large: writers that take no row locks") and n < 800


@pytest.mark.exhaustive
def test_a_long_transaction_beside_other_writers_does_linear_work(db):
    """The replays of a quadratic one would exceed their budget, and it would lock the others out or fail."""
    db.execute(COUNT % 2000 + "INSERT INTO t(id, v) SELECT i + 10, 0 FROM n")
    long, other = begin(db), Connection(db)
    other.run(IMPATIENT)
    for key in range(11, 2011, 4):
        other.run(BEGIN, add(1), "COMMIT")
        Tx(db).run("BEGIN", "UPDATE w SET v = v + 1", "COMMIT")
        assert long.run(*[sql(key + i) for i in range(4) for sql in (add, read)]) == [[1]]
        assert long.run("SELECT max(v) FROM w") == [[(key - 7) // 4]]
    long.run("COMMIT")
    assert db.one("SELECT sum(v) FROM t WHERE id > 10") == 2000 and locks(db)["waits"] == 0


def test_every_protocol_has_the_level_and_the_clause(db):
    holder, token, stream = begin(db, add(1)), Tx(db), hrana.Stream(db)
    token.run("begin transaction isolation level read uncommitted", add(2))
    assert stream(BEGIN, add(3), read(1) + " for update of t, main.t nowait;") == ["ok", "ok", "SQLITE_BUSY"]
    assert "NOWAIT" in token.send(f"SELECT ({read(1)} FOR /**/ UPDATE NOWAIT)").text
    holder.run("COMMIT")
    assert stream.values(read(1)) == ["11"] and token.run(read(1))[0]["values"] == [[11]]
    assert stream("COMMIT") == ["ok"]
    token.commit()
    assert holder.run("SELECT 'FOR UPDATE', 1 AS for FOR UPDATE") == [["FOR UPDATE", 1]]
    assert "syntax error" in holder.error("BEGIN ISOLATION LEVEL SNAPSHOT")
    assert "need ?connection or ?tx" in db.post("/db/execute", ["BEGIN ISOLATION LEVEL SERIALIZABLE", add(1), "COMMIT"]).text


def test_the_hint_makes_a_plain_transaction_wait_and_stay_serializable(db, pool):
    a, b, c = Connection(db), Connection(db), Connection(db)
    a.run("BEGIN", read(1) + LOCK)
    b.run("BEGIN", read(2), "PRAGMA case_sensitive_like = 1")
    c.run("BEGIN", read(1))
    waiting = pool.submit(b.run, read(1) + " FOR UPDATE")
    wait_waiters(db)
    a.run(add(1), "COMMIT")
    assert waiting.result() == [[11]]
    assert begin(db, IMPATIENT).error(add(2)).startswith("database is locked")
    b.run(add(1), "COMMIT")
    assert c.error(read(3) + LOCK).startswith("transaction conflict") and figures(db)["conflicts"] == 0


def test_the_hint_spares_other_kinds(db):
    begin(db, add(1))
    for opening in "BEGIN CONCURRENT", "BEGIN IMMEDIATE", f"BEGIN; {add(2)}":
        other = Connection(db)
        assert other.send(opening, read(1) + LOCK)["results"][-1]["values"] == [[10]]
        other.run("ROLLBACK")


def test_a_hinted_transaction_keeps_autoincrement_in_order_without_a_deadlock(db, pool):
    db.execute("CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT, who)")
    a, b = Connection(db), Connection(db)
    a.run("BEGIN", read(1) + LOCK)
    b.run("BEGIN", read(2) + LOCK, "INSERT INTO counted(who) VALUES('b')")
    waiting = pool.submit(b.send, read(1) + LOCK)
    wait_waiters(db)
    a.run("INSERT INTO counted(who) VALUES('a')", "COMMIT")
    assert waiting.result()["error"].startswith("transaction conflict")
    assert db.query("SELECT who FROM counted") == [["a"]] and locks(db)["timeouts"] == 0
