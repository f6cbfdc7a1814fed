/* SPDX-License-Identifier: MIT */
/* Opens and closes the log, with crash recovery and repair. */
#include "core/raft/wal/internal.h"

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
    codec_fini(&w->codec);
    blob_unref(w->members);
    free(w->dir);
    free(w);
}
