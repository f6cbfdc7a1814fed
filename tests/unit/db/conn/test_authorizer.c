/* SPDX-License-Identifier: MIT */
/* What is refused: [sql]. */
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

static void texts_that_refuse_a_request(void **state)
{
    static const struct {
        const char *sql;
        bool refused;
    } cases[] = {
        {"PRAGMA journal_mode=DELETE", true},
        {"PRAGMA journal_mode = wal", true},
        {" \t\npragma  main.journal_mode=off", true},
        {"PRAGMA journal_mode", false},
        {"PRAGMA journal_mode(off)", false},
        {"PRAGMA journal_modes=1", false},
        {"PRAGMA synchronous=FULL", true},
        {"PRAGMA x.synchronous\t=FULL", true},
        {"PRAGMA synchronous", false},
        {"PRAGMA query_only=1", true},
        {"PRAGMA query_only = 0", true},
        {"PRAGMA wal_autocheckpoint=1000", true},
        {"PRAGMA main.wal_autocheckpoint=1000", false},
        {"PRAGMA wal_autocheckpoint", false},
        {"PRAGMA wal_checkpoint", true},
        {"PRAGMA wal_checkpoint(TRUNCATE)", true},
        {"pragma main.wal_checkpoint;", true},
        {"PRAGMA", false},
        {"PRAGMA ", false},
        {"PRAGMA\0wal_checkpoint", false},
        {"", false},
        {"SELECT 'PRAGMA journal_mode=DELETE'", false},
        {"-- x\nPRAGMA journal_mode=DELETE", false},
        {"SELECT 1; PRAGMA journal_mode=DELETE", false},
        {"PRAGMA user_version=1", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (sql_disallowed(cases[i].sql, strlen(cases[i].sql)) != cases[i].refused)
            fail_msg("%s", cases[i].sql);
}

#define DISALLOWED "disallowed pragma: "
#define CHECKPOINTS                                                                      \
    DISALLOWED "wal_checkpoint, as nodes copy their WAL back by themselves"
#define ENDS_WRITES DISALLOWED "query_only, as it would end everybody's writes"

#define NO_FILES                                                                         \
    "not authorized: ATTACH of a file, as other nodes do not have it; bring its tables " \
    "in as SQL text: sqlite3 FILE .dump"
#define ONLY_MEMORY                                                                      \
    "not authorized: ATTACH of anything but ':memory:', written just so, which a write " \
    "may have for its request"
#define NO_COPIES                                                                        \
    "error: not authorized: VACUUM INTO, as every node would write that file; "          \
    "/db/backup?vacuum gives you one"
#define NO_EXTENSIONS                                                                    \
    "error: not authorized: load_extension(), as every node loads the same when it "     \
    "starts (-extensions-path)"
#define NO_OPTIMIZE                                                                      \
    "error: not authorized to use function: optimize, as it writes from within a "       \
    "SELECT: INSERT INTO f(f) VALUES('optimize') does the same for a table f"

/* Refused on either path, with this text. */
static const struct {
    const char *sql, *text;
} refused[] = {
    {"SELECT 1; PRAGMA query_only=1", ENDS_WRITES},
    {"PRAGMA query_only(1)", ENDS_WRITES},
    {"/* x */ PRAGMA main.wal_checkpoint", CHECKPOINTS},
    {"EXPLAIN PRAGMA wal_checkpoint", CHECKPOINTS},
    {"PRAGMA foreign_keys=ON x", "near \"x\": syntax error"},
    {"PRAGMA analysis_limit=5 x", "near \"x\": syntax error"},
    {"SELECT 1; EXPLAIN PRAGMA foreign_keys(0) x", "near \"x\": syntax error"},
    {"PRAGMA writable_schema=1",
     DISALLOWED "writable_schema, as a damaged schema would stop every node"},
    {"PRAGMA max_page_count=10",
     DISALLOWED "max_page_count, as nodes would be full at different times"},
    {"ATTACH 'x.db' AS x", NO_FILES},
    {"ATTACH '' AS x", ONLY_MEMORY},
    {"ATTACH 'file::memory:' AS x", ONLY_MEMORY},
    {"ATTACH ':mem'||'ory:' AS x", ONLY_MEMORY},
};

/* Accepted on either path, and without effect. */
static const char *const ignored[] = {
    "PRAGMA synchronous(1)",
    "/* x */ PRAGMA journal_mode=DELETE",
    "PRAGMA journal_mode('off')",
    "SELECT 1; PRAGMA journal_mode=DELETE",
    "PRAGMA main.wal_autocheckpoint=5",
    "PRAGMA locking_mode=EXCLUSIVE",
    "PRAGMA mmap_size=100000",
    "PRAGMA temp_store=MEMORY",
    "PRAGMA temp_store_directory='/tmp'",
    "PRAGMA busy_timeout=1",
    "PRAGMA hard_heap_limit=1000",
    "PRAGMA cache_size=3",
    "PRAGMA encoding='UTF-16'",
};
#define IN_EFFECT                                                                        \
    "PRAGMA journal_mode", "PRAGMA synchronous", "PRAGMA locking_mode",                  \
        "PRAGMA busy_timeout", "PRAGMA hard_heap_limit", "PRAGMA encoding"
#define AS_EVER                                                                          \
    "(journal_mode) ['wal'] | (synchronous) [0] | (locking_mode) ['normal'] | "          \
    "(timeout) "                                                                         \
    "[5000] | (hard_heap_limit) [0] | (encoding) ['UTF-8']"

static void settings_without_a_meaning_are_accepted(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, true, false);
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++) {
        const char *got = execute(&f, ignored[i], NULL);
        if (strcmp(got, "{}") != 0) fail_msg("%s: %s", ignored[i], got);
        got = query(&f, ignored[i], IN_EFFECT, NULL);
        if (strcmp(got, "() | " AS_EVER) != 0) fail_msg("%s: %s", ignored[i], got);
    }
    assert_text(request(&f, "CREATE TABLE t(a)", IN_EFFECT, NULL), "{} | " AS_EVER);
    assert_text(execute(&f,
                        "PRAGMA busy_timeout=5000; PRAGMA synchronous=NORMAL; "
                        "PRAGMA foreign_keys=ON; CREATE TABLE app(a); "
                        "INSERT INTO app VALUES(1)",
                        NULL),
                "id=1 n=1");
    fixture_close(&f);
}

