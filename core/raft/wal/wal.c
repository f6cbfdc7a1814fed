/* SPDX-License-Identifier: MIT */
#include "core/raft/wal/wal.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "core/base/blob.h"
#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/raft/wal/index.h"
#include "core/raft/wal/members.h"
#include "core/raft/wal/pile.h"
#include "core/raft/wal/prepare.h"
#include "core/raft/wal/recover.h"
#include "core/raft/wal/segment.h"
#include "core/raft/wal/synced.h"

enum {
    SEGMENT_BYTES_DEFAULT = 16 * 1024 * 1024,
    SEGMENT_BYTES_FIRST = 1024 * 1024, /* small, so that a new node starts at once */
    SEGMENT_BYTES_MIN = SEGMENT_HEADER + SEGMENT_BLOCK,
    SEGMENT_BYTES_MAX = 1024 * 1024 * 1024,
    WINDOW_BYTES = 128 * 1024,
    SCRATCH_KEPT_BYTES = 1024 * 1024,
    PATH_MAX_BYTES = 4096,
    BULK_BYTES = 256 << 10, /* a record so large fills segments faster than they can be
                               prepared */
    ZLIB_RATIO_MAX = 1032,  /* no deflated byte becomes more (zlib's technical notes) */
    TERM_LEAP = 1000,       /* more elections than a damaged place can have held */
    READ_PIECE = 64 << 10,  /* of a file that cannot be read as a whole */
    LOOK_NS = 100000000     /* after so long, is the file still there? */
};

struct kept { /* one segment on disk */
    uint64_t seq, first, size;
    uint64_t
        prev_end; /* where the records of the one before it end; 0 if there was none */
};

struct window {           /* the piece of a segment that was read last */
    struct io_file *file; /* owned, unless it is the active segment's */
    uint64_t seq;         /* of file; 0 = none */
    uint8_t *buf;         /* owned */
    uint64_t at;
    size_t len, cap;
};

struct wal {
    struct io *io;
    struct logger *logger;
    bool never_votes;
    struct metrics *metrics; /* NULL: syncs are not timed */
    const struct clock *clock;
    char *dir;            /* owned */
    struct blob *members; /* as the file beside it has them; NULL if not known */
    uint64_t segment_bytes;
    size_t compress_above;
    uint8_t plain_type;

    struct log_index index;
    uint64_t term;
    char vote[RAFT_ID_MAX + 1];
    bool vote_new;                  /* and not yet kept beside the log */
    uint64_t owed_index, owed_term; /* as in wal_found; each segment's header has it */
    bool given_up; /* what the files hold is not used, but not yet void either */
    bool has_pile, has_new_pile; /* their files were there at the opening */
    bool pile_refused;

    struct kept *kept; /* owned; oldest first, the active one last */
    size_t n_kept, cap_kept;
    struct segment active;
    struct synced synced;
    struct prepare prepare;
    uint64_t drop_seq;     /* segments before it may go once all is synced */
    uint64_t flushed_last; /* entries up to it can be read from the file */
    uint64_t found_seq;    /* the last one that was found under its name */
    uint64_t found_ns;     /* when it was, by a sync; 0: look again */
    struct kept spoiled; /* by somebody, while it was the newest; seq 0: none, or told */

    uint64_t damaged_to;  /* wal_damaged_to() */
    uint64_t damage_told; /* so that it is logged once */
    struct window window;
    uint8_t *scratch; /* owned; for a deflated payload */
    size_t scratch_cap;

    bool failed;
    struct why failure; /* the first one */

    /* The only fields other threads look at. */
    atomic_uint_least64_t stat_bytes, stat_segments, stat_syncs, stat_appends,
        stat_written, stat_damaged;
    atomic_bool sparing;
};

/* --- failing ---------------------------------------------------------------------- */

/* A write that found the disk full, or no file, has changed nothing, and can be tried
 * again.  After any other failure nobody knows what the disk holds: this wal is over. */
static enum err wal_fail(struct wal *w, enum err e, const struct why *cause,
                         struct why *why)
{
    if (e != ERR_NO_SPACE && e != ERR_NOT_FOUND) {
        w->failed = true;
        w->failure = *cause;
        w->failure.code = e;
    }
    return why_set(why, e, "%s", cause->text);
}

static enum err wal_refuse(const struct wal *w, struct why *why)
{
    return why_set(why, ERR_IO, "the log failed earlier: %s", w->failure.text);
}

/* --- names ------------------------------------------------------------------------ */

static void wal_segment_path(const struct wal *w, char out[PATH_MAX_BYTES],
                             const struct kept *k)
{
    char name[SEGMENT_NAME_MAX];

    segment_name(name, k->first, k->seq);
    snprintf(out, PATH_MAX_BYTES, "%s/%s", w->dir, name);
}

enum err wal_is_there(struct wal *w, struct why *why)
{
    char path[PATH_MAX_BYTES];
    enum err e;

    wal_segment_path(w, path, &w->kept[w->n_kept - 1]);
    e = w->io->ops->is_at(w->active.file, path, why);
    if (!e) w->found_seq = w->active.seq;
    /* There may be file systems that number a file anew each time somebody asks. */
    if (e == ERR_NOT_FOUND && w->found_seq != w->active.seq) return ERR_OK;
    if (e) w->found_ns = 0;
    return e;
}

/* Each time would cost as much as writing a small record.  And no look helps against a
 * copy that takes the file's place: it lacks what was acknowledged since it was made. */
static enum err wal_look_for_file(struct wal *w, uint64_t now_ns, struct why *why)
{
    enum err e;

    if (w->found_ns > 0 && now_ns - w->found_ns < LOOK_NS) return ERR_OK;
    e = wal_is_there(w, why);
    if (!e) w->found_ns = now_ns;
    return e;
}

static const struct kept *wal_kept_segment(const struct wal *w, uint64_t seq)
{
    uint64_t i = seq - w->kept[0].seq; /* its place, unless some before it are missing */

    if (i >= w->n_kept) i = w->n_kept - 1;
    while (i > 0 && w->kept[i].seq > seq) i--;
    CHECK(w->kept[i].seq == seq);
    return &w->kept[i];
}

static enum err wal_kept_add(struct wal *w, const struct kept *k, struct why *why)
{
    if (w->n_kept == w->cap_kept) {
        size_t cap = w->cap_kept == 0 ? 8 : w->cap_kept * 2;
        struct kept *bigger = realloc(w->kept, cap * sizeof *bigger);
        if (bigger == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        w->kept = bigger;
        w->cap_kept = cap;
    }
    w->kept[w->n_kept++] = *k;
    return ERR_OK;
}

static void wal_count_kept(struct wal *w)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < w->n_kept; i++) bytes += w->kept[i].size;
    atomic_store_explicit(&w->stat_bytes, bytes, memory_order_relaxed);
    atomic_store_explicit(&w->stat_segments, w->n_kept, memory_order_relaxed);
}

/* --- the next segment ------------------------------------------------------------- */

void wal_be_sparing(struct wal *w, bool yes)
{
    atomic_store_explicit(&w->sparing, yes, memory_order_relaxed);
}

static bool wal_is_sparing(const struct wal *w)
{
    return atomic_load_explicit(&w->sparing, memory_order_relaxed);
}

/* Half as much again as the last one: with that, and with preparing no sooner than a
 * segment is three quarters full, zero-filling never writes more than 1.7 times what is
 * used (doubling: 2.7). */
