"""The connection layer, through its JSON adapter."""
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import basic, wait_until
from json_connection import Connection

SCHEMA = """CREATE TABLE p(id INTEGER PRIMARY KEY, n UNIQUE); CREATE TABLE k(p, v); CREATE TABLE w(p, t, PRIMARY KEY(p, t)) WITHOUT ROWID;
    CREATE TABLE d(p REFERENCES p DEFERRABLE INITIALLY DEFERRED); CREATE TABLE noise(x); PRAGMA foreign_keys=ON"""
# Requests are separated by "|".
SCRIPTS = {
    "counters": """INSERT INTO p VALUES(7, 1) RETURNING id | INSERT INTO w VALUES(last_insert_rowid(), 'a') | INSERT OR IGNORE INTO p VALUES(7, 1)
        | INSERT INTO p VALUES(7, 2) ON CONFLICT DO UPDATE SET n = 5 | INSERT INTO k SELECT changes(), total_changes() | CREATE TABLE x(a)
        | INSERT INTO k VALUES(last_insert_rowid(), 0), (last_insert_rowid(), 0) | BEGIN | SELECT changes() | INSERT INTO w VALUES(last_insert_rowid(), changes())
        | COMMIT | INSERT OR FAIL INTO p VALUES(8, 8), (7, 7) | INSERT INTO p VALUES(9, 9), (7, 7) | BEGIN | INSERT INTO p VALUES(20, 20) | ROLLBACK""",
    "control": """COMMIT | ROLLBACK | RELEASE a | BEGIN x | SAVEPOINT "a'b" | BEGIN | SAVEPOINT b | INSERT INTO k VALUES(1, 1) | ROLLBACK TO B | RELEASE c
        | SAVEPOINT [A'B] | INSERT INTO k VALUES(2, 2) | RELEASE 'a''b' | RELEASE "a'b" | BEGIN EXCLUSIVE | INSERT INTO d VALUES(1) | COMMIT
        | INSERT INTO p VALUES(1, 1); END | BEGIN | DELETE FROM k | INSERT OR ROLLBACK INTO p VALUES(1, 1) | ROLLBACK | INSERT INTO d VALUES(9)""",
    "scripts": """BEGIN; INSERT INTO p VALUES(1, 1); INSERT INTO p VALUES(2, 1); COMMIT | COMMIT | INSERT INTO k VALUES('{}', 0), ('x', 0)
        | INSERT INTO p VALUES(3, 3); SELECT json(p) FROM k; DELETE FROM k | BEGIN; INSERT INTO d VALUES(9); COMMIT | ROLLBACK | BEGIN
        | COMMIT; PRAGMA foreign_keys=off; BEGIN; INSERT INTO d VALUES(9); COMMIT; PRAGMA foreign_keys=on; BEGIN | PRAGMA foreign_keys=off | END
        | PRAGMA foreign_keys | PRAGMA busy_timeout=70 | PRAGMA busy_timeout | PRAGMA case_sensitive_like=1 | SELECT 'a' LIKE 'A' | -- nothing""",
    "temp": """INSERT INTO p VALUES(1, 1), (5, 5) | CREATE TEMP TABLE p AS SELECT * FROM main.p | BEGIN | DELETE FROM p | ROLLBACK | DELETE FROM p WHERE n = 1
        | SELECT rowid, * FROM p | CREATE TEMP VIEW v AS SELECT count(*) FROM k | INSERT INTO k SELECT * FROM p | SELECT * FROM v | PRAGMA table_info(p)
        | CREATE TABLE temp.log(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE, y AS (x + 1)) | DROP TABLE p
        | CREATE TEMP TRIGGER g AFTER INSERT ON p BEGIN INSERT INTO log(x) VALUES(new.id);INSERT INTO k VALUES(new.id, 0);END | INSERT INTO p(n) VALUES(6)
        | INSERT INTO p(n) VALUES(7); INSERT OR ROLLBACK INTO log(x) VALUES(6); DELETE FROM k | INSERT INTO d VALUES(99) | SELECT * FROM log
        | INSERT INTO k VALUES(3, 3); INSERT INTO d VALUES(99); INSERT INTO p VALUES(99, 99) | ALTER TABLE k RENAME p TO q | INSERT INTO p(n) VALUES(8)
        | SELECT name FROM sqlite_temp_master | DROP TRIGGER g; DROP VIEW v; DROP TABLE log | SELECT * FROM log""",
    "attach": """INSERT INTO p VALUES(1, 1) | CREATE TEMP TABLE t(a); ATTACH ':memory:' AS m; CREATE TABLE m.x AS SELECT * FROM p; DELETE FROM p; \
        PRAGMA foreign_keys=ON; BEGIN; INSERT INTO p SELECT * FROM m.x; COMMIT; DETACH m; DROP TABLE t""",
    "nested": """CREATE TEMP TABLE t(a); INSERT INTO k VALUES(1, 1); BEGIN; INSERT INTO t VALUES(1); INSERT INTO k SELECT nix; COMMIT | ROLLBACK
        | SELECT * FROM t; BEGIN; INSERT INTO d VALUES(1); INSERT INTO p VALUES(1, 1); COMMIT; PRAGMA user_version=3; PRAGMA user_version""",
    "local": """INSERT INTO k VALUES(1, 1); SELECT json(sqlite_version()); DELETE FROM k
        | BEGIN; INSERT INTO k VALUES(2, 2); SELECT json(name) FROM pragma_table_list; DELETE FROM k; COMMIT | COMMIT | SAVEPOINT select | SAVEPOINT key | END""",
    "exists": """CREATE TEMP TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT) | BEGIN | INSERT INTO t VALUES(1) | CREATE TEMP TABLE t(a) | COMMIT
        | INSERT INTO t VALUES(2) | CREATE TEMP TABLE t(a) | SELECT * FROM t | DROP TABLE t | SELECT * FROM sqlite_sequence""",
    "fts": """CREATE VIRTUAL TABLE f USING fts5(a) | CREATE TEMP TABLE t AS SELECT 'x' UNION SELECT 'y' | INSERT INTO f SELECT * FROM t
        | UPDATE f SET a = (SELECT * FROM t) | DELETE FROM f WHERE a IN t""",
    "temp_fts": """CREATE VIRTUAL TABLE temp.f USING fts5(a) | INSERT INTO f VALUES('x') | INSERT INTO f VALUES('y'), ('z')
        | BEGIN | INSERT INTO f VALUES('x') | UPDATE k SET v = 1 WHERE rowid = 1 | COMMIT | BEGIN | INSERT INTO f VALUES('x') | COMMIT | DELETE FROM f""",
    "rebuild": "INSERT INTO k VALUES(1, 2) | CREATE TEMP TABLE keep AS SELECT * FROM k | DROP TABLE k | CREATE TABLE k(a, b) | INSERT INTO k SELECT * FROM keep",
}


