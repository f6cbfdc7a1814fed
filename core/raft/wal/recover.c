/* SPDX-License-Identifier: MIT */
#include "core/raft/wal/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/raft/wal/mend.h"
#include "core/raft/wal/wal.h"

void recovered_init(struct recovered *r)
{
    memset(r, 0, sizeof *r);
    index_init(&r->index, 1, 0);
}

void recovered_fini(struct recovered *r)
{
    index_fini(&r->index);
}

/* --- damage ------------------------------------------------------------------------- */

struct scan { /* of one segment */
    struct recovered *r;
    const uint8_t *data;
    uint64_t len; /* of data, and as far as there can be records */
    uint32_t seed;
    const struct segment_bytes *bytes;
};

static void recover_note_damage(struct recovered *r, uint64_t offset, const char *what)
{
    r->damaged++;
    if (r->gap) return; /* what it begins with says more */
    r->damage.seq = r->seq;
    (void)why_set(&r->damage.why, ERR_CORRUPT, "offset %" PRIu64 ": %s", offset, what);
}

/* From offset on, some bytes are not what they were.  one: of a single record. */
static void recover_damaged(struct recovered *r, uint64_t offset, uint64_t bytes,
                            bool one, const char *what)
{
    recover_note_damage(r, offset, what);
    r->end_unsure += bytes;
    r->sure_term = 0;
    r->damage.one = one && !r->gap;
    if (!r->gap) r->damage.vote_lost = r->vote_lost;
    r->gap = r->vote_lost = true;
    r->index.mark_next = true; /* so that nobody reads past this place */
}

static void recover_met_end(struct recovered *r, uint64_t index, uint64_t term)
{
    r->end_index = index;
    if (term > 0) r->end_term = term;
    r->end_unsure = 0;
    r->damage.one = false;
}

static void recover_be_sure(struct recovered *r, uint64_t index, uint64_t term)
{
    r->sure_index = index;
    r->sure_term = term;
}

/* Is the last entry that can be read the one of that index and term?  Then nothing before
 * it differs (Raft's log matching), and what cannot be read was no entry that counts. */
static bool recover_is_last(const struct recovered *r, uint64_t index, uint64_t term)
{
    return r->index.last == index && index_term(&r->index, index) == term &&
           (term > 0 || index == 0);
}

/* The log goes on at next, after an entry of before_term.  There is no gap if a snapshot
 * holds everything before that. */
static bool recover_close_gap(struct recovered *r, uint64_t next, uint64_t before_term)
{
    if (next > r->held_to + 1) return false;
    index_reset(&r->index, next - 1, before_term);
    r->gap = false;
    return true;
}

/* At this place it is known what the log was, and whom it had voted for. */
static void recover_recall(struct recovered *r)
{
    const struct synced_to *to = &r->synced;

    if (r->vote_lost && to->vote_term >= r->term) {
        r->term = to->vote_term;
        r->vote_lost = !to->vote_known;
        if (to->vote_known) memcpy(r->vote, to->vote, sizeof r->vote);
    }
    if (!r->gap) return;
    recover_met_end(r, to->index, to->term);
    if (recover_is_last(r, to->index, to->term)) r->gap = false;
}

/* --- records ------------------------------------------------------------------------ */

static enum err recover_replay_entry(struct recovered *r, const struct record *rec,
                                     uint64_t offset)
{
    char what[100];

    if (!r->gap && rec->index != r->index.last + 1) {
        snprintf(what, sizeof what,
                 "entry %" PRIu64 " stands where entry %" PRIu64 " belongs", rec->index,
                 r->index.last + 1);
        recover_damaged(r, offset, 0, false, what);
    }
    r->entries++;
    if (r->gap && r->damage.one) {
        /* Whether the bad record was an entry shows in the number of the next. */
        if (rec->index == r->end_index + 2 && !r->damage.vote_lost) r->vote_lost = false;
        if (rec->index == r->end_index + 1 && rec->index == r->index.last + 1)
            r->gap = false;
    }
    recover_met_end(r, rec->index, rec->term);
    if (r->met) r->met(rec, rec->index == r->sure_index + 1 ? r->sure_term : 0, r->arg);
    recover_be_sure(r, rec->index, rec->term);
    if (r->gap && !recover_close_gap(r, rec->index, 0)) return ERR_OK;
    return index_add(&r->index, rec->term, r->seq, offset);
}

