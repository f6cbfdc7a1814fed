/* SPDX-License-Identifier: MIT */
/* The database on the heap: SQLite's guarantees hold there, with many connections at
 * once. */
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>

#include "core/base/process.h"
#include "core/db/engine/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

static void an_in_memory_database_is_whole_after_many_changes(void **state)
{
    struct fixture f;
    char sql[200];
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT, b BLOB)",
            "CREATE INDEX i ON t(a)", NULL);
    for (int i = 0; i < 300; i++) {
        snprintf(sql, sizeof sql,
                 "INSERT INTO t(a, b) VALUES(hex(randomblob(20)), randomblob(%d))",
                 i * 37 % 5000);
        execute(&f, sql, "INSERT INTO t(a) SELECT a||id FROM t WHERE id % 7 = 0 LIMIT 50",
                i % 3 ? "DELETE FROM t WHERE random() % 9 = 0"
                      : "UPDATE t SET b = randomblob(3000) WHERE id % 11 = 0",
                NULL);
        if (i % 100 == 50) execute(&f, "VACUUM", NULL);
    }
    assert_text(query(&f, "PRAGMA integrity_check", NULL), "(integrity_check) ['ok']");
    fixture_close(&f);
}

static void a_rolled_back_transaction_leaves_nothing(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    /* More pages than the cache holds, so that some reach the WAL before the end. */
    execute(&f, "BEGIN",
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<8000) "
            "INSERT INTO t SELECT randomblob(4000) FROM c",
            "ROLLBACK", NULL);
    assert_text(query(&f, "SELECT count(*) FROM t", "PRAGMA integrity_check",
                      "PRAGMA page_count", NULL),
                "(count(*)) [0] | (integrity_check) ['ok'] | (page_count) [2]");
    fixture_close(&f);
}

static void the_wal_is_used_again_and_its_memory_given_back(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)", NULL);
    for (int i = 0; i < 3000; i++) {
        execute(&f, "REPLACE INTO t VALUES(abs(random()) % 100, randomblob(9000))", NULL);
        if (i % 50 == 0) query(&f, "SELECT count(*) FROM t", NULL);
    }
    assert_in_range(vfs_mem_size(f.db->mem, "/main-wal"), 1, 30 << 20);
    execute(&f,
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<30000) "
            "INSERT INTO t SELECT i+1000, randomblob(4000) FROM c",
            NULL);
    execute(&f, "DELETE FROM t WHERE id > 1000", NULL);
    execute(&f, "SELECT 1", NULL);
    assert_in_range(vfs_mem_size(f.db->mem, "/main-wal"), 0, 30 << 20);
    execute(&f, "VACUUM", NULL);
    execute(&f, "INSERT INTO t(b) VALUES(randomblob(9000000))", NULL);
    execute(&f, "DELETE FROM t WHERE length(b) > 1000000", NULL);
    assert_text(query(&f, "PRAGMA integrity_check", "SELECT count(*) FROM t", NULL),
                "(integrity_check) ['ok'] | (count(*)) [100]");
    fixture_close(&f);
}

static void what_was_undone_takes_no_memory(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    execute(&f, "BEGIN",
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<30000) "
            "INSERT INTO t SELECT randomblob(4000) FROM c",
            "ROLLBACK", NULL);
    assert_in_range(vfs_mem_size(f.db->mem, "/main-wal"), 0, 4 << 20);
    fixture_close(&f);
}

/* So much more memory may the process take; -1: as much as there is. */
static void allow_memory(int64_t more)
{
    struct rlimit l;
    struct process_figures now;

    process_figures(&now);
    assert_int_equal(getrlimit(RLIMIT_AS, &l), 0);
    l.rlim_cur = more < 0 ? l.rlim_max : now.virtual_bytes + (uint64_t)more;
    assert_int_equal(setrlimit(RLIMIT_AS, &l), 0);
}

static bool put(sqlite3_file *f, int from, int to, uint8_t with)
{
    enum { BYTES = 300000 };
    uint8_t *piece = malloc(BYTES);
    bool ok = piece != NULL;

    if (piece) memset(piece, with, BYTES);
    for (int i = from; i < to && ok; i++)
        ok = f->pMethods->xWrite(f, piece, BYTES, (sqlite3_int64)i * BYTES) == SQLITE_OK;
    for (int i = from; i < to && ok; i++)
        ok = f->pMethods->xRead(f, piece, BYTES, (sqlite3_int64)i * BYTES) == SQLITE_OK &&
             piece[0] == with && memcmp(piece, piece + 1, BYTES - 1) == 0;
    free(piece);
    return ok;
}

