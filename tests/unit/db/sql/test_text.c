/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/text/sqltext.c" /* which has no SQLite to ask */
#include "core/db/engine/internal.h"

#define BOM "\xef\xbb\xbf"

/* The name of the only column, or NULL for what is no statement. */
static char *column(sqlite3 *sqlite, const char *sql)
{
    sqlite3_stmt *s = NULL;
    char *name = NULL;

    if (sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL) == SQLITE_OK)
        name = sqlite3_mprintf("%s", sqlite3_column_name(s, 0));
    sqlite3_finalize(s);
    return name;
}

/* What begins a word to one and is nothing to the other would hide the end of a trigger, and
 * run what is in it. */
static void white_space_and_words_are_those_of_sqlite(void **state)
{
    static const char *const longer[] = {
        BOM, "\xc2\x85", "\xc2\xa0", "\xe2\x80\xa8", "\xe2\x80\x8b", "\xe3\x80\x80"};
    sqlite3 *sqlite = NULL;

    (void)state;
    assert_int_equal(sqlite3_open(":memory:", &sqlite), SQLITE_OK);
    for (size_t i = 1; i < 256 + sizeof longer / sizeof *longer; i++) {
        char one[2] = {(char)i, '\0'}, sql[40], word[10];
        const char *c = i < 256 ? one : longer[i - 256], *at = word, *blank = sql + 13;
        struct db_token t;
        size_t len;

        snprintf(sql, sizeof sql, "SELECT 1 AS a %s", c);
        char *name = column(sqlite, sql);
        bool space = name && *c != ';';
        if (sql_token(&blank, sql + strlen(sql), &t) == space)
            fail_msg("the node takes %zu for something else", i);
        sqltext_token(sql + 13, &len);
        if ((len == 0) != space) fail_msg("the shell takes %zu for something else", i);
        sqlite3_free(name);

        snprintf(word, sizeof word, "a%sb", c);
        snprintf(sql, sizeof sql, "SELECT 1 AS %s", word);
        name = column(sqlite, sql);
        bool whole = name && strcmp(name, word) == 0;
        assert_true(sql_token(&at, word + strlen(word), &t));
        if ((t.len == strlen(word)) != whole)
            fail_msg("the node ends a word otherwise at %zu", i);
        sqltext_token(word, &len);
        if ((len == strlen(word)) != whole)
            fail_msg("the shell ends a word otherwise at %zu", i);
        sqlite3_free(name);
    }
    sqlite3_close(sqlite);
}

