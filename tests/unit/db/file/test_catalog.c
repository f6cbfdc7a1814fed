/* SPDX-License-Identifier: MIT */
/* Rows of the schema table that SQLite reads, though it would not write them so. */
#include "core/db/file/internal.h"
#include "tests/unit/db/engine/db_test.h"

#define SCHEMA                                                                           \
    "CREATE TABLE Tab_1(a UNIQUE, b); INSERT INTO Tab_1 VALUES(1, 2);"                   \
    "CREATE INDEX Ix ON tab_1(b); CREATE VIEW \"V\"\"w\" AS SELECT 1;"                   \
    "CREATE TABLE [7](k PRIMARY KEY, u UNIQUE) WITHOUT ROWID;"                           \
    "CREATE TRIGGER Ix AFTER INSERT ON Tab_1 BEGIN SELECT 1; END;"                       \
    "CREATE VIRTUAL TABLE f USING fts5(a);"
#define SET "UPDATE sqlite_master SET "
#define ADD "INSERT INTO sqlite_master VALUES"
#define ENDLESS                                                                          \
    " AS WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i+1 FROM n)"                 \
    " SELECT i AS tbl, i AS idx, i AS stat, i AS name, i AS seq FROM n"

static const char ROWS[] = "SELECT * FROM sqlite_master";

static void make_file(struct fixture *f, const char *encoding, const char *edit)
{
    char *sql = sqlite3_mprintf("PRAGMA synchronous=OFF; PRAGMA encoding=%Q;" SCHEMA
                                "PRAGMA writable_schema=ON; %s",
                                encoding, edit);
    sqlite3 *s = NULL;

    unlink(f->path);
    assert_int_equal(sqlite3_open(f->path, &s), SQLITE_OK);
    if (sqlite3_exec(s, sql, NULL, NULL, NULL))
        fail_msg("%s: %s", edit, sqlite3_errmsg(s));
    sqlite3_close(s);
    sqlite3_free(sql);
}

static void replace(struct fixture *f)
{
    f->ctx.index++;
    assert_int_equal(
        dbfile_apply_replace(f->db, &f->ctx, f->path, NULL, SQLITE_VERSION_NUMBER, NULL),
        ERR_OK);
    assert_int_equal(db_commit(f->db, NULL), ERR_OK);
}

static const char *rows_after_load(struct fixture *f, const char *encoding,
                                   const char *edit)
{
    struct why why = {0};

    make_file(f, encoding, edit);
    if (dbfile_check(f->path, NULL, 0, NULL, NULL, NULL, NULL, &why))
        fail_msg("%s: %s", edit, why.text);
    replace(f);
    return query(f, ROWS, NULL);
}

static void rows_are_written_as_sqlite_reads_them(void **state)
{
    static const char *const edits[] = {
        SET "type=upper(type)",
        SET "type=CAST(type AS BLOB), name=CAST(name AS BLOB), tbl_name=CAST(tbl_name AS "
            "BLOB)",
        SET
        "type=type||char(0)||'x', name=name||char(0)||'x', tbl_name=tbl_name||char(0)",
        SET "name=upper(name), tbl_name=iif(type='trigger', tbl_name, upper(tbl_name))",
        SET "rootpage=CAST(rootpage||'' AS BLOB)",
        SET "rootpage=rootpage||char(0)||'1'",
        SET "rootpage=2 WHERE type='trigger'",
        SET "sql=CAST(sql AS BLOB)",
        SET "sql=coalesce(sql, '')||char(0)||'x'",
        SET "type='view', tbl_name='f', sql='' WHERE sql IS NULL",
        SET "type=NULL, tbl_name=NULL WHERE sql IS NULL",
    };
    struct fixture *f = *state;

    for (int utf16 = 0; utf16 < 2; utf16++) {
        const char *encoding = utf16 ? "UTF-16be" : "UTF-8";

        make_file(f, encoding, "");
        replace(f);
        char *want = strdup(query(f, ROWS, NULL));
        for (size_t i = 0; i < sizeof edits / sizeof *edits; i++)
            if (strcmp(rows_after_load(f, encoding, edits[i]), want) != 0)
                fail_msg("%s: %s", edits[i], fixture_text(f));
        free(want);
    }
}

