"""Writes for the release fixtures (releases.py) whose replay depends on state machine version 23."""
from json_connection import Connection

TABLES = ["secrets", "dates", "loose"]
TOKYO = "-time-zone=Asia/Tokyo"
SCHEMA = [
    "CREATE TABLE IF NOT EXISTS secrets(v, luck DEFAULT (random()), token DEFAULT (hex(randomblob(40))))",
    "CREATE TABLE IF NOT EXISTS dates(v, local DEFAULT (datetime('2026-07-01 23:30', 'localtime')))",
    "CREATE INDEX IF NOT EXISTS dates_v ON dates(date(v, 'end of month'))",
    "CREATE TABLE IF NOT EXISTS loose(v TEXT)",
]


def write(node):
    """Keyed random values, the additions of SQLite 3.54, 'localtime', and parameters that later versions treat differently."""
    node.execute(*SCHEMA, "INSERT INTO secrets(v) VALUES(1), (2)")
    node.execute("INSERT INTO dates(v) VALUES(date('2024-02-10', 'end of month')), (date('2024-02-10', 'weekday -1')), (format('%J', 'a\"b'))",
                 "INSERT INTO dates(v) SELECT count(*) FROM dates INDEXED BY dates_v WHERE date(v, 'end of month') = '2024-02-29'")
    db = Connection(node)
    db.run("BEGIN", "INSERT INTO secrets(v) VALUES(3) RETURNING token", "INSERT INTO dates(v) VALUES(datetime('2026-01-01', 'utc'))")
    db.run("COMMIT")
    node.execute(["INSERT INTO loose VALUES(?)", "x'61'"], "INSERT INTO loose VALUES(?)", "INSERT INTO loose VALUES(changes()); -- end", errors=True)