static uint64_t wal_next_size(const struct wal *w)
{
    uint64_t size = SEGMENT_BYTES_FIRST;

    if (w->n_kept > 0 && !wal_is_sparing(w))
        size = segment_round_up(w->kept[w->n_kept - 1].size / 2 * 3, SEGMENT_BLOCK);
    if (size < SEGMENT_BYTES_FIRST) size = SEGMENT_BYTES_FIRST;
    return size < w->segment_bytes ? size : w->segment_bytes;
}

/* Give the prepared file its header and its name. */
static enum err wal_adopt(struct wal *w, struct io_file *file,
                          const struct segment_header *h, const struct kept *k,
                          struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    uint8_t header[SEGMENT_HEADER];
    char path[PATH_MAX_BYTES];
    enum err e;

    wal_segment_path(w, path, k);
    segment_header_encode(header, h);
    e = ops->write(file, 0, header, sizeof header, why);
    if (!e) e = ops->sync(file, why);
    if (!e) e = ops->rename(w->io, w->prepare.path, path, why);
    if (e) return e;
    e = ops->sync_dir(w->io, w->dir, why);
    return e == ERR_NO_SPACE ? ERR_IO : e; /* is there a new segment now, or not? */
}

/* A file for the next segment.  On a disk that is nearly full it is as small as may be.
 */
static enum err wal_take_file(struct wal *w, struct io_file **file, uint64_t *size,
                              uint64_t need, struct why *why)
{
    uint64_t least =
        segment_round_up(SEGMENT_HEADER + RECORD_HEADER + need, SEGMENT_BLOCK);
    enum err e;

    *size = least > wal_next_size(w) ? least : wal_next_size(w);
    if (need >= BULK_BYTES) return prepare_take_sparse(&w->prepare, file, size, why);
    e = prepare_take(&w->prepare, file, size, why);
    if (least < SEGMENT_BYTES_FIRST) least = SEGMENT_BYTES_FIRST;
    if (e != ERR_NO_SPACE || *size <= least) return e;
    *size = least;
    return prepare_take(&w->prepare, file, size, why);
}

/* With everything synced.  True: it is spoiled, and wal_lacks() will say so. */
static bool wal_look_at_newest(struct wal *w)
{
    if (w->given_up || !segment_is_spoiled(&w->active)) return false;
    w->spoiled = w->kept[w->n_kept - 1];
    return true;
}

/* Begin a new segment with room for a record of need bytes behind a batch.  The old
 * one is made durable first: the new one's header says where it ends, and is taken as
 * proof. */
static enum err wal_roll(struct wal *w, uint64_t need, struct why *why)
{
    struct segment_header h = {.first = w->index.last + 1, .term = w->term};
    struct io_file *file = NULL;
    struct kept k;
    bool missing;
    enum err e;

    if (w->n_kept > 0) {
        e = segment_sync(&w->active, why);
        if (!e) e = wal_is_there(w, why);
        if (e) return err_wrap(why, e, "write to the log in %s", w->dir);
        (void)wal_look_at_newest(w);
    }
    /* Of a segment that is missing or could not be read nobody knows where it ends. */
    missing = w->synced.to.seq > w->active.seq;
    h.seq = 1 + (missing ? w->synced.to.seq : w->active.seq);
    h.prev_end = missing || w->given_up ? 0 : w->active.pos;
    h.before_term = index_term(&w->index, w->index.last);
    h.owed_index = w->owed_index;
    h.owed_term = w->owed_term;
    h.loose = w->given_up;
    memcpy(h.vote, w->vote, sizeof h.vote);
    e = wal_take_file(w, &file, &h.size, need, why);
    k = (struct kept){h.seq, h.first, h.size, h.prev_end};
    if (!e) e = wal_adopt(w, file, &h, &k, why);
    if (!e) e = wal_kept_add(w, &k, why);
    if (e) {
        if (file != NULL) w->io->ops->close(file);
        return err_wrap(why, e, "make the next segment of the log in %s", w->dir);
    }
    if (w->window.seq == w->active.seq)
        w->window.seq = 0; /* its file is about to be closed */
    segment_continue(&w->active, file, h.seq, h.size, SEGMENT_HEADER, NULL);
    (void)!wal_is_there(w, NULL);
    w->index.mark_next = true;
    w->flushed_last = w->index.last;
    wal_count_kept(w);
    return ERR_OK;
}

bool wal_lacks(struct wal *w, struct why *why)
{
    char path[PATH_MAX_BYTES];

    if (!w->failed && !w->active.dirty && w->active.synced == w->active.pos &&
        wal_look_at_newest(w)) {
        struct why unused = {0};

        (void)wal_roll(w, 0, &unused); /* so that a snapshot can let it go */
    }
    if (w->spoiled.seq != 0) {
        wal_segment_path(w, path, &w->spoiled);
        w->spoiled.seq = 0;
        (void)why_set(why, ERR_NOT_FOUND, "%s was cut or overwritten, or cannot be read",
                      path);
        return true;
    }
    for (size_t i = 0; i + 1 < w->n_kept; i++) {
        const struct kept *k = &w->kept[i], *next = k + 1;

        wal_segment_path(w, path, k);
        if (io_lacks(w->io, path, next->seq == k->seq + 1 ? next->prev_end : 0, why))
            return true;
    }
    return false;
}

static enum err wal_put(struct wal *w, const struct record *r, struct why *why)
{
    enum err e = ERR_OK;

    if (!segment_fits(&w->active, r->len))
        e = wal_roll(w, segment_record_size(r->len), why);
    if (e) return e;
    e = segment_put(&w->active, r, why);
    if (e) return err_wrap(why, e, "write to the log in %s", w->dir);
    if (w->active.pos > w->active.size / 4 * 3 && r->len < BULK_BYTES &&
        !wal_is_sparing(w))
        prepare_start(&w->prepare, wal_next_size(w));
    return ERR_OK;
}

/* --- recording -------------------------------------------------------------------- */

/* Deflate r's payload if that makes it smaller.  Not being able to is no failure. */
static void wal_compress_payload(struct wal *w, struct record *r)
{
    uLong bound = compressBound(r->len);
    uLongf len;

    if (w->scratch_cap < bound) {
        free(w->scratch);
        w->scratch = malloc(bound);
        w->scratch_cap = w->scratch != NULL ? bound : 0;
    }
    if (w->scratch == NULL) return;
    len = w->scratch_cap;
    /* The fastest level: it stands before the sync that a client waits for. */
    if (compress2(w->scratch, &len, r->payload, r->len, Z_BEST_SPEED) != Z_OK) return;
    if (len >= r->len) return;
    r->kind = RECORD_ENTRY_ZLIB;
    r->raw_len = r->len;
    r->payload = w->scratch;
    r->len = (uint32_t)len;
}

/* Whoever has new entries needs the old ones no more. */
static enum err wal_void_old(struct wal *w, struct why *why)
{
    struct record r = {
        .kind = RECORD_RESET, .index = w->index.last, .term = w->index.before_term};
    enum err e = wal_put(w, &r, why);

    if (!e) w->given_up = false;
    return e;
}

static enum err wal_append_entry(struct wal *w, const struct raft_entry *entry,
                                 struct why *why)
{
    struct record r = {.kind = RECORD_ENTRY,
                       .type = entry->type,
                       .index = entry->index,
                       .term = entry->term};
    uint64_t offset;
    enum err e;

