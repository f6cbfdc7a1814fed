/* SPDX-License-Identifier: MIT */
/*
 * Lineage: orders the clusters that result from recoveries after quorum loss.
 *
 * A recovered cluster keeps the highest bits of its ID, its family, and continues the log at the
 * next multiple of LOG_INDEX_STEP. So every member knows its lineage without storing it. A
 * cluster that was restored from a backup starts a new family. Pure.
 */
#ifndef CORE_BASE_LINEAGE_H
#define CORE_BASE_LINEAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/log_index.h"

#define LINEAGE_FAMILY (~(uint64_t)0 << 40)
/* gRPC metadata: a node's lineage in a trailer, and the client's newest in a header. */
#define LINEAGE_HEADER "rqlite-cluster"
#define LINEAGE_REFUSAL                                                                  \
    "this node's cluster was replaced by a recovery, and lacks the writes since; "       \
    "nothing was applied; start the recovered cluster, or see "                          \
    "docs/guides/runbooks/quorum-loss.md#returning-to-the-old-cluster"

enum { LINEAGE_TEXT_BYTES = 40 };

struct lineage {
    uint64_t cluster_id; /* 0 = unknown */
    uint64_t recoveries;
};

static inline struct lineage lineage_at(uint64_t cluster_id, uint64_t log_index)
{
    return (struct lineage){cluster_id, log_index / LOG_INDEX_STEP};
}

static inline bool lineage_is_related(struct lineage a, struct lineage b)
{
    return a.cluster_id && b.cluster_id &&
           ((a.cluster_id ^ b.cluster_id) & LINEAGE_FAMILY) == 0;
}

/* Has a recovery replaced `old`? A member of `other` that still has no log is not older. */
static inline bool lineage_is_older(struct lineage old, struct lineage other)
{
    return lineage_is_related(old, other) && old.cluster_id != other.cluster_id &&
           old.recoveries < other.recoveries;
}

/* Updates what a client remembers: the latest recovered cluster. Returns true if it changed. */
bool lineage_advance(struct lineage *newest, struct lineage seen);

/* The ID in 16 hex digits, a hyphen and the number of recoveries. */
void lineage_format(char out[LINEAGE_TEXT_BYTES], struct lineage lineage);
/* Unknown if the text is NULL or malformed. */
struct lineage lineage_parse(const char *text);

#endif
