/* SPDX-License-Identifier: MIT */
/* Page caches grow for a statement that reads pages again, and nothing but its I/O shows that. */
#include <sqlite3.h>
#include <sys/inotify.h>

#include "core/db/engine/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

enum { MIB = 1 << 20 };

#define COUNT(n)                                                                         \
    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT " n ") "
#define TABLE "CREATE TABLE t(id INTEGER PRIMARY KEY, k, body)"
#define FILL(n)                                                                          \
    COUNT(n)                                                                             \
    "INSERT INTO t SELECT i, i * 2654435761 % 4294967291, "                              \
    "format('%d%.200c', i * 7919 % 100003, 'x') FROM c"
#define JOIN     "SELECT sum(length(b.body)) FROM t a JOIN t b ON b.id = a.k % 40000 + 1"
#define DISTINCT "SELECT count(DISTINCT body) FROM t"

static sqlite3_pcache_methods2 page_cache;

/* Bytes that this process has read and written. */
static uint64_t moved_bytes(void)
{
    char text[512] = "";
    FILE *io = fopen("/proc/self/io", "r");

    if (!io) skip();
    assert_true(fread(text, 1, sizeof text - 1, io) > 0);
    fclose(io);
    return strtoull(strstr(text, "rchar:") + 6, NULL, 10) +
           strtoull(strstr(text, "wchar:") + 6, NULL, 10);
}

static uint64_t moved_by_read(struct fixture *f, const char *sql)
{
    uint64_t before = moved_bytes();

    assert_null(strstr(query(f, sql, NULL), "error"));
    return moved_bytes() - before;
}

static void open_filled(struct fixture *f, bool on_disk)
{
    fixture_open(f, on_disk, false);
    f->db->reads.memory = 64 * MIB;
    assert_null(strstr(execute(f, TABLE, FILL("40000"), NULL), "error"));
}

static void a_read_moves_its_data_a_few_times_and_returns_the_memory(void **state)
{
    struct fixture f;

    (void)state;
    open_filled(&f, true);
    query(&f, "SELECT sum(k) FROM t", NULL);
    const int64_t used = f.reader->allowance.used;

    assert_int_equal(f.db->reads.freed / MIB, 0); /* a scan borrows nothing */
    assert_in_range(moved_by_read(&f, JOIN), 0, 6 * db_bytes(f.db));
    /* The second statement can borrow again. */
    assert_in_range(moved_by_read(&f, DISTINCT ";" DISTINCT), 0, 12 * db_bytes(f.db));
    assert_int_equal(f.db->reads.lent, 0);
    assert_in_range(f.reader->allowance.used, used - (16 << 10), used + (16 << 10));
    fixture_close(&f);
}

static void a_loan_counts_against_no_limit(void **state)
{
    enum { LIMIT = 16 * MIB };
    struct fixture f;
    struct db_allowance others[3];

    (void)state;
    open_filled(&f, false);
    f.db->reads.memory = LIMIT;
    /* The reader's caches, the loan and this value exceed the limit together. */
    assert_text(
        query(&f, "SELECT length(randomblob(9000000 + 0 * (" DISTINCT "))) n", NULL),
        "(n) [9000000]");
    assert_true(f.db->reads.freed > 4 * MIB);

    for (int i = 0; i < 3; i++) {
        allowance_init(&others[i], &f.db->reads);
        allowance_begin(&others[i], NULL, 0);
    }
    assert_true(allowance_borrow(&others[0], LIMIT / 2, UINT64_MAX));
    assert_true(allowance_count(&others[0], LIMIT / 2));
    assert_false(allowance_borrow(&others[1], 1, UINT64_MAX)); /* all share one budget */
    assert_true(allowance_count(&others[0], LIMIT));
    assert_true(allowance_count(&others[1], LIMIT));
    assert_true(allowance_count(&others[2], LIMIT / 2));
    allowance_repay(&others[0], LIMIT / 2);
    assert_false(allowance_borrow(&others[2], 1, UINT64_MAX)); /* memory is in demand */
    for (int i = 0; i < 3; i++) allowance_fini(&others[i]);
    fixture_close(&f);
}

struct outcome {
    uint64_t steps, hash, moved, bytes;
};

/* The index has twice the pages of the writer's cache, and gets its rows in random order. */
static struct outcome fill_indexed(bool on_disk, bool transaction, uint32_t max_pages)
{
    struct fixture f;

