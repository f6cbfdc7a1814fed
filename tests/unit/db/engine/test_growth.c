/* SPDX-License-Identifier: MIT */
/* What one entry may add is limited, at the same place on every node. */
#include "core/db/engine/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

#define ENDLESS "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c) "
#define FULL                                                                             \
    "error: database or disk is full: one write may add 20 MB now, a part of what is "   \
    "free"

static const char *const greedy[] = {
    "INSERT INTO t " ENDLESS "SELECT randomblob(2000) FROM c",
    "INSERT INTO t " ENDLESS "SELECT zeroblob(3000000) FROM c",
    /* in temporary files alone */
    "INSERT INTO t " ENDLESS
    "SELECT count(*) FROM (SELECT DISTINCT randomblob(900) FROM c)",
    "INSERT INTO t " ENDLESS
    "SELECT * FROM (SELECT randomblob(900) AS x FROM c) ORDER BY x",
    "INSERT INTO t WITH RECURSIVE c(i,x) AS (SELECT 1, randomblob(900) UNION "
    "SELECT i+1, randomblob(900) FROM c) SELECT max(i) FROM c",
    "CREATE TABLE u AS " ENDLESS "SELECT randomblob(2000) FROM c",
    "CREATE INDEX i ON big(x, x||x, x||x||x)",
};

static void e2_an_entry_adds_no_more_than_it_may(void **state)
{
    struct fixture f[3];

    (void)state;
    for (int k = 0; k < 3; k++) {
        fixture_open(&f[k], k == 1, false);
        execute(
            &f[k], "CREATE TABLE t(x)", "CREATE TABLE big(x)",
            "INSERT INTO big WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM "
            "c WHERE i<8000) SELECT hex(randomblob(600)) FROM c",
            NULL);
        f[k].ctx.max_pages = 5000;
        f[k].commit_late = true;
    }
    f[2].db->never_share = true;
    for (size_t i = 0; i < sizeof greedy / sizeof *greedy; i++)
        for (int k = 0; k < 3; k++) {
            execute(&f[k], "INSERT INTO t VALUES('before')", NULL);
            const char *got = execute(&f[k], greedy[i], "INSERT INTO t VALUES(1)", NULL);
            if (strncmp(got, FULL, strlen(FULL)) != 0 || !strstr(got, " | id="))
                fail_msg("%s: %s", greedy[i], got);
            assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[k].db, NULL));
            assert_int_equal(db_commit(f[k].db, NULL), ERR_OK);
            assert_in_range(dbconn_int(f[k].db->w, "PRAGMA page_count"), 2000, 6000);
        }
    for (int k = 0; k < 3; k++) fixture_close(&f[k]);
}

/* Of 3,000 pages.  Each would lie in the WAL, for which the disk has no room. */
static void a4_an_entry_changes_no_more_than_it_may(void **state)
{
    static const struct {
        const char *sql;
        bool fits;
    } writes[] = {
        {"UPDATE big SET x = lower(x)", false},
        {"DELETE FROM big WHERE rowid % 3 = 0", false},
        {"/* nightly */ VACUUM", false},
        {"UPDATE big SET x = lower(x) WHERE rowid < 2900", true}, /* but not shared */
        {"UPDATE big SET x = hex(randomblob(600)) WHERE rowid < 3200", false},
        {"INSERT INTO big SELECT * FROM big LIMIT 6000", true}};
    struct fixture f[3];

    (void)state;
    for (int k = 0; k < 3; k++) {
        fixture_open(&f[k], k == 1, false);
        execute(&f[k], "CREATE TABLE t(x)", "CREATE TABLE big(x)",
                "INSERT INTO big " ENDLESS
                "SELECT hex(randomblob(600)) FROM c LIMIT 9000",
                NULL);
        f[k].ctx.max_pages = 8192;
        f[k].ctx.max_changed = 1024;
        f[k].commit_late = true;
    }
    f[2].db->never_share = true;
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++)
        for (int k = 0; k < 3; k++) {
            assert_null(strstr(execute(&f[k], "INSERT INTO t VALUES(1)", NULL), "error"));
            const char *got = execute(&f[k], writes[i].sql, NULL);
            if (writes[i].fits ? strstr(got, "error") != NULL
                               : !strstr(got, "one write may change 4.2 MB now"))
                fail_msg("%s: %s", writes[i].sql, got);
            assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[k].db, NULL));
        }
    for (int k = 0; k < 3; k++) fixture_close(&f[k]);
}

