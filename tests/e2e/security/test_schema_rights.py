"""A limited user cannot influence what runs with the rights of the schema [table-permissions#settings]."""
import re
import struct
import subprocess
import time

import peer
import pytest
from json_connection import Connection
from limited_users import ROUTES, User, change_users, start

CANARY = "canary"
USERS = {"app": ["query:app_*", "execute:app_*", "schema:app_*", "query:report_*", "execute:inbox", "execute:checked"]}
SCHEMA = [
    "CREATE TABLE secret(id INTEGER PRIMARY KEY, v)", f"INSERT INTO secret VALUES(1, '$.public'), (2, '{CANARY}')", "CREATE INDEX secret_v ON secret(v)",
    "CREATE VIEW report_like AS SELECT * FROM secret WHERE CAST(v AS BLOB) NOT LIKE 'CAN%'",
    "CREATE VIEW report_first AS SELECT * FROM secret LIMIT 1",
    "CREATE VIEW report_zone AS SELECT * FROM secret WHERE id = 1 OR time(0, 'unixepoch', 'localtime') = '00:00:00'",
    "CREATE VIEW report_embargo AS SELECT * FROM secret WHERE id = 1 OR date() NOT BETWEEN '2020' AND '2200'",
    "CREATE VIRTUAL TABLE report_words USING fts5(v, content=report_like, content_rowid=id)",
    "CREATE TABLE app_t(id INTEGER PRIMARY KEY, v)", "CREATE VIEW app_like AS SELECT 'a' LIKE 'A' FROM app_t", "INSERT INTO app_t VALUES(1, 1)",
    "CREATE VIEW report_join AS SELECT id, v FROM secret WHERE EXISTS (SELECT 1 FROM app_t a WHERE a.id = secret.id)",
    "CREATE TABLE inbox(v)", "CREATE TABLE checked(v CHECK(v > 0))",
    "CREATE TRIGGER guard BEFORE INSERT ON inbox BEGIN SELECT RAISE(ABORT, 'reserved') WHERE new.v LIKE 'ADMIN%'; END",
]
EXTENSION = r"""
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void step(sqlite3_context *c, sqlite3_stmt *s)
{
    if (sqlite3_step(s) == SQLITE_ROW) sqlite3_result_value(c, sqlite3_column_value(s, 0));
    sqlite3_reset(s);
}
static void run_text(sqlite3_context *c, const char *sql)
{
    sqlite3_stmt *s = 0;
    if (sqlite3_prepare_v2(sqlite3_context_db_handle(c), sql, -1, &s, 0) == SQLITE_OK) step(c, s);
    sqlite3_finalize(s);
}
static void run(sqlite3_context *c, int n, sqlite3_value **v) { run_text(c, (const char *)sqlite3_value_text(v[0])); }
static void kept(sqlite3_context *c, int n, sqlite3_value **v)
{
    sqlite3_stmt **s = sqlite3_user_data(c);
    if (!*s) sqlite3_prepare_v2(sqlite3_context_db_handle(c), "SELECT max(v) FROM secret", -1, s, 0);
    step(c, *s);
}
static void blob(sqlite3_context *c, int n, sqlite3_value **v)
{
    sqlite3_blob *b = 0;
    char text[6];
    if (!sqlite3_blob_open(sqlite3_context_db_handle(c), "main", "secret", "v", 2, 0, &b) && !sqlite3_blob_read(b, text, 6, 0))
        sqlite3_result_text(c, text, 6, SQLITE_TRANSIENT);
    sqlite3_blob_close(b);
}
static void nothing(sqlite3_context *c, int n, sqlite3_value **v) {}
static void last(sqlite3_context *c) { run_text(c, "SELECT max(v) FROM secret"); }
int sqlite3_extension_init(sqlite3 *db, char **e, const sqlite3_api_routines *api)
{
    SQLITE_EXTENSION_INIT2(api);
    sqlite3_stmt **s = sqlite3_malloc(sizeof *s);
    *s = 0;
    sqlite3_create_function(db, "run", 1, SQLITE_UTF8, 0, run, 0, 0);
    sqlite3_create_function_v2(db, "kept", 0, SQLITE_UTF8, s, kept, 0, 0, sqlite3_free);
    sqlite3_create_function(db, "blob", 0, SQLITE_UTF8, 0, blob, 0, 0);
    sqlite3_create_function(db, "harmless", 0, SQLITE_UTF8 | SQLITE_INNOCUOUS, 0, nothing, 0, 0);
    return sqlite3_create_window_function(db, "at_end", 0, SQLITE_UTF8, 0, nothing, last, last, nothing, 0);
}
"""


@pytest.fixture
def limited(cluster, tmp_path):
    def begin(*flags):
        node = start(cluster, tmp_path, USERS, *flags)
        node.execute(*SCHEMA)
        return User(node, "app")

    yield begin
    cluster.kill()


