/* SPDX-License-Identifier: MIT */
/*
 * The feed against a model: what an entry changes follows from its index, as a log has it.  A reader
 * gets just that, in order, or is told that it is given up.  FEED_SEED names a seed; SOAK has more.
 */
#include <inttypes.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/db/feed/feed.h"
#include "tests/lib/faulty_io.c"

enum { LIMIT = 1 << 20, LARGEST = 150000, READERS = 3 };

static uint8_t noise[LARGEST + 256];

static uint32_t records_of(uint64_t index)
{
    return (uint32_t)(rand_mix(index) % 4);
}

static struct feed_record record_of(uint64_t index, uint32_t k)
{
    uint64_t x = rand_mix(index * 4 + k);

    /* Many of one size: so records of one file fit to those of another. */
    return (struct feed_record){.index = index,
                                .time_ms = x,
                                .commit = k,
                                .len = x % 61 == 0  ? LARGEST
                                       : x % 7 == 0 ? 0
                                                    : 16384 - 28,
                                .change = noise + x % 256};
}

/* With others that are taken back. */
static void add_entry(struct feed *f, struct rand *r, uint64_t index)
{
    for (uint32_t k = 0; k < records_of(index); k++) {
        struct feed_record kept = record_of(index, k);
        uint64_t place = feed_place(f);

        for (uint64_t n = rand_below(r, 5) ? 0 : rand_below(r, 12); n > 0; n--) {
            struct feed_record undone = record_of(index + n, 3);

            feed_add(f, &undone);
            if (rand_below(r, 20) == 0) feed_lack(f);
        }
        feed_take_back(f, place);
        feed_add(f, &kept);
    }
}

struct reader {
    struct feed_cursor cursor;
    uint64_t index; /* it has all before this entry, */
    uint32_t k;     /* and so many of it */
    uint64_t records, gaps;
    const char *wrong;
};

static void reader_begin(struct reader *r, uint64_t since)
{
    r->cursor = (struct feed_cursor){.since = since};
    r->index = since + 1;
    r->k = 0;
}

static void reader_pass_whole_entries(struct reader *r)
{
    for (; r->k == records_of(r->index); r->k = 0) r->index++;
}

static enum err reader_read(struct reader *r, struct feed *f)
{
    struct feed_record got;
    struct feed_state now;
    struct buf b;

    buf_init(&b, 0);
    enum err e = feed_read(f, &r->cursor, &b, NULL);
    for (size_t at = 0; feed_record_next(&b, &at, &got); r->k++, r->records++) {
        reader_pass_whole_entries(r);
        struct feed_record want = record_of(r->index, r->k);
        if (got.index != want.index || got.commit != want.commit ||
            got.time_ms != want.time_ms || got.len != want.len ||
            memcmp(got.change, want.change, want.len) != 0)
            r->wrong = "a record is not the next one";
    }
    buf_fini(&b);
    reader_pass_whole_entries(r);
    if (r->cursor.since >= r->index) r->wrong = "the cursor has passed a record";
    feed_state(f, &now);
    r->gaps += e == ERR_NOT_FOUND;
    if (e == ERR_NOT_FOUND) reader_begin(r, now.floor);
    if (e == ERR_ABORTED) reader_begin(r, r->cursor.since);
    return e;
}

static struct feed *feed_on(struct io *io, const char *dir, uint64_t owed_bytes)
{
    struct feed_options o = {
        .io = io, .dir = dir, .bytes = LIMIT, .owed_bytes = owed_bytes};
    struct feed *f;

    assert_int_equal(feed_open(&f, &o, NULL), ERR_OK);
    return f;
}

static struct feed_state state_of(struct feed *f)
{
    struct feed_state now;

    feed_state(f, &now);
    return now;
}

/* --- the model ------------------------------------------------------------------------ */

struct world {
    struct rand rand;
    struct faulty *disk;
    struct feed *feed;
    uint64_t index, snapshot;
    struct reader readers[READERS];
};

static void world_start(struct world *w)
{
    w->feed = feed_on(faulty_io(w->disk), "changes", 0);
    w->index = w->snapshot;
    feed_begin_at(w->feed, w->index, w->index, rand_mix(w->index));
    for (int i = 0; i < READERS; i++)
        reader_begin(&w->readers[i], w->readers[i].cursor.since);
}

static void world_crash(struct world *w)
{
    feed_close(w->feed);
    if (rand_below(&w->rand, 3))
        faulty_crash(w->disk, &w->rand, 4096);
    else
        faulty_restart(w->disk);
    world_start(w);
}

