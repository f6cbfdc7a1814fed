"""libSQL's vector SQL."""
import math
import random
import sqlite3
import struct
import subprocess

import pytest
from activity import CANCELLED, background, cancel, wait_listed
from conftest import run, wait_until
from json_connection import Connection
from releases import backup_config
from test_watch import watch  # noqa: F401 (fixture)

SCHEMA = "CREATE TABLE doc(id INTEGER PRIMARY KEY, kind, e F32_BLOB(2))", "CREATE INDEX doc_e ON doc(libsql_vector_idx(e))"
ROWS = "INSERT INTO doc VALUES(1, 'a', vector32('[0,1]')), (2, 'b', vector('[9,9]')), (3, 'a', '[1,0]'), (4, 'a', NULL)"
NEAREST = "SELECT id FROM vector_top_k('doc_e', '[1,0.1]', 9)"
ORDER = [[3], [2], [1]]
SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
EXTENSION = """
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void twice(sqlite3_context *c, int n, sqlite3_value **v) { sqlite3_result_int(c, 2 * sqlite3_value_int(v[0])); }
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    SQLITE_EXTENSION_INIT2(api);
    return sqlite3_create_function(db, "vector", -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, twice, 0, 0);
}
"""


@pytest.fixture
def docs(node):
    node.start().execute(*SCHEMA, ROWS)
    return node


def error(node, statement, params=""):
    return node.post("/db/request" + params, [statement]).results[0]["error"]


def ids(node, index, vector, k=9):
    return [row[0] for row in node.query("SELECT id FROM vector_top_k(?, ?, ?)", index, vector, k)]


def literal(vector):
    return "x'" + struct.pack(f"<{len(vector)}f", *vector).hex() + "'"


def test_values_are_those_of_libsql(node):
    node.start()
    for expression, value in {
        "hex(vector32('[1,-2.5]'))": "0000803F000020C0",
        "hex(vector(x'0000803f01'))": "0000803F",
        "quote(vector('[ ]'))": "X''",
        "vector_extract(x'')": "[]",
        "vector_extract(' [ 1 , +2.5e3, .5, 5., -0 ,1e-50] ')": "[1,2500,0.5,5,0,0]",
        "vector_extract('[0.123456789,1234567,1e-5,100000,1e39]')": "[0.123457,1.23457e+06,1e-05,100000,Inf]",
        "vector_extract(x'0000c07f000080ff')": "[NaN,-Inf]",
        "vector_distance_cos('[1,2,3]', '[3,1,7]')": 0.09534429758787155,
        "vector_distance_l2('[1,2,3]', vector('[3,1,7]'))": 4.582575798034668,
        "vector_distance_cos('[0.1,0.7]', '[0.1,0.7]')": 0,
        "vector_distance_cos('[0,0]', '[1,1]')": None,
        "vector_distance_cos('[0.1,0.2,0.7]', '[0.3,0.6,2.1]')": 0,
        "vector_distance_cos('[1e30,0]', '[-1,0]')": 2,
        "vector_distance_l2('[1e30,0]', '[0,0]')": 1.0000000150474662e30,
        "vector_distance_l2('[3e38]', '[-3e38]')": None,
        "vector_distance_l2(x'0000807f', '[0]')": None,
        "vector_distance_cos(x'0000807f', '[1]')": None,
        "vector_distance_l2('[]', '[]')": 0,
        "length(vector(zeroblob(4 * 65536)))": 4 * 65536,
    }.items():
        assert node.one("SELECT " + expression) == value, expression


