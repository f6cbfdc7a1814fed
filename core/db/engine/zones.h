/* SPDX-License-Identifier: MIT */
/*
 * The time zones of a database: the node's own, from -time-zone, and the stored one.
 *
 * The stored zone is replicated state: that of the latest write. A leader logs its own table
 * whenever that differs, and otherwise only a mark. Each zone that was ever stored lives until
 * the database is closed, so other threads need no lock.
 *
 * Thread: the apply thread, unless a function says otherwise.
 */
#ifndef CORE_DB_ENGINE_ZONES_H
#define CORE_DB_ENGINE_ZONES_H

#include <stdatomic.h>

#include "core/base/zone.h"

struct db;

struct zones {
    const struct zone *own; /* borrowed */
    const struct zone *_Atomic stored, *_Atomic settled, *_Atomic of_reads;
    struct zones_item *all; /* owned */
};

void zones_init(struct zones *z, const struct zone *own);
void zones_fini(struct zones *z);

/* Stores the zone of an entry or a snapshot: a table, no bytes for UTC, or only ZONE_FORMAT
 * for the stored one. ERR_UNSUPPORTED for other bytes; ERR_NOMEM. */
MUST_USE enum err zones_store(struct db *d, const void *bytes, size_t len,
                              struct why *why);
/* After each entry. One that hangs or crashes may be skipped, and its table with it. */
void zones_settle(struct db *d);
/* Any thread. */
const struct zone *zones_stored(const struct db *d);
/* Any thread: the stored zone, or NULL until the entry that changed it has finished. */
const struct zone *zones_settled(const struct db *d);

#endif
