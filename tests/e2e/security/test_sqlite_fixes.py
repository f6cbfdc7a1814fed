"""Defects of the pinned SQLite [sqlite#security-fixes].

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


@pytest.fixture(scope="module")
def memcheck(tmp_path_factory):
    """Runs statements on one connection, and returns the lines of their rows and errors."""
    not_in_quick("valgrind")
    if not shutil.which("valgrind"):
        pytest.skip("needs valgrind")
    program = tmp_path_factory.mktemp("sqlite") / "lines"
    subprocess.check_call(["cc", "-pthread", "-o", program, f"{ROOT}/tests/clients/sqlite_lines.c", f"-I{SQLITE}",
                           SQLITE / "libsqlite3.a", "-Wl,--strip-debug", "-lm", "-ldl"])

    def run(*statements):
        done = subprocess.run(["valgrind", "-q", "--error-exitcode=99", "--leak-check=full", program, ":memory:"],
                              input="\n".join(statements), capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert done.returncode == 0, done.stderr[:3000]
        return [line for line in done.stdout.splitlines() if not line.startswith("end 0 ")]
    return run


@pytest.mark.exhaustive
def test_an_fts5_prefix_query_merges_negative_and_positive_rowids_within_its_buffer(memcheck):
    counts = [51, 55, 115, 119]  # the two lists just fit into 64 or 128 bytes
    script = ("CREATE VIRTUAL TABLE f USING fts5(a, detail=none); %s INSERT INTO f(rowid, a) SELECT i, 'aa' FROM n;"
              "INSERT INTO f(rowid, a) VALUES(-9223372036854775807, 'ab'); SELECT count(*), max(rowid) FROM f('a*')\nDROP TABLE f")
    assert memcheck(*(script % (NUMBERS % n) for n in counts)) == [f"{n + 1},{n}" for n in counts]


@pytest.mark.exhaustive
@pytest.mark.parametrize("function, expected", [
    ("snippet(f)", "'<b>a</b> <b>b</b> <b>c</b> <b>x</b>'"),
    ("replace(hex(matchinfo(f, 's')), '0', '')", "'2'"),
], ids=["snippet", "matchinfo"])
def test_fts3_keeps_position_lists_while_a_near_group_restarts(memcheck, function, expected):
    assert memcheck("CREATE VIRTUAL TABLE f USING fts4(a); INSERT INTO f VALUES('d'), ('a b c x')",
                    f"""SELECT {function} FROM f WHERE f MATCH '(q AND ("a b" NEAR c NEAR d)) OR x'""") == [expected]


@pytest.mark.exhaustive
def test_an_rtree_node_that_gets_no_number_is_not_used_after_it_is_freed(memcheck):
    """The trigger leaves last_insert_rowid() at 0 when the 52nd row splits the root."""
    assert memcheck("CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
                    "CREATE TRIGGER g BEFORE INSERT ON r_node WHEN NEW.nodeno < 0 BEGIN SELECT RAISE(IGNORE); END",
                    NUMBERS % 51 + "INSERT INTO r SELECT 51 - i, i, i FROM n", "INSERT INTO r VALUES(100, 1, 2)",
                    "SELECT count(*) FROM r") == ["end 267 1 database disk image is malformed"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("corrupt", [
    "block || unhex(replace(hex(zeroblob(200)), '00', '87FFFFFF7F'))",
    "unhex(replace(hex(block), '106262626262626262', 'FFFFFFFFFFFFFFFFFF'))",
], ids=["term_offsets", "term_length"])
def test_fts5_secure_delete_stays_within_a_corrupt_page(memcheck, corrupt):
    assert memcheck("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('a'), ('bbbbbbbbbbbbbbbb')",
                    "INSERT INTO f(f, rank) VALUES('secure-delete', 1)", f"UPDATE f_data SET block = {corrupt} WHERE id > 10",
                    "DELETE FROM f WHERE rowid = 1")[0].startswith("end 267 ")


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
        assert any(text in error for text in ("too large", "too many terms", "too complex")), name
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