static void settings_and_files_are_refused_on_the_write_path(void **state)
{
    struct fixture f;
    char want[200];
    (void)state;
    fixture_open(&f, false, false);
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        snprintf(want, sizeof want, "error: %s", refused[i].text);
        const char *got = execute(&f, refused[i].sql, NULL);
        if (strcmp(got, want) != 0) fail_msg("%s: %s", refused[i].sql, got);
    }
    assert_text(execute(&f, "SELECT load_extension('x.so')", NULL), NO_EXTENSIONS);
    assert_text(execute(&f, "VACUUM INTO 'out.db'", NULL), NO_COPIES);
    assert_text(execute(&f, "VACUUM INTO ':memory:'", NULL), NO_COPIES);
    execute(&f, "CREATE TABLE t(a)", NULL);
    assert_text(execute(&f, "SELECT fts3_tokenizer('x', x'00')", NULL),
                "error: fts3tokenize disabled");
    execute(&f, "CREATE VIRTUAL TABLE f USING fts4(x)", "INSERT INTO f VALUES('a')",
            NULL);
    assert_text(execute(&f, "SELECT Optimize(f) FROM f", NULL), NO_OPTIMIZE);
    assert_text(query(&f, "SELECT optimize(f) FROM f", NULL), "read " NO_OPTIMIZE);
    assert_text(execute(&f, "INSERT INTO f(f) VALUES('optimize')", NULL), "id=0 n=1");
    fixture_close(&f);
}

static void settings_and_files_are_refused_on_the_read_path(void **state)
{
    struct fixture f;
    char want[200];
    (void)state;
    fixture_open(&f, true, false);
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        snprintf(want, sizeof want, "read error: %s", refused[i].text);
        const char *got = query(&f, refused[i].sql, NULL);
        if (strcmp(got, want) != 0) fail_msg("%s: %s", refused[i].sql, got);
    }
    assert_text(query(&f, "SELECT load_extension('x.so')", "ATTACH ':memory:' AS x",
                      "DETACH main", NULL),
                "read " NO_EXTENSIONS
                " | read error: not authorized: ATTACH in a read, a "
                "write may do it | read error: not authorized: DETACH in a read");
    fixture_close(&f);
}