static void world_harm(struct world *w)
{
    struct rand *r = &w->rand;
    const char *name = faulty_name(w->disk, rand_below(r, 8));
    size_t len = 0;

    if (name) faulty_bytes(w->disk, name, &len);
    switch (rand_below(r, 8)) {
    case 0: faulty_fail_at(w->disk, 1 + rand_below(r, 10), ERR_IO); break;
    case 1: faulty_fill(w->disk, (int64_t)rand_below(r, 200000)); break;
    case 2:
        if (len) faulty_rot(w->disk, name, rand_below(r, len), 4);
        break;
    case 3: feed_lack(w->feed), feed_publish(w->feed, w->index, 0, 0); break;
    default: faulty_make_room(w->disk); break;
    }
}

static void world_step(struct world *w, bool harm)
{
    struct rand *r = &w->rand;
    struct reader *reader = &w->readers[rand_below(r, READERS)];
    uint64_t what = rand_below(r, 100), floor = state_of(w->feed).floor;

    if (what < 40) {
        for (uint64_t n = 1 + rand_below(r, 3); n > 0; n--)
            add_entry(w->feed, r, ++w->index);
        if (what < 10) reader_read(reader, w->feed);
        feed_publish(w->feed, w->index, 0, 0);
    } else if (what < 80) {
        for (uint64_t n = 1 + rand_below(r, 10); n > 0; n--) reader_read(reader, w->feed);
    } else if (what < 86) {
        reader_begin(reader, floor + rand_below(r, w->index - floor + 3));
    } else if (what < 91) {
        feed_mark(w->feed, rand_mix(w->index));
        feed_sync(w->feed, 0);
        w->snapshot = w->index;
    } else if (what < 95) {
        if (what < 94)
            world_crash(w);
        else /* as a database that heals */
            feed_begin_at(w->feed, w->index = w->snapshot, w->snapshot,
                          rand_mix(w->snapshot));
        if (!harm) assert_true(state_of(w->feed).floor <= floor);
    } else if (harm) {
        world_harm(w);
    }
}

static void run(uint64_t seed, bool harm)
{
    struct world w = {.disk = faulty_new()};

    rand_init(&w.rand, seed);
    world_start(&w);
    for (int step = 0; step < 300; step++) {
        world_step(&w, harm);
        struct feed_state now = state_of(w.feed);
        const char *wrong = now.index != w.index || now.floor > now.index
                                ? "a wrong state"
                            : now.bytes > 2 * LIMIT ? "too much is kept"
                                                    : NULL;

        for (int i = 0; i < READERS && !wrong; i++) wrong = w.readers[i].wrong;
        if (wrong) fail_msg("FEED_SEED=%" PRIu64 ", step %d: %s", seed, step, wrong);
    }
    faulty_spare(w.disk);
    reader_begin(w.readers, state_of(w.feed).floor);
    for (int i = 0; !w.readers->cursor.at_end; i++) {
        assert_true(i < 1000);
        assert_true(reader_read(w.readers, w.feed) == ERR_OK || harm);
    }
    assert_null(w.readers->wrong);
    assert_int_equal(w.readers->cursor.since, w.index);
    feed_close(w.feed);
    faulty_free(w.disk);
}

static void run_seeds(bool harm)
{
    const char *one = getenv("FEED_SEED");

    if (one) run(strtoull(one, NULL, 0), harm);
    for (uint64_t seed = 1; !one && seed <= (getenv("SOAK") ? 400 : 15); seed++)
        run(seed, harm);
}

static void a_loss_of_power_costs_nothing_that_was_kept(void **state)
{
    (void)state;
    run_seeds(false);
}

static void a_bad_disk_makes_no_gap_that_is_not_told(void **state)
{
    (void)state;
    run_seeds(true);
}

/* --- single facts --------------------------------------------------------------------- */

static void add_all(struct feed *f, uint64_t from, uint64_t to)
{
    struct rand r;

    rand_init(&r, from);
    for (uint64_t index = from; index <= to; index++) {
        add_entry(f, &r, index);
        feed_publish(f, index, 0, 0);
    }
}

static void the_mark_of_another_history_does_not_count(void **state)
{
    struct faulty *disk = faulty_new();
    struct feed *f = feed_on(faulty_io(disk), "changes", 0);

    (void)state;
    feed_begin_at(f, 0, 0, 0);
    add_all(f, 1, 20);
    feed_mark(f, 7);
    feed_begin_at(f, 20, 20, 7);
    assert_int_equal(state_of(f).floor, 0);
    feed_begin_at(f, 20, 20, 8);
    assert_int_equal(state_of(f).floor, 20);
    assert_null(faulty_name(disk, 0));
    feed_close(f);
    faulty_free(disk);
}

static uint64_t paced_until_ms;

static void note_pace(struct io_file *, uint64_t, uint64_t until_ms)
{
    paced_until_ms = until_ms;
}