enum { PIECES = 100, PIECES_BYTES = 30000000 };

static sqlite3_file *open_file(struct db_vfs_mem *fs)
{
    sqlite3_vfs *v = vfs_mem_vfs(fs);
    sqlite3_file *f = calloc(1, (size_t)v->szOsFile);

    assert_non_null(f);
    assert_int_equal(
        v->xOpen(v, "/a", f, SQLITE_OPEN_CREATE | SQLITE_OPEN_READWRITE, NULL),
        SQLITE_OK);
    return f;
}

static void close_file(sqlite3_file *f)
{
    assert_int_equal(f->pMethods->xClose(f), SQLITE_OK);
    free(f);
}

static void a_truncated_file_returns_its_address_space(void **state)
{
    struct process_figures full, empty;
    struct db_vfs_mem *fs;

    (void)state;
    assert_int_equal(vfs_mem_new(&fs, NULL, NULL), ERR_OK);
    sqlite3_file *f = open_file(fs);

    assert_true(put(f, 0, PIECES, 1));
    process_figures(&full);
    assert_int_equal(f->pMethods->xTruncate(f, 0), SQLITE_OK);
    process_figures(&empty);
    assert_true(empty.virtual_bytes + PIECES_BYTES / 2 < full.virtual_bytes);
    close_file(f);
    vfs_mem_free(fs);
}

struct lost_reader {
    sqlite3_file *file;
    atomic_uint n_reads;
    atomic_bool stops;
};

static void *read_without_a_lock(void *arg)
{
    struct lost_reader *r = arg;
    static uint8_t data[300000];

    while (!atomic_load(&r->stops)) {
        (void)r->file->pMethods->xRead(r->file, data, sizeof data, 0);
        atomic_fetch_add(&r->n_reads, 1);
    }
    return NULL;
}

/* A copy from an unmapped chunk would crash. */
static void a_reader_without_a_lock_survives_a_truncation(void **state)
{
    struct db_vfs_mem *fs;
    pthread_t thread;

    (void)state;
    assert_int_equal(vfs_mem_new(&fs, NULL, NULL), ERR_OK);
    sqlite3_file *f = open_file(fs);
    struct lost_reader r = {.file = open_file(fs)};

    assert_int_equal(pthread_create(&thread, NULL, read_without_a_lock, &r), 0);
    for (int i = 0; i < 20; i++) {
        assert_true(put(f, 0, 1, 1));
        for (unsigned n = atomic_load(&r.n_reads); atomic_load(&r.n_reads) < n + 2;)
            sched_yield();
        assert_int_equal(f->pMethods->xTruncate(f, 0), SQLITE_OK);
    }
    atomic_store(&r.stops, true);
    assert_int_equal(pthread_join(thread, NULL), 0);
    close_file(r.file);
    close_file(f);
    vfs_mem_free(fs);
}

static void what_memory_has_no_room_for_goes_to_the_disk(void **state)
{
    enum { ALL = 200, CUT = 100000001 };
    const char *dirs[] = {".", NULL};
    struct process_figures before, after;
    uint8_t byte = 1;

    (void)state;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    skip(); /* they reserve memory for themselves */
#endif
    for (int k = 0; k < 2; k++) {
        struct db_vfs_mem *fs;
        assert_int_equal(vfs_mem_new(&fs, dirs[k], NULL), ERR_OK);
        sqlite3_vfs *v = vfs_mem_vfs(fs);
        sqlite3_file *f = calloc(1, (size_t)v->szOsFile);
        assert_non_null(f);
        assert_int_equal(
            v->xOpen(v, "/a", f, SQLITE_OPEN_CREATE | SQLITE_OPEN_READWRITE, NULL),
            SQLITE_OK);
        process_figures(&before);
        allow_memory(30 << 20);
        bool all = put(f, 0, ALL, 'a');
        allow_memory(-1);
        process_figures(&after);
        assert_true(after.virtual_bytes - before.virtual_bytes < 30 << 20);
        assert_int_equal(all, dirs[k] != NULL); /* else there is an error */
        if (all) {
            /* What is cut off is zeros, and takes memory again when there is some. */
            assert_int_equal(f->pMethods->xTruncate(f, 50000001), SQLITE_OK);
            assert_int_equal(f->pMethods->xTruncate(f, CUT), SQLITE_OK);
            assert_int_equal(f->pMethods->xRead(f, &byte, 1, 50000000), SQLITE_OK);
            assert_int_equal(byte, 'a');
            assert_int_equal(f->pMethods->xRead(f, &byte, 1, 50000001), SQLITE_OK);
            assert_int_equal(byte, 0);
            assert_int_equal(f->pMethods->xTruncate(f, 0), SQLITE_OK);
            assert_true(put(f, 0, ALL, 'b'));
            process_figures(&after);
            assert_true(after.virtual_bytes - before.virtual_bytes >= 57 << 20);
            /* Its addresses stay: but that is not memory to use. */
            assert_int_equal(f->pMethods->xTruncate(f, 0), SQLITE_OK);
            allow_memory(2 << 20);
            all = put(f, 0, ALL, 'c');
            allow_memory(-1);
            process_figures(&after);
            assert_true(all && after.resident_bytes < before.resident_bytes + (20 << 20));
        }
        f->pMethods->xClose(f);
        vfs_mem_free(fs);
        free(f);
    }
}

