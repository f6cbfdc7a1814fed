/* SPDX-License-Identifier: MIT */
/*
 * Origin: records in a history's ID what its cluster was restored from, so that the chain of a
 * cluster that started empty neither passes for the backup nor lets the real one expire.
 *
 * The upper 32 bits of an ID identify the cluster. Without a known origin, the lower 32 are
 * random, as in all IDs up to v1.2.0. Otherwise 12 are random, and 20 are a hash of the origin
 * and the other bits. A missing origin costs a question or storage, never data.
 *
 * Pure; any thread.
 */
#ifndef CORE_BACKUP_INCREMENTAL_ORIGIN_H
#define CORE_BACKUP_INCREMENTAL_ORIGIN_H

#include "core/backup/incremental/catalog.h"

/* In place of a history: data that an operator chose, as the file of `rqlited restore`, or in a
 * recovery from quorum loss. */
enum { ORIGIN_FILE = 1 };

/* origin: a history, ORIGIN_FILE, or 0 if there is none. */
uint64_t origin_new_history(uint32_t cluster, uint32_t random, uint64_t origin);

/* The origin that any chain of history's cluster records; 0 if there is none, or it is not in c. */
uint64_t origin_find(const struct catalog *c, uint64_t history);

static inline bool origin_same_cluster(uint64_t history, uint64_t other)
{
    return history >> 32 == other >> 32;
}

/* Is history of the same cluster as ancestor, or restored from it, directly or through other
 * chains in c? A cluster that began with a file counts as a descendant of all. */
bool origin_descends_from(const struct catalog *c, uint64_t history, uint64_t ancestor);

#endif
