"""A refusal names the permission that is missing [authentication#refusals]."""
import json
import pathlib
import subprocess

import pytest
from conftest import PATIENCE, RQLITE, basic

USERS = {"admin": ["all"], "nothing": ["ui"], "reader": ["query"], "writer": ["execute"], "limited": ["query:Artist"]}


@pytest.fixture
def guarded(node, directory):
    users = pathlib.Path(directory, "users.json")
    users.write_text(json.dumps([{"username": name, "password": "p", "perms": perms} for name, perms in USERS.items()]))
    node.login = "admin:p"
    node.start("-auth", str(users)).execute("CREATE TABLE Artist(name)")
    return node


def post(node, login, path, sql):
    return node.post(path, [sql], headers={"Authorization": basic(login)})


def test_a_header_names_it_and_the_body_stays_empty(guarded):
    insert, connected = "INSERT INTO Artist VALUES(1)", "/db/request?connection"
    for login, path, sql, missing in [
            ("nothing:p", "/db/execute", insert, "execute"), ("nothing:p", "/db/request", insert, "execute, query"),
            ("nothing:p", "/promote", "", "join or promote"), ("reader:p", "/db/load", "", "load"),
            ("reader:p", "/db/request", insert, "execute"), ("reader:p", connected, "CREATE TEMP TABLE x AS SELECT 1", "execute"),
            ("writer:p", connected, "SELECT 1", "query"),
            ("limited:p", connected, "SELECT 1; " + insert, "execute:Artist"), ("limited:p", connected, 'CREATE TABLE main."q"(a)', "schema:q"),
            ("limited:p", connected, "VACUUM", "execute"), ("limited:p", connected, "ANALYZE Artist", "execute"),
            ("limited:p", connected, 'CREATE UNIQUE INDEX "on" ON Artist(name)', "schema:Artist"),
            ("limited:p", connected, "CREATE TRIGGER a AFTER INSERT ON main.Artist BEGIN SELECT 1; END", "schema:Artist"),
            ("limited:p", connected, "DROP INDEX i", "schema:TABLE"),
            ("limited:p", connected, "WITH x AS (SELECT 1) DELETE FROM Artist", "execute:Artist"),
            ("limited:p", connected, 'DROP TABLE "a\r\nb"', "execute:TABLE or schema:TABLE"),
            ("limited:p", "/db/execute", insert, "execute:TABLE or schema:TABLE"), ("reader:wrong", "/db/execute", insert, None)]:
        response = post(guarded, login, path, sql)
        assert (response.status, response.body, response.headers["Rqlite-Missing-Permission"]) == (401, b"", missing), (login, path, sql)


def test_a_readers_pragma_that_writes_names_execute(guarded):
    for sql in "PRAGMA user_version=3", "PRAGMA optimize", "PRAGMA secure_delete=1":
        assert post(guarded, "reader:p", "/db/request?connection", sql).results[0]["error"].endswith("the permission execute"), sql
    assert "permission" not in post(guarded, "admin:p", "/db/query?connection", "PRAGMA user_version=3").results[0]["error"]


def test_libsqls_protocol_names_it(guarded):
    def refusal(login, sql):
        body = json.dumps({"requests": [{"type": "execute", "stmt": {"sql": sql}}]}).encode()
        return guarded.post("/v2/pipeline", body, headers={"Authorization": basic(login)}).text

    for sql in "INSERT INTO Artist VALUES(1)", "CREATE TABLE t(a)", "VACUUM", "PRAGMA user_version=3":
        assert "this needs the permission execute" in refusal("reader:p", sql), sql
    assert "permission execute:Artist" in refusal("limited:p", "INSERT INTO Artist VALUES(1)")
    assert "execute" in refusal("nothing:p", "DELETE FROM Artist") and "execute" not in refusal("writer:p", "DELETE FROM Artist")


def test_the_shell_names_it(guarded):
    for login, text, said in [("reader:p", "CREATE TEMP TABLE x AS SELECT 1;", "this needs the permission execute\n"),
                              ("limited:p", "INSERT INTO Artist VALUES(1);", "this needs the permission execute:Artist\n"),
                              ("reader:p", ".snapshot", "this needs the permission snapshot\n"), ("reader:wrong", "SELECT 1;", "password is wrong")]:
        done = subprocess.run([RQLITE, "-H", guarded.host, "-p", str(guarded.http), "-u", login, text],
                              capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert done.returncode == 1 and said in done.stderr, (login, text, done.stderr)
