"""The replay of rqlite's log gives rqlite's rows, or is refused where they depend on the release.

The differences were found with the SQLite builds of v7.0, v8.0 and v10.0."""
import contextlib
import os
import sqlite3
import subprocess
from pathlib import Path

import pytest
from conftest import ROOT
from rqlite_files import V7, V8, V10, command, field, write_log
from test_adoption import PEER, TABLE, assert_refused
from test_extensions import make_misc_zip


def stored(expression):
    return f"INSERT INTO t SELECT {expression}"


DOUBTFUL = [
    (V8, "UPDATE t SET v = 'floor'; UPDATE t SET v = date('2020-01-31', '+1 month', v)", "in date()"),
    (V10, stored("auth_enabled()"), "auth_enabled()"),
    (V10, "REINDEX EXPRESSIONS", "REINDEX"),
    (V10, "CREATE TEMP TRIGGER x BEFORE INSERT ON t BEGIN DELETE FROM main.t; END", "TEMP trigger"),
    (V8, "CREATE TABLE u(d CHECK(d IS date(d))); INSERT INTO u VALUES('2023-02-31')", "in date()"),
    (V8, "CREATE TABLE u(d CHECK(d < date('now'))); INSERT INTO u VALUES('2000-01-01')", "in date()"),
    (V8, "CREATE TABLE u(a, b DEFAULT (strftime('%V'))); INSERT INTO u(a) VALUES(1)", "in strftime()"),
    (V8, "CREATE TABLE u(a TEXT, b INT AS (a)) STRICT; INSERT INTO u VALUES('x')", "generated column"),
    (V8, "CREATE TRIGGER x BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'a' || new.v); END", "RAISE()"),
    (V8, "CREATE VIRTUAL TABLE g USING geopoly(a)", "Geopoly"),
    (V8, "CREATE VIRTUAL TABLE f USING fts5(a, locale=1)", "FTS5 option"),
    (V8, "CREATE VIRTUAL TABLE f USING fts5(a, tokenize='trigram remove_diacritics 1')", "FTS5 option"),
    (V8, stored("geopoly_area('')"), "geopoly_area()"),
    (V8, stored("iif(1, 2)"), "iif()"),
    (V8, stored("json_valid('1', 1)"), "with flags"),
    (V8, stored(f"max{tuple(range(128))}"), "127 arguments"),
    (V8, stored("concat_ws(',', '', 'a')"), "in concat_ws()"),
    (V8, stored("quote(0.1 + 0.2)"), "in quote()"),
    (V8, stored("printf('%#q', char(1))"), "in printf()"),
    (V8, stored("'[1,2]' ->> -1"), "in ->>()"),
    (V8, stored("json_array(x'00')"), "in json_array()"),
    (V8, stored("json('\"a\n\"')"), "in json()"),
    (V8, stored(r"""json_extract('{"\u00e4":1}', '$.ä')"""), "in json_extract()"),
    (V7, "CREATE VIRTUAL TABLE f USING fts5(a)", "FTS5"),
    (V7, "ALTER TABLE t ADD w DEFAULT 0 CHECK(w > 0)", "a failed check"),
    (V7, "DELETE FROM t WHERE (v, 1) IN ((4, 1))", "row values"),
    (V7, stored("count(*) FROM t HAVING 1"), "HAVING"),
    (V7, stored("name FROM pragma_table_list"), "pragma_table_list"),
    (V7, stored("datetime(1700000000, 'auto')"), "in datetime()"),
    (V7, stored("strftime('%F', 0)"), "in strftime()"),
    (V7, stored("json('{a:1}')"), "in json()"),
    (V8, "CREATE TABLE w AS SELECT NULL UNION SELECT CAST(1 AS INT)", "types in a compound"),
    (V8, stored("json_group_object(NULL, 1)"), "in json_group_object()"),
    (V7, "UPDATE t SET v = '[1,]'; " + stored("value FROM t, json_each(v)"), "in json_each()"),
    (V7, stored("atom FROM json_tree('{a:1}', '$.a')"), "in json_tree()"),
    (V7, "CREATE TABLE u(a INT); CREATE TABLE w AS SELECT a FROM u UNION SELECT '1'", "compound CREATE TABLE AS"),
    (V7, "CREATE TABLE u(a TEXT); CREATE TABLE w AS WITH c AS (SELECT a FROM u UNION SELECT (1)) SELECT * FROM c", "mixed types"),
    (V7, stored("json_valid(NULL)"), "in json_valid()"),
    (V7, stored("(json_valid(NULL) OR v IS NULL) FROM t"), "argument in json_valid()"),
    (V7, stored("round(2.675, 2)"), "in round()"),
    (V7, stored("printf('%s %.2f', 'a', 2.675)"), "in printf()")]


