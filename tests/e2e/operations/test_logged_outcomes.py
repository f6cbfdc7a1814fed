"""The outcomes, row counts and names in the log and the events."""
import json
import random
from collections.abc import Callable

import peer
import pytest
from conftest import Cluster, Node, wait_until
from json_connection import Connection
from test_grpc_wire import EXECUTE, call

JSON_LOG = "-log-format", "json", "-slow-query-ms", "0"
FILL = "INSERT INTO t SELECT value FROM generate_series(1, %d)"
A, B, BAD = "CREATE TABLE a(x)", "CREATE TABLE b(x)", "CREATE TABLE t(x)"


def logged(node: Node, message: str, *keys: str) -> list[tuple[object, ...]]:
    return [tuple(map(line.get, keys)) for line in map(json.loads, node.log().splitlines()) if line["msg"] == message]


def events(node: Node) -> list[str]:
    return [e["sql"] for e in node.get("/metrics/samples").json["events"]]


def on_raft_port(node: Node, statements: list[str]) -> None:
    with peer.Peer(node, peer.hello()) as client:
        assert client.greeted()
        client.ask(peer.SERVICE_DATABASE, peer.EXECUTE, peer.statements(*statements))


def test_each_schema_change_has_its_own_outcome(node: Node) -> None:
    def post(path: str) -> Callable[[list[str]], object]:
        return lambda statements: node.post(path, statements)

    plain, atomic, connection = post("/db/execute"), post("/db/execute?transaction"), post("/db/request?connection")
    node.start(*JSON_LOG).execute(BAD)
    for send, statements, expected in [
        (plain, [A, BAD, B], "applied, failed, applied"),
        (plain, ["", " ", "-- c", BAD, A], "failed, applied"),
        (post("/db/request"), ["SELECT 1", A, "SELECT missing", BAD], "applied, failed"),
        (lambda s: call(node, EXECUTE, peer.statements(*s)), [A, BAD], "applied, failed"),
        (lambda s: on_raft_port(node, s), [A, BAD, B], "applied, failed, applied"),
        (plain, [A, "BEGIN", B, "ROLLBACK"], "applied, rolled back"),
        (plain, [f"BEGIN; {A}; ROLLBACK"], "rolled back"),
        (plain, ["BEGIN", A, BAD, "COMMIT"], "applied, failed"),
        (plain, [A, "BEGIN", B], "applied, rolled back"),
        (plain, ["SAVEPOINT s", A, "ROLLBACK TO s", B, "RELEASE s"], "rolled back, applied"),
        (plain, [f"{A}; {BAD}", B], "unknown, unknown, applied"),
        (plain, ["SELECT 1"] * 70 + [A], "applied"),
        (plain, ["SELECT 1"] * 70 + [A, BAD], "unknown, unknown"),
        (atomic, [A, BAD, B], "rolled back, failed, failed"),
        (atomic, [A, B], "applied, applied"),
        (connection, [f"{A}; {BAD}; {B}"], "applied, failed, failed"),
        (connection, [A, f"BEGIN; {B}; ROLLBACK"], "applied, rolled back"),
        (post("/db/request?connection&transaction"), [A, BAD], "rolled back, failed"),
    ]:
        seen = len(logged(node, "schema change"))
        send(statements)
        lines = logged(node, "schema change", "sql", "outcome", "raft_index")[seen:]
        assert ", ".join(str(line[1]) for line in lines) == expected, statements
        assert all(bool(index) == (outcome in ("applied", "unknown")) for _, outcome, index in lines)
        assert [(e["sql"], e["outcome"]) for e in node.get("/metrics/samples").json["events"][-len(lines):]] == [line[:2] for line in lines]
        node.execute("DROP TABLE IF EXISTS a", "DROP TABLE IF EXISTS b")


@pytest.mark.exhaustive
@pytest.mark.parametrize(("options", "params"), [(None, ""), (None, "transaction"), (None, "tx"), ("", ""), ("close", ""), ("", "transaction")])
def test_no_outcome_of_a_random_script_is_false(node: Node, options: str | None, params: str) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    pick = random.Random(seed)
    others = ["BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT p", "SAVEPOINT q", "RELEASE p", "RELEASE q", "ROLLBACK TO p", "ROLLBACK TO q",
              "SELECT 1", "SELECT missing", "INSERT OR ROLLBACK INTO t VALUES(NULL)", "INSERT INTO t VALUES(1)"]
    if options is not None and params:
        del others[:3]  # an atomic call refuses them
    node.start(*JSON_LOG).execute("CREATE TABLE t(x NOT NULL)")
    for script in range(200):
        statements = [f"CREATE TABLE t{script}_{i}(x)" if pick.random() < 0.35 else pick.choice(others) for i in range(pick.randint(1, 9))]
        if pick.random() < 0.3:
            statements[:3] = ["; ".join(statements[:3])]
        if pick.random() < 0.5:
            statements.insert(0, pick.choice(["BEGIN", "SAVEPOINT p"]))
        if options is not None:
            connection = Connection(node)
            connection.send(*statements, options=options, params=params)
            connection.send(options="close")
        elif (response := node.post("/db/execute?" + params, statements)).status == 200 and "tx" in response.json:
            node.post("/db/request?tx=" + response.json["tx"], ["ROLLBACK"])
        made = {row[0] for row in node.query("SELECT sql FROM sqlite_schema")}
        for sql, outcome in logged(node, "schema change", "sql", "outcome"):
            if f" t{script}_" in str(sql):
                assert outcome == "unknown" or (outcome == "applied") == (sql in made), (sql, statements)


