/* SPDX-License-Identifier: MIT */
/*
 * Apply backlog: estimates how long a node needs to apply the entries that have committed.
 *
 * The estimate is their number times the recent time per entry, and at least the time that the
 * current entry has taken. A node that has applied all that was due at the previous sample has none.
 *
 * Pure. A zeroed struct is ready for use.
 */
#ifndef CORE_NODE_DUTIES_APPLY_BACKLOG_H
#define CORE_NODE_DUTIES_APPLY_BACKLOG_H

#include <stdint.h>

struct apply_backlog {
    uint64_t applied, due;    /* at the previous sample */
    uint64_t progress_ms;     /* of the last sample that showed progress */
    double spent_ms, entries; /* decaying sums */
};

/* Returns the estimate in milliseconds. now_ms must not decrease. */
uint32_t apply_backlog_sample(struct apply_backlog *b, uint64_t applied, uint64_t due,
                              uint64_t now_ms);

#endif