@pytest.mark.parametrize("store, sql, reason", DOUBTFUL, ids=[case[2] for case in DOUBTFUL])
def test_sql_that_depends_on_the_release_is_refused(node, store, sql, reason):
    write_log(node, store, TABLE, command(sql))
    assert_refused(node, reason)


VALUES = {
    "date('2020-02-29', '+1 day', 'start of month')": "2020-03-01",
    "strftime('%Y %%V', 0, 'unixepoch')": "1970 %V",
    "length(datetime('now') || date())": 29,
    "json_object('a', json_array(1.5, NULL, 'x'), 'b', json_extract('[[1]]', '$[0]'), 'c', '[]')": '{"a":[1.5,null,"x"],"b":[1],"c":"[]"}',
    "json_set('{\n}', '$.a', '{b:1}')": '{"a":"{b:1}"}',
    "json_group_array(json_patch('{}', '{\"a\":1}'))": '[{"a":1}]',
    "json_valid('{a:1}') + json_array_length('[[1,2]]', '$[0]') + json_array_length('[1]')": 3,
    "json_group_array(b.value) FROM json_each('[[[1],\"[]\"],[2]]') a, json_each(a.value) b": '[[1],"[]",2]',
    "group_concat(fullkey) FROM json_tree('{\"a\":[1]}', '$.a')": "$.a,$.a[0]",
    "json_array(sum(key), total(key), avg(key), json_group_array(key), json_group_object(key, 1)) FROM json_each(NULL)": "[null,0.0,null,[],{}]",
    "json_array(sum(value), avg(value)) FROM json_each('[1,null,\"2\"]')": "[3,1.5]",
    "group_concat(a || s) FROM (SELECT json_group_array(value) OVER w a, sum(key) OVER w s FROM json_each('[\"ä,\",2,3]') "
    "WINDOW w AS (ROWS 1 PRECEDING))": '["ä,"]0,["ä,",2]1,[2,3]3',
    "sum(n) FROM merged": 3,
    "round(2.5) + round(0.125, 2) + round(9.87, 2)": 13,
    "printf('%,d %.2f %s', 1000, 9.95, quote(1.5))": "1,000 9.95 1.5",
    "iif(1 IN ((1), max(2, 3)), 'floor', 0)": "floor",
    "count(*) FROM u WHERE (strict, 1) IN (VALUES(2, 1)) GROUP BY zone HAVING 1": 1}
ORDINARY = [
    "CREATE TABLE t(v)", "CREATE TABLE u(strict UNIQUE, at DEFAULT (datetime('now')), zone CHECK(zone IN ('utc', 'now')))",
    "CREATE INDEX days ON u(date(at))", "INSERT INTO u(strict) VALUES(1)", "UPDATE u SET zone = 'utc', strict = 2",
    "CREATE TRIGGER x BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'can''t, sorry'); END",
    "CREATE TABLE part(n INT, s TEXT)", "CREATE VIEW items AS SELECT value, 'a' FROM json_each('[1]')", "INSERT INTO part SELECT * FROM items",
    "CREATE TABLE merged AS SELECT * FROM part UNION SELECT 2, ';)' ORDER BY 1 -- comment",
    *map(stored, VALUES),
    # All of these fail.
    "DELETE FROM t", "DROP INDEX sqlite_autoindex_u_1", "CREATE TABLE sqlite_x(a)", "ALTER TABLE t ADD w AS (1) STORED",
    "CREATE TABLE w(a REFERENCES u(a, b))", "CREATE INDEX r ON t(random())", "UPDATE t SET v = (SELECT 1, 2)",
    *map(stored, ["json('{')", "json_object(1)", "round()", "1 ORDER BY 2", "key FROM json_each('{')", "json_group_array(x'ffff')",
                  "sum(value) FROM json_each('[9223372036854775807,1]')"])]


