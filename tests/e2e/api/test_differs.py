"""Where ours deliberately answers differently from the reference, every scenario named in
golden-differs.txt among them: what we mean to answer."""
import json
import os
import re
import socket
import urllib.parse

import pytest

from conftest import ROOT


@pytest.fixture
def ready(node):
    node.start()
    node.execute("CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT, age INTEGER)")
    return node


def results(node, path, *statements):
    return node.post(path, list(statements)).results


def test_every_scenario_that_differs_is_tested_here():
    with open(os.path.join(ROOT, "tests", "e2e", "golden-differs.txt"), encoding="utf-8") as f:
        names = [line.split()[0] for line in f if line.strip() and not line.startswith("#")]
    for name in names:
        assert "test_" + name.replace("/", "_") in globals(), name


# --- [http-api#statements]: results that rqlite hides or replaces -----------------------------------


def masked(results):
    return [{"error": "<text>"} if "error" in result else result for result in results]


def replay(node, name, *steps):
    """Yields our results and rqlite's for these steps of a scenario. All other steps must match the recording."""
    node.start()
    with open(os.path.join(ROOT, "tests", "golden", "cases", name + ".json"), encoding="utf-8") as f:
        scenario = json.load(f)
    for number, step in enumerate(scenario["steps"], 1):
        response, recorded = node.ask(step["method"], step["path"], step.get("body", step.get("body_text"))), step["expect"]
        assert response.status == recorded["status"], number
        if number in steps:
            yield masked(response.results), masked(recorded["json"]["results"])
        elif response.status == 200:
            assert masked(response.results) == masked(recorded["json"]["results"]), number


def changed_values(node, name, *steps):
    """Our values that differ from rqlite's, in results that are otherwise the same."""
    changed = []
    for ours, recorded in replay(node, name, *steps):
        for a, b in zip(ours, recorded, strict=True):
            assert {**a, "values": None} == {**b, "values": None}
            changed += [x for rows in zip(a["values"], b["values"], strict=True) for x, y in zip(*rows, strict=True) if x != y]
    return changed


def test_execute_several_statements_in_string(node):
    assert list(replay(node, "execute/several_statements_in_string", 3)) == [([{"last_insert_id": 4, "rows_affected": 1}], [{}])]


def test_load_sql_text_errors(ready):
    response = ready.post("/db/load", "INSERT INTO foo(id) VALUES(1); INSERT INTO nosuch VALUES(1); INSERT INTO foo(id) VALUES(2);")
    assert (response.status, [result["error"] for result in response.json["results"]]) == (400, ["no such table: nosuch"])
    assert ready.query("SELECT id FROM foo") == [[1]]


def test_load_wrong_bodies(ready):
    for body in "", '["SELECT 1"]', "SQLite format", b"SQLite format 3\0" + bytes(100):
        assert ready.post("/db/load", body).status == 400, body
    assert ready.post("/db/load", "-- only a comment\n").status == 200
    assert ready.query("SELECT name FROM sqlite_schema") == [["foo"]]


def test_admin_remove(ready):
    for body in "", "{", {}, {"name": "1"}, {"id": "1", "other": "2"}:
        assert ready.ask("DELETE", "/remove", body).status == 400, body
    assert ready.ask("DELETE", "/remove", {"id": "unknown"}).status == 200
    response = ready.ask("DELETE", "/remove", {"id": ready.id})
    assert (response.status, response.headers.get_content_type(), list(response.json)) == (500, "application/json", ["error"])


def test_query_multi_statement_string(node):
    assert list(replay(node, "query/multi_statement_string", 5)) == [([{"columns": ["1"], "types": ["integer"], "values": [[1]]}], [{}])]


def test_params_wrong_count(node):
    unbound, bound, rows = (ours[0] for ours, _ in replay(node, "params/wrong_count", 7, 8, 9))
    assert "error" in unbound and bound["last_insert_id"] == 1 and rows["values"] == [[1, 2]]


