/* SPDX-License-Identifier: MIT */
/* The position of the log entry at which a cluster changes its SQLite
 * (core/node/duties/succession.md). */
#ifndef CORE_BASE_BARRIER_H
#define CORE_BASE_BARRIER_H

#include <stdbool.h>
#include <stdint.h>

struct barrier {
    uint64_t index; /* 0: there is none */
    uint64_t term;
};

/* Whether a state at this index lacks entries that only the earlier SQLite may apply. */
static inline bool barrier_is_ahead_of(struct barrier b, uint64_t index)
{
    return index + 1 < b.index;
}

#endif