static void a_sync_first_writes_at_the_pace_of_its_snapshot(void **state)
{
    struct faulty *disk = faulty_new();
    struct io *io = faulty_io(disk);
    const struct io_ops *unpaced = io->ops;
    struct io_ops paced = *unpaced;

    (void)state;
    paced.trickle = note_pace;
    io->ops = &paced;
    struct feed *f = feed_on(io, "changes", 0);

    feed_begin_at(f, 0, 0, 0);
    add_all(f, 1, 20);
    feed_mark(f, 7);
    feed_sync(f, 1234);
    assert_int_equal(paced_until_ms, 1234);
    feed_close(f);
    io->ops = unpaced;
    faulty_free(disk);
}

static void what_is_owed_stays_up_to_its_own_limit(void **state)
{
    struct faulty *disk = faulty_new();
    struct feed *f = feed_on(faulty_io(disk), "changes", 4 * LIMIT);

    (void)state;
    feed_begin_at(f, 0, 0, 0);
    add_all(f, 1, 100);
    assert_int_equal(state_of(f).floor, 0);
    assert_true(state_of(f).bytes > LIMIT);
    add_all(f, 101, 400);
    assert_in_range(state_of(f).bytes, 3 * LIMIT, 4 * LIMIT);
    feed_delivered(f, 410);
    add_all(f, 401, 410);
    assert_in_range(state_of(f).bytes, LIMIT / 2, LIMIT);
    feed_close(f);
    faulty_free(disk);
}

static int woken;

static void count_wake(struct feed_waiter *w)
{
    (void)w;
    woken++;
}

static void who_waits_is_woken_once_and_only_by_news(void **state)
{
    struct faulty *disk = faulty_new();
    struct feed *f = feed_on(faulty_io(disk), "changes", 0);
    struct feed_waiter w = {.wake = count_wake};

    (void)state;
    feed_begin_at(f, 0, 0, 0);
    uint64_t news = state_of(f).news;
    assert_true(feed_wait(f, &w, news));
    feed_publish(f, 1, 0, 0);
    assert_int_equal(woken, 0);
    feed_publish(f, 2, 0, 4);
    feed_publish(f, 3, 0, 16);
    assert_int_equal(woken, 1);
    assert_int_equal(feed_tables_since(f, news), 20);
    assert_false(feed_unwait(f, &w));
    assert_false(feed_wait(f, &w, news));
    feed_close(f);
    faulty_free(disk);
}

/* --- threads -------------------------------------------------------------------------- */

enum { LAST = 3000 };

struct follower {
    pthread_t thread;
    struct feed *feed;
    struct reader reader;
};

static void *follow(void *follower)
{
    struct follower *f = follower;

    while (!f->reader.wrong && f->reader.cursor.since < LAST) {
        if (reader_read(&f->reader, f->feed) == ERR_IO) f->reader.wrong = "ERR_IO";
        if (f->reader.cursor.at_end) sched_yield();
    }
    return NULL;
}

static void readers_on_other_threads_get_the_same(void **state)
{
    struct feed *f = feed_on(io_real(), "changes", 0);
    struct follower all[READERS] = {0};

    (void)state;
    feed_begin_at(f, 0, 0, 0);
    for (int i = 0; i < READERS; i++) {
        all[i].feed = f;
        reader_begin(&all[i].reader, 0);
        assert_int_equal(pthread_create(&all[i].thread, NULL, follow, &all[i]), 0);
    }
    for (uint64_t index = 0; index < LAST; index += 20) {
        feed_mark(f, 1);
        add_all(f, index + 1, index + 9);
        feed_begin_at(f, index, index, 1);
        add_all(f, index + 1, index + 20);
    }
    for (int i = 0; i < READERS; i++) pthread_join(all[i].thread, NULL);
    for (int i = 0; i < READERS; i++) {
        if (all[i].reader.wrong) fail_msg("%s", all[i].reader.wrong);
        assert_true(all[i].reader.records > 0);
    }
    feed_begin_at(f, 0, 0, 0);
    feed_close(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loss_of_power_costs_nothing_that_was_kept),
        cmocka_unit_test(a_bad_disk_makes_no_gap_that_is_not_told),
        cmocka_unit_test(the_mark_of_another_history_does_not_count),
        cmocka_unit_test(a_sync_first_writes_at_the_pace_of_its_snapshot),
        cmocka_unit_test(what_is_owed_stays_up_to_its_own_limit),
        cmocka_unit_test(who_waits_is_woken_once_and_only_by_news),
        cmocka_unit_test(readers_on_other_threads_get_the_same),
    };
    struct rand r;

    rand_init(&r, 1);
    rand_fill(&r, noise, sizeof noise);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
