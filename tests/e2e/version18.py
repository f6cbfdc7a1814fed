"""Writes for the release fixtures (releases.py) whose replay depends on state machine version 18."""
import subprocess
import tempfile

from activity import CANCELLED, ENDLESS, background, cancel, wait_listed
from conftest import PATIENCE
from json_connection import Connection

TABLES = ["notes", "words3", "words5", "boxes"]
SCHEMA = [
    "CREATE TABLE IF NOT EXISTS notes(id INTEGER PRIMARY KEY, v CHECK (v <> 'bad'))",
    "CREATE VIRTUAL TABLE IF NOT EXISTS words3 USING fts4(a)",
    "CREATE VIRTUAL TABLE IF NOT EXISTS words5 USING fts5(a, detail=none)",
    "CREATE VIRTUAL TABLE IF NOT EXISTS boxes USING rtree(id, low, high)",
]
COUNTERS = "INSERT INTO notes(v) VALUES(json_array(last_insert_rowid(), changes(), total_changes()))"
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
APPLICATION = """
import itertools, sqlite3
db = sqlite3.connect("app.db")
db.create_function("twice", 1, lambda value: value * 2, deterministic=True)
db.create_function("serial", 0, itertools.count(100).__next__)
with db:
    db.execute("INSERT INTO notes(v) SELECT twice(id) FROM notes LIMIT 3")
    db.execute("INSERT INTO notes(v) VALUES(serial())")
"""


def write_on_connections(node):
    db, other = Connection(node), Connection(node)
    db.run("INSERT INTO notes(v) VALUES('a'), ('b') RETURNING id")
    other.run(COUNTERS)
    db.run(COUNTERS)
    db.retry()
    assert "CHECK" in db.error("INSERT OR FAIL INTO notes(v) VALUES('kept'), ('bad')")
    db.run("CREATE TEMP TABLE copy AS SELECT v, random() AS luck FROM notes LIMIT 2",
           "CREATE TEMP TRIGGER noted AFTER INSERT ON notes BEGIN INSERT INTO copy VALUES(NEW.id, changes()); END")
    db.run("INSERT INTO notes(v) SELECT luck FROM copy")
    for sql in "BEGIN", COUNTERS, "SAVEPOINT s", "DELETE FROM copy", "ROLLBACK TO s", "INSERT INTO notes(v) SELECT v FROM copy", "COMMIT":
        db.run(sql)
    db.run("PRAGMA case_sensitive_like=1", "INSERT INTO notes(v) VALUES('a' LIKE 'A')")
    node.execute("INSERT INTO notes(v) VALUES(1), (2), (3)")
    node.execute(COUNTERS)


def write_with_verdicts(node):
    """One long write finishes, one is cancelled and one times out."""
    node.execute(NUMBERS % 400_000 + "INSERT INTO notes(v) SELECT sum(i) FROM n")
    response = background(node.post, "/db/execute", ["INSERT INTO notes(v) " + ENDLESS])
    assert cancel(node, wait_listed(node)) == 202
    assert response().results == [{"error": CANCELLED}]
    assert "timeout" in node.execute("INSERT INTO notes(v) " + ENDLESS, params="?db_timeout=10ms", errors=True)[0]["error"]


def write_through_virtual_tables(node):
    node.execute("INSERT INTO words3 VALUES('one two three'), ('two four one')",
                 "INSERT INTO notes(v) SELECT snippet(words3) FROM words3 WHERE words3 MATCH 'three OR (one NEAR/1 two)'",
                 "INSERT INTO words5 VALUES('aa'), ('ab'), ('aa ac')",
                 "INSERT INTO notes(v) SELECT group_concat(rowid) FROM words5('a*')",
                 NUMBERS % 60 + "INSERT INTO boxes SELECT NULL, i, i + 1 FROM n", "DELETE FROM boxes WHERE low < 10")


def write_with_functions(node, launcher):
    """The log entry carries a call table."""
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([launcher, "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", "--", "/usr/bin/python3", "-c", APPLICATION],
                       cwd=directory, timeout=PATIENCE, check=True)


def write(node):
    node.execute(*SCHEMA)
    write_on_connections(node)
    write_with_verdicts(node)
    write_through_virtual_tables(node)
