"""libSQL's HTTP protocol: requests, values and rejected input."""
import base64
import json
from unittest.mock import ANY

import pytest
from hrana import AUTOCOMMIT, CLOSE, INSERT, TABLE, Stream, batch, describe, execute, negate, ok, sequence, store, transaction

COUNT_TO = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "


@pytest.fixture
def s(node):
    node.start().execute(TABLE)
    return Stream(node)


def integer(value):
    return {"type": "integer", "value": str(value)}


def assert_rejected(response, status, code):
    assert (response.status, response.headers["Content-Type"]) == (status, "application/json"), response
    assert response.json["code"] == code and response.json["message"] == response.json["error"]


def test_probes_and_browsers(s, node):
    assert [node.get(path).status for path in ("/v2", "/v3", "/health", "/version", "/v3-protobuf")] == [200] * 4 + [404]
    preflight = node.ask("OPTIONS", "/v2/pipeline")
    allowed = ", ".join(preflight.headers.get_all("Access-Control-Allow-Headers"))
    assert preflight.status == 200 and set(allowed.split(", ")) == {"Authorization", "Content-Type"}
    s.headers = {"Origin": "https://other.example"}
    assert_rejected(s.post(INSERT), 403, "UNAUTHORIZED")
    assert_rejected(node.get("/v2/pipeline"), 405, "PROTOCOL_ERROR")


def test_response_shape(s):
    result = {"cols": [{"name": "n", "decltype": None}], "rows": [[integer(42)]], "affected_row_count": 0, "last_insert_rowid": None,
              "rows_read": 1, "rows_written": 0, "query_duration_ms": ANY}
    assert s.post("SELECT 42 AS n", CLOSE).json == {"baton": None, "base_url": None, "results": [
        {"type": "ok", "response": {"type": "execute", "result": result}}, {"type": "ok", "response": CLOSE}]}
    assert s.values("SELECT 1", want_rows=False) == [] and isinstance(s.baton, str)
    assert s(*(execute("SELECT 1", replication_index=index) for index in (5, "5", None))) == ["ok"] * 3
    assert s() == [] and s(batch(), sequence("-- nothing")) == [[], "ok"]


def test_values_round_trip(s):
    values = [integer(2**63 - 1), integer(-2**63), {"type": "null"}, {"type": "float", "value": 0.1},
              {"type": "text", "value": "a\0\"\U0001f600"}, {"type": "text", "value": ""}, {"type": "blob", "base64": ""}]
    assert s.result(execute("SELECT ?, ?, ?, ?, ?, ?, ?", args=values))["rows"] == [values]
    assert s.values("SELECT typeof(?)", args=[{"type": "float", "value": 7}]) == ["real"]
    assert s.values("SELECT 9e999, -9e999") == [float("inf"), -float("inf")]
    for text in "//8=", "//8":
        assert '{"type":"blob","base64":"//8"}' in s.post(execute("SELECT ?", args=[{"type": "blob", "base64": text}])).text


def test_arguments(s):
    named = [{"name": "a", "value": integer(1)}, {"name": "$b", "value": integer(2)}]
    assert s.values("SELECT $b, $a, :a, $b, '?' -- :c", named_args=named) == ["2", "1", "1", "2", "?"]
    assert s.values("SELECT ?2, ?, ?3", args=[integer(1), integer(2), integer(3)]) == ["2", "3", "3"]
    assert s("SELECT ?", execute("SELECT 1", args=[integer(1)]), execute("SELECT :a", named_args=named),
             execute("SELECT :a, :b", named_args=named)) == ["ARGS_INVALID"] * 4
    assert s(execute("SELECT ?", args=[integer(1)], named_args=named)) == ["ARGS_BOTH_POSITIONAL_AND_NAMED"]
    assert s("SELECT 1; SELECT 2", " ;", "SELECT 1; ", "EXPLAIN SELECT ?") == ["SQL_MANY_STATEMENTS", "SQL_NO_STATEMENT", "ok", "ok"]
    assert s("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; SELECT CASE 1 WHEN 1 THEN 2 END; END;") == ["ok"]


