/* SPDX-License-Identifier: MIT */
/* Bytes that rot, blocks and files that get lost: what becomes of the entries, of the
 * vote, and of what others counted on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/blob.h"
#include "core/raft/wal/segment.h"
#include "tests/lib/unit_tiers.h"
#include "tests/lib/faulty_io.c"
#include "tests/unit/raft/wal/harness.c"

enum { SMALL = 16384, RUNS = 3000 };

struct truth { /* a log that was closed in order, so that all of it is vouched for */
    struct faulty *disk;
    struct model model;
    uint64_t steady; /* entries up to here never took another's place */
};

static void truth_make(struct truth *t, struct rand *r)
{
    struct faulty *disk = faulty_new();
    uint64_t term = 1;
    struct log l;

    t->steady = UINT64_MAX;
    log_open(&l, faulty_io(disk), SMALL);
    log_hard(&l, 1, "one");
    for (int i = 0; i < 30; i++) {
        entries_append(&l, term, 1 + (size_t)rand_below(r, 5),
                       (uint32_t)rand_below(r, 900));
        if (rand_below(r, 8) == 0) {
            term += 1 + rand_below(r, 3);
            log_hard(&l, term, rand_below(r, 2) ? "two" : "");
        }
        if (rand_below(r, 10) == 0 && l.model.last > 3) {
            entries_truncate(&l, l.model.last - rand_below(r, 3));
            if (l.model.last < t->steady) t->steady = l.model.last;
            log_hard(&l, ++term, ""); /* no term has two entries of one number */
            entries_append(&l, term, 1, 10);
        }
        if (rand_below(r, 3) > 0) log_sync(&l);
    }
    log_sync(&l);
    t->model = l.model;
    wal_close(l.wal);
    t->disk = faulty_clone(disk);
    faulty_free(disk);
}

static void truth_free(struct truth *t)
{
    model_fini(&t->model);
    faulty_free(t->disk);
}

static size_t count_segments(const struct faulty *disk)
{
    const char *name;
    size_t n = 0;

    while ((name = faulty_name(disk, n)) != NULL && strstr(name, ".seg")) n++;
    return n;
}

/* One of the ways in which disks lose things.  If the log's last entries are lost together
 * with what proves that they were there, nobody can tell; so there are only small ones at
 * its end unless that is noted. */
static void hurt(struct faulty *disk, struct rand *r, bool noted)
{
    size_t len, at, n = count_segments(disk);
    char name[200];
    uint8_t *p;

    snprintf(name, sizeof name, "%s", faulty_name(disk, (size_t)rand_below(r, n)));
    p = faulty_bytes(disk, name, &len);
    at = (size_t)rand_below(r, len);
    switch (!noted && !strcmp(name, faulty_name(disk, n - 1)) ? 9 : rand_below(r, 11)) {
    case 0: /* a sector */
        at = at / 512 * 512;
        memset(p + at, 0, len - at < 512 ? len - at : 512);
        break;
    case 1:
        at = at / SEGMENT_BLOCK * SEGMENT_BLOCK;
        for (size_t i = at; i < len && i < at + SEGMENT_BLOCK; i++)
            p[i] = (uint8_t)rand_u64(r);
        break;
    case 2: faulty_remove(disk, name); break;
    case 3: faulty_cut(disk, name, at); break;
    case 4: memset(p + at, 0, len - at); break;
    default: p[at] ^= (uint8_t)(1 + rand_below(r, 255)); break;
    }
}

static enum err open_as(struct wal **w, struct faulty *disk, enum wal_loss loss,
                        uint64_t held, struct model *m, struct wal_found *found,
                        struct why *why)
{
    struct wal_options o = {.io = faulty_io(disk),
                            .dir = "d",
                            .segment_bytes = SMALL,
                            .held_to = held,
                            .held_term = 7,
                            .loss = loss};

    model_init(m);
    return wal_open(w, &o, found, model_collect, m, why);
}

/* What is there after the snapshot is what was there. */
static void same_entries(const struct truth *t, const struct model *m, uint64_t from,
                         uint64_t to)
{
    for (uint64_t i = from; i <= to; i++)
        assert_true(same_entry(&t->model.entries[i - 1], &m->entries[i - m->first]));
}

/* Nobody could be given another vote than the one that was given. */
static void vote_is_kept(const struct truth *t, const struct wal_found *found)
{
    if (found->term == t->model.term)
        assert_string_equal(found->vote, t->model.vote);
    else
        assert_true(found->term > t->model.term);
}

/* The log was given up: others bring back what was in it, and who asks for a vote must
 * have as much. */
static void owes_what_it_had(struct faulty *disk, const struct truth *t, uint64_t held)
{
    uint64_t last_term = t->model.entries[t->model.last - 1].term;
    struct wal_found found, again;
    struct raft_entry e;
    struct model m;
    struct wal *w;
    struct why why;

    if (open_as(&w, disk, WAL_LOSS_OWED, held, &m, &found, &why))
        fail_msg("%s", why.text);
    assert_int_equal(found.first, held + 1);
    assert_int_equal(found.last, held);
    vote_is_kept(t, &found);
    assert_true(found.owed_term > last_term ||
                (found.owed_term == last_term && found.owed_index >= t->model.last));
    e = entry_make(held + 1, found.term, 100);
    assert_int_equal(wal_append(w, &e, 1, &why), ERR_OK);
    assert_int_equal(wal_sync(w, &why), ERR_OK);
    wal_close(w);
    /* Once is enough. */
    if (open_as(&w, disk, WAL_LOSS_REFUSED, held, &m, &again, &why))
        fail_msg("%s", why.text);
    assert_int_equal(again.last, held + 1);
    assert_true(same_entry(&m.entries[0], &e));
    assert_int_equal(again.owed_index, found.owed_index);
    assert_int_equal(again.owed_term, found.owed_term);
    assert_true(again.term >= found.term);
    blob_unref(e.payload);
    model_fini(&m);
    wal_close(w);
}

