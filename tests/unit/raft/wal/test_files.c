/* SPDX-License-Identifier: MIT */
/* The log on the real file system, below the directory the test was started in. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/blob.h"
#include "core/base/clock.h"
#include "core/raft/wal/prepare.h"
#include "core/raft/wal/segment.h"
#include "tests/lib/faulty_io.c"
#include "tests/unit/raft/wal/harness.c"

static char dir[64];

static int new_dir(void **state)
{
    (void)state;
    strcpy(dir, "wal-XXXXXX");
    return mkdtemp(dir) == NULL;
}

static void remove_name(const char *name, void *arg)
{
    char path[512];

    (void)arg;
    snprintf(path, sizeof path, "%s/log/%s", dir, name);
    unlink(path);
}

static int remove_dir(void **state)
{
    char path[128];

    (void)state;
    snprintf(path, sizeof path, "%s/log", dir);
    (void)!io_real()->ops->list(io_real(), path, remove_name, NULL, NULL);
    rmdir(path);
    return rmdir(dir);
}

static struct wal_options options(char path[128])
{
    snprintf(path, 128, "%s/log", dir);
    return (struct wal_options){.io = io_real(), .dir = path};
}

static void a_log_of_many_segments_is_there_after_reopening(void **state)
{
    char path[128];
    struct wal_options o = options(path);
    struct wal_stats s;
    struct why why;
    struct log l;

    (void)state;
    o.segment_bytes = 256 * 1024;
    o.prepare_in_background = true;
    o.compress_above = 1000;
    log_open_with(&l, &o);
    log_hard(&l, 5, "me");
    for (int i = 0; i < 150; i++) {
        entries_append(&l, 5, 20, 500);
        if (i % 50 == 49) entries_truncate(&l, l.model.last - 100);
        log_sync(&l);
    }
    log_check(&l);
    wal_stats(l.wal, &s);
    assert_true(s.segments > 4);
    log_reopen(&l);
    assert_int_equal(wal_drop_before(l.wal, l.model.last, &why), ERR_OK);
    wal_stats(l.wal, &s);
    assert_int_equal(s.segments, 1);
    log_reopen(&l);
    entries_append(&l, 6, 1, 3000000);
    log_sync(&l);
    log_reopen(&l);
    log_close(&l);
}

static void closing_does_not_wait_for_the_next_segment(void **state)
{
    char path[128];
    struct wal_options o = options(path);
    struct log l;

    (void)state;
    o.prepare_in_background = true;
    log_open_with(&l, &o);
    entries_append(&l, 1, 9, 100 * 1024); /* most of the first */
    log_sync(&l);
    log_reopen(&l);
    entries_append(&l, 1, 9, 100 * 1024);
    log_sync(&l);
    log_reopen(&l);
    log_close(&l);
}

static unsigned syncs;

static enum err count_sync(struct io_file *f, struct why *why)
{
    syncs++;
    return io_real()->ops->sync(f, why);
}

static void a_segment_that_the_log_waits_for_takes_one_sync(void **state)
{
    struct io_ops ops = *io_real()->ops;
    struct io io = {.ops = &ops};
    uint64_t size = 4 << 20;
    const uint64_t began_ns = clock_mono_ns(clock_real());
    struct io_file *file;
    struct prepare p;

    (void)state;
    ops.sync = count_sync;
    assert_int_equal(prepare_init(&p, &io, dir, true, NULL), ERR_OK);
    assert_int_equal(prepare_take(&p, &file, &size, NULL), ERR_OK);
    assert_int_equal(syncs, 1);
    assert_true(io_last_sync_ns() > began_ns);
    ops.close(file);
    assert_int_equal(ops.unlink(&io, p.path, NULL), ERR_OK);
    prepare_fini(&p);
}

static enum err count(const struct raft_entry *e, void *arg, struct why *why)
{
    (void)why;
    *(uint64_t *)arg += e->payload->len;
    return ERR_OK;
}

static void a_hundred_thousand_entries_are_recovered(void **state)
{
    char path[128];
    struct wal_options o = options(path);
    struct wal_found found;
    uint64_t bytes = 0, begin, ms;
    struct why why;
    struct log l;

    (void)state;
    log_open_with(&l, &o);
    for (int i = 0; i < 1000; i++) {
        entries_append(&l, 1, 100, 100);
        if (i % 100 == 0) log_sync(&l);
    }
    log_sync(&l);
    wal_close(l.wal);
    begin = clock_mono_ns(clock_real());
    assert_int_equal(wal_open(&l.wal, &o, &found, count, &bytes, &why), ERR_OK);
    ms = (clock_mono_ns(clock_real()) - begin) / 1000000;
    print_message("recovered 100,000 entries in %llu ms\n", (unsigned long long)ms);
    assert_int_equal(bytes, 100000 * 100);
    log_close(&l);
}