static void recover_replay_truncation(struct recovered *r, const struct record *rec,
                                      uint64_t offset)
{
    bool kept = rec->index <= r->index.last + 1; /* what it leaves is there */

    if (!r->gap && !kept) {
        recover_damaged(r, offset, 0, false,
                        "a truncation of entries that are not there");
        return;
    }
    if (r->gap && r->damage.one && kept)
        r->gap = false; /* the bad record was taken back with the others */
    recover_met_end(r, rec->index - 1, rec->term);
    recover_be_sure(r, rec->index - 1, rec->term);
    if (r->gap)
        (void)recover_close_gap(r, rec->index, rec->term);
    else
        index_truncate(&r->index, rec->index, rec->term);
}

/* A snapshot held what came before. */
static void recover_replay_reset(struct recovered *r, const struct record *rec,
                                 uint64_t offset)
{
    char what[100];

    recover_met_end(r, rec->index, rec->term);
    recover_be_sure(r, rec->index, rec->term);
    if (recover_close_gap(r, rec->index + 1, rec->term) || r->gap) return;
    snprintf(what, sizeof what,
             "the log goes on after a snapshot of entry %" PRIu64 ", which is missing",
             rec->index);
    recover_damaged(r, offset, 0, false, what);
}

/* Records are valid bytes by now; what they say may still make no sense. */
static enum err recover_replay(struct recovered *r, const struct record *rec,
                               uint64_t offset)
{
    switch (rec->kind) {
    case RECORD_BATCH:
        if (rec->index != offset) break;
        r->batch = offset;
        return ERR_OK;
    case RECORD_ENTRY:
    case RECORD_ENTRY_ZLIB:
    case RECORD_ENTRY_ZSTD:
        if (rec->index == 0 || rec->index > LOG_NUMBER_MAX) break;
        return recover_replay_entry(r, rec, offset);
    case RECORD_HARD:
        if (rec->len > RAFT_ID_MAX) break;
        r->term = rec->term;
        memset(r->vote, 0, sizeof r->vote);
        memcpy(r->vote, rec->payload, rec->len);
        r->vote_lost = false;
        return ERR_OK;
    case RECORD_TRUNCATE:
        if (rec->index == 0 || rec->index > LOG_NUMBER_MAX) break;
        recover_replay_truncation(r, rec, offset);
        return ERR_OK;
    case RECORD_RESET:
        if (rec->index > LOG_NUMBER_MAX) break;
        recover_replay_reset(r, rec, offset);
        return ERR_OK;
    }
    recover_damaged(r, offset, 0, false, "a record that makes no sense");
    return ERR_OK;
}

/* All valid records from r->end on. */
static enum err recover_replay_run(struct scan *s, uint64_t limit)
{
    struct recovered *r = s->r;
    struct record rec;

    while (segment_record_decode(&rec, s->seed, s->data + r->end, limit - r->end)) {
        enum err e = recover_replay(r, &rec, r->end);

        if (e) return e;
        r->end += segment_record_size(rec.len);
    }
    return ERR_OK;
}

/* The same, and on the way the place that the note is about. */
static enum err recover_replay_past(struct scan *s, uint64_t synced, uint64_t limit)
{
    struct recovered *r = s->r;
    enum err e = ERR_OK;

    if (r->end < synced && synced <= limit) e = recover_replay_run(s, synced);
    if (synced > 0 && r->end == synced) recover_recall(r);
    return e ? e : recover_replay_run(s, limit);
}

/* --- going on behind damage --------------------------------------------------------- */

/* The next batch in data[from..limit), a multiple of RECORD_ALIGN from the start; 0 =
 * none.  There is one only if everything before it was once durable. */
static uint64_t recover_next_batch(const struct scan *s, uint64_t from, uint64_t limit)
{
    struct record rec;

    for (; limit - from >= RECORD_HEADER; from += RECORD_ALIGN) {
        const uint8_t *p = s->data + from;

        if (p[8] != RECORD_BATCH || segment_record_peek_size(p) != RECORD_HEADER)
            continue;
        if (segment_record_decode(&rec, s->seed, p, RECORD_HEADER) && rec.index == from)
            return from;
    }
    return 0;
}