    if (entry->payload != NULL) {
        r.payload = entry->payload->data;
        r.len = entry->payload->len;
    }
    if (w->compress_above > 0 && r.len >= w->compress_above &&
        (w->plain_type == 0 || r.type != w->plain_type))
        wal_compress_payload(w, &r);
    /* Asked afterwards: wal_put() may have begun a new segment. */
    e = wal_put(w, &r, why);
    if (e) return e;
    offset = w->active.pos - segment_record_size(r.len);
    e = index_add(&w->index, entry->term, w->active.seq, offset);
    return e ? why_set(why, e, "out of memory") : ERR_OK;
}

enum err wal_append(struct wal *w, const struct raft_entry *entries, size_t n,
                    struct why *why)
{
    struct why cause = {0};
    enum err e = ERR_OK;

    if (w->failed) return wal_refuse(w, why);
    for (size_t i = 0; i < n; i++)
        if (entries[i].index != w->index.last + 1 + i)
            return why_set(why, ERR_INVALID,
                           "entry %" PRIu64
                           " does not follow the last in the log, %" PRIu64,
                           entries[i].index, w->index.last + i);
    if (w->given_up && n > 0) e = wal_void_old(w, &cause);
    for (size_t i = 0; i < n && !e; i++) e = wal_append_entry(w, &entries[i], &cause);
    if (w->scratch_cap > SCRATCH_KEPT_BYTES) { /* a big entry needed it; do not keep it */
        free(w->scratch);
        w->scratch = NULL;
        w->scratch_cap = 0;
    }
    if (e) return wal_fail(w, e, &cause, why);
    atomic_fetch_add_explicit(&w->stat_appends, n, memory_order_relaxed);
    return ERR_OK;
}

static enum err wal_put_or_fail(struct wal *w, const struct record *r, struct why *why)
{
    struct why cause = {0};
    enum err e = wal_put(w, r, &cause);

    return e ? wal_fail(w, e, &cause, why) : ERR_OK;
}

enum err wal_save_hard(struct wal *w, uint64_t term, const char *vote, struct why *why)
{
    size_t len = strlen(vote);
    struct record r = {.kind = RECORD_HARD,
                       .term = term,
                       .payload = (const uint8_t *)vote,
                       .len = (uint32_t)len};
    enum err e;

    if (w->failed) return wal_refuse(w, why);
    if (len > RAFT_ID_MAX) return why_set(why, ERR_TOO_BIG, "a vote of %zu bytes", len);
    e = wal_put_or_fail(w, &r, why);
    if (e) return e;
    w->term = term;
    memmove(w->vote, vote, len); /* it may be the one that was */
    memset(w->vote + len, 0, sizeof w->vote - len);
    w->vote_new = true;
    return ERR_OK;
}

enum err wal_truncate_from(struct wal *w, uint64_t from, struct why *why)
{
    struct record r = {.kind = RECORD_TRUNCATE, .index = from};
    enum err e;

    if (w->failed) return wal_refuse(w, why);
    if (from > w->index.last) return ERR_OK;
    if (from < w->index.first)
        return why_set(why, ERR_INVALID,
                       "entries from %" PRIu64
                       " on cannot be removed: the log begins at %" PRIu64,
                       from, w->index.first);
    r.term = index_term(&w->index, from - 1);
    e = wal_put_or_fail(w, &r, why);
    if (e) return e;
    index_truncate(&w->index, from, r.term);
    if (w->flushed_last >= from) w->flushed_last = from - 1;
    return ERR_OK;
}

enum err wal_reset(struct wal *w, uint64_t index, uint64_t term, struct why *why)
{
    struct record r = {.kind = RECORD_RESET, .index = index, .term = term};
    enum err e;

    if (w->failed) return wal_refuse(w, why);
    if (index > LOG_NUMBER_MAX)
        return why_set(why, ERR_INVALID, "an index of %" PRIu64, index);
    if (w->given_up && index == w->index.last && term == w->index.before_term)
        return ERR_OK; /* so it is, until there are entries */
    e = wal_put_or_fail(w, &r, why);
    if (e) return e;
    w->given_up = false;
    index_reset(&w->index, index, term);
    w->flushed_last = index;
    w->drop_seq = w->active.seq;
    return ERR_OK;
}

/* --- letting go ------------------------------------------------------------------- */

/* Oldest first, each one's going synced before the next: a crash must not leave a gap. */
static enum err wal_drop_segments(struct wal *w, struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    char path[PATH_MAX_BYTES];
    enum err e = wal_is_there(w, why);

    if (e) return e;
    while (w->kept[0].seq < w->drop_seq) {
        if (w->window.seq == w->kept[0].seq) {
            ops->close(w->window.file);
            w->window.seq = 0;
        }
        wal_segment_path(w, path, &w->kept[0]);
        e = ops->unlink(w->io, path, why);
        if (e && e != ERR_NOT_FOUND) return e;
        e = ops->sync_dir(w->io, w->dir, why);
        if (e) return e;
        memmove(w->kept, w->kept + 1, --w->n_kept * sizeof *w->kept);
    }
    index_drop(&w->index, w->drop_seq);
    wal_count_kept(w);
    return ERR_OK;
}

enum err wal_drop_before(struct wal *w, uint64_t index, struct why *why)
{
    struct why cause = {0};
    enum err e;

    if (w->failed) return wal_refuse(w, why);
    /* What lies in a segment and still counts is less than the first index of its
     * successor. */
    for (size_t i = 1; i < w->n_kept && w->kept[i].first <= index; i++)
        if (w->drop_seq < w->kept[i].seq) w->drop_seq = w->kept[i].seq;
    /* Else the next sync does it: what replaces the old entries must be durable first. */
    if (w->active.pos != w->active.synced || w->kept[0].seq >= w->drop_seq) return ERR_OK;
    e = wal_drop_segments(w, &cause);
    return e ? wal_fail(w, e, &cause, why) : ERR_OK;
}

void wal_keep_members(struct wal *w, const struct blob *config)
{
    struct why why = {0};

    if (w->members == NULL) (void)!members_load(&w->members, w->io, w->dir, NULL);
    if (w->members && w->members->len == config->len &&
        memcmp(w->members->data, config->data, config->len) == 0)
        return;
    blob_unref(w->members);
    w->members = NULL;
    /* The note is never older than the list: wal_knows_enough(). */
    if (synced_keep(&w->synced, w->io, &why) == ERR_OK &&
        members_save(w->io, w->dir, config, &why) == ERR_OK) {
        w->members = blob_copy(config->data, config->len);
    } else {
        members_spoil(w->io, w->dir);
        logger_warn(w->logger, "wal", "cannot note who the members are: %s", why.text);
    }
}

static void wal_note_synced(struct wal *w)
{
    struct synced_to to = {.seq = w->active.seq,
                           .end = w->active.synced,
                           .index = w->index.last,
                           .term = index_term(&w->index, w->index.last),
                           .vote_term = w->term,
                           .vote_known = true};

    memcpy(to.vote, w->vote, sizeof to.vote);
    if (w->given_up || w->owed_term > to.term ||
        (w->owed_term == to.term && w->owed_index > to.index)) {
        to.index = w->owed_index;
        to.term = w->owed_term;
    }
    synced_note(&w->synced, w->io, &to);
}