static void a_directory_that_cannot_be_made_is_a_clear_error(void **state)
{
    struct wal_options o = {.io = io_real(), .dir = "/proc/self/nothing/log"};
    struct wal_found found;
    struct wal *w;
    struct why why;

    (void)state;
    assert_int_not_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_OK);
    assert_non_null(strstr(why.text, "/proc/self"));
    assert_null(w);
}

#define FACT(f) cmocka_unit_test_setup_teardown(f, new_dir, remove_dir)

static void remove_segment(const char *name, void *arg)
{
    if (strstr(name, ".seg")) remove_name(name, arg);
}

/* As a disk does that has lost a block, and of what an older version wrote. */
static void empty_segment(const char *name, void *arg)
{
    char path[300];
    struct stat st;
    int fd;

    snprintf(path, sizeof path, "%s/%s", (const char *)arg, name);
    if (strcmp(name, "synced") == 0) unlink(path);
    if (!strstr(name, ".seg")) return;
    fd = open(path, O_WRONLY);
    assert_int_equal(fstat(fd, &st), 0);
    assert_int_equal(ftruncate(fd, SEGMENT_HEADER), 0);
    assert_int_equal(ftruncate(fd, st.st_size), 0);
    close(fd);
}

/* Without it a log whose files are gone, or empty, would look like one that was never
 * begun. */
static void outlives(void (*lose)(const char *name, void *arg))
{
    char path[128];
    struct wal_options o = options(path);
    struct blob *members = blob_copy("one and two", 11);
    struct wal_found found;
    struct log l;
    struct why why;
    struct wal *w;

    log_open_with(&l, &o);
    wal_keep_members(l.wal, members);
    entries_append(&l, 1, 5, 100);
    log_sync(&l);
    log_reopen(&l);
    assert_null(l.found.config); /* nobody needs it */
    log_close(&l);
    assert_int_equal(o.io->ops->list(o.io, path, lose, path, &why), ERR_OK);
    assert_int_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_CORRUPT);
    assert_non_null(strstr(why.text, "the files of the log are missing"));
    assert_int_equal(found.lost_from, 1);
    assert_int_equal(found.config->len, 11);
    assert_memory_equal(found.config->data, "one and two", 11);
    blob_unref(found.config);
    o.loss = WAL_LOSS_OWED;
    assert_int_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_OK);
    assert_true(found.owed_term > 0);
    blob_unref(found.config);
    blob_unref(members);
    wal_close(w);
    assert_int_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_OK);
    assert_true(found.owed_term > 0); /* until the others have told it */
    blob_unref(found.config);
    wal_close(w);
}

static void the_list_of_members_outlives_the_log(void **state)
{
    (void)state;
    outlives(remove_segment);
}

static void the_list_of_members_outlives_what_is_in_the_log(void **state)
{
    (void)state;
    outlives(empty_segment);
}

static void damage_members(const char *path, void (*lose)(const char *name, void *arg))
{
    char file[300];
    int fd;

    snprintf(file, sizeof file, "%s/members", path);
    fd = open(file, O_WRONLY);
    assert_int_equal(pwrite(fd, "\0\0\0\0\0\0\0\0", 8, 0), 8);
    close(fd);
    remove_name("synced", NULL);
    assert_int_equal(io_real()->ops->list(io_real(), path, lose, (void *)path, NULL), 0);
}

/* It still tells that there was a log, and does not end a node that others can help. */
static void a_damaged_list_of_members_does_so_too(void **state)
{
    void (*lose[])(const char *name, void *arg) = {remove_segment, empty_segment};
    struct blob *members = blob_copy("one and two", 11);
    char path[128];
    struct wal_found found;
    struct why why;
    struct log l;

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        struct wal_options o = options(path);

        log_open_with(&l, &o);
        wal_keep_members(l.wal, members);
        entries_append(&l, 1, 5, 100);
        log_sync(&l);
        log_close(&l);
        damage_members(path, lose[i]);
        assert_int_equal(wal_open(&l.wal, &o, &found, NULL, NULL, &why), ERR_CORRUPT);
        assert_non_null(strstr(why.text, "the files of the log are missing"));
        assert_int_equal(found.lost_from, 1);
        assert_null(found.config);
        o.loss = WAL_LOSS_OWED;
        if (wal_open(&l.wal, &o, &found, NULL, NULL, &why)) fail_msg("%s", why.text);
        assert_true(found.owed_term > 0);
        wal_keep_members(l.wal, members);
        wal_close(l.wal);
        assert_int_equal(o.io->ops->list(o.io, path, remove_name, NULL, &why), ERR_OK);
    }
    blob_unref(members);
}

