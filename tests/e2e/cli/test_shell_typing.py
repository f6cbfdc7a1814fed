"""Statements typed at a terminal without semicolons."""

import test_shell
from fake_connections import with_connections
from test_shell import RQLITE

server, fake, terminal = test_shell.server, test_shell.fake, test_shell.terminal

READY, MORE = r"\d\*?> ", r"\.\.\.> "


def enter(t, line, prompt=READY):
    """Type a line and return the output up to the next prompt."""
    t.send(line + "\r")
    return t.expect(r"(?s)\n(.*?)" + prompt)[1]


def start(server, terminal):
    server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name)", "INSERT INTO t VALUES(1,'ann'),(2,'bob')")
    t = terminal(server)
    t.expect(READY)
    return t


def test_rqlite_quick_start_works_as_printed(server, terminal):
    t = start(server, terminal)
    create = "CREATE TABLE foo (id INTEGER NOT NULL PRIMARY KEY, name TEXT)"
    assert "0 row affected" in enter(t, create)
    assert f"| {create} |" in enter(t, ".schema")
    assert "1 row affected" in enter(t, 'INSERT INTO foo(name) VALUES("fiona")')
    assert "| 1  | fiona |" in enter(t, "SELECT * FROM foo")


def test_quick_start_works_pasted_and_with_piped_output(server, terminal):
    lines = "CREATE TABLE @(a)\r.schema\rINSERT INTO @ VALUES(6*7)\rSELECT * FROM @\r"
    t = terminal(server)
    t.command(lines.replace("@", "pasted"))
    t.expect(r"\| 42 \|")
    t = terminal(server, program=["sh", "-c", f"'{RQLITE}' -p {server.http} | cat"])
    t.send(lines.replace("@", "piped"))
    t.expect(r"\| 42 \|")
    t.send(".q\r")
    assert t.end() == 0


def test_extensible_statement_runs_before_the_next_input(server, terminal):
    t = start(server, terminal)
    for line in "CREATE TABLE s(", "a INT)", "STRICT":
        enter(t, line, MORE)
    assert "STRICT" in enter(t, ".schema s")
    for line in "INSERT INTO s", "VALUES(40)", ",(2)":
        enter(t, line, MORE)
    assert "| 42 " in enter(t, "SELECT sum(a) FROM s")
    enter(t, "DROP TABLE s", MORE)
    assert "0 row affected" in enter(t, "")
    enter(t, "CREATE TABLE copy AS SELECT bad FROM t", MORE)
    assert "may need what failed" in enter(t, "DELETE FROM t;")
    assert server.query("SELECT count(*) FROM t") == [[2]]


def test_partial_update_or_delete_never_runs(server, terminal):
    t = start(server, terminal)
    for half in "DELETE FROM t", "UPDATE t SET name=(VALUES(1))", "REPLACE INTO t SELECT id, 0 FROM t":
        for line in half, "", ".tables":
            enter(t, line, MORE)
        assert "none of these lines was run" in enter(t, "INSERT INTO t VALUES(3,3)")
    assert server.query("SELECT name FROM t") == [["ann"], ["bob"]]


def test_select_spans_lines(server, terminal):
    t = start(server, terminal)
    enter(t, "select typo", MORE)
    assert "no such column: typo" in enter(t, "")
    for first in "select id, name", "select *", "select t.*":
        assert "Error" not in enter(t, first, MORE)
        assert "bob" in enter(t, "from t;")
    enter(t, "BEGIN")
    enter(t, "select name", MORE)
    assert "ann" in enter(t, "from t")
    out = enter(t, "where id=2;")
    assert "bob" in out and "ann" not in out
    for following in ";", ".tables", "select 1":
        enter(t, "select typo", MORE)
        assert "no such column: typo" in enter(t, following)
    assert "no such column" in enter(t, "select typo from t")


def test_writes_wait_for_a_user_who_types_semicolons(server, terminal):
    t = start(server, terminal)
    enter(t, "SELECT 1;")
    for first, rest in [("INSERT INTO t VALUES(1,'al')", "ON CONFLICT DO UPDATE SET name='al';"),
                        ("INSERT INTO t VALUES(3,'cy')", ",(4,'di');"), ("CREATE TABLE s(a INT)", "STRICT;")]:
        enter(t, first, MORE)
        enter(t, "", MORE)
        assert "Error" not in enter(t, rest)
    assert server.one("SELECT group_concat(name) FROM t") == "al,bob,cy,di"
    enter(t, "INSERT INTO s VALUES(42)", MORE)
    assert "| 42 |" in enter(t, "SELECT a FROM s")
    enter(t, "DELETE FROM s;")  # required, so it shows no habit
    assert "1 row affected" in enter(t, "INSERT INTO s VALUES(1)")
    assert "executed without this one" in enter(t, "RETURNING a")
    enter(t, "INSERT INTO s VALUES(2)", MORE)


def test_an_empty_line_does_not_cut_off_a_where_clause(server, terminal):
    t = start(server, terminal)
    for line in ("INSERT INTO t VALUES(1,0) ON CONFLICT DO UPDATE SET name=0", "", "WHERE 0",
                 "CREATE VIEW v AS", "SELECT name FROM t", ""):
        enter(t, line, MORE)
    enter(t, "WHERE id=1;")
    assert server.query("SELECT * FROM v") == [["ann"]]


def test_a_query_continues_after_comments_and_with_operators(server, terminal):
    t = start(server, terminal)
    for line in "SELECT name FROM t", "-- note", "WHERE id", "+ 1", "IN (2, 3)", "", "ORDER BY id", "DESC":
        assert "Error" not in enter(t, line)
    assert "bob" in enter(t, "LIMIT 1;")


def test_begin_immediate_reaches_the_server(fake, terminal):
    node = with_connections(fake, lambda _: (503, "database is locked"))
    t = terminal(node)
    t.command("begin exclusive;\r")
    t.expect("database is locked")
    assert node.last().body == b'["begin exclusive;"]'
