/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/blob.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/raft/wal/segment.h"
#include "tests/lib/unit_tiers.h"
#include "tests/lib/faulty_io.c"
#include "tests/unit/raft/wal/harness.c"

enum { SMALL = 16384, BATCHES = 6 };

/* A segment of several batches, as a loss of power leaves it: nothing vouches for the
 * last one. */
struct sample {
    struct faulty *disk;
    char path[200]; /* of the last segment */
    uint64_t segments;
    struct model models[BATCHES + 1]; /* after so many batches */
    size_t ends[BATCHES + 1];         /* bytes used in the last segment by then */
};

static size_t used_bytes(struct faulty *disk, const char *path)
{
    struct wal_scan scan;
    size_t len;
    const uint8_t *p = faulty_bytes(disk, path, &len);

    assert_int_equal(wal_scan_segment(p, len, &scan, NULL), ERR_OK);
    return (size_t)scan.valid_bytes;
}

static const char *last_name(const struct faulty *disk)
{
    const char *name = NULL, *next;

    for (size_t i = 0; (next = faulty_name(disk, i)) != NULL; i++)
        if (strstr(next, ".seg")) name = next;
    return name;
}

static void model_copy(struct model *to, const struct model *from)
{
    model_init(to);
    for (uint64_t i = from->first; i <= from->last; i++)
        model_append(to, &from->entries[i - from->first]);
    model_hard(to, from->term, from->vote);
}

/* Entries of len bytes; entries before them fill segments more. */
static void sample_make(struct sample *s, uint64_t segments, uint32_t len)
{
    struct faulty *disk = faulty_new();
    struct wal_stats stats = {0};
    struct log l;

    memset(s, 0, sizeof *s);
    log_open(&l, faulty_io(disk), SMALL);
    log_hard(&l, 1, "one");
    while (stats.segments < segments) {
        entries_append(&l, 1, 1, 200);
        wal_stats(l.wal, &stats);
    }
    log_sync(&l);
    snprintf(s->path, sizeof s->path, "%s", last_name(disk));
    model_copy(&s->models[0], &l.model);
    s->ends[0] = used_bytes(disk, s->path);
    for (int i = 1; i <= BATCHES; i++) {
        entries_append(&l, 2, 3, len + (uint32_t)i);
        if (i == 2) log_hard(&l, 2, "two");
        if (i == 4) entries_truncate(&l, l.model.last - 1);
        log_sync(&l);
        model_copy(&s->models[i], &l.model);
        s->ends[i] = used_bytes(disk, s->path);
    }
    s->segments = segments;
    s->disk = faulty_clone(disk);
    faulty_remove(s->disk, "d/synced");
    log_close(&l);
    faulty_free(disk);
}

static void sample_free(struct sample *s)
{
    faulty_free(s->disk);
    for (int i = 0; i <= BATCHES; i++) model_fini(&s->models[i]);
}

static void refuses(struct faulty *disk, enum err code, const char *path,
                    const char *text)
{
    struct faulty *before = faulty_clone(disk);
    struct wal_found found;
    struct model m;
    struct why why;

    assert_int_equal(log_inspect(faulty_io(disk), &m, &found, &why), code);
    assert_non_null(strstr(why.text, path));
    if (strstr(why.text, text) == NULL) fail_msg("'%s' lacks '%s'", why.text, text);
    assert_false(faulty_changed(disk));
    for (size_t i = 0; faulty_name(before, i) != NULL; i++) {
        size_t a, b;
        const char *name = faulty_name(before, i);
        const uint8_t *x = faulty_bytes(before, name, &a),
                      *y = faulty_bytes(disk, name, &b);
        assert_int_equal(a, b);
        assert_memory_equal(x, y, a);
    }
    faulty_free(before);
}

