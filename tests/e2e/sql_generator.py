"""Random SQL from a seed, for tests that compare what nodes made of it.

It goes where replicas could come to differ: rows in the order of a plan that follows from statistics, rowids
that SQLite chooses, every function, PRAGMA and virtual table that this SQLite lists, settings, errors halfway
through a statement, transactions.  Statements may fail, as long as they fail in the same way everywhere; most of
them succeed, since the tables in BASE are always there.
"""

BASE = """
CREATE TABLE IF NOT EXISTS a(id INTEGER PRIMARY KEY, x, u UNIQUE, r INT DEFAULT (random()), at TEXT DEFAULT CURRENT_TIMESTAMP);
CREATE TABLE IF NOT EXISTS b(x, y TEXT COLLATE NOCASE, z REAL);
CREATE TABLE IF NOT EXISTS c(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE, a REFERENCES a(id) ON DELETE CASCADE);
CREATE TABLE IF NOT EXISTS w(x, y, z, PRIMARY KEY(x, y)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS g(x INT, y AS (x * 2) STORED, z AS (abs(x) % 7), CHECK(x IS NULL OR x < 1000000000));
CREATE TABLE IF NOT EXISTS k(x ANY, y INT, z TEXT) STRICT;
CREATE TABLE IF NOT EXISTS log(what, x, y);
CREATE VIRTUAL TABLE IF NOT EXISTS f5 USING fts5(x, y);
CREATE VIRTUAL TABLE IF NOT EXISTS f5b USING fts5(y, content='b', prefix='1 2');
CREATE VIRTUAL TABLE IF NOT EXISTS f5c USING fts5(x, content='', contentless_delete=1);
CREATE VIRTUAL TABLE IF NOT EXISTS f4 USING fts4(x, y);
CREATE VIRTUAL TABLE IF NOT EXISTS f3 USING fts3(x);
CREATE VIRTUAL TABLE IF NOT EXISTS rt USING rtree(id, x0, x1, y0, y1);
CREATE INDEX IF NOT EXISTS b_x ON b(x);
CREATE INDEX IF NOT EXISTS b_y ON b(y, z);
CREATE INDEX IF NOT EXISTS a_x ON a(x) WHERE x IS NOT NULL;
CREATE INDEX IF NOT EXISTS b_f ON b(round(sin(z), 3));
CREATE TRIGGER IF NOT EXISTS a_i AFTER INSERT ON a BEGIN INSERT INTO log VALUES('a', new.id, random()); END;
CREATE TRIGGER IF NOT EXISTS b_i AFTER INSERT ON b BEGIN INSERT INTO f5b(rowid, y) VALUES(new.rowid, new.y); END;
CREATE TRIGGER IF NOT EXISTS b_d AFTER DELETE ON b BEGIN INSERT INTO f5b(f5b, rowid, y) VALUES('delete', old.rowid, old.y); END;
CREATE TRIGGER IF NOT EXISTS c_u AFTER UPDATE ON c BEGIN INSERT OR IGNORE INTO w VALUES(old.id, new.id, changes()); END;
CREATE VIEW IF NOT EXISTS v AS SELECT a.x, b.y, a.id, b.rowid AS r FROM a JOIN b ON a.x = b.x;
CREATE VIEW IF NOT EXISTS now AS SELECT datetime('now') AS x, random() AS y;
""".strip().split(";\n")

TABLES = {"a": "id x u r at", "b": "x y z", "c": "id x a", "w": "x y z", "g": "x", "k": "x y z", "log": "what x y"}
READ_ONLY = {"v": "x y id r", "now": "x y", "g": "x y z", "sqlite_schema": "type name rootpage sql"}
TEXT = {"f5": "x y", "f5c": "x", "f4": "x y", "f3": "x"}
WORDS = "alpha beta gamma delta epsilon zeta eta theta".split()
LITERALS = ["NULL", "0", "1", "-1", "2", "3", "7", "100", "9223372036854775807", "-9223372036854775808", "0.1", "-2.5", "1e300",
            "1e-7", "''", "'a'", "'A'", "'12'", "'%a%'", "x''", "x'00ff41'", "'2024-02-29 12:34:56'", "'now'", "'+1 day'",
            "'localtime'", "'[1,2,{\"a\":null}]'", "'{\"a\":[1,2.5,\"x\"]}'", "'$.a'", "'%d %s %.3f'", "TRUE", "'alpha beta'"]
