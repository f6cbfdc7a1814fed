/* SPDX-License-Identifier: MIT */
/* The pinned SQLite still produces every text that the server branches on. */
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/db/sql/message.h"

#define TABLE     "CREATE TABLE t(a);"
#define FTS       "CREATE VIRTUAL TABLE f USING fts5(a);"
#define CHECK_ALL "PRAGMA integrity_check"
#define VACUUMING "PRAGMA auto_vacuum=1;" TABLE
#define REDEFINE(sql)                                                                    \
    "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='" sql "' WHERE rowid=1;"
#define OLD_FTS FTS "UPDATE f_config SET v=99 WHERE k='version'"
enum { PAGE = 4096, FREE_PAGES_AT = 39, MAX_ROOT_AT = 55, INCREMENTAL_AT = 67 };

/* sql runs on a new connection to what setup has left, with one byte changed if at is set. */
static const struct provocation {
    const char *setup, *sql;
    int at;
    uint8_t byte;
} provocations[MESSAGE_COUNT] = {
    [MESSAGE_SYNTAX_ERROR] = {.setup = TABLE, .sql = "SELECT FROM"},
    [MESSAGE_INCOMPLETE_INPUT] = {.setup = TABLE, .sql = "SELECT"},
    [MESSAGE_UNRECOGNIZED_TOKEN] = {.setup = TABLE, .sql = "SELECT 'a"},
    [MESSAGE_NOT_AUTHORIZED] = {.setup = TABLE, .sql = "SELECT load_extension('x')"},
    [MESSAGE_OPTIMIZE_DENIED] = {.setup = "CREATE VIRTUAL TABLE f USING fts4(a)",
                                 .sql = "SELECT OPTIMIZE(f) FROM f"},
    [MESSAGE_NO_QUERY_SOLUTION] = {.setup = TABLE "CREATE INDEX i ON t(a) WHERE a > 0",
                                   .sql = "SELECT * FROM t INDEXED BY i"},
    [MESSAGE_UNSAFE_VIRTUAL_TABLE] = {.setup = "CREATE VIEW v AS SELECT * FROM dbstat",
                                      .sql = "SELECT * FROM v"},
    [MESSAGE_RESERVED_NAME] = {.setup = TABLE, .sql = "CREATE TABLE sqlite_x(a)"},
    [MESSAGE_ABOUT_TABLE] = {.setup = FTS, .sql = "DROP TABLE f_data"},
    [MESSAGE_TABLE_PROTECTED] = {.setup = FTS, .sql = "ALTER TABLE f_data ADD x"},
    [MESSAGE_NOT_MODIFIABLE] = {.setup = FTS, .sql = "DELETE FROM f_data"},
    [MESSAGE_NOT_DROPPABLE] = {.setup = FTS, .sql = "DROP TABLE f_data"},
    [MESSAGE_SCHEMA_NOT_MODIFIABLE] = {.setup = TABLE,
                                       .sql = "DELETE FROM sqlite_schema"},
    [MESSAGE_SEQUENCE_NOT_DROPPABLE] =
        {.setup = "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)",
         .sql = "DROP TABLE sqlite_sequence"},
    [MESSAGE_NO_INTERNAL_TABLE] = {.setup = TABLE,
                                   .sql = "INSERT INTO sqlite_stat1 VALUES(1, 2, 3)"},
    [MESSAGE_NO_COLUMN_INF] = {.setup = TABLE, .sql = "INSERT INTO t VALUES(Inf)"},
    [MESSAGE_NO_SUCH_FUNCTION] = {.setup = TABLE, .sql = "SELECT nix()"},
    [MESSAGE_UNKNOWN_FUNCTION] = {.setup =
                                      TABLE REDEFINE("CREATE TABLE t(a CHECK(nix(a)))"),
                                  .sql = CHECK_ALL},
    [MESSAGE_MALFORMED_SCHEMA] = {.setup = TABLE REDEFINE("CREATE nonsense"),
                                  .sql = "SELECT * FROM t"},
    [MESSAGE_SHADOW_TRIGGER] =
        {.setup = FTS,
         .sql = "CREATE TRIGGER g AFTER INSERT ON f_data BEGIN SELECT 1; END"},
    [MESSAGE_FILE_FORMAT] = {.setup = OLD_FTS, .sql = "SELECT * FROM f"},
    [MESSAGE_RUN_REBUILD] = {.setup = OLD_FTS, .sql = "SELECT * FROM f"},
    [MESSAGE_BAD_VALUE] = {.setup = TABLE "INSERT INTO t VALUES(NULL);" REDEFINE(
                               "CREATE TABLE t(a NOT NULL)"),
                           .sql = CHECK_ALL},
    [MESSAGE_BAD_TYPE] = {.setup = TABLE "INSERT INTO t VALUES('x');" REDEFINE(
                              "CREATE TABLE t(a INT) STRICT"),
                          .sql = CHECK_ALL},
    [MESSAGE_CHECK_FAILED] = {.setup = TABLE "INSERT INTO t VALUES(0);" REDEFINE(
                                  "CREATE TABLE t(a CHECK(a))"),
                              .sql = CHECK_ALL},
    /* The low byte of the index page's number of cells. */
    [MESSAGE_INDEX_COUNT] = {"CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES(1)",
                             CHECK_ALL, 2 * PAGE + 4, 0},
    [MESSAGE_KEY_ORDER] =
        {.setup = "CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID; INSERT INTO t "
                  "VALUES('B'), ('a');" REDEFINE(
                      "CREATE TABLE t(a COLLATE NOCASE PRIMARY KEY) WITHOUT ROWID"),
         .sql = CHECK_ALL},
    [MESSAGE_ABOUT_PAGES] = {TABLE, CHECK_ALL, PAGE, 0},
    [MESSAGE_PAGE_LIST] = {TABLE, CHECK_ALL, PAGE, 0},
    [MESSAGE_TREE] = {TABLE, CHECK_ALL, PAGE, 0},
    [MESSAGE_FREELIST] = {TABLE "DROP TABLE t", CHECK_ALL, FREE_PAGES_AT, 2},
    [MESSAGE_UNUSED_PAGE] = {.setup = TABLE
                             "PRAGMA writable_schema=ON; DELETE FROM sqlite_schema",
                             .sql = CHECK_ALL},
    [MESSAGE_BAD_POINTER_MAP] = {VACUUMING, CHECK_ALL, PAGE, 2},
    [MESSAGE_UNREADABLE_POINTER_MAP] = {VACUUMING, CHECK_ALL, PAGE, 0},
    [MESSAGE_MAX_ROOT_PAGE] = {VACUUMING, CHECK_ALL, MAX_ROOT_AT, 9},
    [MESSAGE_STRAY_INCREMENTAL_VACUUM] = {TABLE, CHECK_ALL, INCREMENTAL_AT, 1},
};

