/* SPDX-License-Identifier: MIT */
/*
 * The fast paths in core/db/sql/sqlite change neither what an entry writes nor what it costs.
 *
 * Each test folds the responses, step counts and effect hashes of its entries into a digest.
 * The expected digests come from a build without the fast paths.
 */
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

#define ROWS(n)                                                                          \
    "WITH s(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM s LIMIT " #n "), "                 \
    "n(i, r) AS (SELECT i, i * 2654435761 % 1000003 FROM s) "
#define COUNT(array) (sizeof(array) / sizeof *(array))

static uint64_t digest;

static int setup(void **state)
{
    digest = 0;
    return fixture_setup(state);
}

static const char *record(struct fixture *f, const char *sql)
{
    const char *response = request(f, sql, NULL);
    const uint64_t outcome[] = {digest, row_bytes(response, f->sink.out.len),
                                f->db->steps.used, f->db->effect.entry};

    digest = row_bytes(outcome, sizeof outcome);
    return response;
}

__attribute__((format(printf, 2, 3))) static void run(struct fixture *f,
                                                      const char *format, ...)
{
    char sql[1000];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(sql, sizeof sql, format, arguments);
    va_end(arguments);
    const char *response = record(f, sql);

    if (strstr(response, "error")) fail_msg("%s: %s", sql, response);
}

static void assert_intact(struct fixture *f)
{
    assert_text(query(f, "PRAGMA integrity_check", NULL), "(integrity_check) ['ok']");
}

static void sorting_keeps_the_order_of_all_types_and_of_ties(void **state)
{
    static const char *const keys[] = {
        "i",
        "-i",
        "7",
        "r % 5 - 2",
        "(r - 500000) << (i % 64)",
        "(r - 500000) / 7.0",
        "iif(i % 9, 9007199254740990 + r % 40, 9007199254740990.0 + r % 40)",
        ("CASE r % 9 WHEN 0 THEN NULL WHEN 1 THEN -0.0 WHEN 2 THEN 0 WHEN 3 THEN 9e999 "
         "WHEN 4 THEN -9e999 WHEN 5 THEN zeroblob(r % 20) WHEN 6 THEN '' WHEN 7 THEN -r "
         "ELSE 'é' || r END"),
        "substr('https://example.com/' || r, 1, r % 27)",
        "'a' || CAST(zeroblob(r % 17) AS TEXT) || substr('b', 1, i % 2)",
        "printf('%.*c', 245 + r % 30, 'x') || (r % 7)",
        "printf('%.*c', iif(i % 20, 1, 5000), 'x') || r",
    };
    static const char *const orders[] = {
        "a",    "a DESC",           "a, b DESC",          "a DESC, b",
        "b, a", "a COLLATE NOCASE", "b, a COLLATE NOCASE"};
    struct fixture *f = *state;

    for (size_t k = 0; k < COUNT(keys); k++) {
        run(f, "CREATE TABLE t AS %s SELECT %s a, r %% 11 b FROM n", ROWS(1000), keys[k]);
        run(f, "SELECT rowid FROM t ORDER BY a NULLS LAST");
        run(f, "SELECT group_concat(rowid) FROM t GROUP BY a");
        for (size_t o = 0; o < COUNT(orders); o++) {
            run(f, "SELECT rowid FROM t NOT INDEXED ORDER BY %s", orders[o]);
            run(f, "CREATE INDEX i%zu ON t(%s)", o, orders[o]);
        }
        assert_intact(f);
        run(f, "DROP TABLE t");
    }
    /* Larger than the sorter's buffer. */
    run(f,
        "%s SELECT sum(i * k) FROM (SELECT i, row_number() OVER (ORDER BY r %% 999, "
        "zeroblob(3000 + i %% 2)) k FROM n)",
        ROWS(7000));
    assert_int_equal(digest, 0x931a07af0742be2e);
}

static void fts5_writes_the_same_segments(void **state)
{
    static const char *const options[] = {"", ", detail=column, prefix=2",
                                          ", detail=none",
                                          ", content='', contentless_delete=1"};
    static const int page_sizes[] = {64, 4050, 30000};
    static const char text[] =
        "'the a' || (r % 5) || ' internationalization' || (r % 999) || "
        "replace(printf('%.*c', iif(i % 97, 1, 90), 'x'), 'x', ' the') || "
        "printf(' %.*c', iif(i % 700, 1, 300), 'y')";
    struct fixture *f = *state;

    for (size_t i = 0; i < COUNT(options) * COUNT(page_sizes); i++) {
        run(f, "CREATE VIRTUAL TABLE f USING fts5(a%s)", options[i % COUNT(options)]);
        run(f, "INSERT INTO f(f, rank) VALUES('pgsz', %d), ('hashsize', 20000)",
            page_sizes[i / COUNT(options)]);
        run(f, "%s INSERT INTO f(rowid, a) SELECT 2*i*i - 5000, %s FROM n", ROWS(2000),
            text);
        run(f, "%s INSERT INTO f(rowid, a) SELECT 9000*i + 1, %s FROM n", ROWS(300),
            text);
        run(f, "DELETE FROM f WHERE rowid %% 37 < 2");
        run(f, "UPDATE f SET a = 'the end' WHERE rowid %% 41 < 3");
        for (f->ctx.max_steps = 5000; f->ctx.max_steps < 30000; f->ctx.max_steps += 7001)
            assert_non_null(
                strstr(record(f, "INSERT INTO f(f) VALUES('optimize')"), "timeout"));
        f->ctx.max_steps = 0;
        run(f, "INSERT INTO f(f) VALUES('optimize')");
        assert_intact(f);
        run(f, "DROP TABLE f");
    }
    assert_int_equal(digest, 0x6a057aae38985df3);
}

static void appends_and_expressions_give_the_same_rows(void **state)
{
    static const char *const ids[] = {"3 * i",
                                      "8000 + i",
                                      "11000 + i / 2",
                                      "12500 + i + r % 9",
                                      "-i",
                                      "iif(i % 3, NULL, r)",
                                      "r << (i % 64)"};
    static const char value[] =
        "printf('%d %,d %05d %x %u', r, -r << (i % 64), i - 9, r, -i) || "
        "((r << (i % 45)) / (i - 70)) || (((r - 999) << 12) % (i << (i % 30))) || "
        "strftime('%j%W%d', 2450000 + i) || printf('%.*c', r % 150, 'x')";
    struct fixture *f = *state;

    run(f, "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)");
    for (size_t i = 0; i < COUNT(ids); i++) {
        run(f, "%s REPLACE INTO t SELECT %s, %s, zeroblob(i %% 4 * 600) FROM n",
            ROWS(3000), ids[i], value);
        if (i == 1)
            run(f, "CREATE TRIGGER g AFTER INSERT ON t WHEN new.id %% 13 = 0 BEGIN "
                   "DELETE FROM t WHERE id BETWEEN new.id - 1 AND new.id; END");
    }
    run(f, "UPDATE OR IGNORE t SET id = id + 2000000 WHERE id BETWEEN 0 AND 5000");
    assert_intact(f);
    assert_int_equal(digest, 0x8063a1acf50b9c04);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(sorting_keeps_the_order_of_all_types_and_of_ties,
                                        setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(fts5_writes_the_same_segments, setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(appends_and_expressions_give_the_same_rows, setup,
                                        fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
