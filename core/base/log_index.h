/* SPDX-License-Identifier: MIT */
/*
 * Recovery from quorum loss may discard entries, and continues the log at the next multiple of
 * LOG_INDEX_STEP. An index from before a recovery may therefore name a state that is lost.
 */
#ifndef CORE_BASE_LOG_INDEX_H
#define CORE_BASE_LOG_INDEX_H

#include <stdbool.h>
#include <stdint.h>

/* Nodes of one cluster are never so far from each other. */
#define LOG_INDEX_STEP UINT64_C(1000000000000)

/* Is the state at `later` derived from that at `index`? */
static inline bool log_index_leads_to(uint64_t index, uint64_t later)
{
    return index <= later && index / LOG_INDEX_STEP == later / LOG_INDEX_STEP;
}

#endif
