"""Permissions that name tables [table-permissions]."""
import contextlib
import json
import os
import random
import sqlite3

import hrana
import peer
import pytest
from activity import listed
from conftest import run, wait_until
from followers import Stream
from json_connection import Connection
from limited_users import LEADER_ROUTES, READ_ROUTES, ROUTES, User, change_users, start
from releases import backup_config, wait_equal_hashes
from test_watch import Watcher

CANARY, CANARY_ID = "canary", 918273645
OWN = ["query:app_*", "query:Report", "query:*_content", "execute:app_*", "schema:app_*", "execute:inbox", "query:shared", "changes", "status"]
USERS = {"app": OWN, "analyst": ["query:report"], "migrator": ["query", "execute:app_*", "schema:app_*"]}
SCHEMA = [
    "CREATE TABLE app_t(id INTEGER PRIMARY KEY, v)", "INSERT INTO app_t VALUES(1, 'mine')",
    "CREATE TABLE shared(id INTEGER PRIMARY KEY, v)", "CREATE TABLE inbox(v)",
    "CREATE TABLE secret(id INTEGER PRIMARY KEY, v)", "CREATE INDEX secret_v ON secret(v)",
    "CREATE TRIGGER secret_t AFTER UPDATE ON secret BEGIN SELECT 1; END",
    "CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES shared)", f"INSERT INTO counted VALUES({CANARY_ID}, 7)",
    "CREATE VIRTUAL TABLE docs USING fts5(v)", f"INSERT INTO docs VALUES('{CANARY}')",
    "CREATE TABLE embedded(id INTEGER PRIMARY KEY, e F32_BLOB(2))", "CREATE INDEX app_e ON embedded(libsql_vector_idx(e))",
    f"INSERT INTO embedded VALUES({CANARY_ID}, '[1,0]')",
    "CREATE VIEW report AS SELECT id, v FROM secret WHERE EXISTS (SELECT 1 FROM app_t a WHERE a.id = secret.id)",
    "CREATE VIEW hidden AS SELECT * FROM secret", "ANALYZE secret",
    f"INSERT INTO secret VALUES(1, '$.public'), ({CANARY_ID}, '{CANARY}')",
]
# The first of each list runs in the quick tier.
READS = [
    "SELECT * FROM secret", "SELECT count(*) FROM main.SECRET", "SELECT 1 FROM app_t NATURAL JOIN secret", "SELECT * FROM hidden",
    "WITH report AS MATERIALIZED (SELECT v FROM secret) SELECT * FROM report", "SELECT (1, 2) IN secret", "EXPLAIN SELECT * FROM secret",
    "SELECT * FROM docs('canary')", "SELECT * FROM docs_content", "SELECT * FROM sqlite_sequence", "SELECT * FROM sqlite_stat1",
    "SELECT * FROM dbstat", "SELECT * FROM vector_top_k('app_e', '[1,0]', 1)", "PRAGMA foreign_key_check(counted)",
    "SELECT * FROM pragma_foreign_key_check('counted')", "PRAGMA integrity_check", "PRAGMA quick_check(secret)",
    "SELECT * FROM pragma_integrity_check", "SELECT rtreecheck('secret')", "SELECT * FROM inbox",
]
WRITES = [
    "INSERT INTO app_t SELECT * FROM secret", "INSERT INTO secret VALUES(5, 5)", "UPDATE secret SET v = 0", "DELETE FROM secret",
    "REPLACE INTO shared VALUES(1, 1)", "UPDATE app_t SET v = s.v FROM secret s", "DELETE FROM app_t RETURNING (SELECT max(v) FROM secret)",
    "INSERT INTO app_t VALUES(1, 1) ON CONFLICT DO UPDATE SET v = (SELECT max(v) FROM secret)", "INSERT INTO inbox VALUES(1) RETURNING *",
    "DELETE FROM inbox WHERE v", "UPDATE inbox SET v = v + 1", "UPDATE inbox SET v = oid",
    "INSERT INTO docs(docs) VALUES('rebuild')",
    "UPDATE sqlite_sequence SET name = 'app_t' WHERE name = 'counted'", "UPDATE sqlite_sequence SET name = 'counted' WHERE name = 'app_t'",
    "DELETE FROM sqlite_sequence WHERE name IN ('app_t', 'counted')", "DELETE FROM sqlite_sequence", "DELETE FROM sqlite_stat1",
]
DEFINITIONS = [
    "DROP TABLE secret", "DROP VIEW report", "DROP INDEX secret_v", "DROP TRIGGER secret_t", "DROP TABLE docs", "CREATE TABLE other(v)",
    "CREATE TABLE app_x AS SELECT * FROM secret", "CREATE TEMP TABLE x AS SELECT * FROM secret", "CREATE INDEX app_x ON shared(v)",
    "ALTER TABLE secret RENAME TO app_x", "ALTER TABLE app_t RENAME TO other", "ALTER TABLE shared ADD x", "ALTER TABLE secret DROP v",
    "ALTER TABLE secret RENAME v TO w", "ALTER TABLE secret ALTER v SET NOT NULL", "ALTER TABLE app_t ADD x REFERENCES secret",
    "CREATE TABLE app_x(v REFERENCES later)", "CREATE VIEW app_x AS SELECT * FROM later", "CREATE VIEW app_x AS SELECT * FROM dbstat",
    "CREATE VIEW app_x AS WITH secret AS (SELECT 1) SELECT * FROM main.secret", "CREATE VIEW app_x AS SELECT rtreecheck('secret')",
    "CREATE VIEW app_x AS SELECT (WITH secret AS (SELECT 1) SELECT * FROM secret), v FROM secret",
    "CREATE VIEW app_x AS SELECT 1 FROM app_t JOIN shared ON (SELECT v FROM secret)",
    "CREATE TRIGGER app_x AFTER INSERT ON shared BEGIN SELECT 1; END", "CREATE TRIGGER app_x AFTER INSERT ON app_t BEGIN DELETE FROM shared; END",
    "CREATE TRIGGER app_x AFTER INSERT ON app_t WHEN (SELECT v FROM secret) BEGIN SELECT 1; END",
    "CREATE TEMP TRIGGER x AFTER INSERT ON secret BEGIN SELECT 1; END",
    "CREATE VIRTUAL TABLE app_x USING fts5(v, content=secret)", "CREATE VIRTUAL TABLE app_x USING FTS5(v, C = 'secret')",
    'CREATE VIRTUAL TABLE app_x USING fts4(v, content="secret")', "CREATE VIRTUAL TABLE app_x USING fts5vocab(docs, row)",
    "CREATE VIRTUAL TABLE app_x USING fts4(v, compress=trim, UNCOMPRESS='rtreecheck')",
    "CREATE VIRTUAL TABLE temp.x USING fts5vocab(main, docs, row)", "CREATE VIRTUAL TABLE temp.x USING dbstat",
    "CREATE VIRTUAL TABLE temp.x USING fts5(v, content=app_v)", "ATTACH ':memory:' AS x", "VACUUM", "ANALYZE", "REINDEX", "PRAGMA optimize",
    "PRAGMA user_version = 3", "PRAGMA auto_vacuum = 1",
]


