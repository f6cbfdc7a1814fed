/* SPDX-License-Identifier: MIT */
/*
 * Maintenance: periodic VACUUM and PRAGMA optimize (-auto-vacuum-int, -auto-optimize-int).
 *
 * The leader proposes them as entries, so every node runs them at the same index. A task is due
 * one period after its last entry, or after it was enabled, if something was written since. Every
 * node stores both times in <data dir>/maintenance, so they survive restarts and leader changes.
 *
 * Owner: the runtime. Thread: node loop only.
 */
#ifndef CORE_NODE_DUTIES_MAINTENANCE_H
#define CORE_NODE_DUTIES_MAINTENANCE_H

#include <stdint.h>

struct doc;
struct maintenance; /* opaque */

struct maintenance_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct serve *serve;
    struct member *member;
    struct db *db;
    struct loop *loop;
};

/* Loads the stored times, and drops those of disabled tasks. A corrupt file restarts the periods.
 * Release it with free(). Returns NULL when out of memory. */
struct maintenance *maintenance_new(const struct maintenance_options *o);

/* The duty (schedule.h). */
uint64_t maintenance_run(void *maintenance, uint64_t now_ms);

/* Adds "auto_vacuum" if that is enabled. */
void maintenance_status(const struct maintenance *m, struct doc *store);

#endif
