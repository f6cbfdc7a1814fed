"""Writes for the release fixtures (releases.py) that came with state machine version 22."""
from json_connection import Connection

TABLES = ["packed", "corrected"]


def write(node):
    """A transaction that repeats one statement, with random values in each step, and an index that holds a corrected function's values."""
    node.execute("CREATE TABLE IF NOT EXISTS packed(v, luck DEFAULT (random()), token DEFAULT (hex(randomblob(20))))",
                 "CREATE TABLE IF NOT EXISTS corrected(v, truth DEFAULT (5 IS TRUE))",
                 "CREATE INDEX IF NOT EXISTS corrected_v ON corrected(rtrim(v, x'a0'))", "INSERT INTO corrected(v) VALUES(x'61a0')",
                 "INSERT INTO packed(v) SELECT count(*) FROM corrected INDEXED BY corrected_v WHERE rtrim(v, x'a0') = 'a'")
    db = Connection(node)
    db.run("BEGIN", *(["INSERT INTO packed(v) VALUES(?) RETURNING token", i] for i in range(5)))
    db.run("COMMIT")