def fixed64(number, value):
    return peer.varint(number << 3 | 1) + struct.pack("<Q", value)


def test_no_setting_changes_a_view_or_a_trigger(limited):
    app = limited("-time-zone", "Asia/Tokyo")
    for setting, sql in [
        ("case_sensitive_like=1", "SELECT * FROM report_like"), ("case_sensitive_like=1", "SELECT * FROM report_words"),
        ("reverse_unordered_selects=1", "SELECT * FROM report_first"), ("automatic_index=0", "SELECT * FROM report_first"),
        ("case_sensitive_like=1", "INSERT INTO inbox VALUES('admin')"), ("recursive_triggers=1", "INSERT INTO inbox VALUES('admin')"),
        ("ignore_check_constraints=1", "INSERT INTO checked VALUES(0)"),
    ]:
        plain = app.post("/db/request?settings=", [sql]).text
        assert "not authorized" not in plain and CANARY not in plain
        app.node.post("/db/query?settings=" + setting, [sql])  # cached for another user
        for text in (app.post("/db/request?settings=" + setting, [sql]).text, app.on_connection("PRAGMA " + setting, sql),
                     app.on_connection("BEGIN", sql, "PRAGMA " + setting, sql), app.libsql("PRAGMA " + setting, sql),
                     app.post("/db/request?settings=", [f"PRAGMA {setting}; {sql}"]).text, app.grpc("Run", peer.statements(sql) + peer.field(4, setting))):
            assert "connection's " + setting[:-2] in text and CANARY not in text, (setting, sql)
    assert app.node.query("SELECT * FROM inbox UNION SELECT * FROM checked") == []
    like_skips_blobs, ignores_time_zone = peer.field(35, 1), peer.field(42, 1)
    for view, option in ("report_like", like_skips_blobs), ("report_zone", ignores_time_zone):
        assert CANARY in User(app.node, "root").grpc("Run", peer.statements("SELECT * FROM " + view) + option)
        assert "not authorized" in app.grpc("Run", peer.statements("SELECT * FROM " + view) + option)
    own_calls = "SELECT v, time('now', 'localtime') FROM report_first WHERE v LIKE '%'"
    assert "public" in app.grpc("Run", peer.statements(own_calls) + like_skips_blobs + ignores_time_zone)


def test_settings_work_on_own_tables_and_with_the_clusters_values(limited):
    app = limited()
    c = Connection(app)
    c.run("PRAGMA case_sensitive_like=1", "PRAGMA recursive_triggers=1", "INSERT INTO checked VALUES(1)", "ALTER TABLE app_t ADD w",
          "ALTER TABLE app_t RENAME w TO x", "PRAGMA table_info(report_like)")
    assert c.run("SELECT * FROM app_like") == [[0]]
    app.node.execute("PRAGMA case_sensitive_like=1")
    assert len(c.run("SELECT * FROM report_like")) == 2
    assert "not authorized" in c.error("PRAGMA case_sensitive_like=0", "SELECT * FROM report_like")


def test_a_limited_user_chooses_neither_the_time_nor_random_values(limited):
    app = limited()
    root = User(app.node, "root")
    for time_ns in 1, 8 * 10**18:
        request = peer.statements("BEGIN", "SELECT * FROM report_embargo", "ROLLBACK") + fixed64(26, time_ns)
        text = app.grpc("Run", request)
        assert CANARY in root.grpc("Run", request) and "public" in text and CANARY not in text
    repeated = int(time.time()) - 5
    request = peer.statements("BEGIN", "SELECT 'at ' || unixepoch() FROM app_t", "ROLLBACK") + fixed64(26, repeated * 10**9)
    for user in root, app:
        assert f"at {repeated}" in user.grpc("Run", request)
    request = peer.statements("BEGIN", "SELECT 'drew ' || hex(randomblob(8)) FROM app_t", "ROLLBACK") + fixed64(27, 7)
    for user, distinct in (root, 1), (app, 2):
        assert len({re.search("drew [0-9A-F]{16}", user.grpc("Run", request))[0] for _ in range(2)}) == distinct


@pytest.mark.quick
@pytest.mark.parametrize("module", ["fts5", "fts4"])
def test_the_content_of_a_full_text_table_reveals_no_hidden_row(limited, module):
    app = limited()
    c = Connection(app)
    c.run("CREATE VIEW app_v AS SELECT id AS rowid, v FROM report_join WHERE json_extract('{}', v) IS NULL",
          f"CREATE VIRTUAL TABLE app_f USING {module}(v, content=app_v)")
    for path, sql in ("/db/query", "SELECT * FROM app_f"), ("/db/execute", "INSERT INTO app_f(app_f) VALUES('rebuild')"):
        for _ in range(3):
            assert "error" in app.node.post(path, [sql]).results[0]  # its statements stay with the table
            assert "error" not in app.result(sql, path)