def test_request_parameters(node):
    (ours, recorded), = replay(node, "request/parameters", 3)
    assert ours == [*recorded[:2], {"error": "<text>"}]


def test_types_blobs(node):
    assert changed_values(node, "types/blobs", 2, 3) == [[222, 173, 190, 239]] * 2


def test_params_byte_arrays(node):
    assert changed_values(node, "params/byte_arrays", 1) == [[1, 2, 255, 0]]


def test_params_hex_strings_become_blobs(node):
    assert changed_values(node, "params/hex_strings_become_blobs", 1) == [[222, 173, 190, 239]] * 2 + [[0, 255]]


def test_types_booleans(node):
    assert changed_values(node, "types/booleans", 2) == [True]


def test_types_dates_that_are_none(node):
    assert changed_values(node, "types/dates_that_are_none", 2) == [
        "not a date", "today", "2021-13-45", "2021-02-30", "12:30:00", "2021/03/04", "2021-3-4"]


# --- [sql]: statements are not rewritten -------------------------------------------------


def test_analyze_random_and_time(ready):
    for sql in ["SELECT random()", "SELECT randomblob(4)", "SELECT date('now')", "SELECT strftime('%s','now')",
                "INSERT INTO t VALUES(random())", "SELECT * FROM nosuch"]:
        expected = [{"original": sql, "rewritten": sql}]
        assert ready.get("/db/sql?q=" + urllib.parse.quote(sql)).results == expected
        assert ready.post("/db/sql", [sql]).results == expected
    answer = ready.post("/db/sql", ["SELECT nope nope nope", "SELECT 1"]).results
    assert answer[0]["original"] == "SELECT nope nope nope" and "syntax error" in answer[0]["error"]
    assert answer[1] == {"original": "SELECT 1", "rewritten": "SELECT 1"}
    assert ready.get("/db/sql").status == 400


def test_random_and_time_are_kept_in_the_log(ready):
    ready.execute("CREATE TABLE r(id INTEGER PRIMARY KEY, a DEFAULT (random()), b DEFAULT (hex(randomblob(8))), "
                  "c DEFAULT CURRENT_TIMESTAMP, d DEFAULT (strftime('%f', 'now')))",
                  "CREATE TRIGGER tr AFTER INSERT ON foo BEGIN INSERT INTO r(d) VALUES(random()); END",
                  "INSERT INTO r(id) VALUES(1), (2), (3)", "INSERT INTO foo(name) VALUES('x')",
                  "INSERT INTO foo(name) SELECT datetime('now') FROM r ORDER BY random() LIMIT 2")
    sql = "SELECT * FROM r ORDER BY id"
    before = ready.query(sql), ready.query("SELECT * FROM foo ORDER BY id")
    assert len({row[1] for row in before[0]}) == len(before[0])  # differs from row to row
    assert before[0][0][3:] == before[0][1][3:]  # one statement sees one now
    ready.kill().start()
    assert (ready.query(sql), ready.query("SELECT * FROM foo ORDER BY id")) == before


def test_column_names_stay_as_written(ready):
    assert results(ready, "/db/request", "SELECT random()")[0]["columns"] == ["random()"]
    assert results(ready, "/db/query", "SELECT date('now'), CURRENT_TIMESTAMP")[0]["columns"] == ["date('now')", "CURRENT_TIMESTAMP"]


# --- routes of v5-v7 ------------------------------------------------------------------------------


def test_http_unknown_paths(ready):
    for method, path in [("GET", "/nope"), ("GET", "/db"), ("GET", "/db/"), ("GET", "/db/nosuch"), ("POST", "/db/nosuch"),
                         ("GET", "/DB/query?q=SELECT+1"), ("GET", "//db/query?q=SELECT+1"), ("GET", "/leader/"), ("GET", "/boot/x"),
                         ("GET", "/snapshot/"), ("GET", "/favicon.ico")]:
        answer = ready.ask(method, path)
        assert (answer.status, answer.body) == (404, b""), path
    assert ready.get("/nope?q=").text == "query parameter not set\n"
    assert ready.get("/join").status == 405
    for body in ("{}", "garbage", '{"id":"2"}', '{"addr":"h:1"}'):
        answer = ready.post("/join", body)
        assert answer.status == 400 and answer.text.startswith('the body must be {"id":"...","addr":"host:port"}')