@pytest.fixture
def db(node):
    connection = Connection(node.start("-tx-lease-idle-timeout", "1m"))
    connection.run(SCHEMA)
    return connection


def transactions(node):
    return node.get("/status").json["store"]["transactions"]


def change_leader(cluster):
    old = cluster.leader()
    assert old.post("/leader?wait=true").status == 200
    wait_until(lambda: cluster.leader() is not old, "another leader")


@pytest.mark.parametrize("name", SCRIPTS)
def test_results_equal_sqlites_and_survive_replay(db, name):
    plain = sqlite3.connect(":memory:", isolation_level=None)
    plain.executescript(SCHEMA)
    for request in SCRIPTS[name].split("|"):
        try:
            want = [[list(row) for row in plain.execute(sql)] for sql in request.split("; ")][-1]
        except sqlite3.Error as error:
            assert (db.error(request), db.info["sqlite_code"]) == (str(error), error.sqlite_errorcode), request
        else:
            assert db.run(request) == want, request
        assert db.counters == plain.execute("SELECT last_insert_rowid(), changes(), total_changes()").fetchone(), request
        assert db.info["autocommit"] != plain.in_transaction, request
        if db.info["autocommit"]:
            db.node.execute("INSERT INTO noise(rowid) VALUES(abs(random()))")
            assert db.run("SELECT last_insert_rowid(), changes(), total_changes()") == [list(db.counters)]
    db.node.kill()
    db.node.start()
    for table in "pkwd":
        assert db.node.query(f"SELECT * FROM {table}") == [list(row) for row in plain.execute(f"SELECT * FROM main.{table}")]