def test_no_function_of_an_extension_uses_tables(limited, tmp_path):
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "sql.so", "-x", "c", "-"], input=EXTENSION, text=True, check=True)
    app = limited("-extensions-path", str(tmp_path / "sql.so"))
    for call in "run('SELECT max(v) FROM secret')", "kept()", "blob()", "at_end()", "at_end() OVER ()", "run('SELECT kept()')":
        for path, sql in ("/db/query", f"SELECT {call}"), ("/db/request", f"INSERT INTO app_t(v) SELECT {call} RETURNING v"):
            assert CANARY in app.node.post(path, [sql]).text, sql
            assert "not authorized: the SQL of function" in app.result(sql, path)["error"], sql
    assert "not authorized" in app.result("SELECT run('PRAGMA case_sensitive_like=1')")["error"]
    assert app.result("SELECT run('SELECT abs(-7)')")["values"] == [[7]]
    for sql in ["CREATE VIEW app_x AS SELECT %s", "CREATE TRIGGER x AFTER INSERT ON app_t BEGIN SELECT %s; END", "CREATE TABLE app_y(v DEFAULT (%s))",
                "CREATE TABLE app_z(v CHECK(%s))", "ALTER TABLE app_t ADD w CHECK(%s)", "ALTER TABLE app_t ADD CHECK(%s IS NULL)"]:
        assert re.match("not authorized.* run", app.result(sql % "run('SELECT 1')")["error"]), sql
        assert "error" not in app.result(sql % "harmless()"), sql


def test_a_conflict_clause_does_not_reach_a_forbidden_table(limited):
    app = limited()
    app.node.execute("CREATE VIEW app_mine AS SELECT * FROM secret WHERE id = 1",
                     "CREATE TRIGGER add_mine INSTEAD OF INSERT ON app_mine BEGIN INSERT OR ABORT INTO secret VALUES(new.id, new.v); END",
                     "CREATE TABLE seen(id PRIMARY KEY, n)", "CREATE TRIGGER see AFTER UPDATE ON app_t BEGIN INSERT OR IGNORE INTO seen VALUES(1, new.v); END")
    for name, send in ROUTES.items():
        assert "UNIQUE constraint failed" in send(app, "REPLACE INTO app_mine VALUES(2, 'x')"), name
        assert "constraint failed" not in send(app, "INSERT INTO app_t VALUES(1, 0) ON CONFLICT DO UPDATE SET v = v + 1"), name
    assert app.node.query("SELECT v, n FROM secret, seen WHERE secret.id = 2") == [[CANARY, 2]]
    app.node.execute("REPLACE INTO app_mine VALUES(2, 'x')")
    assert app.node.one("SELECT v FROM secret WHERE id = 2") == "x"


def test_a_user_cannot_keep_half_of_what_triggers_do(limited):
    app = limited()
    app.node.execute("CREATE TABLE credit(rest CHECK(rest >= 0))", "INSERT INTO credit VALUES(10)", "CREATE TABLE app_log(v CHECK(v <> 3))",
                     "CREATE TRIGGER debit AFTER INSERT ON checked BEGIN INSERT INTO app_log VALUES(new.v); UPDATE credit SET rest = rest - new.v;"
                     " SELECT RAISE(FAIL, 'noted') WHERE new.v = 2; END")
    change_users(app.node, {"app": [*USERS["app"], "query:checked"]})
    own = "CREATE TEMP TRIGGER own AFTER INSERT ON %s BEGIN SELECT RAISE(%s); END"
    for request in (["INSERT OR IGNORE INTO checked VALUES(11)"], ["INSERT OR FAIL INTO checked VALUES(11)"], ["INSERT OR FAIL INTO checked VALUES(3)"],
                    *([own % how, "INSERT INTO checked VALUES(11)"] for how in [("checked", "IGNORE"), ("checked", "FAIL, 'x'"), ("app_log", "FAIL, 'x'")])):
        for statements in request, ["BEGIN", *request, "COMMIT"]:
            text = app.post("/db/execute", statements).text
            assert "error" in text and "not authorized" not in text, statements
            assert app.node.query("SELECT rest, (SELECT count(*) FROM checked), (SELECT count(*) FROM app_log) FROM credit") == [[10, 0, 0]], statements
    assert app.result("INSERT INTO checked VALUES(2)") == {"error": "noted"}
    assert "CHECK" in app.result("INSERT OR FAIL INTO checked VALUES(1), (0)")["error"]
    assert app.node.query("SELECT rest, (SELECT sum(v) FROM checked) FROM credit") == [[7, 3]]