/* Opens, with at least what batch n held, and not more than the last batch; and again. */
static uint64_t opens(struct faulty *disk, const struct sample *s, int n)
{
    const struct model *least = &s->models[n], *most = &s->models[BATCHES];
    struct wal_found found;
    struct model m;
    struct why why;
    uint64_t cut;

    if (log_inspect(faulty_io(disk), &m, &found, &why)) fail_msg("%s", why.text);
    cut = found.cut_bytes;
    assert_in_range(m.last, least->last, most->last);
    model_truncate(&m, least->last + 1);
    assert_true(model_same(&m, least));
    model_fini(&m);
    if (log_inspect(faulty_io(disk), &m, &found, &why)) fail_msg("%s", why.text);
    assert_int_equal(found.cut_bytes, 0);
    model_fini(&m);
    return cut;
}

/* Refuses the log by the file's name; or no entry was hurt, and it has them all.  A vote
 * that was hurt is not forgotten: no other can be given in its term. */
static void refuses_or_has_all(struct faulty *disk, const struct model *want,
                               const char *path, const char *text, size_t *refused)
{
    struct faulty *copy = faulty_clone(disk);
    struct wal_found found;
    struct model m;
    struct why why;

    if (log_inspect(faulty_io(copy), &m, &found, &why)) {
        refuses(disk, ERR_CORRUPT, path, text);
        ++*refused;
    } else {
        assert_true(found.damaged > 0);
        if (m.term != want->term || strcmp(m.vote, want->vote) != 0)
            assert_true(m.term > want->term + 100);
        model_hard(&m, want->term, want->vote);
        assert_true(model_same(&m, want));
        model_fini(&m);
    }
    faulty_free(copy);
}

static int batch_of(const struct sample *s, size_t offset)
{
    for (int i = 0; i <= BATCHES; i++)
        if (offset < s->ends[i]) return i;
    return BATCHES + 1;
}

static bool is_cut(const struct faulty *disk)
{
    struct faulty *copy = faulty_clone(disk);
    struct wal_found found;
    struct model m;
    bool cut = log_inspect(faulty_io(copy), &m, &found, NULL) == ERR_OK;

    if (cut) model_fini(&m);
    faulty_free(copy);
    return cut && found.cut_bytes > 0;
}

static void corrupt_every_byte(uint64_t segments, uint32_t len)
{
    struct sample s;
    size_t refused = 0, cut = 0;

    sample_make(&s, segments, len);
    for (size_t at = SEGMENT_HEADER; at < s.ends[BATCHES] + 64; at++) {
        struct faulty *disk = faulty_clone(s.disk);

        faulty_bytes(disk, s.path, NULL)[at] ^= 0x5a;
        if (batch_of(&s, at) > BATCHES)
            assert_true(opens(disk, &s, BATCHES) > 0); /* nothing was there */
        else if (batch_of(&s, at) == BATCHES && is_cut(disk))
            cut++;
        else
            refuses_or_has_all(disk, &s.models[BATCHES], s.path, "corrupt", &refused);
        faulty_free(disk);
    }
    /* Entries are most of it.  Only if a length is damaged, the rest might be missing. */
    assert_true(refused > (s.ends[BATCHES] - SEGMENT_HEADER) / 2);
    assert_in_range(cut, 0, 3 * 3);
    sample_free(&s);
}

static void any_bad_byte_is_noticed(void **state)
{
    (void)state;
    corrupt_every_byte(1, 20);
    corrupt_every_byte(3, 20);
    corrupt_every_byte(1, 500); /* batches over several sectors */
}

/* The first recovery appends a batch, so the second finds the corruption in the middle of the log. */
static void entries_after_adjacent_corrupt_records_survive_every_restart(void **state)
{
    struct faulty *written = faulty_new(), *disk;
    uint8_t *batch, *vote;
    struct log l;

    (void)state;
    log_open(&l, faulty_io(written), SMALL);
    log_hard(&l, 1, "one");
    entries_append(&l, 1, 3, 20);
    log_sync(&l);
    disk = faulty_clone(written);
    faulty_remove(disk, "d/synced");
    batch = faulty_bytes(disk, last_name(disk), NULL) + SEGMENT_HEADER;
    vote = batch + RECORD_HEADER;
    put_le32(batch, ~get_le32(batch));
    put_le32(vote, ~get_le32(vote));

    for (int restart = 0; restart < 2; restart++) {
        struct wal_found found;
        struct model m;
        struct why why;

        if (log_inspect(faulty_io(disk), &m, &found, &why))
            fail_msg("restart %d: %s", restart, why.text);
        assert_true(m.term > 100); /* the lost vote cannot be cast again */
        model_hard(&m, 1, "one");
        assert_true(model_same(&m, &l.model));
        model_fini(&m);
    }
    log_close(&l);
    faulty_free(written);
    faulty_free(disk);
}