def test_a_connection_leaves_the_counters_of_plain_requests_alone(db):
    db.node.execute("CREATE VIEW copy AS SELECT 1", "CREATE TRIGGER copy INSTEAD OF INSERT ON copy BEGIN"
                    " INSERT INTO k VALUES(last_insert_rowid(), changes()); END")  # only a trigger sees those of earlier requests
    db.node.execute("INSERT INTO p VALUES(500, 0)")
    db.run("INSERT INTO p VALUES(7, 7), (8, 8)")
    db.node.restart()
    db.node.execute("INSERT INTO copy VALUES(1)")
    assert db.run("SELECT * FROM k") == [[500, 1]]
    assert db.node.query("SELECT last_insert_rowid(), changes(), total_changes()") == [[0, 0, 0]]


def test_a_corrupt_or_foreign_state_runs_nothing(db):
    state = db.info["state"]
    for text, headers in (state[:-3], None), ("B" + state[1:], None), ("!", None), (state, {"Authorization": "Basic ZXZlOng="}):
        answer = db.node.post("/db/request?connection=" + text, ["INSERT INTO k VALUES(1, 1)"], headers=headers)
        assert answer.status == 400 and "corrupt or belongs to another user" in answer.text
    assert db.run("SELECT * FROM k") == []


def test_a_script_is_bound_before_anything_runs(db):
    script = "INSERT INTO k VALUES(?, :a); INSERT INTO k VALUES(:a, ?)"
    assert db.error([script, 1, {"a": 2}]) == "not enough args to execute query: want 2 got 1"
    assert db.error(script, options="complete").startswith("not enough args")
    assert db.error([script, 1, 3, 4, {"a": 2}], options="exact").startswith("too many args")
    assert db.run([script, 1, 3, {"a": 2}], "SELECT * FROM k") == [[1, 2], [2, 3]]


def test_describe_runs_nothing(db):
    for setup in "CREATE TABLE t(a TEXT)", "BEGIN; ALTER TABLE t ADD b", "COMMIT; CREATE TEMP TABLE t(a TEXT, c, d)":
        db.run(setup)
        body = db.send("INSERT INTO t(a) VALUES(:x || ?) RETURNING *", options="describe")
        assert body["description"] == {"parameters": [":x", ""], "read_only": False}
        assert body["results"][0]["columns"] == [row[1] for row in db.run("PRAGMA table_info(t)")]
        assert db.send("SELECT a FROM t", options="describe")["description"]["read_only"]
        assert db.error("SELECT z FROM t", options="describe") == "no such column: z"
        assert db.run("SELECT * FROM t") == []


def test_transactions_that_write_first_take_turns(db):
    def work(begin):
        own = Connection(db.node)
        for _ in range(10):
            own.run(begin, "UPDATE p SET n = n + 1 RETURNING n")
            own.run("COMMIT")

    db.run("INSERT INTO p VALUES(1, 0)")
    with ThreadPoolExecutor() as pool:
        list(pool.map(work, ["BEGIN", "SAVEPOINT a", "BEGIN; SAVEPOINT a", "BEGIN; SELECT 1"]))
    assert db.run("SELECT n FROM p") == [[40]]


