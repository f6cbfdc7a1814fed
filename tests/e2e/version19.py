"""Writes for the release fixtures (releases.py) whose replay depends on state machine version 19."""
import subprocess
import tempfile

from conftest import PATIENCE
from json_connection import Connection

TABLES = ["facts", "joined", "depths"]
SCHEMA = [
    "CREATE TABLE IF NOT EXISTS facts(id INTEGER PRIMARY KEY, v)",
    "CREATE TABLE IF NOT EXISTS joined(id INTEGER PRIMARY KEY)",
    "CREATE TABLE IF NOT EXISTS depths(v)",
    "CREATE TRIGGER IF NOT EXISTS deeper AFTER INSERT ON depths WHEN NEW.v > 1 BEGIN INSERT INTO depths VALUES(NEW.v - 1); END",
]
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
APPLICATION = """
import contextlib, sqlite3
db = sqlite3.connect("app.db", isolation_level=None)
db.execute("INSERT INTO facts(v) VALUES(x'6162' LIKE 'a%')")
db.execute("INSERT INTO facts(v) VALUES(?40000)", range(40000))
db.create_function("rank", 1, lambda value: -value)
db.execute("INSERT INTO facts(v) VALUES(rank(7))")
db.executescript("INSERT INTO facts(v) VALUES(json_array(last_insert_rowid(), changes(), total_changes()))")
db.execute("PRAGMA recursive_triggers=1")
db.setlimit(sqlite3.SQLITE_LIMIT_TRIGGER_DEPTH, 3)
db.setlimit(sqlite3.SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 3)
for sql in "INSERT INTO depths VALUES(2)", "INSERT INTO depths VALUES(9)", "INSERT INTO facts(v) VALUES('abcd' LIKE 'abcd')":
    with contextlib.suppress(sqlite3.OperationalError):
        db.execute(sql)
"""


def write_in_transactions(node):
    db = Connection(node)
    db.run("CREATE TEMP TABLE s AS " + NUMBERS % 2000 + "SELECT format('%060d', i) v FROM n")
    db.run("INSERT INTO facts(v) SELECT v FROM s WHERE rowid = 1500")
    for sql in "BEGIN", "INSERT INTO joined VALUES(NULL)", "INSERT INTO facts(v) SELECT count(*) FROM facts JOIN joined USING (id)", "COMMIT":
        db.run(sql)


def write(node, launcher):
    node.execute(*SCHEMA)
    write_in_transactions(node)
    # Version 18 derives a step budget from db_timeout, which this write exceeds.
    node.execute(NUMBERS % 100_000 + "INSERT INTO facts(v) SELECT sum(i) FROM n", params="?db_timeout=20ms", errors=True)
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([launcher, "--nodes", f"127.0.0.1:{node.http}", "--db", "app.db", "--", "/usr/bin/python3", "-c", APPLICATION],
                       cwd=directory, timeout=PATIENCE, check=True)
