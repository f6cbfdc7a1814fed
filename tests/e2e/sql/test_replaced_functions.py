"""Each SQL function that the server replaces is compared with unmodified SQLite, on a grid of values."""
import itertools
import math
import re

import pytest
import unmodified_sqlite
from conftest import build_for_tests
from json_connection import Connection

ANY_TYPE = ["NULL", "0", "1", "-1.5", "''", "'a'", "x''", "x'61'"]
STRINGS = ANY_TYPE + ["' a1é€ '", "'é'", "'€a 𝄞'", "'a'||char(0)||'b'", "x'00'", "x'ff'", "x'018080ff'", "x'61a0'", "x'a0'", "x'ff8001'", "x'c3'", "x'c3a9a9'",
                      "x'c3c3a9'", "x'610062'", "x'000089504e47'", "x'89504e47'", "CAST(x'a961' AS TEXT)", "zeroblob(3)"]
NUMBERS = ANY_TYPE + ["2", "10", "0.5", "-1", "-0.0", "1e-310", "1e308", "9e999", "-9e999", "9223372036854775807", "' 8 '", "'4x'", "x'34'"]
HEX = ANY_TYPE + ["'61-62'", "'-'", "'61é62'", "'é-'", "x'3631'", "x'36003100'", "x'00360031'", "x'2d'", "x'2d0000'"]
JSON = ANY_TYPE + ["'{\"a\":1,\"é\":{\"b\":2}}'", "'{a:null}'", "'[1]'", "'{'", "jsonb('{\"b\":[]}')", "json('{}')", "CAST('{}' AS BLOB)"]
MATH = "acos acosh asin asinh atan atanh cos cosh exp ln log log10 log2 sin sinh tan tanh".split()
GRIDS = {
    **{f"{name}({{}}, {{}})": STRINGS for name in ("instr", "trim", "ltrim", "rtrim")},
    **{f"{name}({{}})": STRINGS for name in ("trim", "ltrim", "rtrim")},
    "replace({}, {}, {})": ["NULL", "1", "''", "'a'", "'aaé1'", "x'00'", "x'a9'", "x'610061'"],
    "unhex({}, {})": HEX,
    "json_array(json_patch({}, {}))": JSON,
    "jsonb_patch({}, {})": JSON,
    "length(randomblob({}))": ANY_TYPE + ["'7x'", "2.9"],
    "typeof(random() | {})": ANY_TYPE,
    **{f"{name}({{}})": NUMBERS for name in MATH},
    **{f"{name}({{}}, {{}})": NUMBERS for name in ("atan2", "mod", "pow", "power")},
    "log({}, {})": NUMBERS[:-2],  # [sql] says why the last two differ
}
COUNTERS = "changes", "total_changes", "last_insert_rowid"


@pytest.fixture
def control():
    unmodified_sqlite.load(build_for_tests("unmodified-sqlite.so"))
    db = unmodified_sqlite.Control()
    yield db
    db.close()


def queries(call, values):
    """Each argument is a column, or one of the constants. A constant serves all rows, which shows if a call changes it."""
    for arguments in itertools.product(*[[f"{alias}.v", *values] for alias in "abc"[:call.count("{}")]]):
        aliases = [argument[0] for argument in arguments if argument.endswith(".v")]
        source = " FROM " + " CROSS JOIN ".join(f"grid AS {alias}" for alias in aliases) if aliases else ""
        if values is JSON and aliases:  # an error in one row would hide the others
            source += " WHERE " + " AND ".join(f"json_valid({alias}.v, 10) IS NOT 0" for alias in aliases)
        yield f"SELECT typeof(r), iif(typeof(r) = 'real', r, hex(r)) FROM (SELECT {call.format(*arguments)} AS r{source})"


def is_same(want, got):
    """The server rounds math functions correctly, which the C library does not promise."""
    return list(want) == got or (want[0] == got[0] == "real" and abs(want[1] - got[1]) <= 2 * math.ulp(got[1]) < math.inf)