static int deny_optimize(void *arg, int action, const char *first, const char *second,
                         const char *schema, const char *trigger)
{
    (void)arg, (void)first, (void)schema, (void)trigger;
    return action == SQLITE_FUNCTION && strcmp(second, "optimize") == 0 ? SQLITE_DENY
                                                                        : SQLITE_OK;
}

static sqlite3 *open_provoked(const struct provocation *p)
{
    sqlite3_int64 size;
    sqlite3 *db;

    assert_non_null(p->sql);
    assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, p->setup, NULL, NULL, NULL), SQLITE_OK);
    uint8_t *image = sqlite3_serialize(db, "main", &size, 0);

    sqlite3_close(db);
    assert_true(p->at < size);
    if (p->at) image[p->at] = p->byte;
    assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
    assert_int_equal(sqlite3_deserialize(db, "main", image, size, size,
                                         SQLITE_DESERIALIZE_FREEONCLOSE),
                     SQLITE_OK);
    sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    sqlite3_set_authorizer(db, deny_optimize, NULL);
    return db;
}

static void sqlite_produces_each_message(void **state)
{
    (void)state;
    for (enum message i = 0; i < MESSAGE_COUNT; i++) {
        sqlite3 *db = open_provoked(&provocations[i]);
        sqlite3_stmt *s;
        bool found = false;

        if (sqlite3_prepare_v2(db, provocations[i].sql, -1, &s, NULL) == SQLITE_OK)
            while (sqlite3_step(s) == SQLITE_ROW)
                found |= message_is((const char *)sqlite3_column_text(s, 0), i);
        if (!found && !message_is(sqlite3_errmsg(db), i))
            fail_msg("message %d, by %s: %s", (int)i, provocations[i].sql,
                     sqlite3_errmsg(db));
        assert_false(message_is("ok", i));
        sqlite3_finalize(s);
        sqlite3_close(db);
    }
}

static void a_message_matches_only_in_its_place(void **state)
{
    (void)state;
    assert_false(message_is("no such column: Info", MESSAGE_NO_COLUMN_INF));
    assert_false(message_is("no such table t", MESSAGE_ABOUT_TABLE));
    assert_string_equal(
        message_after("error in view v: no such function: f", MESSAGE_NO_SUCH_FUNCTION),
        "f");
    assert_null(message_after("ok", MESSAGE_NO_SUCH_FUNCTION));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sqlite_produces_each_message),
        cmocka_unit_test(a_message_matches_only_in_its_place),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
