"""Compares docs/reference/openapi.yaml with the route table, the parameter table and real responses."""
import contextlib
import re
from pathlib import Path
from urllib.parse import parse_qs

import jsonschema
import yaml
from conftest import ROOT

SPEC = yaml.safe_load(Path(ROOT, "docs/reference/openapi.yaml").read_text(encoding="utf-8"))
OPERATIONS = {(method.upper(), path): operation for path, item in SPEC["paths"].items()
              for method, operation in item.items() if method != "parameters"}


def resolve(item):
    if "$ref" not in item:
        return item
    *_, section, name = item["$ref"].split("/")
    return SPEC["components"][section][name]


def query_parameters(path):
    return {p["name"] for p in map(resolve, SPEC["paths"][path].get("parameters", [])) if p["in"] == "query"}


def validate(value, content):
    jsonschema.validate(value, {**content["application/json"]["schema"], "components": SPEC["components"]})


def test_paths_methods_and_permissions_are_those_of_the_route_table():
    table = Path(ROOT, "gateway/rqlite/route.c").read_text(encoding="utf-8")
    routes = {}
    for path, methods, permissions in re.findall(r'\{"(/[^"]*)",\s*ROUTE_\w+,\s*([^,]+),\s*(AUTH_[^,]+),', table):
        for method in set(re.findall(r"ROUTE_(\w+)", methods.replace("ANY", "GET"))) - {"HEAD"}:
            routes[method, path.rstrip("/")] = re.findall(r"auth-([a-z-]+)", permissions.lower().replace("_", "-").replace("everything", "all"))
    assert {(method, path.partition("{")[0].rstrip("/")): o["x-permissions"] for (method, path), o in OPERATIONS.items()} == routes


def test_parameters_are_those_of_the_parameter_table():
    table = Path(ROOT, "gateway/json/params_table.h").read_text(encoding="utf-8")
    assert set().union(*map(query_parameters, SPEC["paths"])) == set(re.findall(r"^PARAM\((\w+)", table, re.MULTILINE))


def test_every_operation_responds_as_described(node, tmp_path):
    (tmp_path / "users.json").write_text('[{"username": "*", "perms": ["all"]}]')
    node.start("-http-pprof", "-auth", str(tmp_path / "users.json"))
    called = set()

    def call(method, target, body=None, status=200, headers=None):
        path, _, query = target.partition("?")
        operation = OPERATIONS[method, path]
        called.add((method, path))
        assert set(parse_qs(query, keep_blank_values=True)) <= query_parameters(path)
        if isinstance(body, (list, dict)):
            validate(body, resolve(operation["requestBody"])["content"])
        content = resolve(operation["responses"][str(status)]).get("content", {})
        if "text/event-stream" in content:
            with contextlib.closing(node.connect()) as connection:
                connection.request(method, target)
                stream = connection.getresponse()
                assert (stream.status, stream.headers.get_content_type()) == (status, "text/event-stream")
            return None
        response = node.ask(method, target, body, headers)
        assert response.status == status, (target, response)
        if response.body:
            assert response.headers.get_content_type() in content, (target, response)
            if "application/json" in content:
                validate(response.json, content)
        return response

    insert = ["INSERT INTO t VALUES (?, :b)", 1.5, {"b": [0, 255]}]
    call("POST", "/db/execute?timings&raft_index", ["CREATE TABLE t (a, b BLOB)", insert, "invalid"])
    call("POST", "/db/execute?queue&wait", [insert])
    call("POST", "/db/execute", "[", 400)
    call("POST", "/db/execute", [insert], headers={"Idempotency-Key": "k"})
    call("POST", "/db/execute", [insert, insert], 422, {"Idempotency-Key": "k"})
    call("GET", "/db/query?q=SELECT+*+FROM+t&blob_array")
    call("POST", "/db/query?associative&level=strong", ["SELECT *, NULL FROM t"])
    token = call("POST", "/db/request?tx", ["SELECT count(*) FROM t"]).json["tx"]
    assert call("GET", "/db/activity").json["activity"]
    call("DELETE", "/db/activity?tag=a", status=202)
    call("DELETE", "/db/activity/{id}", status=404)
    call("POST", "/db/request?associative", [insert, "SELECT 1 WHERE 0"])
    call("POST", f"/db/request?tx={token}", [insert, "COMMIT"], 409)
    call("POST", "/db/sql", ["SELECT 1", "invalid"])
    call("POST", "/snapshot")
    call("POST", "/reap")
    call("POST", "/db/optimize?limit=10")
    call("GET", "/db/statements?sort=calls&limit=5")
    call("DELETE", "/db/statements", status=204)
    for target in ("/db/sql?q=SELECT+1", "/db/changes?ddl", "/db/watch?q=SELECT+1", "/db/backup?fmt=sql",
                   "/db/backup?compress", "/nodes", "/nodes?ver=2", "/leader", "/readyz", "/status", "/metrics",
                   "/metrics/samples", "/metrics/samples?cluster&day", "/metrics/metadata",
                   "/licenses", "/debug/vars", "/debug/pprof/", "/console/"):
        call("GET", target)
    call("GET", "/db/changes?since=999999", status=409)
    backup = call("GET", "/db/backup").body
    call("POST", "/db/load", "DELETE FROM t;")
    call("POST", "/db/load", "DELETE FROM missing;", 400)
    call("POST", "/db/load", backup)
    call("POST", "/boot", backup)
    call("POST", "/leader", {"id": "unknown"}, 404)
    call("DELETE", "/remove", {"id": "unknown"})
    for path in ("/promote", "/demote"):
        call("POST", path, {"id": "unknown"}, 404)
    call("PUT", "/users/{name}", {"perms": ["ui"], "expires": "30d"})
    call("PUT", "/users/{name}", {"exists": False}, 409)
    call("GET", "/users")
    call("DELETE", "/users/{name}")
    for path in ("/join", "/notify"):
        call("POST", path, "{}", 400)
    assert called == set(OPERATIONS)