@pytest.mark.parametrize("begin, options", [("BEGIN CONCURRENT", ""), ("BEGIN", "concurrent"), ("PRAGMA busy_timeout=0; BEGIN", "")])
def test_a_transaction_that_does_not_wait_is_validated(db, begin, options):
    other = Connection(db.node, options)
    db.run("INSERT INTO p VALUES(1, 0)", "BEGIN", "UPDATE p SET n = 5")
    assert other.run(begin, "UPDATE p SET n = n + 1 RETURNING n") == [[1]]
    db.run("COMMIT")
    assert "conflict" in other.error("COMMIT")
    assert other.info["failure"] == "CONFLICT" and other.info["autocommit"]


def test_temp_rows_that_derive_from_changed_data_conflict(db):
    db.run("INSERT INTO p VALUES(1, 0)", "BEGIN CONCURRENT", "CREATE TEMP TABLE t AS SELECT n FROM p", "INSERT INTO k VALUES(1, 1)")
    db.node.execute("UPDATE p SET n = 5")
    assert "conflict" in db.error("COMMIT")
    assert db.error("SELECT * FROM t") == "no such table: t"


def test_a_commit_that_resolves_an_older_orphan_fails_as_in_sqlite_and_is_no_conflict(db):
    """The parent row resolves two violations, of which SQLite has counted one."""
    db.run("PRAGMA foreign_keys=OFF", "INSERT INTO d VALUES(1)", "PRAGMA foreign_keys=ON")
    db.run("BEGIN", "INSERT INTO d VALUES(1)", "INSERT INTO p VALUES(1, 1)")
    assert db.error("COMMIT") == "FOREIGN KEY constraint failed"
    assert not db.info["autocommit"]
    assert db.run("ROLLBACK", "SELECT count(*) FROM p") == [[0]]


def test_a_failed_autocommit_write_to_temp_keeps_none_of_its_rows(db):
    failing = "INSERT OR REPLACE INTO t VALUES (NULL, 4), ('a', 6)"
    db.run("CREATE TEMP TABLE t(id INTEGER PRIMARY KEY, n)")
    assert db.error(failing) == "datatype mismatch"
    assert db.error("INSERT INTO t VALUES (NULL, 1); " + failing) == "datatype mismatch"
    assert db.run("SELECT n FROM t") == [[1]]


def test_a_temp_virtual_table_lasts_until_close(db):
    db.run("CREATE VIRTUAL TABLE temp.f USING fts5(body)")
    db.run("BEGIN; INSERT INTO f VALUES('red fox'); INSERT INTO k VALUES(1, 1); COMMIT")
    db.run("INSERT INTO k SELECT body, 2 FROM f('fox')")
    assert db.run("SELECT p FROM k WHERE v = 2") == [["red fox"]]
    assert Connection(db.node).error("SELECT * FROM f") == "no such table: f"
    before = db.info
    db.send("BEGIN; DELETE FROM f", options="close")
    assert transactions(db.node)["open"] == 0
    db.info = before
    assert "was lost" in db.error("SELECT * FROM f")


def test_create_temp_replaces_only_an_object_of_an_earlier_transaction(db):
    for value in 1, 2:
        assert db.run(f"BEGIN; CREATE TEMP TABLE t AS SELECT {value}; SELECT * FROM t") == [[value]]
        assert db.error("CREATE TEMP TABLE t(a)") == "table t already exists"
        db.run("COMMIT")
    assert db.error("CREATE TEMP TABLE t AS SELECT nix") == "no such column: nix"
    assert db.run("SELECT * FROM t") == [[2]]
    brief = Connection(db.node, "transaction_temp")
    brief.run("BEGIN", "CREATE TEMP TABLE t(a)")
    assert brief.error("COMMIT; SELECT * FROM t") == "no such table: t"