/* The first statement is what stands before the mark "^". */
static void the_first_statement_ends_where_sqlite_ends_it(void **state)
{
    static const struct {
        const char *sql, *closing;
    } cases[] = {
        {"CREATE TABLE t(a)^", ""},
        {"CREATE TABLE t(a)^; ATTACH 'x' AS x", ""},
        {"CREATE TABLE \"a;b\"(a DEFAULT ';', [;] TEXT, `;`)^;\n.shell id", ""},
        {"CREATE VIEW v AS SELECT 1 -- all; of it^", "\n"},
        {"CREATE VIEW v AS SELECT 1 -- one;\n-2^;", ""},
        {"CREATE VIEW v AS SELECT 1 /* ; ^", "*/"},
        {"CREATE VIEW v AS SELECT 4/2-1 /*;*/^;x", ""},
        {"CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; SELECT CASE 1 WHEN 1 THEN 2 "
         "END; END^",
         ""},
        {"CREATE TEMP TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; END^; .shell id", ""},
        {"create /**/ trigger t BEGIN SELECT 'a; END;'; end /* */^;x", ""},
        {BOM "CREATE " BOM "TRIGGER t AFTER INSERT ON a BEGIN SELECT 1;" BOM "END^; x",
         ""},
        {"CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; end$; END^; x", ""},
        {"CREATE TABLE trigger(a)^; END; x", ""},
        {"CREATE TABLE t(a DEFAULT 'it''s;')^;", ""},
        {"CREATE TABLE t(a CHECK(0 AND $v(;)))^;", ""},
        {"SELECT @v('), :a::b(/*), #v(--)^;'", ""},
        {"SELECT a$v(';')^;", ""},
        {"^", ""},
        {"^;", ""},
        {"CREATE TABLE t(a DEFAULT 'open;^", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char sql[300];
        const char *mark = strchr(cases[i].sql, '^'), *closing;
        size_t at = (size_t)(mark - cases[i].sql), len = strlen(cases[i].sql) - 1;

        memcpy(sql, cases[i].sql, at);
        memcpy(sql + at, mark + 1, len - at);
        if (sql_statement(sql, len, &closing) != at ||
            strcmp(closing, cases[i].closing) != 0)
            fail_msg("%s: %zu, \"%s\"", cases[i].sql, sql_statement(sql, len, &closing),
                     closing);
    }
}

static uint32_t draw(uint32_t *seed, size_t below)
{
    *seed = *seed * 1664525 + 1013904223;
    return (uint32_t)((*seed >> 8) % below);
}

/* The node's and the shell's, which have to be the same.  Gives where the first semicolon
 * outside of parentheses ends, and how many of the parameters of s were no token. */
static const char *read_tokens(const char *sql, sqlite3_stmt *s, int *missed)
{
    const char *at = sql, *shell = sql, *end = sql + strlen(sql);
    int depth = 0, n = sqlite3_bind_parameter_count(s);
    bool found[100] = {false};
    struct db_token t;

    while (sql_token(&at, end, &t)) {
        struct sqltext_word w = sqltext_next(&shell);
        char text[400];

        if (w.at != t.at || w.len != t.len) fail_msg("node and shell differ: %s", sql);
        snprintf(text, sizeof text, "%.*s", (int)t.len, t.at);
        if (n < 100) found[sqlite3_bind_parameter_index(s, text)] = true;
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
        if (depth == 0 && sql_token_is(&t, ";")) break;
    }
    *missed = 0;
    for (int i = 1; i <= n && n < 100; i++)
        *missed += sqlite3_bind_parameter_name(s, i) && !found[i];
    return at;
}

/* Of random texts those that SQLite takes.  Among the arguments of a virtual table any token may
 * follow any other. */
static void tokens_end_where_sqlite_ends_them(void **state)
{
    static const char *const pieces[] = {
        "$v(", "@v(", ":v(", "#v(", "$", "@",  ":",  "#",  "::", "?",    "?1", "(",  ")",
        ")",   ")",   ");",  ";",   "'", "'",  "\"", "`",  "[",  "]",    "--", "/*", "*/",
        "/",   "*",   "-",   ">",   " ", "\n", "\v", "\r", BOM,  "\xc3", "a",  "x",  "x'",
        "1",   ".",   "e",   "0x",  "_", ",",  "+",  "\\", "''", "end",  "1e+"};
    static const char *const forms[][2] = {{"SELECT ", ";"},
                                           {"CREATE VIRTUAL TABLE v USING m(", ");"}};
    sqlite3 *sqlite = NULL;
    uint32_t seed = 1;
    unsigned taken[2] = {0};

    (void)state;
    assert_int_equal(sqlite3_open(":memory:", &sqlite), SQLITE_OK);
    for (unsigned i = 0; i < 100000; i++) {
        unsigned form = i % 2;
        const char *tail, *closing;
        struct db_virtual_text v;
        struct sqltext scan;
        sqlite3_stmt *s = NULL;
        char sql[200];
        int missed;

        strcpy(sql, forms[form][0]);
        for (uint32_t n = 1 + draw(&seed, 7); n > 0; n--)
            strcat(sql, pieces[draw(&seed, sizeof pieces / sizeof *pieces)]);
        strcat(strcat(sql, forms[form][1]), " more");
        if (sqlite3_prepare_v2(sqlite, sql, -1, &s, &tail) != SQLITE_OK) continue;
        size_t len = strlen(sql), first = (size_t)(tail - sql);

        taken[form]++;
        if ((read_tokens(sql, s, &missed) != tail && *tail) || missed)
            fail_msg("tokens: %s", sql);
        sqlite3_finalize(s);
        if (form == 1) {
            assert_true(sql_virtual(sql, len, &v));
            free(v.name);
            free(v.module);
            if (v.len + sql_statement(sql + v.len, len - v.len, &closing) + !!*tail !=
                first)
                fail_msg("arguments: %s", sql);
            continue;
        }
        if (sql_statement(sql, len, &closing) + !!*tail != first)
            fail_msg("node: %s", sql);
        sqltext_init(&scan);
        if (sqltext_take(&scan, sql, len) != first) fail_msg("shell: %s", sql);
    }
    assert_true(taken[0] > 1000 && taken[1] > 1000);
    sqlite3_close(sqlite);
}

static void a_parameter_is_one_token(void **state)
{
    static const char sql[] =
        "CREATE TABLE t(a CHECK(0 AND $v(')), b AS (a), c DEFAULT ';')";
    const char *closing;

    (void)state;
    assert_int_equal(sql_statement(sql, strlen(sql), &closing), strlen(sql));
    assert_int_equal(sql_computing(sql, strlen(sql)), 6);
}

static void what_a_nul_hides_is_found(void **state)
{
    static const struct {
        const char *text;
        size_t len;
        bool cut;
    } cases[] = {{"SELECT 1", 8, false},
                 {"SELECT 1\0", 9, false},
                 {"SELECT 1\0 \0\n", 12, false},
                 {"SELECT 1\0,2", 11, true},
                 {"SELECT 1;\0\0;", 12, true},
                 {"\0a", 2, true},
                 {"", 0, false}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (sql_cut(cases[i].text, cases[i].len) != cases[i].cut) fail_msg("%zu", i);
}

static void a_text_of_windows_gets_the_line_breaks_it_was_made_from(void **state)
{
#define VALUE "INSERT INTO t VALUES('a\r\nb');"
    static const struct {
        const char *text;
        bool undone;
    } cases[] = {
        {"BEGIN TRANSACTION;\r\n" VALUE "\r\nCOMMIT;\r\n", true},
        {"\xef\xbb\xbfPRAGMA foreign_keys=OFF;\r\n" VALUE, true},
        {"--\r\n-- It's by a tool; see there\r\n--\r\nBEGIN; \r\n" VALUE, true},
        {".dbconfig defensive off\r\nBEGIN;\r\n" VALUE, true},
        {"CREATE TABLE t(\r\n a);\r\n" VALUE "\r\n\n--*/\n;PRAGMA foreign_keys=ON;",
         true},
        {"BEGIN;\n" VALUE "\nCOMMIT;\r\n", false},
        {"CREATE TABLE t(\r\n a);\n" VALUE "\n", false},
        {"BEGIN;\r\n" VALUE "\r\nINSERT INTO t VALUES('a\nb');\r\n", false},
        {"SELECT $v(');\r\n" VALUE "\r\n", true},
        {VALUE, false},
        {"SELECT 1;", false},
        {"", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[200];

        strcpy(text, cases[i].text);
        size_t n = sql_undo_windows(text, strlen(text));
        if ((n < strlen(cases[i].text)) != cases[i].undone) fail_msg("%zu", i);
        if (cases[i].undone) assert_null(memchr(text, '\r', n));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(white_space_and_words_are_those_of_sqlite),
        cmocka_unit_test(the_first_statement_ends_where_sqlite_ends_it),
        cmocka_unit_test(tokens_end_where_sqlite_ends_them),
        cmocka_unit_test(a_parameter_is_one_token),
        cmocka_unit_test(what_a_nul_hides_is_found),
        cmocka_unit_test(a_text_of_windows_gets_the_line_breaks_it_was_made_from),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