/* Before anybody hears of it.  A disk that copies on write may have no room for that,
 * either: the next sync tries again. */
static enum err wal_keep_vote(struct wal *w, struct why *why)
{
    enum err e = w->vote_new ? synced_keep(&w->synced, w->io, why) : ERR_OK;

    if (!e) w->vote_new = false;
    return e;
}

enum err wal_sync(struct wal *w, struct why *why)
{
    struct why cause = {0};
    bool needed = w->active.pos != w->active.synced;
    uint64_t begun_ns;
    enum err e;

    if (w->failed) return wal_refuse(w, why);
    begun_ns = w->metrics && needed ? clock_mono_ns(w->clock) : 0;
    e = segment_sync(&w->active, &cause);
    if (!e) w->flushed_last = w->index.last;
    /* What went into a file that is gone is not acknowledged, and not missed at a start. */
    if (!e) e = wal_look_for_file(w, begun_ns, &cause);
    if (!e) wal_note_synced(w);
    if (!e) e = wal_keep_vote(w, &cause);
    if (w->metrics && needed)
        metrics_time(w->metrics, TIMER_wal_sync, clock_mono_ns(w->clock) - begun_ns);
    if (e) err_wrap(&cause, e, "write to the log in %s", w->dir);
    if (!e && w->kept[0].seq < w->drop_seq) e = wal_drop_segments(w, &cause);
    if (e) return wal_fail(w, e, &cause, why);
    atomic_fetch_add_explicit(&w->stat_syncs, needed, memory_order_relaxed);
    atomic_store_explicit(&w->stat_written, w->active.written_bytes,
                          memory_order_relaxed);
    return ERR_OK;
}

void wal_time_syncs(struct wal *w, struct metrics *m, const struct clock *clock)
{
    w->metrics = m;
    w->clock = clock;
}

/* --- reading ---------------------------------------------------------------------- */

static enum err wal_window_open(struct wal *w, uint64_t seq, struct why *why)
{
    struct window *win = &w->window;
    char path[PATH_MAX_BYTES];
    enum err e;

    if (win->seq == seq) return ERR_OK;
    if (win->seq != 0 && win->seq != w->active.seq) w->io->ops->close(win->file);
    win->seq = 0;
    win->len = 0;
    win->file = w->active.file;
    if (seq != w->active.seq) {
        wal_segment_path(w, path, wal_kept_segment(w, seq));
        e = w->io->ops->open(w->io, &win->file, path, IO_READ, why);
        if (e == ERR_NOT_FOUND) return why_set(why, ERR_CORRUPT, "%s is missing", path);
        if (e) return e;
    }
    win->seq = seq;
    return ERR_OK;
}

static void wal_window_close(struct wal *w)
{
    if (w->window.seq != 0 && w->window.seq != w->active.seq)
        w->io->ops->close(w->window.file);
    free(w->window.buf);
    memset(&w->window, 0, sizeof w->window);
}

/* Have the bytes [offset, offset + need) of the open segment in memory, as far as there
 * are any. */
static enum err wal_window_fill(struct wal *w, uint64_t offset, size_t need,
                                struct why *why)
{
    struct window *win = &w->window;

    if (offset >= win->at && offset - win->at <= win->len &&
        need <= win->len - (offset - win->at))
        return ERR_OK;
    if (win->cap < need || win->cap == 0) {
        size_t cap = need > WINDOW_BYTES ? need : WINDOW_BYTES;
        uint8_t *bigger = realloc(win->buf, cap);
        if (bigger == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        win->buf = bigger;
        win->cap = cap;
    }
    win->at = offset;
    return w->io->ops->read(win->file, offset, win->buf, win->cap, &win->len, why);
}

/* The record at offset of a segment; its payload lies in the window. */
static enum err wal_window_record(struct wal *w, const struct log_mark *at,
                                  struct record *r, struct why *why)
{
    struct window *win = &w->window;
    const struct kept *k = wal_kept_segment(w, at->seq);
    uint64_t size = RECORD_HEADER, left = k->size - at->offset;
    char name[SEGMENT_NAME_MAX];
    enum err e = wal_window_open(w, at->seq, why);

    if (!e && size <= left) e = wal_window_fill(w, at->offset, (size_t)size, why);
    if (e) return e;
    if (size <= left && win->at + win->len >= at->offset + size) {
        size = segment_record_peek_size(win->buf + (at->offset - win->at));
        if (size > 0 && size <= left)
            e = wal_window_fill(w, at->offset, (size_t)size, why);
        if (e) return e;
    }
    left = win->at + win->len - at->offset;
    if (segment_record_decode(r, segment_record_seed(at->seq),
                              win->buf + (at->offset - win->at), left))
        return ERR_OK;
    segment_name(name, k->first, k->seq);
    return why_set(why, ERR_CORRUPT, "%s/%s: offset %" PRIu64 ": a record is damaged",
                   w->dir, name, at->offset);
}

static enum err wal_inflate_payload(struct blob **out, const struct record *r,
                                    struct why *why)
{
    uLongf len = r->raw_len;

    /* A CRC is no reason to believe a length before allocating it. */
    if (r->raw_len / ZLIB_RATIO_MAX > r->len)
        return why_set(why, ERR_CORRUPT, "entry %" PRIu64 " cannot be decompressed",
                       r->index);
    *out = blob_new(r->raw_len);
    if (*out == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (uncompress((*out)->data, &len, r->payload, r->len) != Z_OK || len != r->raw_len)
        return why_set(why, ERR_CORRUPT, "entry %" PRIu64 " cannot be decompressed",
                       r->index);
    (*out)->len = r->raw_len;
    return ERR_OK;
}

/* entry->payload is the caller's to drop, also on failure. */
static enum err wal_entry_of_record(struct raft_entry *entry, const struct record *r,
                                    struct why *why)
{
    *entry = (struct raft_entry){.index = r->index, .term = r->term, .type = r->type};
    if (r->kind == RECORD_ENTRY_ZLIB) return wal_inflate_payload(&entry->payload, r, why);
    if (r->len == 0) return ERR_OK;
    entry->payload = blob_copy(r->payload, r->len);
    return entry->payload == NULL ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}

typedef enum err each_entry(const struct raft_entry *e, void *arg, struct why *why);

static enum err wal_read_entries(struct wal *w, uint64_t from, uint64_t to,
                                 size_t max_bytes, each_entry *each, void *arg,
                                 struct why *why)
{
    size_t mark = index_find(&w->index, from);
    struct log_mark at = w->index.marks[mark];
    size_t given = 0;
    enum err e = ERR_OK;

