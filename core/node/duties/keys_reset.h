/* SPDX-License-Identifier: MIT */
/*
 * Makes a restart with -fk turn foreign keys on again, as in rqlite [sql#settings].
 *
 * If a node with that flag finds the cluster's setting off when it has started, it logs PRAGMA
 * foreign_keys=ON once it leads. A node that was already running leaves the setting alone, so a
 * failover does not end it between the requests of a migration.
 *
 * Owner: the schedule. Thread: node loop only.
 */
#ifndef CORE_NODE_DUTIES_KEYS_RESET_H
#define CORE_NODE_DUTIES_KEYS_RESET_H

#include <stdint.h>

struct keys_reset; /* opaque */

struct keys_reset_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct serve *serve;
    struct db *db;
};

/* Release it with free(). Returns NULL when out of memory. */
struct keys_reset *keys_reset_new(const struct keys_reset_options *o);
/* The duty (schedule.h). */
uint64_t keys_reset_run(void *keys_reset, uint64_t now_ms);

#endif
