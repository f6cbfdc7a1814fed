/* SPDX-License-Identifier: MIT */
/* A read that times out leaves its transaction open and intact, wherever the deadline expires. */
#include <time.h>

#include "core/db/engine/private.h"
#include "tests/unit/db/engine/db_test.h"

#define COUNT(n)                                                                         \
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT " #n ") "

static const char TIMED_OUT[] = "error: query timeout";
static const char CHECKSUM[] =
    "SELECT (SELECT sum(id * v) FROM t), (SELECT count(*) FROM f5('new')),"
    " (SELECT count(*) FROM f4 WHERE f4 MATCH 'new')";

/* Replaces the C library's clocks. Each reading takes one tick, so a timeout of n ticks
 * expires at the nth check of the deadline. */
static uint64_t now_ns = 1, tick_ns;

int clock_gettime(clockid_t id, struct timespec *t)
{
    (void)id;
    now_ns += tick_ns;
    *t = (struct timespec){(time_t)(now_ns / 1000000000), (long)(now_ns % 1000000000)};
    return 0;
}

static struct db_privates *transactions;
static struct db_private *transaction;

/* The statement's result, or why the transaction was aborted. */
static const char *run(struct fixture *f, const char *sql, uint64_t timeout_ticks)
{
    const struct db_stmt stmt = {.sql = sql, .sql_len = strlen(sql)};
    struct private_run call = {.reader = f->reader,
                               .timeout_ns = timeout_ticks * tick_ns,
                               .sink = &f->sink.base};
    struct db_step step = {.how = HOW_ROWS};
    struct why why = {0};

    fixture_clear(f);
    if (private_run(transaction, &stmt, &step, &call, &why)) {
        fixture_clear(f);
        buf_printf(&f->sink.out, "aborted: %s", why.text);
    }
    return fixture_text(f);
}

/* The transaction has spilled pages, dirty pages and pending FTS terms. */
static int setup(void **state)
{
    static const char *const writes[] = {
        COUNT(400) "INSERT INTO u SELECT printf('%3000d', i) FROM n",
        "UPDATE t SET v = v + 1 WHERE id < 20", "INSERT INTO f4 VALUES('new')",
        "INSERT INTO f5 VALUES('new')"};

    tick_ns = 1;
    fixture_setup(state);
    struct fixture *f = *state;

    execute(f, "CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "CREATE TABLE u(v)",
            COUNT(200) "INSERT INTO t SELECT i, printf('%3000d', i) FROM n",
            "CREATE VIRTUAL TABLE f4 USING fts4(a)",
            "CREATE VIRTUAL TABLE f5 USING fts5(a)",
            "CREATE VIRTUAL TABLE r USING rtree(id, a, b)",
            COUNT(200) "INSERT INTO f4 SELECT 'w' || i FROM n",
            "INSERT INTO f5 SELECT * FROM f4",
            "INSERT INTO r SELECT id, id, id + 1 FROM t", NULL);
    transactions = private_all_new(f->db, 16 << 20);
    assert_int_equal(private_begin(&transaction, transactions, f->reader, NULL,
                                   &(struct private_start){0}, NULL),
                     ERR_OK);
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++)
        assert_non_null(strstr(run(f, writes[i], 0), "n="));
    return 0;
}

static int teardown(void **state)
{
    private_end(transaction);
    private_all_free(transactions);
    return fixture_teardown(state);
}

/* Raises the timeout until the read completes. Distinct comments defeat the statement cache. */
static void expire_at_every_check(struct fixture *f, const char *sql, const char *rows)
{
    char *before = strdup(run(f, CHECKSUM, 0));
    char text[400];
    uint64_t ticks = 0;
    const char *result;

    do {
        ticks++;
        (void)snprintf(text, sizeof text, "/* %" PRIu64 " */ %s", ticks, sql);
        result = run(f, text, ticks);
    } while (strstr(result, TIMED_OUT));
    if (!strstr(result, rows))
        fail_msg("%s\nat check %" PRIu64 ": %s", sql, ticks, result);
    assert_true(ticks > 1);
    assert_text(run(f, CHECKSUM, 0), before);
    assert_text(run(f, "PRAGMA integrity_check", 0), "(integrity_check) ['ok']");
    free(before);
}

static void test_timeout_in_a_page_read_keeps_the_transaction(void **state)
{
    expire_at_every_check(*state, "SELECT count(*) FROM t", "[200]");
    expire_at_every_check(*state, "SELECT sum(v) FROM u", "[80200]");
}

static void test_timeout_in_an_allocation_keeps_the_transaction(void **state)
{
    expire_at_every_check(
        *state, COUNT(500) "SELECT sum(length(json_array(i, v))) FROM n, t WHERE id = 1",
        "[3392]");
    expire_at_every_check(
        *state,
        COUNT(500) "SELECT count(*) FROM n, json_tree('[1, {\"a\": ' || i || '}]')",
        "[2000]");
    expire_at_every_check(*state, "SELECT count(DISTINCT v || id) FROM t", "[200]");
    expire_at_every_check(*state, "SELECT id FROM t ORDER BY v || id LIMIT 1", "[20]");
}

static void test_timeout_in_a_virtual_table_keeps_the_transaction(void **state)
{
    expire_at_every_check(*state, "SELECT count(*) FROM f4 WHERE f4 MATCH 'w*'", "[200]");
    expire_at_every_check(
        *state, "SELECT count(*) FROM (SELECT a FROM f5('w*') ORDER BY rank LIMIT 50)",
        "[50]");
    expire_at_every_check(*state, "SELECT sum(id) FROM r WHERE a > 100", "[15050]");
    expire_at_every_check(*state, "PRAGMA integrity_check(r)", "['ok']");
}

/* Statements that take hundreds of ticks to prepare. */
static const char *run_long_statement(struct fixture *f, const char *start)
{
    struct buf sql;

    buf_init(&sql, 0);
    buf_printf(&sql, "%s FROM t WHERE v IN ('0'", start);
    for (int i = 1; i < 50000; i++) buf_printf(&sql, ", '%d'", i);
    buf_append(&sql, ")", 2);
    tick_ns = 10000000;
    uint64_t began_ns = now_ns;
    const char *result = run(f, (const char *)sql.data, 1);

    assert_in_range((now_ns - began_ns) / tick_ns, 1, 50);
    buf_fini(&sql);
    return result;
}

static void test_timeout_during_preparation_aborts_only_for_a_write(void **state)
{
    char *before = strdup(run(*state, CHECKSUM, 0));

    assert_text(run_long_statement(*state, "SELECT id"), TIMED_OUT);
    assert_text(run_long_statement(*state, "EXPLAIN SELECT id"), TIMED_OUT);
    assert_text(run(*state, CHECKSUM, 0), before);
    assert_text(run_long_statement(*state, "WITH x AS (SELECT 1) DELETE"),
                "aborted: query timeout");
    free(before);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_timeout_in_a_page_read_keeps_the_transaction),
        TEST(test_timeout_in_an_allocation_keeps_the_transaction),
        TEST(test_timeout_in_a_virtual_table_keeps_the_transaction),
        TEST(test_timeout_during_preparation_aborts_only_for_a_write),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
