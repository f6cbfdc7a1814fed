/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "cli/text/sqltext.h"

#define COUNT(rows) (sizeof(rows) / sizeof *(rows))

/* Fed line by line, as from a file. */
static enum sqltext_end state_of(const char *text)
{
    struct sqltext s;

    sqltext_init(&s);
    while (*text) {
        const char *nl = strchr(text, '\n');
        size_t len = nl ? (size_t)(nl + 1 - text) : strlen(text);
        sqltext_line(&s, text, len);
        text += len;
    }
    return sqltext_state(&s);
}

#define ASSERT_ALL(rows, wanted)                                                         \
    for (size_t i = 0; i < COUNT(rows); i++) {                                           \
        enum sqltext_end got = state_of(rows[i]);                                        \
        if (got != (wanted)) fail_msg("%s: %d", rows[i], (int)got);                      \
    }

static void a_semicolon_ends_a_statement(void **state)
{
    static const char *const rows[] = {
        "SELECT 1;",
        "SELECT 1; -- x",
        "SELECT 1; /* x */",
        "SELECT 1; SELECT 2;",
        "SELECT ';';",
        "SELECT 1 /* ; */;",
        "INSERT INTO t VALUES('it''s');",
        "CREATE TABLE t(\n a, -- ;(\n b\n);\n",
        "SELECT \"a;\", [b;], `c;`\n;",
        ";",
    };

    (void)state;
    ASSERT_ALL(rows, SQLTEXT_DONE);
}

static void an_open_statement_goes_on(void **state)
{
    static const char *const rows[] = {
        "SELECT 'a",
        "SELECT 'a;\n",
        "SELECT 'it''s",
        "SELECT \"a;",
        "SELECT `a;",
        "SELECT [a;",
        "SELECT 1 /* ;",
        "SELECT 1; /* ;\n",
        "CREATE TABLE t (\n  a,\n",
        "SELECT a,",
        "SELECT 1 +",
        "SELECT * FROM",
        "SELECT 1 UNION ALL",
        "CREATE VIEW v AS\n",
        "INSERT INTO t(a, b)\n",
        "INSERT INTO t",
        "REPLACE INTO t",
        "WITH x AS (SELECT 1)\n",
        "WITH x AS (SELECT 1) INSERT INTO t",
        "EXPLAIN",
        "EXPLAIN ANALYZE\n",
        "EXPLAIN (ANALYZE)\n",
        "EXPLAIN QUERY PLAN\n",
        "EXPLAIN INSERT INTO t",
        "ALTER TABLE t",
        "SELECT CASE WHEN a THEN b",
        "INSERT INTO t VALUES(1) ON CONFLICT DO\n",
        "UPDATE t SET a = (",
        "CREATE VIEW v AS\nWITH q AS (SELECT 1 x)\n",
        "CREATE TABLE m AS WITH RECURSIVE q AS (SELECT 1 x)\n",
        "INSERT INTO t WITH q AS (SELECT 1 x)\n",
        "ROLLBACK TO\n",
        "RELEASE\n",
        "SELECT\n",
        "SELECT a FROM t ORDER BY\n",
        "ALTER TABLE t ADD COLUMN\n",
        "SELECT a FROM t LEFT JOIN\n",
        "DROP TABLE IF EXISTS\n",
    };

    (void)state;
    ASSERT_ALL(rows, SQLTEXT_OPEN);
}

static void a_whole_line_may_be_the_end(void **state)
{
    static const char *const rows[] = {
        "SELECT 1",
        "SELECT * FROM foo\n",
        "DELETE FROM foo",
        "INSERT INTO t VALUES(1)",
        "INSERT INTO t SELECT 1",
        "INSERT INTO t DEFAULT VALUES",
        "WITH x AS (SELECT 1) SELECT * FROM x",
        "ALTER TABLE t ADD COLUMN c",
        "SELECT CASE WHEN a THEN b END",
        "SELECT 1; SELECT 2",
        "CREATE VIEW v AS WITH q AS (SELECT 1 x)\nSELECT x FROM q",
        "SELECT 1 -- and",
        "CREATE TABLE foo (id INTEGER NOT NULL PRIMARY KEY, name TEXT)",
        "BEGIN",
        "SELECT 'a'",
    };

    (void)state;
    ASSERT_ALL(rows, SQLTEXT_MAYBE);
}