/* The disk is better for a WAL, but where there is none, memory that is left will do. */
static void a_wal_without_a_disk_takes_what_memory_is_left(void **state)
{
    struct db_vfs_mem *fs;

    (void)state;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    skip(); /* as above */
#endif
    assert_int_equal(vfs_mem_new(&fs, NULL, NULL), ERR_OK);
    sqlite3_vfs *v = vfs_mem_vfs(fs);
    sqlite3_file *f = calloc(1, (size_t)v->szOsFile);
    assert_non_null(f);
    assert_int_equal(
        v->xOpen(v, "/a-wal", f,
                 SQLITE_OPEN_CREATE | SQLITE_OPEN_READWRITE | SQLITE_OPEN_WAL, NULL),
        SQLITE_OK);
    allow_memory(100 << 20);
    bool all = put(f, 0, 200, 'a');
    allow_memory(-1);
    assert_true(all);
    f->pMethods->xClose(f);
    vfs_mem_free(fs);
    free(f);
}

/* A reader that stays in its transaction sees the same rows, whatever is written and
 * checkpointed meanwhile. */
static void a_long_reader_keeps_its_state(void **state)
{
    struct fixture f;
    struct db_reader *old;
    struct db_stmt s[] = {
        {.sql = "SELECT count(*), total(length(b)) FROM t", .sql_len = 40}};
    struct db_request req = {.stmts = s, .n = 1};
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, b)",
            "INSERT INTO t(b) VALUES(randomblob(5000)),(randomblob(6000))", NULL);
    assert_int_equal(db_reader_open(f.db, &old, NULL), ERR_OK);
    assert_int_equal(dbconn_exec(old->conn, "BEGIN; SELECT count(*) FROM t"), SQLITE_OK);
    for (int i = 0; i < 2500; i++)
        execute(&f, "INSERT INTO t(b) VALUES(randomblob(5000))",
                "UPDATE t SET b = randomblob(7000) WHERE id < 3", NULL);
    assert_int_equal(dbconn_int(old->conn, "SELECT total(length(b)) FROM t"), 11000);
    assert_text(query_request(&f, &req), "(count(*), total(length(b))) [2502, 12514000]");
    db_reader_close(old);
    usleep(1100000); /* a checkpoint that found a reader in its way is tried again after a
                        second */
    execute(&f, "INSERT INTO t(b) VALUES(1)", NULL);
    assert_in_range(vfs_mem_size(f.db->mem, "/main-wal"), 0, 8 << 20);
    fixture_close(&f);
}

static void attached_memory_databases_are_their_own(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    assert_text(request(&f, "ATTACH ':memory:' AS m", "CREATE TABLE m.t(a)",
                        "INSERT INTO m.t VALUES(1),(2)",
                        "INSERT INTO main.t SELECT a FROM m.t",
                        "SELECT count(*) FROM m.t", "DETACH m", NULL),
                "() | {} | id=2 n=2 | id=2 n=2 | (count(*)) [2] | ()");
    assert_text(query(&f, "SELECT count(*) FROM t", NULL), "(count(*)) [2]");
    fixture_close(&f);
}

/* --- threads ------------------------------------------------------------------------ */

struct watcher {
    struct db *db;
    const atomic_bool *stop;
    unsigned seen, wrong;
    struct row_sink sink;
    int64_t last;
};

