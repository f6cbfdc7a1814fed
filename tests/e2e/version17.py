"""Writes for the release fixtures (releases.py) whose replay depends on state machine version 17.

Some store values that plain SQLite would not, such as another client's last_insert_rowid(). A replay must store the same.
"""
import hrana
from test_transactions import Tx, begin

TABLES = ["counters", "parent", "child", "keyed"]
COUNTERS = "INSERT INTO counters VALUES('%s', last_insert_rowid(), changes(), total_changes())"
SCHEMA = [
    "CREATE TABLE IF NOT EXISTS counters(place, last_rowid, changes, total_changes)",
    "CREATE TABLE IF NOT EXISTS parent(id INTEGER PRIMARY KEY AUTOINCREMENT, v CHECK (v <> 'bad'))",
    "CREATE TABLE IF NOT EXISTS child(parent REFERENCES parent ON DELETE CASCADE, v DEFAULT (last_insert_rowid()))",
    "CREATE TABLE IF NOT EXISTS keyed(name)",
    f"CREATE TRIGGER IF NOT EXISTS updated AFTER UPDATE ON parent BEGIN {COUNTERS % 'trigger'}; END",
]
INSERT = "INSERT INTO parent(v) VALUES('a'), ('A')"
CHILD = "INSERT INTO child(parent) SELECT max(id) FROM parent"
DELETE = "DELETE FROM parent WHERE id = (SELECT max(id) FROM parent)"
TEMP = ["CREATE TEMP TABLE copy AS SELECT * FROM parent",
        f"CREATE TEMP TRIGGER inserted AFTER INSERT ON parent BEGIN {COUNTERS % 'TEMP trigger'}; END",
        "INSERT INTO parent(v) SELECT count(*) FROM copy"]


def write_counters(node):
    node.execute(COUNTERS % "first", INSERT, COUNTERS % "same request")
    node.execute(COUNTERS % "next request")
    node.execute(f"{INSERT}; {COUNTERS % 'script'}")
    node.execute(INSERT + " RETURNING id", "REPLACE INTO parent VALUES(1, 'replaced')",
                 "INSERT INTO parent VALUES(1, 0) ON CONFLICT DO UPDATE SET v = changes()", COUNTERS % "upsert")
    node.execute(INSERT, "INSERT INTO parent(v) VALUES('bad')", params="?transaction", errors=True)
    node.execute(COUNTERS % "after rollback")
    assert "error" not in node.post("/db/load", f"{INSERT}; {COUNTERS % 'load'};").text
    steps = INSERT, COUNTERS % "Hrana", "BEGIN", INSERT, COUNTERS % "Hrana transaction", "COMMIT"
    assert set(hrana.Stream(node)(*steps)) == {"ok"}


def write_with_settings(node):
    for value in "01":
        node.execute(INSERT, CHILD, DELETE, COUNTERS % "settings", params=f"?settings=foreign_keys={value}")
        node.execute("INSERT INTO parent(v) VALUES('a' LIKE 'A')", params=f"?settings=case_sensitive_like={value}")
    node.execute("PRAGMA foreign_keys=ON", INSERT, CHILD, DELETE, params="?settings")
    node.execute(INSERT, CHILD, DELETE)
    node.execute(*TEMP, params="?settings")
    node.execute(INSERT, params="?settings")


def write_in_transactions(node):
    tx = begin(node, COUNTERS % "transaction start")
    for sql in [*TEMP, "SELECT last_insert_rowid(), changes(), count(*) FROM copy", "SELECT sqlite_version()",
                "SAVEPOINT s", INSERT, "ROLLBACK TO s", COUNTERS % "savepoint"]:
        tx.run(sql)
    tx.commit()
    node.execute(COUNTERS % "after commit", INSERT)
    tx = Tx(node)
    tx.run("BEGIN IMMEDIATE", "PRAGMA defer_foreign_keys=ON", params="&settings=foreign_keys=1")
    tx.run("INSERT INTO child(parent) SELECT seq + 1 FROM sqlite_sequence WHERE name = 'parent'")
    tx.commit(INSERT, CHILD, DELETE)


def write_keyed(node, name):
    """The name is a key, or a key and a serial with a slash between them."""
    headers = dict(zip(["Idempotency-Key", "Idempotency-Serial"], name.split("/"), strict=False))
    return node.execute(["INSERT INTO keyed VALUES(?)", name], headers=headers)


def write(node):
    node.execute(*SCHEMA)
    write_counters(node)
    write_with_settings(node)
    write_in_transactions(node)
    n = node.one("SELECT count(*) FROM keyed")
    for name in f"key{n}", f"key{n}", f"sender{n}/1", f"sender{n}/2", f"sender{n}/2":
        write_keyed(node, name)