    w->window.len = 0; /* what it holds of the active segment may be old */
    while (!e && at.index <= to) {
        struct raft_entry entry;
        struct record r;
        size_t len;

        if (mark + 1 < w->index.n_marks && w->index.marks[mark + 1].index == at.index)
            at = w->index.marks[++mark];
        e = wal_window_record(w, &at, &r, why);
        if (e) return e;
        at.offset += segment_record_size(r.len);
        if (r.kind != RECORD_ENTRY && r.kind != RECORD_ENTRY_ZLIB) continue;
        if (r.index != at.index)
            return why_set(why, ERR_CORRUPT,
                           "entry %" PRIu64 " stands where entry %" PRIu64 " belongs",
                           r.index, at.index);
        if (at.index++ < from) continue;
        len = r.kind == RECORD_ENTRY_ZLIB ? r.raw_len : r.len;
        if (r.index > from && len > max_bytes - given) break;
        given += len < max_bytes - given ? len : max_bytes - given;
        e = wal_entry_of_record(&entry, &r, why);
        if (!e) e = each(&entry, arg, why);
        blob_unref(entry.payload);
    }
    return e;
}

/* Reading has failed between two marks, or behind the last: nobody gets past that. */
static void wal_note_unreadable(struct wal *w, uint64_t from, const struct why *why)
{
    size_t next = index_find(&w->index, from) + 1;

    w->damaged_to =
        next < w->index.n_marks ? w->index.marks[next].index - 1 : w->index.last;
    if (w->damaged_to <= w->damage_told) return;
    w->damage_told = w->damaged_to;
    atomic_fetch_add_explicit(&w->stat_damaged, 1, memory_order_relaxed);
    logger_warn(w->logger, "wal",
                "entries %" PRIu64 " to %" PRIu64
                " cannot be read; whoever needs them gets a snapshot: %s",
                from, w->damaged_to, why->text);
}

uint64_t wal_damaged_to(const struct wal *w)
{
    return w->damaged_to;
}

enum err wal_read(struct wal *w, uint64_t from, uint64_t to, size_t max_bytes,
                  each_entry *each, void *arg, struct why *why)
{
    struct why cause = {0};
    enum err e;

    if (w->failed) return wal_refuse(w, why);
    if (from < w->index.first || from > w->index.last || to < from)
        return why_set(why, ERR_NOT_FOUND,
                       "entry %" PRIu64 " is not in the log, which holds %" PRIu64
                       " to %" PRIu64,
                       from, w->index.first, w->index.last);
    if (to > w->index.last) to = w->index.last;
    if (to > w->flushed_last) {
        e = segment_flush(&w->active, &cause);
        if (e) return wal_fail(w, e, &cause, why);
        w->flushed_last = w->index.last;
    }
    w->damaged_to = 0;
    e = wal_read_entries(w, from, to, max_bytes, each, arg, &cause);
    if (e == ERR_CORRUPT || e == ERR_IO) wal_note_unreadable(w, from, &cause);
    if (e && why) *why = cause;
    if (w->window.cap > WINDOW_BYTES) { /* a big entry needed it; do not keep it */
        free(w->window.buf);
        w->window.buf = NULL;
        w->window.cap = w->window.len = 0;
    }
    return e;
}

/* --- opening ---------------------------------------------------------------------- */

struct listing {
    struct wal *w;
    bool leftover; /* of a segment that was being prepared */
    enum err e;
};

static void wal_on_name(const char *name, void *arg)
{
    struct listing *l = arg;
    struct kept k = {0};

    if (strcmp(name, PREPARE_NAME) == 0) l->leftover = true;
    if (strcmp(name, PILE_NAME) == 0) l->w->has_pile = true;
    if (strcmp(name, PILE_NAME_NEW) == 0) l->w->has_new_pile = true;
    if (!segment_name_parse(name, &k.first, &k.seq)) return;
    if (!l->e) l->e = wal_kept_add(l->w, &k, NULL);
}

static int wal_by_seq(const void *a, const void *b)
{
    const struct kept *x = a, *y = b;

    return x->seq < y->seq ? -1 : x->seq > y->seq;
}

/* Which segments are there? */
static enum err wal_list_segments(struct wal *w, bool *leftover, struct why *why)
{
    struct listing l = {.w = w};
    enum err e = w->io->ops->list(w->io, w->dir, wal_on_name, &l, why);

    if (e) return e == ERR_NOT_FOUND ? ERR_OK : e;
    if (l.e) return why_set(why, l.e, "out of memory");
    *leftover = l.leftover;
    if (w->n_kept == 0) return ERR_OK;
    qsort(w->kept, w->n_kept, sizeof *w->kept, wal_by_seq);
    for (size_t i = 1; i < w->n_kept; i++)
        if (w->kept[i].seq == w->kept[i - 1].seq)
            return why_set(why, ERR_INVALID, "%s: segment %" PRIu64 " is there twice",
                           w->dir, w->kept[i].seq);
    return ERR_OK;
}

struct bytes {     /* a file in memory */
    uint8_t *data; /* owned */
    size_t len, cap;
    uint64_t unread_to; /* as in segment_bytes */
    struct why unread;
};

/* Of a failing disk, what it still gives. */
static void wal_read_pieces(struct wal *w, struct io_file *file, size_t size,
                            struct bytes *out)
{
    size_t got;

    for (size_t at = 0; at < size; at += READ_PIECE) {
        size_t n = size - at < READ_PIECE ? size - at : READ_PIECE;

        if (w->io->ops->read(file, at, out->data + at, n, &got, &out->unread) == ERR_OK) {
            memset(out->data + at + got, 0, n - got);
            continue;
        }
        memset(out->data + at, 0xff, n); /* begins no record */
        out->unread_to = at + n;
    }
    out->len = size;
}

static enum err wal_read_file(struct wal *w, const struct kept *k, uint64_t limit,
                              struct bytes *out, struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    char path[PATH_MAX_BYTES];
    struct io_file *file = NULL;
    uint64_t size = 0;
    enum err e;

    wal_segment_path(w, path, k);
    out->unread_to = 0;
    e = ops->open(w->io, &file, path, IO_READ, why);
    if (!e) e = ops->size(file, &size, why);
    if (size > limit) size = limit;
    if (!e && (size > out->cap || out->data == NULL)) {
        free(out->data);
        out->data = malloc(size > 0 ? size : 1);
        out->cap = out->data != NULL ? size : 0;
        if (out->data == NULL) e = why_set(why, ERR_NOMEM, "out of memory");
    }
    out->len = 0;
    if (!e && size > 0 &&
        ops->read(file, 0, out->data, size, &out->len, &out->unread) != ERR_OK)
        wal_read_pieces(w, file, size, out);
    ops->close(file);
    return e;
}

struct placed { /* a segment among the others, for recovery */
    struct segment_place at;
    struct why bad;
};

/* Is the segment the one that its name says?  If that cannot be told, its name is
 * believed. */
static enum err wal_read_header(struct wal *w, struct kept *k, struct placed *p,
                                struct bytes *bytes, struct why *why)
{
    struct segment_header *h = &p->at.header;
    enum err e = wal_read_file(w, k, SEGMENT_HEADER, bytes, why);

    if (e) return e;
    if (bytes->unread_to > 0)
        e = why_set(&p->bad, ERR_CORRUPT, "offset 0: %s", bytes->unread.text);
    else
        e = segment_header_decode(h, bytes->data, bytes->len, &p->bad);
    if (e == ERR_UNSUPPORTED) return why_set(why, e, "%s", p->bad.text);
    if (!e && (h->seq != k->seq || h->first != k->first))
        return why_set(
            why, ERR_INVALID,
            "offset 0: the file has been renamed: its header is that of segment "
            "%" PRIu64,
            h->seq);
    if (e) {
        *h = (struct segment_header){
            .seq = k->seq, .first = k->first, .size = SEGMENT_SIZE_MAX};
        p->at.bad = &p->bad;
    }
    k->size = h->size;
    k->prev_end = h->prev_end;
    return ERR_OK;
}

static enum err wal_blame_segment(const struct wal *w, const struct kept *k, enum err e,
                                  struct why *why)
{
    char path[PATH_MAX_BYTES];