# Functions that mostly fail, or always; every_function() calls them all the same.
FAIL = ("highlight snippet bm25 matchinfo offsets match optimize load_extension fts3_tokenizer likelihood rtreecheck rtreenode rtreedepth "
        "sqlite_version sqlite_source_id sqlite_compileoption_get sqlite_compileoption_used fts5_source_id sqlite_log").split()
SETTINGS = ["recursive_triggers", "reverse_unordered_selects", "case_sensitive_like", "automatic_index", "foreign_keys",
            "ignore_check_constraints", "legacy_alter_table", "defer_foreign_keys", "analysis_limit", "cache_size", "secure_delete",
            "encoding", "schema_version", "trusted_schema", "page_size", "temp_store", "threads", "cell_size_check"]


class Generator:
    """functions: (name, number of arguments, type) of each; pragmas, modules: names.  All as SQLite lists them."""

    def __init__(self, rnd, functions, pragmas, modules):
        self.rnd = rnd
        self.functions, self.pragmas, self.modules = functions, pragmas, modules
        self.scalars = [f for f in functions if f[2] == "s" and f[0] not in FAIL]
        self.kinds = [(40, self.insert), (14, self.update), (10, self.delete), (14, self.insert_select), (8, self.text), (3, self.rtree),
                      (6, self.create_as), (5, self.ddl), (4, self.statistics), (5, self.every_function), (4, self.every_pragma),
                      (2, self.every_module), (3, self.setting), (3, self.large_rowid), (2, self.temporary), (3, self.query),
                      (1, self.vacuum), (3, self.trim)]

    def pick(self, *options):
        return self.rnd.choice(options)

    def table(self):
        return self.pick(*TABLES)

    def column(self, table):
        return self.pick(*(TABLES.get(table) or READ_ONLY.get(table) or TEXT[table]).split())

    # --- expressions ----------------------------------------------------------------------------

    def literal(self):
        return self.rnd.choice(LITERALS) if self.rnd.random() < 0.5 else str(self.rnd.randrange(-20, 60))

    def call(self, columns=(), depth=0, functions=None):
        name, n, kind = self.rnd.choice(functions or self.scalars)
        args = ", ".join(self.expression(columns, depth + 1) for _ in range(n if n >= 0 else self.rnd.randrange(4)))
        if kind == "w":  # an aggregate, or a window function
            return '(SELECT "%s"(%s) OVER (ORDER BY x) FROM b LIMIT 1)' % (name, args)
        return '"%s"(%s)' % (name, args)

    def expression(self, columns=(), depth=0):
        roll = self.rnd.random()
        if columns and roll < 0.35:
            return self.rnd.choice(columns)
        if depth > 2 or roll < 0.65:
            return self.literal()
        if roll < 0.75:
            return self.pick("random() % 50", "abs(random()) % 20", "hex(randomblob(3))", "last_insert_rowid() % 1000", "changes()",
                             "total_changes()", "unixepoch()", "strftime('%f','now')", "(SELECT max(rowid) % 1000 FROM b)",
                             "(SELECT x FROM a LIMIT 1)", "(SELECT y FROM v LIMIT 1)", "round(sin(%s), 15)" % self.literal(),
                             "exp(%s)" % self.literal())
        if roll < 0.9:
            return "(%s %s %s)" % (self.expression(columns, depth + 1),
                                   self.pick("+", "-", "*", "/", "%", "||", "=", "<", "AND", "OR", "IS", "LIKE", "&", "<<"),
                                   self.expression(columns, depth + 1))
        return self.call(columns, depth)

    def condition(self, table):
        column = self.column(table)
        return self.pick("%s = %s" % (column, self.literal()), "%s > %s" % (column, self.literal()), "rowid %% 7 = %d" % self.rnd.randrange(7),
                         "abs(random()) % 5 = 0", "%s IN (SELECT x FROM a)" % column, "%s LIKE 'a%%'" % column,
                         self.expression(self.columns(table)))

    def columns(self, table):
        return (TABLES.get(table) or READ_ONLY.get(table) or TEXT[table]).split()

    def select(self, n):
        """A query of n columns, whose order of rows nobody has asked for."""
        one = self.pick(*TABLES, *READ_ONLY)
        columns = ["t1." + c for c in self.columns(one)]
        source = "%s AS t1" % one
        if self.rnd.random() < 0.5:
            two = self.table()
            source += self.pick(" JOIN %s AS t2 ON t1.%s = t2.%s" % (two, self.column(one), self.column(two)),
                                " LEFT JOIN %s AS t2 ON t1.%s = t2.%s" % (two, self.column(one), self.column(two)),
                                ", (SELECT * FROM %s LIMIT 9) AS t2" % two)
            columns += ["t2." + c for c in self.columns(two)]
        what = ", ".join(self.expression(columns) for _ in range(n))
        tail = self.pick("", "", " WHERE %s" % self.expression(columns), " WHERE %s > %s" % (self.rnd.choice(columns), self.literal()),
                         " GROUP BY %s" % self.rnd.choice(columns), " ORDER BY %s" % self.rnd.choice(columns))
        return "SELECT %s%s FROM %s%s LIMIT %d" % (self.pick("", "", "DISTINCT "), what, source, tail, self.rnd.randrange(1, 30))

    # --- statements -----------------------------------------------------------------------------

    def conflict(self):
        return self.pick("", "", "", " OR IGNORE", " OR REPLACE", " OR FAIL", " OR ABORT", " OR ROLLBACK")

    def returning(self, table):
        return self.pick("", "", "", " RETURNING *", " RETURNING %s" % self.expression(self.columns(table)))

    def insert(self):
        table = self.table()
        columns = [c for c in self.columns(table) if self.rnd.random() < 0.7 and (c != "id" or self.rnd.random() < 0.2)] or ["x"]
        columns = "x y z".split() if table == "w" else columns
        rows = ", ".join("(%s)" % ", ".join(self.expression() for _ in columns) for _ in range(self.rnd.randrange(1, 5)))
        upsert = self.pick("", "", "", " ON CONFLICT DO NOTHING", " ON CONFLICT(u) DO UPDATE SET x = excluded.x" if table == "a" else "")
        return "INSERT%s INTO %s(%s) VALUES%s%s%s" % ("" if upsert else self.conflict(), table, ", ".join(columns), rows, upsert,
                                                      self.returning(table))

    def insert_select(self):
        table = self.table()
        columns = [c for c in self.columns(table) if c != "id"]
        return "INSERT%s INTO %s(%s) %s" % (self.conflict(), table, ", ".join(columns), self.select(len(columns)))

    def update(self):
        table = self.table()
        column = self.column(table)
        more = self.pick("", "", "", " FROM b AS o WHERE o.x = %s.%s" % (table, column) if table != "b" else "")
        return "UPDATE%s %s SET %s = %s%s%s" % (self.conflict(), table, column, self.expression(self.columns(table) if not more else ()),
                                                more or " WHERE " + self.condition(table), self.returning(table) if not more else "")

    def delete(self):
        table = self.table()
        if self.rnd.random() < 0.02:
            return "DELETE FROM %s" % table
        return "DELETE FROM %s WHERE %s AND abs(random()) %% 3 = 0%s" % (table, self.condition(table), self.returning(table))

    def text(self):
        table = self.pick(*TEXT)
        words = " ".join(self.rnd.choice(WORDS) for _ in range(self.rnd.randrange(1, 9)))
        return self.pick("INSERT INTO %s(x) VALUES('%s')" % (table, words), "INSERT INTO %s(x) SELECT y FROM b LIMIT 5" % table,
                         "DELETE FROM %s WHERE %s MATCH '%s' AND rowid %% 2" % (table, table, self.rnd.choice(WORDS)),
                         "UPDATE %s SET x = '%s' WHERE rowid = %d" % (table, words, self.rnd.randrange(40)),
                         "INSERT INTO %s(%s) VALUES('%s')" % (table, table, self.pick("optimize", "integrity-check", "rebuild", "merge=4,2")),
                         "INSERT INTO log SELECT 'text', x, %s(%s) FROM %s WHERE %s MATCH '%s'" % (
                             self.pick("snippet", "offsets", "highlight", "bm25", "hex"), table, table, table, self.rnd.choice(WORDS)),
                         "INSERT INTO log SELECT term, doc, cnt FROM temp.vocabulary", "INSERT INTO f5(f5, rank) VALUES('pgsz', 64)")

    def rtree(self):
        return self.pick("INSERT INTO rt VALUES(NULL, %d, %d, 0, 5)" % (self.rnd.randrange(9), self.rnd.randrange(9, 30)),
                         "DELETE FROM rt WHERE x0 > %d AND id %% 3 = 0" % self.rnd.randrange(9),
                         "INSERT INTO b(x, y) SELECT id, x1 FROM rt WHERE x0 < %d" % self.rnd.randrange(9))

    def scratch(self):
        return "s%d" % self.rnd.randrange(8)

    def create_as(self):
        name = self.scratch()
        if self.rnd.random() < 0.3:
            return "DROP TABLE IF EXISTS " + name
        if self.rnd.random() < 0.1:  # names for more than five columns of one name are random
            return "CREATE TABLE %s AS SELECT %s" % (name, ", ".join("%s AS x" % self.literal() for _ in range(self.rnd.randrange(5, 12))))
        return "DROP TABLE IF EXISTS %s; CREATE TABLE %s AS %s" % (name, name, self.select(self.rnd.randrange(1, 4)))

    def ddl(self):
        table, name = self.table(), self.scratch()
        return self.pick("CREATE INDEX IF NOT EXISTS i_%s ON %s(%s)" % (name, table, self.column(table)), "DROP INDEX IF EXISTS i_" + name,
                         "ALTER TABLE %s ADD COLUMN c%d DEFAULT %s" % (name, self.rnd.randrange(9), self.literal()),
                         "ALTER TABLE %s RENAME TO %s" % (name, self.scratch()),
                         "ALTER TABLE %s DROP COLUMN c%d" % (name, self.rnd.randrange(9)),
                         "CREATE TRIGGER IF NOT EXISTS g_%s AFTER %s ON %s BEGIN INSERT INTO log VALUES('%s', %s, %s); END" % (
                             name, self.pick("INSERT", "UPDATE", "DELETE"), table, name, self.expression(), self.expression()),
                         "DROP TRIGGER IF EXISTS g_" + name, "DROP VIEW IF EXISTS v_" + name,
                         "CREATE VIEW v_%s AS %s" % (name, self.select(2)), "INSERT INTO b(x, y) SELECT * FROM v_" + name,
                         "CREATE TABLE %s(x DEFAULT (%s), y)" % (name, self.call()), "INSERT INTO %s(y) VALUES(1)" % name,
                         "CREATE VIRTUAL TABLE IF NOT EXISTS temp.vocabulary USING fts5vocab(main, f5, row)")

    def statistics(self):
        return self.pick("ANALYZE", "ANALYZE b", "DELETE FROM sqlite_stat1", "PRAGMA optimize", "REINDEX",
                         "UPDATE sqlite_stat1 SET stat = '%d %d 1'" % (self.rnd.randrange(1, 9999), self.rnd.randrange(1, 99)),
                         "INSERT INTO sqlite_stat1 VALUES('b', '%s', '%d %d')" % (self.pick("b_x", "b_y"), self.rnd.randrange(9999),
                                                                                 self.rnd.randrange(99)))

    def every_function(self):
        return "INSERT INTO log VALUES('function', %s, %s)" % (self.call(functions=self.functions), self.call())

    def every_pragma(self):
        name = self.rnd.choice(self.pragmas)
        return self.pick("CREATE TABLE %s AS SELECT * FROM pragma_%s" % (self.scratch(), name),
                         "CREATE TABLE %s AS SELECT * FROM pragma_%s('%s')" % (self.scratch(), name, self.pick(*TABLES, "a_x", "b_y")),
                         "INSERT INTO log SELECT 'pragma', quote(t.%s), NULL FROM pragma_%s AS t" % (self.pick(name, "name", "file"), name),
                         "PRAGMA %s" % name, "PRAGMA %s(b)" % name)

    def every_module(self):
        name = self.rnd.choice(self.modules)
        return self.pick("CREATE TABLE %s AS SELECT * FROM %s" % (self.scratch(), name),
                         "CREATE TABLE %s AS SELECT * FROM %s('[1,[2,3]]')" % (self.scratch(), name),
                         "CREATE VIRTUAL TABLE m_%s USING %s(%s)" % (self.scratch(), name, self.pick("x", "main", "f5, row", "f4", "id, x0, x1")),
                         "DROP TABLE IF EXISTS m_" + self.scratch())

    def setting(self):
        name = self.rnd.choice(SETTINGS)
        return "PRAGMA %s=%s" % (name, self.pick("0", "1", "0", "1", "100", "'UTF-16'"))

    def large_rowid(self):
        table = self.pick("a", "b", "c", "log", "k")
        return self.pick("INSERT%s INTO %s(rowid, x) VALUES(9223372036854775807, %s)" % (self.conflict(), table, self.literal()),
                         "INSERT OR IGNORE INTO c(id, x) VALUES(9223372036854775807, 1), (NULL, 2)",
                         "DELETE FROM %s WHERE rowid > 1000000" % table, "UPDATE sqlite_sequence SET seq = %d" % self.rnd.randrange(99))

    def temporary(self):
        return self.pick("CREATE TEMP TABLE tt(x, y); INSERT INTO tt SELECT x, y FROM b; INSERT INTO b(x, y) SELECT x, y FROM tt LIMIT 3",
                         "CREATE TEMP TRIGGER tg AFTER INSERT ON a BEGIN INSERT INTO log VALUES('temp', new.id, 1); END; "
                         "DELETE FROM a WHERE 0",
                         "ATTACH ':memory:' AS m; CREATE TABLE m.t AS SELECT x FROM b; INSERT INTO b(x) SELECT x FROM m.t LIMIT 3",
                         "CREATE TEMP VIEW now AS SELECT 1 AS x, 2 AS y; SELECT * FROM now")

    def trim(self):
        """So that joins stay quick."""
        table = self.pick(*TABLES)
        key = "x" if table == "w" else "rowid"
        return "DELETE FROM %s WHERE %s NOT IN (SELECT %s FROM %s ORDER BY random() LIMIT 100) OR length(x) > 1000" % (table, key, key, table)

    def query(self):
        return self.select(2)

    def vacuum(self):
        return self.pick("VACUUM", "PRAGMA incremental_vacuum", "PRAGMA user_version=%d" % self.rnd.randrange(9), "PRAGMA integrity_check",
                         "EXPLAIN QUERY PLAN " + self.select(1))

    def statement(self):
        return self.rnd.choices([k for _, k in self.kinds], [n for n, _ in self.kinds])[0]()

    def request(self):
        """Parameters of /db/execute, and its statements."""
        statements = [self.statement() for _ in range(self.rnd.randrange(1, 7))]
        roll = self.rnd.random()
        if roll < 0.2:
            return "&transaction", statements
        if roll < 0.3:
            middle = self.pick("; ", "; SAVEPOINT s; ", "; ROLLBACK TO s; ", "; RELEASE s; ")
            return "", ["BEGIN%s; SAVEPOINT s; %s; %s" % (self.pick("", " IMMEDIATE"), middle.join(statements), self.pick("COMMIT", "COMMIT", "ROLLBACK"))]
        return "", statements


