/* SPDX-License-Identifier: MIT */
/* A read returns its correct result or a timeout, wherever its deadline expires. */
#include "core/db/engine/internal.h"
#include "core/db/engine/private.h"
#include "tests/unit/db/engine/db_test.h"

enum { CLOCK_INTERVAL = 100 }; /* allocations between checks of the deadline */

static const uint64_t HOUR_NS = 3600000000000;
static const char CHECK_SQL[] = "PRAGMA integrity_check(f)";
static const char INTACT[] = "(integrity_check) ['ok']";
static const struct db_stmt check = {.sql = CHECK_SQL, .sql_len = sizeof CHECK_SQL - 1};

/* The deadline expires after this many statement starts and rows, nested ones included.
 * The allocator detects it this many allocations later. */
static int events_left, allocations_left;

static int on_trace(unsigned type, void *arg, void *stmt, void *detail)
{
    struct db_allowance *a = allowance_here();

    (void)type, (void)arg, (void)stmt, (void)detail;
    if (a && a->deadline_ns && --events_left == 0) {
        a->deadline_ns = 1;
        a->pieces = (uint32_t)(CLOCK_INTERVAL - allocations_left);
    }
    return 0;
}

static int on_open(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    (void)error, (void)api;
    return sqlite3_trace_v2(db, SQLITE_TRACE_STMT | SQLITE_TRACE_ROW, on_trace, NULL);
}

static void fail_as_interrupt(struct row_sink *s, bool read_side, const char *text,
                              size_t len)
{
    assert_int_equal(s->sqlite_code, SQLITE_INTERRUPT);
    text_failed(s, read_side, text, len);
}

static const char *check_in_query(struct fixture *f)
{
    f->reader->conn->dirty = true; /* reconnect, so that the page cache is empty */
    return query_request(
        f, &(struct db_request){.stmts = &check, .n = 1, .timeout_ns = HOUR_NS});
}

static const char *check_in_transaction(struct fixture *f, uint32_t how)
{
    struct db_privates *all = private_all_new(f->db, 64 << 20);
    struct private_run run = {
        .reader = f->reader, .timeout_ns = HOUR_NS, .sink = &f->sink.base};
    struct db_step step = {.how = how};
    struct db_private *transaction;
    struct why why = {0};

    fixture_clear(f);
    assert_int_equal(private_begin(&transaction, all, f->reader, NULL,
                                   &(struct private_start){0}, NULL),
                     ERR_OK);
    enum err e = private_run(transaction, &check, &step, &run, &why);
    private_end(transaction);
    private_all_free(all);
    if (e) buf_printf(&f->sink.out, "%s", why.text);
    return fixture_text(f);
}

static const char *query_in_transaction(struct fixture *f)
{
    return check_in_transaction(f, HOW_ROWS | HOW_READS_ONLY);
}

static const char *execute_in_transaction(struct fixture *f)
{
    return check_in_transaction(f, 0);
}

static void expire_everywhere(const char *module, const char *(*run)(struct fixture *),
                              const char *expected)
{
    struct fixture f;
    char create[64];
    int timeouts = 0;
    struct row_sink_ops ops = text_ops;

    fixture_open(&f, true, false);
    assert_int_equal(sqlite3_auto_extension((void (*)(void))on_open), SQLITE_OK);
    (void)snprintf(create, sizeof create, "CREATE VIRTUAL TABLE f USING %s(a)", module);
    execute(&f, create, NULL);
    for (int i = 0; i < 4; i++)
        execute(&f, "INSERT INTO f VALUES(replace(hex(randomblob(900)), 'A', ' '))",
                NULL);
    assert_text(query(&f, CHECK_SQL, NULL), INTACT);
    ops.failed = fail_as_interrupt;
    f.sink.base.ops = &ops;
    events_left = 0;
    for (int event = 1; events_left <= 0; event++) {
        for (allocations_left = 1; allocations_left <= 8; allocations_left++) {
            events_left = event;
            const char *result = run(&f);

            if (strstr(result, "query timeout"))
                timeouts++;
            else
                assert_text(result, expected);
            assert_null(strstr(result, "inverted index"));
        }
    }
    assert_true(timeouts > 0);
    fixture_close(&f);
}

static void test_query_timeout_is_not_reported_as_corruption(void **state)
{
    (void)state;
    expire_everywhere("fts4", check_in_query, INTACT);
    expire_everywhere("fts5", check_in_query, INTACT);
}

static void test_timeout_in_a_transaction_is_reported_as_a_timeout(void **state)
{
    (void)state;
    expire_everywhere("fts4", execute_in_transaction, "{}");
    expire_everywhere("fts4", query_in_transaction, INTACT);
    expire_everywhere("fts5", query_in_transaction, INTACT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_query_timeout_is_not_reported_as_corruption),
        cmocka_unit_test(test_timeout_in_a_transaction_is_reported_as_a_timeout),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