/* At r->end stands a batch record with a bad byte.  It said nothing that is not known. */
static bool recover_skip_batch(struct scan *s, uint64_t limit)
{
    struct recovered *r = s->r;
    struct record batch = {.kind = RECORD_BATCH, .index = r->end};
    uint8_t want[RECORD_HEADER];
    unsigned bad = 0;

    if (limit - r->end < RECORD_HEADER) return false;
    segment_record_encode_header(want, &batch, s->seed);
    for (size_t i = 0; i < sizeof want; i++) bad += s->data[r->end + i] != want[i];
    if (bad > 1) return false;
    recover_note_damage(r, r->end, "a byte is corrupt");
    r->batch = r->end;
    r->end += RECORD_HEADER;
    r->index.mark_next = true;
    return true;
}

/* Bytes of data[from..len) up to the last that is not zero. */
static uint64_t recover_nonzero_bytes(const uint8_t *data, uint64_t from, uint64_t len)
{
    static const uint8_t zeroes[SEGMENT_BLOCK];

    while (len - from >= sizeof zeroes &&
           memcmp(data + len - sizeof zeroes, zeroes, sizeof zeroes) == 0)
        len -= sizeof zeroes;
    while (len > from && data[len - 1] == 0) len--;
    return len - from;
}

/* Every record begins with more than a bad byte among zeroes. */
static bool recover_is_written(const uint8_t *p)
{
    unsigned n = 0;

    for (size_t i = 0; i < RECORD_HEADER; i++) n += p[i] != 0;
    return n > 1;
}

/* The record at r->end is bad, and no batch follows.  Where it ends, or what stands
 * there; 0 if a crash interrupted the write, or nothing was written. */
static uint64_t recover_damaged_to(const struct scan *s)
{
    uint64_t from = s->r->end, size, end;

    if (s->len - from < RECORD_HEADER || from < s->bytes->unread_to) return 0;
    if (!recover_is_written(s->data + from)) return 0;
    size = segment_record_peek_size(s->data + from);
    end = from + (size > 0 ? size : RECORD_HEADER);
    if (end > s->len || mend_lacks_sector(s->data, from, end)) return 0;
    if (size > 0) return end;
    size = segment_round_up(recover_nonzero_bytes(s->data, from, s->len), RECORD_ALIGN);
    if (size > s->len - from) return 0; /* the file has been cut short, too */
    return size > RECORD_HEADER ? from + size : end;
}

/* A flipped bit costs nothing. */
static bool recover_mend(struct scan *s, uint64_t limit, bool torn)
{
    struct recovered *r = s->r;
    uint32_t at;

    if (s->bytes->mend == NULL || r->n_mended == MENDED_MAX) return false;
    if (!mend_record(s->bytes->mend + r->end, limit - r->end, s->seed, torn, &at))
        return false;
    recover_note_damage(r, r->end + at, "a bit had flipped, and has been turned back");
    r->mended[r->n_mended++] = (struct mended){r->seq, r->end + at, s->data[r->end + at]};
    return true;
}

/* A vote, and nothing else. */
static bool recover_is_vote(const uint8_t *p)
{
    static const uint8_t zeroes[16];

    return p[8] == RECORD_HARD && memcmp(p + 9, zeroes, 15) == 0;
}

/* Skips the corrupt record at r->end, or everything up to known if its size is unreadable.
 * Adjacent corrupt records are skipped one by one, as in the last batch, so that the next
 * recovery finds the same entries after more batches have been appended. */
static void recover_skip(struct scan *s, uint64_t known, const char *what)
{
    struct recovered *r = s->r;
    uint64_t from = r->end, size = 0;
    struct record rec;
    bool sized, vote;

    if (known - from >= RECORD_HEADER) size = segment_record_peek_size(s->data + from);
    sized = size > 0 && size <= known - from;
    /* A vote hides no entry, if what follows confirms its size. */
    vote = sized && recover_is_vote(s->data + from) &&
           (from + size == known ||
            segment_record_decode(&rec, s->seed, s->data + from + size,
                                  known - from - size));

    r->end = sized ? from + size : known;
    recover_damaged(r, from, vote ? 0 : r->end - from, sized,
                    from < s->bytes->unread_to ? s->bytes->unread : what);
}

