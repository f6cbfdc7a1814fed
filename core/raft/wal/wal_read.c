/* SPDX-License-Identifier: MIT */
/* Reads entries back from the segments of the log. */
#include "core/raft/wal/internal.h"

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

void wal_window_close(struct wal *w)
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
    if (w->io->ops->read(win->file, offset, win->buf, win->cap, &win->len, NULL) ==
        ERR_OK)
        return ERR_OK;
    /* A bad sector further on must not cost the entries before it. */
    return w->io->ops->read(win->file, offset, win->buf, need, &win->len, why);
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
    return why_set(why, ERR_CORRUPT, "%s/%s: offset %" PRIu64 ": a record is corrupt",
                   w->dir, name, at->offset);
}

/* entry->payload is the caller's to drop, also on failure. */
enum err wal_entry_of_record(struct raft_entry *entry, const struct record *r,
                             struct why *why)
{
    *entry = (struct raft_entry){.index = r->index, .term = r->term, .type = r->type};
    if (r->kind != RECORD_ENTRY) return codec_decompress(&entry->payload, r, why);
    if (r->len == 0) return ERR_OK;
    entry->payload = blob_copy(r->payload, r->len);
    return entry->payload == NULL ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}

enum err wal_read_entries(struct wal *w, uint64_t from, uint64_t to, size_t max_bytes,
                          each_entry *each, void *arg, struct why *why)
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
        if (!segment_record_is_entry(&r)) continue;
        if (r.index != at.index)
            return why_set(why, ERR_CORRUPT,
                           "entry %" PRIu64 " stands where entry %" PRIu64 " belongs",
                           r.index, at.index);
        if (at.index++ < from) continue;
        len = r.kind == RECORD_ENTRY ? r.len : r.raw_len;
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
                " cannot be read; a node that needs them gets a snapshot: %s",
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