def test_an_oversized_temp_table_stops_a_rebuild_before_the_drop(node):
    db = Connection(node.start("-tx-max-memory", str(32 << 20)))
    db.run("CREATE TABLE t AS SELECT zeroblob(3000000) a")
    db.run("CREATE TEMP TABLE keep AS SELECT * FROM t; DROP TABLE t; CREATE TABLE t AS SELECT * FROM keep; DROP TABLE keep")
    for sql in "CREATE TEMP TABLE keep AS SELECT * FROM t", "BEGIN; CREATE TEMP TABLE keep AS SELECT * FROM t; COMMIT":
        assert "TEMP objects may take only 2 MiB" in db.error(sql)
        assert db.error("SELECT * FROM keep") == "no such table: keep" and db.info["autocommit"]
    db.run("CREATE TEMP TABLE keep AS SELECT 1")
    assert "may take only 2 MiB" in db.error("INSERT INTO keep SELECT * FROM t")
    assert db.run("SELECT * FROM keep") == [[1]]
    assert db.run("INSERT INTO keep SELECT * FROM t; SELECT count(*) FROM keep") == [[2]]
    for sql in "SELECT * FROM keep", "DROP TABLE t", "DELETE FROM t":
        assert "keep was lost at COMMIT, because a connection's TEMP objects may take only 2 MiB" in db.error(sql)
    db.run("CREATE TABLE u(a)")
    assert db.run("SELECT length(a) FROM t") == [[3000000]]


@pytest.mark.soak
def test_after_a_leader_change_lost_temp_names_never_reach_main(cluster):
    cluster.start()
    db, other = Connection(cluster.follower()), Connection(cluster.follower())
    db.run(SCHEMA, "INSERT INTO p VALUES(7, 7)", "CREATE TEMP TABLE p(a)", "CREATE INDEX i ON p(a)")
    db.run("INSERT INTO p VALUES(3)")
    db.run("INSERT INTO k SELECT a, changes() FROM p")
    other.run("BEGIN CONCURRENT", "DELETE FROM k")
    change_leader(cluster)
    for sql in "DROP TABLE k", "DELETE FROM k", "DROP TABLE k; CREATE TABLE k AS SELECT * FROM p", "DELETE FROM p", "SELECT * FROM p", "BEGIN; DROP TABLE p; ROLLBACK; DELETE FROM p":
        assert "TEMP table p was lost" in db.error(sql)
    for undone in "CREATE TEMP TABLE p AS SELECT nix", "SAVEPOINT s; DROP TABLE p; ROLLBACK TO s", "CREATE TEMP TABLE p(a); ROLLBACK TO s", "END":
        db.send(undone)
        assert "TEMP table p was lost" in db.error("DELETE FROM p")
    assert db.run("SELECT n, last_insert_rowid() FROM main.p") == [[7, 1]]
    db.run("DROP TABLE p", "UPDATE p SET n = 8")
    assert "transaction lost" in other.error("DELETE FROM p") and "aborted" in other.error("DELETE FROM p")
    other.run("ROLLBACK")
    for node in cluster.alive():
        node.wait_rows("SELECT * FROM p, k", [[7, 8, 3, 1]])


@pytest.mark.parametrize("other", [["INSERT INTO k VALUES(?, 2)", 1], ["INSERT INTO k VALUES(?, 1)", 2], ["INSERT INTO k VALUES(?, 1)", "1"]])
def test_a_retry_with_other_sql_or_values_is_refused(db, other):
    db.send(["INSERT INTO k VALUES(?, 1)", 1])
    db.last = (db.last[0], [other], "")
    assert "error" in db.retry()
    assert db.run("SELECT * FROM k") == [[1, 1]]


