"""Ordinary HTTP requests for the comparison with releases. Each program takes a node, and yields pairs of a label and what it received."""
import base64
import gzip
import itertools
import json
import re
import sqlite3
import subprocess
from contextlib import closing
from urllib.parse import quote, quote_plus

import hrana
from conftest import basic
from followers import Stream
from json_connection import Connection
from ordinary_sql import ERRORS, READS, SCHEMA, STATELESS, STATEMENTS, WRITES
from releases import FIXTURES

ROUTES = ["/db/execute", "/db/query", "/db/request"]
FORMATS = ["associative", "blob_array", "exact", "pretty", "timings", "qualify_columns", "raft_index", "transaction",
           "associative&blob_array&pretty&timings", "associative&exact", "exact&blob_array"]
OPTIONS = ["level=weak", "level=strong", "level=linearizable", "level=auto", "level=STRONG", "level=other", "pretty=false", "redirect", "nofk",
           "noparse", "norwrandom&norwtime", "timeout=1m&db_timeout=1m&retries=2", "timeout=5", "db_timeout=x", "freshness=x", "retries=x",
           "settings=foreign_keys=1", "tag=mine", "unknown=1"]
# Raw JSON, because the spelling matters.
PARAMETERS = ["true", "false", "1e2", "1E-2", "10.0", "-0", "9223372036854775808", "9e999", "[]", "[0, 1, 127, 128, 255]", "[256]", '["a"]',
              "\"X'aBcD'\"", "\" x'01' \"", "\"x'123'\"", '"é😀"', r'"\/\u00e9\ud83d"', '"AAEC"', "1, 2"]
BODIES = ["", "[]", "{}", "[[]]", "[1]", '[""]', "[", "null", "SELECT 1", '["-- comment"]', '["SELECT 1; SELECT 2"]', '["SELECT 9e999"]',
          '["DELETE FROM log WHERE rowid = ?"]', '["INSERT INTO log VALUES(1); INSERT INTO log VALUES(2), (3)"]',
          '["BEGIN", "INSERT INTO log VALUES(4)", "ROLLBACK"]', '["PRAGMA journal_mode = DELETE"]', '["SELECT CAST(x\'61ff\' AS TEXT)"]',
          '[["INSERT INTO log VALUES(:b), (@a), ($C), (:b), (:d)", {"a": 1.5, "b": "x\'01\'", "C": null, "d": true}]]',
          '[["SELECT :b, @a, $c", {"a": [1], "b": "text"}, {"c": 3}]]']
USERS = [{"username": name, "password": "p:ss", "perms": [name]} for name in ("all", "query", "execute", "status", "ready", "backup", "load")]
VARYING_NUMBER = re.compile(r'("(?:time|raft_index|sequence_number|index|read_index|write_index|query_duration_ms)": ?)\d[\d.e+-]*')
VARYING_TEXT = re.compile(r'("(?:tx|baton|state|time_s|version)": ?)"[^"]+"')
VARYING_STATUS = {"disk_check", "health", "interfaces", "progress", "snapshot_cas", "snapshots"}
VARYING_HEADERS = {"date", "etag", "x-rqlite-version", "x-rqlite-index", "rqlite-tx"}
# A response is streamed if it is slow.
FRAMING_HEADERS = {"content-length", "transfer-encoding"}


def masked(body):
    text = re.sub(r'(?<="commit_timestamp":)\d+', lambda digits: "#" * len(digits[0]), body.decode(errors="backslashreplace"))
    return VARYING_TEXT.sub(r'\1"*"', VARYING_NUMBER.sub(r"\1#", text))


def head(label, response):
    yield f"{label}: status", response.status
    for name, value in response.headers.items():
        if name.lower() == "x-rqlite-features":
            yield from ((f"{label}: feature {feature.strip()}", "") for feature in value.split(","))
        elif name.lower() not in FRAMING_HEADERS:
            yield f"{label}: {name}", "*" if name.lower() in VARYING_HEADERS else value


def send(node, method, path, body=None, headers=None, label=None):
    response, label = node.ask(method, path, body, headers), label or f"{method} {path} {body!r:.300} {headers or ''}"
    yield from head(label, response)
    yield label, masked(response.body)
    return response


