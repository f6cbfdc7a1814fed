"""Scripts, schemas and statements that people have run as they are: what a node cannot do it ignores or refuses by name."""
import subprocess

import pytest

from conftest import wait_until
from plain_sqlite import plain, plain_program, same  # noqa: F401 (fixtures)

START_UP = """
-- as programs send it when they start
PRAGMA busy_timeout = 5000;
PRAGMA journal_mode = WAL;
PRAGMA synchronous = NORMAL;
PRAGMA temp_store = MEMORY;
PRAGMA mmap_size = 268435456;
PRAGMA locking_mode = NORMAL;
PRAGMA cache_size = -64000;
PRAGMA foreign_keys = ON;
CREATE TABLE IF NOT EXISTS app(id INTEGER PRIMARY KEY, parent REFERENCES app);
INSERT OR IGNORE INTO app VALUES(1, NULL);
"""

# What SQLAlchemy, Alembic, Django, Rails, Prisma, Knex, TypeORM, GORM, Ecto, Flyway, Entity Framework, Laravel, Android and
# browsers of databases send before, and around, what their users ask for.
TOOLS = r"""
SELECT CAST('test plain returns' AS VARCHAR(60)) AS anon_1
CREATE TABLE IF NOT EXISTS "people" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "name" varchar(50) NOT NULL, "boss_id" bigint NULL REFERENCES "people" ("id") DEFERRABLE INITIALLY DEFERRED)
CREATE INDEX "people_name" ON "people" ("name")
CREATE TABLE alembic_version (version_num VARCHAR(32) NOT NULL, CONSTRAINT alembic_version_pkc PRIMARY KEY (version_num))
PRAGMA main.table_info("alembic_version")
PRAGMA temp.table_info("alembic_version")
PRAGMA main.table_xinfo("people")
PRAGMA read_uncommitted
SELECT name FROM sqlite_master WHERE type='table' AND name NOT LIKE 'sqlite~_%' ESCAPE '~' ORDER BY name
SELECT sql FROM (SELECT * FROM sqlite_master UNION ALL SELECT * FROM sqlite_temp_master) WHERE name = 'people' AND type in ('table', 'view')
PRAGMA main.foreign_key_list("people")
PRAGMA main.index_list("people")
PRAGMA main.index_xinfo("people_name")
PRAGMA legacy_alter_table = ON; ALTER TABLE alembic_version ADD note; PRAGMA legacy_alter_table = OFF
PRAGMA legacy_alter_table = OFF
PRAGMA foreign_key_check
PRAGMA foreign_keys = OFF
BEGIN; SAVEPOINT "s140_x1"; INSERT INTO "people"("name") VALUES('a') RETURNING "people"."id"; RELEASE SAVEPOINT "s140_x1"; COMMIT
SELECT name FROM pragma_table_list WHERE schema <> 'temp' AND name NOT IN ('sqlite_sequence', 'sqlite_schema') AND name = 'people' AND type IN ('table')
PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF; CREATE TABLE "new_people" ("id" INTEGER PRIMARY KEY, "name" TEXT); INSERT INTO "new_people" ("id","name") SELECT "id","name" FROM "people"; DROP TABLE "people"; ALTER TABLE "new_people" RENAME TO "people"; PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF;
select * from sqlite_master where type = 'table' and name = 'people'
PRAGMA table_info(`people`)
SELECT * FROM "sqlite_master" WHERE "type" = 'table' AND "name" IN ('people')
SELECT 'DROP TABLE "' || name || '";' as query FROM "sqlite_master" WHERE "type" = 'table' AND "name" != 'sqlite_sequence'
SELECT count(*) FROM sqlite_master WHERE type='table' AND name="people"
BEGIN DEFERRED TRANSACTION; COMMIT;
BEGIN IMMEDIATE; UPDATE people SET name='b'; COMMIT
BEGIN EXCLUSIVE TRANSACTION; END TRANSACTION;
SELECT COUNT(tbl_name) FROM "main".sqlite_master WHERE type='table' AND tbl_name='flyway_schema_history'
CREATE TABLE "__EFMigrationsHistory" ("MigrationId" TEXT NOT NULL CONSTRAINT "PK___EFMigrationsHistory" PRIMARY KEY, "ProductVersion" TEXT NOT NULL)
SELECT COUNT(*) FROM "sqlite_master" WHERE "type" = 'table' AND "rootpage" IS NOT NULL
PRAGMA user_version
PRAGMA user_version=12
CREATE TABLE android_metadata (locale TEXT)
SELECT name, sql FROM sqlite_master WHERE type IN ('table','index','view','trigger') ORDER BY rowid
SELECT type,name,sql,tbl_name FROM "main".sqlite_master
SELECT type,name,sql,tbl_name FROM sqlite_temp_master
SELECT "_rowid_",* FROM "main"."people" ORDER BY "_rowid_" ASC LIMIT 0, 49999
select exists (select 1 from "main".sqlite_master where name = 'people' and type = 'table') as "exists"
SELECT EXISTS(SELECT 1 FROM pragma_table_info('people') WHERE name='name')
PRAGMA encoding
PRAGMA quick_check
PRAGMA recursive_triggers='ON'; SELECT 1
EXPLAIN QUERY PLAN SELECT * FROM people
SELECT null as TABLE_CAT, null as TABLE_SCHEM, tblname as TABLE_NAME, ct as ordpos FROM (SELECT name as tblname, 1 as ct FROM sqlite_schema) ORDER BY TABLE_NAME
PRAGMA application_id
PRAGMA auto_vacuum
PRAGMA temp_store
PRAGMA secure_delete
PRAGMA max_page_count
VACUUM
DROP TABLE IF EXISTS nosuch
ALTER TABLE people ADD COLUMN "age" integer DEFAULT 0 NOT NULL
ALTER TABLE people DROP COLUMN age
ALTER TABLE people RENAME COLUMN name TO full_name
INSERT INTO people(id, full_name) VALUES(1,'x') ON CONFLICT(id) DO UPDATE SET full_name=excluded.full_name RETURNING id, full_name
CREATE TEMPORARY TABLE x_tmp(a); DROP TABLE x_tmp
SELECT sqlite_version()
SELECT sqlite_version() AS version, sqlite_source_id()
PRAGMA collation_list
PRAGMA compile_options
PRAGMA integrity_check(1)
SELECT * FROM pragma_compile_options
""".strip().split("\n")


