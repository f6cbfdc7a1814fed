/* SPDX-License-Identifier: MIT */
/*
 * Pieces follow each other in no order, in the file as on the network:
 *
 *     0             8
 *     | before_term | record of an entry (segment.c) |
 *
 * The record's CRC begins from before_term instead of a segment's number, and so covers it.
 */
#include "core/raft/wal/pile.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/raft/wal/recover.h"
#include "core/raft/wal/segment.h"

enum {
    BEFORE_BYTES = 8,
    HEAD_BYTES = BEFORE_BYTES + RECORD_HEADER,
    PATH_BYTES = 4200,
    READ_BYTES = 64 << 10,
    LONGEST = 1 << 30 /* bytes of a segment that are read */
};

struct pile {
    struct io *io;
    char dir[PATH_BYTES - 100], path[PATH_BYTES];
    struct io_file *file; /* owned */
    uint64_t size;
    struct pieces pieces;
    struct buf bytes; /* on their way to or from the file */
};

/* --- one piece ---------------------------------------------------------------------- */

static void pile_encode(struct buf *out, const struct record *r, uint64_t before_term)
{
    static const uint8_t zeroes[RECORD_ALIGN];
    uint8_t head[HEAD_BYTES];

    put_le64(head, before_term);
    segment_record_encode_header(head + BEFORE_BYTES, r,
                                 segment_record_seed(before_term));
    buf_append(out, head, sizeof head);
    buf_append(out, r->payload, r->len);
    buf_append(out, zeroes, (size_t)segment_record_size(r->len) - RECORD_HEADER - r->len);
}

/* Its size; 0: there is none at p. */
static size_t pile_decode(struct piece *piece, struct record *r, const uint8_t *p,
                          size_t left)
{
    if (left < HEAD_BYTES ||
        !segment_record_decode(r, segment_record_seed(get_le64(p)), p + BEFORE_BYTES,
                               left - BEFORE_BYTES))
        return 0;
    if (!segment_record_is_entry(r)) return 0;
    if (r->index == 0 || r->index > LOG_NUMBER_MAX) return 0;
    *piece =
        (struct piece){.index = r->index, .term = r->term, .before_term = get_le64(p)};
    /* Two nodes may compress the same entry differently. */
    if (r->kind == RECORD_ENTRY) piece->sum = crc32c(r->type, r->payload, r->len);
    return BEFORE_BYTES + (size_t)segment_record_size(r->len);
}

/* --- what a log has to offer -------------------------------------------------------- */

struct offer {
    uint64_t from, to;
    size_t max_bytes;
    struct buf *out;
    uint64_t least_seq;
    uint64_t seq, first; /* of the segment; seq 0: there is none */
    uint64_t passed;     /* its pieces that have been given, now or before */
    uint64_t met;
};

static void pile_on_name(const char *name, void *arg)
{
    struct offer *o = arg;
    uint64_t first, seq;

    if (!segment_name_parse(name, &first, &seq) || seq < o->least_seq) return;
    if (o->seq != 0 && seq >= o->seq) return;
    o->seq = seq;
    o->first = first;
}

static void pile_on_entry(const struct record *r, uint64_t before_term, void *arg)
{
    struct offer *o = arg;

    if (r->index < o->from || r->index > o->to) return;
    if (o->met++ != o->passed || o->out->len >= o->max_bytes) return;
    pile_encode(o->out, r, before_term);
    o->passed++;
}