@pytest.mark.parametrize("store", [V7, V8, V10])
def test_ordinary_uses_of_the_same_features_are_adopted(node, store):
    write_log(node, store, command(*ORDINARY, stored("json_array(0.1 + 0.2)")))
    real = "[0.30000000000000004]" if store == V10 else "[0.3]"
    assert [v for v, in node.start().query("SELECT v FROM t")] == [*VALUES.values(), real]


REALS = [stored(f"{call} FROM json_each('[1,2,3]')") for call in (
    "sum(value / 10.0)", "total(value / 10.0)", "avg(value / 10.0)", "json_group_array(value / 3.0)", "json_group_object(key, key * 1e15)")]


@pytest.mark.parametrize("store, total", [(V7, 0.1 + 0.2 + 0.3), (V8, 0.6)])
def test_aggregates_of_reals_have_the_digits_of_that_release(node, store, total):
    write_log(node, store, command("CREATE TABLE t(v)", *REALS))
    assert [v for v, in node.start().query("SELECT v FROM t")] == [
        total, total, total / 3, "[0.333333333333333,0.666666666666667,1.0]", '{"0":0.0,"1":1.0e+15,"2":2.0e+15}']


def write_database(node, *statements):
    """Stands in for rqlite's own file."""
    with contextlib.closing(sqlite3.connect(node.in_data("db.sqlite"))) as db:
        db.executescript(";".join(statements))


@pytest.mark.parametrize("sql", ["CREATE TABLE t AS SELECT {} v", "CREATE TABLE t AS SELECT 1 v; UPDATE t SET v = 2 WHERE length({}) = 17"],
                         ids=["table", "condition"])
def test_a_real_that_v10_0_0_converted_to_other_text_is_logged(node, sql):
    write_log(node, V10, command(sql.format("(1 / 3.0) || ''")))
    write_database(node, sql.format("'0.333333333333333'"))
    assert "table t differs" in node.start().log() and "1 changed (v)" in node.log()


def test_v10_0_0_is_named_if_no_file_shows_the_digits(node):
    write_log(node, V10, TABLE)
    assert "exactly v10.0.0" in node.start().log()


CASCADE = ["CREATE TABLE p(id PRIMARY KEY, r, b, n) WITHOUT ROWID", "CREATE TABLE c(p REFERENCES p ON UPDATE CASCADE)",
           "INSERT INTO p VALUES(1, 0.5, x'', NULL)", "INSERT INTO c VALUES(1)", "UPDATE p SET id = 2"]


@pytest.mark.parametrize("theirs", [True, False, None], ids=["on", "off", "in-memory"])
@pytest.mark.parametrize("ours", [True, False], ids=["on", "off"])
def test_foreign_keys_are_warned_of_unless_rqlites_file_confirms_the_replay(node, ours, theirs):
    write_log(node, V7, command(*CASCADE))
    if theirs is not None:
        write_database(node, f"PRAGMA foreign_keys={theirs}", *CASCADE)
    log = node.start(f"-fk={int(ours)}").log()
    assert (f"If rqlite ran {'without' if ours else 'with'} -fk" in log) == (ours != theirs)
    assert ("table c differs" in log) == (theirs is (not ours)) and "table p differs" not in log


def test_a_write_that_fk_rejects_is_warned_of_since_rqlites_file_may_lag(node):
    write_log(node, V8, command(*CASCADE[:2], "INSERT INTO c VALUES(1)"))
    write_database(node, *CASCADE[:2])
    assert "If rqlite ran without -fk" in node.start("-fk").log()


def test_a_schema_without_foreign_keys_gets_no_advice_about_them(node):
    write_log(node, V7, command("CREATE TABLE preferences AS SELECT 'references'"))
    assert "-fk" not in node.start().log()