# --- [reads-and-writes#atomic-requests]: transactions --------------------------------------------------------


def test_request_transaction_with_bad_sql(ready):
    for bad, error in [("SELECT * FROM nosuch", "no such table: nosuch"), ("NOT SQL", 'near "NOT": syntax error')]:
        assert results(ready, "/db/request?transaction", "INSERT INTO foo(id,name) VALUES(1,'a')", bad,
                       "INSERT INTO foo(id,name) VALUES(2,'b')") == [{"last_insert_id": 1, "rows_affected": 1}, {"error": error}]
        assert ready.query("SELECT * FROM foo") == []


@pytest.mark.parametrize("end", ["COMMIT", "END", "ROLLBACK", "  commit;", "/* x */ ROLLBACK"])
def test_a_transaction_cannot_be_ended_from_within(ready, end):
    got = results(ready, "/db/execute?transaction", "INSERT INTO foo(name) VALUES('a')", end, "INSERT INTO foo(name) VALUES('b')")
    assert got == [{"last_insert_id": 1, "rows_affected": 1}, {"error": "cannot commit - no transaction is active"}]
    assert ready.query("SELECT * FROM foo") == []
    for path in "/db/request?transaction", "/db/request?transaction&level=strong", "/db/query?transaction":
        assert results(ready, path, end) == got[1:], path


def test_a_transaction_left_open_is_rolled_back_and_reported(ready):
    answer = ready.post("/db/execute", ["BEGIN", "INSERT INTO foo(name) VALUES('a')"])
    assert answer.json["error"] == "transaction not committed, rolled back"
    assert ready.query("SELECT * FROM foo") == []
    for path in ["/db/execute", "/db/query", "/db/request"]:
        for begin in ["BEGIN", "begin transaction;", "SAVEPOINT a"]:
            assert "send BEGIN, its statements and COMMIT together" in ready.post(path, [begin]).json["error"]
    assert ready.execute("INSERT INTO foo(name) VALUES('b')")[0]["rows_affected"] == 1
    assert ready.query("SELECT name FROM foo") == [["b"]]
    ready.kill().start()
    assert ready.query("SELECT name FROM foo") == [["b"]]


def test_what_was_committed_before_a_transaction_left_open_is_answered(ready):
    left_open = "BEGIN; INSERT INTO foo(name) VALUES('lost')"
    for key in ("a", "a", "b"):  # the first answer comes again
        answer = ready.post("/db/execute", ["INSERT INTO foo(name) VALUES('kept')", left_open], headers={"Idempotency-Key": key})
        assert answer.json["error"] == "transaction not committed, rolled back"
        assert [r["rows_affected"] for r in answer.results] == [1, 1]
    assert ready.query("SELECT name FROM foo") == [["kept"], ["kept"]]
    for _ in range(2):
        answer = ready.post("/db/execute", [left_open], headers={"Idempotency-Key": "c"})
        assert (answer.json["results"], answer.json["error"]) == ([], "transaction not committed, rolled back")
        assert "?tx" in answer.json["hint"]


def test_a_read_transaction_ends_with_its_request(ready):
    for _ in range(8):  # every reader
        assert ready.post("/db/query", ["BEGIN", "SELECT count(*) FROM foo"]).status == 200
    ready.execute("INSERT INTO foo(name) VALUES('new')")
    for _ in range(8):
        assert ready.query("SELECT count(*) FROM foo", params="?level=none") == [[1]]


# --- [http-api#statements]: several statements in one string --------------------------------------