static void a_trigger_ends_with_its_end(void **state)
{
    static const char *const open[] = {
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN\n",
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1;",
        "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; SELECT 2;\n",
        "create temporary trigger x BEGIN\n SELECT CASE 1 WHEN 1 THEN 2 END;\n",
        "EXPLAIN CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1;",
        "CREATE TRIGGER x BEGIN SELECT ';END;';",
    };
    static const char *const done[] = {
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN\n  SELECT 1;\nEND;\n",
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; end /* x */ ;",
        "CREATE TABLE trigger_log(a);",
        "CREATE TABLE trigger(a);",
        "CREATE VIEW trigger AS SELECT 1;",
        "CREATE TABLE t(a); SELECT 1;",
    };
    static const char *const maybe[] = {
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END",
    };

    (void)state;
    ASSERT_ALL(open, SQLTEXT_OPEN);
    ASSERT_ALL(done, SQLTEXT_DONE);
    ASSERT_ALL(maybe, SQLTEXT_MAYBE);
}

static void blanks_and_comments_are_nothing(void **state)
{
    static const char *const rows[] = {"", " \t\n", "-- x\n", "/* x */",
                                       "/* x\n y */ -- z"};

    (void)state;
    ASSERT_ALL(rows, SQLTEXT_BLANK);
}