    fixture_open(&f, on_disk, false);
    f.ctx.max_pages = max_pages;
    execute(&f, TABLE, "CREATE INDEX i ON t(body, body || body)", NULL);
    uint64_t before = moved_bytes();

    assert_text((transaction ? execute_tx : execute)(&f, FILL("60000"), NULL),
                "id=60000 n=60000");
    struct outcome o = {f.db->steps.used, f.db->effect.entry, moved_bytes() - before,
                        db_bytes(f.db)};
    int cached, unused;

    sqlite3_db_status(f.db->w->sqlite, SQLITE_DBSTATUS_CACHE_USED, &cached, &unused, 0);
    assert_in_range(cached, 0, 17 * MIB);
    fixture_close(&f);
    return o;
}

static void a_write_counts_the_same_whether_its_cache_grows_or_not(void **state)
{
    const struct outcome fixed = fill_indexed(false, false, 1 << 18);

    (void)state;
    for (int transaction = 0; transaction < 2; transaction++) {
        const struct outcome grown = fill_indexed(true, transaction, 1 << 18);
        const struct outcome same =
            transaction ? fill_indexed(false, true, 1 << 18) : fixed;

        assert_int_equal(grown.steps, same.steps);
        assert_int_equal(grown.hash, same.hash);
        assert_int_equal(grown.bytes, same.bytes);
        assert_in_range(grown.moved, 0, 5 * grown.bytes);
    }
}

/* Spilled pages of an earlier statement go into the journal, which counts against the limit. */
static void
a_transaction_of_several_statements_keeps_its_cache_size_outside_a_batch(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, true, false);
    f.ctx.max_pages = 1 << 18;
    f.db->never_share = true;
    execute(&f, TABLE, "CREATE INDEX i ON t(body, body || body)", NULL);
    uint64_t before = moved_bytes();

    assert_null(
        strstr(execute_tx(&f, FILL("60000"), "UPDATE t SET k = 0", NULL), "error"));
    assert_true(moved_bytes() - before > 6 * db_bytes(f.db));
    fixture_close(&f);
}

static bool has_created(int watch)
{
    char events[4096];

    return read(watch, events, sizeof events) > 0;
}

static void a_journal_gets_a_file_only_when_its_buffer_overflows(void **state)
{
    struct fixture f;
    int watch = inotify_init1(IN_NONBLOCK);

    (void)state;
    open_filled(&f, false);
    if (watch < 0 || inotify_add_watch(watch, f.dir, IN_CREATE) < 0) skip();
    execute(
        &f,
        "BEGIN; SAVEPOINT s; UPDATE t SET k = 0 WHERE id < 1000; ROLLBACK TO s; COMMIT",
        NULL);
    assert_false(has_created(watch));
    execute(&f, "BEGIN; SAVEPOINT s; UPDATE t SET k = 0; ROLLBACK TO s; COMMIT", NULL);
    assert_true(has_created(watch));
    assert_text(query(&f, "SELECT count(*) n FROM t WHERE k > 0", NULL), "(n) [40000]");
    close(watch);
    fixture_close(&f);
}

/* A commit discards the pages beyond the file's end. It would find this one only by a search. */
static void a_page_split_does_not_make_the_commit_search_the_cache(void **state)
{
    enum { LOCK_PAGE = (1 << 30) / DB_PAGE + 1 };
    sqlite3_pcache *cache = page_cache.xCreate(DB_PAGE, 8, 1);

    (void)state;
    page_cache.xCachesize(cache, 10);
    sqlite3_pcache_page *page = page_cache.xFetch(cache, 2, 2);

    page_cache.xRekey(cache, page, 2, LOCK_PAGE);
    page_cache.xTruncate(cache, 3);
    assert_int_equal(page_cache.xPagecount(cache), 1);
    page_cache.xRekey(cache, page, LOCK_PAGE, 2);
    page_cache.xDestroy(cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_moves_its_data_a_few_times_and_returns_the_memory),
        EXHAUSTIVE(cmocka_unit_test(a_loan_counts_against_no_limit)),
        EXHAUSTIVE(
            cmocka_unit_test(a_write_counts_the_same_whether_its_cache_grows_or_not)),
        SOAK(cmocka_unit_test(
            a_transaction_of_several_statements_keeps_its_cache_size_outside_a_batch)),
        cmocka_unit_test(a_journal_gets_a_file_only_when_its_buffer_overflows),
        cmocka_unit_test(a_page_split_does_not_make_the_commit_search_the_cache),
    };

    sqlite3_config(SQLITE_CONFIG_GETPCACHE2, &page_cache);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
