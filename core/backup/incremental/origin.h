/* SPDX-License-Identifier: MIT */
/*
 * Origin: records in a history's ID what its cluster was restored from, so that a restore can
 * warn of a chain whose cluster started empty.
 *
 * The upper 32 bits of an ID identify the cluster. Without a known origin, the lower 32 are
 * random, as in all IDs up to v1.2.0. Otherwise 12 are random, and 20 are a hash of the origin
 * and the other bits. The origin only decides warnings, never what is restored.
 *
 * Pure; any thread.
 */
#ifndef CORE_BACKUP_INCREMENTAL_ORIGIN_H
#define CORE_BACKUP_INCREMENTAL_ORIGIN_H

#include "core/backup/incremental/catalog.h"

/* In place of a history: a file that an operator supplied, such as that of `rqlited restore`. */
enum { ORIGIN_FILE = 1 };

/* origin: a history, ORIGIN_FILE, or 0 if there is none. */
uint64_t origin_new_history(uint32_t cluster, uint32_t random, uint64_t origin);

/* Is history of the same cluster as ancestor, or restored from it, directly or through other
 * chains in c? A cluster that began with a file counts as a descendant of all. */
bool origin_descends_from(const struct catalog *c, uint64_t history, uint64_t ancestor);

#endif
