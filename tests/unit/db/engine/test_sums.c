/* SPDX-License-Identifier: MIT */
#include <fcntl.h>

#include "core/base/crc32c.h"
#include "core/db/engine/internal.h"
#include "core/db/engine/snapshot.h"
#include "core/db/file/dbfile.h"
#include "tests/unit/db/engine/db_test.h"

#define DAMAGED                                                                          \
    "disk corruption detected: this node is rebuilding its database; retry shortly"

struct told {
    int n;
    char what[100];
};

static void damaged(void *arg, const char *what)
{
    struct told *t = arg;

    t->n++;
    snprintf(t->what, sizeof t->what, "%s", what);
}

static void begin(struct fixture *f, struct told *t)
{
    struct why why = {0};

    fixture_open(f, true, false);
    db_reader_close(f->reader);
    db_close(f->db);
    memset(t, 0, sizeof *t);
    struct db_options o = {
        .path = f->path, .scratch_dir = f->dir, .damaged = damaged, .damaged_arg = t};
    if (db_open(&f->db, &o, &why) != ERR_OK) fail_msg("%s", why.text);
    if (db_reader_open(f->db, &f->reader, &why) != ERR_OK) fail_msg("%s", why.text);
    execute(f, "CREATE TABLE t(id INTEGER PRIMARY KEY, x)",
            "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n "
            "WHERE i < 100) SELECT i, printf('%03000d', i) FROM n",
            NULL);
}

static void write_back(struct fixture *f)
{
    struct why why = {0};
    bool complete;

    if (db_write_back(f->db, false, &complete, &why)) fail_msg("%s", why.text);
    assert_true(complete);
}

/* The last byte of every page from the second on; of one of no frame it is a row's. */
static void flip(const char *path, off_t first, off_t step)
{
    int fd = open(path, O_RDWR);
    uint8_t byte;

    assert_true(fd >= 0);
    for (off_t at = first; pread(fd, &byte, 1, at) == 1; at += step) {
        byte ^= 1;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    }
    close(fd);
}

/* SQLite drops its locks on a file when any handle of it is closed: none of them is
 * needed from here on. */
static void reopen_reader(struct fixture *f)
{
    struct why why = {0};

    db_reader_close(f->reader);
    if (db_reader_open(f->db, &f->reader, &why)) fail_msg("%s", why.text);
}

static void a_changed_byte_is_not_given_to_a_reader(void **state)
{
    struct fixture f;
    struct told t;

    (void)state;
    begin(&f, &t);
    write_back(&f);
    assert_text(query(&f, "SELECT sum(CAST(x AS INTEGER)) FROM t", NULL),
                "(sum(CAST(x AS INTEGER))) [5050]");
    flip(f.path, 2 * DB_PAGE - 1, DB_PAGE);
    reopen_reader(&f);
    assert_text(query(&f, "SELECT sum(CAST(x AS INTEGER)) FROM t", NULL),
                "read error: " DAMAGED);
    assert_int_equal(t.n, 1);
    assert_non_null(strstr(t.what, "of its database file is not what was written"));
    fixture_close(&f);
}

static void nor_is_one_of_the_wal(void **state)
{
    char wal[200];
    struct fixture f;
    struct told t;

    (void)state;
    begin(&f, &t);
    write_back(&f);
    execute(&f, "UPDATE t SET x = x || ' '", NULL);
    snprintf(wal, sizeof wal, "%s-wal", f.path);
    flip(wal, 32 + 24 + DB_PAGE - 1, 24 + DB_PAGE);
    reopen_reader(&f);
    assert_text(query(&f, "SELECT sum(CAST(x AS INTEGER)) FROM t", NULL),
                "read error: " DAMAGED);
    assert_non_null(strstr(t.what, "of its WAL is not what was written"));
    fixture_close(&f);
}

static ssize_t (*real_pread)(int, void *, size_t, off_t);
static int torn_reads;

/* Once, page 1 comes back as if a load were overwriting it. */
static ssize_t tearing_pread(int fd, void *out, size_t len, off_t at)
{
    ssize_t n = real_pread(fd, out, len, at);

    if (at == 0 && n == DB_PAGE && torn_reads++ == 0) ((uint8_t *)out)[DB_PAGE - 1] ^= 1;
    return n;
}