@pytest.mark.parametrize("first", ["SELECT 1", "BEGIN"])
def test_counters(s, first):
    s(first)
    for sql, *expected in [("INSERT INTO t(b) VALUES('x'),('y')", [], 2, "2"), ("SELECT 1", [[integer(1)]], 0, None),
                           ("UPDATE t SET b=b", [], 2, "2"), ("CREATE TABLE u(a)", [], 0, None),
                           ("INSERT INTO t(b) VALUES('z') RETURNING a", [[integer(3)]], 1, "3"),
                           ("WITH c(n) AS (SELECT 2) DELETE FROM t WHERE a IN c RETURNING a", [[integer(2)]], 1, "3")]:
        result = s.result(sql)
        assert [result["rows"], result["affected_row_count"], result["last_insert_rowid"]] == expected, sql


def test_last_insert_rowid_belongs_to_the_stream(s, node):
    s(INSERT)
    node.execute("INSERT INTO t VALUES(50, 'other')")
    result = s.result("SELECT last_insert_rowid()")
    assert (result["cols"][0]["name"], result["rows"]) == ("last_insert_rowid()", [[integer(1)]])
    s(transaction(*["INSERT INTO t(b) VALUES(last_insert_rowid())"] * 2))
    assert s.values("SELECT b FROM t WHERE a > 50") == ["1", "51"]


def test_an_error_does_not_stop_the_pipeline(s, node):
    results = s.send(*(f"INSERT INTO t(a) VALUES({i if i != 6 else 0})" for i in range(30)))
    assert [r["type"] for r in results] == ["ok"] * 6 + ["error"] + ["ok"] * 23
    assert results[6]["error"] == {"code": "SQLITE_CONSTRAINT", "extended_code": "SQLITE_CONSTRAINT_PRIMARYKEY",
                                   "message": "UNIQUE constraint failed: t.a"}
    assert node.one("SELECT count(*) FROM t") == 29


def test_stored_sql(s):
    assert s(store(1, "SELECT ?+1")) == ["ok"]
    assert s.values(None, sql_id=1, args=[integer(41)]) == ["42"]
    assert s({"type": "close_sql", "sql_id": 1}, {"type": "close_sql", "sql_id": 9}) == ["ok", "ok"]
    assert_rejected(s.post(batch(1)), 400, "PROTOCOL_ERROR")


def test_conditions(s):
    failed = {"type": "error", "step": 1}
    conditions = [ok(0), failed, negate(failed), *({"type": kind, "conds": [ok(0), ok(2)]} for kind in ("and", "or"))]
    assert s(batch("SELECT nix", *(("SELECT 1", c) for c in conditions))) == [["SQLITE_ERROR", None, "ok", None, None, "ok"]]


@pytest.mark.parametrize("first", ["SELECT 1", "BEGIN"])
def test_describe_changes_nothing(s, first):
    s(first, INSERT, "CREATE TABLE u(c)")
    assert s.result(describe("SELECT a, b FROM t WHERE a=:id")) == {
        "params": [{"name": ":id"}], "cols": [{"name": "a", "decltype": "INTEGER"}, {"name": "b", "decltype": "TEXT"}],
        "is_explain": False, "is_readonly": True}
    for sql, *expected in [("DELETE FROM t", [], False), ("DROP TABLE t", [], False), ("COMMIT", [], True),
                           ("SELECT c, c, 1+1 FROM u LIMIT ? -- x", ["c", "c", "1+1"], True), ("VALUES(1)", ["column1"], True),
                           ("INSERT OR IGNORE INTO main.t(b) SELECT ? LIMIT 1 RETURNING *", ["a", "b"], False),
                           ("UPDATE t SET b = 1 RETURNING t.a AS n", ["n"], False), ("PRAGMA user_version", ["user_version"], True)]:
        result = s.result(describe(sql))
        assert [[c["name"] for c in result["cols"]], result["is_readonly"]] == expected, sql
    assert s(describe("SELECT nix"), describe("PRAGMA user_version=3"), describe("PRAGMA foreign_keys(0)")) == ["SQLITE_ERROR", "ok", "ok"]
    assert s.values("SELECT * FROM t") + s.values("PRAGMA user_version") + s.values("PRAGMA foreign_keys") == ["1", "x", "0", "1"]