static void a_flipped_bit_is_turned_back(void **state)
{
    struct sample s;
    size_t refused = 0;

    (void)state;
    sample_make(&s, 2, 300);
    for (size_t at = SEGMENT_HEADER; at < s.ends[BATCHES]; at++) {
        struct faulty *disk = faulty_clone(s.disk);
        struct wal_found found;
        struct model m;
        struct why why;

        faulty_bytes(disk, s.path, NULL)[at] ^= (uint8_t)(1 << at % 8);
        refuses_or_has_all(disk, &s.models[BATCHES], s.path, "", &refused);
        opens(disk, &s, BATCHES);
        if (log_inspect(faulty_io(disk), &m, &found, &why)) fail_msg("%s", why.text);
        assert_int_equal(found.damaged, 0); /* in the file, too */
        model_fini(&m);
        faulty_free(disk);
    }
    assert_int_equal(refused, 0);
    sample_free(&s);
}

static void a_file_cut_short_is_corruption_unless_only_zeroes_are_gone(void **state)
{
    struct sample s;
    size_t len;

    (void)state;
    sample_make(&s, 2, 30);
    faulty_bytes(s.disk, s.path, &len);
    for (size_t at = 0; at < len; at += at < s.ends[BATCHES] + 100 ? 1 : 101) {
        struct faulty *disk = faulty_clone(s.disk);

        faulty_cut(disk, s.path, at);
        if (at < s.ends[BATCHES] + RECORD_HEADER)
            refuses(disk, ERR_CORRUPT, s.path, "offset");
        else
            assert_int_equal(opens(disk, &s, BATCHES), 0);
        faulty_free(disk);
    }
    sample_free(&s);
}

/* A sector of the last batch that was not written is as it was: zeroes, behind what older
 * batches have in it. */
static void lose_sector(struct faulty *disk, const struct sample *s, size_t sector)
{
    size_t from = sector * 512, to = from + 512;

    if (from < s->ends[BATCHES - 1]) from = s->ends[BATCHES - 1];
    if (from < to) memset(faulty_bytes(disk, s->path, NULL) + from, 0, to - from);
}

static void a_torn_last_batch_is_cut_off_wherever_it_is_torn(void **state)
{
    (void)state;
    for (uint32_t len = 20; len < 520; len += 37) {
        struct sample s;
        size_t first, n;

        sample_make(&s, 2, len);
        first = s.ends[BATCHES - 1] / 512;
        n = (s.ends[BATCHES] - 1) / 512 - first + 1;
        for (unsigned lost = 1; lost < 1U << n; lost++) {
            struct faulty *disk = faulty_clone(s.disk);

            for (size_t i = 0; i < n; i++)
                if (lost >> i & 1) lose_sector(disk, &s, first + i);
            opens(disk, &s, BATCHES - 1);
            faulty_free(disk);
        }
        sample_free(&s);
    }
}

static void what_was_cut_off_never_comes_back(void **state)
{
    struct faulty *disk;
    struct sample s;
    struct log l;

    (void)state;
    sample_make(&s, 1, 600);
    /* The first entry of the last batch was not written in full; the last one was, and
     * would follow. */
    disk = s.disk;
    lose_sector(disk, &s, s.ends[BATCHES - 1] / 512);
    log_open(&l, faulty_io(disk), SMALL);
    assert_int_equal(wal_last(l.wal), s.models[BATCHES - 1].last);
    model_fini(&l.model);
    model_copy(&l.model, &s.models[BATCHES - 1]);
    entries_append(&l, 3, 1, 600 + BATCHES);
    log_sync(&l);
    log_reopen(&l);
    log_close(&l);
    sample_free(&s);
}