def test_retries_take_effect_once_on_any_leader(cluster):
    cluster.start()
    db = Connection(cluster.follower())
    db.run(SCHEMA)
    for setup, sql in (("", "INSERT INTO k VALUES(1, 1); BEGIN; INSERT INTO k VALUES(2, 2); COMMIT; INSERT INTO k VALUES(3, 3) RETURNING rowid"),
                       ("BEGIN; INSERT INTO k VALUES(4, 4)", "COMMIT")):
        db.send(setup)
        first = db.send(sql)["results"], db.counters
        change_leader(cluster)
        assert (db.retry()["results"], db.counters) == first and db.info["autocommit"]
    db.run("SAVEPOINT a; INSERT INTO k VALUES(5, 5); RELEASE a")
    assert "outcome is unknown" in db.retry()["error"] and db.info["final"]
    assert db.run("SELECT p FROM k") == [[1], [2], [3], [4], [5]]


def test_a_large_result_in_a_transaction_is_streamed(db):
    db.run("BEGIN", "INSERT INTO k VALUES(1, 1)")
    endless = "WITH RECURSIVE c(x) AS (SELECT p FROM k UNION ALL SELECT x + 1 FROM c) SELECT x FROM c"
    assert len(db.run(endless + " LIMIT 100000")) == 100000
    socket = db.node.connect()
    socket.request("POST", "/db/request?connection=" + db.info["state"], f'["{endless}"]')
    assert b"[1000]" in socket.getresponse().read(10000)
    assert transactions(db.node)["open"] == 1
    socket.close()
    wait_until(lambda: transactions(db.node)["open"] == 0, "the end of the transaction")


@pytest.mark.exhaustive
@pytest.mark.parametrize("flags", [["-tx-max-open", "3"], ["-tx-max-memory", str(16 << 20)]])
def test_transactions_beyond_the_limits_wait_instead_of_failing(node, flags):
    def work(n):
        own = Connection(node)
        ready.wait()
        own.run("BEGIN CONCURRENT", f"INSERT INTO t0(a) VALUES({n})")
        for _ in range(3):
            own.run("SELECT * FROM t1")
        own.run("COMMIT")

    node.start(*flags, "-tx-busy-timeout", "1m").execute(*(f"CREATE TABLE t{i}(a, b UNIQUE, c)" for i in range(500)), params="?transaction")
    ready = threading.Barrier(60)
    with ThreadPoolExecutor(60) as pool:
        list(pool.map(work, range(60)))
    assert node.one("SELECT count(*) FROM t0") == 60


def test_a_transaction_holds_many_parameters(node):
    db = Connection(node.start("-tx-max-memory", str(16 << 20)))
    db.run("CREATE TABLE t(a, b, c, d, e)", "BEGIN", *[["INSERT INTO t VALUES" + ",".join(["(?,?,?,?,?)"] * 100), *[7] * 500]] * 200)
    assert db.run("COMMIT; SELECT count(*) FROM t") == [[20000]]


@pytest.mark.soak
def test_a_retry_after_eviction_reports_an_unknown_outcome(db):
    def flood(key):
        head = f"POST /db/execute?connection HTTP/1.1\r\nHost: x\r\nAuthorization: {basic(node.login)}\r\nContent-Length: 17\r\n"
        for first in range(1, 32000, 500):
            node.raw("".join(f'{head}Idempotency-Key: {key(i):0250}\r\nIdempotency-Serial: {i}\r\n\r\n["DELETE FROM w"]'
                             for i in range(first, first + 500)).encode() + b"GET /readyz HTTP/1.0\r\n\r\n")

    node = db.node
    node.login = "u" * 250 + ":"  # long keys fill the table sooner
    db = Connection(node)
    first = db.send("INSERT INTO k VALUES(1, 1)")["results"]
    flood(lambda _: 0)
    assert db.retry()["results"] == first, "a busy connection takes only one key"
    flood(lambda i: i)
    assert "outcome is unknown" in db.retry()["error"] and db.info["final"]
    assert db.run("SELECT count(*) FROM k") == [[1]]


