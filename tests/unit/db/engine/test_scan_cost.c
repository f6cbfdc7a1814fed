/* SPDX-License-Identifier: MIT */
/* The cost of statements that visit a whole table, by state machine version. */
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

#define ROWS "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 10000) "

static uint64_t steps(struct fixture *f, uint32_t version, const char *sql)
{
    f->ctx.rules = version;
    assert_null(strstr(execute(f, sql, NULL), "error"));
    return f->db->steps.used;
}

static void scans_cost_less_and_old_entries_the_same(void **state)
{
    static const struct {
        const char *sql;
        uint64_t version_16;
    } cases[] = {
        {"DELETE FROM t WHERE a LIKE '%word%' OR a GLOB '*other*'", 1811309},
        {"DELETE FROM t WHERE instr(a, 'word')", 851308},
        {"DELETE FROM t WHERE instr(a, 'a phrase of several words')", 1165404},
        {"SELECT sum(i) FROM t", 531309},
    };
    struct fixture *f = *state;

    steps(f, 16, "CREATE TABLE t AS " ROWS "SELECT i, printf('%.2000c', 'x') a FROM n");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_in_range(steps(f, 17, cases[i].sql), cases[i].version_16 / 8,
                        cases[i].version_16 / 2);
        assert_int_equal(steps(f, 16, cases[i].sql), cases[i].version_16);
    }
}

struct deletion {
    uint64_t steps, hash;
    int pages_written;
};

static struct deletion delete_all(struct fixture *f, uint32_t version)
{
    struct deletion result;
    int unused;

    steps(f, version,
          ROWS "INSERT INTO t SELECT i, printf('%99d', i*7919 % 10007) FROM n");
    sqlite3_db_status(f->db->w->sqlite, SQLITE_DBSTATUS_CACHE_WRITE, &unused, &unused, 1);
    result.steps = steps(f, version, "DELETE FROM t");
    result.hash = f->db->effect.entry;
    sqlite3_db_status(f->db->w->sqlite, SQLITE_DBSTATUS_CACHE_WRITE,
                      &result.pages_written, &unused, 1);
    assert_int_equal(f->db->rows_affected, 10000);
    assert_text(query(f, "SELECT count(*) n FROM t", "PRAGMA integrity_check", NULL),
                "(n) [0] | (integrity_check) ['ok']");
    return result;
}

static void delete_without_where_reports_each_row_and_writes_few_pages(void **state)
{
    static const char *const tables[] = {
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)",
        "CREATE TABLE t(id PRIMARY KEY, a, UNIQUE(id, a)) WITHOUT ROWID",
        "CREATE TABLE t(id, a, b AS (id + 1) UNIQUE)",
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        execute(f, "DROP TABLE IF EXISTS t", tables[i], NULL);
        struct deletion by_row = delete_all(f, 16), whole = delete_all(f, 17);

        assert_int_equal(whole.hash, by_row.hash);
        assert_in_range(whole.pages_written, 1, by_row.pages_written / 10);
        assert_int_equal(delete_all(f, 16).steps,
                         by_row.steps); /* not the cached program */
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(scans_cost_less_and_old_entries_the_same,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(
            delete_without_where_reports_each_row_and_writes_few_pages, fixture_setup,
            fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