def test_bad_values_and_definitions_are_named(docs):
    docs.execute("CREATE TABLE odd(b BLOB, d F64_BLOB(2), z F32_BLOB(0), e float32 ( 2 ))", "CREATE INDEX plain ON odd(abs(b))",
                 "CREATE TABLE pair(a, b, e F32_BLOB(2), PRIMARY KEY(a, b)) WITHOUT ROWID")
    for statement, message in {
        **{f"SELECT vector('{text}')": "form [1,2]" for text in ["", "[", "]", "1", "[1", "[1]x"]},
        **{f"SELECT vector('{text}')": "invalid number" for text in ["[1,]", "[,1]", "[1 2]", "[nan]", "[0x10]", "[1]]", "[[1]]", "[1e]", "[1e39]", "[0,-1e999]"]},
        "SELECT vector('[1' || char(0) || ',2]')": "invalid number",
        "SELECT vector_distance_cos(e, '[1,0]') FROM doc": "got NULL",
        "SELECT vector(1)": "got a number",
        "SELECT vector(1, 2)": "wrong number of arguments",
        "SELECT vector(x'0000')": "4 bytes for each dimension",
        "SELECT vector(zeroblob(4 * 65537))": "more than 65536",
        "SELECT vector(x'000000000000F03F02')": "FLOAT64 is not supported",
        "SELECT vector8('[1]')": "vector8() is not supported",
        "SELECT vector_distance_l2('[1]', '[1,2]')": "different: 1 != 2",
        "INSERT INTO doc(e) VALUES('[1,1]'), (vector('[1,2,3]'))": "different: 3 != 2",
        "UPDATE doc SET e = vector('[]')": "different: 0 != 2",
        "INSERT INTO doc(e) VALUES(5)": "got a number",
        "CREATE INDEX i ON odd(libsql_vector_idx(b))": "'BLOB' is not supported",
        "CREATE INDEX i ON odd(libsql_vector_idx(d))": "'F64_BLOB(2)' is not supported",
        "CREATE INDEX i ON odd(libsql_vector_idx(z))": "'F32_BLOB(0)' is not supported",
        "CREATE INDEX i ON odd(libsql_vector_idx(vector(e)))": "must be a column",
        "CREATE INDEX i ON odd(b, libsql_vector_idx(e))": "the only key",
        "CREATE INDEX i ON odd(libsql_vector_idx(e, 'metric=dot'))": "argument 2 is not an option",
        "CREATE INDEX i ON odd(libsql_vector_idx(e, 2))": "argument 2 is not an option",
        "CREATE INDEX i ON nowhere(libsql_vector_idx(e))": "no such table",
        "CREATE INDEX i ON pair(libsql_vector_idx(e))": "pair is WITHOUT ROWID",
        "SELECT * FROM vector_top_k('plain', '[1,0]', 1)": "no such vector index: plain",
        "SELECT * FROM vector_top_k(NULL, '[1,0]', 1)": "no such vector index",
        "SELECT * FROM vector_top_k('doc_e', '[1]', 1)": "different: 1 != 2",
        "SELECT * FROM vector_top_k('doc_e', '[1,0]', -1)": "non-negative integer",
        "SELECT * FROM vector_top_k('doc_e', '[1,0]', 1.5)": "non-negative integer",
        "SELECT * FROM vector_top_k('doc_e', '[1,0]')": "expected an index name",
    }.items():
        assert message in error(docs, statement), statement
    assert docs.query(NEAREST) == ORDER
    docs.execute("INSERT INTO odd(e) VALUES('[1]')")
    assert "different: 1 != 2" in error(docs, "CREATE INDEX i ON odd(libsql_vector_idx(e))")


def test_distances_have_fixed_bits(node):
    """Stored distances must never change, on any processor. Another order of additions, or fused multiply-add, changes these."""
    node.start()
    digest = 0
    for n in *range(1, 100), 384, 1537:
        a, b = (literal([((i + n) * factor % 2003 - 1001) / 997 for i in range(n)]) for factor in (7919, 104729))
        for distance in node.query(f"SELECT vector_distance_cos({a}, {b}), vector_distance_l2({a}, {b})")[0]:
            digest = (digest * 1000003 + int.from_bytes(struct.pack(">f", distance), "big")) % 2**64
    assert digest == 0xb2d9f0a7ef9e5494


