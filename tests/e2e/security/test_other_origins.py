"""A web page that a user of the node visits cannot change anything here: not from its own address, and not by a name
of its own that leads to the node."""
import json

import pytest

import frames
from conftest import Node, basic

EVIL = {"Origin": "http://evil.example", "Sec-Fetch-Site": "cross-site"}
OLD = {"Origin": "http://evil.example"}  # a browser that says no more, or an address that it does not trust
JOIN = {"id": "thief", "addr": "127.0.0.1:1", "voter": False}
# Whatever may change something, with a body that would do it.
CHANGES = [("POST", "/db/execute", ["DROP TABLE t"]), ("POST", "/db/execute?queue", ["DROP TABLE t"]),
           ("POST", "/db/request", ["DROP TABLE t"]), ("POST", "/db/query", ["SELECT 1"]),
           ("POST", "/db/load", "DROP TABLE t;"), ("POST", "/boot", "SQLite format 3\0"),
           ("POST", "/join", JOIN), ("POST", "/notify", JOIN), ("DELETE", "/remove", {"id": "1"}),
           ("POST", "/snapshot", None), ("POST", "/reap", None), ("POST", "/leader", None)]


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    node = Node(str(tmp_path_factory.mktemp("node")))
    node.start()
    node.execute("CREATE TABLE t(x)", "INSERT INTO t VALUES(1)")
    yield node
    node.clean_up()


def untouched(node):
    assert node.one("SELECT count(*) FROM t") == 1
    assert list(node.get("/nodes?nonvoters").json) == ["1"]


@pytest.mark.parametrize("page", [EVIL, OLD, {"Origin": "null"}, {"Sec-Fetch-Site": "cross-site"},
                                  {"Origin": "http://127.0.0.1:3000", "Sec-Fetch-Site": "same-site"}])
def test_t4_a_page_from_another_origin_changes_nothing(shared, page):
    for method, path, body in CHANGES:
        answer = shared.ask(method, path, body, headers=page)
        assert answer.status == 403 and "-http-allow-origin" in answer.text, (method, path, answer)
        # As a form or a script without permission can send it.
        plain = json.dumps(body) if isinstance(body, (list, dict)) else body
        assert shared.ask(method, path, plain, headers={**page, "Content-Type": "text/plain"}).status == 403
    untouched(shared)


def test_t4_another_page_cannot_ask_the_database_and_look_at_the_clock(shared):
    """It sees no answer, but how long that takes, and it chooses the SQL."""
    image = {"Referer": "https://evil.example/", "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors", "User-Agent": "Mozilla/5.0"}
    for path in ("/db/query?q=SELECT%201", "/db/request?q=SELECT%201", "/db/sql?q=SELECT%201", "/db/backup?fmt=sql"):
        for page in (image, OLD, {"Referer": "https://evil.example/"}):
            answer = shared.get(path, headers=page)
            assert answer.status == 403 and "-http-allow-origin" in answer.text, (path, page, answer)
    assert shared.get("/console/", headers=image).status == 200  # a link to it
    typed = {"Sec-Fetch-Site": "none", "Sec-Fetch-Mode": "navigate", "User-Agent": "Mozilla/5.0"}
    assert shared.get("/db/query?q=SELECT%201", headers=typed).status == 200


def test_t4_a_name_of_a_stranger_that_leads_here_changes_nothing(shared):
    """DNS rebinding: the page's own name is one of this node's addresses."""
    host = "rebind.evil.example:%d" % shared.http
    for page in ({"Origin": "http://" + host}, {"Origin": "http://" + host, "Sec-Fetch-Site": "same-origin"}):
        answer = shared.post("/db/execute", ["DROP TABLE t"], headers={"Host": host, **page})
        assert answer.status == 403 and "-http-allow-origin http://" + host in answer.text
        # The target's host counts, whatever stands in the header.
        answer = shared.post("http://%s/db/execute" % host, ["DROP TABLE t"],
                             headers={"Host": "localhost:%d" % shared.http, **page})
        assert answer.status == 403
    untouched(shared)