static void a_sync_vouches_for_the_last_batch(void **state)
{
    struct faulty *disk = faulty_new(), *killed;
    size_t end, refused = 0;
    const char *path;
    struct model all;
    struct log l;

    (void)state;
    log_open(&l, faulty_io(disk), SMALL);
    entries_append(&l, 1, 5, 50);
    log_sync(&l);
    path = last_name(disk);
    end = used_bytes(disk, path);
    model_copy(&all, &l.model);
    killed = faulty_clone(disk); /* what the kernel has */
    log_close(&l);
    for (size_t at = SEGMENT_HEADER; at < end; at++) {
        struct faulty *copy = faulty_clone(killed);

        faulty_bytes(copy, path, NULL)[at] ^= 0x5a;
        refuses_or_has_all(copy, &all, path, "known to be synced", &refused);
        faulty_free(copy);
    }
    assert_true(refused >= 5 * (RECORD_HEADER + 50));
    model_fini(&all);
    faulty_free(killed);
    faulty_free(disk);
}

/* Entries 1 to 90 in several segments, as a process leaves them that is killed; notes: what
 * was noted after each of ten syncs. */
static struct faulty *killed(struct faulty *notes[10])
{
    struct faulty *disk = faulty_new(), *copy;
    struct log l;

    log_open(&l, faulty_io(disk), SMALL);
    log_hard(&l, 1, "one");
    for (int i = 0; i < 10; i++) {
        entries_append(&l, 1, 9, 600);
        log_sync(&l);
        if (notes) notes[i] = faulty_clone(disk);
    }
    copy = faulty_clone(disk);
    log_close(&l);
    faulty_free(disk);
    return copy;
}

/* Entries that were synced are gone.  That is said, and their node knows how far it had
 * come, and whom it voted for: a later term would depose a leader that works. */
static void misses_its_end(struct faulty *disk, uint64_t last)
{
    struct wal_options o = {.io = faulty_io(disk), .dir = "d", .segment_bytes = SMALL};
    struct wal_found found;
    struct why why;
    struct wal *w;

    assert_int_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_CORRUPT);
    assert_in_range(found.lost_from, 1, last);
    assert_false(faulty_changed(disk));
    o.loss = WAL_LOSS_OWED;
    assert_int_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_OK);
    assert_int_equal(found.owed_index, last);
    assert_int_equal(found.owed_term, 1);
    assert_int_equal(found.term, 1);
    assert_string_equal(found.vote, "one");
    wal_close(w);
}

static void an_end_that_reads_as_zeroes_is_missed(void **state)
{
    struct faulty *disk = killed(NULL);
    const char *path = last_name(disk);
    size_t len, end = used_bytes(disk, path);

    (void)state;
    faulty_bytes(disk, path, &len);
    for (size_t from = SEGMENT_HEADER; from < end; from += SEGMENT_BLOCK) {
        struct faulty *copy = faulty_clone(disk);

        memset(faulty_bytes(copy, path, NULL) + from, 0, len - from);
        misses_its_end(copy, 90);
        faulty_free(copy);
        copy = faulty_clone(disk);
        faulty_cut(copy, path, from);
        misses_its_end(copy, 90);
        faulty_free(copy);
    }
    faulty_remove(disk, path);
    misses_its_end(disk, 90);
    faulty_free(disk);
}

/* Nor does a node that knows how far it had come need a later term if the end is damaged,
 * wherever that is. */
static void an_end_that_is_damaged_is_missed_and_no_vote_with_it(void **state)
{
    struct faulty *disk = killed(NULL);
    const char *path = last_name(disk);
    size_t end = used_bytes(disk, path);

    (void)state;
    for (size_t from = SEGMENT_HEADER; from < end; from += 300) {
        struct faulty *copy = faulty_clone(disk);

        memset(faulty_bytes(copy, path, NULL) + from, 0x5a, end - from);
        misses_its_end(copy, 90);
        faulty_free(copy);
    }
    faulty_free(disk);
}