def test_a_table_from_a_compound_view_is_logged(node):
    write_log(node, V7, command("CREATE VIEW mixed AS SELECT CAST(1 AS INT) UNION SELECT '2'", "CREATE TABLE t AS SELECT * FROM mixed"))
    assert "another affinity: CREATE TABLE t AS" in node.start().log()


def test_a_typed_first_arm_is_adopted_after_v7(node):
    write_log(node, V8, command("CREATE TABLE t AS SELECT CAST(1 AS INT) v UNION SELECT '2'"))
    assert node.start().query("SELECT v FROM t") == [[1], ["2"]]


@pytest.mark.parametrize("store, column", [(V7, "fullkey"), (V8, "id")])
def test_a_json_column_that_depends_on_the_release_is_logged(node, store, column):
    write_log(node, store, TABLE, command(stored("value FROM json_each('[1]')"), stored(f"{column} FROM json_tree('[1]')")))
    assert f"reads json_tree().{column}" in node.start().log()


def test_a_nullable_json_column_is_adopted(node):
    write_log(node, V7, command('CREATE TABLE t("v" text NULL CHECK ((JSON_VALID("v") OR "v" IS NULL)))', *map(stored, ["NULL", "'{'", "'{}'"])))
    assert node.start().query("SELECT v FROM t") == [[None], ["{}"]]


VACUUMED = ["CREATE TABLE t(v)", "CREATE TABLE u(v UNIQUE)", "INSERT INTO t(rowid, v) VALUES(5, 0)", "INSERT INTO u(rowid) VALUES(7)",
            "VACUUM", "UPDATE t SET v = rowid", stored("rowid FROM u")]


def test_vacuum_renumbers_rows_as_plain_sqlite_does(node):
    write_log(node, V10, command(*VACUUMED))
    assert node.start().query("SELECT v FROM t") == [[1], [7]]


def write_transaction(node, *statements):
    """rqlite marks statements with RETURNING as queries."""
    marked = b"".join(field(2, field(1, sql.encode()) + field(3, int("RETURNING" in sql))) for sql in statements)
    write_log(node, V8, command("CREATE TABLE t(v UNIQUE)", stored(1)), command(more=field(1, 1) + marked), command(stored(3)))


DUPLICATE = "INSERT INTO t VALUES(2), (1) RETURNING v"


def test_a_failed_returning_is_adopted_if_its_transaction_changes_nothing(node):
    write_transaction(node, "SELECT 1", DUPLICATE, DUPLICATE)
    assert node.start().query("SELECT v FROM t") == [[1], [3]]


@pytest.mark.parametrize("statements", [[stored(4), DUPLICATE], [DUPLICATE, "CREATE TABLE u(v)"], [DUPLICATE.replace("INTO", "OR FAIL INTO")]],
                         ids=["before", "after", "itself"])
def test_a_failed_returning_beside_a_change_is_refused(node, statements):
    write_transaction(node, *statements)
    assert_refused(node, "RETURNING in a transaction")


@pytest.mark.parametrize("store, advice", [(V7, "-raft-snap=1"), (V10, "change any row, send POST /snapshot")], ids=["v7", "v10"])
def test_a_refusal_says_how_that_release_takes_a_snapshot(node, store, advice):
    write_log(node, store, TABLE, command("DELETE FROM t LIMIT 1"))
    assert_refused(node, advice)


def assert_same_as_peer(node, statements, *flags):
    ours, node.program = node.program, PEER
    node.start(command=[PEER, "-node-id", node.id, "-http-addr", f"{node.host}:{node.http}", "-raft-addr", f"{node.host}:{node.raft}",
                        *flags, node.data])
    node.execute(*statements, errors=True)
    rows = node.query("SELECT typeof(v), v FROM t")
    node.kill().program = ours
    assert rows and node.start(*flags).query("SELECT typeof(v), v FROM t") == rows


@pytest.mark.exhaustive
@pytest.mark.skipif(not PEER, reason="needs rqlite in RQLITE_PEER")
def test_ordinary_statements_leave_the_same_rows_as_in_rqlite(node):
    assert_same_as_peer(node, [*VACUUMED, "DROP TABLE u", *ORDINARY, *REALS, stored("json_array(0.1 + 0.2)"), stored("(0.1 + 0.2) || ''")])


