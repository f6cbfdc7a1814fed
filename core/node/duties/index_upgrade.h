/* SPDX-License-Identifier: MIT */
/*
 * Index upgrade: lets the state machine version rise only if the indexes that it rebuilds fit.
 *
 * All nodes rebuild them at the first entry of the new version (db_renew_for_version()), and a
 * node that cannot would apply nothing more. So the leader first estimates their size on a reader.
 * Until that fits on every voter, writes continue under the old version, and /status says why.
 * It then logs one entry that changes no row, so that reads need not wait for a client's write.
 *
 * Owner: the schedule. Thread: node loop only, except for the reader's job.
 */
#ifndef CORE_NODE_DUTIES_INDEX_UPGRADE_H
#define CORE_NODE_DUTIES_INDEX_UPGRADE_H

#include <stdint.h>

struct index_upgrade; /* opaque */

struct index_upgrade_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct versions *versions;
    struct serve *serve;
    struct readers *const *readers;
    struct room *room;
    struct db *db;
};

/* Release it with free(). Returns NULL when out of memory. */
struct index_upgrade *index_upgrade_new(const struct index_upgrade_options *o);
/* The duty (schedule.h). */
uint64_t index_upgrade_run(void *upgrade, uint64_t now_ms);

#endif
