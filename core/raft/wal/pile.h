/* SPDX-License-Identifier: MIT */
/*
 * pile: loose entries from damaged logs, gathered in a file beside the log until they make up
 * what that has lost (piece.h).
 *
 * It is written as "pieces.tmp", and becomes "pieces" once it is complete and durable.  The next
 * wal_open() proves it anew, appends its entries, syncs them, and only then removes it.  So
 * whenever a crash comes, the old segments are untouched or the whole pile is there.
 *
 * Owner: one thread at a time, which need not be the wal's.  Segments are only read.
 */
#ifndef CORE_WAL_PILE_H
#define CORE_WAL_PILE_H

#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/raft/wal/piece.h"

struct buf;
struct io;
struct pile; /* opaque */
struct record;

#define PILE_NAME     "pieces"
#define PILE_NAME_NEW "pieces.tmp"

struct pile_cursor { /* all zero: the beginning, and after an offer the end */
    uint64_t seq;    /* of a segment */
    uint64_t passed; /* so many of its pieces have been given */
};

/*
 * Add to out what can be read of the entries from .. to in the log in dir, also behind damage, and
 * also if it was taken back.  One call reads one segment, and stops when out has max_bytes; *at
 * moves on.  What cannot be read is left out.  Any thread.  ERR_NOMEM, and errors of listing dir.
 */
MUST_USE enum err pile_offer(struct io *io, const char *dir, uint64_t from, uint64_t to,
                             size_t max_bytes, struct pile_cursor *at, struct buf *out,
                             struct why *why);

/* An empty one.  On ERR_OK the caller owns *out and ends it with pile_close(). */
MUST_USE enum err pile_begin(struct pile **out, struct io *io, const char *dir,
                             struct why *why);

/* Take what pile_offer() has given, here or elsewhere.  ERR_CORRUPT: it is something else, or has
 * other entries than from .. to.  After any error what was taken before is still good. */
MUST_USE enum err pile_add(struct pile *p, const uint8_t *data, size_t len, uint64_t from,
                           uint64_t to, struct why *why);

/* As pieces_chain(). */
MUST_USE enum err pile_chain(struct pile *p, const struct piece_span *span,
                             struct piece_gap *gap);

/* Make it durable, for the next wal_open(). */
MUST_USE enum err pile_keep(struct pile *p, struct why *why);

/* The one that was kept.  ERR_CORRUPT.  Whatever is returned, *out is to be closed. */
MUST_USE enum err pile_load(struct pile **out, struct io *io, const char *dir,
                            struct why *why);

/* After pile_chain(): the ith entry of the span, from 0.  Its payload lives until the next call. */
MUST_USE enum err pile_read(struct pile *p, size_t i, struct record *r, struct why *why);

/* The first leaves the file, the second removes it.  NULL is allowed. */
void pile_close(struct pile *p);
void pile_discard(struct pile *p);

#endif
