"""Flags, parameters and requests of rqlite's releases after v10.2 [compatibility]."""
import shutil
import subprocess

import pytest
from conftest import PATIENCE

ORIGIN = "https://app.example"


def test_the_limit_of_requests_between_nodes_is_accepted(node):
    assert node.start("-node-max-request-size=2147483648").one("SELECT 1") == 1
    node.wait_log("node-max-request-size")


@pytest.mark.quick
@pytest.mark.parametrize("flags", [[], ["-http-error-v2"]], ids=["default", "flag"])
def test_the_errors_parameter_overrides_the_flag(node, flags):
    node.start(*flags).execute("CREATE TABLE t(v UNIQUE)", "INSERT INTO t VALUES(1)")
    for path, sql, message, code in (("execute", "INSERT INTO t VALUES(1)", "UNIQUE constraint failed: t.v", 2067),
                                     ("request", "INSERT INTO t VALUES(1)", "UNIQUE constraint failed: t.v", 2067),
                                     ("query", "SELECT * FROM missing", "no such table: missing", 1)):
        v1 = {"error": message}
        v2 = v1 | {"error_v2": {"message": message, "sqlite": {"code": code & 0xFF, "extended_code": code}}}
        default = v2 if flags else v1
        for query, expected in ("errors=v1", v1), ("errors=v2", v2), ("", default), ("errors=other", default):
            assert node.post(f"/db/{path}?{query}", [sql]).results == [expected], (path, query)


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