class Plans:
    """The same few statements again and again, on small tables whose statistics, indexes and neighbours change, or
    nearly do: which rows they find, and in which order, follows from a plan, and that from what SQLite keeps in memory.
    Each takes parameters, by which it is planned, too."""

    TABLES, COLUMNS = "pqrs", "abcd"
    VALUES = ["a%", "b", "%b", "x", "ab%", "A%", "w1%", "w", "3", "_b%", None, 1, 1, 1] + list(range(12))

    def __init__(self, rnd):
        self.rnd = rnd
        self.pick = rnd.choice
        self.again = [self.finding() for _ in range(60)]

    def term(self, *names):
        name, other, one, two = self.pick(names), names[0], self.pick(self.COLUMNS), self.pick(self.COLUMNS)
        return "%s.%s %s" % (name, one, self.pick(["= ?", "> ?", "< ?", "LIKE ?", "GLOB ?", "IN (?, ?)", "IS NOT NULL",
                                                  "BETWEEN ? AND ?", "= 1", "= %s.%s" % (other, two)]))

    def finding(self):
        """A statement whose rows nobody has ordered."""
        table, column = self.pick(self.TABLES), self.pick(self.COLUMNS)
        if self.rnd.random() < 0.4:
            return self.pick(["UPDATE %s SET %s = ? WHERE id IN (SELECT x.id FROM %s AS x WHERE %s LIMIT 2)" % (table, column, table, self.term("x")),
                              "DELETE FROM %s WHERE id = (SELECT x.id FROM %s AS x WHERE %s LIMIT 1)" % (table, table, self.term("x")),
                              "UPDATE %s AS x SET %s = ? WHERE %s LIMIT 1" % (table, column, self.term("x"))])
        if self.rnd.random() < 0.1:
            return self.pick(["UPDATE vw SET a = ? WHERE b = ?",
                              "INSERT INTO found(x) SELECT x.a || y.id FROM vw AS x LEFT JOIN %s AS y ON x.b = y.%s LIMIT 7" % (table, column),
                              "INSERT INTO found(x) SELECT name FROM pragma_table_list LIMIT 9",
                              "REPLACE INTO %s(a, b, c, d) VALUES(?, ?, ?, ?)" % table])
        names = "xyz"[:self.rnd.randrange(1, 4)]
        terms = ["%s.%s = %s.%s" % (a, self.pick(self.COLUMNS), b, self.pick(self.COLUMNS)) for a, b in zip(names, names[1:])]
        terms += [self.term(*names) for _ in range(self.rnd.randrange(3))]
        return "INSERT INTO found(x) SELECT x.a || ',' || x.id || ',' || %s.id FROM %s%s%s LIMIT %d" % (
            names[-1], self.pick([", ", " JOIN "]).join("%s AS %s" % (self.pick(self.TABLES), n) for n in names),
            " WHERE " + self.pick([" AND ", " AND ", " OR "]).join(terms) if terms else "", self.pick(["", "", " GROUP BY x.b", " ORDER BY x.c"]),
            self.rnd.randrange(1, 30))

    def create(self, table):
        unique = ["UNIQUE(%s)" % ", ".join(self.rnd.sample(self.COLUMNS, self.rnd.randrange(2, 4))) for _ in range(self.rnd.randrange(3))]
        if self.rnd.random() < 0.3:
            unique.append("FOREIGN KEY(%s) REFERENCES %s(id) ON DELETE %s" % (self.pick(self.COLUMNS), self.pick(self.TABLES),
                                                                              self.pick(["CASCADE", "SET NULL", "RESTRICT"])))
        return "CREATE TABLE %s(%s)" % (table, ", ".join(["id INTEGER PRIMARY KEY", *self.COLUMNS, *unique]))

    def fill(self, table, rows):
        def value():
            return self.pick(["1", "2", "3", "NULL", "'a%d'" % self.rnd.randrange(5), "'ab%d'" % self.rnd.randrange(30),
                              "'w%d'" % self.rnd.randrange(30), str(self.rnd.randrange(100))])
        return "INSERT OR IGNORE INTO %s(a, b, c, d) VALUES%s" % (
            table, ", ".join("(%s)" % ", ".join(value() for _ in self.COLUMNS) for _ in range(rows)))

    def index(self):
        columns = ", ".join(self.rnd.sample(self.COLUMNS, self.pick([1, 2])))
        return "CREATE INDEX i%d ON %s(%s)%s" % (self.rnd.randrange(6), self.pick(self.TABLES), columns, self.pick(["", "", " WHERE a = 1"]))

    def change(self):
        """What may touch the schema, or what SQLite knows of it."""
        table, name = self.pick(self.TABLES), self.rnd.randrange(6)
        return self.pick([
            "CREATE TABLE IF NOT EXISTS k%d(a, b UNIQUE)" % name, "DROP TABLE k%d" % name, "CREATE TABLE %s(x)" % table,
            "CREATE TABLE n%d(a)" % self.rnd.randrange(999), "CREATE TABLE m%d(id INTEGER PRIMARY KEY AUTOINCREMENT)" % name,
            self.index(), self.index(), "DROP INDEX i%d" % name, "ALTER TABLE %s ADD COLUMN e%d" % (table, self.rnd.randrange(50)),
            "ALTER TABLE %s RENAME TO %s2" % (table, table), "ALTER TABLE %s2 RENAME TO %s" % (table, table),
            "ANALYZE", "ANALYZE " + table, "ANALYZE sqlite_schema", "PRAGMA optimize", "REINDEX " + table, "VACUUM",
            "DELETE FROM sqlite_stat1 WHERE tbl = '%s'" % table, "DROP TABLE sqlite_stat1",
            "UPDATE sqlite_stat1 SET stat = '%d %d 1 1' WHERE rowid = %d" % (self.pick([5, 5000]), self.pick([1, 5]), self.rnd.randrange(9)),
            "INSERT INTO sqlite_stat1 VALUES('%s', 'sqlite_autoindex_%s_1', '%d 3 1 1')" % (table, table, self.pick([7, 70000])),
            "CREATE VIEW vw AS SELECT x.a, y.b FROM %s AS x JOIN q AS y ON x.a = y.b" % table, "DROP VIEW vw",
            "CREATE TRIGGER vu INSTEAD OF UPDATE ON vw BEGIN UPDATE %s SET a = new.a WHERE b = old.b; END" % table,
            "CREATE TABLE y%d AS SELECT x.a, y.id FROM %s AS x, q AS y WHERE x.b = y.b LIMIT 5" % (name, table),
            "CREATE TRIGGER IF NOT EXISTS gg AFTER UPDATE ON %s BEGIN "
            "INSERT INTO found(x) SELECT a FROM q WHERE b = new.b LIMIT 1; END" % table, "DROP TRIGGER gg",
            "PRAGMA %s=%d" % (self.pick(["foreign_keys", "reverse_unordered_selects", "automatic_index", "case_sensitive_like"]),
                              self.rnd.randrange(2))])

    def changes(self):
        """The same, and some that are taken back, only explained, or have an error."""
        return self.pick([
            ("", ["EXPLAIN " + self.pick([self.change(), self.index()])]), ("", [self.pick([self.change(), self.index()]) + " nonsense"]),
            ("", [self.change(), self.change()]),
            ("&transaction", [self.change(), self.pick(self.again), self.change(), "INSERT INTO nowhere VALUES(1)"]),
            ("", ["BEGIN; %s; %s; ROLLBACK" % (self.change(), self.change())]),
            ("", ["SAVEPOINT u; %s; %s; ROLLBACK TO u; %s; RELEASE u" % (self.change(), self.change(), self.change())])])

    def bind(self, sql):
        return [sql] + [self.pick(self.VALUES) for _ in range(sql.count("?"))]

    def begin(self):
        """The first request, before all others."""
        return "", ["CREATE TABLE found(n INTEGER PRIMARY KEY, x)", *map(self.create, self.TABLES),
                    *(self.fill(t, self.pick([3, 15, 40])) for t in self.TABLES)]

    def request(self):
        """As Generator's; a statement may be a list, with its parameters."""
        roll = self.rnd.random()
        if roll < 0.01:
            return "", ["DELETE FROM found"]
        if roll < 0.05:
            return "", [self.pick(["ANALYZE", "PRAGMA optimize"])]
        if roll < 0.12:
            return self.changes()
        if roll < 0.2:
            return "", [self.fill(self.pick(self.TABLES), self.pick([1, 3, 6]))]
        return self.pick(["", "", "", "", "&transaction"]), [self.bind(self.pick(self.again)) for _ in range(self.pick([1, 1, 2, 4]))]