/* Zeroes stand for what cannot be read.  *data is the caller's; NULL: there is nothing. */
static enum err pile_read_segment(struct io *io, const char *dir, const struct offer *o,
                                  uint8_t **data, size_t *len)
{
    char name[SEGMENT_NAME_MAX], path[PATH_BYTES];
    struct io_file *file = NULL;
    uint64_t size = 0;
    size_t got;

    segment_name(name, o->first, o->seq);
    snprintf(path, sizeof path, "%.4096s/%s", dir, name);
    if (io->ops->open(io, &file, path, IO_READ, NULL)) return ERR_OK;
    if (io->ops->size(file, &size, NULL)) size = 0;
    *len = (size_t)segment_round_up(size < LONGEST ? size : LONGEST, READ_BYTES);
    *data = *len > 0 ? calloc(1, *len) : NULL;
    for (size_t at = 0; *data && at < *len; at += READ_BYTES)
        (void)!io_read_remains(io, file, at, *data + at, READ_BYTES, &got, NULL);
    io->ops->close(file);
    return *data == NULL && *len > 0 ? ERR_NOMEM : ERR_OK;
}

/* As if all of it had been synced, so that no damage passes for the end. */
static enum err pile_scan_segment(struct offer *o, uint8_t *data, size_t len)
{
    static const struct why bad = {.code = ERR_CORRUPT};
    struct segment_place at = {.end = len};
    struct segment_bytes b = {.data = data, .mend = data, .len = len};
    struct recovered r;
    enum err e = segment_header_decode(&at.header, data, len, NULL);

    if (e || at.header.seq != o->seq) {
        at.header = (struct segment_header){.seq = o->seq, .first = o->first};
        at.bad = &bad;
    }
    at.header.size = len;
    recovered_init(&r);
    r.held_to = LOG_NUMBER_MAX;
    r.met = pile_on_entry;
    r.arg = o;
    e = recover_segment(&r, &at, &b);
    recovered_fini(&r);
    return e;
}

enum err pile_offer(struct io *io, const char *dir, uint64_t from, uint64_t to,
                    size_t max_bytes, struct pile_cursor *at, struct buf *out,
                    struct why *why)
{
    struct offer o = {
        .from = from, .to = to, .max_bytes = max_bytes, .out = out, .least_seq = at->seq};
    uint8_t *data = NULL;
    size_t len = 0;
    enum err e = io->ops->list(io, dir, pile_on_name, &o, why);

    if (e) return e;
    if (o.seq == at->seq) o.passed = at->passed;
    if (o.seq != 0) e = pile_read_segment(io, dir, &o, &data, &len);
    if (data) e = pile_scan_segment(&o, data, len);
    free(data);
    if (e || buf_error(out)) return why_set(why, ERR_NOMEM, "out of memory");
    if (o.seq == 0)
        *at = (struct pile_cursor){0};
    else if (o.met > o.passed)
        *at = (struct pile_cursor){o.seq, o.passed};
    else
        *at = (struct pile_cursor){o.seq + 1, 0};
    return ERR_OK;
}

/* --- the file ----------------------------------------------------------------------- */

