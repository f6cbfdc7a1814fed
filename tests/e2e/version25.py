"""Writes for the release fixtures (releases.py) whose replay depends on state machine versions 24 and 25, and on SQLite 3.53.4."""
from json_connection import Connection

TABLES = ["vectors", "children", "rising", "days", "evaluated"]
SCHEMA = [
    "CREATE TABLE IF NOT EXISTS vectors(e F32_BLOB(2), note)",
    "CREATE INDEX IF NOT EXISTS vectors_e ON vectors(libsql_vector_idx(e))",
    "CREATE TABLE IF NOT EXISTS children(parent REFERENCES parents ON DELETE CASCADE)",
    "CREATE TABLE IF NOT EXISTS rising(id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
    "CREATE TABLE IF NOT EXISTS days(d)",
    "CREATE INDEX IF NOT EXISTS days_date ON days(date(d))",
    "CREATE INDEX IF NOT EXISTS days_code ON days(unicode(d), substr(d, -2000000000))",
    "CREATE TABLE IF NOT EXISTS evaluated(name, v)",
]
# By name: the statements, and an expression whose value differs after them in SQLite 3.55.0. They use the tables a, b and c, and the view v.
CHANGED = {
    "in with a collation": (["CREATE TABLE a(name)", "INSERT INTO a VALUES('Ann')"], "SELECT count(*) FROM a WHERE name IN ('ann' COLLATE NOCASE)"),
    "row value": (["CREATE TABLE a(n COLLATE NOCASE)", "INSERT INTO a VALUES('A')"], "('a', 1) = (SELECT n, 1 FROM a)"),
    "end of a day": ([], "date('2026-01-01 24:00')"),
    "hour 24": ([], "time('24:30')"),
    "day 31": ([], "date('2027-02-31', 'start of day')"),
    "weekday -0": ([], "date('2027-01-06', 'weekday -0')"),
    "column oid": (["CREATE TABLE a(x)", "ALTER TABLE a ADD COLUMN oid"], "SELECT sql FROM sqlite_schema WHERE name = 'a'"),
    "quoted in a view": (["CREATE TABLE a(x, y)", 'CREATE VIEW v AS SELECT "y" FROM a', "ALTER TABLE a DROP COLUMN y"],
                         "SELECT sql FROM sqlite_schema WHERE name = 'a'"),
    "rounded box": (["CREATE VIRTUAL TABLE a USING rtree(id, low, high)", "INSERT INTO a VALUES(1, 52.52, 52.52)"], "SELECT low || ' ' || high FROM a"),
    "large box": (["CREATE VIRTUAL TABLE a USING rtree_i32(id, low, high)", "INSERT INTO a VALUES(1, 1, 4294967296)"], "SELECT count(*) FROM a"),
    "empty format": ([], "format('')"),
    "empty blob": ([], "substr(x'', 1)"),
    "limited union": ([], "SELECT 5 UNION SELECT 3 LIMIT 1"),
    "renamed upsert": (["CREATE TABLE a(k PRIMARY KEY, n)", "CREATE TABLE b(k, n)",
                        "CREATE TRIGGER up AFTER INSERT ON b BEGIN"
                        " INSERT INTO a VALUES(new.k, new.n) ON CONFLICT(k) DO UPDATE SET n = n + excluded.n; END",
                        "INSERT INTO b VALUES('k', 40)", "ALTER TABLE a RENAME TO c", "INSERT INTO b VALUES('k', 2)"], "SELECT n FROM c"),
    "generated in a trigger": (["CREATE TABLE a(price, n, total AS (price * n))", "INSERT INTO a VALUES(10, 1)",
                                "CREATE TRIGGER cap BEFORE UPDATE ON a WHEN new.total > 100 BEGIN SELECT RAISE(ABORT, 'too much'); END",
                                "UPDATE a SET n = 50"], "SELECT total FROM a"),
    "excluded": (["CREATE TABLE a(id INT UNIQUE, role TEXT COLLATE NOCASE)", "INSERT INTO a VALUES(1, 'guest')",
                  "INSERT INTO a VALUES(1, 'Admin') ON CONFLICT(id) DO UPDATE SET role = excluded.role WHERE excluded.role <> 'admin'"],
                 "SELECT role FROM a"),
    "swapped columns": (["CREATE TABLE a(id NOT NULL UNIQUE, city, land, PRIMARY KEY(land, city)) WITHOUT ROWID",
                         "CREATE TABLE b(id PRIMARY KEY, city, land) WITHOUT ROWID", "INSERT INTO a VALUES(1, 'Bern', 'CH')",
                         "INSERT INTO b SELECT * FROM a"], "SELECT city FROM b"),
    "logarithm": ([], "log(0.5, 4)"),
}


def evaluate(node):
    """Stores each value of CHANGED. Only one of the two SQLites accepts some of the statements."""
    for name, (statements, expression) in CHANGED.items():
        node.execute(*statements, [f"INSERT INTO evaluated VALUES(?, quote(({expression})))", name], "DROP VIEW IF EXISTS v",
                     *(f"DROP TABLE IF EXISTS {table}" for table in "bac"), errors=True)
    values = dict(node.query(f"SELECT name, v FROM evaluated ORDER BY rowid DESC LIMIT {len(CHANGED)}"))
    assert values.keys() == CHANGED.keys()
    return values


def write(node):
    """Vectors, a dropped parent table, row locks with reserved IDs, and an index whose values change with SQLite."""
    node.execute(*SCHEMA, "INSERT INTO vectors VALUES(vector32('[1, 0]'), 'east'), (vector32('[0, 1]'), 'north')",
                 "INSERT INTO vectors SELECT vector32('[1, 1]'), id FROM vector_top_k('vectors_e', '[1, 0.1]', 1)",
                 "INSERT INTO vectors VALUES(vector32('[2, 1]'), vector_distance_cos('[1, 2]', '[2, 1]'))")
    node.execute("CREATE TABLE parents(id INTEGER PRIMARY KEY)", "INSERT INTO parents VALUES(1)", "INSERT INTO children VALUES(1)",
                 "DROP TABLE parents; -- the children stay")
    node.execute("DELETE FROM rising", "INSERT INTO rising(v) VALUES(changes())")
    db = Connection(node)
    db.run("BEGIN LOCKING", "UPDATE rising SET v = v + 1")
    db.run("INSERT INTO rising(v) VALUES('with COMMIT')", "COMMIT")
    node.execute("INSERT INTO days VALUES('2026-01-01 24:00'), (char(65535))",
                 "INSERT INTO days SELECT count(*) FROM days INDEXED BY days_date WHERE date(d) = '2026-01-01'")
    evaluate(node)