@pytest.mark.parametrize("dimensions", [19, 1100], ids=["in-page", "overflow"])
def test_a_search_equals_a_sort_of_all_rows(node, dimensions):
    draw = random.Random(1)
    vectors = [[draw.uniform(-1, 1) for _ in range(dimensions)] for _ in range(40)]
    rows = dict(zip(draw.sample(range(-500, 500), 80), vectors * 2, strict=False))
    node.start().execute(f"CREATE TABLE t(id INTEGER PRIMARY KEY, pad, e F32_BLOB({dimensions}))",
                         "CREATE INDEX cos ON t(libsql_vector_idx(e, 'metric=cosine', 'max_neighbors=8'))",
                         "CREATE INDEX l2 ON t(libsql_vector_idx(e, 'metric=L2', 'compress_neighbors=float8'))",
                         *(f"INSERT INTO t VALUES({i}, zeroblob({draw.choice([0, 200, 5000])}), {literal(v)})" for i, v in rows.items()))
    query = vectors[0]
    exact = {"l2": lambda v: math.dist(v, query),
             "cos": lambda v: 1 - sum(x * y for x, y in zip(v, query, strict=True)) / math.hypot(*v) / math.hypot(*query)}
    for metric, distance in exact.items():
        for k in 0, 1, 7, 33, 80.0, 2**62:
            assert ids(node, metric, str(query), k) == sorted(rows, key=lambda i: (distance(rows[i]), i))[:int(k)]
        for i, found in node.query(f"SELECT id, vector_distance_{metric}(e, ?) FROM t", str(query)):
            assert found == pytest.approx(distance(rows[i]), rel=1e-6, abs=1e-6)


def test_a_search_follows_the_parsed_index(docs):
    docs.execute("""CREATE INDEX "o'dd" ON doc( /* libsql_vector_idx(id, 'metric=l2') */ LIBSQL_VECTOR_IDX ("e")) WHERE kind = 'a'""",
                 "INSERT INTO doc VALUES(5, 'a', '[0,0]')",
                 "ALTER TABLE doc RENAME e TO [a, b)]", "ALTER TABLE doc RENAME TO renamed",
                 "ALTER TABLE renamed ADD g F32_BLOB(1) AS (vector(json_array(-id)))",
                 "ALTER TABLE renamed ADD late F32_BLOB(1) DEFAULT x'0000803f'", "INSERT INTO renamed(id, late) VALUES(6, vector('[0]'))",
                 "CREATE INDEX by_g ON renamed(libsql_vector_idx(g, 'metric=l2'))",
                 "CREATE INDEX by_late ON renamed(libsql_vector_idx(late, 'metric=l2'))",
                 "CREATE TABLE keyed(e F32_BLOB(1), name TEXT PRIMARY KEY) WITHOUT ROWID",
                 "CREATE INDEX by_key ON keyed(libsql_vector_idx(e, 'metric=l2'))",
                 "INSERT INTO keyed VALUES(vector('[1]'), 'y'), (vector('[1]'), 'x'), (vector('[0]'), 'z')", "VACUUM")
    assert docs.query(NEAREST) == ORDER
    assert ids(docs, "O'DD", "[1,0.1]") == [3, 1]
    assert ids(docs, "by_g", "[-3.9]", 2) == [4, 3]
    assert ids(docs, "by_late", "[0]", 3) == [6, 1, 2]
    assert ids(docs, "by_key", "[0]") == ["z", "x", "y"]
    assert "different: 1 != 2" in error(docs, "UPDATE renamed SET [a, b)] = '[1]'")
    assert docs.one("PRAGMA integrity_check") == "ok"


