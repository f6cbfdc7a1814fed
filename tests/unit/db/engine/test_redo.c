/* SPDX-License-Identifier: MIT */
/*
 * Some errors of a statement undo the whole transaction, which here other entries share:
 * they lose nothing, nobody hears of it, and it comes to the same as on a node where each
 * of them ran alone.
 */
#include "core/db/engine/batch_end.h"
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

#define ENDLESS "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) "

static const struct {
    const char *sql, *result;
} enders[] = {
    {"INSERT OR ROLLBACK INTO u VALUES(1),(2),(1)",
     "error: UNIQUE constraint failed: u.x"},
    {"INSERT INTO g VALUES(1)", "error: no"},
    {"INSERT OR IGNORE INTO s(id,x) VALUES(9223372036854775807,1),(NULL,2)",
     "error: database or disk is full"},
    /* Half of it would stay. */
    {"INSERT INTO t(id) VALUES(NULL),(NULL),('x')", "error: datatype mismatch"},
    {"INSERT INTO t(x) " ENDLESS "SELECT i FROM c",
     "error: execute timeout: more steps than -db-max-write-time allows"},
    {ENDLESS "SELECT count(*) FROM c",
     "read "
     "error: execute timeout: more steps than -db-max-write-time allows"},
};

static void prepare(struct fixture *f)
{
    execute(f, "CREATE TABLE t(id INTEGER PRIMARY KEY, x, at DEFAULT CURRENT_TIMESTAMP)",
            "CREATE TABLE u(x UNIQUE)",
            "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE)",
            "INSERT INTO s(x) VALUES(1)", "CREATE TABLE g(x)",
            "CREATE TRIGGER no AFTER INSERT ON g BEGIN SELECT RAISE(ROLLBACK, 'no'); END",
            NULL);
    f->ctx.max_steps = 200000;
}

static const char *insert(struct fixture *f, bool transaction, const char *text)
{
    struct db_param params[2] = {{.value = {.type = DB_INTEGER, .u.i = 7}},
                                 {.name = "t", .value = {.type = DB_TEXT}}};
    struct db_stmt s[2] = {
        {.sql = "INSERT INTO t(x) VALUES(?)", .params = params, .n_params = 1},
        {.sql = "INSERT INTO t(x) VALUES(:t) RETURNING id, x, last_insert_rowid()",
         .params = params + 1,
         .n_params = 1}};
    struct db_request req = {.stmts = s, .n = 2, .transaction = transaction};

    for (int i = 0; i < 2; i++) s[i].sql_len = strlen(s[i].sql);
    params[1].value.u.s.p = text;
    params[1].value.u.s.n = strlen(text);
    return apply_request(f, &req);
}

static const char *run_all(struct fixture *f, const char *sql, char *out, size_t size)
{
    size_t n = 0;

#define RUN(call) n += (size_t)snprintf(out + n, size - n, "%s\n", (call))
    RUN(insert(f, false, "a"));
    RUN(insert(f, true, "b"));
    RUN(execute(f, "UPDATE t SET x = x || changes() WHERE id = last_insert_rowid()",
                "INSERT INTO nosuch VALUES(1)", "INSERT INTO t(x) VALUES(random())",
                NULL));
    RUN(request(f, "INSERT INTO t(x) VALUES(random()) RETURNING x",
                "SELECT max(id) FROM t", sql,
                "INSERT INTO t(x) VALUES(total_changes()) RETURNING id", NULL));
    RUN(execute_tx(f, "INSERT INTO t(x) VALUES('mine')", sql, NULL));
    RUN(insert(f, true, "c"));
#undef RUN
    assert_int_equal(db_commit(f->db, NULL), ERR_OK);
    return out;
}

static void a_lost_transaction_is_nobody_elses_loss(void **state)
{
    static const char rows[] = "SELECT * FROM t";
    char shared[4000], alone[4000], want[200];
    struct fixture f[2];

    (void)state;
    for (size_t i = 0; i < sizeof enders / sizeof *enders; i++) {
        for (int k = 0; k < 2; k++) {
            fixture_open(&f[k], k == 1, false);
            prepare(&f[k]);
            f[k].commit_late = true;
        }
        f[1].db->never_share = true;
        run_all(&f[0], enders[i].sql, shared, sizeof shared);
        run_all(&f[1], enders[i].sql, alone, sizeof alone);
        assert_text(shared, alone);
        snprintf(want, sizeof want, "(max(id)) [6] | %s", enders[i].result);
        if (!strstr(shared, want)) fail_msg("no \"%s\" in: %s", want, shared);
        assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL));
        snprintf(shared, sizeof shared, "%s", query(&f[0], rows, NULL));
        assert_text(shared, query(&f[1], rows, NULL));
        assert_null(strstr(shared, "mine"));
        for (int k = 0; k < 2; k++) fixture_close(&f[k]);
    }
}