/* --- the end of a segment ----------------------------------------------------------- */

/* The records stop at r->end, and no batch follows.  Because a crash tore a write, or for
 * another reason?  Up to synced there were some. */
static void recover_judge_tail(struct scan *s, const struct segment_place *at,
                               uint64_t synced)
{
    struct recovered *r = s->r;
    uint64_t size = at->header.size;

    r->junk = recover_nonzero_bytes(s->data, r->end, s->len);
    if (at->bad && r->end <= SEGMENT_HEADER) {
        /* No crash does that: a segment gets its name after its header.  How long the
         * file was is not known, either. */
        recover_damaged(r, 0, SEGMENT_SIZE_MAX, false,
                        s->bytes->unread_to > 0
                            ? s->bytes->unread
                            : "neither the header nor a record can be read");
    } else if (r->end < s->bytes->unread_to) {
        recover_damaged(r, r->end, s->bytes->unread_to - r->end, false, s->bytes->unread);
        /* The size was synced before the first record was written, so no crash shortens a
         * file.  Only a header's worth of zeroes shows that nothing was ever written
         * behind the last record, unless that is known. */
    } else if (s->len < size &&
               (r->junk > 0 || s->len - r->end < RECORD_HEADER || r->end < synced)) {
        recover_damaged(r, s->len, size - r->end, false,
                        "the file has been cut short and its last entries are missing");
        if (r->end < synced) recover_recall(r);
        r->closed = true;
    } else if (r->junk > 0 && !at->last) {
        recover_damaged(r, r->end, r->junk, false,
                        "a record that was known to be synced is corrupt");
    } else if (r->gap) {
        r->end_unsure += r->junk;
    }
}

/* --- segments ----------------------------------------------------------------------- */

static void recover_begin_segment(struct recovered *r, const struct segment_place *at)
{
    const struct segment_header *h = &at->header;
    char what[140];

    if (r->seq == 0) {
        index_init(&r->index, h->first, h->before_term);
        r->seq = h->seq;
        if (h->first > r->held_to + 1) {
            snprintf(what, sizeof what,
                     "the log begins with entry %" PRIu64
                     ", the snapshot ends with entry %" PRIu64,
                     h->first, r->held_to);
            index_init(&r->index, r->held_to + 1, 0);
            recover_damaged(r, 0, 0, false, what);
        }
    } else if (!h->loose && !recover_is_last(r, h->first - 1, h->before_term) &&
               (h->seq != r->seq + 1 || h->first != r->index.last + 1)) {
        if (h->seq != r->seq + 1)
            snprintf(what, sizeof what,
                     "segment %" PRIu64 ", before this one, is missing", r->seq + 1);
        else
            snprintf(what, sizeof what,
                     "the segment begins at entry %" PRIu64
                     ", the one before it ends at entry %" PRIu64,
                     h->first, r->index.last);
        r->seq = h->seq;
        if (!r->gap) recover_damaged(r, 0, 0, false, what);
    }
    r->seq = h->seq;
    r->index.mark_next = true;
    r->end = r->batch = SEGMENT_HEADER;
    r->junk = 0;
    r->closed = at->bad != NULL;
    recover_be_sure(r, h->first - 1, at->bad || h->loose ? 0 : h->before_term);
    if (at->bad) { /* its name tells the most of it */
        r->damaged++;
        r->vote_lost = true;
        if (!r->gap) {
            r->damage.seq = h->seq;
            r->damage.why = *at->bad;
        }
        if (h->first - 1 > r->end_index) recover_met_end(r, h->first - 1, 0);
        return;
    }
    /* Damage may have hidden what was there when the segment was begun. */
    if (!h->loose && (!r->gap || h->first - 1 > r->end_index))
        recover_met_end(r, h->first - 1, h->before_term);
    r->term = h->term;
    memcpy(r->vote, h->vote, sizeof r->vote);
    r->vote_lost = false;
    r->owed_index = h->owed_index;
    r->owed_term = h->owed_term;
}