static void the_next_line_decides_by_its_first_word(void **state)
{
    static const struct {
        const char *line;
        bool starts;
    } rows[] = {
        {"SELECT 1", true},
        {"  insert into t", true},
        {"END;", true},
        {"PRAGMA x", true},
        {"WHERE id = 1", false},
        {"FROM t", false},
        {"VALUES (1)", true},
        {"(1)", false},
        {"SELECTED", false},
        {"", false},
        {"-- SELECT", false},
        {"'SELECT'", false},
        {"replace (a, b, c)", false},
        {"REPLACE INTO t", true},
        {"end FROM t", false},
        {"release, b", false},
        {"END -- of it", true},
        {"ROLLBACK TO a", true},
        {"WITH a AS (SELECT 1)", true},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_int_equal(sqltext_starts(rows[i].line), rows[i].starts);
}

static void text_is_cut_only_where_every_line_is_a_statement(void **state)
{
    static const char *const whole[] = {
        "DELETE FROM t\nWHERE a=1",
        "DELETE FROM u\nDELETE FROM t\nWHERE a=1",
        "UPDATE t SET v=1 FROM releases\n release -- c\nWHERE a=1",
        "UPDATE e SET d = 2 *\n end - start",
        "CREATE TABLE k AS SELECT 2\n end /* c */ FROM e",
        "DELETE FROM t\nSELECT (",
    };

    (void)state;
    for (size_t i = 0; i < COUNT(whole); i++)
        if (sqltext_rows(whole[i]) != SQLTEXT_ROWS_NOT) fail_msg("%s", whole[i]);
    assert_int_equal(sqltext_rows("BEGIN\n#\nDELETE FROM t\n\nEND\n"), SQLTEXT_ROWS_ANY);
    assert_int_equal(sqltext_rows("SELECT 1\nSELECT 2\n"), SQLTEXT_ROWS_READ);
}

static void the_verb_tells_the_kind(void **state)
{
    static const struct {
        const char *sql;
        enum sqltext_kind kind;
    } rows[] = {
        {"SELECT 1", SQLTEXT_READS},
        {" select;", SQLTEXT_READS},
        {"values(1)", SQLTEXT_READS},
        {"-- INSERT\n/* x */ EXPLAIN DELETE FROM t", SQLTEXT_READS},
        {"EXPLAIN QUERY PLAN DELETE FROM t;", SQLTEXT_READS},
        {"WITH a AS (SELECT 1), b AS (VALUES(1)) SELECT replace(a, b, c)", SQLTEXT_READS},
        {"WITH a AS (SELECT 1) DELETE FROM t", SQLTEXT_WRITES},
        {"INSERT INTO t SELECT 1", SQLTEXT_WRITES},
        {"PRAGMA user_version = 1", SQLTEXT_ASKS},
        {"CREATE TABLE t AS SELECT 1", SQLTEXT_DEFINES},
        {"CREATE TRIGGER x AFTER INSERT ON t BEGIN DELETE FROM t; END;", SQLTEXT_DEFINES},
        {"RELEASE a", SQLTEXT_TRANSACTS},
        {"", SQLTEXT_OTHER},
        {"SELECTED", SQLTEXT_OTHER},
        {"-- SELECT", SQLTEXT_OTHER},
        {"/* SELECT", SQLTEXT_OTHER},
        {";SELECT 1", SQLTEXT_OTHER},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++)
        if (sqltext_kind(rows[i].sql) != rows[i].kind)
            fail_msg("%s: %d", rows[i].sql, (int)sqltext_kind(rows[i].sql));
}

static void a_text_is_taken_by_statements(void **state)
{
    static const char text[] =
        "SELECT ';'; CREATE TRIGGER a BEGIN SELECT 1; END; -- x;\n x";
    static const size_t ends[] = {11, 49, sizeof(text) - 1};
    struct sqltext s;
    size_t at = 0;

    (void)state;
    for (size_t i = 0; i < COUNT(ends); i++) {
        sqltext_init(&s);
        at += sqltext_take(&s, text + at, sizeof(text) - 1 - at);
        assert_int_equal(at, ends[i]);
    }
}

static void ignorable_lines(void **state)
{
    (void)state;
    assert_true(sqltext_ignorable("", 0));
    assert_true(sqltext_ignorable(" \t\r\n", 4));
    assert_true(sqltext_ignorable("  -- x", 6));
    assert_false(sqltext_ignorable("-1", 2));
    assert_false(sqltext_ignorable("-", 1));
}

static void words_of_the_sqlite3_shell(void **state)
{
    static const struct {
        const char *before, *line;
        bool goes;
    } CASES[] = {
        {"", "go\n", true},
        {"SELECT 1\n", " GO \r\n", true},
        {"SELECT 10\n", "/\n", true},
        {"SELECT 10\n", "/ 2\n", false},
        {"SELECT 10\n", "gone\n", false},
        {"SELECT '\n", "go\n", false},
        {"/*\n", "/\n", false},
        {"CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1;\n", "go\n", false},
        {"CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END\n", "go\n", true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct sqltext s;

        sqltext_init(&s);
        sqltext_line(&s, CASES[i].before, strlen(CASES[i].before));
        if (sqltext_goes(&s, CASES[i].line, strlen(CASES[i].line)) != CASES[i].goes)
            fail_msg("%s%s", CASES[i].before, CASES[i].line);
    }
    assert_true(sqltext_is_remark("# don't", 7));
    assert_false(sqltext_is_remark("-- #", 4));
}

static unsigned keywords_visited;

/* Replaces the C library's, with which sqltext.c measures each keyword that it compares. */
size_t strcspn(const char *text, const char *ends)
{
    size_t n = 0;

    keywords_visited++;
    while (text[n] && !strchr(ends, text[n])) n++;
    return n;
}

static void a_word_is_compared_with_few_keywords(void **state)
{
    static const char sql[] = "INSERT INTO orders VALUES(1, 2.5, NULL, 3, 4, 5, 6, 'x');";
    struct sqltext s;

    (void)state;
    keywords_visited = 0;
    sqltext_init(&s);
    sqltext_take(&s, sql, sizeof sql - 1);
    assert_int_equal(sqltext_state(&s), SQLTEXT_DONE);
    assert_int_equal(sqltext_kind(sql), SQLTEXT_WRITES);
    assert_in_range(keywords_visited, 0, 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_semicolon_ends_a_statement),
        cmocka_unit_test(an_open_statement_goes_on),
        cmocka_unit_test(a_whole_line_may_be_the_end),
        cmocka_unit_test(a_trigger_ends_with_its_end),
        cmocka_unit_test(blanks_and_comments_are_nothing),
        cmocka_unit_test(the_next_line_decides_by_its_first_word),
        cmocka_unit_test(text_is_cut_only_where_every_line_is_a_statement),
        cmocka_unit_test(the_verb_tells_the_kind),
        cmocka_unit_test(a_text_is_taken_by_statements),
        cmocka_unit_test(ignorable_lines),
        cmocka_unit_test(a_word_is_compared_with_few_keywords),
        cmocka_unit_test(words_of_the_sqlite3_shell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