@pytest.fixture(autouse=True)
def no_handover(cluster):
    yield
    cluster.kill()


@pytest.fixture
def leader(cluster, tmp_path):
    node = start(cluster, tmp_path, USERS)
    node.execute(*SCHEMA)
    return node


@pytest.fixture
def app(leader):
    return User(leader, "app")


def contents(node):
    return node.get("/db/backup?fmt=sql").text, node.one("PRAGMA user_version")


def assert_hides(text, what):
    assert CANARY not in text and str(CANARY_ID) not in text, (what, text)


@pytest.mark.parametrize("count", [1, None])
def test_every_route_refuses_on_leader_and_follower(cluster, leader, tmp_path, count):
    follower = start(cluster, tmp_path, USERS)
    cluster.wait_same("SELECT * FROM secret")
    before = contents(leader)
    for node, routes in (leader, ROUTES | LEADER_ROUTES), (follower, ROUTES):
        user = User(node, "app")
        for name, send in (routes | READ_ROUTES).items():
            node.query(READS[0], params="?level=none")  # cached for another user
            assert "not authorized" not in send(user, "SELECT v FROM app_t"), name
            for sql in READS[:count] + ([] if name in READ_ROUTES else WRITES[:count] + DEFINITIONS[:count]):
                text = send(user, sql)
                assert "not authorized" in text or ("TEMP" in sql.upper() and "never uses it" in text), (name, sql, text)
                assert_hides(text, (name, sql))
        for sql in WRITES[:count] + DEFINITIONS[:1]:
            assert_hides(user.post("/db/execute?queue&wait", [sql]).text, sql)
        for name, send in routes.items():
            send(user, "INSERT INTO inbox VALUES('%s')" % name)
        assert sorted(leader.query("SELECT v FROM inbox")) == sorted([name] for name in routes)
        leader.execute("DELETE FROM inbox")
    assert contents(leader) == before
    wait_equal_hashes(cluster)