/* It has written over the beginning of a slot, and left another vote behind it. */
static void an_older_versions_note_tells_no_vote(void **state)
{
    enum { OLD_SLOT = 56 };
    struct wal_options o = {.dir = "d", .segment_bytes = SMALL, .loss = WAL_LOSS_OWED};
    struct faulty *disk = faulty_new(), *before, *copy;
    struct wal_found found;
    struct wal *again;
    struct why why;
    struct log l;
    size_t len;

    (void)state;
    log_open(&l, faulty_io(disk), SMALL);
    log_hard(&l, 1, "one");
    entries_append(&l, 1, 3, 600);
    log_sync(&l);
    before = faulty_clone(disk);
    log_hard(&l, 1, "two");
    entries_append(&l, 1, 3, 600);
    log_sync(&l);
    copy = faulty_clone(disk);
    for (size_t at = 0; at < 1024; at += 512)
        memcpy(faulty_bytes(copy, "d/synced", NULL) + at + OLD_SLOT,
               faulty_bytes(before, "d/synced", NULL) + at + OLD_SLOT, 512 - OLD_SLOT);
    memset(faulty_bytes(copy, last_name(copy), &len) + SEGMENT_HEADER, 0,
           SMALL - SEGMENT_HEADER);
    o.io = faulty_io(copy);
    if (wal_open(&again, &o, &found, NULL, NULL, &why)) fail_msg("%s", why.text);
    assert_true(found.term > 100);
    assert_string_equal(found.vote, "");
    wal_close(again);
    log_close(&l);
    faulty_free(copy);
    faulty_free(before);
    faulty_free(disk);
}

/* The power ends, and the disk loses or spoils some of the log's end as well. */
static void no_vote_is_given_twice_after_a_crash_and_damage(void **state)
{
    unsigned known = 0;

    (void)state;
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct faulty *disk = faulty_new();
        struct wal_options o = {.io = faulty_io(disk),
                                .dir = "d",
                                .segment_bytes = SMALL,
                                .loss = WAL_LOSS_OWED};
        uint64_t term = 1, promised = 0;
        struct wal_found found;
        const char *path;
        char vote[8] = "";
        struct rand r;
        struct why why;
        struct log l;
        size_t len, from;

        rand_init(&r, seed);
        log_open(&l, o.io, SMALL);
        for (uint64_t n = 3 + rand_below(&r, 30); n > 0; n--) {
            if (rand_below(&r, 4) == 0) {
                promised = ++term;
                snprintf(vote, sizeof vote, "n%u", (unsigned)rand_below(&r, 9));
                log_hard(&l, term, vote);
            }
            entries_append(&l, term, 1 + rand_below(&r, 3),
                           (uint32_t)rand_below(&r, 900));
            log_sync(&l);
        }
        faulty_die(disk);
        log_close(&l);
        faulty_crash(disk, &r, rand_below(&r, 2) ? 512 : 4096);
        path = last_name(disk);
        faulty_bytes(disk, path, &len);
        from = SEGMENT_HEADER + (size_t)rand_below(&r, len - SEGMENT_HEADER);
        memset(faulty_bytes(disk, path, NULL) + from, rand_below(&r, 2) ? 0 : 0x5a,
               rand_below(&r, 2) ? len - from : 1);
        if (wal_open(&l.wal, &o, &found, NULL, NULL, &why)) fail_msg("%s", why.text);
        assert_true(found.term >= promised);
        if (found.term == promised) assert_string_equal(found.vote, vote);
        known += found.term == promised;
        wal_close(l.wal);
        faulty_free(disk);
    }
    assert_in_range(known, 1000, 2000);
}

