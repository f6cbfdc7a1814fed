"""A minimal client for libSQL's HTTP protocol."""
import json

CLOSE = {"type": "close"}
AUTOCOMMIT = {"type": "get_autocommit"}
TABLE = "CREATE TABLE t(a INTEGER PRIMARY KEY, b TEXT UNIQUE)"
INSERT = "INSERT INTO t VALUES(1,'x')"


def execute(sql, **fields):
    return {"type": "execute", "stmt": {"sql": sql, **fields}}


def sequence(sql):
    return {"type": "sequence", "sql": sql}


def describe(sql):
    return {"type": "describe", "sql": sql}


def store(sql_id, sql):
    return {"type": "store_sql", "sql_id": sql_id, "sql": sql}


def ok(step):
    return {"type": "ok", "step": step}


def negate(condition):
    return {"type": "not", "cond": condition}


def batch(*steps):
    """A step is SQL or a sql_id, alone or paired with a condition."""
    pairs = [step if isinstance(step, tuple) else (step, None) for step in steps]
    return {"type": "batch", "batch": {"steps": [
        {"stmt": {"sql" if isinstance(sql, str) else "sql_id": sql}, "condition": condition} for sql, condition in pairs]}}


def transaction(*statements):
    """The batch that @libsql/client sends."""
    chain = [(sql, ok(i)) for i, sql in enumerate([*statements, "COMMIT"])]
    return batch("BEGIN DEFERRED", *chain, ("ROLLBACK", negate(ok(len(chain)))))


def summarize(result):
    """An error code, the autocommit state, a list of a batch's outcomes, or "ok"."""
    if result["type"] == "error":
        return result["error"]["code"]
    response = result["response"]
    if response["type"] != "batch":
        return response.get("is_autocommit", "ok")
    steps = zip(response["result"]["step_results"], response["result"]["step_errors"], strict=True)
    return [error["code"] if error else rows and "ok" for rows, error in steps]


class Stream:
    def __init__(self, node, baton=None, token=None):
        self.node, self.baton = node, baton
        self.headers = {} if token is None else {"Authorization": "Bearer " + token}

    def post(self, *requests):
        requests = [execute(r) if isinstance(r, str) else r for r in requests]
        version = 3 if AUTOCOMMIT in requests else 2
        return self.node.post(f"/v{version}/pipeline", json.dumps({"baton": self.baton, "requests": requests}), headers=self.headers)

    def send(self, *requests):
        response = self.post(*requests)
        assert response.status == 200, response
        self.baton = response.json["baton"]
        return response.json["results"]

    def __call__(self, *requests):
        return [summarize(result) for result in self.send(*requests)]

    def result(self, request):
        result, = self.send(request)
        assert result["type"] == "ok", result
        return result["response"]["result"]

    def values(self, sql, **fields):
        return [value.get("value") for row in self.result(execute(sql, **fields))["rows"] for value in row]

    def cursor(self, *steps):
        response = self.node.post("/v3/cursor", {"baton": self.baton, **batch(*steps)})
        first, *entries = map(json.loads, response.text.splitlines())
        self.baton = first["baton"]
        return entries