def test_a_refusal_names_the_table_and_the_permission(app):
    assert app.result("DELETE FROM Secret")["error"] == "not authorized: table secret needs the permission execute:secret"
    assert "SQLITE_AUTH" in app.libsql("SELECT * FROM secret")
    assert "not authorized" in app.libsql(hrana.describe("SELECT * FROM secret"))
    assert User(app.node, "analyst").post("/db/execute", ["DELETE FROM report"]).status == 401
    assert app.node.get("/db/backup", headers=app.headers).status == 401


def test_ordinary_sql_works_on_own_tables(app):
    c = Connection(app)
    for sql in [
        "PRAGMA foreign_keys = ON", "CREATE TABLE app_p(id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE CHECK(v > 0), s REFERENCES shared)",
        "CREATE TABLE app_c(p REFERENCES app_p ON DELETE CASCADE, e F32_BLOB(2))", "CREATE INDEX any_name ON app_c(libsql_vector_idx(e))",
        "CREATE VIRTUAL TABLE app_f USING fts5(v, content=app_p)", "CREATE VIRTUAL TABLE app_r USING rtree(id, a, b)",
        "CREATE TRIGGER any AFTER INSERT ON app_p BEGIN INSERT INTO app_f(rowid, v) VALUES(new.id, new.v); END",
        "CREATE VIEW app_v AS WITH secret AS (SELECT * FROM app_p) SELECT s.* FROM secret s, json_each('[1]') UNION SELECT * FROM secret",
        "INSERT INTO app_p(v) VALUES('word') RETURNING *", "INSERT INTO app_c VALUES(1, '[1,0]')", "INSERT INTO app_r VALUES(1, 2, 3)",
        "ALTER TABLE app_p ADD w NOT NULL DEFAULT 1 CHECK(w)", "DROP VIEW app_v", "ALTER TABLE app_p RENAME w TO x", "ALTER TABLE app_p DROP x",
        "ALTER TABLE app_r RENAME TO app_r2", "CREATE TEMP TABLE secret AS SELECT * FROM app_f_data", "DELETE FROM secret", "DROP TABLE secret",
        "UPDATE sqlite_sequence SET seq = 5 WHERE name IN ('app_p')", "UPDATE inbox SET v = true", "DELETE FROM inbox",
        "PRAGMA table_info(secret)", "SELECT * FROM sqlite_schema s, pragma_index_list(s.name)", "PRAGMA integrity_check(app_p)",
    ]:
        c.run(sql)
    assert c.run("SELECT v FROM app_f('word'), vector_top_k('any_name', '[1,0]', 1)") == [["word"]]
    assert c.run("PRAGMA foreign_key_check") == c.run("SELECT * FROM pragma_foreign_key_check") == []
    assert app.node.query("PRAGMA foreign_key_check") != []
    assert "error" not in json.loads(app.libsql("ALTER TABLE app_p ALTER COLUMN s TO s TEXT"))["results"][0]
    assert c.run("INSERT INTO app_p(v) VALUES(2) RETURNING id") == [[6]]
    c.run("DROP TABLE app_f", "DROP TABLE app_p")
    migrator = User(app.node, "migrator")
    assert migrator.result("SELECT count(*) FROM secret, (SELECT 1 FROM dbstat LIMIT 1)")["values"] == [[2]]
    assert "execute:secret" in migrator.result("DELETE FROM secret")["error"]


def test_only_objects_of_main_have_the_rights_of_the_schema(app):
    app.node.execute("CREATE TRIGGER audit AFTER INSERT ON app_t BEGIN INSERT INTO secret(v) VALUES(new.v); END",
                     "CREATE TABLE child(p REFERENCES app_t ON DELETE CASCADE)", "INSERT INTO child VALUES(2)")
    c = Connection(app)
    c.run("PRAGMA foreign_keys = ON", "INSERT INTO app_t VALUES(2, 'audited')", "DELETE FROM app_t WHERE id = 2")
    assert app.node.query("SELECT count(*) FROM secret WHERE v = 'audited' UNION ALL SELECT count(*) FROM child") == [[1], [0]]
    assert "query:secret" in c.error("CREATE TEMP VIEW v AS SELECT * FROM secret", "SELECT * FROM v")
    assert "query:secret" in c.error("CREATE TEMP TRIGGER t AFTER INSERT ON app_t BEGIN SELECT * FROM secret; END", "INSERT INTO app_t VALUES(3, 3)")
    assert "not authorized" in app.result("PRAGMA foreign_keys = ON", "/db/execute")["error"]
    assert_hides(app.result("ALTER TABLE app_t ADD CHECK(json_extract('{}', (SELECT max(v) FROM secret)))")["error"], "a constraint")