def test_t4_a_name_of_a_stranger_that_leads_here_reads_nothing(shared):
    """The page asks its own origin, so the browser sends no Origin; its User-Agent may be the page's choice."""
    host = "rebind.evil.example:%d" % shared.http
    pages = ({"User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"},
             {"User-Agent": "curl/8.0", "Accept-Language": "en", "Connection": "keep-alive"},
             {"Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors"})
    paths = ("/db/query?q=SELECT%20*%20FROM%20t", "/db/sql?q=SELECT%201", "/db/backup", "/status", "/nodes", "/debug/vars",
             "/metrics", "/licenses", "/leader", "/console/", "/console/static/console.js")
    for page in pages:
        for path in paths:
            for method in ("GET", "HEAD"):
                answer = shared.ask(method, path, headers={"Host": host, **page})
                assert answer.status == 403, (method, path, answer)
        assert "-http-allow-origin " + host in shared.get("/status", headers={"Host": host, **page}).text
        assert shared.get("/readyz", headers={"Host": host, **page}).status == 200
    for name in (host, "rqlite.default.svc.cluster.local:4001"):  # programs and load balancers
        assert shared.get("/db/backup", headers={"Host": name, "User-Agent": "Go-http-client/1.1"}).status == 200
    assert shared.get("/console/", headers={"Host": "rqlite.default.svc.cluster.local:4001", **pages[0]}).status == 200


def test_t4_http2_is_no_way_around(shared):
    request = b"".join(frames.field(n, v) for n, v in [
        (":method", "POST"), (":scheme", "http"), (":path", "/db/execute"), (":authority", "localhost:%d" % shared.http),
        ("origin", "http://evil.example")])
    with frames.Client(shared.http) as c:
        c.send(frames.frame(frames.HEADERS, frames.END_HEADERS, 1, request),
               frames.frame(frames.DATA, frames.END_STREAM, 1, b'["DROP TABLE t"]'))
        assert b"-http-allow-origin" in c.answer(1)
    untouched(shared)


def test_t4_a_large_body_from_there_is_not_taken(shared):
    got = shared.raw(b"POST /db/load HTTP/1.1\r\nHost: localhost\r\nOrigin: http://evil.example\r\n"
                     b"Expect: 100-continue\r\nContent-Length: 100000000\r\n\r\n")
    assert got.startswith(b"HTTP/1.1 403 ") and b"100 Continue" not in got


def test_programs_the_console_and_reads_are_served(shared):
    own = "http://127.0.0.1:%d" % shared.http
    for page in ({}, {"Origin": own}, {"Origin": own, "Sec-Fetch-Site": "same-origin"}, {"Sec-Fetch-Site": "none"}):
        assert shared.post("/db/execute", ["UPDATE t SET x = 1"], headers=page).results == [
            {"last_insert_id": 1, "rows_affected": 1}]
    for path in ("/status", "/nodes", "/readyz", "/console/", "/metrics"):
        assert shared.get(path, headers=EVIL).status == 200
    assert shared.ask("OPTIONS", "/db/execute", headers=EVIL).status == 200
    # A read cannot write, whichever way it is asked.
    for q in ("/db/query?q=DROP%20TABLE%20t", "/db/execute?q=DROP%20TABLE%20t", "/db/request?q=DROP%20TABLE%20t"):
        answer = shared.get(q)
        assert answer.status == 405 or "attempt to change database" in answer.text
    untouched(shared)


def test_allowed_origins(node):
    app, name = "https://app.example.com", "http://db.example.com"
    node.start("-http-allow-origin", app + "," + name)
    execute = ["CREATE TABLE IF NOT EXISTS t(x)"]
    for origin in (app, name):
        answer = node.post("/db/execute", execute, headers={"Origin": origin, "Sec-Fetch-Site": "cross-site"})
        assert answer.status == 200 and answer.headers["Access-Control-Allow-Origin"] == origin
        assert answer.headers["Vary"] == "Origin"
    answer = node.post("/db/execute", execute, headers=EVIL)
    assert answer.status == 403 and "Access-Control-Allow-Origin" not in answer.headers
    # By that name, perhaps through a proxy, the console works.
    assert node.post("/db/execute", execute, headers={"Host": "db.example.com", "Origin": name}).status == 200


def test_with_users_a_name_matters_where_no_password_does(node, directory):
    users = directory + "/users.json"
    with open(users, "w", encoding="utf-8") as f:
        json.dump([{"username": "*", "perms": ["status", "ready", "snapshot"]},
                   {"username": "bob", "password": "secret", "perms": ["all"]}], f)
    node.start("-auth", users)
    page = {"Host": "db.example.com", "Origin": "https://db.example.com", "Sec-Fetch-Site": "same-origin"}
    assert node.post("/db/execute", ["CREATE TABLE t(x)"], headers=page).status == 401
    assert node.post("/db/execute", ["CREATE TABLE t(x)"],
                     headers={**page, "Authorization": basic("bob:secret")}).status == 200
    assert node.post("/snapshot", headers=page).status == 403  # anybody may, so anybody's page might
    assert node.post("/db/execute", ["DROP TABLE t"],
                     headers={**EVIL, "Authorization": basic("bob:secret")}).status == 403  # the browser knows it
