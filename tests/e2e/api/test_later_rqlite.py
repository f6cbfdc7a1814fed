"""Flags, parameters and requests of rqlite's releases after v10.2 [compatibility]."""
import shutil
import subprocess

import pytest
from conftest import PATIENCE, RQLITE

ORIGIN = "https://app.example"


def test_the_limit_of_requests_between_nodes_is_accepted(node):
    assert node.start("-node-max-request-size=2147483648").one("SELECT 1") == 1
    node.wait_log("node-max-request-size")


@pytest.mark.quick
@pytest.mark.parametrize("flags", [[], ["-http-error-v2=false"]], ids=["default", "flag"])
def test_the_errors_parameter_overrides_the_flag(node, flags):
    node.start(*flags).execute("CREATE TABLE t(v UNIQUE)", "INSERT INTO t VALUES(1)")
    for path, sql, message, code in (("execute", "INSERT INTO t VALUES(1)", "UNIQUE constraint failed: t.v", 2067),
                                     ("request", "INSERT INTO t VALUES(1)", "UNIQUE constraint failed: t.v", 2067),
                                     ("query", "SELECT * FROM missing", "no such table: missing", 1)):
        v1 = {"error": message}
        v2 = v1 | {"error_v2": {"message": message, "sqlite": {"code": code & 0xFF, "extended_code": code}}}
        default = v1 if flags else v2
        for query, expected in ("errors=v1", v1), ("errors=V1", v1), ("errors=v2", v2), ("", default), ("errors=other", default):
            assert node.post(f"/db/{path}?{query}", [sql]).json["results"] == [expected], (path, query)


def test_a_preflight_allows_delete(node):
    node.start("-http-allow-origin", ORIGIN)
    preflight = {"Origin": ORIGIN, "Access-Control-Request-Method": "DELETE"}
    assert node.ask("OPTIONS", "/remove", headers=preflight).headers.get_all("Access-Control-Allow-Methods") == ["OPTIONS, GET, POST, DELETE"]
    assert node.ask("DELETE", "/db/statements", headers={"Origin": ORIGIN}).status == 204
    assert node.ask("DELETE", "/db/statements", headers={"Origin": "https://other.example"}).status == 403
    if not shutil.which("nghttp"):
        pytest.skip("needs nghttp")
    headers = [f"-H{name}: {value}" for name, value in (preflight | {":method": "OPTIONS"}).items()]
    shown = subprocess.check_output(["nghttp", "-nv", *headers, f"http://{node.host}:{node.http}/remove"], text=True, timeout=PATIENCE)
    assert "access-control-allow-methods: OPTIONS, GET, POST, DELETE\n" in shown


def test_the_body_null_flushes_the_queue(node):
    node.start().execute("CREATE TABLE t(v)")
    json = {"Content-Type": "application/json"}
    for count, body in enumerate(("null", " null\r\n"), 1):
        queued = node.post("/db/execute?queue", ["INSERT INTO t VALUES(1)"]).json["sequence_number"]
        assert node.post("/db/execute?queue&wait", body, headers=json).json["sequence_number"] > queued
        assert node.one("SELECT count(*) FROM t") == count
    for query, body in ("queue", "null"), ("", "null"), ("queue&wait", "nulls"), ("queue&wait", "{}"), ("queue&wait", ""):
        assert node.post("/db/execute?" + query, body, headers=json).status == 400, (query, body)


@pytest.mark.parametrize("path", ["execute", "execute?transaction", "request", "request?tx"])
def test_a_string_that_changes_no_row_reports_no_counters(node, path):
    node.start().execute("CREATE TABLE t(n UNIQUE)", "CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO t VALUES('a'),('b')")
    unchanged = ["INSERT OR IGNORE INTO t VALUES('a')", "CREATE TABLE u(a)", "UPDATE t SET n = 1 WHERE 0", "DELETE FROM f WHERE 0", "DROP TABLE u"]
    inserted = {"last_insert_id": 3, "rows_affected": 1}
    results = node.post("/db/" + path, [unchanged[0], "INSERT INTO t VALUES('c'); CREATE TABLE v(a)", *unchanged]).results
    assert results == [{}, inserted] + [{}] * len(unchanged)


def test_a_connection_and_the_functions_keep_sqlites_counters(node):
    node.start().execute("CREATE TABLE t(n)", "CREATE TABLE seen(id, n)")
    statements = ["INSERT INTO t VALUES(1),(2)", "CREATE TABLE u(a)", "INSERT INTO seen VALUES(last_insert_rowid(), changes())"]
    assert node.execute(*statements)[1] == {}
    assert node.query("SELECT * FROM seen") == [[2, 2]]
    node.execute("DROP TABLE u")
    assert node.execute(*statements, params="?connection")[1] == {"last_insert_id": 4, "rows_affected": 2}


def test_an_infinite_value_is_a_string_unless_values_are_exact(node):
    node.start().execute("CREATE TABLE t(v REAL)")
    assert node.execute("INSERT INTO t VALUES(9e999), (-9e999) RETURNING v")[0]["values"] == [["Infinity"], ["-Infinity"]]
    assert node.query("SELECT v, 1 FROM t") == [["Infinity", 1], ["-Infinity", 1]]
    assert "[[9e999],[-9e999]]" in node.post("/db/query?exact", ["SELECT v FROM t"]).text


def test_a_failed_change_of_members_is_json(node):
    node.start()
    for path in "/leader", "/promote", "/demote":
        response = node.post(path, {"id": "unknown"})
        assert (response.status, response.json) == (404, {"error": "node not found in cluster"})


def test_the_shell_prints_the_address_of_the_console(node):
    node.start()
    shown = subprocess.check_output([RQLITE, "-H", node.host, "-p", str(node.http), ".web"], text=True, timeout=PATIENCE)
    assert shown == f"http://{node.host}:{node.http}/console/\n"
    assert node.get("/console/").status == 200