def test_every_statement_of_a_string_runs_or_is_refused(ready):
    ready.execute("INSERT INTO foo(name) VALUES('a')")
    got = results(ready, "/db/query", "DELETE FROM foo; SELECT 1")
    assert got == [{"error": "attempt to change database via query operation"}]
    assert ready.query("SELECT count(*) FROM foo") == [[1]]
    got = results(ready, "/db/execute", "INSERT INTO foo(name) VALUES('b') RETURNING id; INSERT INTO foo(name) VALUES('c') RETURNING id")
    assert got[0]["values"] == [[3]]
    assert ready.query("SELECT count(*) FROM foo") == [[3]]


def test_returning_is_seen_however_it_is_written(ready):
    for sql in ["INSERT INTO foo(name) VALUES('a') RETURNING\nid", "INSERT INTO foo(name) VALUES('a')RETURNING(id)",
                "WITH w(x) AS (SELECT 'a') INSERT INTO foo(name) SELECT x FROM w returning\tid"]:
        assert results(ready, "/db/execute", sql)[0]["columns"] == ["id"], sql


# --- [sql]: what is temporary ------------------------------------------------------------


def test_execute_temp_and_attach(ready):
    got = results(ready, "/db/execute", "CREATE TEMP TABLE tt(a)", "ATTACH ':memory:' AS aux1", "CREATE TABLE aux1.x(a)",
                  "INSERT INTO tt VALUES('a')", "INSERT INTO aux1.x SELECT a FROM tt", "INSERT INTO foo(name) SELECT a FROM aux1.x")
    assert not any("error" in r for r in got), got
    assert results(ready, "/db/execute", "INSERT INTO tt VALUES(1)", "DETACH DATABASE aux1") == [
        {"error": "no such table: tt"}, {"error": "no such database: aux1"}]
    for thief in ["CREATE TEMP TABLE foo(id, name)", "CREATE TEMP VIEW foo AS SELECT 1",
                  "CREATE TEMP TRIGGER g AFTER INSERT ON foo BEGIN DELETE FROM foo; END"]:
        assert "never uses it" in results(ready, "/db/execute", thief)[0]["error"]
        assert results(ready, "/db/execute", "INSERT INTO foo(name) VALUES('b')")[0]["rows_affected"] == 1
    assert ready.query("SELECT name FROM foo") == [["a"], ["b"], ["b"], ["b"]]
    ready.kill().start()
    assert ready.query("SELECT name FROM foo") == [["a"], ["b"], ["b"], ["b"]]


# --- [sql]: limits and refusals ----------------------------------------------------------


def test_a_write_that_ran_out_of_time_was_not_applied(ready):
    slow = "INSERT INTO foo(name) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT x FROM c LIMIT 100000000"
    got = results(ready, "/db/execute?db_timeout=20ms", slow, "INSERT INTO foo(name) VALUES('late')")
    assert got == [{"error": "execute timeout"}, {"error": "execute timeout"}]
    assert ready.query("SELECT count(*) FROM foo") == [[0]]
    ready.kill().start()
    assert ready.query("SELECT count(*) FROM foo") == [[0]]


def test_sql_pragmas_write(ready):
    assert results(ready, "/db/execute", "PRAGMA user_version=42", "PRAGMA foreign_keys=ON") == [{}, {}]
    assert results(ready, "/db/query", "PRAGMA user_version")[0]["values"] == [[42]]
    for path in ("/db/query", "/db/request"):
        assert results(ready, path, "PRAGMA foreign_keys")[0]["values"] == [[1]]


@pytest.mark.parametrize("name, sql", [("query_only", "SELECT 1; PRAGMA query_only=1"), ("writable_schema", "PRAGMA writable_schema=1"),
                                       ("wal_checkpoint", "/* x */ PRAGMA wal_checkpoint"), ("max_page_count", "PRAGMA max_page_count=9")])
