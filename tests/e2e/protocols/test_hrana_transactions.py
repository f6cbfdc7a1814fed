"""libSQL's HTTP protocol: transactions, migrations and failover."""
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import wait_until
from hrana import AUTOCOMMIT, CLOSE, INSERT, TABLE, Stream, batch, describe, ok, sequence, store, transaction

BUSY, ERROR = "SQLITE_BUSY", "SQLITE_ERROR"
SECOND = "INSERT INTO t VALUES(2,'y')"
REBUILD = ["PRAGMA foreign_keys=OFF;", "CREATE TABLE n(a INTEGER PRIMARY KEY)", "INSERT INTO n SELECT a FROM t", "DROP TABLE t",
           "ALTER TABLE n RENAME TO t", "PRAGMA foreign_keys=ON;"]


@pytest.fixture
def s(node):
    node.start("-tx-busy-timeout", "50ms", "-tx-lease-timeout", "1m").execute(TABLE)
    return Stream(node)


def keys(node):
    return [a for a, in node.query("SELECT a FROM t ORDER BY a")]


def status(node):
    return node.get("/status").json["store"]


def test_a_whole_transaction_is_one_log_entry(s, node):
    assert s(transaction(INSERT, "SELECT nix"), AUTOCOMMIT) == [["ok", "ok", ERROR, None, "ok"], True]
    assert keys(node) == []
    before = int(status(node)["raft"]["last_log_index"])
    assert s(transaction(INSERT + " RETURNING a", SECOND, "SELECT a FROM t")) == [["ok"] * 5 + [None]]
    assert s(transaction("SELECT nix", "SELECT 1"), transaction()) == [["ok", ERROR, None, None, "ok"], ["ok", "ok", None]]
    assert (int(status(node)["raft"]["last_log_index"]), status(node)["transactions"]["begun"]) == (before + 1, 0)
    assert keys(node) == [1, 2]


def test_a_deferred_constraint_fails_the_commit(s, node):
    orphan = "INSERT INTO c VALUES(1)"
    s("CREATE TABLE c(a REFERENCES t DEFERRABLE INITIALLY DEFERRED)")
    assert s(orphan, transaction(orphan)) == ["SQLITE_CONSTRAINT", ["ok", "ok", "SQLITE_CONSTRAINT", "ok"]]
    assert s("BEGIN", orphan, "COMMIT", AUTOCOMMIT, INSERT, "COMMIT") == ["ok", "ok", "SQLITE_CONSTRAINT", False, "ok", "ok"]
    assert node.one("SELECT count(*) FROM c") == 1


@pytest.mark.parametrize("migration", [
    [batch("PRAGMA foreign_keys=off", "BEGIN", *REBUILD, "COMMIT", "PRAGMA foreign_keys=on")],
    [sequence(";".join(["PRAGMA defer_foreign_keys=ON", *REBUILD]))],
    ["PRAGMA main.foreign_keys('no')", transaction(*REBUILD[1:]), REBUILD[-1]], [transaction(*REBUILD)], REBUILD])
def test_a_migration_keeps_child_rows(s, node, migration):
    s(INSERT, "CREATE TABLE c(a REFERENCES t ON DELETE CASCADE)", "INSERT INTO c VALUES(1)")
    for request in migration:
        assert "SQLITE" not in str(s(request))
        assert Stream(node).values("PRAGMA foreign_keys") == ["1"]
    assert node.query("SELECT * FROM t, c") == [[1, 1]]
    s("DELETE FROM t")
    assert node.query("SELECT * FROM c") == []


def test_turning_keys_off_in_vain_fails_if_child_rows_are_at_risk(s):
    s("CREATE TABLE safe(a REFERENCES t)")
    assert s(REBUILD[0], CLOSE) == ["ok", "ok"]
    s("CREATE TABLE c(a REFERENCES t ON DELETE CASCADE)")
    assert s(REBUILD[0], CLOSE) == ["SQLITE_MISUSE", "ok"]