static void
a4_statements_that_commit_by_themselves_do_not_all_lie_in_the_wal(void **state)
{
    static const char one[] = "UPDATE t SET x = randomblob(1000000);";
    char sql[100 * sizeof one] = "";
    struct fixture f[2];

    (void)state;
    for (int i = 0; i < 60; i++) strcat(sql, one);
    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], k == 1, false);
        execute(&f[k], "CREATE TABLE t(x)", "INSERT INTO t VALUES(1)", NULL);
        f[k].ctx.max_pages = 8192;
        f[k].ctx.max_changed = 1024;
        f[k].commit_late = true; /* which would empty it */
        assert_null(strstr(execute(&f[k], sql, "VACUUM", NULL), "error"));
        assert_in_range(db_wal_bytes(f[k].db), 0, 10 << 20);
    }
    assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL));
    for (int k = 0; k < 2; k++) fixture_close(&f[k]);
}

/* A node has made an index anew, say, so that its pages are not those of others. */
static void e6_where_it_had_added_too_much_does_not_show(void **state)
{
    struct fixture f[2];

    (void)state;
    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], k == 1, false);
        execute(&f[k], "CREATE TABLE t(id INTEGER PRIMARY KEY, x)", NULL);
        if (k == 1)
            assert_int_equal(dbconn_exec(f[k].db->w,
                                         "CREATE TABLE u(x);"
                                         "INSERT INTO u VALUES(zeroblob(1e6));"
                                         "DROP TABLE u"),
                             SQLITE_OK);
        f[k].ctx.max_pages = 5000;
        const char *got =
            execute(&f[k], "INSERT INTO t(x) VALUES(1)",
                    "INSERT INTO t(x) " ENDLESS "SELECT zeroblob(9000) FROM c",
                    "INSERT INTO t(x) VALUES(last_insert_rowid() + random())", NULL);
        assert_non_null(strstr(got, FULL));
    }
    assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL));
    for (int k = 0; k < 2; k++) fixture_close(&f[k]);
}

static void databases_in_memory_count_too(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    f.ctx.max_pages = 5000;
    const char *got = execute(
        &f, "ATTACH ':memory:' AS \"my \"\"own\"", "CREATE TABLE \"my \"\"own\".t(x)",
        "INSERT INTO t " ENDLESS "SELECT randomblob(2000) FROM c", NULL);
    assert_non_null(strstr(got, "error: database or disk is full"));
    fixture_close(&f);
}

/* Whatever the disk has room for. */
static void databases_in_memory_have_what_values_may_have(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, true, false);
    f.ctx.max_pages = 10000000;
    const char *got =
        execute(&f,
                "ATTACH ':memory:' AS a; CREATE TABLE a.t(x); "
                "INSERT INTO a.t " ENDLESS "SELECT zeroblob(10000000) FROM c",
                NULL);
    assert_non_null(strstr(got, "error: database or disk is full"));
    fixture_close(&f);
}

/* Many small entries may add more than one. */
static void each_entry_has_its_own_limit(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(x)", NULL);
    f.ctx.max_pages = 100;
    f.commit_late = true;
    for (int i = 0; i < 100; i++)
        assert_null(strstr(execute(&f, "INSERT INTO t VALUES(randomblob(200000))", NULL),
                           "error"));
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    assert_text(query(&f, "SELECT sum(length(x)) FROM t", NULL),
                "(sum(length(x))) [20000000]");
    assert_text(execute(&f, "VACUUM", NULL), "{}");
    fixture_close(&f);
}

/* As after a start: they are all in the log, and nobody commits before the last. */
static void entries_that_wait_do_not_all_lie_in_the_wal(void **state)
{
    static const char *const writes[] = {
        "INSERT INTO t VALUES(randomblob(1000000))",
        "INSERT INTO t VALUES(randomblob(1000000)); DROP TABLE IF EXISTS no", /* alone */
    };
    struct fixture f[2];

    (void)state;
    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], false, false);
        execute(&f[k], "CREATE TABLE t(x)", NULL);
    }
    f[0].commit_late = true;
    for (int i = 0; i < 200; i++)
        for (int k = 0; k < 2; k++) {
            execute(&f[k], writes[i / 100], NULL);
            assert_in_range(vfs_mem_size(f[k].db->mem, "/main-wal"), 0, 70 << 20);
        }
    assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL));
    for (int k = 0; k < 2; k++) fixture_close(&f[k]);
}

static void what_deleted_rows_leave_is_known(void **state)
{
    struct fixture f;

    (void)state;
    for (int on_disk = 0; on_disk < 2; on_disk++) {
        fixture_open(&f, on_disk, false);
        execute(&f, "CREATE TABLE t(x)", "INSERT INTO t VALUES(zeroblob(8000000))", NULL);
        assert_int_equal(db_bytes(f.db),
                         dbconn_int(f.db->w, "PRAGMA page_count") * DB_PAGE);
        assert_int_equal(db_bytes_unused(f.db), 0);
        execute(&f, "DELETE FROM t", NULL);
        assert_in_range(db_bytes_unused(f.db), 8000000, db_bytes(f.db));
        assert_int_equal(db_writer_reopen(f.db, true, NULL), ERR_OK);
        assert_in_range(db_bytes_unused(f.db), 8000000, db_bytes(f.db));
        execute(&f, "VACUUM", NULL);
        assert_int_equal(db_bytes_unused(f.db), 0);
        assert_in_range(db_bytes(f.db), 1, 4 * DB_PAGE);
        fixture_close(&f);
    }
}

