"""Defects of the pinned SQLite [sqlite-patches#security-fixes].

SQLite is never compiled with sanitizers, so the memory errors run under Valgrind, in a small program with the server's SQLite.
"""
import shutil
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from conftest import PATIENCE, ROOT
from test_transactions import begin
from tiers import not_in_quick

SQLITE = Path(ROOT, "build/sqlite")
NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "


def under_valgrind(source, directory):
    """Builds the program. Returns a function that runs it, and returns the lines of its output."""
    not_in_quick("valgrind")
    if not shutil.which("valgrind"):
        pytest.skip("needs valgrind")
    program = directory / "program"
    subprocess.check_call(["cc", "-pthread", "-o", program, f"{ROOT}/{source}", f"-I{SQLITE}",
                           SQLITE / "libsqlite3.a", "-Wl,--strip-debug", "-lm", "-ldl"])

    def run(*arguments, lines=()):
        done = subprocess.run(["valgrind", "-q", "--error-exitcode=99", "--leak-check=full", program, *arguments],
                              input="\n".join(lines), capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert done.returncode == 0, done.stderr[:3000]
        return done.stdout.splitlines()
    return run


@pytest.fixture(scope="module")
def memcheck(tmp_path_factory):
    """Runs statements on one connection, and returns the lines of their rows and errors."""
    run = under_valgrind("tests/clients/sqlite_lines.c", tmp_path_factory.mktemp("sqlite"))
    return lambda *statements: [line for line in run(":memory:", lines=statements) if not line.startswith("end 0 ")]


@pytest.fixture(scope="module")
def failing_malloc(tmp_path_factory):
    return under_valgrind("tests/e2e/security/failing_malloc.c", tmp_path_factory.mktemp("sqlite"))


@pytest.mark.soak
def test_an_fts5_prefix_query_merges_negative_and_positive_rowids_within_its_buffer(memcheck):
    counts = [51, 55, 115, 119]  # the two lists just fit into 64 or 128 bytes
    script = ("CREATE VIRTUAL TABLE f USING fts5(a, detail=none); %s INSERT INTO f(rowid, a) SELECT i, 'aa' FROM n;"
              "INSERT INTO f(rowid, a) VALUES(-9223372036854775807, 'ab'); SELECT count(*), max(rowid) FROM f('a*')\nDROP TABLE f")
    assert memcheck(*(script % (NUMBERS % n) for n in counts)) == [f"{n + 1},{n}" for n in counts]


@pytest.mark.soak
@pytest.mark.parametrize("function, expected", [
    ("snippet(f)", "'<b>a</b> <b>b</b> <b>c</b> <b>x</b>'"),
    ("replace(hex(matchinfo(f, 's')), '0', '')", "'2'"),
], ids=["snippet", "matchinfo"])
def test_fts3_keeps_position_lists_while_a_near_group_restarts(memcheck, function, expected):
    assert memcheck("CREATE VIRTUAL TABLE f USING fts4(a); INSERT INTO f VALUES('d'), ('a b c x')",
                    f"""SELECT {function} FROM f WHERE f MATCH '(q AND ("a b" NEAR c NEAR d)) OR x'""") == [expected]


@pytest.mark.soak
def test_an_rtree_node_that_gets_no_number_is_not_used_after_it_is_freed(memcheck):
    """The trigger leaves last_insert_rowid() at 0 when the 52nd row splits the root."""
    assert memcheck("CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
                    "CREATE TRIGGER g BEFORE INSERT ON r_node WHEN NEW.nodeno < 0 BEGIN SELECT RAISE(IGNORE); END",
                    NUMBERS % 51 + "INSERT INTO r SELECT 51 - i, i, i FROM n", "INSERT INTO r VALUES(100, 1, 2)",
                    "SELECT count(*) FROM r") == ["end 267 1 database disk image is malformed", "51"]


@pytest.mark.soak
@pytest.mark.parametrize("corrupt", [
    "block || unhex(replace(hex(zeroblob(200)), '00', '87FFFFFF7F'))",
    "unhex(replace(hex(block), '106262626262626262', 'FFFFFFFFFFFFFFFFFF'))",
], ids=["term_offsets", "term_length"])
def test_fts5_secure_delete_stays_within_a_corrupt_page(memcheck, corrupt):
    assert memcheck("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('a'), ('bbbbbbbbbbbbbbbb')",
                    "INSERT INTO f(f, rank) VALUES('secure-delete', 1)", f"UPDATE f_data SET block = {corrupt} WHERE id > 10",
                    "DELETE FROM f WHERE rowid = 1")[0].startswith("end 267 ")


FTS5 = "CREATE VIRTUAL TABLE f USING fts5(a, b); INSERT INTO f VALUES('x y', 'z');"
CORRUPT = "end 267 1 database disk image is malformed"
CORRUPT_FTS5 = 'end 267 1 fts5: corruption in table "f"'
KEY = "k" * 200
LONG_PATH = f"""json_each('{{"{KEY}": {{"{KEY * 9}": 1}}}}', '$.{KEY}')"""
# Cursor IDs count from 1.
INVALID = {
    "exhausted_cursor": ([
        FTS5, "CREATE VIRTUAL TABLE ids USING fts5(id); INSERT INTO ids VALUES(1)",
        "SELECT * FROM (SELECT a FROM f('x') ORDER BY rank LIMIT 5) UNION ALL SELECT highlight(id, 0, '[', ']') FROM ids",
    ], ["'x y'", "end 1 1 no such cursor: 1"]),
    "busy_cursor": ([
        "CREATE VIRTUAL TABLE ids USING fts5(id); INSERT INTO ids VALUES(1); PRAGMA trusted_schema=ON",
        "CREATE VIEW v AS SELECT 1 AS k, highlight(id, 0, '[', ']') AS a FROM ids",
        "CREATE VIRTUAL TABLE f USING fts5(a, content=v, content_rowid=k); INSERT INTO f(rowid, a) VALUES(1, 'x')",
        "SELECT a FROM f('x')",
    ], ["end 1 1 no such cursor: 1"]),
    "foreign_cursor": ([
        FTS5, "CREATE VIRTUAL TABLE g USING fts4(id); INSERT INTO g VALUES('1 id'); CREATE VIEW v AS SELECT id AS v FROM g",
        "CREATE VIRTUAL TABLE words USING fts5vocab(v, row)", "SELECT term FROM f CROSS JOIN words",
    ], ["end 1 1 no such fts5 table: main.v"]),
    "truncated_position": ([
        f"CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('{'x ' * 64}y')",
        "UPDATE f_data SET block = unhex(replace(hex(block), '03010179', 'FF010179')) WHERE id > 10",
        "SELECT count(*) FROM f('NEAR(x y, 100000)')",
    ], ["1"]),
    "truncated_page": ([
        f"CREATE VIRTUAL TABLE f USING fts5(a, b); INSERT INTO f(f, rank) VALUES('pgsz', 32); INSERT INTO f(a) VALUES('{'x ' * 1010}')",
        "UPDATE f_data SET block = unhex(substr(hex(block), 1, 62) || 'FF') WHERE id > 10 AND hex(block) LIKE '00000020%03'",
        "SELECT count(*) FROM f('a: x')",
    ], [CORRUPT_FTS5]),
    "descending_columns": ([
        f"CREATE VIRTUAL TABLE f USING fts5({', '.join(f'c{i}' for i in range(110))}, detail=column)",
        f"INSERT INTO f VALUES({', '.join(['7'] * 110)})",
        f"UPDATE f_data SET block = unhex(replace(hex(block), '{'03' * 108}', '{'060000' * 36}')) WHERE id > 10",
        "SELECT count(*) FROM f('{c0 c4}: 7')",
    ], [CORRUPT_FTS5]),
    "combined_expressions": ([FTS5, f"SELECT * FROM f WHERE f MATCH 'x{' NOT q' * 256}' AND f MATCH 'y'"], ["end 1 1 SQL logic error"]),
    "moved_path": ([f"SELECT root, length(fullkey) FROM {LONG_PATH}"], [f"'$.{KEY}',2003"]),
    "truncated_node": ([
        "CREATE VIRTUAL TABLE f USING fts4(a)", *[NUMBERS % 4000 + "INSERT INTO f SELECT group_concat(i) FROM n"] * 2,
        "CREATE TRIGGER g AFTER INSERT ON f_segments BEGIN UPDATE f_segdir SET root = x'0180' WHERE level = 0; END",
        "INSERT INTO f(f) VALUES('merge=1,2')",
    ], [CORRUPT]),
}


@pytest.mark.soak
@pytest.mark.exhaustive("moved_path")
@pytest.mark.parametrize("name", INVALID)
def test_invalid_ids_and_lists_cause_no_memory_error(memcheck, name):
    statements, expected = INVALID[name]
    assert memcheck(*statements) == expected


@pytest.mark.soak
@pytest.mark.parametrize("setup, query, expected", [
    (FTS5 + f"UPDATE f SET b = '{'x y ' * 99}'", "SELECT highlight(f, 0, '[', ']') FROM f('x y') ORDER BY rank", "[x] [y]"),
    ("", f"SELECT length(fullkey) || root FROM {LONG_PATH}", f"2003$.{KEY}"),
    ("CREATE VIRTUAL TABLE f USING fts4(a); INSERT INTO f VALUES('rare x y');" + NUMBERS % 900 + f"INSERT INTO f SELECT '{'x y ' * 30}' FROM n",
     """SELECT a FROM f WHERE f MATCH '"rare x y"'""", "rare x y"),
    ("", "SELECT eighth_byte(zeroblob(8))", "0"),
], ids=["rank", "json_each", "deferred_tokens", "zeroblob"])
def test_a_failed_allocation_gives_an_error_or_the_right_row(failing_malloc, setup, query, expected):
    assert set(failing_malloc(setup, query)) == {expected}


def test_no_route_creates_an_fts5_table_with_three_byte_column_numbers(node):
    table = f"CREATE VIRTUAL TABLE f USING fts5({', '.join(f'c{i}' for i in range(16385))})"
    script = f"PRAGMA writable_schema=ON; INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql) VALUES('table','f','f',0,'{table}');"
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript(script)
        image = db.serialize()
    node.start()
    assert all("error" in result for result in node.execute(table, script, errors=True))
    for body in script, image:
        assert "too many columns" in node.post("/db/load", body).text
    assert node.query("SELECT name FROM sqlite_schema") == []


DEPTH = 100_000
CTES = 7_000  # over twice what the stack guard allows; SQLite parses them in quadratic time
DEEP = {
    "collate": "SELECT 1" + " COLLATE binary" * DEPTH,
    "between": "SELECT " + "1 BETWEEN 0 AND (" * 200 + "1" + ("+1" * 900 + ")") * 200,
    "compound": "SELECT 1" + " UNION SELECT 1" * DEPTH + " UNION VALUES(1)",
    "ctes": "WITH c0 AS (SELECT 1)" + "".join(f", c{i + 1} AS (SELECT * FROM c{i})" for i in range(CTES)) + f" SELECT * FROM c{CTES}",
}


@pytest.mark.exhaustive
def test_deeply_nested_queries_fail_without_exhausting_the_stack(node):
    node.start()
    for name, sql in DEEP.items():
        error = node.post("/db/query", [sql]).results[0]["error"]
        assert any(text in error for text in ("too large", "too many terms", "too complex", "too deep")), name
    assert node.one("SELECT 1") == 1


@pytest.mark.parametrize("join", ["LEFT JOIN b USING(k)", "NATURAL FULL JOIN b"])
def test_a_table_that_the_authorizer_misses_still_causes_a_conflict(node, join):
    node.start().execute("CREATE TABLE a AS SELECT 1 AS k", "CREATE TABLE b(k)", "CREATE TABLE total(n)")
    tx = begin(node, f"SELECT count(*) FROM a {join}")
    node.execute("INSERT INTO b VALUES(1), (1)")
    tx.run("INSERT INTO total VALUES(1)")
    assert "conflict" in tx.send("COMMIT").text
    assert node.query("SELECT * FROM total") == []


def test_a_wal_file_is_never_loaded(node, tmp_path):
    with closing(sqlite3.connect(tmp_path / "db")) as db:
        db.executescript("PRAGMA page_size=512; PRAGMA journal_mode=WAL; CREATE TABLE t(a)")
        wal = (tmp_path / "db-wal").read_bytes()
    node.start()
    for route in "/db/load", "/boot":
        assert node.post(route, wal).status == 400
    assert node.query("SELECT * FROM sqlite_schema") == []


def test_an_rtree_whose_declaration_hides_columns_stores_the_others(running):
    """R*Tree declares the first token of each argument, so the comment reaches up to the last one's line break."""
    running.execute(f"CREATE VIRTUAL TABLE box USING rtree(id, lo, hi, +--\nfirst, {'+hidden, ' * 80}+[\nnote)--])",
                    "INSERT INTO box VALUES(1, 2, 3, 'kept')", "UPDATE box SET hi = 4")
    assert running.query("SELECT * FROM box") == [[1, 2, 4, "kept"]]


def test_two_fts5_tables_that_are_each_others_content_give_an_error(running):
    running.execute(
        "CREATE TABLE gate AS SELECT 0 AS open", "CREATE TABLE doc(id INTEGER PRIMARY KEY, body)",
        "INSERT INTO doc(body) VALUES('red fox'), ('red hen'), ('red ant')",
        "CREATE VIEW tags AS SELECT 1 AS id, iif(open, (SELECT count(rank) FROM texts), 'tag') AS body FROM gate",
        "CREATE VIEW docs AS SELECT id, iif((SELECT open FROM gate) AND id = 1, (SELECT body FROM labels('tag')), body) AS body FROM doc",
        "CREATE VIRTUAL TABLE labels USING fts5(body, content=tags, content_rowid=id)",
        "CREATE VIRTUAL TABLE texts USING fts5(body, content=docs, content_rowid=id, columnsize=0)",
        "INSERT INTO labels(rowid, body) VALUES(1, 'tag')", "INSERT INTO texts(rowid, body) SELECT * FROM doc", "UPDATE gate SET open = 1")
    searches = [f"SELECT rowid FROM texts('red') ORDER BY {order}" for order in ("+rank", "rank")]
    for results in running.post("/db/query", searches).results, running.post("/db/request", ["DELETE FROM gate WHERE 0", *searches]).results[1:]:
        assert [result["error"] for result in results] == ["recursively defined fts5 content table", "SQL logic error"]


SECURE = ["PRAGMA foreign_keys=ON", "CREATE VIRTUAL TABLE f USING fts5(a, tokendata=1)",
          "INSERT INTO f(f, rank) VALUES('pgsz', 32), ('secure-delete', 1)",
          "INSERT INTO f VALUES('red january february march april may june july'), ('red hen'), ('red ant')"]
FLUSHES = {
    "index": ([
        "CREATE TABLE watch(segment, term, FOREIGN KEY(segment, term) REFERENCES f_idx)",
        "BEGIN; INSERT INTO f VALUES('later'); SAVEPOINT s; SAVEPOINT t; COMMIT",
        "BEGIN; DELETE FROM f WHERE rowid = 1; INSERT INTO f(rowid, a) VALUES(0, 'earlier'); COMMIT"], [[0], [2], [3], [4]]),
    "settings": ([
        "CREATE TABLE watch(setting REFERENCES f_config)", "CREATE TABLE seen(id INTEGER PRIMARY KEY)", "INSERT INTO seen VALUES(1), (2), (3)",
        "CREATE TRIGGER g BEFORE DELETE ON seen BEGIN DELETE FROM f WHERE rowid = old.id; END", "PRAGMA recursive_triggers=ON",
        "REPLACE INTO seen SELECT rowid FROM f('red')"], []),
}


@pytest.mark.quick
@pytest.mark.parametrize("name", FLUSHES)
def test_a_foreign_key_to_a_shadow_table_does_not_restart_a_flush(running, name):
    writes, rows = FLUSHES[name]
    running.execute(*SECURE, *writes, "INSERT INTO f(f) VALUES('integrity-check')")
    assert running.query("SELECT rowid FROM f") == rows


def test_a_trigger_cannot_use_an_fts5_table_during_its_flush(running):
    running.execute(*SECURE, "CREATE TABLE watch(block REFERENCES f_data ON DELETE CASCADE)", "INSERT INTO watch VALUES(10)",
                    "CREATE TRIGGER g AFTER DELETE ON watch BEGIN INSERT INTO f VALUES('inner'); END")
    assert "error" in running.execute("INSERT INTO f VALUES('outer')", errors=True)[0]
    assert running.query("SELECT count(*) FROM f") == [[3]]