def test_the_snapshot_is_taken_at_the_first_use_of_main(db):
    db.run("CREATE TEMP TABLE t(a)")
    db.run("BEGIN CONCURRENT", "INSERT INTO t VALUES(changes())")
    for n in 1, 2:
        db.node.execute(f"INSERT INTO p VALUES({n}, zeroblob(9000 * {n}))")
        assert db.run("SELECT count(*) FROM p") == [[1]]


def test_temp_conflicts_only_with_a_schema_that_invalidates_it(db):
    db.run("CREATE TEMP TRIGGER g AFTER INSERT ON noise BEGIN SELECT 1; END")
    db.run("BEGIN CONCURRENT", "INSERT INTO k VALUES(1, 1)")
    db.node.execute("CREATE TABLE other(a)")
    db.run("COMMIT", "BEGIN CONCURRENT", "INSERT INTO k VALUES(2, 2)")
    db.node.execute("DROP TABLE noise", "CREATE VIEW noise AS SELECT 1")
    db.send("COMMIT")
    assert db.info["autocommit"] and db.info.get("failure") in (None, "CONFLICT")
    assert Connection(db.node).run("INSERT INTO k VALUES(3, 3); SELECT count(*) FROM k") == [[2 if db.info.get("failure") else 3]]


def test_a_rebuild_in_one_request_commits_once(db):
    db.run("INSERT INTO k VALUES(1, 2)")
    before = transactions(db.node)["committed"]
    db.run("CREATE TEMP TABLE keep AS SELECT * FROM k; DROP TABLE k; PRAGMA user_version=2; BEGIN; CREATE TABLE k AS SELECT * FROM keep; COMMIT")
    assert transactions(db.node)["committed"] == before + 1
    assert "cannot use earlier TEMP" in db.error("DELETE FROM k; ATTACH ':memory:' AS m; INSERT INTO k SELECT * FROM keep")
    assert db.node.query("SELECT * FROM k") == [[1, 2]]


def test_a_program_that_never_drops_its_temp_tables_recovers_from_their_loss(db):
    work = "BEGIN; CREATE TEMP TABLE t(a); INSERT INTO k VALUES(1, 1); CREATE TEMP TABLE u(a); COMMIT"
    db.run(work)
    db.node.restart()
    db.run("INSERT INTO k VALUES(2, 2)", "CREATE TABLE weather(temp)")
    db.run("BEGIN; INSERT INTO weather(temp) VALUES('temp'); COMMIT", "SELECT name FROM pragma_table_info('weather')")
    for sql in "INSERT INTO u VALUES(1)", "SELECT * FROM pragma_table_info('u')", "SELECT * FROM temp.sqlite_schema":
        assert "was lost" in db.error(sql)
    assert db.run(work, "SELECT p FROM k") == [[1], [2], [1]]


def test_a_retry_does_not_depend_on_unused_temp_tables(db):
    db.run("CREATE TEMP TABLE t(a)")
    first = db.send("INSERT INTO k VALUES(1, 1)")["results"]
    db.node.restart()
    assert db.retry()["results"] == first and db.run("SELECT count(*) FROM k") == [[1]]


@pytest.mark.parametrize("sql, rows", [("BEGIN; INSERT INTO n VALUES(1); COMMIT", 2), ("INSERT INTO n VALUES(1); INSERT INTO n VALUES(2)", 3),
                                       ("DELETE FROM n", 1)])
def test_a_retry_of_a_request_that_found_a_loss_changes_nothing(db, sql, rows):
    db.run("CREATE TABLE n AS SELECT 0", "CREATE TEMP TABLE t(a)", "INSERT INTO t VALUES(1)")
    db.node.restart()
    db.send(sql)
    db.retry()
    assert db.node.one("SELECT count(*) FROM n") == rows


