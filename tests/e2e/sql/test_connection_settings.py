"""Connection settings, TEMP objects and node-local reads, compared with plain SQLite."""
import os
import random
import sqlite3

import pytest

SWITCHES = ("foreign_keys", "defer_foreign_keys", "recursive_triggers", "ignore_check_constraints",
            "case_sensitive_like", "reverse_unordered_selects", "legacy_alter_table", "automatic_index")
AUTHOR = "(id INTEGER PRIMARY KEY, name CHECK (name != 'bad'))"
SCHEMA = ("CREATE TABLE author" + AUTHOR,
          "CREATE TABLE book(id INTEGER PRIMARY KEY, author REFERENCES author ON DELETE CASCADE)",
          "CREATE TABLE chain(n)",
          "CREATE TRIGGER more AFTER INSERT ON chain WHEN new.n > 0 BEGIN INSERT INTO chain VALUES(new.n - 1); END",
          "INSERT INTO author VALUES(1, 'Ann')", "INSERT INTO book VALUES(1, 1)")
REBUILD = ("CREATE TABLE a2" + AUTHOR, "INSERT INTO a2 SELECT id, name FROM author", "DROP TABLE author",
           "ALTER TABLE a2 RENAME TO author")
OBJECTS = "SELECT type, name, tbl_name FROM sqlite_schema ORDER BY name"
OVERFLOW = "abs(-9223372036854775807 - 1)"


class Connection:
    """A minimal client: it returns "settings" and "tx" to the server."""

    def __init__(self, node):
        self.node, self.settings, self.tx = node, "", None

    def __call__(self, sql):
        """The rows, or the error text."""
        tx = self.tx or (sql == "BEGIN" and "new")
        response = self.node.post(f"/db/request?exact&settings={self.settings}" + (f"&tx={tx}" if tx else ""), [sql])
        result, = response.results
        self.settings, self.tx = response.json.get("settings", self.settings), response.json.get("tx")
        return result.get("error") or result.get("values", [])

    def run(self, *statements):
        for sql in statements:
            assert self(sql) == [], sql


def in_sqlite(db, sql):
    try:
        return [list(row) for row in db.execute(sql)]
    except sqlite3.Error as e:
        return str(e)


def random_statements(rng, in_transaction):
    n, name = rng.randrange(6), rng.choice(("Ann", "ann", "bad", "Bob"))
    switch, value = rng.choice(SWITCHES + SWITCHES[:2]), rng.choice(("=ON", "=1", "('yes')", " = off", "(0)"))
    choices = [[f"PRAGMA {switch}{value}"]] * 6 + [
        [f"PRAGMA {switch}"], [f"PRAGMA user_version={n}"], ["PRAGMA user_version"], [f"PRAGMA analysis_limit={n}"],
        ["SELECT *, typeof(sqlite_version()), (SELECT count(*) FROM chain)"
         " FROM pragma_foreign_keys, pragma_legacy_alter_table, pragma_analysis_limit"],
        [f"INSERT INTO author(id, name) VALUES({n}, '{name}')"], [f"INSERT INTO book(author) VALUES({n})"],
        [f"INSERT INTO book(author) VALUES({n})", f"INSERT OR IGNORE INTO author(id) VALUES({n})"],
        [f"DELETE FROM author WHERE id = {n}"], [f"INSERT INTO chain VALUES({n})"],
        ["UPDATE author SET name = name || '!' WHERE name LIKE 'a%'"], ["SELECT * FROM book"],
        ["SELECT name FROM author WHERE name LIKE 'a%' ORDER BY id"], ["SELECT * FROM missing"],
        [f"SELECT sqlite_version(), {OVERFLOW} FROM (SELECT count(*) FROM chain)"],
        REBUILD, ["CREATE VIEW names AS SELECT name FROM author", *REBUILD, "DROP VIEW names", REBUILD[-1]],
        [f"ALTER TABLE book ADD c{n} DEFAULT {n}"], [f"CREATE INDEX i{n} ON chain(n)"], [f"DROP INDEX i{n}"]]
    if in_transaction:
        choices += [[f"SAVEPOINT s{n % 2}"], [f"ROLLBACK TO s{n % 2}"], [f"RELEASE s{n % 2}"],
                    ["CREATE TEMP TABLE keep AS SELECT id FROM author"], ["INSERT INTO chain SELECT id FROM keep"],
                    ["SELECT * FROM keep"], ["DROP TABLE keep"]] * 2
    return rng.choice(choices)