def test_alter_column_keeps_everything_else(cluster):
    node = cluster.start(2).follower()
    s = Stream(node)
    assert s(sequence("""
        CREATE TABLE "it's"(id INTEGER PRIMARY KEY AUTOINCREMENT, b DECIMAL(4, 2) CHECK (b IN (1, 2)), g AS (id + 1));
        INSERT INTO "it's" VALUES (3, NULL), (9, 1); DELETE FROM "it's" WHERE id = 9;
        CREATE TABLE c(a REFERENCES "it's" ON DELETE CASCADE, b); INSERT INTO c(rowid, a) VALUES (7, 3);
        CREATE TABLE w(a ANY PRIMARY KEY, b INT) STRICT, WITHOUT ROWID; INSERT INTO w VALUES ('01', 2);
        CREATE INDEX i ON "it's"(b); CREATE VIEW v AS SELECT * FROM "it's";
        CREATE TRIGGER g AFTER INSERT ON "it's" BEGIN INSERT INTO c VALUES (new.id, 0); END""")) == ["ok"]
    names = "SELECT name FROM sqlite_schema ORDER BY 1"
    before = node.query(names)
    alter = "ALTER TABLE `%s` ALTER COLUMN \"B\" TO b TEXT DEFAULT 'new'"
    assert s("BEGIN", REBUILD[0], alter % "it's", "ROLLBACK") == ["ok", "ok", ERROR, "ok"]
    assert s(REBUILD[0], "BEGIN", alter % "it's" + " NOT NULL", alter % "v", "COMMIT")[2:] == ["SQLITE_CONSTRAINT", ERROR, "ok"]
    assert s(transaction(*(alter % table for table in ("IT'S", "c", "w")))) == [["ok"] * 5 + [None]]
    s("INSERT INTO `it's` DEFAULT VALUES")
    assert cluster.wait_same("SELECT * FROM v") == [[3, None, 4], [10, "new", 11]]
    assert node.query("SELECT rowid, a FROM c") + node.query("SELECT * FROM w") == [[7, 3], [8, 10], ["01", "2"]]
    assert node.query(names) == before


def test_a_sequence_stops_at_its_first_error(s, node):
    failing = f"BEGIN; {SECOND}; SELECT nix; COMMIT"
    assert s(sequence(f"{INSERT}; {failing}"), CLOSE) == [ERROR, "ok"]
    assert s(sequence(failing), AUTOCOMMIT) == [ERROR, False]
    assert s(CLOSE) == ["ok"]
    assert keys(node) == [1] and status(node)["transactions"]["open"] == 0


def test_an_error_does_not_end_a_transaction(s, node):
    assert [s(sql)[0] for sql in ("BEGIN", "SELECT nix", "BEGIN", INSERT, "COMMIT")] == ["ok", ERROR, ERROR, "ok", "ok"]
    for mode in "", "READONLY", "TRANSACTION READONLY", "CONCURRENT", "EXCLUSIVE":
        assert s(AUTOCOMMIT, "BEGIN " + mode, AUTOCOMMIT, "ROLLBACK", AUTOCOMMIT) == [True, "ok", False, "ok", True]
    assert s("BEGIN nonsense", "ROLLBACK", AUTOCOMMIT) == [ERROR, ERROR, True]
    assert keys(node) == [1]


def test_a_savepoint_opens_a_transaction(s, node):
    for sql in "SAVEPOINT a", INSERT, "SAVEPOINT a", SECOND, "ROLLBACK TO a", "RELEASE a":
        assert s(sql, AUTOCOMMIT) == ["ok", False]
    assert s('RELEASE SAVEPOINT "A"', AUTOCOMMIT) == ["ok", True]
    assert keys(node) == [1]


def test_a_conflict_is_busy(s, node):
    s(INSERT)
    other = Stream(node)
    for stream in s, other:
        stream("BEGIN", "SELECT b FROM t", "UPDATE t SET b = b || '+'")
    assert other("COMMIT") == ["ok"]
    error = s.send("COMMIT")[0]["error"]
    assert error["code"] == BUSY and "database is locked" in error["message"]
    assert s(AUTOCOMMIT, "COMMIT") == [True, ERROR]


def test_nothing_runs_after_a_failed_begin(s, node):
    s("BEGIN IMMEDIATE")
    other = Stream(node)
    assert other("BEGIN IMMEDIATE", INSERT, AUTOCOMMIT) == [BUSY, BUSY, True]
    assert other.values("SELECT * FROM t") == []


def test_a_repeated_request_runs_once(s, node):
    s("BEGIN")
    first, again = (re.sub(r'"query_duration_ms":[^}]*', "", s.post(INSERT).text) for _ in range(2))
    assert first == again and "error" not in first
    assert s(SECOND, "COMMIT") == [BUSY, BUSY]
    assert keys(node) == [] and status(node)["transactions"]["open"] == 0
    s("BEGIN", INSERT)
    s.post("COMMIT")  # its response is lost
    assert s("COMMIT") == ["ok"] and keys(node) == [1]