@pytest.mark.parametrize("before", ["", "INSERT INTO other VALUES(1);"])
def test_a_retry_at_the_leader_that_kept_the_temp_objects_does_not_repeat_a_transaction(cluster, before):
    db = Connection(cluster.start(2).leader())
    db.run("CREATE TABLE n(a, b)", "CREATE TABLE other(a)", "CREATE TEMP TABLE t(a)", "INSERT INTO other VALUES(1), (2)")
    change_leader(cluster)
    db.run(before + "BEGIN; INSERT INTO n VALUES(last_insert_rowid(), changes()); COMMIT")
    change_leader(cluster)
    response = db.retry()
    assert db.node.query("SELECT * FROM n") == [[3, 1] if before else [2, 2]]
    assert "the outcome is unknown" in response["error"]


def test_a_lost_temp_trigger_stops_writes_until_it_is_dropped(db):
    db.run("CREATE TEMP TABLE t(a)", "CREATE TEMP TRIGGER g AFTER INSERT ON k BEGIN SELECT 1; END")
    db.node.restart()
    assert "was lost" in db.error("INSERT INTO k VALUES(1, 1)")
    assert db.run("DROP TRIGGER g", "INSERT INTO k VALUES(2, 2)", "SELECT p FROM k") == [[2]]


def test_counters_are_refused_after_a_missed_response(db):
    assert "last_insert_rowid() is unknown" in db.error("INSERT INTO k VALUES(last_insert_rowid(), 0)", options="abort")
    assert db.run("DELETE FROM k; SELECT changes()") == [[0]]
    db.run("CREATE VIEW v AS SELECT last_insert_rowid()", "BEGIN", "INSERT INTO w VALUES(1, 1)")
    assert "is unknown" in db.error("COMMIT; SELECT * FROM v") and "is unknown" in db.error("SELECT total_changes()")
    assert db.counters == (0, 1, 1)
    db.run("INSERT INTO p VALUES(7, 7) RETURNING n")
    assert db.run("SELECT last_insert_rowid()") == [[7]]
    db.run("INSERT INTO p VALUES(8, 8) RETURNING zeroblob(3000000)")
    db.retry()
    assert "is unknown" in db.error("SELECT last_insert_rowid()")


def test_pragmas_that_would_read_back_wrongly_fail(db):
    assert "only while it has an object" in db.error("PRAGMA temp.user_version=5")


def test_pragma_busy_timeout_shows_the_connections_value(db):
    read = "SELECT * FROM pragma_busy_timeout"
    for ms in 100, 0, 70000:
        db.run(f"PRAGMA busy_timeout={ms}")
        assert db.run(read) == db.run("DELETE FROM k; " + read) == db.run("BEGIN; DELETE FROM k; " + read) == [[ms]]
        db.run("COMMIT")
    results = db.send(read, "PRAGMA busy_timeout=7", read)["results"]
    assert [r["values"] for r in results] == [[[70000]], [[7]], [[7]]]
    assert db.run("PRAGMA busy_timeout=8", read, params="transaction") == [[8]]
    assert Connection(db.node).run(read) == db.node.query(read) == [[5000]]


def test_a_paused_transaction_keeps_the_lease_for_the_configured_time(db):
    db.run("BEGIN", "INSERT INTO k VALUES(1, 1)")
    time.sleep(0.6)
    assert "database is locked" in Connection(db.node).error("PRAGMA busy_timeout=1; BEGIN IMMEDIATE")


def test_large_temp_tables_do_not_evict_small_ones(node):
    node.start("-tx-max-memory", str(32 << 20))
    small, *large = [Connection(node) for _ in range(6)]
    small.run("CREATE TEMP TABLE t AS SELECT 1")
    for each in large:
        each.run("CREATE TEMP TABLE t AS SELECT zeroblob(1900000)")
    assert "was lost" in large[0].error("SELECT 1 FROM t") and small.run("SELECT * FROM t") == [[1]]