def test_a_transaction_reports_its_rollbacks(node: Node) -> None:
    connection = Connection(node.start(*JSON_LOG))
    for sql in "BEGIN", "SAVEPOINT s", A, "ROLLBACK TO s", "COMMIT", "SAVEPOINT s", B, "RELEASE s", "BEGIN", A, "ROLLBACK":
        connection.run(sql)
    assert logged(node, "schema change", "outcome") == [("pending",)] * 3
    assert logged(node, "transaction", "sql", "outcome") == [
        ("ROLLBACK TO ?", None), ("COMMIT", "applied"), ("COMMIT", "applied"), ("ROLLBACK", "rolled back")]


@pytest.mark.exhaustive
def test_a_timeout_has_an_unknown_outcome(cluster: Cluster) -> None:
    node = cluster.start(2, *JSON_LOG).follower()
    node.execute("SELECT 1")  # a request that has not reached the leader has a known outcome
    node.post("/db/execute?timeout=300ms", [A, "INSERT INTO a SELECT count(*) FROM generate_series(1, 100000000)"])
    assert [e["outcome"] for e in node.get("/metrics/samples").json["events"]] == ["unknown"]


def test_a_retry_is_logged_once(node: Node) -> None:
    node.start(*JSON_LOG)
    for _ in range(2):
        node.post("/db/execute", [BAD, FILL % 1001], headers={"Idempotency-Key": "k"})
    assert logged(node, "schema change", "outcome") == logged(node, "large write", "outcome") == [("applied",)]


@pytest.mark.exhaustive
def test_all_rows_of_a_request_count(cluster: Cluster) -> None:
    node = cluster.start(2, *JSON_LOG).follower()
    node.execute(BAD, A, FILL % 1000, "CREATE TRIGGER r AFTER INSERT ON a BEGIN UPDATE t SET x = 1; END")
    script = ["UPDATE t SET x = 2; INSERT INTO t VALUES(1); DELETE FROM t WHERE x = 1"]
    node.post("/db/request", ["SELECT * FROM t, t AS u LIMIT 2000", "DELETE FROM a"])
    node.post("/db/execute", script)
    node.post("/db/execute", script, headers={"Idempotency-Key": "k"})
    call(node, EXECUTE, peer.statements(*script))
    on_raft_port(cluster.leader(), script)
    node.post("/db/execute?queue&wait", script)
    node.post("/db/execute", ["INSERT INTO a VALUES(1)"])
    node.post("/db/execute?transaction", [FILL % 1003, BAD])
    wait_until(lambda: len(logged(node, "large write")) == 6, "the lines")
    assert logged(cluster.leader(), "large write", "rows") == [(1002,)]
    assert logged(node, "large write", "rows", "outcome") == [(1002, "applied")] * 3 + [(1002, None), (1001, "applied"), (1003, "rolled back")]


def test_the_rows_of_a_transaction_add_up(node: Node) -> None:
    node.start(*JSON_LOG).execute(BAD)
    connection = Connection(node)
    for sql in "BEGIN", FILL % 600, FILL % 400, "COMMIT", "BEGIN", FILL % 600, FILL % 401, FILL % 1, "COMMIT":
        connection.run(sql)
    assert logged(node, "large write", "rows", "outcome") == [(1001, "pending")]
    assert logged(node, "transaction", "outcome") == [("applied",)]


def test_routine_statements_displace_no_real_change(node: Node) -> None:
    real = [A, "DROP TABLE a", B, "DROP TABLE IF EXISTS b"]
    node.start(*JSON_LOG).execute(BAD, *real)
    node.execute(*["CREATE TABLE IF NOT EXISTS t(x)"] * 1100)
    node.post("/db/execute?transaction", ["DROP TABLE missing"] * 1100)
    node.execute(*["CREATE VIEW v AS SELECT 1", "DROP VIEW v"] * 110)
    node.execute("DROP TABLE t")
    for _ in "running", "restarted":
        assert events(node)[1:5] == real and events(node)[-1] == "DROP TABLE t"
        node.restart()


def test_quoted_names_stay_and_strings_do_not(node: Node) -> None:
    statements = ['CREATE TABLE "t"("a", "b", CONSTRAINT "u" UNIQUE ("a"), CHECK ("secret" <> b))',
                  'ALTER TABLE "t" RENAME TO "n"', 'ALTER TABLE "n" RENAME "b" TO "c"', 'ALTER TABLE "n" ADD "d" REFERENCES "n" ("a")',
                  'ALTER TABLE "n" DROP "d"', '''CREATE UNIQUE INDEX "i" ON "n" ("a", "c" DESC, 'secret' || a, "secret" || a) WHERE a = "secret"''',
                  '''CREATE TRIGGER "r" AFTER INSERT ON "n" BEGIN SELECT a FROM n JOIN m ON "secret" = 'secret'; END''',
                  '''CREATE TABLE s AS SELECT trigger FROM n JOIN m ON 'secret' = a''']
    node.start(*JSON_LOG).post("/db/execute", statements)
    assert events(node) == [sql.replace('"secret"', "?").replace("'secret'", "?") for sql in statements]