/* What a loss of power leaves of the note is older than the log, or half written. */
static void an_old_note_is_still_true(void **state)
{
    struct faulty *notes[10], *disk = killed(notes);
    size_t len;

    (void)state;
    for (int i = 0; i < 10; i++) {
        for (int torn = 0; torn < 3; torn++) {
            struct faulty *copy = faulty_clone(disk);
            uint8_t *note = faulty_bytes(notes[i], "d/synced", &len);
            struct wal_found found;
            struct model m;
            struct why why;

            faulty_set(copy, "d/synced", note, len);
            if (torn)
                memset(faulty_bytes(copy, "d/synced", NULL) + (torn - 1) * 512, 7, 30);
            if (log_inspect(faulty_io(copy), &m, &found, &why)) fail_msg("%s", why.text);
            assert_int_equal(found.damaged, 0);
            assert_int_equal(m.last, 90);
            model_fini(&m);
            faulty_free(copy);
        }
        faulty_free(notes[i]);
    }
    faulty_free(disk);
}

/* Nor is one of those slots needed to know about the end before it. */
static void a_half_written_note_leaves_the_one_before(void **state)
{
    struct faulty *notes[10], *disk = killed(notes);
    struct wal_found found;
    unsigned missed = 0;

    (void)state;
    for (int slot = 0; slot < 2; slot++) {
        struct faulty *copy = faulty_clone(disk);
        const char *path = last_name(copy);
        struct model m;
        size_t len;
        uint8_t *p = faulty_bytes(copy, path, &len);

        memset(p + SEGMENT_HEADER, 0, len - SEGMENT_HEADER);
        faulty_bytes(copy, "d/synced", NULL)[slot * 512 + 30] ^= 0xff;
        if (log_inspect(faulty_io(copy), &m, &found, NULL))
            missed++;
        else
            model_fini(&m);
        blob_unref(found.config);
        faulty_free(copy);
    }
    assert_int_equal(missed, 2);
    for (int i = 0; i < 10; i++) faulty_free(notes[i]);
    faulty_free(disk);
}

static void a_bad_byte_in_an_older_segment_is_corruption(void **state)
{
    struct sample s;
    size_t refused = 0;

    (void)state;
    sample_make(&s, 4, 20);
    for (size_t i = 0; i < 3; i++) {
        const char *path = faulty_name(s.disk, i);
        const uint8_t *next = faulty_bytes(s.disk, faulty_name(s.disk, i + 1), NULL);
        size_t end = (size_t)get_le64(next + 48), len; /* prev_end */

        faulty_bytes(s.disk, path, &len);
        for (size_t at = 0; at < len; at += at < SEGMENT_HEADER ? 61 : 7) {
            struct faulty *disk = faulty_clone(s.disk);

            faulty_bytes(disk, path, NULL)[at] ^= 0x24;
            if (at < end)
                refuses_or_has_all(disk, &s.models[BATCHES], path, "offset", &refused);
            else
                opens(disk, &s, BATCHES); /* nothing was there */
            faulty_free(disk);
        }
    }
    sample_free(&s);
}

static void a_bad_header_costs_no_entry(void **state)
{
    struct sample s;
    size_t refused = 0;

    (void)state;
    sample_make(&s, 2, 20);
    for (size_t at = 0; at < SEGMENT_HEADER; at++) {
        struct faulty *disk = faulty_clone(s.disk);

        faulty_bytes(disk, s.path, NULL)[at] ^= 0x80;
        refuses_or_has_all(disk, &s.models[BATCHES], s.path, "", &refused);
        faulty_free(disk);
    }
    assert_int_equal(refused, 0);
    sample_free(&s);
}

/* Nobody knows what was in the last segment, and how much.  So entries from that on are
 * owed, until others bring newer ones. */
static void misses_segment(struct faulty *disk, const char *path, uint64_t held,
                           uint64_t from)
{
    struct wal_options o = {.io = faulty_io(disk),
                            .dir = "d",
                            .segment_bytes = SMALL,
                            .held_to = held,
                            .held_term = held > 0};
    struct raft_entry entry = {.index = held + 1, .term = 5000, .type = RAFT_ENTRY_APP};
    struct wal_found found;
    struct why why;
    struct wal *w;

    assert_int_equal(wal_open(&w, &o, &found, NULL, NULL, &why), ERR_CORRUPT);
    assert_non_null(strstr(why.text, path));
    assert_int_equal(found.lost_from, from);
    blob_unref(found.config);
    assert_false(faulty_changed(disk));
    o.loss = WAL_LOSS_OWED;
    for (int i = 0; i < 2; i++) {
        if (wal_open(&w, &o, &found, NULL, NULL, &why)) fail_msg("%s", why.text);
        assert_true(found.owed_term > 100);
        assert_int_equal(found.last, held);
        blob_unref(found.config);
        if (i == 1) assert_int_equal(wal_append(w, &entry, 1, &why), ERR_OK);
        assert_int_equal(wal_sync(w, &why), ERR_OK);
        wal_close(w);
    }
    o.loss = WAL_LOSS_REFUSED; /* nothing is missing now */
    if (wal_open(&w, &o, &found, NULL, NULL, &why)) fail_msg("%s", why.text);
    assert_int_equal(found.last, held + 1);
    wal_close(w);
}

