/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/reclaim.h"

static const uint64_t MIB = 1 << 20, GIB = 1 << 30;

static uint64_t free_bytes;
static _Thread_local bool is_test_thread;
static atomic_int closed_here, closed_elsewhere;
static atomic_bool disk_stalls;

int fstatvfs(int fd, struct statvfs *out)
{
    (void)fd;
    *out = (struct statvfs){.f_frsize = 1, .f_bavail = free_bytes};
    return 0;
}

int close(int fd)
{
    while (!is_test_thread && atomic_load(&disk_stalls)) usleep(1000);
    int result = (int)syscall(SYS_close, fd);

    atomic_fetch_add(is_test_thread ? &closed_here : &closed_elsewhere, 1);
    return result;
}

static int make_file(uint64_t bytes)
{
    int fd = open("file", O_RDWR | O_CREAT | O_CLOEXEC, 0600);

    assert_int_equal(ftruncate(fd, (off_t)bytes), 0);
    return fd;
}

static int reset(void **state)
{
    (void)state;
    is_test_thread = true;
    free_bytes = 10 * GIB;
    closed_here = closed_elsewhere = 0;
    return 0;
}

static void expect_closes(int here, int elsewhere)
{
    while (closed_here + closed_elsewhere < here + elsewhere) usleep(1000);
    assert_int_equal(closed_here, here);
    assert_int_equal(closed_elsewhere, elsewhere);
}

static void a_large_removed_file_is_closed_by_another_thread(void **state)
{
    int fd = make_file(16 * MIB);

    (void)state;
    assert_int_equal(reclaim_remove("file"), 0);
    assert_int_equal(access("file", F_OK), -1);
    reclaim_close(fd);
    expect_closes(0, 2);
}

static void a_small_or_named_file_is_closed_at_once(void **state)
{
    (void)state;
    reclaim_close(make_file(16 * MIB));
    reclaim_close(make_file(4096));
    assert_int_equal(reclaim_remove("file"), 0);
    expect_closes(3, 0);
}

static void a_nearly_full_disk_gets_its_space_at_once(void **state)
{
    (void)state;
    free_bytes = 500 * MIB;
    reclaim_close(make_file(16 * MIB));
    assert_int_equal(reclaim_remove("file"), 0);
    expect_closes(2, 0);
}

static void a_stalled_disk_gets_a_bounded_number_of_threads(void **state)
{
    (void)state;
    disk_stalls = true;
    for (int i = 0; i < 40; i++) {
        int fd = make_file(16 * MIB);

        assert_int_equal(unlink("file"), 0);
        reclaim_close(fd);
    }
    int waited = closed_here;

    disk_stalls = false;
    assert_in_range(waited, 24, 26); /* an earlier test's threads may not have ended */
    expect_closes(waited, 40 - waited);
}

static void a_missing_file_sets_errno(void **state)
{
    (void)state;
    assert_int_equal(reclaim_remove("missing"), -1);
    assert_int_equal(errno, ENOENT);
}

/* Of a file that this test still has open, while the log is being synced. */
static off_t size_after_close(void release(int), bool is_removed)
{
    struct io_file *log;
    int fd = make_file(4 * MIB), kept = dup(fd);

    assert_int_equal(io_real()->ops->open(io_real(), &log, "log", IO_CREATE, NULL),
                     ERR_OK);
    if (is_removed) assert_int_equal(unlink("file"), 0);
    closed_here = closed_elsewhere = 0;
    assert_int_equal(io_real()->ops->sync(log, NULL), ERR_OK);
    release(fd);
    expect_closes(!is_removed, is_removed);
    const off_t size = lseek(kept, 0, SEEK_END);

    io_real()->ops->close(log);
    close(kept);
    return size;
}

static void a_file_that_is_named_or_may_be_read_is_never_truncated(void **state)
{
    (void)state;
    assert_int_equal(size_after_close(reclaim_close_sole, false), 4 * MIB);
    assert_int_equal(size_after_close(reclaim_close, true), 4 * MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_large_removed_file_is_closed_by_another_thread, reset),
        cmocka_unit_test_setup(a_small_or_named_file_is_closed_at_once, reset),
        cmocka_unit_test_setup(a_nearly_full_disk_gets_its_space_at_once, reset),
        cmocka_unit_test_setup(a_stalled_disk_gets_a_bounded_number_of_threads, reset),
        cmocka_unit_test_setup(a_file_that_is_named_or_may_be_read_is_never_truncated,
                               reset),
        cmocka_unit_test_setup(a_missing_file_sets_errno, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
