/* SPDX-License-Identifier: MIT */
/*
 * Shared zone: finds out whether all voters have this node's time zone [time-zone].
 *
 * Each node compares the zones that the voters have sent in their handshakes, and passes the
 * result to its database (zones.h). A voter that has sent none counts as different. When the
 * cluster's zone changes, the leader logs a write that changes no row, so that a read replica
 * in another zone need not wait for a client's write.
 *
 * Owner: the schedule. Thread: node loop only.
 */
#ifndef CORE_NODE_DUTIES_SHARED_ZONE_H
#define CORE_NODE_DUTIES_SHARED_ZONE_H

#include <stdint.h>

struct shared_zone; /* opaque */

struct shared_zone_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct raft *raft;
    struct peers *peers; /* NULL without a Raft port */
    struct serve *serve;
    struct db *db;
};

/* Release it with free(). Returns NULL when out of memory. */
struct shared_zone *shared_zone_new(const struct shared_zone_options *o);
/* The duty (schedule.h). Wake it when a member connects. */
uint64_t shared_zone_run(void *shared_zone, uint64_t now_ms);

#endif