# --- extensions ---

EXTENDED = [
    "CREATE TABLE t(v)", "CREATE VIRTUAL TABLE near USING vec0(e float[2])", "INSERT INTO near(rowid, e) VALUES(1, '[0,0]'), (2, '[3,4]')",
    "INSERT INTO near(rowid, e) VALUES(1, '[1,1]')", "INSERT INTO near(rowid, e) VALUES(3, '[1]')",
    "CREATE TABLE names(n UNIQUE COLLATE NOCASE)", "INSERT OR IGNORE INTO names VALUES('ä'), ('Ä'), ('Ö')", "SELECT define('twice', '?1 * 2')",
    *map(stored, ["rowid FROM near WHERE e MATCH '[3,3]' AND k = 1", "count(*) FROM names", "twice(4)", "sqrt(6.25)", "upper('ä')",
                  "regexp_replace('a1', '\\d', 'b')", "rot13('a')"])]


@pytest.fixture(scope="module")
def image_extensions(tmp_path_factory):
    """The flag for SQLITE_EXTENSIONS=sqlean,sqlite-vec,misc."""
    out = tmp_path_factory.mktemp("extensions")
    make_misc_zip(out)
    subprocess.run(["bash", f"{ROOT}/deploy/docker/get-extensions", out], check=True)
    return f"-extensions-path={out}/sqlean.zip,{out}/sqlite-vec.zip,{out}/misc.zip"


def write_log_with_extensions(node, store, *statements):
    write_log(node, store, command(*statements))
    os.mkdir(node.in_data("extensions"))
    Path(node.in_data("extensions", "sqlean.so")).touch()


@pytest.mark.exhaustive
def test_a_function_that_a_missing_extension_may_have_replaced_is_refused(node):
    write_log_with_extensions(node, V10, "CREATE TABLE t(v)", stored("lower('A')"), stored("upper('ä')"))
    assert_refused(node, "in upper()")


@pytest.mark.soak
@pytest.mark.parametrize("store", [V8, V10])
def test_the_images_extensions_replay_the_log_and_access_no_files(node, store, image_extensions):
    write_log_with_extensions(node, store, *EXTENDED)
    assert [v for v, in node.start(image_extensions).query("SELECT v FROM t")] == [2, 2, 8, 2.5, "Ä", "ab", "n"]
    node.execute("INSERT INTO near(rowid, e) VALUES(twice(2), '[1,1]')")
    assert node.kill().start().query("SELECT rowid FROM near ORDER BY 1") == [[1], [2], [4]]
    assert node.one("PRAGMA integrity_check") == "ok"
    for call in "readfile('')", "fileio_write('', '')", "* FROM fileio_ls('')", "vec_npy_file('')", "eval('SELECT 1')":
        assert "no such" in node.post("/db/query", ["SELECT " + call]).text
    assert "no such module" in node.post("/db/execute", ["CREATE VIRTUAL TABLE f USING vsv(data='1')"]).text


@pytest.mark.soak
@pytest.mark.parametrize("text", ["ä", ""])
def test_the_images_nocase_ignores_the_bytes_after_a_text(node, image_extensions, text):
    node.start(image_extensions).execute("CREATE TABLE t(a COLLATE NOCASE, b)", "CREATE INDEX i ON t(a, b)",
                                         *(["INSERT INTO t VALUES(?, ?)", text, b] for b in (-100, -90, 70)))
    assert node.one(f"SELECT count(*) FROM t WHERE a = '{text.upper()}'") == 3


@pytest.mark.soak
@pytest.mark.skipif(not PEER, reason="needs rqlite in RQLITE_PEER")
def test_extensions_leave_the_same_rows_as_in_rqlite(node, image_extensions):
    if b"extensions-path" not in subprocess.run([str(PEER), "-h"], capture_output=True, check=False).stderr:
        pytest.skip("this rqlite has no extensions")
    assert_same_as_peer(node, EXTENDED, image_extensions)