def as_json(statement):
    parameters = [f"x'{value.hex()}'" if isinstance(value, bytes) else value for value in statement.parameters]
    return [statement.sql, *parameters] if parameters else statement.sql


def fill(node):
    node.execute(*map(as_json, SCHEMA + WRITES), errors=True)


def file_contents(label, image):
    """Plain SQLite reads the file, so a fault in storing a value cannot hide behind one in returning it."""
    yield f"{label}: page size, journal mode, encoding and user version", image[16:21] + image[52:72]
    with closing(sqlite3.connect(":memory:")) as db:
        db.deserialize(image[:18] + b"\1\1" + image[20:])
        db.text_factory = lambda text: text.decode(errors="surrogateescape")
        schema = db.execute("SELECT type, name, sql FROM sqlite_schema ORDER BY 2").fetchall()
        yield f"{label}: schema", schema
        for kind, name, sql in schema:
            if kind == "table" and "VIRTUAL" not in sql:
                yield f"{label}: {name}", db.execute(f'SELECT {"" if "WITHOUT ROWID" in sql else "rowid, "}* FROM "{name}"').fetchall()


def statements(node):
    for statement in STATELESS:
        yield from send(node, "POST", "/db/query" if statement.sql.startswith(("SELECT", "WITH")) and statement.has_rows else "/db/execute", [as_json(statement)])
    for statement, encode in zip(READS + ERRORS, itertools.cycle([quote, quote_plus])):
        yield from send(node, "GET", "/db/query?q=" + encode(statement.sql))
    for route, parameter in itertools.product(ROUTES, PARAMETERS):
        yield from send(node, "POST", route, f'[["INSERT INTO log VALUES(?)", {parameter}], ["SELECT quote(?)", {parameter}]]')
    for route, body in itertools.product(ROUTES, BODIES):
        yield from send(node, "POST", route, body, {"Content-Type": "application/json"})
    for route, sql, kind in itertools.product(ROUTES, ["SELECT 'é+%20'", "INSERT INTO log VALUES('é+%20')"], ["text/plain", "text/plain; charset=utf-8"]):
        yield from send(node, "POST", route, sql, {"Content-Type": kind})
    yield from send(node, "POST", "/db/execute?transaction", [["INSERT INTO log VALUES(?)", i] for i in range(1200)])


def options(node):
    for statement in STATELESS:
        yield from send(node, "POST", "/db/request", [as_json(statement)])
    for route, option in itertools.product(ROUTES[1:], [*FORMATS, "level=strong"]):
        yield from send(node, "POST", f"{route}?{option}", list(map(as_json, READS)))
    for route, option in itertools.product(ROUTES, FORMATS + OPTIONS):
        good = [["INSERT INTO log VALUES(?), (?)", f"{route} {option}", [1, 2]], "SELECT * FROM adults", "INSERT INTO pets(owner) VALUES(97) RETURNING id, 1.0"]
        for body in good, [good[0], "UPDATE people SET name = NULL", *good]:
            yield from send(node, "POST", f"{route}?{option}", body)
    node.wait_rows("SELECT count(*) FROM log", node.query("SELECT count(*) FROM log"))
    for option in *FORMATS, "level=none", "level=none&freshness=1h&freshness_strict", "level=none&freshness=1ns":
        yield from send(node, "GET", f"/db/query?q=SELECT+*+FROM+people&{option}")
    for option in "queue", "queue&transaction":
        yield from send(node, "POST", "/db/execute?" + option, [["INSERT INTO log VALUES(?)", "before an error"], "INSERT INTO missing VALUES(1)"])
    for option in "queue", "queue&transaction", "queue&wait":
        yield from send(node, "POST", "/db/execute?" + option, [["INSERT INTO log VALUES(?), (?), (?)", option, 0.1, "x'0102'"], "INSERT INTO log VALUES(5)"])
    for value in 1, 1, 2:
        yield from send(node, "POST", "/db/execute", [["INSERT INTO log VALUES(?)", value]], {"Idempotency-Key": "key"})
    yield from send(node, "POST", "/db/request?settings", ["PRAGMA recursive_triggers = ON"])
    for route, flag in itertools.product(ROUTES, ["--http1.0", "--http2-prior-knowledge", "--compressed", "-HTransfer-Encoding: chunked"]):
        yield f"curl {flag} {route}", subprocess.check_output(["curl", "-s", "--noproxy", "*", flag, "-w", "%{http_code} %{http_version} %{content_type}",
                                                               "-d", json.dumps(good), f"http://{node.host}:{node.http}{route}"])