@pytest.mark.soak
@pytest.mark.quick("UTF-16le", "UTF-8")
@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16le", "UTF-16be"])
def test_results_are_those_of_unmodified_sqlite(node, control, encoding):
    control.run(f"PRAGMA encoding='{encoding}'")
    control.run("CREATE TABLE grid(v)")
    assert node.start().post("/db/load", control.image(), headers={"Content-Type": "application/octet-stream"}).status == 200
    assert node.one("PRAGMA encoding") == encoding
    wrong = []
    for call, values in GRIDS.items():
        fill = ["DELETE FROM grid", "INSERT INTO grid VALUES " + ", ".join(f"({value})" for value in values)]
        assert not any("error" in control.run(sql) for sql in fill)
        reads = list(queries(call, values))
        in_write = node.post("/db/request?exact", fill + reads).results[len(fill):]
        for sql, *results in zip(reads, in_write, node.post("/db/query?exact", reads).results, strict=True):
            want = control.run(sql)
            assert values is JSON or "error" not in want, want
            for got in results:
                rows = got.get("values", [])
                same_rows = "error" in want or (len(want["rows"]) == len(rows) and all(map(is_same, want["rows"], rows)))
                if want.get("error") != got.get("error") or not same_rows:
                    wrong.append((sql, want.get("error") or want["rows"], got.get("error") or rows))
        assert len(in_write) == len(reads)
    assert not wrong, (len(wrong), wrong[:3])


def test_trim_removes_the_first_match_of_a_set_that_is_not_utf8(node, control):
    blobs = [bytes(blob) for n in range(5) for blob in itertools.product(b"\xc3\xa9a", repeat=n)]
    blobs += map(bytes.fromhex, ["c3a9c3c3a9", "c3a9a9c3a9c3a9a9", "c3a9c3a9a9", "a900c3", "c3a061a9c3a9a0"])
    sql = ("WITH t(v) AS (VALUES " + ", ".join(f"(x'{blob.hex()}')" for blob in blobs) +
           ") SELECT hex(ltrim(a.v, b.v)), hex(rtrim(a.v, b.v)), hex(trim(a.v, b.v)) FROM t AS a CROSS JOIN t AS b")
    assert node.start().query(sql) == [list(row) for row in control.rows(sql)]


def test_trim_accepts_large_arguments_that_are_not_utf8(node):
    sql = f"SELECT trim(printf('%.300000cb', 'a'), x'{'a0' * 4000}61')"
    node.start().execute("CREATE TABLE t AS " + sql)
    assert node.one(sql) == node.one("SELECT * FROM t") == "b"


def test_instr_does_not_copy_a_blob_to_search_it_for_text(node):
    """The memory limit admits the blob only once."""
    assert node.start("-db-max-read-memory", "32000000").one("SELECT instr(randomblob(20000000), 'a') > 0") == 1


def test_counters_are_those_of_unmodified_sqlite(node, control):
    connection, counters = Connection(node.start()), "SELECT " + ", ".join(f"{name}()" for name in COUNTERS)
    for sql in "CREATE TABLE t(a, b, c)", "INSERT INTO t(a) VALUES (1), (2)", f"INSERT INTO t {counters} FROM t", "DELETE FROM t WHERE a = 1":
        control.run(sql)
        connection.run(sql)
        assert connection.run(f"{counters}, * FROM t") == [list(row) for row in control.rows(f"{counters}, * FROM t")]


def test_every_replaced_function_is_compared(node, control):
    builtin = {name for name, in control.rows("SELECT name FROM pragma_function_list WHERE builtin")}
    replaced = builtin & {name for name, in node.start().query("SELECT name FROM pragma_function_list WHERE NOT builtin")}
    assert "instr" in replaced
    assert replaced <= {*re.findall(r"\w+", " ".join(GRIDS)), *COUNTERS}
