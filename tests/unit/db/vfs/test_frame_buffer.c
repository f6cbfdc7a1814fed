/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "core/db/vfs/frame_buffer.h"

enum { HEADER = 24, PAGE = 4096, FRAME = HEADER + PAGE, FIRST = 32, FRAMES = 100 };

static struct {
    uint8_t bytes[FIRST + FRAMES * FRAME];
    int writes;
    bool is_full;
} disk;
static struct frame_buffer buffer;

static int disk_write(sqlite3_file *file, const void *data, int len, sqlite3_int64 at)
{
    (void)file;
    assert_true(len < 128 << 10);
    if (disk.is_full) return SQLITE_FULL;
    memcpy(disk.bytes + at, data, (size_t)len);
    disk.writes++;
    return SQLITE_OK;
}

static int set_up(void **state)
{
    (void)state;
    memset(&disk, 0, sizeof disk);
    buffer = (struct frame_buffer){.write = disk_write};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    frame_buffer_fini(&buffer);
    return 0;
}

static int offset_of(int frame)
{
    return FIRST + frame * FRAME;
}

static int write_header(int frame, uint8_t mark, bool commits)
{
    uint8_t header[HEADER] = {mark};

    header[7] = commits;
    return frame_buffer_write(&buffer, NULL, header, HEADER, offset_of(frame));
}

static int write_page(int frame, uint8_t mark)
{
    uint8_t page[PAGE];

    memset(page, mark, sizeof page);
    return frame_buffer_write(&buffer, NULL, page, PAGE, offset_of(frame) + HEADER);
}

static void write_frames(int from, int to, uint8_t mark, bool commits)
{
    for (int frame = from; frame < to; frame++) {
        assert_int_equal(write_header(frame, mark, commits && frame == to - 1),
                         SQLITE_OK);
        assert_int_equal(write_page(frame, mark), SQLITE_OK);
    }
}

static void assert_frames(int from, int to, uint8_t header, uint8_t page)
{
    for (int frame = from; frame < to; frame++) {
        assert_int_equal(disk.bytes[offset_of(frame)], header);
        assert_int_equal(disk.bytes[offset_of(frame + 1) - 1], page);
    }
}

static void a_commit_of_any_length_is_written_in_few_calls(void **state)
{
    (void)state;
    for (int n = 1; n <= FRAMES; n++) {
        disk.writes = 0;
        write_frames(0, n, (uint8_t)n, true);
        assert_frames(0, n, (uint8_t)n, (uint8_t)n);
        assert_true(disk.writes <= n / 15 + 2);
    }
}

static void only_a_read_of_waiting_frames_writes_them(void **state)
{
    (void)state;
    write_frames(5, 8, 1, false);
    assert_int_equal(frame_buffer_flush(&buffer, NULL, offset_of(5)), SQLITE_OK);
    assert_int_equal(disk.writes, 0);
    assert_int_equal(frame_buffer_flush(&buffer, NULL, offset_of(6)), SQLITE_OK);
    assert_frames(5, 8, 1, 1);
}

static void a_rollback_keeps_the_frames_before_its_savepoint(void **state)
{
    (void)state;
    write_frames(0, 10, 1, false);
    write_frames(4, 6, 2, true);
    assert_frames(0, 4, 1, 1);
    assert_frames(4, 6, 2, 2);
    assert_frames(6, 10, 0, 0);
}

static void overwritten_pages_and_corrected_headers_are_written(void **state)
{
    (void)state;
    write_frames(0, 4, 1, false);
    assert_int_equal(write_page(2, 2), SQLITE_OK);
    write_frames(4, 6, 1, true);
    for (int frame = 2; frame < 6; frame++)
        assert_int_equal(write_header(frame, 3, frame == 5), SQLITE_OK);
    assert_frames(0, 2, 1, 1);
    assert_frames(2, 3, 3, 2);
    assert_frames(3, 6, 3, 1);
}

static void frames_survive_a_failed_write_unless_it_is_the_commit(void **state)
{
    (void)state;
    write_frames(0, 3, 1, false);
    disk.is_full = true;
    assert_int_equal(frame_buffer_flush(&buffer, NULL, offset_of(1)), SQLITE_FULL);
    disk.is_full = false;
    write_frames(3, 4, 1, true);
    assert_frames(0, 4, 1, 1);

    write_frames(4, 6, 2, false);
    assert_int_equal(write_header(6, 2, true), SQLITE_OK);
    disk.is_full = true;
    assert_int_equal(write_page(6, 2), SQLITE_FULL);
    disk.is_full = false;
    assert_int_equal(frame_buffer_flush(&buffer, NULL, offset_of(FRAMES)), SQLITE_OK);
    assert_frames(4, 7, 0, 0);
}

int main(void)
{
#define FACT(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        FACT(a_commit_of_any_length_is_written_in_few_calls),
        FACT(only_a_read_of_waiting_frames_writes_them),
        FACT(a_rollback_keeps_the_frames_before_its_savepoint),
        FACT(overwritten_pages_and_corrected_headers_are_written),
        FACT(frames_survive_a_failed_write_unless_it_is_the_commit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
