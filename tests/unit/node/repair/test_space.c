/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/process.h"
#include "core/node/repair/space.h"

#define MB (UINT64_C(1) << 20)

static void little_is_low_and_some_more_is_needed_to_go_on(void **state)
{
    (void)state;
    assert_false(space_is_low(false, 48 * MB, 1000 * MB));
    assert_true(space_is_low(false, 48 * MB - 1, 1000 * MB));
    assert_true(space_is_low(true, 59 * MB, 1000 * MB));
    assert_false(space_is_low(true, 60 * MB, 1000 * MB));
}

static void a_small_disk_may_be_filled_further(void **state)
{
    (void)state;
    assert_false(space_is_low(false, 10 * MB, 100 * MB));
    assert_true(space_is_low(false, 10 * MB - 1, 100 * MB));
    assert_true(space_is_low(false, 0, 0) == false);
}

static void a_disk_that_cannot_be_asked_is_not_low(void **state)
{
    struct space s;
    bool changed;

    (void)state;
    space_init(&s, "/nowhere/at/all", NULL);
    assert_false(space_low(&s, 5, &changed));
    assert_false(changed);
}

static void it_is_asked_once_a_second(void **state)
{
    char dir[] = "space-XXXXXX", path[64];
    struct space s;
    struct stat st;
    bool changed;

    (void)state;
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/reserve", dir);
    space_init(&s, dir, NULL);
    (void)space_low(&s, 5, &changed);
    assert_int_equal(s.look_ms, 5 + SPACE_LOOK_MS);
    s.low = true; /* as it stays until it is asked again */
    assert_true(space_low(&s, 4 + SPACE_LOOK_MS, &changed));
    assert_false(space_low(&s, 5 + SPACE_LOOK_MS, &changed));
    assert_true(changed);

    /* With so much room there is a reserve, which is not made each time. */
    assert_int_equal(access(path, F_OK), 0);
    assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[2]){{1, 0}, {1, 0}}, 0),
                     0);
    (void)space_low(&s, 5 + 2 * SPACE_LOOK_MS, &changed);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mtime, 1);
    /* Once given back it is. */
    assert_true(space_give(&s));
    assert_int_not_equal(access(path, F_OK), 0);
    assert_false(space_give(&s));
    (void)space_low(&s, 5 + 3 * SPACE_LOOK_MS, &changed);
    assert_int_equal(access(path, F_OK), 0);
    assert_true(space_give(&s));
    assert_int_equal(rmdir(dir), 0);
}

