"""A request is read whole and as it was meant, and a result holds the stored values."""
import gzip
import json

import pytest
from json_connection import Connection

PLAIN = {"Content-Type": "text/plain"}
CP1252 = b"CREATE TABLE city(name TEXT);\r\nINSERT INTO city VALUES('K\xf6ln');\r\n"


@pytest.fixture
def table(node):
    node.start().execute("CREATE TABLE k(id INTEGER PRIMARY KEY, email TEXT UNIQUE)", "INSERT INTO k VALUES(1, 'admin')")
    return node


def result(node, path, statement):
    only, = node.post("/db/" + path, [statement]).results
    return only


def test_a_parameter_without_a_value_is_an_error(table):
    upsert = ["INSERT INTO k VALUES(:id, :email) ON CONFLICT DO UPDATE SET email = :email", {"id": 1, "mail": "n@x"}]
    many = ["INSERT INTO k(email) VALUES" + ",".join(f"(:p{i})" for i in range(200)), {f"p{i + 1}": i for i in range(200)}]
    for path in "execute", "request", "request?transaction", "request?connection=", "request?tx":
        assert result(table, path, upsert)["error"] == "no value for the parameter :email"
        assert result(table, path, many)["error"] == "no value for the parameter :p0"
        assert result(table, path, ["REPLACE INTO k VALUES(:id, ?)", {"id": 1, "email": 2}])["error"] == "no value for the parameter ?2"
        assert result(table, path, "INSERT INTO k(email) VALUES(?)")["error"].startswith("not enough args")
    for path in "query", "request", "query?level=strong":
        assert result(table, path, ["SELECT * FROM k WHERE id = :id", {"ID": 1}])["error"] == "no value for the parameter :id"
    table.execute(["INSERT INTO k VALUES(:id, :email)", {"id": 2, "email": None, "extra": 1}], "EXPLAIN INSERT INTO k(email) VALUES(?)")
    Connection(table).run("INSERT INTO k(email) VALUES(?)", options="describe")
    assert table.query("SELECT * FROM k") == [[1, "admin"], [2, None]]


def test_results_hold_the_stored_values(node):
    node.start().execute("CREATE TABLE v(h BLOB, t DATETIME, b BOOLEAN)", "INSERT INTO v VALUES(x'deadbeef', '2026-01-05 10:00:00+00', -1), "
                         "(x'6869', '2026-01-05T10:00+01:00', 0), (x'00ff', 'soon', 2), (NULL, '', NULL)")
    for params in "", "?blob_array":
        assert node.query("SELECT coalesce(h, 0), t, b FROM v", params=params) == [
            [[222, 173, 190, 239], "2026-01-05T10:00:00Z", True], ["hi", "2026-01-05T10:00:00+01:00", False],
            [[0, 255], "soon", True], [0, "0001-01-01T00:00:00Z", None]]
    assert result(node, "query", "SELECT max(h) FROM v")["types"] == ["text"]
    assert result(node, "execute", "INSERT INTO v(h) VALUES(9e999) RETURNING h, -h")["values"] == [["Infinity", "-Infinity"]]


def test_text_after_the_last_semicolon_keeps_the_result(table):
    for tail in "; -- all", ";;", "; /* a */ ;\n-- b\n":
        for path in "query", "request", "request?tx":
            assert result(table, path, "SELECT email FROM k" + tail)["values"] == [["admin"]]
        assert result(table, "execute", "UPDATE k SET id = id" + tail)["rows_affected"] == 1
        assert result(table, "execute", "UPDATE k SET id = id RETURNING id" + tail)["values"] == [[1]]
    assert result(table, "query", "SELECT 1; -- first\nSELECT 2")["values"] == [[2]]


def test_a_body_that_would_be_read_in_part_executes_nothing(table):
    latin = json.dumps([["UPDATE k SET email = ?", "José"]], ensure_ascii=False).encode("latin-1")
    for path in "execute", "request", "request?connection=":
        for body, words in (b'["DELETE FROM k"]\n["DELETE FROM k"]', "text follows the array"), (latin, "not UTF-8"):
            response = table.post("/db/" + path, body)
            assert response.status == 400 and words in response.text
    for path in "query", "sql", "watch":
        assert table.get(f"/db/{path}?q=SELECT+'Jos%E9'").status == 400
    assert table.query("SELECT * FROM k") == [[1, "admin"]]


def test_false_turns_off_only_flags_that_give_up_a_guarantee(table):
    table.execute("PRAGMA foreign_keys=ON", "CREATE TABLE child(k REFERENCES k)")
    for value in "false", "False", "0", "false&queue&nofk":
        assert "FOREIGN KEY" in result(table, f"execute?wait=false&nofk=false&queue={value}", "INSERT INTO child VALUES(7)")["error"]
    assert "error" not in result(table, "execute?nofk=true", "INSERT INTO child VALUES(7)")
    table.post("/db/execute?transaction=false", ["DELETE FROM k", "INSERT INTO nowhere VALUES(1)"])
    assert table.one("SELECT count(*) FROM k") == 1


def test_sql_text_in_a_code_page_is_refused_but_a_dump_keeps_its_bytes(node):
    node.start()
    for path, body in ("load", CP1252), ("load?transaction", gzip.compress(CP1252)), ("execute", CP1252):
        assert "not UTF-8: byte 58, in line 2, is 0xf6" in node.post("/db/" + path, body, headers=PLAIN).text
    assert "iconv" in node.post("/db/load", b"PRAGMA foreign_keys=OFF;\r\n" + CP1252).text
    assert node.query("SELECT name FROM sqlite_schema") == []
    for path in "load", "execute":
        for comment in b"", b"/* WARNING */\n", b"-- a note\n":
            dump = comment + b"PRAGMA foreign_keys=OFF;\n" + CP1252.replace(b"\r", b"")
            assert "error" not in node.post("/db/" + path, dump, headers=PLAIN).text
            assert node.one("SELECT hex(name) FROM city") == "4BF66C6E"
            node.execute("DROP TABLE city")


def test_text_strings_binds_a_hex_string_as_text(table):
    for path, name in ("execute?", "x'61646d696e'"), ("request?connection=&", " X'61' "), ("execute?queue&wait&", "x''"):
        assert "error" not in table.post(f"/db/{path}text_strings", [["INSERT INTO k(email) VALUES(:name)", {"name": name}]]).text
        assert table.query("SELECT email, typeof(email) FROM k WHERE email = ?", name, params="?text_strings") == [[name, "text"]]
    assert table.query("SELECT typeof(?), typeof(?)", "x'61'", [97], params="?text_strings") == [["text", "blob"]]
    assert table.one("SELECT typeof(?)", "x'61'") == "blob"


def test_a_nul_does_not_cut_a_statement(table):
    for path in "execute", "request", "execute?queue&wait":
        response = table.post("/db/" + path, ["DELETE FROM k\0 WHERE id = 99"])
        assert response.status == 400 and "NUL" in response.text
    assert table.query("SELECT id FROM k\0") == [[1]]


def test_a_language_s_word_for_no_value_does_not_queue(table):
    for word in "null", "None", "undefined":
        assert "UNIQUE" in result(table, "execute?queue=" + word, "INSERT INTO k VALUES(2, 'admin')")["error"]
