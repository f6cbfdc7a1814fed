"""SQL at the edges of the server's limits and wrappers behaves as in SQLite."""
import contextlib
import subprocess
from pathlib import Path

import pytest
from conftest import ROOT
from followers import WHOLE, Copy, Stream
from json_connection import Connection

CIRCULAR = ["CREATE VIRTUAL TABLE a USING fts5(x, content=b)", "CREATE VIRTUAL TABLE b USING fts5(x, content=a)", "INSERT INTO a(rowid, x) VALUES (1, 'word')"]


@pytest.fixture(scope="module")
def regexp(tmp_path_factory):
    source, library = Path(ROOT, "build/sqlite/misc/regexp.c"), tmp_path_factory.mktemp("extension") / "regexp.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
    return str(library)


def load(node, data):
    return node.post("/db/load", data, headers={"Content-Type": "application/octet-stream"})


@pytest.mark.quick
@pytest.mark.parametrize("with_extension", [False, True])
def test_virtual_tables_that_read_each_other_do_not_stop_the_node(node, request, with_extension):
    node.start(*["-extensions-path", request.getfixturevalue("regexp")] if with_extension else [])
    node.execute("CREATE TABLE t(x)")
    before = node.get("/db/backup").body
    node.execute(*CIRCULAR)
    dump = node.get("/db/backup?fmt=sql&tables=a,b").body
    assert all("error" in result for result in node.execute("INSERT INTO t SELECT x FROM a", "INSERT INTO t SELECT x FROM b", errors=True))
    assert all("error" in result for result in node.post("/db/query", ["SELECT x FROM a", "SELECT x FROM b"]).results)
    assert load(node, before).status == 200
    assert load(node, dump).status == 200
    node.execute("INSERT INTO t VALUES (1)")
    assert node.kill().start().query("SELECT x FROM t") == [[1]]
    assert "cannot close" not in Path(node.stop().log_path).read_text()


def test_short_regular_expressions_with_large_counts_work(node, regexp):
    node.start("-extensions-path", regexp).execute("CREATE TABLE u(name CHECK (name REGEXP '^.{1,255}$'))", "INSERT INTO u VALUES ('a')")
    assert node.one("SELECT name REGEXP '^[A-Za-z0-9_]{1,64}$' FROM u") == 1


def test_the_largest_regular_expressions_fail_within_the_stack_and_memory(node, regexp):
    reads = [["SELECT 'a' REGEXP ?", pattern] for pattern in ("(" * 50000, "((a{999}){999}){999}")]
    results = node.start("-extensions-path", regexp).post("/db/query", reads).results
    assert [result["error"] for result in results] == ["unmatched '('", "REGEXP pattern too big"]


def test_a_pattern_may_have_50000_bytes(node):
    text, deepest = "a" * 25000, "%a" * 25000
    node.start().execute("CREATE TABLE t(x)", ["INSERT INTO t VALUES (? LIKE ?)", text, deepest])
    assert node.query("SELECT x, ? LIKE ? FROM t", text, deepest) == [[1, 1]]
    assert "pattern too complex" in node.post("/db/query", [["SELECT 'a' LIKE ?", deepest + "%"]]).text


@pytest.mark.quick
@pytest.mark.parametrize("tables, columns", [(102, 1), (110, 1900)])
def test_a_delete_cascades_through_a_long_chain_of_tables(node, tables, columns):
    """One wide table lowers the depth to which triggers may recurse, but not that of a chain."""
    node.start("-fk").execute("CREATE TABLE t0(id INTEGER PRIMARY KEY)", "INSERT INTO t0 VALUES (1)", *[
        f"CREATE TABLE t{i}(id INTEGER PRIMARY KEY REFERENCES t{i - 1} ON DELETE CASCADE, {', '.join(f'c{k}' for k in range(columns if i == 1 else 1))});"
        f"INSERT INTO t{i}(id) VALUES (1)" for i in range(1, tables + 1)])
    node.execute("DELETE FROM t0 WHERE id = 2", "DELETE FROM t0")
    assert node.one(f"SELECT count(*) FROM t{tables}") == 0