def random_script(rng):
    """Statements that leave no transaction and no TEMP table behind."""
    if rng.random() < 0.7:
        return random_statements(rng, False)
    body = [sql for _ in range(rng.randrange(12)) for sql in random_statements(rng, True)]
    return ["BEGIN", *body, "DROP TABLE IF EXISTS temp.keep", rng.choice(("COMMIT", "COMMIT", "ROLLBACK"))]


def assert_no_divergence(cluster):
    cluster.leader().write("CREATE TABLE done(a)")
    for kind, name, _ in cluster.wait_same(OBJECTS):
        if kind == "table":
            cluster.wait_same(f"SELECT * FROM {name} ORDER BY rowid")
    for node in cluster.nodes:
        assert "differ" not in node.log()


@pytest.mark.exhaustive
@pytest.mark.soak("1")
@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(n, marks=pytest.mark.soak) for n in range(2, 20))])
def test_random_connection_scripts_match_sqlite(cluster, directory, seed):
    rng, keys = random.Random(seed), seed % 2
    cluster.start(3, *["-fk"] * keys)
    pairs = [(Connection(node), sqlite3.connect(os.path.join(directory, "plain"), isolation_level=None,
                                                cached_statements=0)) for node in cluster.nodes]

    def compare(pair, sql):
        print(pairs.index(pair), sql)
        assert pair[0](sql) == in_sqlite(pair[1], sql), f"seed {seed}: {sql}"
        assert bool(pair[0].tx) == pair[1].in_transaction

    for _, plain in pairs:
        plain.executescript(f"PRAGMA foreign_keys={keys}; PRAGMA synchronous=OFF")
    for sql in SCHEMA:
        compare(pairs[0], sql)
    for _ in range(150):
        pair = rng.choice(pairs)
        compare(pair, OBJECTS)
        script = [*random_script(rng), *random_script(rng)]
        if "DROP TABLE author" in script:  # it cascades only with keys that the connection has chosen
            compare(pair, f"PRAGMA foreign_keys={in_sqlite(pair[1], 'PRAGMA foreign_keys')[0][0]}")
        for sql in script:
            compare(pair, sql)
            if sql == "COMMIT" and pair[0].tx:  # a deferred foreign key is violated
                compare(pair, "ROLLBACK")
    cluster.follower().kill().start()
    for table in "author", "book", "chain":
        compare(pairs[0], f"SELECT rowid, * FROM {table} ORDER BY rowid")
    assert_no_divergence(cluster)


def test_settings_are_private_and_survive_replay(running):
    running.execute("PRAGMA foreign_keys=ON", *SCHEMA)
    db = Connection(running)
    db.run("PRAGMA foreign_keys=OFF", "BEGIN", *REBUILD, "COMMIT", "INSERT INTO book VALUES(2, 9)")
    assert db.settings == "foreign_keys=0"
    for _ in range(2):
        assert "FOREIGN KEY" in running.execute("INSERT INTO book VALUES(3, 9)", errors=True)[0]["error"]
        assert running.one("PRAGMA foreign_keys") == 1
        assert running.query("SELECT id FROM book") == [[1], [2]]
        running.kill().start()


def test_a_write_returns_its_settings_again_when_it_is_retried(node):
    node.start("-fk").execute(*SCHEMA)
    script, key = ["PRAGMA foreign_keys=OFF; PRAGMA case_sensitive_like=ON", *REBUILD], {"Idempotency-Key": "k"}
    for _ in range(2):
        response = node.post("/db/execute?settings", script, headers=key)
        assert response.json["settings"] == "foreign_keys=0,case_sensitive_like=1"
    assert node.one("SELECT count(*) FROM book") == 1
    node.execute("DELETE FROM author WHERE name LIKE 'a%'")
    assert node.one("SELECT count(*) FROM book") == 0