def test_a_search_works_in_joins_views_triggers_and_temp_tables(docs):
    docs.execute("CREATE VIEW near AS " + NEAREST, "CREATE TABLE asked(e, id)",
                 "CREATE TRIGGER answer AFTER INSERT ON asked BEGIN UPDATE asked SET id = (SELECT id FROM vector_top_k('doc_e', new.e, 1)); END",
                 "INSERT INTO asked(e) VALUES('[0,5]')", "CREATE INDEX doc_kind ON doc(kind)")
    assert docs.query("SELECT * FROM near") == ORDER and docs.one("SELECT id FROM asked") == 1
    assert docs.query("SELECT d.id FROM doc d JOIN vector_top_k('doc_e', '[1,0.1]', 9) v ON v.rowid = d.rowid AND kind = 'a'") == [[3], [1]]
    assert docs.query("SELECT d.id, v.id FROM doc d, vector_top_k('doc_e', d.e, 1) v WHERE d.id < 4") == [[1, 1], [2, 2], [3, 3]]
    assert docs.query("SELECT v.id FROM doc d LEFT JOIN vector_top_k('doc_e', '[1,0]', 2) v USING(id) ORDER BY d.id") == [[None], [2], [3], [None]]
    assert Connection(docs).run("CREATE TEMP TABLE own(e F32_BLOB(1))", "CREATE INDEX own_e ON own(libsql_vector_idx(e))",
                                "INSERT INTO own VALUES('[-1]'), ('[1]')", "SELECT id FROM vector_top_k('own_e', '[1]', 1)") == [[2]]


def test_a_transaction_conflicts_if_its_search_result_changes(docs):
    for other, conflicts in ("[0,2]", False), ("[1,0.1]", True):
        tx = Connection(docs)
        assert tx.run("BEGIN", "SELECT id FROM vector_top_k('doc_e', '[1,0.1]', 1)") == [[3]]
        docs.execute(["INSERT INTO doc(e) VALUES(vector(?))", other])
        assert ("conflict" in str(tx.send("CREATE TABLE IF NOT EXISTS seen(a)", "INSERT INTO seen VALUES(1)", "COMMIT"))) == conflicts
    assert tx.run("BEGIN", "INSERT INTO doc VALUES(9, '', '[-1,0]')", "SELECT id FROM vector_top_k('doc_e', '[-1,0]', 1)") == [[9]]
    tx.run("COMMIT")


@pytest.mark.exhaustive
@pytest.mark.parametrize("work", ["count(*) FROM n, vector_top_k('big_e', json_array(i), 1)",
                                  "max(length(vector_extract(zeroblob(4 * 65536 - i % 2 * 4)))) FROM n"], ids=["search", "function"])
def test_a_timeout_or_a_cancel_ends_reads_and_writes(node, work):
    node.start().execute("CREATE TABLE big(e F32_BLOB(1))", "CREATE INDEX big_e ON big(libsql_vector_idx(e))",
                         SERIES % 20000 + "INSERT INTO big SELECT x'0000803f' FROM n")
    endless = SERIES % -1 + "SELECT " + work
    assert "query timeout" in error(node, endless, "?db_timeout=20ms")
    assert "execute timeout" in error(node, "CREATE TABLE never AS " + endless, "?db_timeout=20ms")
    for statement in endless, "CREATE TABLE never AS " + endless:
        response = background(error, node, statement)
        assert (cancel(node, wait_listed(node)), response()) == (202, CANCELLED)
    assert ids(node, "big_e", "[1]", 1) == [1]


@pytest.mark.parametrize("form, route", [("", "/db/load"), ("?vacuum", "/boot"), ("?fmt=sql", "/db/load")])
def test_a_backup_restores_a_working_index(docs, make_node, form, route):
    docs.execute("ALTER TABLE doc ADD norm AS (iif(e NOT NULL, vector_distance_l2(e, '[0,0]')))", "CREATE INDEX doc_norm ON doc(norm)",
                 "CREATE VIEW near AS " + NEAREST)
    target = make_node("2").start("-on-disk")
    answer = target.post(route, docs.get("/db/backup" + form).body, headers={"Content-Type": "application/octet-stream"})
    assert answer.status == 200 and "error" not in answer.text, answer
    target.execute("REINDEX", "ANALYZE")
    assert target.kill().start().query(NEAREST) == ORDER and target.one("PRAGMA integrity_check") == "ok"
    assert "different: 1 != 2" in error(target, "INSERT INTO doc(e) VALUES('[1]')")