def test_a_statement_that_sqlite_calls_corrupt_fails_alone(node):
    rejected = "CREATE TABLE IF NOT EXISTS if(a)"
    node.start().execute("CREATE TABLE t(x)")
    response = node.post("/db/execute", ["INSERT INTO t VALUES (1)", rejected, "INSERT INTO t VALUES (2)"]).json
    assert "error" not in response and ["error" in result for result in response["results"]] == [False, True, False]
    assert "malformed database schema" in node.execute(rejected, errors=True)[0]["error"]
    node.post("/db/execute?transaction", ["INSERT INTO t VALUES (3)", rejected])
    assert node.query("SELECT x FROM t") == [[1], [2]]


def test_rtreecheck_is_a_node_local_read(node):
    node.start().execute("CREATE VIRTUAL TABLE box USING rtree(id, a, b)", "CREATE TABLE t(x)")
    connection = Connection(node)
    assert connection.run("BEGIN", "INSERT INTO box VALUES (1, 2, 3)", "SELECT rtreecheck('box'), rtreecheck('main', 'box')") == [["ok", "ok"]]
    assert "cannot be used in a write" in connection.error("INSERT INTO t SELECT rtreecheck('box')")
    connection.run("COMMIT")
    assert node.kill().start().one("SELECT count(*) FROM box") == 1

    connection = Connection(node)
    connection.run("BEGIN CONCURRENT", "INSERT INTO t VALUES (1)", "SELECT rtreecheck('box')")
    node.execute("DELETE FROM box")
    assert "conflict" in connection.error("COMMIT")


@pytest.mark.quick
@pytest.mark.parametrize("keys", [False, True])
def test_a_copy_from_the_change_stream_follows_a_legacy_rename(node, keys):
    copy, schema = Copy(), "SELECT name, sql FROM sqlite_schema ORDER BY name"
    with Stream(node.start(), WHOLE) as stream:
        node.execute(f"PRAGMA foreign_keys={keys}", "CREATE TABLE item(a)", "CREATE VIEW items AS SELECT a FROM item", "CREATE TABLE child(a REFERENCES item)",
                     "PRAGMA legacy_alter_table=ON", "ALTER TABLE item RENAME TO old", "CREATE TABLE item(a, b)",
                     "PRAGMA legacy_alter_table=OFF", "ALTER TABLE old RENAME TO older")
        group = stream.next().data
    assert [event for event in group["events"] if event.keys() != {"op", "sql"}] == [
        {"op": "DDL", "sql": "ALTER TABLE item RENAME TO old", "legacy_alter_table": True, **({"foreign_keys": True} if keys else {})}]
    copy.apply(group)
    assert [list(row) for row in copy.db.execute(schema)] == node.query(schema)


def test_a_refused_optimize_does_not_empty_pragma_tables(node):
    node.start().execute("CREATE TABLE t(a)")
    with contextlib.closing(node.connect()) as connection:
        for sql in ["SELECT name FROM pragma_table_info('t')", "PRAGMA optimize"] * 20:
            result, = node.post("/db/query", [sql], connection=connection).results
            assert "error" in result if "optimize" in sql else result.get("values") == [["a"]]


def test_explain_needs_no_parameters(node):
    node.start().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
    for path in "/db/query", "/db/request", "/db/request?db_timeout=1m", "/db/request?connection=":
        for sql in "SELECT * FROM t WHERE id = ?", "UPDATE t SET v = :v WHERE id = :id":
            plan, program = node.post(path, ["EXPLAIN QUERY PLAN " + sql, "EXPLAIN " + sql]).results
            assert "USING INTEGER PRIMARY KEY" in str(plan) and "Variable" in str(program), (path, plan)
