"""Statement statistics: /db/statements and its gRPC equivalent."""
import json
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import hrana
from conftest import basic, wait_until
from json_connection import Connection
from peer import field, statements
from protobuf_wire import select
from test_grpc_wire import EXECUTE, QUERY, call, frame, status

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)"
INSERT = "INSERT INTO t(id) VALUES (?)"
SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
QUERIES = {
    " ;SELECT /* secret */ a\n FROM t -- secret\n;": "SELECT a FROM t",
    "SELECT 'it''s', x'ab', 1.5e-3, .5, 0x1e+2, 1_000, -4, a-1 FROM t": "SELECT ?, ?, ?, ?, ?+?, ?, ?, a-? FROM t",
    "SELECT 1 FROM t WHERE a IN (1, -2 ,'),', /**/ NULL) AND b IN (1, a)": "SELECT ? FROM t WHERE a IN (?) AND b IN (?, a)",
    "SELECT a FROM t WHERE (a, b) IN ((1, 2), (3, 4)) OR a IS NULL": "SELECT a FROM t WHERE (a, b) IN ((?, ?)) OR a IS NULL",
    "INSERT INTO t(a, b) VALUES (NULL, abs(1)), (')', -- '\n (2)), ('secret', 4/2) RETURNING id":
        "INSERT INTO t(a, b) VALUES (?, abs(?)) RETURNING id",
    'INSERT INTO "main"."t"("a", "b") VALUES ("secret", "se""cret")': 'INSERT INTO "main"."t"("a", "b") VALUES (?, ?)',
    'SELECT "secret" FROM t': "SELECT ? FROM t",
    'SELECT "A" FROM t': 'SELECT "A" FROM t',
    'SELECT "u"."a" AS "x" FROM "t" "u" ORDER BY "x", "secret"': 'SELECT "u"."a" AS "x" FROM "t" "u" ORDER BY "x", ?',
    """UPDATE t SET "a" = "secret" WHERE b IS DISTINCT FROM 'secret'""": 'UPDATE t SET "a" = ? WHERE b IS DISTINCT FROM ?',
    'WITH "u"("c") AS (SELECT "secret") SELECT 1': 'WITH "u"("c") AS (SELECT ?) SELECT ?',
    "SELECT a, b FROM t GROUP BY 1 ORDER BY 2 DESC, 7 + a LIMIT 5, 6": "SELECT a, b FROM t GROUP BY 1 ORDER BY 2 DESC, ? + a LIMIT ?, ?",
    "SELECT CAST(1 AS DECIMAL(9, 2)) 'n', likelihood(1, 0.25)": "SELECT CAST(? AS DECIMAL(0, 0)) 'n', likelihood(?, 0.5)",
}
OTHERS = {
    "SELECT 'O'secret value'": "SELECT /* failed to prepare */",
    "secret": "? /* failed to prepare */",
    "PRAGMA key = secret": "PRAGMA key = ?",
    'CREATE TABLE "u"("a" DEFAULT secret, b DEFAULT "secret")': 'CREATE TABLE "u"("a" DEFAULT ?, b DEFAULT ?)',
    "CREATE VIRTUAL TABLE v USING fts5(secret)": "CREATE VIRTUAL TABLE v USING fts5(?)",
    'CREATE VIEW w AS SELECT "secret"': "CREATE VIEW w AS SELECT ?",
}


def reset(node):
    assert node.ask("DELETE", "/db/statements").status == 204


def start(node):
    node.start()
    node.execute(TABLE)
    reset(node)


def stats(node, *fields, params=""):
    return {s["sql"]: [s[f] for f in fields] for s in node.get("/db/statements?" + params).json["statements"]}