    wal_segment_path(w, path, k);
    return err_wrap(why, e, "%s", path);
}

/* Replay all segments, oldest first; bytes is the last one's content then. */
static enum err wal_replay_segments(struct wal *w, struct recovered *r,
                                    struct placed *places, struct bytes *bytes,
                                    struct why *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < w->n_kept && !e; i++) {
        e = wal_read_header(w, &w->kept[i], &places[i], bytes, why);
        if (e) return wal_blame_segment(w, &w->kept[i], e, why);
        if (i > 0 && w->kept[i].seq == w->kept[i - 1].seq + 1)
            places[i - 1].at.end = w->kept[i].prev_end;
    }
    places[w->n_kept - 1].at.last = true;
    for (size_t i = 0; i < w->n_kept; i++) {
        struct segment_bytes b;

        e = wal_read_file(w, &w->kept[i], UINT64_MAX, bytes, why);
        if (e) return wal_blame_segment(w, &w->kept[i], e, why);
        if (places[i].at.bad) { /* the file's size is what is left to believe */
            uint64_t size = segment_round_up(bytes->len, SEGMENT_BLOCK);

            if (size < SEGMENT_BYTES_MIN) size = SEGMENT_BYTES_MIN;
            w->kept[i].size = places[i].at.header.size = size;
        }
        b = (struct segment_bytes){bytes->data, bytes->data, bytes->len, bytes->unread_to,
                                   bytes->unread.text};
        if (recover_segment(r, &places[i].at, &b))
            return why_set(why, ERR_NOMEM, "out of memory");
    }
    recover_end(r);
    return ERR_OK;
}

/* In the files it is as it was. */
static enum err wal_write_mended(struct wal *w, const struct recovered *r,
                                 struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    enum err e = ERR_OK;

    for (size_t i = 0; i < r->n_mended && !e; i++) {
        const struct mended *m = &r->mended[i];
        struct io_file *file = NULL;
        char path[PATH_MAX_BYTES];

        wal_segment_path(w, path, wal_kept_segment(w, m->seq));
        e = ops->open(w->io, &file, path, IO_WRITE, why);
        if (!e) e = ops->write(file, m->offset, &m->byte, 1, why);
        if (!e) e = ops->sync(file, why);
        ops->close(file);
        if (e) return err_wrap(why, e, "%s", path);
    }
    return ERR_OK;
}

/* What was accepted may be in the page cache alone, left there by a process that died or
 * whose sync failed: write the batch that nobody vouches for again, erase what follows
 * it, and sync. */
static enum err wal_settle_tail(struct wal *w, const struct recovered *r,
                                struct bytes *bytes, struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    const struct kept *k = &w->kept[w->n_kept - 1];
    uint64_t from = r->batch / SEGMENT_BLOCK * SEGMENT_BLOCK;
    uint64_t to = segment_round_up(r->end + r->junk, SEGMENT_BLOCK);
    struct io_file *file = NULL;
    char path[PATH_MAX_BYTES];
    enum err e;

    wal_segment_path(w, path, k);
    if (to > bytes->len) to = bytes->len;
    memset(bytes->data + r->end, 0, (size_t)r->junk);
    e = ops->open(w->io, &file, path, IO_WRITE, why);
    if (!e && to > from)
        e = ops->write(file, from, bytes->data + from, (size_t)(to - from), why);
    if (!e) e = ops->sync(file, why);
    if (!e && bytes->len < k->size) /* zeroes were cut off */
        e = prepare_zero(w->io, file, bytes->len, k->size, NULL, why);
    if (!e) e = ops->sync_dir(w->io, w->dir, why);
    if (e) {
        ops->close(file);
        return err_wrap(why, e, "%s", path);
    }
    segment_continue(&w->active, file, k->seq, k->size, r->end,
                     bytes->data + r->end / SEGMENT_BLOCK * SEGMENT_BLOCK);
    if (r->junk > 0)
        logger_warn(w->logger, "wal",
                    "%s: cut off %" PRIu64 " bytes at offset %" PRIu64
                    ", a write that a crash interrupted",
                    path, r->junk, r->end);
    return ERR_OK;
}

/* The last segment stays as it is, and the next record begins another.  If others are to
 * bring back what is lost, the proof that it was there must be durable: it may be in the
 * page cache alone, too. */
static enum err wal_leave_tail(struct wal *w, const struct recovered *r,
                               const struct bytes *bytes, bool owed, struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    const struct kept *k = &w->kept[w->n_kept - 1];
    uint64_t from = r->batch / SEGMENT_BLOCK * SEGMENT_BLOCK;
    struct io_file *file = NULL;
    char path[PATH_MAX_BYTES];
    enum err e;

    wal_segment_path(w, path, k);
    e = ops->open(w->io, &file, path, owed ? IO_WRITE : IO_READ, why);
    if (!e && owed && bytes->unread_to == 0 && r->end > from)
        e = ops->write(file, from, bytes->data + from, (size_t)(r->end - from), why);
    if (!e && owed) e = ops->sync(file, why);
    if (!e && owed) e = synced_keep(&w->synced, w->io, why);
    if (e) {
        ops->close(file);
        return err_wrap(why, e, "%s", path);
    }
    segment_continue(&w->active, file, k->seq, r->end, r->end,
                     bytes->data + r->end / SEGMENT_BLOCK * SEGMENT_BLOCK);
    return ERR_OK;
}

/* --- what is damaged -------------------------------------------------------------- */

static void wal_describe_damage(const struct wal *w, const struct recovered *r,
                                struct why *out)
{
    char path[PATH_MAX_BYTES];

    wal_segment_path(w, path, wal_kept_segment(w, r->damage.seq));
    (void)why_set(out, ERR_CORRUPT, "%s: %s", path, r->damage.why.text);
}

/* No entry is lost: it was none, or a snapshot holds it.  Segments before the first entry
 * that is used are of no use. */
static enum err wal_pass_over_damage(struct wal *w, const struct recovered *r,
                                     struct why *why)
{
    struct why what;

    wal_describe_damage(w, r, &what);
    logger_warn(w->logger, "wal", "%s; no entry is lost by that", what.text);
    w->drop_seq = w->index.n_marks > 0 ? w->index.marks[0].seq : r->seq;
    return w->kept[0].seq < w->drop_seq ? wal_drop_segments(w, why) : ERR_OK;
}

/* Entries are lost that others may have counted on. */
static void wal_owe(struct wal *w, const struct recovered *r, uint64_t held_term)
{
    uint64_t term = r->end_term > 0 ? r->end_term : w->term;

    if (term > w->owed_term || (term == w->owed_term && r->end_index > w->owed_index)) {
        w->owed_term = term;
        w->owed_index = r->end_index;
    }
    index_reset(&w->index, r->held_to, held_term);
    w->flushed_last = r->held_to;
    w->given_up = true;
}

static enum err wal_settle_loss(struct wal *w, const struct wal_options *o,
                                struct recovered *r, const struct bytes *bytes,
                                struct wal_found *found, struct why *why)
{
    enum err e;