def test_a_stored_name_of_a_table_valued_function_never_reaches_a_later_table(app):
    c = Connection(app)
    for name in "generate_series", "json_each", "pragma_table_list":
        assert f"query:{name}" in c.error(f"CREATE VIEW app_v AS SELECT * FROM {name}")
    c.run("CREATE VIEW app_p AS SELECT * FROM pragma_table_list()")
    assert c.run("CREATE VIEW app_v AS SELECT * FROM generate_series(1, 1)", "SELECT * FROM app_v") == [[1]]
    app.node.execute("CREATE TABLE generate_series(value)", f"INSERT INTO generate_series VALUES('{CANARY}')")
    assert "error" in app.result("SELECT * FROM app_v")


def test_a_stored_call_never_searches_a_later_full_text_table_of_that_name(app):
    Connection(app).run("CREATE VIEW app_v AS SELECT * FROM json_each('[1]')")
    for sql in "CREATE VIRTUAL TABLE json_each USING fts5(body)", "ALTER TABLE docs RENAME TO JSON_EACH":
        assert "use another name" in app.node.post("/db/execute", [sql]).results[0].get("error", "")
    assert app.result("SELECT value FROM app_v")["values"] == [[1]]


LEAK = "(SELECT json_extract('{}', max(v)) FROM secret)"


@pytest.mark.parametrize("kind", ["VIEW app_x AS %s", "TRIGGER app_x AFTER DELETE ON app_t BEGIN %s; END"])
def test_a_stored_name_of_a_common_table_expression_never_reaches_the_table(app, kind):
    queries = [f"SELECT 1 UNION SELECT 2 ORDER BY 1 COLLATE NOCASE LIMIT {LEAK}", f"SELECT 1 UNION SELECT 2 LIMIT {LEAK}", f"SELECT 1 LIMIT {LEAK}",
               f"SELECT {LEAK} UNION SELECT 2 ORDER BY 1 COLLATE NOCASE", f"SELECT 2 UNION SELECT {LEAK} ORDER BY 1 COLLATE NOCASE",
               f"SELECT sum(1) OVER w WINDOW w AS (ORDER BY {LEAK})", f"SELECT sum(1) OVER (PARTITION BY {LEAK})",
               f"SELECT sum(1) OVER (w ORDER BY 1) WINDOW w AS (PARTITION BY {LEAK})", f"SELECT sum(1) FILTER (WHERE {LEAK})",
               f"SELECT group_concat(id ORDER BY {LEAK}) FROM app_t", f"SELECT * FROM json_each({LEAK})", f"VALUES(1), ({LEAK})",
               f"SELECT 1 FROM (app_t a JOIN app_t b ON {LEAK}) JOIN app_t c", f"SELECT 1 FROM app_t GROUP BY {LEAK} ORDER BY {LEAK}"]
    for query in queries:
        for scope in "", "WITH secret(v) AS (SELECT '$') ":
            statements = ["BEGIN", "CREATE " + kind % (scope + query), "SELECT * FROM app_x", "SELECT * FROM app_x UNION SELECT 1",
                          "DELETE FROM app_t WHERE id IN (SELECT 1 UNION SELECT 2)", "ROLLBACK"]
            assert_hides(app.post("/db/request", statements).text, scope + query)


def test_errors_and_counters_reveal_no_hidden_row(app):
    for sql in ["SELECT * FROM report WHERE json_extract('{}', v)", "SELECT * FROM (SELECT * FROM report) WHERE json_extract('{}', v)",
                "SELECT v FROM report GROUP BY v HAVING json_extract('{}', v)", "SELECT * FROM report, json_each('{}', v)"]:
        assert "error" not in app.result(sql), sql
    assert CANARY in app.node.post("/db/query", ["SELECT * FROM report WHERE json_extract('{}', v)"]).text
    assert "SEARCH secret" in str(app.result("EXPLAIN QUERY PLAN SELECT * FROM report WHERE id = 1 AND v LIKE 'a'"))
    for name, send in ROUTES.items():
        app.node.execute(f"REPLACE INTO secret VALUES({CANARY_ID}, '{CANARY}')")
        assert_hides(send(app, "UPDATE app_t SET v = last_insert_rowid() RETURNING v") + send(app, "DELETE FROM inbox"), name)


