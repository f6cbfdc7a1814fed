/* SPDX-License-Identifier: MIT */
/* Which write to a WAL completes a commit, in the orders that SQLite's versions use. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "clients/run/pages/commit/format.c"    /* NOLINT(bugprone-suspicious-include) */
#include "clients/run/pages/commit/wal_index.c" /* NOLINT(bugprone-suspicious-include) */

enum { PAGE = 512, FRAME = WAL_FRAME_HEADER_BYTES + PAGE, FRAMES = 4 };

static uint8_t wal[WAL_HEADER_BYTES + FRAMES * FRAME];
static struct wal_index index_;

static bool read_wal(void *context, void *out, size_t len, uint64_t offset)
{
    (void)context;
    if (offset + len > sizeof wal) return false;
    memcpy(out, wal + offset, len);
    return true;
}

static void ignore(void *context, uint32_t page, bool added)
{
    (void)context, (void)page, (void)added;
}

static void put_be32(uint8_t *out, uint32_t value)
{
    put_le32(out, __builtin_bswap32(value));
}

static uint8_t *frame_start(int frame)
{
    return wal + WAL_HEADER_BYTES + (frame - 1) * FRAME;
}

/* Every frame is left from an earlier log, in which it was a commit. */
static int start(void **state)
{
    (void)state;
    memset(wal, 7, sizeof wal);
    put_be32(wal, WAL_MAGIC);
    put_be32(wal + 4, WAL_VERSION);
    put_be32(wal + 8, PAGE);
    memset(wal + 16, 1, 8);
    index_.wal.read = read_wal;
    index_.on_change = ignore;
    wal_index_restart(&index_, wal);
    return 0;
}

static uint32_t report(const uint8_t *at, size_t len)
{
    struct why why;
    uint32_t commit = wal_index_on_write(&index_, (uint64_t)(at - wal), len);

    if (commit) assert_int_equal(wal_index_extend(&index_, commit, &why), ERR_OK);
    return commit;
}

static uint32_t write_page(int frame, int fill)
{
    memset(frame_start(frame) + WAL_FRAME_HEADER_BYTES, fill, PAGE);
    return report(frame_start(frame) + WAL_FRAME_HEADER_BYTES, PAGE);
}

/* With the checksum of a page of `fill`. */
static uint32_t write_header(int frame, bool commits, int fill)
{
    uint8_t *header = frame_start(frame), *before = header - 8 - (frame > 1 ? PAGE : 0),
            page[PAGE];
    uint32_t sums[2] = {get_be32(before), get_be32(before + 4)};

    memset(page, fill, sizeof page);
    put_be32(header, (uint32_t)frame);
    put_be32(header + 4, commits ? FRAMES : 0);
    memcpy(header + 8, wal + 16, 8);
    format_wal_checksum(sums, header, 8, false);
    format_wal_checksum(sums, page, PAGE, false);
    put_be32(header + 16, sums[0]);
    put_be32(header + 20, sums[1]);
    return report(header, WAL_FRAME_HEADER_BYTES);
}

static void the_second_half_of_a_frame_commits_whatever_its_checksum(void **state)
{
    for (int checksum = 'a'; checksum <= 'b'; checksum++) {
        start(state);
        assert_int_equal(write_header(1, false, checksum) || write_page(1, 'a') ||
                             write_header(2, true, checksum),
                         0);
        assert_int_equal(write_page(2, 'a'), 2);
        start(state);
        assert_int_equal(write_page(1, 'a') || write_header(1, false, checksum) ||
                             write_page(2, 'a'),
                         0);
        assert_int_equal(write_header(2, true, checksum), 2);
    }
}

static void half_a_frame_over_a_dead_writers_commit_is_no_commit(void **state)
{
    start(state);
    assert_int_equal(write_header(1, true, 'a') || write_page(1, 'a'), 1);
    assert_int_equal(write_header(1, true, 'b'), 0);
    assert_int_equal(write_page(1, 'b'), 1);
    start(state);
    assert_int_equal(write_page(1, 'a') || write_header(1, true, 'a'), 1);
    assert_int_equal(write_page(1, 'b'), 0);
    assert_int_equal(write_header(1, true, 'b'), 1);
}

static void a_header_does_not_commit_a_page_that_a_savepoint_undid(void **state)
{
    start(state);
    assert_int_equal(
        write_header(1, false, 'a') || write_page(1, 'a') || write_page(1, 'b'), 0);
    assert_int_equal(write_header(1, true, 'c'), 0);
    assert_int_equal(write_page(1, 'c'), 1);
}

static void a_right_checksum_commits_in_any_other_order(void **state)
{
    start(state);
    assert_int_equal(
        write_page(1, 'a') || write_page(2, 'b') || write_header(1, false, 'a'), 0);
    assert_int_equal(write_header(2, true, 'b'), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_second_half_of_a_frame_commits_whatever_its_checksum),
        cmocka_unit_test(half_a_frame_over_a_dead_writers_commit_is_no_commit),
        cmocka_unit_test(a_header_does_not_commit_a_page_that_a_savepoint_undid),
        cmocka_unit_test(a_right_checksum_commits_in_any_other_order),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