/* Had the disk only been out of reach: whatever was voted meanwhile, the entries are
 * there again. */
static void gives_up_nothing_before_there_is_more(struct faulty *disk,
                                                  const struct truth *t, uint64_t held)
{
    struct wal_found found;
    struct model m;
    struct wal *w;
    struct why why;
    const char *name;
    size_t len;

    if (open_as(&w, disk, WAL_LOSS_OWED, held, &m, &found, &why))
        fail_msg("%s", why.text);
    assert_int_equal(wal_reset(w, held, found.before_term, &why),
                     ERR_OK); /* as raft does */
    assert_int_equal(wal_save_hard(w, found.term + 1, "three", &why), ERR_OK);
    assert_int_equal(wal_sync(w, &why), ERR_OK);
    wal_close(w);
    for (size_t i = 0; (name = faulty_name(t->disk, i)) != NULL; i++) {
        const uint8_t *bytes = faulty_bytes(t->disk, name, &len);

        faulty_set(disk, name, bytes, len);
    }
    if (open_as(&w, disk, WAL_LOSS_REFUSED, held, &m, &found, &why))
        fail_msg("%s", why.text);
    assert_string_equal(found.vote, "three");
    assert_int_equal(found.last, t->model.last);
    same_entries(t, &m, found.first > held ? found.first : held + 1, found.last);
    model_fini(&m);
    wal_close(w);
}

/* An operator goes on with what there is.  If that is nothing, the next start misses the
 * entries as this one did. */
static void goes_on_with_the_rest(struct faulty *disk, const struct truth *t,
                                  uint64_t held)
{
    struct wal_found found;
    struct model m;
    struct wal *w;
    struct why why;
    enum err e = open_as(&w, disk, WAL_LOSS_ACCEPTED, held, &m, &found, &why);

    if (e == ERR_NOT_FOUND) {
        assert_int_equal(held, 0);
        assert_int_equal(open_as(&w, disk, WAL_LOSS_REFUSED, 0, &m, &found, &why),
                         ERR_CORRUPT);
        assert_int_equal(found.lost_from, 1);
        return;
    }
    if (e) fail_msg("%s", why.text);
    assert_true(found.lost_from > 0);
    same_entries(t, &m, found.first, found.last < t->steady ? found.last : t->steady);
    assert_int_equal(found.owed_term, 0);
    assert_int_equal(wal_reset(w, found.last + 1, 50, &why), ERR_OK);
    assert_int_equal(wal_sync(w, &why), ERR_OK);
    model_fini(&m);
    wal_close(w);
    held = found.last + 1;
    if (open_as(&w, disk, WAL_LOSS_REFUSED, held, &m, &found, &why))
        fail_msg("%s", why.text);
    assert_int_equal(found.first, held + 1);
    assert_int_equal(found.owed_term, 0);
    model_fini(&m);
    wal_close(w);
}

static void whatever_is_damaged_nothing_is_forgotten_unnoticed(void **state)
{
    unsigned refused = 0;

    (void)state;
    for (uint64_t seed = 1; seed <= RUNS; seed++) {
        struct faulty *disk, *copy;
        struct wal_found found;
        struct truth t;
        struct model m;
        struct wal *w;
        struct why why;
        struct rand r;
        uint64_t held;
        bool noted;

        rand_init(&r, seed);
        truth_make(&t, &r);
        held = rand_below(&r, 3) ? rand_below(&r, t.model.last + 1) : 0;
        disk = faulty_clone(t.disk);
        noted = rand_below(&r, 3) > 0;
        if (!noted) faulty_remove(disk, "d/synced");
        for (uint64_t n = 1 + rand_below(&r, 2); n > 0; n--) {
            if (count_segments(disk) == 0) break;
            hurt(disk, &r, noted);
        }
        copy = faulty_clone(disk);
        if (open_as(&w, copy, WAL_LOSS_REFUSED, held, &m, &found, &why) == ERR_OK) {
            uint64_t from = found.first > held ? found.first : held + 1;

            if (found.last < held) { /* raft begins after the snapshot then */
                assert_true(t.model.last == held);
            } else {
                assert_int_equal(found.last, t.model.last);
                assert_true(found.first <= held + 1);
                same_entries(&t, &m, from, found.last);
            }
            vote_is_kept(&t, &found);
            model_fini(&m);
            wal_close(w);
        } else {
            refused++;
            assert_int_equal(why.code, ERR_CORRUPT);
            assert_false(faulty_changed(copy));
            goes_on_with_the_rest(copy, &t, held);
            faulty_free(copy);
            copy = faulty_clone(disk);
            gives_up_nothing_before_there_is_more(copy, &t, held);
            owes_what_it_had(disk, &t, held);
        }
        faulty_free(copy);
        faulty_free(disk);
        truth_free(&t);
    }
    assert_in_range(refused, RUNS / 10, RUNS * 9 / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        EXHAUSTIVE(cmocka_unit_test(whatever_is_damaged_nothing_is_forgotten_unnoticed)),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
