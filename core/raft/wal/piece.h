/* SPDX-License-Identifier: MIT */
/*
 * piece: which of many loose entries, from whatever logs, make up the one log that ends with a
 * given entry.  Pure.
 *
 * There is only one such log (log matching, Raft dissertation 3.5), and it is found from its end
 * backwards.  If entry k of term t is in it, the one before is known in one of two ways:
 *
 *   - some log has entry k of term t, with no damage between it and what tells the term before;
 *   - some log has an entry k - 1 of term t: the one leader of t wrote both, and took none back.
 *
 * Nothing else counts.  Least of all what stands before damage, which may hide a truncation.  So
 * entries that were taken back, or that a deposed leader kept, may be among the pieces: they are
 * never chosen.
 */
#ifndef CORE_WAL_PIECE_H
#define CORE_WAL_PIECE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct piece {
    uint64_t index, term;
    uint64_t before_term; /* of entry index - 1 in its log; 0 = not known */
    uint32_t sum;         /* of what it says; 0 = not known */
    uint64_t at;          /* the owner's: where its bytes are */
};

struct pieces {        /* all zero: there are none */
    struct piece *all; /* owned */
    size_t n, cap;
    size_t sorted; /* so many at the beginning are, by index and term */
};

struct piece_span { /* the entries behind the first of these, up to the second */
    uint64_t after_index, after_term, last_index, last_term;
};

struct piece_gap {
    uint64_t index;    /* the last entry that is missing, or not proved */
    uint64_t from, to; /* pieces of these indexes may help */
};

void pieces_fini(struct pieces *p);

/* ERR_NOMEM. */
MUST_USE enum err pieces_add(struct pieces *p, const struct piece *piece);

/* Would it tell nothing new?  Those added since the last pieces_chain() are not looked at. */
bool pieces_have(const struct pieces *p, const struct piece *piece);

/*
 * On ERR_OK the entries of the span are p->all, in their order, and the other pieces are gone.
 * ERR_NOT_FOUND: *gap says what is missing.  ERR_CONFLICT: that log does not go on from where the
 * span begins, or two pieces contradict each other; gap->index says where.  ERR_NOMEM.
 */
MUST_USE enum err pieces_chain(struct pieces *p, const struct piece_span *span,
                               struct piece_gap *gap);

#endif
