/* SPDX-License-Identifier: MIT */
/*
 * Index upgrade: logs one entry that changes no row, once all members support
 * DB_RULES_EXACT_FUNCTIONS and an index may hold older values. Applying it rebuilds such
 * indexes (db_renew_for_version()), so reads need not wait for a client's first write.
 *
 * Owner: the schedule. Thread: node loop only.
 */
#ifndef CORE_NODE_DUTIES_INDEX_UPGRADE_H
#define CORE_NODE_DUTIES_INDEX_UPGRADE_H

#include <stdint.h>

struct index_upgrade; /* opaque */

struct index_upgrade_options { /* all borrowed */
    struct node_state *state;
    struct versions *versions;
    struct serve *serve;
    struct db *db;
};

/* Release it with free(). Returns NULL when out of memory. */
struct index_upgrade *index_upgrade_new(const struct index_upgrade_options *o);
/* The duty (schedule.h). */
uint64_t index_upgrade_run(void *upgrade, uint64_t now_ms);

#endif