def test_pragmas_the_reference_misses(ready, name, sql):
    for path in ("/db/execute", "/db/query", "/db/request"):
        [result] = results(ready, path, sql)
        assert result["error"].startswith("disallowed pragma: " + name), (path, result)


def test_no_statement_opens_files(ready, directory):
    target = os.path.join(directory, "stolen.db")
    for sql in ["ATTACH '%s' AS x" % target, "VACUUM INTO '%s'" % target, "SELECT load_extension('%s')" % target,
                "ATTACH 'file:%s?mode=rwc' AS x" % target]:
        for path in ("/db/execute", "/db/query", "/db/request"):
            got = results(ready, path, sql)
            assert "error" in got[0], (path, sql, got)
    assert not os.path.exists(target)
    assert "error" not in results(ready, "/db/execute", "ATTACH ':memory:' AS x")[0]


# --- requests, values, files ----------------------------------------------------------------------


def test_content_length_with_chunked_is_refused(ready):
    reply = ready.raw(b"POST /db/query HTTP/1.1\r\nHost: x\r\nContent-Length: 12\r\nTransfer-Encoding: chunked\r\n\r\n"
                      b"c\r\n[\"SELECT 1\"]\r\n0\r\n\r\n")
    assert reply.startswith(b"HTTP/1.1 400 ")


def test_infinity_is_a_number_where_values_are_exact(ready):
    answer = ready.post("/db/query?exact", '[["SELECT ?, -9e999", 9e999]]', headers={"Content-Type": "application/json"})
    assert '"values":[[9e999,-9e999]]' in answer.text


def test_no_value_makes_a_write_look_failed(ready):
    assert "error" not in results(ready, "/db/execute", "CREATE TABLE visits(id INTEGER PRIMARY KEY, at TIMESTAMP, r REAL)")[0]
    late = 1700000000123456  # microseconds
    insert = "INSERT INTO visits(at, r) VALUES(%d, 9e999) RETURNING at, r" % late
    for path in ("/db/execute", "/db/execute?transaction", "/db/request"):
        answer = ready.post(path, ["INSERT INTO visits(at) VALUES(1)", insert])
        assert answer.status == 200 and answer.results[1]["values"] == [[late, "Infinity"]], answer.text
    answer = ready.post("/db/request", ["UPDATE visits SET at=at+1 WHERE at>1 RETURNING at", "SELECT -9e999"])
    assert [r["values"] for r in answer.results] == [[[late + 1]] * 3, [["-Infinity"]]]
    assert ready.query("SELECT at FROM visits WHERE id>4") == [["1970-01-01T00:00:01Z"], [late + 1]]


def test_queued_plain_text_is_honoured(ready):
    answer = ready.post("/db/execute?queue&wait", "INSERT INTO foo(name) VALUES('plain')", headers={"Content-Type": "text/plain"})
    assert answer.status == 200
    assert ready.query("SELECT name FROM foo") == [["plain"]]


def test_queue_in_transaction(node):
    node.start("-write-queue-tx")
    node.execute("CREATE TABLE t(a PRIMARY KEY)")
    answer = node.post("/db/execute?queue&wait", ["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(1)"])
    assert (answer.status, answer.text) == (500, "UNIQUE constraint failed: t.a\n")
    assert node.one("SELECT count(*) FROM t") == 0
    assert node.post("/db/execute?queue&wait", ["INSERT INTO t VALUES(1)"]).status == 200


def test_members_of_an_object_apply_in_order(ready):
    for _ in range(20):
        body = '[["SELECT :a, :b, :c", {"a":1,"b":2,"c":3}], ["SELECT ?1", {"1x":5}]]'
        answer = ready.post("/db/query", body).results
        assert answer[0]["values"] == [[1, 2, 3]]
        assert answer[1] == {"error": 'name "1x" does not begin with a letter'}