@pytest.fixture
def ready(node):
    return node.start()


@pytest.mark.parametrize("path", ["/db/execute", "/db/request"])
def test_a_start_up_script_runs(ready, path):
    assert ready.post(path, [START_UP]).results == [{"last_insert_id": 1, "rows_affected": 1}]
    assert ready.post(path, [START_UP]).results == [{}]
    assert ready.query("SELECT * FROM app") == [[1, None]]
    assert ready.post(path, ["INSERT INTO app VALUES(2, 9)"]).results == [{"error": "FOREIGN KEY constraint failed"}]


def test_a_start_up_script_is_loaded(ready):
    ready.ask("POST", "/db/load", START_UP, {"Content-Type": "text/plain"})
    assert ready.query("SELECT * FROM app") == [[1, None]]


def test_settings_one_by_one(ready):
    for setting in ("busy_timeout=5000", "temp_store=2", "mmap_size=30000000000", "locking_mode=EXCLUSIVE", "cache_size=-2000"):
        for path in ("/db/execute", "/db/request", "/db/query", "/db/query?level=strong"):
            assert ready.post(path, ["PRAGMA " + setting]).results == [{}], (path, setting)
    assert ready.query("PRAGMA locking_mode") == [["normal"]]


def test_a_string_that_reads_and_then_writes_is_one_write_in_order(cluster):
    cluster.start(2)
    for node in (cluster.leader(), cluster.follower()):
        node.execute("DROP TABLE IF EXISTS t", "CREATE TABLE t(a)")
        got = node.post("/db/request", ["SELECT count(*) FROM t; INSERT INTO t SELECT count(*) FROM t; SELECT 1",
                                        ["SELECT ?; INSERT INTO t VALUES(?)", 1, 2], "SELECT 1; INSERT INTO t VALUES(3) RETURNING a",
                                        "SELECT 1; SELECT sum(a) AS sum FROM t"]).results
        assert got == [{"last_insert_id": 1, "rows_affected": 1}, {"last_insert_id": 2, "rows_affected": 1},
                       {"columns": ["a"], "types": ["integer"], "values": [[3]]},
                       {"columns": ["sum"], "types": ["integer"], "values": [[5]]}]
        assert node.query("SELECT a FROM t") == [[0], [2], [3]]
    # A query goes on to refuse it, and a string that only reads needs no leader.
    assert "error" in node.post("/db/query", ["SELECT 1; DELETE FROM t"]).results[0]
    applied = lambda: node.get("/status").json["store"]["db_applied_index"]

    def writes_nothing():  # members may still have something to write, once
        index = applied()
        assert node.post("/db/request", ["SELECT 1; SELECT 2 AS b"]).results[0]["values"] == [[2]]
        return applied() == index

    wait_until(writes_nothing, "a read that writes nothing")