def test_no_error_depends_on_a_hidden_row(app):
    c = Connection(app)
    c.run("CREATE TEMP TABLE g(k)", f"INSERT INTO g VALUES('{CANARY}')", "ALTER TABLE g ADD failing AS (json(k))")
    for condition in [f"CASE WHEN v = '{CANARY}' THEN json('x') END", f"v = '{CANARY}' AND +id = date(json('x'))", "CASE WHEN v = k THEN failing END"]:
        assert c.run("SELECT id FROM g CROSS JOIN report WHERE " + condition) == []
    assert "secret_v (v>?)" in str(c.run("EXPLAIN QUERY PLAN SELECT * FROM report WHERE v > date('now', '-1 day')"))


def test_a_stream_gives_only_shadow_tables_the_permissions_of_another_table(cluster, tmp_path):
    node = start(cluster, tmp_path, {"app": ["query:app_*", "query:words", "query:docs_*", "changes"]})
    since = node.post("/db/execute?raft_index", ["CREATE TABLE app_config(k, v)"]).json["raft_index"]
    node.execute("CREATE VIRTUAL TABLE words USING fts5(v)", "CREATE VIRTUAL TABLE docs USING fts5(v)", "INSERT INTO words VALUES('permitted')",
                 f"INSERT INTO docs VALUES('{CANARY}')", "INSERT INTO app_config VALUES('ordinary', 1)", "CREATE TABLE app_t AS SELECT 'last'")
    for query, end in (f"since={since}", "app_t"), ("snapshot", "ready"):
        with Stream(node, query, User(node, "app").headers) as stream:
            text = ""
            while end not in text:
                text += repr(stream.message())
        assert "permitted" in text and "ordinary" in text and "docs_" not in text, query


def test_a_virtual_table_cannot_adopt_a_forbidden_table(cluster, tmp_path):
    node = start(cluster, tmp_path, {"app": ["query:x", "schema:x"]})
    node.execute("CREATE TABLE x_stat(v)")
    assert "shadow tables" in User(node, "app").result("CREATE VIRTUAL TABLE x USING fts4(v)")["error"]


def test_streams_statistics_and_activity_hide_other_tables(cluster, leader, tmp_path):
    follower = start(cluster, tmp_path, USERS)
    Connection(leader).run("BEGIN LOCKING", f"UPDATE secret SET v = '{CANARY}' WHERE id = {CANARY_ID}")
    since = leader.post("/db/execute?raft_index", ["SELECT 1"]).json["raft_index"]
    leader.execute(f"INSERT INTO docs VALUES('{CANARY}')", f"INSERT INTO secret(v) VALUES('{CANARY}')", "INSERT INTO app_t VALUES(2, 'last')")
    cluster.wait_same("SELECT * FROM app_t")
    for node in leader, follower:
        app = User(node, "app")
        for query in f"since={since}&ddl", "snapshot":
            with Stream(node, query, app.headers) as stream:
                text = ""
                while "'last'" not in text or (query == "snapshot" and "ready" not in text):
                    text += repr(stream.message())
            assert_hides(text, query)
        assert "query:secret" in Stream(node, "tables=secret", app.headers).text
        with peer.Peer(node, peer.hello()) as client:
            client.call(peer.SERVICE_DATABASE, peer.CHANGES, peer.field(1, 1) + peer.field(2, since), user="app", password="pw")
            text = ""
            while "last" not in text:
                text += client.until(peer.MESSAGE)[3].decode("latin-1")
        assert_hides(text, "native")
        for start_at in peer.field(1, since) + peer.field(4, 1), peer.field(2, 1):
            with User(node, "root").grpc_call("Changes", start_at) as client:
                assert client.until(lambda *frame: CANARY.encode() in frame[3])[1]
            with app.grpc_call("Changes", start_at + peer.field(3, "secret")) as client:
                assert client.answer(1) == b""
            marker = f"grpc{node.http}-{len(start_at)}"
            with app.grpc_call("Changes", start_at) as client:
                seen, _ = client.until(lambda *frame: b"last" in frame[3])
                leader.execute(f"INSERT INTO secret(v) VALUES('{CANARY}')", f"INSERT INTO app_t(v) VALUES('{marker}')")
                live, end = client.until(lambda *frame, marker=marker: marker.encode() in frame[3])
            assert end and b"secret" not in b"".join(frame[3] for frame in seen + live)
            assert_hides(repr(seen + live), "grpc")
        activity = app.grpc("Activity", b"")
        assert "UPDATE secret" not in activity and CANARY in User(node, "root").grpc("Activity", b"")
        assert_hides(activity, "grpc activity")
        watchers = [Watcher(node, "SELECT * FROM secret", login=name + ":pw") for name in ("root", "app")]
        assert CANARY in str(watchers[0].line()) and "not authorized" in str(watchers[1].line())
        for watcher in watchers:
            watcher.connection.close()
        assert "UPDATE secret" not in str(listed(node, headers=app.headers))
        for path in "/db/activity", "/db/statements", "/status":
            assert_hides(node.get(path, headers=app.headers).text, path)


