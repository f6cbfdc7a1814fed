"""The additions of SQLite 3.54 [sql#additions-of-sqlite-354], and adoptions of data from another SQLite version."""
import itertools

import pytest
from rqlite_files import V10, command, write_file, write_log
from test_generated_queries import control

DATES = ["'2027-02-10 03:04:05.678'", "'2028-02-29'", "'2027-02-31'", "'2027-12-31 23:59:59.9999'", "'2027-02-28 23:00-05:00'", "'2027-01-03'",
         "'2027-01-31T10:00Z'", "'12:00'", "'1900-02-01'", "'1582-10-10'", "'0000-02-01'", "'-0001-12-15'", "'9999-12-31'", "0", "7", "-1",
         "2460000.25", "5373484.4", "1700000000", "1700000000, 'unixepoch'", "1700000000.5, 'auto'", "'never'", "NULL"]
ADDITIONS = ["end of day", "end of month", "END of Year", *(f"weekday -{n}" for n in range(1, 8)), "weekday -1.0", "weekday  -2 ", "weekday -1.5",
             "weekday -3x", "end of week", "end of day ", "end of ", "end of monthly"]
NEIGHBOURS = ["+1 month", "-1 year", "+1 day", "+0.001 seconds", "floor", "ceiling", "start of month", "weekday 3", "subsec", "utc", "localtime",
              "+0000-01-01", "end of day", "end of month", "weekday -2"]
FORMATS = ["%" + "".join(parts) for parts in itertools.product(["", "-", "!", "0", "#", "-!"], ["", "9", "*"], ["", ".0", ".2", ".*"], ["j", "J", "lJ"])]
VALUES = ["NULL", "''", "'x\"y'", "'é\\/' || char(1, 8, 9, 10, 12, 13, 31, 127)", "'ééé'", "'a' || char(0) || 'b'", "1.5", "-7", "x'c3a978'",
          "json('[1]')", "printf('%.300c', '\"')"]


def grid():
    for date, addition in itertools.product(DATES, ADDITIONS):
        arguments = f"{date}, '{addition}'"
        yield f"datetime({arguments}, 'subsec'), date({arguments}), time({arguments}), julianday({arguments}), strftime('%s %f %j %w', {arguments})"
        for other in NEIGHBOURS if addition in ADDITIONS[:4] else ():
            orders = [f"'{addition}', '{other}'", f"'{other}', '{addition}'", f"'+1 month', '{addition}', '{other}'",
                      f"'{other}', '{addition}', 'floor'", f"'{addition}', '{other}', 'floor'"]
            if "02-31" in date:  # a listed difference: 3.55 forgets an overflow at more modifiers
                orders[3:] = [f"'{addition}', 'floor'"] * 2
            yield ", ".join(f"datetime({date}, {order}, 'subsec')" for order in orders)
    for conversion, value in itertools.product(FORMATS, VALUES):
        arguments = "-7, " * conversion.replace(".*", "").count("*") + "3, " * conversion.count(".*") + value
        yield (f"hex(format('{conversion}', {arguments})), hex(printf('a{conversion}|%s', {arguments}, 'b')), format('{conversion}'),"
               f" typeof(format('{conversion}', {arguments})), format('%{conversion}')")


@pytest.mark.exhaustive
def test_a_grid_of_dates_and_formats_equals_the_newer_sqlite(node, monkeypatch):
    monkeypatch.setenv("TZ", "UTC")
    queries = [f"SELECT {columns}" for columns in grid()]
    with control("apsw==3.55.0.0") as (_, newer):
        expected = [rows[0] for rows in newer([], queries)]
    node.start().execute("CREATE TABLE t(a, b, c, d, e)", *(f"INSERT INTO t {sql}" for sql in queries))
    read = [result["values"][0] for result in node.post("/db/query", queries).results]
    assert read == node.query("SELECT * FROM t")
    assert [(sql, ours, right) for sql, ours, right in zip(queries, read, expected, strict=True) if ours != right][:3] == []


def test_sql_that_the_newer_sqlite_changes_keeps_its_result(node):
    assert node.start().query("SELECT date('2027-01-06', 'weekday -0'), date('2026-01-01 24:00'), format('a%yb'), strftime('%j', '2027-02-01')") == [
        ["2027-01-10", "2026-01-01", "a", "032"]]


def test_a_load_computes_the_additions_without_a_warning(node):
    response = node.start().post("/db/load", "CREATE TABLE due(d, e AS (date(d, 'end of month')) STORED); INSERT INTO due VALUES('2027-02-10')")
    assert "warning" not in response.json and node.one("SELECT e FROM due") == "2027-02-28"


@pytest.mark.quick
def test_an_adoption_replays_the_additions(node):
    write_log(node, V10, command("CREATE TABLE t(a)"), command("INSERT INTO t VALUES(date('2027-02-10', 'end of month'))"))
    write_file(node, "CREATE TABLE t(a)", "INSERT INTO t VALUES('2027-02-28')")
    status = node.start().get("/status").json["adoption"]
    assert (status["verdict"], status["warnings"]) == ("equal", [])
    assert node.query("SELECT a FROM t") == [["2027-02-28"]]