    memcpy(found->vote, r->vote, sizeof found->vote);
    found->lost_from = (r->index.last > r->held_to ? r->index.last : r->held_to) + 1;
    if (o->loss == WAL_LOSS_REFUSED) {
        wal_describe_damage(w, r, why);
        return ERR_CORRUPT;
    }
    e = wal_write_mended(w, r, why);
    if (!e) e = wal_leave_tail(w, r, bytes, o->loss == WAL_LOSS_OWED, why);
    if (o->loss == WAL_LOSS_ACCEPTED)
        w->owed_index = w->owed_term = 0;
    else
        wal_owe(w, r, o->held_term);
    return e;
}

/* --- what has been pieced together ------------------------------------------------ */

void wal_wants_pieces(const struct wal *w, uint64_t *index, uint64_t *term)
{
    bool wants = !w->pile_refused && w->owed_index > w->index.last &&
                 w->owed_term >= index_term(&w->index, w->index.last) &&
                 w->owed_term <= w->term;

    *index = wants ? w->owed_index : 0;
    *term = wants ? w->owed_term : 0;
}

/* append: else they are only tried, before the old ones are given up. */
static enum err wal_read_pile(struct wal *w, struct pile *pile, size_t n, bool append,
                              struct why *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < n && !e; i++) {
        struct raft_entry entry = {0};
        struct record r;

        e = pile_read(pile, i, &r, why);
        if (!e) e = wal_entry_of_record(&entry, &r, why);
        if (!e && append) e = wal_append(w, &entry, 1, why);
        blob_unref(entry.payload);
    }
    return e;
}

/* The log may have changed since the pile was kept, and may have some of it already. */
static enum err wal_append_pile(struct wal *w, struct pile **pile,
                                struct wal_found *found, struct why *why)
{
    struct piece_span span = {.after_index = w->index.last,
                              .after_term = index_term(&w->index, w->index.last)};
    struct why cause = {.text = "they are not all that the log lacks"};
    struct piece_gap gap;
    size_t n;
    enum err e = pile_load(pile, w->io, w->dir, &cause);

    wal_wants_pieces(w, &span.last_index, &span.last_term);
    if (span.last_index == 0) return ERR_OK;
    n = (size_t)(span.last_index - span.after_index);
    if (!e) e = pile_chain(*pile, &span, &gap);
    if (!e) e = wal_read_pile(w, *pile, n, false, &cause);
    if (e == ERR_NOMEM) return why_set(why, e, "out of memory");
    if (e) {
        logger_warn(w->logger, "wal",
                    "the entries that were pieced together are of no use: %s",
                    cause.text);
        w->pile_refused = true;
        return ERR_OK;
    }
    /* In a sync of its own: entries that a crash tears would seem to be more of what is lost. */
    if (w->given_up) e = wal_void_old(w, why);
    if (!e) e = wal_sync(w, why);
    if (!e) e = wal_read_pile(w, *pile, n, true, why);
    if (!e) e = wal_sync(w, why);
    if (e) return err_wrap(why, e, "take up the entries in %s/" PILE_NAME, w->dir);
    logger_info(w->logger, "wal", "the log is whole again, up to entry %" PRIu64,
                span.last_index);
    found->lost_from = 0;
    return ERR_OK;
}

static enum err wal_take_up_pile(struct wal *w, struct wal_found *found, struct why *why)
{
    struct pile *pile = NULL;
    enum err e;

    if (w->has_new_pile && pile_begin(&pile, w->io, w->dir, NULL) == ERR_OK)
        pile_discard(pile);
    if (!w->has_pile) return ERR_OK;
    e = wal_append_pile(w, &pile, found, why);
    if (e)
        pile_close(pile);
    else
        pile_discard(pile);
    return e;
}

/* --- all of it -------------------------------------------------------------------- */

/* A vote may be among what is damaged, in a term that is not known either. */
static void wal_leap(struct wal *w, uint64_t held_term)
{
    uint64_t last = index_term(&w->index, w->index.last);

    if (w->term < last) w->term = last;
    if (w->term < held_term) w->term = held_term;
    if (!w->never_votes) w->term += TERM_LEAP;
    memset(w->vote, 0, sizeof w->vote);
}

enum err wal_forsake_votes(struct wal *w, uint64_t known, uint64_t *term, struct why *why)
{
    enum err e;

    wal_leap(w, known);
    *term = w->term;
    e = wal_save_hard(w, w->term, "", why);
    return e ? e : wal_sync(w, why);
}

static void wal_note_config(const struct record *r, uint64_t before_term, void *arg)
{
    struct wal_found *found = arg;

    (void)before_term;
    if (r->type != RAFT_ENTRY_CONFIG || r->kind != RECORD_ENTRY) return;
    blob_unref(found->config);
    found->config = blob_copy(r->payload, r->len);
}

static enum err wal_settle(struct wal *w, const struct wal_options *o,
                           struct recovered *r, struct bytes *bytes,
                           struct wal_found *found, struct why *why)
{
    enum err e;

    w->index = r->index; /* moves */
    w->term = r->term;
    memcpy(w->vote, r->vote, sizeof w->vote);
    w->flushed_last = w->index.last;
    w->owed_index = r->owed_index;
    w->owed_term = r->owed_term;
    found->cut_bytes = r->junk;
    found->damaged = r->damaged;
    atomic_store_explicit(&w->stat_damaged, r->damaged, memory_order_relaxed);
    /* Or nobody knows how much is owed: then a new leader's first entry has to pay. */
    if (r->vote_lost || (r->gap && r->end_term == 0)) wal_leap(w, o->held_term);
    if (r->gap) return wal_settle_loss(w, o, r, bytes, found, why);
    e = wal_write_mended(w, r, why);
    if (!e) e = wal_settle_tail(w, r, bytes, why);
    if (r->closed) w->active.size = w->active.pos; /* the next record begins another */
    /* It may stand in what is damaged. */
    if (!e && r->damaged > 0) e = wal_save_hard(w, w->term, w->vote, why);
    if (!e && r->damaged > 0) e = wal_sync(w, why);
    if (!e && r->damaged > 0) e = wal_pass_over_damage(w, r, why);
    return e;
}

static enum err wal_recover(struct wal *w, const struct wal_options *o,
                            struct wal_found *found, struct why *why)
{
    struct placed *places = calloc(w->n_kept, sizeof *places);
    struct bytes bytes = {0};
    struct recovered r;
    enum err e;

