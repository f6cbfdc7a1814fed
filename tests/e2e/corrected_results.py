"""An input for each wrong result of SQLite 3.53.4 that an earlier release corrected, and that the pinned SQLite gets right.

`$` stands for the name of the case, so that all cases fit into one database.
"""
from typing import NamedTuple

NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "


class Case(NamedTuple):
    setup: list  # one request, whose statements may fail
    query: str
    right: list
    version: int  # the first state machine version that corrects it


CASES = {
    "aggregate_order": Case(
        ["CREATE TABLE $a(name); CREATE TABLE $b(title); INSERT INTO $a VALUES('n'); INSERT INTO $b VALUES('t')"],
        "SELECT group_concat(title ORDER BY name) FROM $a JOIN $b", [["t"]], 22),
    "group_order": Case(
        ["CREATE TABLE $t(d); INSERT INTO $t VALUES(1), (2), (2), (3)"],
        "SELECT d FROM (SELECT d FROM $t ORDER BY d DESC LIMIT 9) GROUP BY d ORDER BY d", [[1], [2], [3]], 22),
    "distinct_nulls": Case(
        ["CREATE TABLE $t(a); CREATE INDEX $i ON $t(a)", NUMBERS % 99 + "INSERT INTO $t SELECT nullif(i % 3, 0) FROM n", "ANALYZE $t"],
        "SELECT DISTINCT a FROM $t ORDER BY a NULLS LAST", [[1], [2], [None]], 22),
    "in_max": Case(
        ["CREATE TABLE $t(id INTEGER PRIMARY KEY, g, v); INSERT INTO $t VALUES(1, 1, 5), (2, 1, 9), (3, 1, 6), (4, 2, 1)"],
        "SELECT id FROM $t WHERE (id, v) IN (SELECT id, max(v) FROM $t GROUP BY g)", [[2], [4]], 22),
    "not_in_descending": Case(
        ["CREATE TABLE $t(a); CREATE INDEX $i ON $t(a DESC); INSERT INTO $t VALUES(1), (NULL)"],
        "SELECT 5 NOT IN (SELECT a FROM $t)", [[None]], 22),
    "secure_delete": Case(
        ["CREATE VIRTUAL TABLE $f USING fts5(a, detail=none)", "INSERT INTO $f($f, rank) VALUES('secure-delete', 1)",
         "INSERT INTO $f VALUES('word')", "REPLACE INTO $f(rowid, a) VALUES(1, 'word too'), (2, 'word')"],
        "SELECT rowid FROM $f('word')", [[1], [2]], 22),
    "upsert_replace": Case(
        ["CREATE TABLE $t(id INTEGER PRIMARY KEY ON CONFLICT REPLACE, a UNIQUE, b UNIQUE ON CONFLICT IGNORE)",
         "INSERT INTO $t VALUES(1, 1, 1), (2, 2, 2)", "INSERT INTO $t VALUES(1, 3, 2) ON CONFLICT(a) DO NOTHING"],
        "SELECT id FROM $t WHERE a = 1", [[1]], 22),
    "replace_trigger": Case(
        ["CREATE TABLE $t(a UNIQUE, b UNIQUE); INSERT INTO $t VALUES(1, 1), (2, 2)",
         "CREATE TRIGGER $g AFTER DELETE ON $t BEGIN SELECT 1; END", "PRAGMA recursive_triggers=ON",
         "UPDATE OR REPLACE $t SET a = 2, b = 1 WHERE a = 1", "PRAGMA recursive_triggers=OFF"],
        "SELECT a, b FROM $t", [[2, 1]], 22),
    "key_taken_by_trigger": Case(
        ["CREATE TABLE $t(id INTEGER PRIMARY KEY ON CONFLICT REPLACE, a UNIQUE); INSERT INTO $t VALUES(1, 1)",
         "CREATE TRIGGER $g AFTER DELETE ON $t BEGIN INSERT INTO $t VALUES(5, 9); END", "PRAGMA recursive_triggers=ON",
         "INSERT INTO $t VALUES(1, 9)", "PRAGMA recursive_triggers=OFF",
         "DROP TRIGGER $g", "DELETE FROM $t WHERE id = 1 AND +a = 9"],  # the duplicate that an older version stores
        "SELECT id, a FROM $t", [[1, 1]], 22),
    "insert_mismatch": Case(
        ["CREATE TABLE $t(id INTEGER PRIMARY KEY)", "BEGIN", "REPLACE INTO $t(id) VALUES(1), ('x')", "COMMIT"],
        "SELECT count(*) FROM $t", [[0]], 22),
    "update_mismatch": Case(
        ["CREATE TABLE $t(id INTEGER PRIMARY KEY, a); INSERT INTO $t VALUES(1, 7), (2, 'x')",
         "BEGIN", "UPDATE OR IGNORE $t SET id = a", "COMMIT"],
        "SELECT id FROM $t", [[1], [2]], 22),
    "strict_mismatch": Case(
        ["CREATE TABLE $t(a INT) STRICT", "BEGIN", "INSERT INTO $t VALUES(1), ('x')", "COMMIT"],
        "SELECT count(*) FROM $t", [[0]], 22),
    "failed_scan": Case(
        ["CREATE TABLE $t(a); CREATE TABLE $u(j); INSERT INTO $u VALUES('[1]'), ('[')",
         "BEGIN", "INSERT INTO $t SELECT value FROM $u, json_each(j)", "COMMIT"],
        "SELECT count(*) FROM $t", [[0]], 22),
    "failed_aggregate": Case(
        ["CREATE TABLE $t(a); CREATE TABLE $u(g, n); INSERT INTO $u VALUES(1, 1), (2, 9223372036854775807), (2, 1)",
         "BEGIN", "INSERT INTO $t SELECT sum(n) FROM $u GROUP BY g", "COMMIT"],
        "SELECT count(*) FROM $t", [[0]], 22),
    "failed_window": Case(
        ["CREATE TABLE $t(a); CREATE TABLE $u(g, n); INSERT INTO $u VALUES(1, 1), (2, 9223372036854775807), (2, 1)",
         "BEGIN", "INSERT INTO $t SELECT sum(n) OVER (PARTITION BY g) FROM $u", "COMMIT"],
        "SELECT count(*) FROM $t", [[0]], 22),
    "default_truth": Case(
        ["CREATE TABLE $t(a NOT NULL DEFAULT (5 IS TRUE), b DEFAULT (iif('x' IS FALSE, 2, 3)))",
         "INSERT INTO $t DEFAULT VALUES; REPLACE INTO $t(a) VALUES(NULL)"],
        "SELECT * FROM $t", [[1, 2], [1, 2]], 22),
    "values_truth": Case([], "SELECT * FROM (VALUES(5 IS TRUE), (5 IS TRUE), (1 + ('a' IS NOT FALSE)))", [[1], [1], [1]], 22),
    "generated_real": Case(
        ["CREATE TABLE $t(a, v REAL AS (a), w AS (v) STORED); CREATE TABLE $u(x)",
         "INSERT INTO $t VALUES(5); INSERT INTO $u SELECT v FROM $t"],
        "SELECT typeof(x), typeof(w) FROM $u, $t", [["real", "real"]], 22),
    "indexed_real": Case(
        ["CREATE TABLE $t(a REAL, v AS (a)); INSERT INTO $t VALUES(5); CREATE INDEX $i ON $t(v)"],
        "SELECT v / 2 FROM $t INDEXED BY $i", [[2.5]], 22),
    "added_check": Case(
        ["CREATE TABLE $t(a); INSERT INTO $t VALUES(NULL), (1)", "ALTER TABLE $t ADD CONSTRAINT c CHECK(a > 0)",
         "ALTER TABLE $t ADD CONSTRAINT violated CHECK(a > 5)", "INSERT OR IGNORE INTO $t VALUES(-1), (2)"],
        "SELECT a FROM $t", [[None], [1], [2]], 22),
    "having_in": Case(
        ["CREATE TABLE $t(code TEXT, n INT); INSERT INTO $t VALUES('007', 7)"],
        "SELECT code FROM $t GROUP BY code HAVING code IN (SELECT n FROM $t)", [["007"]], 22),
    "converted_order": Case(
        ["CREATE TABLE $t(code TEXT); INSERT INTO $t VALUES('7'), ('007'), ('07')"],
        "SELECT code FROM $t WHERE code = CAST(7 AS INT) ORDER BY code", [["007"], ["07"], ["7"]], 22),
    "or_binary": Case(
        ["CREATE TABLE $t(a TEXT COLLATE NOCASE); CREATE INDEX $i ON $t(a); CREATE TABLE $u(x TEXT, y TEXT)",
         "INSERT INTO $t VALUES('a'), ('b'); INSERT INTO $u VALUES('A', 'b')"],
        "SELECT a FROM $u CROSS JOIN $t WHERE x = a OR y = a", [["b"]], 22),
    "or_nocase": Case(
        ["CREATE TABLE $t(a TEXT); CREATE INDEX $i ON $t(a); CREATE TABLE $u(x TEXT COLLATE NOCASE, y TEXT)",
         "INSERT INTO $t VALUES('a'), ('b'); INSERT INTO $u VALUES('A', 'B')"],
        "SELECT a FROM $u CROSS JOIN $t WHERE x = a OR y = a", [["a"]], 22),
    "in_collation": Case(
        ["CREATE TABLE $t(a TEXT); CREATE INDEX $i ON $t(a); INSERT INTO $t VALUES('a')"],
        "SELECT a FROM $t WHERE a IN (SELECT upper(a) COLLATE NOCASE FROM $t)", [["a"]], 22),
    "left_join_in": Case(
        ["CREATE TABLE $t(k); INSERT INTO $t VALUES(2), (NULL); CREATE TABLE $u(x, y); CREATE INDEX $i ON $u(x, y); INSERT INTO $u VALUES(NULL, 2)"],
        "SELECT k, y FROM $t LEFT JOIN $u ON x = k AND y IN (1, 2)", [[2, None], [None, None]], 22),
    "right_join_in": Case(
        ["CREATE TABLE $t(a, b); CREATE INDEX $i ON $t(b, a); CREATE TABLE $u(x, y)",
         "INSERT INTO $t VALUES(1, 2); INSERT INTO $u VALUES(1, 2)"],
        "SELECT a, b FROM $u RIGHT JOIN $t ON x = 0 WHERE (a, b) IN (SELECT x, y FROM $u)", [[1, 2]], 22),
    "right_join_star": Case(
        ["CREATE TABLE $a(id); CREATE TABLE $b(id); INSERT INTO $b VALUES(1)"],
        "SELECT $a.* FROM $a RIGHT JOIN $b USING(id)", [[None]], 22),
    "correlated_count": Case(
        ["CREATE TABLE $t(j); INSERT INTO $t VALUES('[1]'), ('[1, 2, 3]')"],
        "SELECT (SELECT count(*) FROM (SELECT 1 FROM json_each(j) UNION ALL SELECT 1)) FROM $t", [[2], [4]], 22),
    "empty_concat": Case([], "SELECT hex(group_concat('') OVER ())", [[""]], 22),
    "moving_concat": Case(
        [], "SELECT group_concat(column1) OVER (ROWS 1 PRECEDING) FROM (VALUES('a'), (''), ('b'), ('c'))", [["a"], ["a,"], [",b"], ["b,c"]], 22),
    "largest_leaf": Case(
        ["CREATE VIRTUAL TABLE $f USING fts5(a, content='')", "INSERT INTO $f($f, rank) VALUES('pgsz', 65536)",
         "INSERT INTO $f(rowid, a) VALUES(1, replace(hex(zeroblob(140000)), '00', 'a ') || 'b')"],
        "SELECT count(*) FROM $f('NEAR(a b)')", [[1]], 22),
    "transfer_type": Case(
        ["CREATE TABLE $a(v ANY) STRICT; CREATE TABLE $b(v BLOB) STRICT; INSERT INTO $a VALUES(x'00'), (1)", "INSERT INTO $b SELECT * FROM $a",
         "CREATE TABLE $n AS SELECT count(*) AS n FROM $b", "UPDATE $b SET v = x'01'"],  # the row that an older version stores
        "SELECT n, count(v) FROM $n LEFT JOIN $b", [[0, 0]], 23),
    "transfer_rowid": Case(
        ["CREATE TABLE $a(v CHECK(rowid < 3)); CREATE TABLE $b(v CHECK(rowid < 3)); INSERT INTO $a VALUES(1), (2); INSERT INTO $b VALUES(0)",
         "INSERT INTO $b SELECT * FROM $a", "DELETE FROM $b WHERE rowid >= 3"],
        "SELECT v FROM $b", [[0]], 23),
    "end_of": Case([], "SELECT datetime('2027-02-10', 'end of month', 'subsec')", [["2027-02-28 23:59:59.999"]], 23),
    "last_weekday": Case([], "SELECT date('2027-01-06', 'weekday -1')", [["2027-01-04"]], 23),
    "json_format": Case([], """SELECT format('a %j %J', 'x"y', NULL)""", [['a x\\"y null']], 23),
    "deleted_ranks": Case(
        ["CREATE VIRTUAL TABLE $f USING fts5(a, content='', contentless_delete=1); CREATE VIRTUAL TABLE $g USING fts5(a)",
         *(sql.format(f) for f in ("$f", "$g") for sql in (
             "INSERT INTO {}(a) VALUES('a b'), ('c'), ('d'), ('e f g'), ('h')", "DELETE FROM {} WHERE rowid = 4",
             "UPDATE {} SET a = 'i j' WHERE rowid = 5"))],
        "SELECT (SELECT rank FROM $f('a')) = (SELECT rank FROM $g('a'))", [[1]], 24),
    "vocabulary_collation": Case(
        ["CREATE VIRTUAL TABLE $f USING fts5(a); CREATE VIRTUAL TABLE $v USING fts5vocab($f, row); INSERT INTO $f VALUES('word')"],
        "SELECT term FROM $v WHERE term = 'WORD' COLLATE NOCASE", [["word"]], 24),
    "contentless_check": Case(
        ["CREATE VIRTUAL TABLE $f USING fts4(a, content=''); INSERT INTO $f(docid, a) VALUES(1, 'word'); CREATE TABLE $t(a)",
         "INSERT INTO $f($f) VALUES('integrity-check'); INSERT INTO $t VALUES(1)", "DROP TABLE $f"],
        "SELECT count(*) FROM $t", [[1]], 24),
    "constant_subtype": Case(
        ["CREATE TABLE $t(a TEXT); INSERT INTO $t VALUES('[1]')"],
        """SELECT count(*) FROM $t WHERE a = json('[1]') AND json_array(a) = '["[1]"]'""", [[1]], 24),
    "partial_subtype": Case(
        ["CREATE TABLE $t(a TEXT, b); CREATE INDEX $i ON $t(b) WHERE a = json('[1]'); INSERT INTO $t VALUES('[1]', 1)"],
        "SELECT json_array(a) FROM $t INDEXED BY $i WHERE a = json('[1]') AND b = 1", [['["[1]"]']], 24),
    "lowest_rowid": Case(
        ["CREATE TABLE $t(id INTEGER PRIMARY KEY); INSERT INTO $t VALUES(-9223372036854775808)"],
        "SELECT count(*) FROM $t WHERE id = -9223372036854775808.0", [[1]], 24),
    "large_default": Case(
        ["CREATE TABLE $t(a); INSERT INTO $t VALUES(1); ALTER TABLE $t ADD b REAL DEFAULT 9007199254740993; CREATE INDEX $i ON $t(b)",
         "CREATE TABLE $n AS SELECT count(*) AS n FROM $t WHERE b = 9007199254740992.0", "DROP INDEX $i"],
        "SELECT n FROM $n", [[1]], 25),
    "noncharacters": Case([], "SELECT unicode(char(65534)), unicode(char(65535)), unicode(char(55296))", [[65534, 65535, 65533]], 25),
    "early_start": Case([], "SELECT substr('abc', -100000000), hex(substring(x'01', -9223372036854775808))", [["abc", "01"]], 25),
}


def named_cases(prefix=""):
    def expand(name, sql):
        return sql.replace("$", f"{prefix}{name}_")

    return {name: case._replace(setup=[expand(name, sql) for sql in case.setup], query=expand(name, case.query))
            for name, case in CASES.items()}


def corrected_by(version):
    return {name for name, case in CASES.items() if case.version <= version}


def write_all(node, prefix):
    """Runs each case in writes, which store its result in a table."""
    for name, case in named_cases(prefix).items():
        if case.setup:
            node.execute(*case.setup, errors=True)
        columns = ", ".join(f"c{i}" for i in range(len(case.right[0])))
        node.execute(f"CREATE TABLE {prefix}{name}({columns})", f"INSERT INTO {prefix}{name} {case.query}", errors=True)


def stored_right(node, prefix):
    """The cases for which write_all() has stored the right result."""
    return {name for name, case in CASES.items() if node.query(f"SELECT * FROM {prefix}{name}") == case.right}