static void writes_are_refused_on_the_read_path(void **state)
{
    static const char *const writes[] = {
        "INSERT INTO foo(name) VALUES('x')",
        "UPDATE foo SET name='y'",
        "DELETE FROM foo",
        "CREATE TABLE bar(a)",
        "DROP TABLE foo",
        "ALTER TABLE foo ADD COLUMN z",
        "CREATE INDEX i ON foo(name)",
        "VACUUM",
        "BEGIN IMMEDIATE",
        "PRAGMA user_version=9",
        "CREATE TEMP TABLE t(a)",
        "INSERT INTO foo(name) VALUES('x') RETURNING id",
        "SELECT 1; DELETE FROM foo",
        "DELETE FROM foo; SELECT 1",
        "VACUUM INTO 'x.db'",
        "ANALYZE",
    };
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT)",
            "INSERT INTO foo(name) VALUES('a')", NULL);
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
        const char *got = query(&f, writes[i], "SELECT 1 a", NULL);
        if (strcmp(
                got,
                "read error: attempt to change database via query operation | (a) [1]") !=
            0)
            fail_msg("%s: %s", writes[i], got);
    }
    assert_text(query(&f, "SELECT * FROM foo", "PRAGMA user_version", NULL),
                "(id:INTEGER, name:TEXT) [1, 'a'] | (user_version) [0]");
    fixture_close(&f);
}

static void a_setting_on_a_reader_does_not_leak(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    assert_text(query(&f, "PRAGMA foreign_keys=1", "PRAGMA foreign_keys", NULL),
                "() | (foreign_keys) [1]");
    assert_text(query(&f, "PRAGMA foreign_keys", NULL), "(foreign_keys) [0]");
    query(&f, "PRAGMA case_sensitive_like=1", NULL);
    assert_text(query(&f, "SELECT 'A' LIKE 'a' x", NULL), "(x) [1]");
    query(&f, "EXPLAIN PRAGMA recursive_triggers=1", NULL);
    assert_text(query(&f, "PRAGMA recursive_triggers", NULL), "(recursive_triggers) [0]");
    fixture_close(&f);
}

static void queries_tell_what_writes_have(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    query(&f, "SELECT 1", NULL);
    execute(&f, "PRAGMA foreign_keys=1", "PRAGMA case_sensitive_like=1", NULL);
    assert_text(query(&f, "PRAGMA foreign_keys", "SELECT 'A' LIKE 'a' x", NULL),
                "(foreign_keys) [1] | (x) [0]");
    query(&f, "PRAGMA foreign_keys=0", NULL);
    assert_text(query(&f, "PRAGMA foreign_keys", NULL), "(foreign_keys) [1]");
    execute(&f, "PRAGMA foreign_keys=0", "PRAGMA case_sensitive_like=0", NULL);
    assert_text(query(&f, "PRAGMA foreign_keys", "SELECT 'A' LIKE 'a' x", NULL),
                "(foreign_keys) [0] | (x) [1]");
    fixture_close(&f);
}

static void ordinary_pragmas_work(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    assert_text(execute(&f, "CREATE TABLE foo(id INTEGER PRIMARY KEY)",
                        "PRAGMA user_version=42", "PRAGMA application_id=7",
                        "PRAGMA nosuch=1", NULL),
                "{} | {} | {} | {}");
    assert_text(query(&f, "PRAGMA user_version", "PRAGMA application_id",
                      "PRAGMA encoding", "PRAGMA page_size", "PRAGMA integrity_check",
                      "PRAGMA nosuchpragma", "SELECT name FROM pragma_table_info('foo')",
                      "PRAGMA journal_mode", "PRAGMA wal_autocheckpoint", NULL),
                "(user_version) [42] | (application_id) [7] | (encoding) ['UTF-8'] | "
                "(page_size) [4096] | "
                "(integrity_check) ['ok'] | () | (name) ['id'] | (journal_mode) ['wal'] "
                "| (wal_autocheckpoint) [1000]");
    fixture_close(&f);
}

