"""A run of the shell is one SQLite connection, however its statements arrive."""
import re
import sqlite3

import pytest
from fake_connections import reported, state_of, with_connections

from test_shell import fake, results, server, shell, terminal  # noqa: F401
from test_shell_loses_nothing import bodies, script, table, ways  # noqa: F401
from test_shell_transactions import NONE, ready, say

COUNTERS = "SELECT printf('<%d %d %d>', changes(), total_changes(), last_insert_rowid());"
ROWS = "SELECT printf('<%s>', group_concat(a)) FROM t;"
STATE = ["CREATE TABLE t(a UNIQUE);", "INSERT INTO t VALUES(1), (2) RETURNING a;", COUNTERS,
         "PRAGMA case_sensitive_like=ON;", "INSERT INTO t VALUES(10 * last_insert_rowid() + ('a' LIKE 'A'));", COUNTERS,
         "BEGIN;", "UPDATE t SET a=-a;", "ROLLBACK;", COUNTERS,
         "SAVEPOINT s;", "CREATE TEMP TABLE t(a);", "INSERT INTO t VALUES(changes());", "RELEASE s;", ROWS,
         "CREATE TEMP TRIGGER r AFTER DELETE ON main.t BEGIN INSERT INTO t VALUES(old.a); END;",
         "DELETE FROM main.t WHERE a=1;", ROWS, COUNTERS, "DROP TABLE t;", ROWS]
ERRORS = ["CREATE TABLE t(a UNIQUE);", "COMMIT;", "ROLLBACK;", "RELEASE s;", "BEGIN;", "BEGIN;", "INSERT INTO t VALUES(1);",
          "INSERT OR FAIL INTO t VALUES(2), (1);", COUNTERS, "ROLLBACK TO s;", "COMMIT;", ROWS,
          "SAVEPOINT s;", "INSERT OR ROLLBACK INTO t VALUES(3), (1);", "INSERT INTO t VALUES(4);", "RELEASE s;", ROWS,
          "CREATE TEMP TABLE t(a);", "SELECT nope;", "INSERT INTO t VALUES(5);", ROWS]


def in_sqlite(lines):
    db, shown = sqlite3.connect(":memory:", isolation_level=None), []
    for sql in lines:
        try:
            shown += [value for value, in db.execute(sql) if isinstance(value, str)]
        except sqlite3.Error as e:
            shown.append(f"Error: {e}")
    db.close()
    return shown


def printed(out):
    return re.findall(r"^(<.*>|Error: .*?|ERR!.*)(?: \(line \d+\))?$", out, re.MULTILINE)


@pytest.mark.parametrize("gather", ["off", "never"])
def test_counters_settings_and_temp_objects_equal_sqlite(server, tmp_path, gather):
    text = "\n".join([f".gather {gather}", ".mode list", "PRAGMA journal_mode=WAL;", *STATE, ""])
    for way, run in ways(server, tmp_path, text).items():
        status, out = run()
        assert (status, out[:4], printed(out)) == (0, "wal\n", in_sqlite(STATE)), (way, out)
        server.execute("DROP TABLE t")


def test_an_unbuffered_script_continues_after_errors_like_sqlite(server):
    status, out = script(server, "\n".join([".gather never", ".mode list", *ERRORS, ""]))
    assert (status, printed(out)) == (1, in_sqlite(ERRORS))


def test_schema_commands_list_temp_objects(server):
    server.execute("CREATE TABLE m(a)")
    status, out = script(server, ".mode list\nCREATE TEMP TABLE k(a);\nCREATE INDEX i ON k(a);\n.tables\n.schema\n.indexes k\n")
    assert (status, out.splitlines()[2:]) == (0, ["k", "m", "CREATE TABLE m(a);", "CREATE TABLE k(a);"] + ["CREATE INDEX i ON k(a);"] * 2)


def test_typed_statements_and_files_share_temp_tables(table, terminal, tmp_path):
    (tmp_path / "rows.csv").write_text("100\n")
    (tmp_path / "s.sql").write_text("INSERT INTO t VALUES(10 + changes());\n")
    t = ready(terminal(table))
    for line in "CREATE TEMP TABLE t(a INT);", f".import {tmp_path}/rows.csv t", f".read {tmp_path}/s.sql", f".restore {tmp_path}/s.sql":
        say(t, line, NONE)
    say(t, ROWS, NONE, "<100,11,11>")
    say(t, "SELECT 40 + defer_foreign_keys FROM pragma_defer_foreign_keys;", NONE, r"\| 40 ")
    assert table.count() == 3


def test_a_script_reports_that_foreign_keys_ended_with_it(table):
    table.execute("CREATE TABLE c(p REFERENCES t)")
    for warns in True, False:
        status, out = script(table, "PRAGMA foreign_keys=ON;\nINSERT INTO c VALUES(1);\n")
        assert (status, "ended with this connection" in out) == (0, warns)
        table.execute("PRAGMA foreign_keys=ON")


def test_a_write_without_a_response_invalidates_the_counters(fake, terminal):
    class Node(dict):
        def get(self, key, _):
            body = '{"results":[{}],"connection":{"state":"AA","autocommit":true}}'
            return lambda r: None if b"DELETE" in r.body else (200, body, {"X-Rqlite-Features": "exact"})
    node = fake({})
    node.answers = Node()
    t = ready(terminal(node))
    for sql in "UPDATE t SET a=1;", "DELETE FROM t;", "UPDATE t SET a=2;", "UPDATE t SET a=3;":
        say(t, sql, NONE)
    assert ["abort" in r.path for r in node.requests if b"UPDATE" in r.body] == [False, True, False]


@pytest.mark.parametrize("status", [409, 400])
def test_a_server_without_connections_is_refused(fake, status):
    old = with_connections(fake, lambda _: reported(), opened=(status, "transaction lost"))
    code, out = script(old, "DELETE FROM t;")
    assert code == 1 and "upgrade the servers first" in out
    assert [body for _, body in bodies(old)] == [[]]


def test_the_first_statement_opens_a_connection_that_failed_to_open(fake):
    node = with_connections(fake, lambda _: reported("next"), opened=(500, "not now"))
    assert script(node, "DELETE FROM t;\n" * 2)[0] == 0
    assert [state_of(r) for r in node.requests if b"DELETE" in r.body] == ["", "next"]


def test_parameters_are_bound_with_their_types(server):
    values = {":i": "2+3", "@t": "\"it's\"", "$b": "x'00ff'", ":r": "1.0", ":n": "NULL"}
    query = "SELECT " + ", ".join(f"quote({name})" for name in values) + ", :i;"
    lines = [".mode list", *(f".parameter set {name} {value}" for name, value in values.items()), query, f"BEGIN; {query} COMMIT;",
             ".parameter clear", ".parameter set :a 1", ".parameter set :b 2", ".parameter unset :a", ".parameter list"]
    assert script(server, "\n".join(lines)) == (0, "5|'it''s'|X'00FF'|1.0|NULL|5\n" * 2 + ":b 2\n")


def test_the_prefix_is_part_of_a_parameter_name(server):
    setup = ".mode list\n.parameter set :a 1\n.parameter set @a 2\n.parameter unset $a\n"
    assert script(server, setup + "SELECT :a; SELECT @a;") == (0, "1\n2\n")
    # A JSON request names parameters without their prefix, so it cannot carry both.
    status, output = script(server, setup + "SELECT :a, @a;")
    assert status == 1 and "not enough" in output