def test_values_are_removed_and_queries_stay_preparable(node):
    start(node)
    plain = sqlite3.connect(":memory:")
    plain.execute(TABLE)
    for sql, normalized in {**QUERIES, **OTHERS}.items():
        variants = [sql, sql.replace("secret", "other")] if sql in QUERIES else [sql]
        node.post("/db/request", variants)
        assert stats(node, "calls", "parameters") == {normalized: [len(variants), normalized[1:].count("?")]}
        if sql in QUERIES:
            plain.execute("EXPLAIN QUERY PLAN " + normalized, [None] * normalized.count("?"))
        reset(node)
    node.query("SELECT " + ", ".join(["abs(id + id + id)"] * 1000) + " FROM t")
    assert list(stats(node, "truncated").values()) == [[True]]


def test_rows_scans_and_errors_are_counted(node):
    start(node)
    node.post("/db/execute", ["INSERT INTO t(id) VALUES (1), (2), (3)", [INSERT, 4], ["INSERT INTO t(id) VALUES (:id)", {"id": 4}],
                              "UPDATE t SET a = 1 WHERE b IS NULL; DELETE FROM t WHERE id = 9"])
    for _ in range(2):
        node.query("SELECT * FROM t")
    assert stats(node, "calls", "rows", "full_scan_steps", "errors") == {
        INSERT: [3, 4, 0, 1], "UPDATE t SET a = ? WHERE b IS NULL": [1, 4, 3, 0],
        "DELETE FROM t WHERE id = ?": [1, 0, 0, 0], "SELECT * FROM t": [2, 8, 6, 0]}
    [[longest, total]] = stats(node, "max_time", "total_time", params="sort=calls&limit=1").values()
    assert total / 3 <= longest < total
    assert list(stats(node, params="sort=rows&limit=1")) == ["SELECT * FROM t"]
    for bad in ("sort=x", "limit=0", "limit=-1", "limit=1x", "limit"):
        assert node.get("/db/statements?" + bad).status == 400


def test_every_front_end_counts_once_on_the_executing_node(cluster):
    cluster.start(2)
    leader, follower = cluster.leader(), cluster.follower()
    leader.execute(TABLE)
    reset(leader)
    insert, read = "INSERT INTO t(id) VALUES (NULL)", "SELECT id FROM t"
    for node in (leader, follower):
        node.post("/db/execute?queue&wait", [insert])
        call(node, EXECUTE, statements(insert))
        call(node, QUERY, statements(read))
        hrana.Stream(node).send(hrana.execute(insert), hrana.execute(read))
        connection = Connection(node)
        connection.run(insert, read, params="transaction")
        connection.retry()
        node.get("/readyz")
        node.query("/* nostats */ SELECT 1")
    follower.query(read, params="?level=none")
    assert stats(leader, "calls") == {INSERT: [8], read: [6]}
    assert stats(follower, "calls") == {read: [1]}


def test_rerun_of_a_batch_counts_once(node):
    start(node)
    # The second statement fails after changing a row, which makes the engine run the entry again.
    node.post("/db/execute", [[INSERT, 1], "INSERT INTO t(id, a) VALUES (2, 0), ('x', 0)", [INSERT, 3]])
    assert stats(node, "calls", "rows", "errors") == {INSERT: [2, 2, 0], "INSERT INTO t(id, a) VALUES (?, ?)": [1, 0, 1]}


def test_cancelled_write_keeps_its_time(node):
    start(node)
    with ThreadPoolExecutor() as pool:
        write = pool.submit(node.post, "/db/execute?tag=w", [[INSERT, 1], SERIES % -1 + "INSERT INTO t(a) SELECT max(i) FROM n"])

        def elapsed():
            return sum(item["elapsed"] for item in node.get("/db/activity").json["activity"] if item["state"] == "running")
        running_at = wait_until(elapsed, "the write")
        wait_until(lambda: elapsed() > running_at + 0.3, "its progress")
        node.ask("DELETE", "/db/activity?tag=w")
        assert "statement cancelled" in write.result().text
    cancelled, first = stats(node, "calls", "errors", "total_time", params="sort=errors").values()
    assert (cancelled[:2], first[:2]) == ([1, 1], [1, 0]) and cancelled[2] > 0.1