static enum err pile_open(struct pile **out, struct io *io, const char *dir,
                          const char *name, int flags, struct why *why)
{
    struct pile *p = calloc(1, sizeof *p);

    *out = p;
    if (p == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    p->io = io;
    buf_init(&p->bytes, 0);
    snprintf(p->dir, sizeof p->dir, "%s", dir);
    snprintf(p->path, sizeof p->path, "%s/%.20s", p->dir, name);
    return io->ops->open(io, &p->file, p->path, flags, why);
}

enum err pile_begin(struct pile **out, struct io *io, const char *dir, struct why *why)
{
    enum err e = pile_open(out, io, dir, PILE_NAME_NEW, IO_CREATE, why);

    if (!e) return ERR_OK;
    pile_close(*out);
    *out = NULL;
    return e;
}

enum err pile_add(struct pile *p, const uint8_t *data, size_t len, uint64_t from,
                  uint64_t to, struct why *why)
{
    size_t had = p->pieces.n, size;
    enum err e = ERR_OK;

    buf_clear(&p->bytes);
    for (size_t at = 0; at < len && !e; at += size) {
        struct piece piece;
        struct record r;

        size = pile_decode(&piece, &r, data + at, len - at);
        if (size == 0 || piece.index < from || piece.index > to) {
            e = why_set(why, ERR_CORRUPT, "offset %zu: not a requested entry", at);
        } else if (!pieces_have(&p->pieces, &piece)) {
            piece.at = p->size + p->bytes.len;
            buf_append(&p->bytes, data + at, size);
            if (buf_error(&p->bytes) || pieces_add(&p->pieces, &piece))
                e = why_set(why, ERR_NOMEM, "out of memory");
        }
    }
    if (!e && p->bytes.len > 0)
        e = p->io->ops->write(p->file, p->size, p->bytes.data, p->bytes.len, why);
    if (e)
        p->pieces.n = had;
    else
        p->size += p->bytes.len;
    buf_fini(&p->bytes);
    return e;
}

enum err pile_chain(struct pile *p, const struct piece_span *span, struct piece_gap *gap)
{
    return pieces_chain(&p->pieces, span, gap);
}

enum err pile_keep(struct pile *p, struct why *why)
{
    const struct io_ops *ops = p->io->ops;
    char path[PATH_BYTES];
    enum err e = ops->truncate(p->file, p->size, why); /* an older one was longer */

    snprintf(path, sizeof path, "%s/" PILE_NAME, p->dir);
    if (!e) e = ops->sync(p->file, why);
    if (!e) e = ops->rename(p->io, p->path, path, why);
    if (e) return e;
    memcpy(p->path, path, sizeof path);
    return ops->sync_dir(p->io, p->dir, why);
}

static enum err pile_read_bytes(struct pile *p, uint64_t at, uint64_t len,
                                struct why *why)
{
    uint8_t *room;

    buf_clear(&p->bytes);
    if (len > p->size - at) return ERR_OK; /* nothing, which is no piece */
    room = buf_reserve(&p->bytes, (size_t)len);
    if (room == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    return p->io->ops->read(p->file, at, room, (size_t)len, &p->bytes.len, why);
}

/* p->bytes has it then. */
static enum err pile_read_piece(struct pile *p, uint64_t at, struct piece *piece,
                                struct record *r, struct why *why)
{
    enum err e = pile_read_bytes(p, at, HEAD_BYTES, why);

    if (!e && p->bytes.len == HEAD_BYTES)
        e = pile_read_bytes(
            p, at, BEFORE_BYTES + segment_record_peek_size(p->bytes.data + BEFORE_BYTES),
            why);
    if (e) return e;
    if (pile_decode(piece, r, p->bytes.data, p->bytes.len) == 0)
        return why_set(why, ERR_CORRUPT, "%s: offset %" PRIu64 ": an entry is corrupt",
                       p->path, at);
    piece->at = at;
    return ERR_OK;
}

enum err pile_load(struct pile **out, struct io *io, const char *dir, struct why *why)
{
    enum err e = pile_open(out, io, dir, PILE_NAME, IO_READ, why);
    struct pile *p = *out;

    if (!e) e = io->ops->size(p->file, &p->size, why);
    for (uint64_t at = 0; !e && at < p->size; at += p->bytes.len) {
        struct piece piece;
        struct record r;

        e = pile_read_piece(p, at, &piece, &r, why);
        if (!e && pieces_add(&p->pieces, &piece))
            e = why_set(why, ERR_NOMEM, "out of memory");
    }
    return e;
}

enum err pile_read(struct pile *p, size_t i, struct record *r, struct why *why)
{
    struct piece piece;

    CHECK(i < p->pieces.n);
    return pile_read_piece(p, p->pieces.all[i].at, &piece, r, why);
}

void pile_close(struct pile *p)
{
    if (p == NULL) return;
    p->io->ops->close(p->file);
    pieces_fini(&p->pieces);
    buf_fini(&p->bytes);
    free(p);
}

void pile_discard(struct pile *p)
{
    if (p) (void)!p->io->ops->unlink(p->io, p->path, NULL);
    pile_close(p);
}