def test_a_live_query_follows_the_searched_table(docs, watch):  # noqa: F811
    watcher = watch(docs, NEAREST)
    assert watcher.next() == ORDER
    docs.execute("DELETE FROM doc WHERE id = 2")
    assert watcher.next() == [[3], [1]]


@pytest.mark.exhaustive
def test_a_point_in_time_restore_replays_vector_sql(node, make_node, directory):
    config, restored = backup_config(directory), make_node("2")
    node.start("-auto-backup", config).execute(*SCHEMA)
    wait_until(lambda: run("restore", "-from", config, "-list")[0] == 0, "the first upload")
    index = node.post("/db/execute?raft_index", [ROWS, "CREATE TABLE found AS " + NEAREST]).json["raft_index"]
    node.execute("DROP TABLE doc")
    wait_until(lambda: run("restore", "-from", config, "-until", str(index), restored.data)[0] == 0, "a restore")
    assert restored.start().query(NEAREST) == restored.query("SELECT * FROM found") == ORDER


@pytest.mark.exhaustive
def test_an_extension_keeps_its_function_and_changing_extensions_keeps_the_index(docs, tmp_path):
    library = str(tmp_path / "own.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", library, "-"], input=EXTENSION, text=True, check=True)
    assert docs.post("/snapshot").status == 200
    docs.stop().start("-extensions-path", library).execute("CREATE INDEX own ON doc(vector(id))", "INSERT INTO doc(id) VALUES(21)")
    assert docs.post("/db/load", docs.get("/db/backup").body, headers={"Content-Type": "application/octet-stream"}).status == 200
    assert docs.query("SELECT id FROM doc INDEXED BY own WHERE vector(id) = 42") == [[21]]
    assert docs.query(NEAREST) == ORDER and docs.one("PRAGMA integrity_check") == "ok"


@pytest.mark.exhaustive
def test_a_search_of_more_than_the_cache_sees_each_write(node, mode):
    node.start(*mode).execute("CREATE TABLE big(id INTEGER PRIMARY KEY, e F32_BLOB(1), pad)", "CREATE INDEX l2 ON big(libsql_vector_idx(e, 'metric=l2'))",
                              SERIES % 5000 + "INSERT INTO big SELECT i, vector(json_array(i)), zeroblob(3000) FROM n")
    for moved in 4990, 3000, 10:
        assert node.post("/snapshot").status == 200
        assert ids(node, "l2", "[0]", 9999) == [row[0] for row in node.query("SELECT id FROM big ORDER BY vector_distance_l2(e, '[0]'), id")]
        node.execute(["UPDATE big SET e = vector('[0]') WHERE id = ?", moved])
        assert node.query("SELECT big.id FROM big, vector_top_k('l2', e, 1) v WHERE big.id = ? AND v.id = big.id", moved) == [[moved]]


def test_a_file_with_an_index_on_another_type_is_refused_with_a_remedy(node, tmp_path):
    file = sqlite3.connect(tmp_path / "half.db")
    file.create_function("libsql_vector_idx", 1, lambda _: None, deterministic=True)
    file.executescript("CREATE TABLE t(e F16_BLOB(2)); INSERT INTO t VALUES(x'003c003c05'); CREATE INDEX half ON t(libsql_vector_idx(e)) WHERE 0;"
                       "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = replace(sql, ' WHERE 0', '')")  # libSQL leaves it empty
    file.close()
    text = node.start().post("/db/load", (tmp_path / "half.db").read_bytes()).text
    assert "drop that index, and convert its column with vector32()" in text and "REINDEX" not in text, text