static void rows_that_hide_something_are_refused(void **state)
{
    static const struct {
        const char *edit, *says;
    } files[] = {
        {ADD "('VIEW','sqlite_stat1','sqlite_stat1',0,'CREATE VIEW sqlite_stat1" ENDLESS
             "')",
         "not as SQLite makes it"},
        {SET "type='View', rootpage=0, sql='CREATE VIEW f_config" ENDLESS
             "' WHERE name='f_config'",
         "has to be a table"},
        {ADD "('view','sqlite_schema','sqlite_schema',0,'CREATE VIEW IF NOT EXISTS "
             "sqlite_schema AS"
             " SELECT * FROM sqlite_master WHERE 0')",
         "name of the schema table"},
        {ADD "('view','x','x',0,'CREATE TEMP VIEW x AS SELECT 1')", "TEMP"},
        {SET "sql=replace(sql, 'CREATE', 'CREATE TEMPORARY') WHERE type='trigger'",
         "TEMP"},
        {ADD "('view','tab_1','tab_1',0,'CREATE VIEW IF NOT EXISTS tab_1 AS SELECT 1')",
         "twice"},
        {"INSERT INTO sqlite_master SELECT type, name, tbl_name, rootpage, NULL"
         " FROM sqlite_master WHERE name='Ix' AND type='index'",
         "twice"},
        {ADD "('table','x','x',0,'CREATE TABLE x(a)')", "root page"},
        {ADD "('index','sqlite_autoindex_7_1','7',2,NULL)", "root page"},
        {"DELETE FROM sqlite_master WHERE name='sqlite_autoindex_Tab_1_1'",
         "invalid SQLite data"},
        {"CREATE TABLE sqlite_stat1(tbl, idx, stat AS (tbl))", "not as SQLite makes it"},
        {"CREATE TABLE SQLITE_STAT1(tbl, idx, stat)", "not as SQLite makes it"},
        {"CREATE TABLE sqlite_sequence(name, seq CHECK(seq))", "not as SQLite makes it"},
        {"CREATE TABLE sqlite_sequence(name, seq); CREATE INDEX z ON Tab_1(1);" SET
         "tbl_name='sqlite_sequence', sql='CREATE INDEX z ON sqlite_sequence(hex(seq))'"
         " WHERE name='z'",
         "not as SQLite makes it"},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        struct why why = {0};

        make_file(f, "UTF-8", files[i].edit);
        if (dbfile_check(f->path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_INVALID ||
            !strstr(why.text, files[i].says))
            fail_msg("%s: %s", files[i].edit, why.text);
    }
}

#define COUNTED                                                                          \
    "CREATE TABLE c(i INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO c VALUES(1);"
#define NO_COUNTERS "DELETE FROM sqlite_master WHERE name='sqlite_sequence';"
#define COUNTERS(text)                                                                   \
    COUNTED "CREATE TABLE x" text ";" NO_COUNTERS SET "tbl_name='sqlite_sequence',"      \
            " sql=replace(sql, ' x', ' sqlite_sequence') WHERE tbl_name='x';" SET        \
            "name=iif(type='table', tbl_name, 'sqlite_autoindex_sqlite_sequence_1')"     \
            " WHERE tbl_name='sqlite_sequence'"

static const char *const MISSHAPEN[] = {
    COUNTERS("(name)"),
    COUNTERS("(name, seq, more)"),
    COUNTERS("(seq, name)"),
    COUNTERS("(name UNIQUE, seq)"),
    COUNTERS("(name, seq, UNIQUE(seq))"),
    COUNTERS("(name INTEGER PRIMARY KEY, seq)"),
    COUNTERS("(name PRIMARY KEY, seq) WITHOUT ROWID"),
    COUNTERS("(name INT, seq INT) STRICT"),
    COUNTED NO_COUNTERS,
    COUNTED NO_COUNTERS ADD "('view','sqlite_sequence','sqlite_sequence',0,"
                            "'CREATE VIEW sqlite_sequence(name, seq) AS SELECT 1, 2')",
    ADD "('table','sqlite_sequence','sqlite_sequence',0,"
        "'CREATE VIRTUAL TABLE sqlite_sequence USING fts5(name, seq)')",
    COUNTED NO_COUNTERS ADD
    "('table','sqlite_sequence','sqlite_sequence',0,"
    "'CREATE VIRTUAL TABLE sqlite_sequence USING fts5(name, seq)')",
    "CREATE TABLE sqlite_stat1(a, b, c)",
    "CREATE TABLE sqlite_stat1(tbl, idx)",
    "CREATE TABLE sqlite_stat1(tbl, idx NOT NULL, stat)",
    "CREATE TABLE sqlite_stat1(tbl PRIMARY KEY, idx, stat) WITHOUT ROWID",
    "CREATE TABLE sqlite_stat2(a)",
    "CREATE TABLE sqlite_stat3(a)",
    "CREATE TABLE sqlite_stat4(tbl, idx)",
    "CREATE VIEW sqlite_stat4 AS SELECT 1",
    "CREATE INDEX sqlite_stat1 ON Tab_1(a)",
};

static void tables_of_sqlite_in_another_shape_are_refused(void **state)
{
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof MISSHAPEN / sizeof *MISSHAPEN; i++) {
        struct why why = {0};

        make_file(f, "UTF-8", MISSHAPEN[i]);
        if (dbfile_check(f->path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_INVALID ||
            !strstr(why.text, "sqlite_s") ||
            !strstr(why.text, "where the file comes from"))
            fail_msg("%s: %s", MISSHAPEN[i], why.text);
    }
}

/* An earlier release has let them in.  execute() fails on a fault of the node. */
static void tables_of_sqlite_in_another_shape_stop_no_node(void **state)
{
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof MISSHAPEN / sizeof *MISSHAPEN; i++) {
        make_file(f, "UTF-8", MISSHAPEN[i]);
        replace(f);
        execute(f, "INSERT INTO c VALUES(NULL)", "DELETE FROM sqlite_sequence",
                "CREATE TABLE d(i INTEGER PRIMARY KEY AUTOINCREMENT)",
                "INSERT INTO d VALUES(NULL)", "UPDATE sqlite_sequence SET seq=9",
                "ALTER TABLE d RENAME TO e", "DROP TABLE e", "ANALYZE", "PRAGMA optimize",
                "VACUUM", "DROP INDEX Ix", "DROP TABLE c", NULL);
        assert_text(query(f, "SELECT * FROM Tab_1", NULL), "(a, b) [1, 2]");
    }
}