static void copy_file(const char *name, void *arg)
{
    struct io_file *from, *to;
    static char bytes[2 << 20];
    char path[300];
    size_t got;

    snprintf(path, sizeof path, "%s/%s", (const char *)arg, name);
    assert_int_equal(io_real()->ops->open(io_real(), &from, path, IO_READ, NULL), ERR_OK);
    snprintf(path, sizeof path, "%s-copy/%s", (const char *)arg, name);
    assert_int_equal(io_real()->ops->open(io_real(), &to, path, IO_EXCL, NULL), ERR_OK);
    assert_int_equal(io_real()->ops->read(from, 0, bytes, sizeof bytes, &got, NULL),
                     ERR_OK);
    assert_int_equal(io_real()->ops->write(to, 0, bytes, got, NULL), ERR_OK);
    io_real()->ops->close(from);
    io_real()->ops->close(to);
}

static void copy_segment(const char *name, void *arg)
{
    if (strstr(name, ".seg")) copy_file(name, arg);
}

static void copy_rest(const char *name, void *arg)
{
    if (!strstr(name, ".seg")) copy_file(name, arg);
}

/* Whoever copies files one by one while they are written to gets an older log, and a
 * newer note of how far it is synced. */
static void a_log_can_be_copied_while_it_is_written(void **state)
{
    char path[128], copy[140];
    struct wal_options o = options(path);
    struct wal_found found;
    struct why why;
    struct log l;
    struct wal *w;

    (void)state;
    snprintf(copy, sizeof copy, "%s-copy", path);
    assert_int_equal(mkdir(copy, 0700), 0);
    log_open_with(&l, &o);
    entries_append(&l, 1, 3, 100);
    log_sync(&l);
    assert_int_equal(o.io->ops->list(o.io, path, copy_segment, path, &why), ERR_OK);
    entries_append(&l, 1, 50, 100);
    log_sync(&l);
    assert_int_equal(o.io->ops->list(o.io, path, copy_rest, path, &why), ERR_OK);
    log_close(&l);
    o.dir = copy;
    if (wal_open(&w, &o, &found, NULL, NULL, &why)) fail_msg("%s", why.text);
    assert_int_equal(found.last, 3);
    wal_close(w);
    assert_int_equal(o.io->ops->list(o.io, path, remove_name, NULL, &why), ERR_OK);
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(rename(copy, path), 0); /* so that it is removed in the end */
}

/* What is written then would be gone at the next start. */
static void nothing_is_durable_while_the_files_are_not_there(void **state)
{
    char path[128], away[128];
    struct wal_options o = options(path);
    struct why why;
    struct log l;

    (void)state;
    snprintf(away, sizeof away, "%s/away", dir);
    o.segment_bytes = 64 * 1024;
    log_open_with(&l, &o);
    entries_append(&l, 1, 3, 100);
    log_sync(&l);
    assert_int_equal(rename(path, away), 0);
    assert_int_equal(wal_is_there(l.wal, &why), ERR_NOT_FOUND);
    entries_append(&l, 1, 3, 100);
    assert_int_equal(wal_sync(l.wal, &why), ERR_NOT_FOUND);
    assert_int_equal(mkdir(path, 0700), 0); /* another one */
    assert_int_equal(wal_sync(l.wal, &why), ERR_NOT_FOUND);
    for (struct raft_entry e; !why.code || why.code == ERR_NOT_FOUND;) {
        uint64_t last = wal_last(l.wal);

        e = entry_make(last + 1, 1, 30000); /* until it wants another file */
        why.code = wal_append(l.wal, &e, 1, &why);
        if (wal_last(l.wal) > last) model_append(&l.model, &e);
        blob_unref(e.payload);
        if (why.code) break;
    }
    assert_int_equal(why.code, ERR_NOT_FOUND);
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(rename(away, path), 0);
    log_sync(&l);
    entries_append(&l, 1, 3, 30000);
    log_sync(&l);
    log_reopen(&l);
    log_close(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FACT(a_log_of_many_segments_is_there_after_reopening),
        FACT(closing_does_not_wait_for_the_next_segment),
        FACT(a_segment_that_the_log_waits_for_takes_one_sync),
        FACT(a_hundred_thousand_entries_are_recovered),
        FACT(the_list_of_members_outlives_the_log),
        FACT(the_list_of_members_outlives_what_is_in_the_log),
        FACT(a_damaged_list_of_members_does_so_too),
        FACT(a_directory_that_cannot_be_made_is_a_clear_error),
        FACT(a_log_can_be_copied_while_it_is_written),
        FACT(nothing_is_durable_while_the_files_are_not_there),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