def test_a_changed_permission_applies_to_open_connections(app):
    c = Connection(app)
    c.run("BEGIN", "SELECT * FROM shared", "INSERT INTO inbox VALUES(1)")
    with Stream(app.node, "", app.headers) as stream:
        change_users(app.node, {"app": ["query:app_*", "execute:app_*", "changes"]})
        app.node.execute(f"INSERT INTO shared VALUES(1, '{CANARY}')")
        text = repr(list(iter(stream.message, None)))
    assert "the users have changed" in text and CANARY not in text
    assert "query:shared" in app.result("SELECT * FROM shared")["error"]
    assert "conflict" in c.error("COMMIT")
    assert app.node.query("SELECT * FROM inbox") == []


def test_both_users_files_apply_and_a_restore_refuses_the_same(cluster, tmp_path, make_node, directory):
    config, wide = backup_config(directory), ["query", "execute"]
    leader = start(cluster, tmp_path, {"a": wide, "b": ["execute:t"], "c": ["execute:t", "execute:u"]}, "-auto-backup", config)
    follower = start(cluster, tmp_path, {"a": ["execute:t"], "b": wide, "c": ["execute:t", "execute:v"]})
    leader.execute(*(f"CREATE TABLE {name}(v)" for name in "tuv"))
    wait_until(lambda: run("restore", "-from", config, "-list")[0] == 0, "the first upload")
    inserts = [f"INSERT INTO {name} VALUES(1)" for name in "tuv"]
    for name in "abc":
        assert ["error" in r for r in User(follower, name).post("/db/execute", inserts).results] == [False, True, True]
    for sql in inserts:
        User(follower, "a").post("/db/execute?queue", [sql])
        follower.post("/db/execute?queue", [sql])
    follower.post("/db/execute?queue&wait", ["SELECT 1"])
    counts = "SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM u), (SELECT count(*) FROM v)"
    assert cluster.wait_same(counts) == [[5, 1, 1]]
    index, restored = leader.post("/db/execute?raft_index", ["CREATE TABLE w(v)"]).json["raft_index"], make_node("9")
    wait_until(lambda: run("restore", "-from", config, "-until", str(index), restored.data)[0] == 0, "a restore")
    assert restored.start().query(counts) == [[5, 1, 1]]


@pytest.mark.quick
@pytest.mark.parametrize("own,everybody", [
    (["query:a", "query"], []), (["query:a", "execute"], []), (["query:a"], ["backup"]), (["query:a", "all"], []), (["schema:a", "load"], []),
    (["execute:a"], ["execute"]), (["execute"], ["query:a"]), (["query:"], []), (["query:a\nquery"], []),
    (["query:a"], ["join"]), (["execute:a", "join-read-only"], []),
])
def test_a_users_file_with_ineffective_patterns_is_invalid(tmp_path, own, everybody):
    (tmp_path / "users").write_text(json.dumps([{"username": "u", "password": "p", "perms": own}, {"username": "*", "perms": everybody}]))
    status, *output = run("-auth", str(tmp_path / "users"), str(tmp_path / "data"))
    assert status != 0 and "entry 1" in str(output) and "pattern" in str(output)


def test_the_patterns_of_everybody_add_to_those_of_a_user(cluster, tmp_path):
    node = start(cluster, tmp_path, {"*": ["query:a"], "app": ["query:b"], "node": ["join"]})
    node.execute(*(f"CREATE TABLE {name}(v)" for name in "abc"))
    for name, readable in {"unknown": "a", "app": "ab", "root": "abc"}.items():
        assert "".join(t for t in "abc" if "error" not in User(node, name).result("SELECT * FROM " + t, "/db/query")) == readable