static void tables_of_sqlite_are_taken_as_any_version_or_tool_makes_them(void **state)
{
    static const char *const edits[] = {
        COUNTED "ANALYZE",
        COUNTERS("( \"name\" VARCHAR(10, 2), -- which\n [SEQ] INTEGER )"),
        "CREATE TABLE sqlite_stat2(tbl,idx,sampleno,sample);"
        "CREATE TABLE sqlite_stat3(tbl,idx,neq,nlt,ndlt,sample);"
        "CREATE TABLE sqlite_stat4(tbl,idx,neq,nlt,ndlt,sample)",
        "CREATE TABLE c(\"autoincrement\" DEFAULT 'AUTOINCREMENT' /* AUTOINCREMENT */)",
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof edits / sizeof *edits; i++) {
        rows_after_load(f, i % 2 ? "UTF-16le" : "UTF-8", edits[i]);
        assert_null(
            strstr(execute(f, "CREATE TABLE d(i INTEGER PRIMARY KEY AUTOINCREMENT)",
                           "INSERT INTO d VALUES(NULL)", "ANALYZE", "VACUUM", NULL),
                   "error"));
    }
}

/* The next two: as an earlier release has loaded them. */
static void no_view_is_read_in_the_place_of_a_table_of_sqlite(void **state)
{
    static const char script[] = "CREATE TABLE z(a); DELETE FROM sqlite_sequence";
    struct fixture *f = *state;

    make_file(f, "UTF-8",
              ADD
              "('VIEW','sqlite_stat1','sqlite_stat1',0,'CREATE VIEW sqlite_stat1" ENDLESS
              "'),"
              "('VIEW','sqlite_sequence','sqlite_sequence',0,'CREATE VIEW "
              "sqlite_sequence" ENDLESS "')");
    replace(f);
    assert_null(strstr(execute(f, "ALTER TABLE Tab_1 ADD c", NULL), "error"));
    fixture_clear(f);
    f->ctx.index++;
    f->ctx.max_steps = DB_MAX_STEPS;
    assert_int_equal(
        db_apply_script(f->db, &f->ctx, script, strlen(script), &f->sink.base, NULL),
        ERR_OK);
    assert_non_null(strstr(fixture_text(f), "sqlite_sequence has to be a table"));

    make_file(
        f, "UTF-8",
        "CREATE VIEW e" ENDLESS ";" ADD "('TABLE','sqlite_stat1','sqlite_stat1',0,"
        "'CREATE VIRTUAL TABLE sqlite_stat1 USING fts4(tbl, idx, stat, content=e)')");
    replace(f);
    assert_false(own_is_ordinary(f->db->w->sqlite, "sqlite_stat1"));
}

static void no_table_is_lost_for_how_its_row_is_written(void **state)
{
    struct fixture *f = *state;
    char text[4096] = "";

    make_file(f, "UTF-8", SET "type='TABLE' WHERE name='Tab_1'");
    replace(f);
    assert_non_null(strstr(execute(f, "VACUUM", NULL), "VACUUM would lose"));
    assert_int_equal(dbfile_backup(f->reader, DB_BACKUP_SQL, NULL, f->path, NULL),
                     ERR_OK);
    FILE *file = fopen(f->path, "r");
    assert_true(fread(text, 1, sizeof text - 1, file) > 0);
    fclose(file);
    assert_non_null(strstr(text, "INSERT INTO \"Tab_1\" VALUES(1,2)"));
    unlink(f->path);
    assert_int_equal(dbfile_backup(f->reader, DB_BACKUP_VACUUM, NULL, f->path, NULL),
                     ERR_OK);
    replace(f);
    assert_null(strstr(execute(f, "VACUUM", NULL), "error"));
    assert_text(query(f, "SELECT * FROM Tab_1", NULL), "(a, b) [1, 2]");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(rows_are_written_as_sqlite_reads_them),
        TEST(rows_that_hide_something_are_refused),
        TEST(tables_of_sqlite_in_another_shape_are_refused),
        TEST(tables_of_sqlite_in_another_shape_stop_no_node),
        TEST(tables_of_sqlite_are_taken_as_any_version_or_tool_makes_them),
        TEST(no_view_is_read_in_the_place_of_a_table_of_sqlite),
        TEST(no_table_is_lost_for_how_its_row_is_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