/* SQLite reads pragma_quick_check for that, which is for nobody else in a write. */
static void alter_table_sees_whether_the_rows_fit(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    assert_text(execute(&f, "CREATE TABLE t(a)", "CREATE TABLE s(a INT) STRICT",
                        "INSERT INTO t VALUES(1)", "INSERT INTO s VALUES(1)",
                        "ALTER TABLE t ADD COLUMN b CHECK(b>0)",
                        "ALTER TABLE t ADD COLUMN j CHECK(json_valid(j) OR j IS NULL)",
                        "ALTER TABLE t ADD COLUMN g AS (a+1) NOT NULL",
                        "ALTER TABLE s ADD COLUMN b TEXT",
                        "ALTER TABLE t ADD COLUMN c DEFAULT 0 CHECK(c>0)",
                        "ALTER TABLE t ADD COLUMN n AS (nullif(a,1)) NOT NULL", NULL),
                "{} | {} | id=1 n=1 | id=1 n=1 | {} | {} | {} | {} | error: CHECK "
                "constraint failed | error: NOT NULL constraint failed");
    execute(&f,
            "CREATE TRIGGER r AFTER INSERT ON s BEGIN INSERT INTO t(a) SELECT"
            " quick_check FROM pragma_quick_check; END",
            NULL);
    static const char *const others[] = {
        "INSERT INTO s VALUES(2, 'b')",
        "INSERT INTO t(a) SELECT 1 FROM pragma_quick_check",
        "CREATE TABLE u AS SELECT * FROM Pragma_Quick_Check('t')"};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_text(execute(&f, others[i], NULL),
                    "error: pragma_quick_check" DB_NOT_IN_WRITES);
    fixture_close(&f);
}

static void of_an_extension(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    (void)argc;
    sqlite3_result_int64(ctx, 10 * sqlite3_value_int64(argv[0]));
}

static void a_schema_may_use_what_statements_may(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    sqlite3_create_function(f.db->w->sqlite, "tens", 1, SQLITE_UTF8, NULL,
                            of_an_extension, NULL, NULL);
    trust_functions(f.db->w->sqlite);
    execute(&f, "CREATE TABLE t(a, b)",
            "CREATE VIEW columns AS SELECT m.name t, p.name c"
            " FROM sqlite_schema m, pragma_table_info(m.name) p WHERE m.name='t'",
            "CREATE VIRTUAL TABLE f USING fts5(a)",
            "CREATE VIRTUAL TABLE v USING fts5vocab(f, row)",
            "CREATE VIRTUAL TABLE g USING fts4(a)",
            "CREATE VIRTUAL TABLE w USING fts4aux(g)",
            "CREATE VIEW words AS SELECT term FROM v UNION SELECT term FROM w",
            "CREATE VIEW found AS SELECT snippet(g) FROM g WHERE g MATCH 'two'",
            "INSERT INTO f VALUES('one')", "INSERT INTO g VALUES('two')",
            "CREATE TRIGGER r AFTER INSERT ON t BEGIN"
            " UPDATE t SET a=tens(a), b=(SELECT group_concat(c) FROM columns); END",
            NULL);
    assert_text(execute(&f, "INSERT INTO t VALUES(7, 0)",
                        "INSERT INTO g SELECT term FROM words WHERE term='one'", NULL),
                "id=1 n=1 | id=2 n=1");
    assert_text(query(&f, "SELECT * FROM t", "SELECT c FROM columns",
                      "SELECT * FROM words", "SELECT * FROM found", NULL),
                "(a, b) [70, 'a,b'] | (c) ['a'] ['b'] | (term) ['one'] ['two'] | "
                "(snippet(g)) ['<b>two</b>']");

    execute(&f, "CREATE VIEW files AS SELECT file FROM pragma_database_list", NULL);
    assert_text(execute(&f, "INSERT INTO g SELECT file FROM files", NULL),
                "error: pragma_database_list" DB_NOT_IN_WRITES);
    fixture_close(&f);
}