class Generator:
    """Random SQL over tables with the same columns. Common table expressions and TEMP views take the names of tables."""

    def __init__(self, seed):
        self.random, self.views = random.Random(seed), []

    def name(self):
        return self.random.choice(["app_a", "app_b", "app_a", "app_b", "main.app_a", "secret", "hidden", "main.secret", *self.views[-3:]])

    def select(self, depth=2):
        if depth == 0:
            return f"SELECT * FROM {self.name()}"
        a, b = self.select(depth - 1), self.select(self.random.randrange(depth))
        cte = self.random.choice(["secret", "hidden", "app_b"])
        return self.random.choice([
            a, f"SELECT k, v FROM ({a}) NATURAL JOIN {self.name()}", f"SELECT k, x.v FROM ({a}) x LEFT JOIN ({b}) USING(k)",
            f"SELECT * FROM ({a}) WHERE (k, v) NOT IN {self.name()}", f"SELECT * FROM ({a}) UNION SELECT * FROM ({b})",
            f"SELECT k, (SELECT max(v) FROM ({b})) AS v FROM ({a})", f"SELECT x.* FROM ({a}) x JOIN app_a ON EXISTS ({b})",
            f"WITH {cte} AS {self.random.choice(['', 'MATERIALIZED'])} ({a}) SELECT * FROM ({b})",
            f"SELECT k, sum(k) OVER w AS v FROM ({a}) WINDOW w AS (ORDER BY k IN (SELECT k FROM ({b})))",
        ])

    def request(self, n):
        query, temp = self.select(), self.random.choice(["", "", "TEMP"])
        kind = self.random.randrange(5)
        if kind == 0:
            self.views += [] if temp else [f"app_v{n}"]
            return [f"CREATE {temp} VIEW app_v{n} AS {query}", f"SELECT * FROM app_v{n}"]
        if kind == 1:
            return [f"CREATE {temp} TRIGGER t AFTER INSERT ON app_in BEGIN INSERT INTO app_out SELECT * FROM ({query}); END",
                    "INSERT INTO app_in VALUES(1)", "DROP TRIGGER t", "DELETE FROM app_out RETURNING *"]
        if kind == 2:
            return [f"INSERT INTO app_out {query}", "DELETE FROM app_out RETURNING *"]
        if kind == 3:
            return ["INSERT INTO app_out VALUES(1, 1)", f"UPDATE app_out SET v = q.v FROM ({query}) q", "DELETE FROM app_out RETURNING *"]
        return [query]


@pytest.mark.parametrize("rounds", [150, pytest.param(3000, marks=pytest.mark.soak)])
def test_no_result_depends_on_a_forbidden_table(cluster, tmp_path, rounds):
    """The same requests run on two sets of secrets. A query that plain SQLite runs without the forbidden tables is permitted."""
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print("SEED", seed)
    generator, app, runs = Generator(seed), User(start(cluster, tmp_path, USERS), "app"), []
    own = [f"CREATE TABLE app_{name}(k, v)" for name in ("a", "b", "out")]
    own += ["CREATE TABLE app_in(v)", "INSERT INTO app_a VALUES(1, 1), (2, 2)", "INSERT INTO app_b VALUES(2, 2), (3, 3)"]
    plain, requests, permitted = sqlite3.connect(":memory:"), [], {}
    plain.executescript(";".join(own))
    # Few random queries are permitted, so some seeds need more rounds.
    while len(requests) < int(os.environ.get("ROUNDS") or rounds) or len(permitted) < 5:
        requests.append(request := generator.request(len(requests)))
        with contextlib.suppress(sqlite3.OperationalError):
            if len(request) == 1:
                permitted[request[0]] = sorted(map(list, plain.execute(request[0])))
    plain.close()
    app.node.execute(*own, "CREATE TABLE secret(k, v)", "CREATE VIEW hidden AS SELECT * FROM secret")
    for secrets in "DELETE FROM secret", f"INSERT INTO secret VALUES(1, 1), (2, '{CANARY}')":
        app.node.execute(secrets, "DELETE FROM app_in", *(f"DROP VIEW IF EXISTS {view}" for view in generator.views))
        runs.append([app.post("/db/request", request).results for request in requests])
    for request, first, second in zip(requests, *runs, strict=True):
        assert first == second, request
        if request[0] in permitted:
            assert "error" not in first[0] and sorted(first[0].get("values", [])) == permitted[request[0]], request
    assert "not authorized" in str(runs)


