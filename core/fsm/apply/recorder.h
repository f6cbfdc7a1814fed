/* SPDX-License-Identifier: MIT */
/*
 * recorder: a sink that keeps what it tells another one, to tell it again to a client that has not
 * heard it.  What is kept must be the same on every node: so it has no times, no rows that tell of
 * a node, and does not depend on the other sink, which is there on one node only.
 *
 * One thread at a time.
 */
#ifndef CORE_APPLY_RECORDER_H
#define CORE_APPLY_RECORDER_H

#include "core/fsm/apply/results.h"

struct recorder {
    struct row_sink sink;
    struct row_sink *to; /* NULL: nobody else wants to know */
    bool may_refuse;     /* a row, if to does; else all are kept in any case */
    bool
        passes_counters; /* without keeping them: they are only for the audit (summary.h) */

    struct results_writer kept; /* in out, unless it is */
    bool too_large;
    bool in_rows;   /* a result with rows is open, and there was space when it began */
    size_t rows_at; /* its offset in kept.out */
    bool
        failed; /* something did: the words are SQLite's, and may change with its version */
};

void recorder_init(struct recorder *r, struct row_sink *to);
/* Nothing more is told.  ERR_NOMEM: it could not be kept. */
MUST_USE enum err recorder_end(struct recorder *r, uint64_t raft_index);
void recorder_fini(struct recorder *r);

/* What was kept; NULL: it was too large, which is said instead.  sink may be NULL. */
MUST_USE enum err recorder_tell_again(const uint8_t *kept, size_t len,
                                      struct row_sink *sink, struct why *why);

#endif
