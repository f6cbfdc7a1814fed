"""The statements that every client sends in the comparison with releases. Their results depend on neither time nor randomness."""
from collections import namedtuple

Statement = namedtuple("Statement", "has_rows sql parameters")

VALUES = [
    None, 0, 1, -1, 2, 255, 65536, 2**31, -2**31 - 1, 2**53 + 1, 2**63 - 1, -2**63, 1700000000, 1700000000123,
    0.0, 1.0, -2.5, 0.1, 0.1 + 0.2, 1 / 3, 19.99, 1e-6, 1e-7, 123456789.125, 1e15, 1e20, 1e21, 5e-324, 1.7976931348623157e308,
    "", " padded ", "MiXed", "007", "1.50", "1e3", "true", "null", "it's \"quoted\", a|b; --", "a\\b/c<d>&e%20+", "line\nfeed\r\n\ttab\b\f\x01\x7f",
    "nul\0inside", "zwölf €\u2028\u2029😀", "x'zz'", "0x10", '{"a": [1, 2.0]}', "long text " * 500,
    "2024-02-29", "2024-02-29 13:14", "2024-02-29 13:14:15", "2024-02-29T13:14:15.678Z", "2024-02-29 13:14:15.123456789+02:00",
    b"", b"\0", b"ab", b"\xfb\xff\xfe", b"\0\1\2\0", bytes(range(256)) * 5,
]
TYPES = ["", "INTEGER", "REAL", "TEXT", "BLOB", "NUMERIC", "BOOLEAN", "DATE", "DATETIME", "TIMESTAMP", "VarChar(20)", "DECIMAL(10, 2)", "JSON", "BIGINT"]
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "


def write(sql, *parameters):
    return Statement(False, sql, parameters)


def read(sql, *parameters):
    return Statement(True, sql, parameters)