def test_what_tools_send_is_answered_as_sqlite_does(ready, plain):
    for sql in TOOLS:
        want, got = plain.ask(sql), ready.post("/db/request", [sql]).results
        assert len(got) == 1 and same(want, got[0]), (sql, want, got)


def test_what_tools_send_can_be_executed(ready):
    """Only what would tell of the node is refused, by name: a query answers it."""
    for sql in TOOLS:
        [result] = ready.post("/db/execute", [sql]).results
        about_the_node = "sqlite_version" in sql or "pragma_compile_options" in sql
        assert ("cannot be" in result.get("error", "")) if about_the_node else "error" not in result, (sql, result)


# --- what SQLite has had since 3.41, which schemas of today use -------------------------------------


def test_text_with_a_line_break_as_newer_shells_write_it(ready):
    script = "BEGIN;CREATE TABLE t(a);INSERT INTO t VALUES(unistr('two\\u000alines'));COMMIT;"
    assert "error" not in ready.ask("POST", "/db/load", script, {"Content-Type": "text/plain"}).text
    assert ready.query("SELECT * FROM t") == [["two\nlines"]]


def test_defaults_of_newer_schemas_have_a_value(ready):
    ready.execute("CREATE TABLE n(id, at TEXT DEFAULT (strftime('%FT%TZ','now')), ms INTEGER DEFAULT (unixepoch('subsec')*1000))",
                  "INSERT INTO n(id) VALUES(1)")
    [[at, ms]] = ready.query("SELECT at, ms FROM n")
    assert len(at) == len("2024-02-29T12:34:56Z") and ms > 1.7e12


@pytest.mark.parametrize("sql, value", [
    ("SELECT group_concat(value, ',' ORDER BY value DESC) FROM json_each('[1,2]')", "2,1"),
    ("SELECT string_agg(value, '-') FROM json_each('[1,2]')", "1-2"),
    ("SELECT concat('a', NULL, 'b') || concat_ws('-', 1, 2)", "ab1-2"),
    ("SELECT iif(1, 'yes') || if(0, 1, 'no')", "yesno"),
    ("SELECT hex(unhex('4142')) || octet_length('é')", "41422"),
    ("SELECT json(jsonb('{a: 0x10,}'))", '{"a":16}'),
    ("SELECT timediff('2024-03-01', '2024-02-01')", "+0000-01-00 00:00:00.000"),
    ("SELECT geopoly_area('[[0,0],[1,0],[1,1],[0,0]]')", 0.5)])
def test_functions_and_syntax_of_today(ready, sql, value):
    assert ready.query(sql) == [[value]]
    ready.execute("CREATE TABLE t AS " + sql)
    assert ready.query("SELECT * FROM t") == [[value]]


def test_delete_and_update_take_order_and_limit(ready):
    ready.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(3),(1),(2)", "DELETE FROM t ORDER BY a LIMIT 1",
                  "UPDATE t SET a=9 ORDER BY a DESC LIMIT 1")
    assert ready.query("SELECT a FROM t ORDER BY a") == [[2], [9]]


def test_cr_lf_through_the_shell(ready):
    ready.execute("CREATE TABLE t(a)", ["INSERT INTO t VALUES(?)", "one\r\ntwo"])
    dump = ready.get("/db/backup?fmt=sql").body
    got = subprocess.run(["sqlite3", ":memory:"], input=dump + b"SELECT hex(a) FROM t;", capture_output=True, check=True)
    assert got.stdout.strip() == b"one\r\ntwo".hex().upper().encode()


@pytest.mark.parametrize("flags", [(), ("-write-queue-tx",)])
def test_a_queued_request_counts_no_changes_of_others(node, flags):
    node.start("-write-queue-batch-size", "4", "-write-queue-timeout", "1h", *flags)
    node.execute("CREATE TABLE t (a)", "CREATE TABLE c (a, n DEFAULT (changes()), total DEFAULT (total_changes()))",
                 "CREATE VIEW v AS SELECT changes() AS n")
    two = "INSERT INTO t VALUES (1), (2)"
    for request in ([two], ["INSERT INTO c(a, n) VALUES (1, 0)"], ["DELETE FROM t WHERE 0", "INSERT INTO c(a) SELECT n + 2 FROM v"]):
        node.post("/db/execute?queue", request)
    node.post("/db/execute?queue&wait", [two, "INSERT INTO c(a) VALUES (9)"])
    assert node.query("SELECT * FROM c ORDER BY a") == [[1, 0, 0], [2, 0, 0], [9, 2, 2]]