def test_a_load_that_is_no_database_is_refused_first(ready):
    ready.execute("INSERT INTO foo(name) VALUES('kept')")
    answer = ready.post("/db/load", b"SQLite format 3\0" + b"\0" * 5000)
    assert (answer.status, answer.text) == (400, "invalid SQLite data\n")
    assert ready.query("SELECT name FROM foo") == [["kept"]]


def test_backup_sql_tables(ready):
    ready.execute("CREATE TABLE c(x)", "INSERT INTO c VALUES(3)", "CREATE TABLE a(x)", "CREATE TABLE b(x)")
    begin, end = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n", "COMMIT;\n"
    a, b, c = "CREATE TABLE a(x);\n", "CREATE TABLE b(x);\n", "CREATE TABLE c(x);\nINSERT INTO \"c\" VALUES(3);\n"
    for tables, content in (("a", a), ("C,a", a + c), ("%20b%20,,", b)):
        assert ready.get("/db/backup?fmt=sql&tables=" + tables).text == begin + content + end
    for tables in ("nosuch", "a,nosuch"):
        answer = ready.get("/db/backup?fmt=sql&tables=" + tables)
        assert (answer.status, answer.text) == (400, "no such table: nosuch\n")


def test_a_dump_restores_whatever_the_names_are(ready, make_node):
    ready.execute('CREATE TABLE "a""b"("c""d" TEXT, e)', "CREATE TABLE zz(id INTEGER PRIMARY KEY AUTOINCREMENT, x)",
                  "CREATE VIRTUAL TABLE docs USING fts5(body)", "CREATE TABLE g(a, b AS (a + 1) STORED)",
                  ["INSERT INTO \"a\"\"b\" VALUES(?, ?)", "it's", "\"quoted\""], "INSERT INTO zz(x) VALUES(1), (2)",
                  "DELETE FROM zz WHERE id = 2", "INSERT INTO docs VALUES('find me')", "INSERT INTO g(a) VALUES(1)", "ANALYZE",
                  "CREATE VIEW v AS SELECT x FROM zz", "CREATE INDEX i ON zz(x)")
    dump = ready.get("/db/backup?fmt=sql")
    other = make_node().start()
    answer = other.post("/db/load", dump.body, headers={"Content-Type": "text/plain"})
    assert "error" not in answer.results[0], answer
    for node in (ready, other):
        assert node.query('SELECT * FROM "a""b"') == [["it's", '"quoted"']]
        assert node.query("SELECT * FROM g") == [[1, 2]]
        assert node.query("SELECT body FROM docs WHERE docs MATCH 'find'") == [["find me"]]
        assert node.execute("INSERT INTO zz(x) VALUES(9)") == [{"last_insert_id": 3, "rows_affected": 1}]
        assert node.query("SELECT count(*) FROM v") == [[2]]


# --- [http-api#status], [http-api#members] --------------------------------------------------------


def test_status_tells_more_and_exactly(ready):
    status = ready.get("/status").json
    assert status["store"]["open"] is True
    assert status["store"]["sqlite3"]["fk_constraints"] == "disabled"
    assert status["store"]["db_conf"]["memory"] is True
    number = ready.post("/db/execute?queue&wait", ["SELECT 1"]).json["sequence_number"]
    key = "http.queue._default.sequence_number"
    assert int(ready.get("/status?key=" + key).text) == number


def test_negative_trailing_logs(ready):
    assert ready.post("/snapshot?trailing_logs=-1").status == 400


def test_readyz_does_not_wait(node):
    node.launch("-join", "127.0.0.1:9", "-join-interval", "1h")
    node.wait_log("before retry")
    assert node.get("/readyz", timeout=25).status == 503  # the reference would look for a leader for 30 s
    node.stop(status=1)