def transactions(node):
    connection = Connection(node)
    for statement in STATEMENTS:
        yield statement.sql, masked(json.dumps(connection.send(as_json(statement))).encode())
    for end, has_conflict in ("COMMIT", False), ("ROLLBACK", False), ("COMMIT", True):
        token = ""
        for statement in "SELECT count(*) FROM log", ["INSERT INTO log VALUES(?), (?)", end, "x'01'"], "nonsense", end:
            if has_conflict and statement == end:
                node.execute("INSERT INTO log VALUES('conflict')")
            response = yield from send(node, "POST", "/db/request?tx" + token, [statement], label=f"?tx {statement}")
            token = "=" + response.headers.get("Rqlite-Tx", "")


def backups(node):
    fill(node)
    for option in "", "fmt=delete", "vacuum", "compress":
        response = node.get("/db/backup?" + option)
        image = gzip.decompress(response.body) if option == "compress" else response.body
        yield from head("backup " + option, response)
        yield from file_contents("backup " + option, image)
    for option in "fmt=sql&vacuum", "fmt=sql&tables=people,log", "fmt=sql":
        dump = yield from send(node, "GET", "/db/backup?" + option)
    node.execute("DROP VIEW adults", *(f'DROP TABLE "{name}"' for name in ["typed", "pets", "people", "odd name", "log", "search"]))
    failing = "INSERT INTO log VALUES('a;\r\nb'); -- comment\nnonsense; INSERT INTO log VALUES(2);"
    for path, body in [("/db/load", dump.body), ("/db/load", failing), ("/db/load?transaction", failing), ("/db/load", ""), ("/db/load", image), ("/boot", image)]:
        label = f"{path} {body[:15]!r}"
        yield from send(node, "POST", path, body, label=label)
        yield from file_contents("after " + label, node.get("/db/backup").body)


def next_event(stream):
    lines = []
    while not lines or not lines[-1].startswith(b"data:"):
        lines.append(stream.body.readline())
        assert lines[-1], "the stream has ended"
        if lines[-1] == b"\n":
            lines.clear()
    return re.sub(r"(?m)^id: .*", "id: #", masked(b"".join(lines)))


def streams(node):
    index = node.post("/db/execute?raft_index", list(map(as_json, SCHEMA))).json["raft_index"]
    node.wait_rows("SELECT count(*) FROM search", [[0]])
    feeds = {option: Stream(node, f"since={index}&{option}") for option in ["", "exact&blob_array", "ddl", "tables=people"]}
    node.execute(*map(as_json, WRITES[:-1]), params="?transaction")
    node.wait_rows("PRAGMA user_version", [[7]])
    feeds["snapshot"] = Stream(node, "snapshot&tables=people")
    for option, feed in feeds.items():
        with closing(feed):
            yield from head("changes " + option, feed)
            yield "changes " + option, next_event(feed)
    for option in "", "associative":
        node.wait_rows("SELECT * FROM people", node.query("SELECT * FROM people"))
        with closing(Stream(node, "q=SELECT+*+FROM+people&" + option, path="/db/watch")) as watch:
            yield from head("watch " + option, watch)
            yield "watch " + option, next_event(watch)
            node.execute("UPDATE people SET age = age + 1")
            yield "watch " + option, next_event(watch)


def shape(label, value):
    yield label, "number" if type(value) in (int, float) else type(value).__name__
    for key, member in value.items() if isinstance(value, dict) else enumerate(value[:1]) if isinstance(value, list) else ():
        if key not in VARYING_STATUS:
            yield from shape(f"{label}.{key}", member)


