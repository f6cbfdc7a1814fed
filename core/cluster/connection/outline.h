/* SPDX-License-Identifier: MIT */
/*
 * Outline: what the connection layer learns from the text of one statement.
 *
 * Applications repeat their statements, so each event loop caches outlines by text. The cache
 * outlives the loop's threads, which change after every stall (runner.h). A full cache is
 * emptied. An outline points only into its text and the caller's arena, never into the cache.
 *
 * Thread: any. A cache that another thread is using is skipped.
 *
 * Allocation failures are left in the arena.
 */
#ifndef CORE_CLUSTER_CONNECTION_OUTLINE_H
#define CORE_CLUSTER_CONNECTION_OUTLINE_H

#include "core/cluster/connection/parameters.h"
#include "core/db/sql/classify.h"

struct outline {
    const char *sql; /* borrowed; NUL-terminated */
    size_t len;
    struct sql_class class;
    uint64_t tables; /* table_set_read_by() of a SELECT; else 0 */
    struct parameters parameters;
    bool numbered, valid; /* outline_number_parameters() has run, and succeeded */
    bool cached;          /* all of the above */
};

/* out->sql is another text if sql has a FOR UPDATE clause. */
void outline_read(struct outline *out, const char *sql, unsigned loop,
                  struct arena *arena);
void outline_number_parameters(struct outline *o, struct arena *arena);
/* Cache the outline, unless it is large. Its arena must not have failed. */
void outline_remember(struct outline *o, unsigned loop);

#endif