static void a_segment_of_which_nothing_is_left_is_missed(void **state)
{
    (void)state;
    for (uint64_t segments = 1; segments <= 2; segments++) {
        struct sample s;
        uint64_t first, seq;
        size_t len;

        sample_make(&s, segments, 20);
        assert_true(segment_name_parse(s.path + 2, &first, &seq));
        faulty_bytes(s.disk, s.path, &len);
        for (size_t cut = 0; cut <= len; cut += len / 8) {
            struct faulty *disk = faulty_clone(s.disk);

            memset(faulty_bytes(disk, s.path, NULL), 0, len);
            faulty_cut(disk, s.path, cut);
            misses_segment(disk, s.path, 0, first);
            faulty_free(disk);
        }
        sample_free(&s);
    }
}

/* However far a snapshot goes, the log may have gone further. */
static void a_snapshot_does_not_stand_for_such_a_segment(void **state)
{
    const uint64_t held = (uint64_t)1 << 40;
    struct faulty *disk = faulty_new(), *copy;
    char path[200];
    struct log l;
    size_t len;

    (void)state;
    log_open(&l, faulty_io(disk), SMALL);
    entries_reset(&l, held, 1);
    entries_append(&l, 1, 40, 600);
    log_sync(&l);
    OK(wal_drop_before(l.wal, held + 40, NULL), (struct why){0});
    copy = faulty_clone(disk);
    log_close(&l);
    faulty_remove(copy, "d/synced");
    snprintf(path, sizeof path, "%s", last_name(copy));
    faulty_bytes(copy, path, &len);
    memset(faulty_bytes(copy, path, NULL), 0, len);
    misses_segment(copy, path, held + 40, held + 41);
    faulty_free(copy);
    faulty_free(disk);
}

static void a_newer_format_is_refused_by_name(void **state)
{
    struct sample s;
    uint8_t *p;

    (void)state;
    sample_make(&s, 1, 20);
    p = faulty_bytes(s.disk, s.path, NULL);
    put_le32(p + 8, 3);
    put_le32(p + 12, 0);
    put_le32(p + 12, crc32c(0, p, SEGMENT_HEADER));
    refuses(s.disk, ERR_UNSUPPORTED, s.path, "format 3");
    sample_free(&s);
}

static void a_missing_segment_is_named(void **state)
{
    struct sample s;
    char second[200];

    (void)state;
    sample_make(&s, 4, 20);
    snprintf(second, sizeof second, "%s", faulty_name(s.disk, 1));
    faulty_remove(s.disk, second);
    refuses(s.disk, ERR_CORRUPT, "d", "segment 2, before this one, is missing");
    sample_free(&s);
}

static void a_renamed_segment_is_noticed(void **state)
{
    struct sample s;
    char name[SEGMENT_NAME_MAX], path[200];

    (void)state;
    sample_make(&s, 2, 20);
    segment_name(name, 12345, 2);
    snprintf(path, sizeof path, "d/%s", name);
    faulty_rename(s.disk, s.path, path);
    refuses(s.disk, ERR_INVALID, path, "renamed");
    sample_free(&s);
}

