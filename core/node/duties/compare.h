/* SPDX-License-Identifier: MIT */
/*
 * Compares the replicas' contents once if the data comes from directory format 1, by
 * proposing a content check (core/db/engine/content_check.h). A file in the data directory
 * records that this node has applied one.
 *
 * Owner: the schedule. Thread: node loop only.
 */
#ifndef CORE_NODE_DUTIES_COMPARE_H
#define CORE_NODE_DUTIES_COMPARE_H

#include <stdbool.h>
#include <stdint.h>

struct compare; /* opaque */

struct compare_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct versions *versions;
    struct serve *serve;
    struct db *db;
};

/* Release it with free(). Returns NULL when out of memory. */
struct compare *compare_new(const struct compare_options *o);
/* Whether this node has yet to apply a content check. */
bool compare_is_pending(const struct compare *c);
/* The duty (schedule.h). */
uint64_t compare_run(void *compare, uint64_t now_ms);

#endif