def monitoring(node):
    fill(node)
    for path in "/status", "/debug/vars", "/db/statements?sort=calls":
        response = node.get(path)
        yield from head(path, response)
        yield from shape(path, response.json)
    yield "most frequent statement", [response.json["statements"][0][key] for key in ("sql", "calls", "rows", "errors")]
    names = (FIXTURES / "metrics.txt").read_text().split()
    yield from (pair for pair in re.findall(r"(?m)^# TYPE (\S+) (\S+)", node.get("/metrics").text) if pair[0] in names)


def administration(node):
    fill(node)
    node.wait_rows("PRAGMA user_version", [[7]])
    for path in ["/", "/console", "/missing", "/health", "/v2", "/v3", "/readyz?noleader", "/readyz?sync&timeout=1m", "/readyz", "/leader?timeout=1m", "/db/query",
                 "/nodes?timeout=1m", "/nodes?timeout=1m&ver=2&pretty", "/nodes?timeout=1m&nonvoters", "/db/sql?q=SELECT+1", "/db/sql?q=DELETE+FROM+log",
                 "/db/watch", "/db/changes?since=x", "/db/execute", "/db/request", "/db/load", "/remove", "/snapshot",
                 *(f"/status?key={key}" for key in ["store.leader", "store.node_id", "store.nodes", "store.raft.state", "store.raft.voter", "store.ready", "missing"])]:
        yield from send(node, "GET", path)
    for path in "/console/", "/licenses", "/version", "/metrics", "/db/activity":
        yield from head(path, node.get(path))
    for method, path in itertools.product(["OPTIONS", "PUT", "HEAD"], [*ROUTES, "/status", "/nodes", "/db/backup"]):
        yield from send(node, method, path)
    for (method, path), body in itertools.product([("DELETE", "/remove"), ("POST", "/promote"), ("POST", "/demote")], [{}, {"id": "missing"}]):
        yield from send(node, method, path, body)
    for method, path in ("POST", "/snapshot"), ("DELETE", "/db/statements"), ("DELETE", "/db/activity/x"):
        yield from send(node, method, path)


def permissions(node):
    for login in "", basic("all:wrong"), *(basic(user["username"] + ":p:ss") for user in USERS):
        headers = {"Authorization": login, "Origin": "https://app.example"}
        for route in ROUTES:
            yield from send(node, "POST", route, ["SELECT 1"], headers)
        for path in "/status?key=store.node_id", "/nodes?timeout=1m", "/readyz?noleader", "/db/backup?fmt=sql":
            yield from send(node, "GET", path, None, headers)
        yield from send(node, "POST", "/db/load", "CREATE TABLE IF NOT EXISTS t(v);", headers)
    yield from send(node, "OPTIONS", "/db/query", None, headers)


def as_hrana(value):
    if isinstance(value, bytes):
        return {"type": "blob", "base64": base64.b64encode(value).decode()}
    kind = {type(None): "null", int: "integer", float: "float", str: "text"}[type(value)]
    return {"type": kind, "value": str(value) if kind == "integer" else value}


def libsql(node):
    baton, insert = None, "INSERT INTO log VALUES(1), (2)"
    for request in [*(hrana.execute(sql, args=list(map(as_hrana, parameters))) for _, sql, parameters in STATEMENTS),
                    hrana.execute("SELECT :a, @b", named_args=[{"name": "b", "value": as_hrana(1)}, {"name": ":a", "value": as_hrana("a")}]),
                    hrana.execute("SELECT 1", want_rows=False), hrana.describe("SELECT *, :a, ? FROM people"), hrana.describe(insert),
                    hrana.transaction(insert, "SELECT 1"), hrana.transaction(insert, "nonsense"), hrana.sequence(f"{insert}; {insert}"),
                    hrana.store(1, insert), hrana.batch(1), hrana.CLOSE]:
        response = yield from send(node, "POST", "/v3/pipeline", {"baton": baton, "requests": [hrana.AUTOCOMMIT, request]}, label=f"{request!r:.300}")
        baton = response.json["baton"]
    yield from send(node, "POST", "/v2/pipeline", {"requests": [hrana.execute(insert), hrana.execute("SELECT * FROM people"), hrana.CLOSE]})
    yield from send(node, "POST", "/v3/cursor", hrana.batch(insert, "SELECT * FROM typed", "nonsense"))