static void records_of_another_segment_are_not_taken_for_this_ones(void **state)
{
    struct sample s;
    uint8_t *first, *last;

    (void)state;
    sample_make(&s, 2, 20);
    first = faulty_bytes(s.disk, faulty_name(s.disk, 0), NULL);
    last = faulty_bytes(s.disk, s.path, NULL);
    memcpy(last + s.ends[BATCHES], first + SEGMENT_HEADER, 4096);
    refuses(s.disk, ERR_CORRUPT, s.path, "the last record is corrupt");
    sample_free(&s);
}

static void files_that_are_not_segments_are_left_alone(void **state)
{
    struct sample s;
    struct why why;
    struct log l;

    (void)state;
    sample_make(&s, 1, 20);
    faulty_set(s.disk, "d/README", "hello", 5);
    faulty_set(s.disk, "d/next.tmp", "half", 4); /* but this is ours */
    opens(s.disk, &s, BATCHES);
    assert_non_null(faulty_bytes(s.disk, "d/README", NULL));
    assert_null(faulty_bytes(s.disk, "d/next.tmp", NULL));
    log_open(&l, faulty_io(s.disk), SMALL);
    assert_int_equal(wal_drop_before(l.wal, 5, &why), ERR_OK);
    log_close(&l);
    sample_free(&s);
}

static void a_scan_of_any_prefix_or_noise_stays_inside_it(void **state)
{
    struct wal_scan scan;
    struct sample s;
    struct rand r;
    size_t len;
    const uint8_t *p;

    (void)state;
    rand_init(&r, 1);
    sample_make(&s, 1, 20);
    p = faulty_bytes(s.disk, s.path, &len);
    for (size_t n = 0; n < s.ends[BATCHES] + 50; n++) {
        uint8_t *copy = malloc(n > 0 ? n : 1); /* of that size, for the sanitizers */
        assert_non_null(copy);
        memcpy(copy, p, n);
        assert_true(wal_scan_segment(copy, n, &scan, NULL) == ERR_CORRUPT ||
                    scan.entries > 0);
        for (int i = 0; n > SEGMENT_HEADER && i < 4; i++)
            copy[SEGMENT_HEADER + rand_below(&r, n - SEGMENT_HEADER)] =
                (uint8_t)rand_u64(&r);
        (void)!wal_scan_segment(copy, n, &scan, NULL);
        assert_true(scan.valid_bytes <= n);
        free(copy);
    }
    sample_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_bad_byte_is_noticed),
        cmocka_unit_test(entries_after_adjacent_corrupt_records_survive_every_restart),
        EXHAUSTIVE(cmocka_unit_test(a_flipped_bit_is_turned_back)),
        cmocka_unit_test(a_file_cut_short_is_corruption_unless_only_zeroes_are_gone),
        cmocka_unit_test(a_torn_last_batch_is_cut_off_wherever_it_is_torn),
        cmocka_unit_test(what_was_cut_off_never_comes_back),
        cmocka_unit_test(a_sync_vouches_for_the_last_batch),
        cmocka_unit_test(an_end_that_reads_as_zeroes_is_missed),
        cmocka_unit_test(an_end_that_is_damaged_is_missed_and_no_vote_with_it),
        cmocka_unit_test(an_older_versions_note_tells_no_vote),
        cmocka_unit_test(no_vote_is_given_twice_after_a_crash_and_damage),
        cmocka_unit_test(an_old_note_is_still_true),
        cmocka_unit_test(a_half_written_note_leaves_the_one_before),
        EXHAUSTIVE(cmocka_unit_test(a_bad_byte_in_an_older_segment_is_corruption)),
        cmocka_unit_test(a_bad_header_costs_no_entry),
        cmocka_unit_test(a_segment_of_which_nothing_is_left_is_missed),
        cmocka_unit_test(a_snapshot_does_not_stand_for_such_a_segment),
        cmocka_unit_test(a_newer_format_is_refused_by_name),
        cmocka_unit_test(a_missing_segment_is_named),
        cmocka_unit_test(a_renamed_segment_is_noticed),
        cmocka_unit_test(records_of_another_segment_are_not_taken_for_this_ones),
        cmocka_unit_test(files_that_are_not_segments_are_left_alone),
        cmocka_unit_test(a_scan_of_any_prefix_or_noise_stays_inside_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