def test_pragmas_in_a_transaction_need_no_settings_parameter(node):
    node.start().execute(*SCHEMA, "CREATE VIEW names AS SELECT name FROM author")
    tx = "new"
    for sql in "BEGIN", "PRAGMA foreign_keys=ON", "PRAGMA legacy_alter_table=ON", *REBUILD, "COMMIT":
        response = node.post("/db/execute?tx=" + tx, [sql])
        assert "error" not in response.results[0] and "settings" not in response.json
        tx = response.json.get("tx")
    assert node.query("SELECT * FROM names, book, pragma_legacy_alter_table") == [["Ann", 1, 1, 0]]


def test_invalid_settings_are_refused(node):
    node.start()
    for text in "foreign_keys", "foreign_keys=2", "foreign_keys=1x", "x=1", ",", "&queue", "&nofk":
        assert node.post("/db/execute?settings=" + text, ["CREATE TABLE t(a)"]).status == 400, text
    assert node.query(OBJECTS) == []


def test_node_local_values_can_be_read_but_not_stored(cluster):
    leader = cluster.start(3, "-on-disk").leader()
    leader.execute("CREATE TABLE t(a)")
    for sql in ("SELECT sqlite_version(), sqlite_compileoption_used('ENABLE_FTS5')",
                "SELECT * FROM pragma_page_count('main'), pragma_integrity_check('t'), pragma_quick_check",
                "WITH o AS (SELECT * FROM pragma_compile_options) SELECT count(*) FROM o"):
        assert leader.post("/db/request", ["DELETE FROM t", sql]).results[1].get("values") == leader.query(sql)
        for write in f"CREATE TABLE u AS {sql}", f"WITH x AS MATERIALIZED ({sql}) INSERT INTO t SELECT count(*) FROM x":
            assert "a write" in leader.post("/db/request", [write]).results[0]["error"]
    path = leader.one("SELECT file FROM pragma_database_list WHERE seq = 0")
    fails_on_leader = [f"SELECT {OVERFLOW.replace('- 1', '- (file = ?)')} FROM pragma_database_list", path]
    results = leader.post("/db/request?transaction", [fails_on_leader, "INSERT INTO t VALUES(1)"],
                          headers={"Idempotency-Key": "k"}).results
    assert results[0] == {"error": "integer overflow"}
    assert_no_divergence(cluster)


@pytest.mark.parametrize("sql, status", [("SELECT sqlite_version(), * FROM pragma_page_count", 200),
                                         ("SELECT sqlite_version(), count(*) FROM book", 200),
                                         ("SELECT sqlite_version(), count(*) FROM sqlite_master", 200),
                                         ("SELECT sqlite_version(), count(*) FROM chain", 409),
                                         ("SELECT count(*) FROM chain, pragma_page_count", 409)])
def test_a_node_local_read_conflicts_only_through_the_tables_it_reads(node, sql, status):
    node.start().execute(*SCHEMA)
    response = node.post("/db/request?tx", [sql, "DELETE FROM book"])
    assert response.results[0]["values"]
    node.execute("INSERT INTO chain VALUES(0)")
    assert node.post("/db/request?tx=" + response.json["tx"], ["COMMIT"]).status == status


@pytest.mark.parametrize("write, table, other, status", [
    ("DELETE FROM book", "author", "INSERT INTO chain VALUES(0)", 200),
    ("DELETE FROM book", "sqlite_schema", "CREATE TABLE u(a)", 409),
    ("UPDATE author SET name = (SELECT count(*) FROM chain)", "author", "INSERT INTO chain VALUES(0)", 409),
    ("UPDATE book SET id = 2", "author", "INSERT INTO chain VALUES(0)", 409)])