static struct watcher *watcher_of(struct row_sink *s)
{
    return (struct watcher *)(void *)((char *)s - offsetof(struct watcher, sink));
}
static void watch_columns(struct row_sink *s, const struct row_column *c, size_t n)
{
    (void)s, (void)c, (void)n;
}
static bool watch_row(struct row_sink *s, const struct db_value *v, size_t n)
{
    struct watcher *w = watcher_of(s);
    (void)n;
    /* The writer moves amounts between accounts and counts its transfers in the same
     * transaction. */
    if (v[0].u.i != 100000 || v[1].u.i != v[2].u.i || v[1].u.i < w->last) w->wrong++;
    w->last = v[1].u.i;
    w->seen++;
    return true;
}
static void watch_end(struct row_sink *s, uint64_t ns)
{
    (void)s, (void)ns;
}
static void watch_written(struct row_sink *s, int64_t a, int64_t b, uint64_t ns)
{
    (void)a, (void)b, (void)ns;
    watcher_of(s)->wrong++;
}
static void watch_failed(struct row_sink *s, bool r, const char *text, size_t len)
{
    (void)r;
    fprintf(stderr, "%.*s\n", (int)len, text);
    watcher_of(s)->wrong++;
}
static const struct row_sink_ops watch_ops = {.columns = watch_columns,
                                              .row = watch_row,
                                              .rows_end = watch_end,
                                              .written = watch_written,
                                              .failed = watch_failed,
                                              .request_failed = watch_failed};

static void *watch(void *arg)
{
    static const char sql[] =
        "SELECT (SELECT sum(v) FROM account), n, (SELECT count(*) FROM log) FROM counter";
    struct watcher *w = arg;
    struct db_reader *r = NULL;
    struct db_stmt s = {.sql = sql, .sql_len = sizeof sql - 1};
    struct db_request req = {.stmts = &s, .n = 1};

    if (db_reader_open(w->db, &r, NULL) != ERR_OK) w->wrong++;
    while (r && !atomic_load(w->stop))
        if (db_reader_query(r, &req, NULL, &w->sink, NULL) != ERR_OK) w->wrong++;
    db_reader_close(r);
    return NULL;
}

static void transfers_under_watch(bool on_disk)
{
    enum { WATCHERS = 3 };
    struct fixture f;
    struct watcher w[WATCHERS];
    pthread_t t[WATCHERS];
    atomic_bool stop = false;

    fixture_open(&f, on_disk, false);
    execute(&f, "CREATE TABLE account(id INTEGER PRIMARY KEY, v INT)",
            "CREATE TABLE counter(n INT)",
            "CREATE TABLE log(at INTEGER PRIMARY KEY, pad BLOB)",
            "INSERT INTO counter VALUES(0)",
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<1000) "
            "INSERT INTO account SELECT i, 100 FROM c",
            NULL);
    for (int i = 0; i < WATCHERS; i++) {
        w[i] = (struct watcher){.db = f.db, .stop = &stop, .sink = {.ops = &watch_ops}};
        assert_int_equal(pthread_create(&t[i], NULL, watch, &w[i]), 0);
    }
    for (int i = 0; i < 1500; i++) {
        execute_tx(&f, "UPDATE account SET v = v - 1 WHERE id = 1 + abs(random()) % 500",
                   "UPDATE account SET v = v + 1 WHERE id = 501 + abs(random()) % 500",
                   "UPDATE counter SET n = n + 1",
                   "INSERT INTO log(pad) VALUES(randomblob(3000))", NULL);
        if (i % 400 == 399) execute(&f, "VACUUM", NULL);
    }
    atomic_store(&stop, true);
    unsigned seen = 0;
    for (int i = 0; i < WATCHERS; i++) {
        pthread_join(t[i], NULL);
        assert_int_equal(w[i].wrong, 0);
        seen += w[i].seen;
    }
    assert_int_not_equal(seen, 0);
    assert_text(query(&f, "PRAGMA integrity_check", "SELECT n FROM counter", NULL),
                "(integrity_check) ['ok'] | (n:INT) [1500]");
    fixture_close(&f);
}

static void readers_see_whole_transactions_only(void **state)
{
    (void)state;
    transfers_under_watch(false);
}
static void readers_see_whole_transactions_only_on_disk(void **state)
{
    (void)state;
    transfers_under_watch(true);
}

static void two_databases_do_not_meet(void **state)
{
    struct fixture f, g;
    (void)state;
    fixture_open(&f, false, false);
    fixture_open(&g, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    assert_text(query(&g, "SELECT * FROM t", NULL), "read error: no such table: t");
    fixture_close(&f);
    execute(&g, "CREATE TABLE t(b)", NULL);
    assert_text(query(&g, "SELECT * FROM t", NULL), "(b)");
    fixture_close(&g);
}

/* Beyond the 2 GiB of the reference's in-memory mode. */
static void a_database_may_be_larger_than_two_gigabytes(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)", NULL);
    for (int i = 0; i < 300; i++)
        execute(&f, "INSERT INTO t(b) VALUES(randomblob(10000000))", NULL);
    assert_text(
        query(&f, "SELECT count(*), sum(length(b)) FROM t", "PRAGMA quick_check", NULL),
        "(count(*), sum(length(b))) [300, 3000000000] | (quick_check) ['ok']");
    execute(&f, "DELETE FROM t WHERE id > 10", "VACUUM", "INSERT INTO t(b) VALUES(1)",
            NULL);
    assert_in_range(vfs_mem_size(f.db->mem, "/main"), 90000000, 200000000);
    fixture_close(&f);
}