class TriggerGenerator:
    """Random triggers of an administrator, and writes of a limited user. Each table has the columns k and v."""

    CLAUSES = ["", "OR REPLACE", "OR IGNORE", "OR FAIL", "OR ABORT", "OR ROLLBACK"]

    def __init__(self, seed):
        self.random = random.Random(seed)

    def write(self, table, k, v, upserts=True):
        """The statement has {} in place of its conflict clause."""
        return self.random.choice([
            f"INSERT {{}} INTO {table} VALUES({k}, {v})", f"UPDATE {{}} {table} SET k = {v} WHERE k = {k}",
            f"UPDATE {{}} {table} SET v = nullif({v} - 1, 4) WHERE k = {k}",
            *[f"INSERT {{}} INTO {table} VALUES({k}, {v}) ON CONFLICT DO {action}" for action in ("NOTHING", "UPDATE SET v = excluded.v") if upserts]])

    def body(self, *tables):
        steps = (self.write(self.random.choice(tables), "new.k", "new.v") for _ in range(self.random.randint(1, 3)))
        return "".join(step.format(self.random.choice(["", *self.CLAUSES[:3]])) + ";" for step in steps)

    def schema(self):
        """Only the forbidden tables have constraints, so a clause of the user has no other effect."""
        statements = ["CREATE TABLE inbox(k, v)", "CREATE VIEW app_v AS SELECT * FROM inbox", "CREATE TABLE app_t(k, v)"]
        for table in "secret", "deeper":
            key, rule = (self.random.choice(["", "", "ON CONFLICT IGNORE", "ON CONFLICT REPLACE"]) for _ in range(2))
            statements += [f"CREATE TABLE {table}(k UNIQUE {key}, v NOT NULL {rule} DEFAULT 9 CHECK(v > 0))", f"INSERT INTO {table} VALUES(1, 1), (2, 2)"]
        statements += [f"INSERT INTO {table} VALUES(1, 1), (3, 3)" for table in ("inbox", "app_t")]
        for event in "INSERT", "UPDATE":
            statements += [f"CREATE TRIGGER {table}_{event} {time} {event} ON {table} BEGIN {self.body(*targets)} END" for time, table, targets in [
                ("AFTER", "secret", ["deeper"]), (self.random.choice(["BEFORE", "AFTER"]), "inbox", ["secret", "deeper"]),
                ("INSTEAD OF", "app_v", ["secret", "deeper"])]]
        return statements

    def request(self):
        """What the user sends, and the same without conflict clauses. A trigger of the user may hold the clause."""
        table, k, v = self.random.choice(["inbox", "app_v"]), self.random.randint(1, 5), self.random.randint(0, 5)
        sql, clause = self.write(table, k, v, upserts=table == "inbox"), self.random.choice(self.CLAUSES)
        if self.random.randrange(3):
            return [sql.format(clause)], sql.format("")
        return [f"CREATE {self.random.choice(['', 'TEMP'])} TRIGGER own AFTER INSERT ON app_t BEGIN {sql.format(clause)}; END",
                f"INSERT {self.random.choice(self.CLAUSES)} INTO app_t VALUES(0, 0)", "DROP TRIGGER own"], sql.format("")


@pytest.mark.parametrize("rounds", [8, pytest.param(300, marks=pytest.mark.soak)])
def test_forbidden_rows_change_only_as_the_triggers_say(cluster, tmp_path, rounds):
    """Plain SQLite runs the same writes without the user's conflict clauses."""
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print("SEED", seed)
    generator, app = TriggerGenerator(seed), User(start(cluster, tmp_path, {"app": [*OWN, "query:inbox"]}), "app")
    rows = "SELECT 1, * FROM secret UNION ALL SELECT 2, * FROM deeper UNION ALL SELECT 3, * FROM inbox ORDER BY 1, 2, 3"
    for _ in range(int(os.environ.get("ROUNDS") or rounds)):
        schema = generator.schema()
        app.node.execute("DROP VIEW IF EXISTS app_v", *(f"DROP TABLE IF EXISTS {t}" for t in ("inbox", "app_t", "secret", "deeper")), *schema)
        with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as plain:
            plain.executescript(";".join(schema))
            for request, without_clause in (generator.request() for _ in range(20)):
                with contextlib.suppress(sqlite3.IntegrityError):
                    plain.execute(without_clause)
                assert "not authorized" not in app.post("/db/execute", request).text, request
                assert app.node.query(rows) == [list(row) for row in plain.execute(rows)], (schema, request)


def test_a_failed_row_undoes_its_before_triggers_write_to_a_forbidden_table(cluster, tmp_path):
    app = User(start(cluster, tmp_path, {"app": ["query:app_*", "execute:app_*"]}), "app")
    app.node.execute("CREATE TABLE credit AS SELECT 100 AS n", "CREATE TABLE app_order(id INTEGER PRIMARY KEY, v)", "INSERT INTO app_order VALUES(1, 5)",
                     "CREATE TRIGGER debit BEFORE INSERT ON app_order BEGIN UPDATE credit SET n = n + new.v; END")
    assert "UNIQUE" in app.post("/db/execute", ["INSERT OR FAIL INTO app_order VALUES(1, 7)"]).text
    assert app.node.one("SELECT n FROM credit") == 100