def test_cursor(s):
    error, *rest = s.cursor("SELECT nix", "SELECT 1 AS n")
    assert (error["type"], error["step"], error["error"]["code"]) == ("step_error", 0, "SQLITE_ERROR")
    assert rest == [{"type": "step_begin", "step": 1, "cols": [{"name": "n", "decltype": None}]}, {"type": "row", "row": [integer(1)]},
                    {"type": "step_end", "affected_row_count": 0, "last_insert_rowid": None},
                    {"type": "replication_index", "replication_index": None}]
    entries = s.cursor(COUNT_TO % 5000 + "SELECT i FROM n", "BEGIN", ("SELECT 1", {"type": "is_autocommit"}))
    assert [e["step"] for e in entries if "step" in e] == [0, 1]
    assert s(AUTOCOMMIT) == [False]


@pytest.mark.exhaustive
def test_a_cursor_streams(cluster):
    for node in cluster.start(2).nodes:
        connection = node.connect()
        connection.request("POST", "/v3/cursor", json.dumps(batch(COUNT_TO % -1 + "SELECT i FROM n")))
        endless = connection.getresponse()
        assert [json.loads(endless.readline()) for _ in range(20002)][-1]["row"] == [integer(20000)]
        connection.close()
        entries = Stream(node).cursor(COUNT_TO % 9000 + "SELECT json(iif(i < 9000, i, '{')) FROM n", "SELECT 1")
        assert [e["type"] for e in entries[-5:]] == ["step_error", "step_begin", "row", "step_end", "replication_index"]


def test_invalid_input_changes_nothing(s, node):
    values = [integer(2**63), integer("1x"), {"type": "blob", "base64": "*"}, {"type": "text"}, {"type": "float", "value": "1"}, 1]
    for requests in [[batch(("SELECT 1", ok(1)), "SELECT 2")], [CLOSE, "SELECT 1"], [{"type": "other"}], [None], [{"type": "batch"}],
                     ["DELETE FROM t\0 WHERE 0"], [store(i, "") for i in range(257)], [store(1, " " * (2**20 + 1))],
                     *([execute("SELECT ?", args=[value])] for value in values)]:
        assert_rejected(s.post(INSERT, *requests), 400, "PROTOCOL_ERROR")
    for body in "", "{", "[]", "{}", '{"requests":[]} x', "[" * 100000:
        assert_rejected(node.post("/v2/pipeline", body), 400, "PROTOCOL_ERROR")
    s()
    for baton in "forged", s.baton[:-4], "A" + s.baton[1:]:
        assert_rejected(Stream(node, baton).post(INSERT), 400, "BATON_INVALID")
    assert node.query("SELECT * FROM t") == []


def test_limits(node):
    node.start("-http-max-body-bytes", "4096", "-http-max-memory", str(32 << 20)).execute(TABLE)
    s = Stream(node)
    assert_rejected(s.post(INSERT + " " * 5000), 413, "SQLITE_TOOBIG")
    large = COUNT_TO % 500 + "SELECT zeroblob(100000) FROM n"
    assert s(large, "SELECT 1") == ["RESPONSE_TOO_LARGE", "ok"]
    assert s("BEGIN", INSERT, large, "COMMIT") == ["ok", "ok", "RESPONSE_TOO_LARGE", "SQLITE_BUSY"]
    assert node.query("SELECT * FROM t") == []


def test_users(node, tmp_path):
    users = tmp_path / "users.json"
    users.write_text(json.dumps([{"username": name, "password": "secret", "perms": [permission]} for name, permission in
                                 [("writer", "all"), ("reader", "query"), ("monitor", "status"), ("*", "ready")]]))
    node.start("-auth", str(users))
    writer, reader, monitor, wrong = (Stream(node, token=base64.b64encode(login).decode().rstrip("="))
                                      for login in (b"writer:secret", b"reader:secret", b"monitor:secret", b"writer:wrong"))
    for stream in Stream(node), Stream(node, token=""), wrong:
        assert_rejected(stream.post("SELECT 1"), 401, "UNAUTHORIZED")
    assert_rejected(monitor.post("SELECT 1"), 403, "UNAUTHORIZED")
    assert node.get("/v2").status == 200
    assert writer(TABLE, "BEGIN", INSERT) == ["ok"] * 3
    assert reader(INSERT, "BEGIN IMMEDIATE", INSERT, "COMMIT", transaction(INSERT)) == [
        "SQLITE_READONLY", "ok", "SQLITE_READONLY", "ok", ["ok", "SQLITE_READONLY", None, "ok"]]
    assert reader.values("SELECT * FROM t") == []
    reader.baton = writer.baton
    assert_rejected(reader.post("ROLLBACK"), 400, "BATON_INVALID")
    assert writer("COMMIT") == ["ok"]
