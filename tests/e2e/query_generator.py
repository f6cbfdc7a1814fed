"""Random databases and queries from a seed, in the shapes that the corrections of SQLite's planner affect."""
import random
import re

TABLES, COLUMNS = ["t", "u", "w"], ["a", "b", "c"]
TYPES = ["", "", "INT", "INT", "TEXT", "TEXT", "REAL", "NUMERIC", "TEXT COLLATE NOCASE", "TEXT COLLATE RTRIM"]
VALUES = ["NULL", "0", "1", "2", "7", "-1", "7.0", "2.5", "'7'", "'007'", "'a'", "'A'", "'a '", "'b'", "''"]
# In a template, each <name> becomes one of that name's alternatives.
GRAMMAR = {
    "table": TABLES,
    "value": VALUES,
    "column": [*COLUMNS, *COLUMNS, "id", "g"],
    "x": ["x.<column>"],
    "y": ["y.<column>"],
    "direction": ["", "", "DESC", "NULLS LAST", "DESC NULLS FIRST"],
    "join": ["JOIN", "CROSS JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"],
    "in": ["IN", "IN", "NOT IN"],
    "compare": ["=", "=", "IS", "<", ">=", "<>"],
    "constant": ["<value>", "<value>", "CAST(<value> AS INT)", "CAST(<value> AS TEXT)"],
    "truth": ["<value>", "<value> IS TRUE", "<value> IS NOT FALSE", "abs(<value> IS FALSE)", "<value> IS <value>", "TRUE IS <value>"],
    "extreme": ["min(<column>)", "max(<column>)"],
    "source": ["<table>", "<table>", "<table>", "(SELECT * FROM <table> WHERE <column> <compare> <value>)",
               "(SELECT * FROM <table> ORDER BY <column> <direction>, id LIMIT 9)"],
    "pairs": ["SELECT <column>, <column> FROM <source>", "SELECT <column>, <extreme> FROM <source> GROUP BY <column>",
              "SELECT <extreme>, <column> FROM <source>", "SELECT <extreme>, <extreme> FROM <source> GROUP BY <column>",
              "SELECT <column>, <extreme> FROM <source> GROUP BY <column> HAVING count(*) > 1 ORDER BY 2, 1 LIMIT 3",
              "VALUES(<value>, <value>), (<value>, <truth>)"],
    "test": ["<x> <compare> <constant>", "<x> <in> (SELECT <column> FROM <source>)", "(<x>, <x>) <in> (<pairs>)",
             "<x> <in> (<value>, <value>, <value>)", "(x.a = <constant> OR <constant> = x.a)", "(<test> AND <test>)", "(<test> OR <test>)"],
    "where": ["", "WHERE <test>"],
    "on": ["<x> = <y>", "<y> <compare> <x>", "(<y> = x.a OR <y> = x.a)", "(x.b = <y> OR <y> = x.b)"],
    "arm": ["SELECT 1", "SELECT a FROM <source>", "SELECT 1 FROM json_each(iif(<x>, '[1, 2]', '[]'))",
            "SELECT 1 FROM (SELECT DISTINCT b FROM <table> WHERE <column> = <x>)", "SELECT 1 FROM <table> z, json_each(json_array(z.a))"],
    "query": [
        "SELECT * FROM <source> x WHERE <test> ORDER BY <x> <direction>, id",
        "SELECT id, <test> FROM <source> x ORDER BY id",
        "SELECT group_concat(<y> ORDER BY <x> <direction>), count(DISTINCT <x>) FROM <table> x <join> <table> y ON x.id = y.id <where>",
        "SELECT a, count(*) FROM (SELECT a, b FROM <table> ORDER BY a <direction> LIMIT 20) GROUP BY a ORDER BY a <direction>",
        "SELECT DISTINCT <x> FROM <table> x <where> ORDER BY 1 <direction>",
        "SELECT DISTINCT <x>, <x> FROM <table> x <where> ORDER BY 1 <direction>, 2 <direction>",
        "SELECT id FROM <table> WHERE (<column>, a) IN (SELECT <column>, <extreme> FROM <source> GROUP BY <column>) ORDER BY 1",
        "SELECT id FROM <table> WHERE (a, id, b) IN (SELECT min(a), id, max(b) FROM <source> GROUP BY <column>) ORDER BY 1",
        "SELECT <x> AS k, count(*) FROM <source> x GROUP BY k HAVING k <in> (SELECT <column> FROM <table>) ORDER BY k",
        "SELECT <x> AS k FROM <source> x WHERE k <compare> <constant> ORDER BY k <direction>, id",
        "SELECT x.id, y.id FROM <source> y <join> <table> x ON <on> <where> ORDER BY 1, 2 LIMIT 40",
        "SELECT x.id, y.id FROM <source> y <join> <table> x ON <on> WHERE (<x>, <x>) IN (<pairs>) ORDER BY 1, 2 LIMIT 40",
        "SELECT x.*, y.id FROM <table> x <join> <source> y USING(<column>) <where> ORDER BY x.id, y.id LIMIT 20",
        "SELECT id, (SELECT count(*) FROM (<arm> UNION ALL <arm>)) FROM <source> x ORDER BY id LIMIT 9",
        "SELECT group_concat(<x>, <value>) OVER (ORDER BY id ROWS 1 PRECEDING) FROM <source> x <where>",
        "WITH m AS MATERIALIZED (SELECT id, +<x> FROM <table> x <where>) SELECT * FROM m ORDER BY id",
        "VALUES(<truth>, <truth>), (<truth>, <truth>), (<truth>, <constant>)",
    ],
}
SYMBOL = re.compile(r"<(\w+)>")


def expand(rng, template):
    return SYMBOL.sub(lambda symbol: expand(rng, rng.choice(GRAMMAR[symbol[1]])), template)


def database(rng):
    for table in TABLES:
        columns = ", ".join(f"{column} {rng.choice(TYPES)}" for column in COLUMNS)
        values = rng.sample(VALUES, rng.choice([3, 6, len(VALUES)]))
        yield f"DROP TABLE IF EXISTS {table}"
        yield f"CREATE TABLE {table}(id INTEGER PRIMARY KEY, {columns}, g {rng.choice(['REAL', 'TEXT', ''])} AS (a))"
        for i in range(rng.randrange(4)):
            keys = (column + rng.choice(["", "", " DESC"]) for column in rng.sample([*COLUMNS, "g"], rng.randint(1, 2)))
            yield f"CREATE INDEX {table}{i} ON {table}({', '.join(keys)})"
        if rows := [f"({', '.join(rng.choices(values, k=3))})" for _ in range(rng.choice([0, 3, 8, 8, 15, 45]))]:
            yield f"INSERT INTO {table}(a, b, c) VALUES {', '.join(rows)}"
    if rng.random() < 0.5:
        yield "ANALYZE"


def generate(seed, count):
    """Returns the statements that create a database, and that many queries."""
    rng = random.Random(seed)
    return list(database(rng)), [expand(rng, "<query>") for _ in range(count)]