SCHEMA = list(map(write, [
    "CREATE TABLE typed(" + ", ".join(f"c{i} {name}" for i, name in enumerate(TYPES)) + ")",
    "CREATE TABLE people(id INTEGER PRIMARY KEY AUTOINCREMENT, Name TEXT NOT NULL UNIQUE COLLATE NOCASE, age INT DEFAULT 30 CHECK(age >= 0))",
    "CREATE TABLE pets(id INTEGER PRIMARY KEY, owner REFERENCES people ON DELETE CASCADE, name, loud AS (upper(name)), size AS (length(name)) STORED)",
    'CREATE TABLE "odd name"("the ""key""" TEXT PRIMARY KEY, "größe" INT) STRICT, WITHOUT ROWID',
    "CREATE TABLE log(v)",
    "CREATE INDEX by_age ON people(age DESC) WHERE age > 0",
    "CREATE VIEW adults AS SELECT id, name FROM people WHERE age >= 18",
    "CREATE TRIGGER logged AFTER UPDATE ON people BEGIN INSERT INTO log VALUES(OLD.age); SELECT raise(ABORT, 'too old') WHERE NEW.age > 200; END",
    "CREATE VIRTUAL TABLE search USING fts5(body)",
]))
WRITES = [
    *(write(f"INSERT INTO typed VALUES({', '.join('?' * len(TYPES))})", *[value] * len(TYPES)) for value in VALUES),
    write("INSERT INTO people(name, age) VALUES(?, ?)", "fiona", 20),
    write("insert into people(name) values(?), (?), (?);", "declan", "sinead", "aoife"),
    write("/* comment */ INSERT INTO people VALUES(?3, ?1, ?2)", "far", 7, 2**40),
    write("INSERT INTO pets VALUES(-5, 1, 'negative')"),
    write("INSERT INTO pets VALUES(0, 1, 'zero')"),
    write("INSERT INTO pets(owner, name) SELECT id, name || ';?' FROM people ORDER BY id"),
    write("INSERT INTO pets(owner) VALUES(98)"),
    write("UPDATE people SET age = age + ?", 1),
    write("UPDATE people SET age = 0 WHERE id = ?", 99),
    write("INSERT OR IGNORE INTO people(name) VALUES('FIONA')"),
    write("INSERT INTO people(name) VALUES('fiona') ON CONFLICT DO UPDATE SET age = excluded.age"),
    write("REPLACE INTO pets VALUES(2, 2, 'replaced')"),
    write('INSERT INTO "odd name" VALUES(?, ?)', "k", "12"),
    write("INSERT INTO log DEFAULT VALUES"),
    write(NUMBERS % 300 + "INSERT INTO log SELECT i / 7.0 FROM n"),
    write("DELETE FROM log WHERE rowid > ?", 12),
    write("INSERT INTO log VALUES(?), ('random()'), (date('2024-01-31', '+1 month')), (1.0 / 3 || ''), (x'00ff')", -0.0),
    write("INSERT INTO log VALUES(typeof(random())), (length(randomblob(9))), (random() = random()), (length(CURRENT_TIMESTAMP)), (date('now') > '2020')"),
    read("INSERT INTO people(name) VALUES(?), (?) RETURNING *", "one", "two"),
    read("UPDATE people SET age = 1 WHERE name = 'one' RETURNING age * 1.5 AS more, x'01'"),
    read("DELETE FROM people WHERE name = 'two' RETURNING id"),
    read("DELETE FROM people WHERE 0 RETURNING id"),
    write("INSERT INTO search VALUES('the quick brown fox'), ('a lazy dog')"),
    *map(write, ["ALTER TABLE pets ADD kind TEXT DEFAULT 'cat'", "CREATE TABLE copy AS SELECT * FROM people", "ALTER TABLE copy RENAME TO renamed",
                 "DELETE FROM renamed", "DROP TABLE renamed", "PRAGMA user_version = 7", "ANALYZE people", "VACUUM"]),
]
ERRORS = [
    *map(write, ["INSERT INTO people(name) VALUES('undone'), ('fiona')", "INSERT OR FAIL INTO people(name) VALUES('kept'), (NULL)",
                 "INSERT INTO people VALUES(1, 'same id', 1)", "INSERT INTO people VALUES('text', 'mismatch', 1)", "UPDATE people SET age = -1",
                 "UPDATE people SET age = 201", "INSERT INTO \"odd name\" VALUES('a', 'b')", "INSERT INTO log VALUES(1, 2)", "CREATE TABLE log(v)",
                 "DELETE FROM adults", "DROP TABLE missing", "nonsense", "COMMIT"]),
    *map(read, ["SELECT * FROM missing", "SELECT missing FROM people", "SELECT missing()", "SELECT json('{')", "SELECT abs(-9223372036854775808)"]),
    read("SELECT ?, ?", 1),
]
READS = [
    read("SELECT * FROM typed"),
    read("SELECT ?, ?, ?, ?, ?", None, -7, 2.0, "text", b"\0\xff"),
    read("SELECT id, name AS alias, age + 0.5 FROM people WHERE name LIKE ? ORDER BY 2 LIMIT ?", "F%", 5),
    *map(read, [
        "SELECT * FROM people WHERE 0", "SELECT * FROM adults", 'SELECT * FROM "odd name"', "VALUES(NULL, 1), (2, 'b')", 'SELECT "not a column"',
        "SELECT * FROM people p LEFT JOIN pets ON owner = p.id ORDER BY p.id, pets.id",
        "SELECT count(*), sum(age), avg(age), total(age), min(name), group_concat(name) FROM people",
        "SELECT age, rank() OVER (ORDER BY age) FROM people GROUP BY age",
        "SELECT upper('é a'), substr('zwölf', 3, 2), instr('abc', 'c'), trim(' a '), replace('aa', 'a', 'b'), printf('%5.2f', 2.5), 'a' GLOB 'A'",
        "SELECT round(2.567, 2), 7 / 2, 1 / 0, sqrt(2), hex(zeroblob(2)), quote(0.1), unixepoch('2024-02-29'), datetime(0, 'unixepoch')",
        "SELECT key, value, json_object('k', value) ->> 'k' FROM json_each('[1, 2.5, \"a\", null]')",
        "SELECT highlight(search, 0, '[', ']') FROM search('fox')", "PRAGMA table_info(people)", "PRAGMA foreign_keys", "PRAGMA user_version",
        "SELECT type, name, sql FROM sqlite_master ORDER BY 2", "EXPLAIN QUERY PLAN SELECT * FROM people WHERE id = 1",
    ]),
]
LARGE = [read(NUMBERS % 3000 + "SELECT i, printf('%040d', i) FROM n"), write("INSERT INTO log VALUES(?), (?)", "é" * 40000, bytes(range(251)) * 300)]
ON_A_CONNECTION = [
    *map(write, ["PRAGMA foreign_keys = ON", "INSERT INTO pets(owner) VALUES(99)", "BEGIN", "DELETE FROM pets", "ROLLBACK", "BEGIN IMMEDIATE"]),
    write("INSERT INTO log VALUES(?), (?), (?), (?), (?)", None, 2**62, 0.1, "é", b"\0\1"),
    write("INSERT INTO log VALUES(last_insert_rowid() || ' ' || changes())"),
    *map(write, ["SAVEPOINT s", "DELETE FROM log", "ROLLBACK TO s", "UPDATE people SET name = NULL", "DELETE FROM people WHERE id = 3"]),
    read("SELECT count(*), last_insert_rowid(), changes() FROM pets"),
    *map(write, ["COMMIT", "CREATE TEMP TABLE scratch AS SELECT 1 AS v", "INSERT INTO log SELECT v FROM scratch", "DROP TABLE scratch"]),
]
STATELESS = SCHEMA + WRITES + ERRORS + READS + LARGE
STATEMENTS = STATELESS + ON_A_CONNECTION


def as_lines():
    """For programs in other languages. Tabs separate "read" or "write", the SQL, and each parameter after a letter for its type."""
    encoders = {type(None): lambda _: "n", int: "i{}".format, float: "r{!r}".format, str: lambda v: "t" + v.encode().hex(), bytes: lambda v: "b" + v.hex()}
    return "".join("\t".join(["read" if has_rows else "write", sql, *(encoders[type(value)](value) for value in parameters)]) + "\n"
                   for has_rows, sql, parameters in STATEMENTS)