static void limit_files(uint64_t bytes)
{
    struct rlimit limit;

    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    limit.rlim_cur = bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

/* A refusal says that, for much may be left. */
static uint64_t reserve_for(struct space *s, uint64_t snapshot_bytes)
{
    bool changed;

    s->snapshot_bytes = snapshot_bytes;
    (void)space_low(s, s->look_ms, &changed);
    return s->reserve;
}

static void only_a_large_reserve_shrinks_on_an_ample_disk(void **state)
{
    char dir[] = "space-XXXXXX";
    struct space s;

    (void)state;
    assert_non_null(mkdtemp(dir));
    space_init(&s, dir, NULL);
    const uint64_t least = reserve_for(&s, 0), routine = reserve_for(&s, 64 * MB);
    const uint64_t kept = reserve_for(&s, 0), large = reserve_for(&s, 100 * MB);
    const uint64_t shrunk = reserve_for(&s, 0);

    (void)space_give(&s);
    assert_int_equal(rmdir(dir), 0);
    if (s.free_bytes < 2000 * MB) skip();
    assert_true(least < routine && routine < large);
    assert_int_equal(kept, routine);
    assert_int_equal(shrunk, least);
}

static void what_the_next_snapshot_needs_is_set_aside(void **state)
{
    struct space s;
    bool changed;

    (void)state;
    space_init(&s, ".", NULL);
    s.lent = true; /* no reserve is made */
    s.snapshot_bytes = UINT64_C(1) << 60;
    assert_true(space_low(&s, 1, &changed));
    assert_true(s.set_aside > s.free_bytes);
    s.snapshot_bytes = 0;
    (void)space_low(&s, 1 + SPACE_LOOK_MS, &changed);
    assert_int_equal(s.set_aside, 0);
}

/* The room of a file that may not grow for ever is known whatever the disk has. */
static void what_is_unused_inside_the_database_is_room(void **state)
{
    struct space s;
    bool changed;

    (void)state;
    limit_files(40 * MB);
    space_init(&s, ".", "./db.sqlite");
    s.database.bytes = 30 * MB;
    assert_false(space_database_low(&s, 1, &changed));
    assert_int_equal(s.database.left, 10 * MB);
    s.database.bytes = 37 * MB;
    assert_true(space_database_low(&s, 1 + SPACE_LOOK_MS, &changed));
    assert_true(changed);
    s.database.unused = 20 * MB;
    assert_false(space_database_low(&s, 2 + SPACE_LOOK_MS, &changed)); /* at once */
    assert_true(changed);
    s.database.bytes = 39 * MB + MB / 2; /* too little to get them there */
    assert_true(space_database_low(&s, 1 + 3 * SPACE_LOOK_MS, &changed));
    limit_files(RLIM_INFINITY);
}

static void addresses_that_the_heap_keeps_do_not_prolong_a_shortage(void **state)
{
    enum { BLOCKS_MAX = 4096, BLOCK_BYTES = 64 << 10, MAPPED_BYTES = 4 << 20 };
    static void *blocks[BLOCKS_MAX];
    struct process_figures figures;
    struct rlimit before;
    struct space s;
    uint64_t now = 0;
    size_t n = 0;
    bool changed;

    (void)state;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    skip(); /* they replace malloc() */
#endif
    void *mapped =
        mmap(nullptr, MAPPED_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    process_figures(&figures);
    assert_int_equal(getrlimit(RLIMIT_AS, &before), 0);
    const struct rlimit limit = {figures.virtual_bytes + 200 * MB, before.rlim_max};

    assert_int_equal(setrlimit(RLIMIT_AS, &limit), 0);
    space_init(&s, ".", nullptr);
    while (n < BLOCKS_MAX && !space_database_low(&s, now += SPACE_LOOK_MS, &changed))
        blocks[n++] = malloc(BLOCK_BYTES);
    for (size_t i = 0; i + 1 < n; i++) free(blocks[i]); /* the last one pins the heap */
    assert_true(space_database_low(&s, now += SPACE_LOOK_MS, &changed));
    assert_int_equal(munmap(mapped, MAPPED_BYTES), 0);
    assert_false(space_database_low(&s, now += SPACE_LOOK_MS, &changed));
    assert_false(space_database_low(&s, now + SPACE_LOOK_MS, &changed));
    free(blocks[n - 1]);
    assert_int_equal(setrlimit(RLIMIT_AS, &before), 0);
}

/* Fast writes must not pass the threshold while the previous measurement is cached. */
static void growth_beyond_the_margin_is_measured_at_once(void **state)
{
    struct space s;
    bool changed;

    (void)state;
    limit_files(40 * MB); /* low below 4 MB */
    space_init(&s, ".", "./db.sqlite");
    s.database.bytes = 30 * MB;
    assert_false(space_database_low(&s, 1, &changed));
    s.database.bytes = 36 * MB;
    assert_false(space_database_low(&s, 1, &changed));
    assert_int_equal(s.database.left, 10 * MB); /* still cached */
    s.database.bytes = 37 * MB;
    assert_true(space_database_low(&s, 1, &changed));
    assert_true(changed);
    assert_int_equal(s.database.left, 3 * MB);
    limit_files(RLIM_INFINITY);
}

static void an_entry_may_add_a_quarter_of_what_is_free(void **state)
{
    (void)state;
    assert_int_equal(space_growth(1024 * MB), 256 * MB / 4096);
    assert_int_equal(space_growth(1025 * MB), 256 * MB / 4096);
    assert_int_equal(space_growth(30 * MB), 30 * MB / 4 / 4096);
    assert_int_equal(space_growth(1023 * MB), 240 * MB / 4096);
    assert_int_equal(space_growth_on_disk(1280 * MB), 512 * MB / 4096);
    assert_int_equal(space_growth(UINT64_MAX), 1u << 31);
    assert_int_equal(space_growth(0), 4 * MB / 4096);
}

static enum space_wal need_with(uint64_t free, uint64_t wal, uint64_t growth)
{
    struct space s = {.low = free < 48 * MB};

    s.database.path = "db.sqlite";
    s.database.beside = true;
    s.database.least = 48 * MB;
    s.database.free = s.database.left = free;
    s.database.wal_bytes = wal;
    s.database.wal_growth = growth;
    return space_wal_need(&s);
}

static void the_wal_is_more_urgent_the_less_is_free(void **state)
{
    (void)state;
    assert_int_equal(need_with(2000 * MB, 64 * MB, 0), SPACE_WAL_AMPLE);
    assert_int_equal(need_with(500 * MB, 64 * MB, 0), SPACE_WAL_IDLE);
    assert_int_equal(need_with(100000 * MB, 512 * MB, 0), SPACE_WAL_LARGE);
    assert_int_equal(need_with(70 * MB, 64 * MB, 0), SPACE_WAL_TIGHT);
    assert_int_equal(need_with(40 * MB, 64 * MB, 0), SPACE_WAL_SHORT);
}

static void a_wal_that_cannot_end_the_shortage_is_not_urgent(void **state)
{
    (void)state;
    assert_int_equal(need_with(40 * MB, 19 * MB, 0), SPACE_WAL_IDLE);
    assert_int_equal(need_with(40 * MB, 0, 0), SPACE_WAL_AMPLE);
    assert_int_equal(need_with(40 * MB, 64 * MB, 41 * MB), SPACE_WAL_AMPLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(little_is_low_and_some_more_is_needed_to_go_on),
        cmocka_unit_test(a_small_disk_may_be_filled_further),
        cmocka_unit_test(a_disk_that_cannot_be_asked_is_not_low),
        cmocka_unit_test(it_is_asked_once_a_second),
        cmocka_unit_test(only_a_large_reserve_shrinks_on_an_ample_disk),
        cmocka_unit_test(what_the_next_snapshot_needs_is_set_aside),
        cmocka_unit_test(what_is_unused_inside_the_database_is_room),
        cmocka_unit_test(addresses_that_the_heap_keeps_do_not_prolong_a_shortage),
        cmocka_unit_test(growth_beyond_the_margin_is_measured_at_once),
        cmocka_unit_test(an_entry_may_add_a_quarter_of_what_is_free),
        cmocka_unit_test(the_wal_is_more_urgent_the_less_is_free),
        cmocka_unit_test(a_wal_that_cannot_end_the_shortage_is_not_urgent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