def test_http2_without_tls_on_the_same_port(ready):
    """By prior knowledge: SETTINGS, one request, its answer."""
    with socket.create_connection(("127.0.0.1", ready.http), 10) as s:
        headers = b"\x82\x86" + b"\x04\x07/readyz" + b"\x01\x01x"  # GET, http, :path, :authority
        s.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\x04\0\0\0\0\0"
                  + len(headers).to_bytes(3, "big") + b"\x01\x05\0\0\0\x01" + headers)
        got = b""
        while b"[+]db ok" not in got:
            piece = s.recv(65536)
            assert piece, got
            got += piece
    assert re.search(rb"\[\+\]node ok\n\[\+\]leader ok", got)


def test_boot_wrong_bodies(ready):
    for body, words in ((b"", "the body is empty: is there such a file?"), (b"short", "invalid SQLite data"),
                        (b"SQLite format 3\0" + bytes(100), "invalid SQLite data")):
        answer = ready.post("/boot", body)
        assert answer.status == 400 and answer.text == words + "\n", answer
    assert ready.query("SELECT 1") == [[1]]


def test_auth_all(node, directory):
    users = os.path.join(directory, "auth.json")
    with open(users, "w", encoding="ascii") as f:
        json.dump([{"username": "admin", "password": "secret", "perms": ["all"]},
                   {"username": "other", "password": "pw", "perms": ["query"]}], f)
    node.login = "admin:secret"
    node.start("-auth", users)
    for method, path, body, status in [
            ("POST", "/db/execute", ["CREATE TABLE t(a)"], 200), ("POST", "/db/execute?queue&wait", ["INSERT INTO t VALUES(1)"], 200),
            ("GET", "/db/query?q=SELECT+*+FROM+t", None, 200), ("POST", "/db/query", ["SELECT * FROM t"], 200),
            ("POST", "/db/request", ["INSERT INTO t VALUES(2)", "SELECT * FROM t"], 200), ("GET", "/db/backup?fmt=sql", None, 200),
            ("POST", "/db/load", "INSERT INTO t VALUES(4)", 200), ("GET", "/db/sql?q=SELECT+1", None, 200), ("GET", "/status", None, 200),
            ("GET", "/nodes", None, 200), ("GET", "/readyz", None, 200), ("GET", "/leader", None, 200), ("POST", "/reap", "", 200),
            ("DELETE", "/remove", {"id": "nosuch", "x": "y"}, 400), ("POST", "/boot", "not a database, too short?", 400),
            ("GET", "/debug/vars", None, 200), ("GET", "/console/", None, 200), ("GET", "/nope", None, 404),
            ("OPTIONS", "/db/execute", None, 200)]:
        assert node.ask(method, path, body).status == status, path
    answer = node.post("/db/execute", ["SELECT 1"])
    assert answer.headers["WWW-Authenticate"] == 'Basic realm="rqlite"'


# --- an unknown successor is 404 ------------------------------------------------------------------


def test_admin_leader_stepdown_alone(ready):
    for body, status in ("", 500), ({"id": "nosuch"}, 404), ({"id": ready.id}, 500), ("{bad", 400):
        response = ready.post("/leader?wait", body, headers={"Content-Type": "application/x-www-form-urlencoded"})
        assert response.status == status and (response.text if status == 400 else response.json["error"]), body
        ready.execute("INSERT INTO foo(name) VALUES('a')")
    assert ready.one("SELECT count(*) FROM foo") == 4


def test_cluster_stepdown(cluster):
    first = cluster.start(3).leader()
    first.execute("CREATE TABLE foo(name)", "INSERT INTO foo VALUES('a')")
    for count, body in enumerate(("", {"id": first.id}), 2):
        response = cluster.leader().post("/leader?wait", body)
        assert (response.status, response.text) == (200, "")
        assert (cluster.leader() is first) == bool(body)
        cluster.leader().write("INSERT INTO foo VALUES('b')")
        assert cluster.wait_same("SELECT count(*) FROM foo") == [[count]]
    for node in cluster.nodes:
        response = node.post("/leader?wait", {"id": "nosuch"})
        assert (response.status, response.json) == (404, {"error": "node not found in cluster"})