    if (places == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    recovered_init(&r);
    r.held_to = o->held_to;
    r.synced = w->synced.to;
    r.met = wal_note_config;
    r.arg = found;
    e = wal_replay_segments(w, &r, places, &bytes, why);
    if (e)
        recovered_fini(&r);
    else
        e = wal_settle(w, o, &r, &bytes, found, why);
    wal_count_kept(w);
    free(places);
    free(bytes.data);
    return e;
}

/* The log may have gone further than the note says, if the power has failed.  But of two
 * voters nothing was committed since without the other one, and whoever else has an entry
 * that far and of that term, which is the last that this node knew, got it from the same
 * leader, with all before it. */
static bool wal_knows_enough(const struct wal *w, const struct wal_options *o)
{
    const struct synced_to *to = &w->synced.to;

    return o->one_of_two && to->index > 0 && to->term == to->vote_term &&
           to->term >= o->held_term && to->index >= o->held_to;
}

/* There is a snapshot, a list of members or a note, so there was a log. */
static enum err wal_miss_log(struct wal *w, const struct wal_options *o,
                             struct wal_found *found, struct why *why)
{
    found->lost_from = o->held_to + 1;
    if (o->loss == WAL_LOSS_REFUSED)
        return why_set(why, ERR_CORRUPT, "%s: the files of the log are missing%s", w->dir,
                       found->used ? " what was written to them" : "");
    index_reset(&w->index, o->held_to, o->held_term);
    if (o->voteless) {
        w->term = o->held_term;
        return ERR_OK;
    }
    if (w->term < w->synced.to.vote_term) w->term = w->synced.to.vote_term;
    wal_leap(w, o->held_term);
    if (o->loss != WAL_LOSS_OWED) return ERR_OK;
    /* Or nobody knows how much is owed: then a new leader's first entry has to pay. */
    w->owed_index = wal_knows_enough(w, o) ? w->synced.to.index : 0;
    w->owed_term = w->owed_index ? w->synced.to.term : w->term;
    return ERR_OK;
}

/* Members are listed only once a log is durable that names them.  So there was one, also
 * if the list is damaged. */
static enum err wal_find_members(struct wal *w, bool *listed, struct why *why)
{
    enum err e = members_load(&w->members, w->io, w->dir, why);

    *listed = e == ERR_CORRUPT || w->members != NULL;
    /* Whoever has a log can do without. */
    return e == ERR_CORRUPT || w->n_kept > 0 ? ERR_OK : e;
}

/* The files are there, and there is nothing in them. */
static bool wal_is_empty(const struct wal *w, const struct wal_found *found)
{
    return w->index.last == 0 && w->index.first <= 1 && w->term == 0 && !found->lost_from;
}

static void wal_tell_members(struct wal *w, struct wal_found *found)
{
    if (found->lost_from && w->members == NULL) return;
    blob_unref(found->config);
    found->config = found->lost_from ? blob_ref(w->members) : NULL;
}

/* From here on it is known what is synced.  What is lost stays known as it was, until
 * something is written. */
static void wal_begin_noting(struct wal *w, bool lost)
{
    struct why why = {0};
    enum err e = synced_make(&w->synced, w->io, w->dir, &why);

    if (!lost) wal_note_synced(w);
    /* A crash may have come between a vote and its note. */
    w->vote_new = !lost;
    if (!e) e = wal_keep_vote(w, &why);
    if (e)
        logger_warn(w->logger, "wal", "cannot note how far the log is synced: %s",
                    why.text);
}

static enum err wal_open_dir(struct wal *w, const struct wal_options *o,
                             struct wal_found *found, struct why *why)
{
    const struct io_ops *ops = w->io->ops;
    bool leftover = false, listed, emptied;
    enum err e = wal_list_segments(w, &leftover, why);

    if (!e) e = wal_find_members(w, &listed, why);
    if (e) return e;
    synced_open(&w->synced, w->io, w->dir);
    found->used = w->n_kept > 0;
    if (found->used) e = wal_recover(w, o, found, why);
    emptied = !e && found->used && listed && wal_is_empty(w, found);
    if (emptied ||
        (!e && !found->used && (o->held_to > 0 || listed || w->synced.to.seq > 0)))
        e = wal_miss_log(w, o, found, why);
    wal_tell_members(w, found);
    if (!e && o->loss == WAL_LOSS_ACCEPTED && o->held_to == 0 && w->index.last == 0)
        return why_set(why, ERR_NOT_FOUND, "%s: there is no entry", w->dir);
    if (!e && leftover) e = ops->unlink(w->io, w->prepare.path, why);
    if (e == ERR_NOT_FOUND) e = ERR_OK; /* recovery had a use for it */
    if (!e && !found->used) e = ops->mkdir(w->io, w->dir, why);
    if (!e && !found->used) e = io_sync_parent(w->io, w->dir, why);
    if (!e && (!found->used || emptied)) e = wal_roll(w, 0, why);
    if (e) return e;
    (void)!wal_is_there(w, NULL);
    wal_begin_noting(w, found->lost_from > 0);
    e = wal_take_up_pile(w, found, why);
    if (e) return e;

    found->term = w->term;
    memcpy(found->vote, w->vote, sizeof found->vote);
    found->first = w->index.first;
    found->last = w->index.last;
    found->before_term = w->index.before_term;
    found->owed_index = w->owed_index;
    found->owed_term = w->owed_term;
    return ERR_OK;
}

enum err wal_open(struct wal **out, const struct wal_options *o, struct wal_found *found,
                  each_entry *each, void *arg, struct why *why)
{
    struct wal *w = calloc(1, sizeof *w);
    enum err e = ERR_OK;

    *out = NULL;
    memset(found, 0, sizeof *found);
    if (w == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    w->io = o->io;
    w->logger = o->logger;
    w->never_votes = o->never_votes;
    w->compress_above = o->compress_above;
    w->plain_type = o->plain_type;
    w->segment_bytes = o->segment_bytes == 0
                           ? SEGMENT_BYTES_DEFAULT
                           : segment_round_up(o->segment_bytes, SEGMENT_BLOCK);
    if (w->segment_bytes < SEGMENT_BYTES_MIN) w->segment_bytes = SEGMENT_BYTES_MIN;
    if (w->segment_bytes > SEGMENT_BYTES_MAX) w->segment_bytes = SEGMENT_BYTES_MAX;
    index_init(&w->index, 1, 0);
    if (strlen(o->dir) + SEGMENT_NAME_MAX >= PATH_MAX_BYTES)
        e = why_set(why, ERR_INVALID, "the name of the log's directory is too long");
    w->dir = strdup(o->dir);
    if (!e && w->dir == NULL) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = prepare_init(&w->prepare, o->io, o->dir, o->prepare_in_background, why);
    if (!e) e = segment_init(&w->active, o->io, why);
    if (!e) e = wal_open_dir(w, o, found, why);
    if (!e && each != NULL && w->index.first <= w->index.last)
        e = wal_read_entries(w, w->index.first, w->index.last, SIZE_MAX, each, arg, why);
    if (e) {
        w->failed = true; /* so that closing writes nothing */
        wal_close(w);
        return e;
    }
    *out = w;
    return ERR_OK;
}

void wal_close(struct wal *w)
{
    if (w == NULL) return;
    prepare_fini(&w->prepare);
    wal_window_close(w);
    segment_fini(&w->active);
    synced_close(&w->synced, w->io);
    index_fini(&w->index);
    free(w->kept);
    free(w->scratch);
    blob_unref(w->members);
    free(w->dir);
    free(w);
}

/* --- looking in ------------------------------------------------------------------- */

uint64_t wal_first(const struct wal *w)
{
    return w->index.first;
}

uint64_t wal_last(const struct wal *w)
{
    return w->index.last;
}

void wal_stats(const struct wal *w, struct wal_stats *out)
{
    out->bytes = atomic_load_explicit(&w->stat_bytes, memory_order_relaxed);
    out->segments = atomic_load_explicit(&w->stat_segments, memory_order_relaxed);
    out->syncs = atomic_load_explicit(&w->stat_syncs, memory_order_relaxed);
    out->appends = atomic_load_explicit(&w->stat_appends, memory_order_relaxed);
    out->written_bytes = atomic_load_explicit(&w->stat_written, memory_order_relaxed);
    out->damaged = atomic_load_explicit(&w->stat_damaged, memory_order_relaxed);
}
