/* SPDX-License-Identifier: MIT */
/* Pieces of any size and place come back as they were written, or not at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/rand.h"
#include "core/db/vfs/temp_sums.h"

enum { BYTES = 40000, PIECE = 9000 };

static uint8_t disk[BYTES + 4096];

static int disk_read(sqlite3_file *file, void *out, int len, sqlite3_int64 at)
{
    (void)file;
    memcpy(out, disk + at, (size_t)len);
    return SQLITE_OK;
}

static void a3_each_flipped_bit_is_noticed_and_nothing_else(void **state)
{
    static const sqlite3_io_methods raw = {.xRead = disk_read};
    struct temp_sums s = {.raw = &raw};
    uint8_t piece[PIECE], got[PIECE];
    struct rand r;

    (void)state;
    rand_init(&r, 1);
    for (int i = 0; i < 3000; i++) {
        int len = 1 + (int)(rand_u64(&r) % (i % 2 ? PIECE : 10));
        int at = (int)(rand_u64(&r) % (uint64_t)(BYTES - len));
        int bad = at + (int)(rand_u64(&r) % (uint64_t)len);

        for (int k = 0; k < len; k++) piece[k] = (uint8_t)(i + k * 7);
        assert_int_equal(temp_sums_write(&s, piece, len, at), SQLITE_OK);
        memcpy(disk + at, piece, (size_t)len);
        assert_int_equal(temp_sums_read(&s, got, len, at), SQLITE_OK);
        assert_memory_equal(got, piece, (size_t)len);
        disk[bad] ^= 4;
        assert_int_equal(temp_sums_read(&s, got, len, at), SQLITE_IOERR_DATA);
        disk[bad] ^= 4;
        if (i % 20 != 0) continue;
        temp_sums_forget(&s, at); /* it is cut there */
        memset(disk + at, 0, sizeof disk - (size_t)at);
    }
    temp_sums_fini(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a3_each_flipped_bit_is_noticed_and_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
