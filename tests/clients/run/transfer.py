"""tests/e2e/clients/transfer.c for the Python driver if HOST:PORT is given, and otherwise for sqlite3 on app.db."""
import sqlite3
import sys

if sys.argv[1:]:
    import rqlited
    db = rqlited.connect(sys.argv[1], isolation_level=None)
else:
    db = sqlite3.connect("app.db", isolation_level=None, timeout=60)
for line in sys.stdin:
    size, sql = line.split(" ", 1)
    try:
        rows = db.execute(sql, [bytes(int(size))] if int(size) else []).fetchall()
        print(rows[-1][0] if rows else 0, flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
