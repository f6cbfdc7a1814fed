/* SPDX-License-Identifier: MIT */
/* Names and words that SQLite's own hashes put into one list: to find one takes no longer,
 * whoever has chosen them. */
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

uint64_t lists_count_passed(void); /* sqlite/lists.c */

/* --- words ---------------------------------------------------------------------------- */

enum { WORDS = 600, LONG = 5000, HALF = 32 };

/* To compare long ones counts.  The hash of a letter is that of the 32nd behind it, so that
 * what is there twice makes no difference. */
static char *long_words(bool alike)
{
    struct buf text;
    char half[HALF + 1] = {0}, number[2 * HALF + 1];

    buf_init(&text, 0);
    for (int i = 0; i < WORDS; i++) {
        for (int k = 0; k < LONG; k++) buf_append_u8(&text, 'p');
        for (int k = 0; k < HALF; k++) half[k] = i >> k % 16 & 1 ? 'q' : 'p';
        snprintf(number, sizeof number, "%0*d", 2 * HALF, i * 7919);
        buf_printf(&text, "%s%s ", alike ? half : number, alike ? half : "");
    }
    buf_append_u8(&text, 0);
    char *owned = strdup((const char *)text.data);
    buf_fini(&text);
    return owned;
}

/* Of a new index, as what is in it counts, too. */
static uint64_t steps_of(const char *table, const char *text)
{
    struct fixture f;

    fixture_open(&f, false, false);
    char *row = sqlite3_mprintf("INSERT INTO t VALUES('%s')", text);
    if (strstr(execute(&f, table, row, NULL), "error")) fail_msg("%s", fixture_text(&f));
    uint64_t steps = f.db->steps.used;
    fixture_close(&f);
    sqlite3_free(row);
    return steps;
}

static void a1_words_of_one_hash_are_found_as_soon_as_others(void **state)
{
    static const char *const tables[] = {"CREATE VIRTUAL TABLE t USING fts4(x)",
                                         "CREATE VIRTUAL TABLE t USING fts5(x)"};
    char *alike = long_words(true), *others = long_words(false);

    (void)state;
    for (int i = 0; i < 2; i++) {
        uint64_t one = steps_of(tables[i], alike), other = steps_of(tables[i], others);

        if (one > other + other / 5)
            fail_msg("%s: %" PRIu64 " steps, not %" PRIu64, tables[i], one, other);
    }
    free(alike);
    free(others);
}

/* --- tables --------------------------------------------------------------------------- */

/* To SQLite's hash @ is ` and a letter is as large as small, so that tables of such names
 * are in one list. */
static uint64_t passed_for(struct fixture *f, const char *before, const char *after,
                           bool alike)
{
    enum { TABLES = 1000 };
    uint64_t passed = lists_count_passed();
    char name[40], sql[80];

    for (int i = 0; i < TABLES; i++) {
        snprintf(name, sizeof name, "%d", i);
        for (int k = 0; alike && k < 10; k++) name[k] = i >> k & 1 ? '@' : '`';
        if (alike) name[10] = '\0';
        snprintf(sql, sizeof sql, "%s%s%s", before, name, after);
        if (strstr(execute(f, sql, NULL), "error"))
            fail_msg("%s: %s", sql, fixture_text(f));
    }
    return (lists_count_passed() - passed) / TABLES;
}

static void a1_so_are_tables(void **state)
{
    enum { FEW = 1000 }; /* for each that is made, which looks for some dozen names */
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    assert_in_range(passed_for(&f, "CREATE TABLE \"", "\"(a)", true), 1, FEW);
    assert_in_range(passed_for(&f, "CREATE INDEX \"i", "\" ON \"`@`@`@`@`@\"(a)", true),
                    1, FEW);
    /* They are taken out of their lists one by one. */
    assert_in_range(passed_for(&f, "DROP TABLE \"", "\"", true), 1, FEW);
    assert_text(query(&f, "SELECT count(*) FROM sqlite_schema", NULL), "(count(*)) [0]");
    assert_in_range(passed_for(&f, "CREATE TABLE \"", "\"(a)", false), 1, FEW);
    assert_text(query(&f, "SELECT count(*) FROM \"999\", \"0\"", NULL), "(count(*)) [0]");
    fixture_close(&f);
}

/* Whenever the schema is read, each of them looks for the tables that it keeps. */
static void a1_so_is_what_belongs_to_a_virtual_table(void **state)
{
    enum { TABLES = 100, FEW = 300 };
    struct fixture f;
    uint64_t passed;

    (void)state;
    fixture_open(&f, false, false);
    for (int i = 0; i < TABLES; i++) {
        char sql[80];

        snprintf(sql, sizeof sql, "CREATE VIRTUAL TABLE r%d USING rtree(i, a, b)", i);
        execute(&f, sql, NULL);
    }
    passed = lists_count_passed();
    schema_reload(f.db->w);
    dbconn_exec(f.db->w, "SELECT 1 FROM sqlite_schema");
    assert_in_range((lists_count_passed() - passed) / TABLES, 1, FEW);
    assert_non_null(
        strstr(execute(&f, "DELETE FROM r7_node", NULL), "may not be modified"));
    fixture_close(&f);
}

/* The errors of views that are too deep looked like progress, for a hundred tries. */
static void a1_a_list_of_tables_that_takes_too_long_is_given_up_soon(void **state)
{
    enum { VIEWS = 3000, STEPS = 2000000 };
    struct fixture f;
    uint64_t passed;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE v0(a)", NULL);
    for (int i = 0; i < VIEWS; i++) {
        char sql[80];

        snprintf(sql, sizeof sql, "CREATE VIEW v%d AS SELECT * FROM v%d", i + 1, i);
        execute(&f, sql, NULL);
    }
    passed = lists_count_passed();
    f.ctx.max_steps = STEPS;
    assert_non_null(strstr(execute(&f, "PRAGMA table_list", NULL), "error"));
    assert_in_range(lists_count_passed() - passed, 1, STEPS);
    fixture_close(&f);
}

/* They are told apart by a hash first, which must not part those that are alike. */
static void constraints_that_are_alike_share_an_index(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f,
            "CREATE TABLE t(a UNIQUE COLLATE nocase, b, UNIQUE(a), UNIQUE(a, b), "
            "UNIQUE(b, a),"
            " UNIQUE(a COLLATE NoCase, b COLLATE binary), UNIQUE(a, b COLLATE rtrim))",
            NULL);
    assert_int_equal(
        dbconn_int(f.db->w, "SELECT count(*) FROM sqlite_schema WHERE type='index'"), 4);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a1_words_of_one_hash_are_found_as_soon_as_others),
        cmocka_unit_test(a1_so_are_tables),
        cmocka_unit_test(constraints_that_are_alike_share_an_index),
        cmocka_unit_test(a1_a_list_of_tables_that_takes_too_long_is_given_up_soon),
        cmocka_unit_test(a1_so_is_what_belongs_to_a_virtual_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
