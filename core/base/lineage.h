/* SPDX-License-Identifier: MIT */
/*
 * Lineage: decides which cluster a client follows after a recovery from quorum loss.
 *
 * A recovered cluster keeps the highest bits of its ID, its family, and continues the log at the
 * next multiple of LOG_INDEX_STEP. So every member knows its lineage without storing it. A
 * cluster that was restored from a backup starts a new family.
 *
 * A recovery replaces the clusters of its family that have had fewer. The exception is a contested
 * one, made while the former cluster still had a quorum. A client refuses that until the operator
 * has evidently chosen it. Either side can show it: the recovered node by the bits
 * LINEAGE_CONTESTED in its ID, or the former cluster by reporting that it has kept its quorum.
 * So a client contacts its other hosts before it moves to a recovered cluster.
 *
 * tests/clients/lineage_cases.txt states the rule for all clients. Pure.
 */
#ifndef CORE_BASE_LINEAGE_H
#define CORE_BASE_LINEAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/log_index.h"

#define LINEAGE_FAMILY    (~(uint64_t)0 << 40)
#define LINEAGE_CONTESTED (UINT64_C(0xfffff) << 20)
/* gRPC metadata: a node's lineage in a trailer, and the client's newest in a header. */
#define LINEAGE_HEADER "rqlite-cluster"
/* With this header, a contested cluster refuses a request unless LINEAGE_HEADER names it. */
#define LINEAGE_STRICT_HEADER "rqlite-uncontested"
/* A trailer of Identify and Check: the lineage of a node whose cluster has kept its quorum. */
#define LINEAGE_KEPT_TRAILER "rqlite-kept-quorum"
#define LINEAGE_REFUSAL                                                                  \
    "this node's cluster was replaced by a recovery, and lacks the writes since; "       \
    "nothing was applied; start the recovered cluster, or see "                          \
    "docs/guides/runbooks/quorum-loss.md#returning-to-the-old-cluster"
#define LINEAGE_CONTESTED_REFUSAL                                                        \
    "the cluster is split: this node was recovered while the others had a quorum, and "  \
    "may lack their writes; nothing was applied; back up both sides, and see "           \
    "docs/guides/runbooks/quorum-loss.md#recovery-beside-a-running-cluster"

enum { LINEAGE_TEXT_BYTES = 40, LINEAGE_RIVALS = 8 };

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

static inline bool lineage_is_contested(struct lineage lineage)
{
    return lineage.recoveries &&
           (lineage.cluster_id & LINEAGE_CONTESTED) == LINEAGE_CONTESTED;
}

/* The recovered clusters that a client has found beside one that had kept its quorum. */
struct lineage_rivals {
    uint64_t ids[LINEAGE_RIVALS]; /* the latest first, then zeros */
};

void lineage_add_rival(struct lineage_rivals *rivals, uint64_t cluster_id);
/* Is it contested, by its ID or as one of these? `rivals` may be NULL in all functions that read it. */
bool lineage_is_rival(const struct lineage_rivals *rivals, struct lineage seen);

/* `newest` is what a client remembers: the latest recovered cluster that it has used, or zero. */

/* Why that client must not use a node of `seen`. NULL if it may. */
const char *lineage_refusal(struct lineage newest, const struct lineage_rivals *rivals,
                            struct lineage seen);
/* Would that client move to `seen`, a recovered cluster that it has not used? */
bool lineage_is_candidate(struct lineage newest, const struct lineage_rivals *rivals,
                          struct lineage seen);
/* Adds `seen` to the rivals if it would replace `kept`, a usable cluster that has kept its quorum. */
void lineage_compare(struct lineage newest, struct lineage_rivals *rivals,
                     struct lineage kept, struct lineage seen);
/* Learns from one node, unless that is refused. Returns true if `newest` changed. */
bool lineage_advance(struct lineage *newest, const struct lineage_rivals *rivals,
                     struct lineage seen);
/* The same, for a cluster that this client has already chosen, as in another process. */
bool lineage_adopt(struct lineage *newest, struct lineage chosen);
/*
 * Returns the contested cluster that has most of the listed hosts, provided that no host has
 * another usable cluster. Otherwise zero. `hosts` has a zero for each that did not respond.
 */
struct lineage lineage_choose_contested(struct lineage newest,
                                        const struct lineage_rivals *rivals,
                                        const struct lineage *hosts, size_t n_hosts);

/* The ID in 16 hex digits, a hyphen and the number of recoveries. */
void lineage_format(char out[LINEAGE_TEXT_BYTES], struct lineage lineage);
/* Unknown if the text is NULL or malformed. */
struct lineage lineage_parse(const char *text);

#endif