def test_a_node_local_read_after_a_write_conflicts_only_if_it_may_differ(node, write, table, other, status):
    node.start().execute(*SCHEMA, "CREATE TRIGGER g AFTER UPDATE ON book WHEN (SELECT count(*) FROM chain) BEGIN DELETE FROM author; END")
    tx = node.post("/db/request?tx", [write, f"SELECT sqlite_version(), * FROM {table}"]).json["tx"]
    node.execute(other)
    assert node.post("/db/request?tx=" + tx, ["COMMIT"]).status == status


@pytest.mark.exhaustive
def test_a_temp_object_that_shadows_a_real_one_does_not_end_silently(cluster):
    node = cluster.start(3).follower()
    node.execute(*SCHEMA)
    db, shadow, write = Connection(node), "CREATE TEMP TABLE Book(a)", "INSERT INTO chain VALUES(0)"
    for body in ([shadow], [write, shadow], ["CREATE TEMP VIEW book AS SELECT 1"], ["CREATE TEMP TABLE u(a)", "CREATE TABLE u(a)"],
                 ["CREATE TABLE temp.u(a)", "ALTER TABLE u RENAME TO book"], [shadow, "SAVEPOINT s", "DROP TABLE book", "ROLLBACK TO s"]):
        db.run("BEGIN", *body)
        assert "shadows a name in main" in db("COMMIT") and not db.tx, body
    assert "nothing was applied" in node.post("/db/execute?settings&transaction", [write, shadow, "DELETE FROM book"]).json["error"]
    assert "TEMP table Book shadows" in node.post("/db/request?settings", [shadow, "DELETE FROM book"]).json["error"]
    assert db("SELECT * FROM chain") == []
    db.run("BEGIN", shadow, write, "DELETE FROM book", "DROP TABLE book", "CREATE TEMP TABLE more(a)", "COMMIT")
    assert "error" not in node.post("/db/execute?settings=discard_temp=1", [shadow, write]).text
    assert db("SELECT count(*) FROM chain, book") == [[2]]
    assert_no_divergence(cluster)


def test_query_only_and_wal_checkpoint_match_sqlite(cluster):
    node = cluster.start(3).follower()
    db, plain, write = Connection(node), sqlite3.connect(":memory:", isolation_level=None), "INSERT INTO t VALUES(1)"
    node.execute("CREATE TABLE other(a)")
    for sql in ("CREATE TABLE t(a)", "PRAGMA wal_checkpoint", "PRAGMA main.wal_checkpoint(TRUNCATE)", "PRAGMA query_only",
                "PRAGMA query_only=ON", "PRAGMA query_only", write, "DROP TABLE t", "PRAGMA user_version=1", "BEGIN", write,
                "PRAGMA query_only(0)", write, "PRAGMA query_only=1", "PRAGMA query_only", "COMMIT", write,
                "PRAGMA query_only=off", write, "SELECT * FROM t"):
        assert db(sql) == in_sqlite(plain, sql), sql
        node.execute("INSERT INTO other VALUES(1)")
    assert_no_divergence(cluster)


def test_temp_triggers_views_and_virtual_tables_work_in_a_transaction(node):
    node.start().execute(*SCHEMA)
    Connection(node).run("BEGIN", "CREATE VIRTUAL TABLE temp.f USING fts5(a)", "INSERT INTO f VALUES('x y')",
                         "CREATE TEMP VIEW hits AS SELECT count(*) FROM f('y')",
                         "CREATE TEMP TRIGGER g AFTER DELETE ON book BEGIN INSERT INTO chain SELECT * FROM hits; END",
                         "DELETE FROM book", "COMMIT", "INSERT INTO book VALUES(1, 1)", "DELETE FROM book")
    assert node.query("SELECT n FROM chain") == [[1], [0]]


def test_a_large_temp_table_ends_with_its_transaction(running):
    db = Connection(running)
    db.run("BEGIN", "CREATE TEMP TABLE big AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 8000)"
           " SELECT i, zeroblob(1000) FROM n", "CREATE TABLE t AS SELECT count(*) FROM big", "COMMIT")
    assert db("SELECT * FROM t") == [[8000]]
    assert db("DELETE FROM big") == "no such table: big"