enum err recover_segment(struct recovered *r, const struct segment_place *at,
                         const struct segment_bytes *b)
{
    struct scan s = {.r = r,
                     .data = b->data,
                     .len = b->len,
                     .seed = segment_record_seed(at->header.seq),
                     .bytes = b};
    uint64_t end = at->end, limit, synced = 0;

    recover_begin_segment(r, at);
    if (r->synced.seq == r->seq && r->synced.end <= at->header.size)
        synced = r->synced.end;
    if (s.len > at->header.size) s.len = at->header.size;
    if (s.len < SEGMENT_HEADER) s.len = r->end = 0;
    if (end > at->header.size || (end > 0 && end < SEGMENT_HEADER)) {
        recover_damaged(r, 0, 0, false, "its successor claims that it ends elsewhere");
        end = 0;
    }
    limit = end > 0 && end < s.len ? end : s.len;
    for (;;) {
        enum err e = recover_replay_past(&s, synced, limit);
        const char *what = "a record that was known to be synced is corrupt";
        uint64_t known;

        if (e) return e;
        if (end > 0 && r->end >= end) return ERR_OK;
        known = recover_next_batch(&s, r->end, limit);
        if (known == 0 && end > 0 && limit == end) known = end;
        if (known == 0 && r->end < synced && synced <= limit) known = synced;
        if (known == 0 && end == 0 && at->last) {
            known = recover_damaged_to(&s);
            what = "the last record is corrupt";
        }
        if (recover_mend(&s, limit, known == 0)) continue;
        if (recover_skip_batch(&s, limit)) continue;
        if (known == 0) break;
        recover_skip(&s, known, what);
    }
    if (end == 0)
        recover_judge_tail(&s, at, synced);
    else
        recover_damaged(r, s.len, end - r->end, false, "the file has been cut short");
    return ERR_OK;
}

/* The last segment has been read.  What may be missing at the end of the log may all be
 * in the snapshot. */
void recover_end(struct recovered *r)
{
    uint64_t most;
    char what[100];

    if (r->synced.seq > r->seq) {
        snprintf(what, sizeof what, "segment %" PRIu64 ", after this one, is missing",
                 r->synced.seq);
        recover_damaged(r, r->end, 0, false, what);
        recover_recall(r);
        r->closed = true;
    }
    most = r->damage.one ? r->end_unsure > 0 : r->end_unsure / RECORD_HEADER;
    /* Among what is missing may be a reset, behind which indexes are any higher. */
    if (r->gap && r->synced.seq == r->seq && r->synced.index > r->end_index + most) {
        recover_recall(r);
        most = 0;
    }
    /* Without a note, a snapshot that is so far ahead is the sign of such a reset. */
    if (r->gap && r->synced.seq < r->seq && most > 1 && r->end_index + most <= r->held_to)
        r->end_index = r->held_to;
    if (r->gap && r->end_index + most <= r->held_to)
        (void)recover_close_gap(r, r->held_to + 1, 0);
    if (r->gap && r->damage.one && most == 0 && r->end_index == r->index.last)
        r->gap = false; /* but for a vote */
    if (!r->gap) return;
    r->end_index += most;
    if (most == 0) return;
    /* No entry has a later term than the vote before it. */
    r->end_term = r->damage.one && !r->damage.vote_lost ? r->term : 0;
}

enum err wal_scan_segment(const void *data, size_t len, struct wal_scan *out,
                          struct why *why)
{
    struct segment_place at = {.last = true};
    struct segment_bytes b = {.data = data, .len = len};
    struct recovered r;
    enum err e;

    recovered_init(&r);
    r.held_to = LOG_NUMBER_MAX; /* what came before is not looked at */
    *out = (struct wal_scan){0};
    e = segment_header_decode(&at.header, data, len, why);
    if (e) {
        out->corrupt = e == ERR_CORRUPT;
        return e;
    }
    e = recover_segment(&r, &at, &b);
    if (e) (void)why_set(why, e, "out of memory");
    if (!e && r.damaged > 0) {
        e = ERR_CORRUPT;
        if (why) *why = r.damage.why;
    }
    *out = (struct wal_scan){.entries = r.entries,
                             .valid_bytes = r.end,
                             .torn = !e && r.junk > 0,
                             .corrupt = e == ERR_CORRUPT};
    recovered_fini(&r);
    return e;
}