/* Whether or not it was with others when it began. */
static void an_entry_has_one_limit_from_its_start_to_its_end(void **state)
{
    static const char *const entries[][3] = {
        {"INSERT INTO t VALUES(randomblob(160000))", "CREATE TABLE u(x)",
         "INSERT INTO t VALUES(randomblob(300000))"},
        {"INSERT INTO t VALUES(randomblob(160000));CREATE TABLE v(x);"
         "INSERT INTO t VALUES(randomblob(300000))"},
        {"INSERT INTO t VALUES(randomblob(160000)); INSERT INTO f VALUES('a');"
         "INSERT INTO t VALUES(randomblob(300000))"},
    };
    struct fixture f[2];

    (void)state;
    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], false, false);
        execute(&f[k], "CREATE TABLE t(x)", "CREATE VIRTUAL TABLE f USING fts5(x)", NULL);
        f[k].ctx.max_pages = 100;
        f[k].commit_late = true;
    }
    f[1].db->never_share = true;
    for (size_t i = 0; i < sizeof entries / sizeof *entries; i++)
        for (int k = 0; k < 2; k++) {
            execute(&f[k], "INSERT INTO t VALUES('before')", NULL);
            const char *got =
                execute(&f[k], entries[i][0], entries[i][1], entries[i][2], NULL);
            if (!strstr(got, "error: database or disk is full"))
                fail_msg("%d, %s: %s", k, entries[i][0], got);
            assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[k].db, NULL));
        }
    for (int k = 0; k < 2; k++) fixture_close(&f[k]);
}

/* Longer than what is looked through before. */
static void what_cannot_share_may_be_the_last_of_many(void **state)
{
    enum { N = 1000 };
    static char sql[N][64];
    static struct db_stmt s[N];
    struct fixture f[2];

    (void)state;
    for (int i = 0; i < N; i++) {
        snprintf(sql[i], sizeof sql[i],
                 i < N - 1 ? "INSERT INTO t VALUES(%d)" : "CREATE INDEX i ON t(x) -- %d",
                 i);
        s[i] = (struct db_stmt){.sql = sql[i], .sql_len = strlen(sql[i])};
    }
    snprintf(sql[N - 2], sizeof sql[0], "INSERT INTO f VALUES('word')");
    s[N - 2].sql_len = strlen(sql[N - 2]);
    for (int k = 0; k < 2; k++) {
        fixture_open(&f[k], false, false);
        execute(&f[k], "CREATE TABLE t(x)", "CREATE VIRTUAL TABLE f USING fts5(x)", NULL);
        f[k].commit_late = true;
        f[k].db->never_share = k == 1;
        execute(&f[k], "INSERT INTO t VALUES('before')", NULL);
        for (int i = 0; i < 2; i++) { /* the whole, then without the index */
            struct db_request req = {.stmts = s, .n = N - (size_t)i, .transaction = i};
            assert_null(strstr(apply_request(&f[k], &req), "error"));
        }
        assert_int_equal(db_commit(f[k].db, NULL), ERR_OK);
        assert_text(query(&f[k], "SELECT count(*), sum(x) FROM t",
                          "SELECT count(*) FROM f('word')", NULL),
                    "(count(*), sum(x)) [1997, 995006] | (count(*)) [2]");
    }
    assert_true(db_effect_hash(f[0].db, NULL) == db_effect_hash(f[1].db, NULL));
    for (int k = 0; k < 2; k++) fixture_close(&f[k]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SOAK(cmocka_unit_test(e2_an_entry_adds_no_more_than_it_may)),
        cmocka_unit_test(a4_an_entry_changes_no_more_than_it_may),
        cmocka_unit_test(
            a4_statements_that_commit_by_themselves_do_not_all_lie_in_the_wal),
        cmocka_unit_test(e6_where_it_had_added_too_much_does_not_show),
        cmocka_unit_test(databases_in_memory_count_too),
        cmocka_unit_test(databases_in_memory_have_what_values_may_have),
        cmocka_unit_test(each_entry_has_its_own_limit),
        EXHAUSTIVE(cmocka_unit_test(entries_that_wait_do_not_all_lie_in_the_wal)),
        cmocka_unit_test(what_deleted_rows_leave_is_known),
        cmocka_unit_test(an_entry_has_one_limit_from_its_start_to_its_end),
        cmocka_unit_test(what_cannot_share_may_be_the_last_of_many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