/* --- on disk ------------------------------------------------------------------------ */

static long size_of(const char *path, mode_t *mode)
{
    struct stat st;
    if (stat(path, &st) != 0) return -1;
    *mode = st.st_mode & 07777;
    return (long)st.st_size;
}

static void the_files_exist_from_the_start_and_others_may_read_them(void **state)
{
    struct fixture f;
    char name[160];
    mode_t mode = 0, old = umask(077);
    sqlite3 *other;
    (void)state;
    fixture_open(&f, true, false);
    umask(old);
    assert_int_equal(size_of(f.path, &mode), 4096);
    assert_int_equal(mode, 0640);
    snprintf(name, sizeof name, "%s-wal", f.path);
    assert_int_equal(size_of(name, &mode), 0);
    assert_int_equal(mode, 0640);
    snprintf(name, sizeof name, "%s-shm", f.path);
    assert_int_equal(size_of(name, &mode), 32768);
    assert_int_equal(mode, 0640);

    execute(&f, "CREATE TABLE t(a)", "INSERT INTO t VALUES(7)", NULL);
    assert_int_equal(sqlite3_open_v2(f.path, &other, SQLITE_OPEN_READONLY, NULL),
                     SQLITE_OK);
    sqlite3_stmt *s;
    assert_int_equal(sqlite3_prepare_v2(other, "SELECT a FROM t", -1, &s, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_step(s), SQLITE_ROW);
    assert_int_equal(sqlite3_column_int(s, 0), 7);
    execute(&f, "UPDATE t SET a = 8", NULL);
    sqlite3_reset(s);
    assert_int_equal(sqlite3_step(s), SQLITE_ROW);
    assert_int_equal(sqlite3_column_int(s, 0), 8);
    sqlite3_finalize(s);
    sqlite3_close(other);

    db_reader_close(f.reader);
    db_close(f.db);
    snprintf(name, sizeof name, "%s-wal", f.path);
    assert_true(size_of(name, &mode) > 0); /* no checkpoint on close */
    struct db_options o = {.path = f.path, .scratch_dir = f.dir};
    assert_int_equal(db_open(&f.db, &o, NULL), ERR_OK);
    assert_int_equal(db_reader_open(f.db, &f.reader, NULL), ERR_OK);
    assert_text(query(&f, "SELECT count(*) FROM sqlite_schema", NULL), "(count(*)) [0]");
    fixture_close(&f);
}

static void a_path_that_cannot_be_made_is_an_error(void **state)
{
    struct db *d = NULL;
    struct why why = {0};
    struct db_options o = {.path = "/nonexistent/dir/db.sqlite", .scratch_dir = "/tmp"};
    (void)state;
    assert_int_equal(db_open(&d, &o, &why), ERR_IO);
    assert_null(d);
    assert_string_equal(why.text,
                        "create /nonexistent/dir/db.sqlite: No such file or directory");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_in_memory_database_is_whole_after_many_changes),
        cmocka_unit_test(a_rolled_back_transaction_leaves_nothing),
        cmocka_unit_test(the_wal_is_used_again_and_its_memory_given_back),
        cmocka_unit_test(what_was_undone_takes_no_memory),
        cmocka_unit_test(a_truncated_file_returns_its_address_space),
        cmocka_unit_test(a_reader_without_a_lock_survives_a_truncation),
        cmocka_unit_test(what_memory_has_no_room_for_goes_to_the_disk),
        cmocka_unit_test(a_wal_without_a_disk_takes_what_memory_is_left),
        cmocka_unit_test(a_long_reader_keeps_its_state),
        cmocka_unit_test(attached_memory_databases_are_their_own),
        cmocka_unit_test(readers_see_whole_transactions_only),
        cmocka_unit_test(readers_see_whole_transactions_only_on_disk),
        cmocka_unit_test(two_databases_do_not_meet),
        SOAK(cmocka_unit_test(a_database_may_be_larger_than_two_gigabytes)),
        cmocka_unit_test(the_files_exist_from_the_start_and_others_may_read_them),
        cmocka_unit_test(a_path_that_cannot_be_made_is_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