static void a_new_reader_checks_page_1_only_under_a_lock(void **state)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");
    const char *call = vfs->xGetSystemCall(vfs, "pread") ? "pread" : "pread64";
    struct fixture f;
    struct told t;

    (void)state;
    begin(&f, &t);
    assert_true(db_wal_empty(f.db));
    real_pread = (__typeof__(real_pread))vfs->xGetSystemCall(vfs, call);
    vfs->xSetSystemCall(vfs, call, (sqlite3_syscall_ptr)tearing_pread);
    reopen_reader(&f);
    assert_text(query(&f, "SELECT count(x) FROM t", NULL), "(count(x)) [100]");
    vfs->xSetSystemCall(vfs, call, (sqlite3_syscall_ptr)real_pread);
    assert_int_equal(t.n, 0);
    assert_true(torn_reads > 1);

    struct db_reader *second = NULL;
    struct why why = {0};

    flip(f.path, DB_PAGE - 1, 1 << 30);
    assert_int_equal(db_reader_open(f.db, &second, &why), ERR_CORRUPT);
    assert_non_null(strstr(t.what, "page 1 of its database file"));
    fixture_close(&f);
}

struct copy {
    uint8_t *pages;
    uint32_t n;
};

static enum err put(void *arg, uint32_t first, uint32_t n, const void *data,
                    struct why *why)
{
    struct copy *c = arg;

    (void)why;
    if (first + n - 1 > c->n) c->n = first + n - 1;
    c->pages = realloc(c->pages, (size_t)c->n * DB_PAGE);
    assert_non_null(c->pages);
    memcpy(c->pages + (size_t)(first - 1) * DB_PAGE, data, (size_t)n * DB_PAGE);
    return ERR_OK;
}

static enum err get(void *arg, uint32_t first, uint32_t n, void *out, struct why *why)
{
    (void)why;
    memcpy(out, ((struct copy *)arg)->pages + (size_t)(first - 1) * DB_PAGE,
           (size_t)n * DB_PAGE);
    return ERR_OK;
}

static enum err copy_all(struct fixture *f, struct copy *c)
{
    struct db_reader *r;
    struct why why = {0};
    enum err e;

    if (db_snapshot_pin(f->db, &r, &why)) fail_msg("%s", why.text);
    e = db_reader_pages(r, put, c, &why);
    db_reader_close(r);
    return e;
}

static void a_snapshot_takes_none_and_a_new_file_is_whole(void **state)
{
    struct copy good = {0}, bad = {0};
    struct why why = {0};
    struct db_state st;
    struct fixture f;
    uint32_t changed;
    struct told t;

    (void)state;
    begin(&f, &t);
    if (db_capture_begin(f.db, &st, &changed, &why)) fail_msg("%s", why.text);
    write_back(&f);
    assert_int_equal(copy_all(&f, &good), ERR_OK);
    flip(f.path, 2 * DB_PAGE - 1, DB_PAGE);
    assert_int_equal(copy_all(&f, &bad), ERR_CORRUPT);
    assert_true(t.n > 0);
    t.n = 0;
    struct db_pages from = {.n = good.n, .read = get, .arg = &good};
    if (dbfile_rebuild(f.db, &from, &st, &why)) fail_msg("%s", why.text);
    assert_int_equal(copy_all(&f, &bad), ERR_OK);
    assert_text(query(&f, "SELECT sum(CAST(x AS INTEGER)) FROM t", NULL),
                "(sum(CAST(x AS INTEGER))) [5050]");
    assert_int_equal(t.n, 0);
    flip(f.path, 2 * DB_PAGE - 1, DB_PAGE); /* its sums are known, too */
    assert_int_equal(copy_all(&f, &bad), ERR_CORRUPT);
    assert_int_equal(t.n, 1);
    free(good.pages);
    free(bad.pages);
    fixture_close(&f);
}

static bool sum_of_copy(void *arg, uint32_t page, uint32_t *out)
{
    *out = crc32c(0, ((struct copy *)arg)->pages + (size_t)(page - 1) * DB_PAGE, DB_PAGE);
    return page > 1;
}

/* A file that is used again after a restart is what its snapshot says. */
static void what_the_snapshot_knows_counts(void **state)
{
    struct copy good = {0};
    struct fixture f;
    struct told t;

    (void)state;
    begin(&f, &t);
    write_back(&f);
    assert_int_equal(copy_all(&f, &good), ERR_OK);
    struct db_pages from = {.n = good.n, .sum = sum_of_copy, .arg = &good};
    db_know(f.db, &from);
    reopen_reader(&f);
    assert_text(query(&f, "SELECT count(x) FROM t", NULL), "(count(x)) [100]");
    good.pages[(size_t)good.n * DB_PAGE - 1] ^= 1;
    db_know(f.db, &from);
    reopen_reader(&f);
    assert_text(query(&f, "SELECT count(x) FROM t", NULL), "read error: " DAMAGED);
    assert_int_equal(t.n, 1);
    free(good.pages);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_changed_byte_is_not_given_to_a_reader),
        cmocka_unit_test(nor_is_one_of_the_wal),
        cmocka_unit_test(a_new_reader_checks_page_1_only_under_a_lock),
        cmocka_unit_test(a_snapshot_takes_none_and_a_new_file_is_whole),
        cmocka_unit_test(what_the_snapshot_knows_counts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
