"""Loads and adoptions of data from another SQLite version [sqlite#sql-of-newer-versions]."""
import sqlite3
from contextlib import closing

import pytest
from rqlite_files import V10, command, write_file, write_log

NEWER = {
    "due (end of month)": "CREATE TABLE IF NOT EXISTS main.due(d, e AS (date(d, '+1 day', 'End of Month')))",
    "i (end of day)": "CREATE INDEX i ON due(unixepoch(d, iif(d > 0, 'end of day', '+0 days')))",
    '"last week" (weekday -N)': """CREATE VIEW "last week" AS SELECT strftime('%j', max(d, 1), 'weekday -' || 1) FROM due""",
    "g (%J)": "CREATE TRIGGER g AFTER INSERT ON due BEGIN SELECT 1; SELECT PRINTF /* c */ ('it''s %d%% %!.5J', 1, NEW.d); END",
    "v (%j)": "CREATE VIEW v AS SELECT format('%j', 1)",
    "quoted (end of day)": """CREATE VIEW quoted AS SELECT "date"('now', replace('end of day', 'x', ''))""",
    "added (end of year)": "CREATE TABLE added(a); ALTER TABLE added ADD b CHECK(b < datetime(a, 'end of year'))",
}
VALID = """CREATE TABLE fine(a DEFAULT 'end of month' CHECK(a LIKE '%j%')); INSERT INTO fine VALUES('format(''%j'')');
CREATE VIEW too AS SELECT strftime('%j %J', a), format('%%j %sj', '%j'), format(strftime('%j', a)), date(a, 'weekday 1'), 'end of day',
    date(a, iif(a IN ('end of day', 'end of year') OR a IS 'end of month', replace(a, 'end of month', ''), '+0 days')),
    date(a, CASE WHEN a = 'end of month' THEN '+1 month' END) /* date(a, 'end of month') */ FROM fine"""


def load(node, form, *statements):
    body = ";\n".join(statements)
    if form == "file":
        with closing(sqlite3.connect(":memory:")) as db:
            db.executescript(body)
            body = db.serialize()
    answer = node.post("/db/load", body)
    assert answer.status == 200 and '"error"' not in answer.text, answer
    return answer.json.get("warning")


@pytest.mark.quick
@pytest.mark.parametrize("form", ["file", "text"])
def test_a_load_names_the_objects_that_need_a_newer_sqlite(node, form):
    assert load(node.start(), form, VALID) is None
    advice, objects = load(node, form, *NEWER.values()).split(": ")
    assert "needs SQLite 3.54" in advice and objects == ", ".join(NEWER)
    many = load(node, form, *(f"CREATE VIEW v{i}{'x' * i * 9} AS SELECT format('%j', 1)" for i in range(40)))
    assert "v0 (%j)" in many and many.endswith("(%j) and others")


def test_an_adoption_names_the_objects_that_need_a_newer_sqlite(node):
    sql = NEWER["due (end of month)"]
    write_log(node, V10, command(sql))
    write_file(node, sql)
    warning, = node.start().get("/status").json["adoption"]["warnings"]
    assert warning.endswith(": due (end of month)") and warning in node.log()


def test_an_adoption_replays_the_log_without_corrections(node):
    insert = "INSERT INTO t VALUES(5 IS TRUE), (5 IS TRUE)"
    write_log(node, V10, command("CREATE TABLE t(a)", insert))
    write_file(node, "CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (0)")
    status = node.start().get("/status").json["adoption"]
    assert (status["verdict"], status["warnings"]) == ("equal", [])
    node.execute(insert)
    assert node.query("SELECT a FROM t") == [[1], [0], [1], [1]]