/* SQLite expects a cascade to end well, and so keeps nothing by which to undo the statement. */
static void e5_nothing_stays_of_a_delete_whose_cascade_fails(void **state)
{
    static const char *const schemas[] = {
        "CREATE TABLE p(id INTEGER PRIMARY KEY);"
        "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);"
        "CREATE TRIGGER keep BEFORE DELETE ON c BEGIN SELECT RAISE(IGNORE); END",
        "CREATE TABLE p(id INTEGER PRIMARY KEY);"
        "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);"
        "CREATE TRIGGER no BEFORE DELETE ON c BEGIN SELECT RAISE(FAIL, 'no'); END"};
    struct fixture f;

    (void)state;
    for (size_t i = 0; i < sizeof schemas / sizeof *schemas; i++) {
        fixture_open(&f, false, true);
        execute(&f, schemas[i], "INSERT INTO p VALUES(1)", "INSERT INTO c VALUES(1)",
                NULL);
        f.commit_late = true;
        execute(&f, "INSERT INTO p VALUES(2)", NULL);
        assert_non_null(
            strstr(execute(&f, "DELETE FROM p WHERE id = 1", NULL), "error: "));
        assert_int_equal(db_commit(f.db, NULL), ERR_OK);
        assert_text(query(&f, "SELECT count(*) FROM p", NULL), "(count(*)) [2]");
        fixture_close(&f);
    }
}

/* The most common error costs the others nothing. */
static void a_row_that_is_refused_leaves_the_shared_transaction_open(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    prepare(&f);
    f.commit_late = true;
    execute(&f, "INSERT INTO u VALUES(1)", NULL);
    assert_text(execute(&f, "INSERT INTO u VALUES(1)", NULL),
                "error: UNIQUE constraint failed: u.x");
    assert_text(query(&f, "SELECT count(*) FROM u", NULL), "(count(*)) [0]");
    fixture_close(&f);
}

/* What is kept to run again must not grow with every entry. */
static void large_requests_end_the_shared_transaction(void **state)
{
    static char large[600000];
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    prepare(&f);
    f.commit_late = true;
    memset(large, 'x', sizeof large - 1);
    insert(&f, false, "small");
    assert_text(query(&f, "SELECT count(*) FROM t", NULL), "(count(*)) [0]");
    insert(&f, false, large);
    assert_text(query(&f, "SELECT count(*) FROM t", NULL), "(count(*)) [0]");
    insert(&f, false, large);
    assert_text(query(&f, "SELECT count(*) FROM t", NULL), "(count(*)) [6]");
    execute(&f, "INSERT INTO t(x) VALUES(1)", "INSERT OR ROLLBACK INTO u VALUES(1),(1)",
            NULL);
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    assert_text(query(&f, "SELECT count(*) FROM t", NULL), "(count(*)) [7]");
    fixture_close(&f);
}

static void a_statement_runs_again_with_its_lowered_limits(void **state)
{
    static const char sql[] = "INSERT INTO t(x) VALUES('abc' LIKE 'abc')";
    const struct db_stmt s = {
        .sql = sql, .sql_len = sizeof sql - 1, .lowered.like_pattern = 3};
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    prepare(&f);
    f.commit_late = true;
    assert_text(apply_request(&f, &(struct db_request){.stmts = &s, .n = 1}),
                "error: LIKE or GLOB pattern too complex");
    execute(&f, sql, enders[4].sql, NULL);
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    assert_text(query(&f, "SELECT count(*) FROM t", NULL), "(count(*)) [1]");
    fixture_close(&f);
}

static int count_start(unsigned event, void *count, void *statement, void *sql)
{
    (void)event, (void)statement;
    *(int *)count += strstr(sql, "RECURSIVE") != NULL;
    return 0;
}

static void a_long_write_without_other_entries_starts_once(void **state)
{
    static const char sql[] =
        "INSERT INTO u " ENDLESS "SELECT i FROM c WHERE i < (SELECT min(x) FROM s)";

    (void)state;
    for (int transaction = 0; transaction < 2; transaction++) {
        uint64_t hashes[2];

        for (int is_last = 0; is_last < 2; is_last++) {
            struct fixture f;
            int starts = 0;

            fixture_open(&f, false, false);
            prepare(&f);
            sqlite3_trace_v2(f.db->w->sqlite, SQLITE_TRACE_STMT, count_start, &starts);
            db_batch_expect_end(f.db, is_last);
            assert_non_null(
                strstr(transaction ? execute_tx(&f, sql, NULL) : execute(&f, sql, NULL),
                       "execute timeout"));
            assert_int_equal(starts, is_last ? 1 : 2);
            hashes[is_last] = db_effect_hash(f.db, NULL);
            fixture_close(&f);
        }
        assert_int_equal(hashes[0], hashes[1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_write_without_other_entries_starts_once),
        cmocka_unit_test(a_lost_transaction_is_nobody_elses_loss),
        cmocka_unit_test(e5_nothing_stays_of_a_delete_whose_cascade_fails),
        cmocka_unit_test(a_row_that_is_refused_leaves_the_shared_transaction_open),
        cmocka_unit_test(large_requests_end_the_shared_transaction),
        cmocka_unit_test(a_statement_runs_again_with_its_lowered_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
