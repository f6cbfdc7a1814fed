/* SPDX-License-Identifier: MIT */
/* The cost of statements that visit a whole table. */
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

#define ROWS "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 10000) "

static uint64_t steps(struct fixture *f, const char *sql)
{
    assert_null(strstr(execute(f, sql, NULL), "error"));
    return f->db->steps.used;
}

static void scans_cost_less_than_searches(void **state)
{
    static const struct {
        const char *sql;
        uint64_t as_searches; /* if each page and byte cost what it does in a search */
    } cases[] = {
        {"DELETE FROM t WHERE a LIKE '%word%' OR a GLOB '*other*'", 1811309},
        {"DELETE FROM t WHERE instr(a, 'word')", 851308},
        {"DELETE FROM t WHERE instr(a, 'a phrase of several words')", 1165404},
        {"SELECT sum(i) FROM t", 531309},
    };
    struct fixture *f = *state;

    steps(f, "CREATE TABLE t AS " ROWS "SELECT i, printf('%.2000c', 'x') a FROM n");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_in_range(steps(f, cases[i].sql), cases[i].as_searches / 8,
                        cases[i].as_searches / 2);
    }
}

/* Returns the number of pages that the deletion writes. */
static int delete_all(struct fixture *f, const char *sql)
{
    int pages, unused;

    steps(f, ROWS "INSERT INTO t SELECT i, printf('%99d', i*7919 % 10007) FROM n");
    sqlite3_db_status(f->db->w->sqlite, SQLITE_DBSTATUS_CACHE_WRITE, &unused, &unused, 1);
    steps(f, sql);
    sqlite3_db_status(f->db->w->sqlite, SQLITE_DBSTATUS_CACHE_WRITE, &pages, &unused, 1);
    assert_int_equal(f->db->rows_affected, 10000);
    assert_text(query(f, "SELECT count(*) n FROM t", "PRAGMA integrity_check", NULL),
                "(n) [0] | (integrity_check) ['ok']");
    return pages;
}

static void delete_without_where_counts_each_row_and_writes_few_pages(void **state)
{
    static const char *const tables[] = {
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)",
        "CREATE TABLE t(id PRIMARY KEY, a, UNIQUE(id, a)) WITHOUT ROWID",
        "CREATE TABLE t(id, a, b AS (id + 1) UNIQUE)",
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        execute(f, "DROP TABLE IF EXISTS t", tables[i], NULL);
        int by_row = delete_all(f, "DELETE FROM t WHERE id > 0");

        assert_in_range(delete_all(f, "DELETE FROM t"), 1, by_row / 10);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(scans_cost_less_than_searches, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(
            delete_without_where_counts_each_row_and_writes_few_pages, fixture_setup,
            fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