def test_conflict_is_charged_to_the_statement_that_failed_validation(node):
    start(node)
    first, second = Connection(node), Connection(node)
    for i, connection in enumerate((first, second)):
        connection.run("BEGIN", "SELECT a FROM t WHERE id = 99", "SELECT count(*) FROM t", [INSERT, i])
    first.run("COMMIT")
    assert "conflict" in second.error("COMMIT")
    assert stats(node, "calls", "conflicts", "errors") == {
        "BEGIN": [2, 0, 0], "SELECT a FROM t WHERE id = ?": [2, 0, 0], "SELECT count(*) FROM t": [2, 1, 0],
        INSERT: [2, 0, 0], "COMMIT": [2, 0, 1]}


def test_waiting_for_the_lease_is_not_execution_time(node):
    start(node)
    holder = node.post("/db/request?tx", ["BEGIN IMMEDIATE"]).json["tx"]
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(node.post, "/db/request?tx&busy_timeout=60s", ["BEGIN IMMEDIATE"])
        wait_until(lambda: "lease_waits_total 1" in node.get("/metrics").text, "the waiter")
        slow = node.post(f"/db/request?timings&tx={holder}", [SERIES % 100000 + "SELECT count(*) FROM n", "ROLLBACK"])
        assert waiter.result().status == 200
    calls, total, wait = stats(node, "calls", "total_time", "wait_time")["BEGIN IMMEDIATE"]
    assert (calls, total) == (2, 0) and wait > slow.results[0]["time"]


def test_costly_statement_survives_a_flood(node):
    start(node)
    node.query(SERIES % 300000 + "SELECT count(*) FROM n")
    [costly] = stats(node)
    node.post("/db/query", [f"SELECT 1 AS c{i}" for i in range(10000)])
    kept = stats(node, params="limit=99999")
    assert costly in kept and "SELECT ? AS c9999" in kept
    assert (len(kept), node.get("/db/statements").json["evicted"]) == (1024, 10001 - 1024)


def test_grpc_lists_and_resets(node):
    start(node)
    node.execute("INSERT INTO t(id) VALUES (1), (2)")
    method = "rqlite.v1.Cluster/Statements"
    response = call(node, method, field(1, "rows"))
    assert [select(response, 1, number) for number in (2, 5, 8)] == [[INSERT.encode()], [1], [2]]
    assert status(node, method, frame(field(1, "x"))) == 3
    call(node, "rqlite.v1.Cluster/ResetStatements", b"")
    assert stats(node) == {}


def test_a_limited_user_gets_no_statements_over_grpc(node, directory):
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "*", "perms": ["ready", "status"]}, {"username": "app", "password": "pw", "perms": ["all"]},
                                 {"username": "ana", "password": "pw", "perms": ["query:orders"]}]))
    node.login = "app:pw"
    node.start("-auth", str(users)).execute("CREATE TABLE secret(x)")
    assert [b"secret" in call(node, "rqlite.v1.Cluster/Statements", b"", "authorization: " + basic(login))
            for login in ("app:pw", "ana:pw")] == [True, False]


def test_permission_and_flag(node, directory):
    users = Path(directory, "users.json")
    users.write_text(json.dumps([{"username": "*", "perms": ["ready", "query", "execute"]},
                                 {"username": "op", "password": "pw", "perms": ["status"]}]))
    node.start("-auth", str(users), "-statement-stats=false")
    Connection(node).run(TABLE, "BEGIN", "SELECT * FROM t")
    assert [node.ask(method, "/db/statements").status for method in ("GET", "DELETE")] == [401, 401]
    assert [status(node, "rqlite.v1.Cluster/" + m, frame(b"")) for m in ("Statements", "ResetStatements")] == [16, 16]
    assert node.get("/db/statements", headers={"Authorization": basic("op:pw")}).json == {"enabled": False, "evicted": 0, "statements": []}