class Views:
    """Views that take longer to prepare than to run, and what else SQLite works out where a statement needs it first, with
    budgets about as large as that: what a statement costs must not depend on those before it."""

    COLUMNS = ["c%d" % i for i in range(12)]
    TABLES = ["t0", "t1", "t2"]

    def __init__(self, rnd):
        self.rnd = rnd
        self.pick = rnd.choice
        self.views = []

    def begin(self):
        columns = ", ".join(self.COLUMNS)
        return "", [*("CREATE TABLE %s(%s)" % (t, columns) for t in self.TABLES), "CREATE TABLE u(x, y)",
                    *("INSERT INTO %s(c0, c1, c2) VALUES(1, 2, 3), (2, 3, 4)" % t for t in self.TABLES),
                    "PRAGMA foreign_keys=1", "CREATE TABLE p(id INTEGER PRIMARY KEY, x UNIQUE)",
                    *("CREATE TABLE k%d(a REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE, b REFERENCES p(x) ON DELETE SET NULL)" % i for i in range(30))]

    def expression(self):
        a, b = self.pick(self.COLUMNS), self.pick(self.COLUMNS)
        return self.pick([a, "abs(%s) + 1" % a, "coalesce(%s, %s)" % (a, b), "CASE WHEN %s = 1 THEN %s ELSE 3 END" % (a, b), "%s IN (1, 2, 3, 4, 5)" % a,
                          "(SELECT max(c1) FROM %s WHERE c0 = %s)" % (self.pick(self.TABLES), a), "json_extract('[1,2]', '$[0]') + " + a])

    def view(self):
        few = self.rnd.random() < 0.5
        sources = self.TABLES * 3 + self.views[-1:] if few else self.TABLES

        def select():
            return "SELECT %s FROM %s%s" % (", ".join("%s AS %s" % (self.expression(), c) for c in self.COLUMNS), self.pick(sources),
                                            self.pick([" WHERE %s > 0" % self.pick(self.COLUMNS), "", " GROUP BY c1"]))
        text = " UNION ALL ".join(select() for _ in range(self.pick([1, 1, 2, 4] if few else [3, 8, 25])))
        self.views.append("v%d" % self.rnd.randrange(1000))
        return "CREATE VIEW %s AS %s" % (self.views[-1], text)

    def change(self):
        view = self.pick(self.views)
        return self.pick([self.view, self.view, lambda: "CREATE TABLE n%d(a)" % self.rnd.randrange(1000), lambda: "ANALYZE", lambda: "DELETE FROM u",
                          lambda: "DROP VIEW " + self.views.pop(self.rnd.randrange(1, len(self.views))) if len(self.views) > 5 else self.view(),
                          lambda: "DROP TRIGGER IF EXISTS " + view,  # it has the name of the view
                          lambda: "CREATE TRIGGER %s AFTER INSERT ON %s BEGIN INSERT INTO u SELECT c1, c2 FROM %s LIMIT 1; END" % (
                              view, self.pick(self.TABLES), self.pick(self.views)),
                          lambda: "CREATE TRIGGER i_%s INSTEAD OF INSERT ON %s BEGIN INSERT INTO u VALUES(new.c1, 1); END" % (view, view)])()

    def statement(self):
        view, other = self.pick(self.views), self.pick(self.views)
        return self.pick([
            "INSERT INTO u SELECT c1, c2 FROM %s LIMIT 2" % view, "INSERT INTO u SELECT count(*), 1 FROM " + view,
            "UPDATE u SET x = (SELECT %s FROM %s LIMIT 1) WHERE rowid = 1" % (self.pick(self.COLUMNS), view),
            "INSERT INTO %s(c1) VALUES(1)" % self.pick([*self.TABLES, view]), "DELETE FROM u WHERE x IN (SELECT c2 FROM %s LIMIT 3) AND rowid > 40" % view,
            "WITH q AS (SELECT * FROM %s) INSERT INTO u SELECT q.c1, z.c2 FROM q, %s AS z LIMIT 2" % (view, other),
            "INSERT INTO u SELECT nosuch, 1 FROM " + view, "INSERT INTO u VALUES(1, 2)", "DELETE FROM %s WHERE rowid > 20" % self.pick(self.TABLES),
            "INSERT INTO u SELECT count(*), 1 FROM pragma_table_info('%s')" % view, "INSERT INTO u SELECT value, 1 FROM json_each('[1,2]')",
            "INSERT OR IGNORE INTO p VALUES(%d, 1)" % self.rnd.randrange(5), "DELETE FROM p", "UPDATE p SET id = id + 1, x = 2", "PRAGMA table_info(%s)" % view])

    def request(self):
        """As Generator's, with the steps that it may take."""
        if not self.views or self.rnd.random() < 0.12:
            return "", [self.change() if self.views else self.view()], 0
        steps = int(10 ** self.rnd.uniform(2.5, 5.3)) if self.rnd.random() < 0.8 else 0
        return self.pick(["", "", "&transaction"]), [self.statement() for _ in range(self.pick([1, 1, 1, 2, 3]))], steps
