/* SPDX-License-Identifier: MIT */
/*
 * tally: how the statements of a queue's batch ended, however many they are.
 *
 * Nobody sees the results of queued writes, but their node has to know which of them had no
 * turn any more, even if it learns that from the next leader.  So all that is told and kept
 * of such a batch is a tally, which has room everywhere.
 */
#ifndef CORE_APPLY_TALLY_H
#define CORE_APPLY_TALLY_H

#include "core/db/engine/sink.h"

struct tally {
    struct row_sink sink;
    struct row_sink *counters_to; /* may be NULL */
    struct row_tally found;
    char text[400]; /* of the first failure, or why the request failed */
    bool over;      /* it has, as a whole */
    bool undone;    /* and nothing of it stays */
};

void tally_init(struct tally *t);

/* Tell another sink what has come together. */
void tally_tell(const struct tally *t, struct row_sink *to);

#endif