/* ALTER TABLE looks at all views and triggers, and reads nothing by them. */
static void the_schema_may_name_what_a_write_cannot_read(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a, b)", "CREATE TABLE log(x)",
            "CREATE VIEW size AS SELECT page_count * page_size AS bytes"
            " FROM pragma_page_count, pragma_page_size",
            "CREATE VIEW known AS SELECT f.name, o.* FROM pragma_function_list f,"
            " pragma_compile_options o, pragma_database_list, pragma_foreign_keys",
            "CREATE VIEW pages AS SELECT sum(pgsize) FROM dbstat WHERE aggregate=1",
            "CREATE TRIGGER r AFTER DELETE ON log BEGIN"
            " INSERT INTO log SELECT * FROM pragma_freelist_count; END",
            NULL);
    static const char add[] = "ALTER TABLE t RENAME TO u";
    assert_text(execute(&f, add, "ALTER TABLE u RENAME COLUMN a TO c",
                        "ALTER TABLE u DROP COLUMN b", NULL),
                "{} | {} | {}");
    assert_text(query(&f, "SELECT sql FROM sqlite_schema WHERE name='u'",
                      "SELECT bytes > 0 AS any FROM size", NULL),
                "(sql:TEXT) ['CREATE TABLE \"u\"(c)'] | (any) [1]");
    assert_text(execute(&f, "INSERT INTO u SELECT bytes FROM size",
                        "CREATE TABLE w AS SELECT * FROM pages", "DELETE FROM log", NULL),
                "error: pragma_page_count" DB_NOT_IN_WRITES
                " | error: dbstat" DB_NOT_IN_WRITES
                " | error: pragma_freelist_count" DB_NOT_IN_WRITES);
    fixture_close(&f);
}

/* SQLite trusts whoever binds a parameter, which here is any client. */
static void t2_no_pointer_comes_or_goes_as_a_parameter(void **state)
{
    struct db_param name = {.value = {.type = DB_TEXT, .u.s = {"simple", 6}}};
    struct db_param pointer = {.value = {.type = DB_BLOB, .u.s = {"AAAAAAAA", 8}}};
    struct db_stmt s[] = {
        {.sql = "SELECT fts3_tokenizer(?) AS p", .params = &name, .n_params = 1},
        {.sql = "SELECT FTS3_tokenizer('simple', ?)", .params = &pointer, .n_params = 1}};
    struct db_request req = {.stmts = s, .n = 2, .rows = true};
    static const char want[] = "(p) [null] | read error: fts3tokenize disabled";
    struct fixture f;

    (void)state;
    for (size_t i = 0; i < req.n; i++) s[i].sql_len = strlen(s[i].sql);
    fixture_open(&f, false, false);
    assert_text(query_request(&f, &req), want);
    assert_text(apply_request(&f, &req), want);
    assert_null(
        strstr(execute(&f, "CREATE VIRTUAL TABLE f USING fts4(a)", NULL), "error"));
    fixture_close(&f);
}

static void a_table_that_is_only_joined_by_name_counts_as_read(void **state)
{
    static const char *const joins[] = {
        "INSERT INTO t SELECT 1 FROM t JOIN f USING (a)",
        "INSERT INTO t SELECT 1 FROM f NATURAL JOIN (SELECT 1 a)"};
    enum { FLAGS = PREP_VTAB | PREP_LOOKS };
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", "CREATE VIRTUAL TABLE f USING rtree(a, x, y)", NULL);
    for (size_t i = 0; i < sizeof joins / sizeof *joins; i++) {
        const char *sql = joins[i];
        assert_null(strstr(execute(&f, "SELECT * FROM f", sql, NULL), "error"));
        const struct db_prep *p = stmt_cached(f.db->w, sql, strlen(sql));

        assert_non_null(p);
        assert_int_equal(p->flags & FLAGS, FLAGS);
    }
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(t2_no_pointer_comes_or_goes_as_a_parameter),
        cmocka_unit_test(a_table_that_is_only_joined_by_name_counts_as_read),
        cmocka_unit_test(texts_that_refuse_a_request),
        cmocka_unit_test(settings_without_a_meaning_are_accepted),
        cmocka_unit_test(settings_and_files_are_refused_on_the_write_path),
        cmocka_unit_test(settings_and_files_are_refused_on_the_read_path),
        cmocka_unit_test(writes_are_refused_on_the_read_path),
        cmocka_unit_test(a_setting_on_a_reader_does_not_leak),
        cmocka_unit_test(queries_tell_what_writes_have),
        cmocka_unit_test(ordinary_pragmas_work),
        cmocka_unit_test(alter_table_sees_whether_the_rows_fit),
        cmocka_unit_test(a_schema_may_use_what_statements_may),
        cmocka_unit_test(the_schema_may_name_what_a_write_cannot_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