def test_any_node_accepts_any_baton(brisk, cluster):
    s = Stream(cluster.start(3).follower())
    assert s(TABLE, describe("SELECT a FROM t")) == ["ok", "ok"]
    assert s(store(1, "INSERT INTO t DEFAULT VALUES"), batch("BEGIN IMMEDIATE", (1, ok(0)))) == ["ok", ["ok", "ok"]]
    for s.node in cluster.nodes:
        assert s(batch(1)) == [["ok"]] and keys(s.node) == []
    assert s.values("SELECT count(*) FROM t") == ["4"]
    assert s("COMMIT", CLOSE) == ["ok", "ok"] and s.baton is None
    for s.node in cluster.nodes:
        assert s("BEGIN", "INSERT OR ROLLBACK INTO t(a) VALUES(1)", "DELETE FROM t", "ROLLBACK") == ["ok", "SQLITE_CONSTRAINT", "SQLITE_ABORT", "ok"]
    cluster.kill()
    for node in cluster.nodes:
        node.launch()
    for s.node in cluster.nodes:
        s.node.wait_ready()
        assert s.values("SELECT count(*) FROM t") == ["4"]


def test_rollback_succeeds_after_a_failed_commit(s, node):
    node.execute(INSERT)

    def conflict(*end):
        assert s("BEGIN", "SELECT b FROM t", "UPDATE t SET b = b || 'a'") == ["ok"] * 3
        node.execute("UPDATE t SET b = b || 'b'")
        return s(*end)

    assert conflict("COMMIT", AUTOCOMMIT) + s("ROLLBACK") + s("ROLLBACK") == [BUSY, True, "ok", ERROR]
    assert conflict("COMMIT", "COMMIT", "ROLLBACK") == [BUSY, ERROR, "ok"]
    assert conflict("COMMIT") + s("BEGIN", SECOND, "ROLLBACK", "ROLLBACK") == [BUSY, "ok", "ok", "ok", ERROR]
    assert conflict("COMMIT") + s("UPDATE t SET b = b || 'c'", "ROLLBACK") == [BUSY, "ok", ERROR]
    assert conflict("COMMIT", AUTOCOMMIT, CLOSE) + s(batch("ROLLBACK;"), AUTOCOMMIT, CLOSE) == [BUSY, True, "ok", ["ok"], True, "ok"]
    assert s("ROLLBACK", CLOSE) == [ERROR, "ok"], "a driver with a stream for each statement has undone nothing"
    assert node.query("SELECT b FROM t") == [["xbbbbcb"]]


def test_the_leaders_death_aborts_a_transaction(brisk, cluster):
    node = cluster.start(3).follower()
    s, committing = Stream(node), Stream(node)
    assert s(TABLE, store(1, SECOND), "BEGIN", INSERT) + committing("BEGIN", INSERT) == ["ok"] * 6
    cluster.leader().kill()
    for step in 1, SECOND:
        assert s(batch(step), AUTOCOMMIT) == [[BUSY], False]
        cluster.leader()
    assert s("ROLLBACK", AUTOCOMMIT) == ["ok", True]
    assert committing("COMMIT", AUTOCOMMIT) == [BUSY, True]
    assert keys(node) == []


def test_forwarded_writes_apply_once_across_a_failover(brisk, cluster):
    node = cluster.start(3).follower()
    leader = cluster.leader()
    node.write("CREATE TABLE written(v)")  # without a constraint, which would hide a second execution
    outcomes = {}

    def write(first):
        for value in range(first, first + 100):
            outcomes[value], = Stream(node)(f"INSERT INTO written VALUES({value})")

    with ThreadPoolExecutor(4) as pool:
        for first in range(0, 400, 100):
            pool.submit(write, first)
        wait_until(lambda: len(outcomes) > 20, "the first writes")
        leader.kill()
    cluster.leader()
    assert len(outcomes) == 400 and set(outcomes.values()) <= {"ok", BUSY, "SQLITE_IOERR"}
    stored = dict(cluster.wait_same("SELECT v, count(*) FROM written GROUP BY v"))
    allowed = {"ok": {1}, BUSY: {0}, "SQLITE_IOERR": {0, 1}}
    assert not {value: outcome for value, outcome in outcomes.items() if stored.get(value, 0) not in allowed[outcome]}


@pytest.mark.parametrize("before, write", [([], INSERT), pytest.param([], transaction(INSERT), marks=pytest.mark.soak),
                                           (["BEGIN", INSERT], "COMMIT")])
def test_an_unknown_outcome_is_not_retryable(cluster, before, write):
    s = Stream(cluster.start(2).leader())
    s(TABLE, *before)
    cluster.follower().kill()
    text = s.post(write).text
    assert "SQLITE_IOERR" in text and BUSY not in text and "database is locked" not in text
