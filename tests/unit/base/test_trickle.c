/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/trickle.h"

enum { FILE_BYTES = 64 << 20, START = 1 << 20 };

static struct {
    off_t next;
    int calls, error;
    bool log_is_busy;
} disk;
static struct io_file *file, *log_file;

static void sync_log(void)
{
    assert_int_equal(io_real()->ops->sync(log_file, NULL), ERR_OK);
}

int fdatasync(int fd)
{
    (void)fd;
    return 0;
}

int sync_file_range(int fd, off_t offset, off_t count, unsigned flags)
{
    (void)fd, (void)flags;
    assert_int_equal(offset, disk.next);
    assert_in_range(count, 1, 4 << 20);
    disk.next += count;
    disk.calls++;
    errno = disk.error;
    return disk.error ? -1 : 0;
}

/* A clock that only a pause moves, by more than the time after which the log counts as idle. */
static time_t seconds = 1;

int clock_gettime(clockid_t id, struct timespec *now)
{
    (void)id;
    *now = (struct timespec){.tv_sec = seconds};
    return 0;
}

int nanosleep(const struct timespec *pause, struct timespec *left)
{
    (void)pause, (void)left;
    seconds++;
    if (disk.log_is_busy) sync_log();
    return 0;
}

static int open_files(void **state)
{
    struct io *io = io_real();

    (void)state;
    disk.next = START;
    disk.calls = disk.error = 0;
    disk.log_is_busy = true;
    assert_int_equal(io->ops->open(io, &file, "pages", IO_CREATE, NULL), ERR_OK);
    assert_int_equal(io->ops->open(io, &log_file, "log", IO_CREATE, NULL), ERR_OK);
    assert_int_equal(io->ops->truncate(file, FILE_BYTES, NULL), ERR_OK);
    sync_log();
    return 0;
}

static int close_files(void **state)
{
    (void)state;
    io_real()->ops->close(file);
    io_real()->ops->close(log_file);
    return 0;
}

static enum err trickle_and_sync(uint64_t until_ms)
{
    io_real()->ops->trickle(file, START, until_ms);
    return io_real()->ops->sync(file, NULL);
}

static void small_steps_cover_the_rest_of_the_file(void **state)
{
    (void)state;
    assert_int_equal(trickle_and_sync(UINT64_MAX), ERR_OK);
    assert_true(disk.next >= FILE_BYTES);
}

static void it_ends_at_its_deadline(void **state)
{
    (void)state;
    assert_int_equal(trickle_and_sync(1000 * ((uint64_t)seconds + 3)), ERR_OK);
    assert_int_equal(disk.calls, 3);
}

static void it_ends_once_the_log_is_idle(void **state)
{
    (void)state;
    disk.log_is_busy = false;
    assert_int_equal(trickle_and_sync(UINT64_MAX), ERR_OK);
    assert_int_equal(disk.calls, 1);
}

static void the_next_sync_reports_a_failed_write(void **state)
{
    (void)state;
    disk.error = EIO;
    assert_int_equal(trickle_and_sync(UINT64_MAX), ERR_IO);
}

static void a_refused_system_call_fails_no_sync(void **state)
{
    (void)state;
    disk.error = ENOSYS;
    assert_int_equal(trickle_and_sync(UINT64_MAX), ERR_OK);
    assert_int_equal(disk.calls, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_files, close_files)

static off_t size_after_truncation(void)
{
    int fd = open("pages", O_WRONLY | O_CLOEXEC);
    const time_t begun = seconds;

    trickle_truncate(fd);
    const off_t size = lseek(fd, 0, SEEK_END);

    close(fd);
    assert_int_equal(seconds - begun,
                     (FILE_BYTES - size) >> 20); /* a pause for each MiB */
    return size;
}

static void a_file_is_freed_in_steps_beside_a_busy_log(void **state)
{
    (void)state;
    assert_int_equal(size_after_truncation(), 1 << 20);
}

static void the_steps_end_when_the_log_is_idle(void **state)
{
    (void)state;
    disk.log_is_busy = false;
    assert_int_equal(size_after_truncation(), FILE_BYTES - (1 << 20));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(small_steps_cover_the_rest_of_the_file),
        TEST(it_ends_at_its_deadline),
        TEST(it_ends_once_the_log_is_idle),
        TEST(the_next_sync_reports_a_failed_write),
        TEST(a_refused_system_call_fails_no_sync),
        TEST(a_file_is_freed_in_steps_beside_a_busy_log),
        TEST(the_steps_end_when_the_log_is_idle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
