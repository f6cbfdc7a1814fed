/* SPDX-License-Identifier: MIT */
/*
 * Shape: a normalized statement, shared by the prepared statements of one connection that
 * differ only in their values.
 *
 * Shapes use neither the connection nor SQLite's allocator, so they cannot affect the
 * metering of a log entry. When memory is short, a statement has no shape and is not counted.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_STATS_SHAPE_H
#define CORE_DB_STATS_SHAPE_H

#include "core/db/stats/pattern.h"
#include "core/db/stats/stats.h"

struct shape {
    struct stats_statement pending; /* counters not yet added to the node's table */
    unsigned refs;
    bool listed;        /* in a collector, */
    struct shape *next; /* before this one */
    uint8_t pattern[];
};

enum { SHAPE_CACHE_SIZE = 32 };

/* Starts zeroed. */
struct shape_cache {
    struct shape *recent[SHAPE_CACHE_SIZE]; /* most recently used first */
    bool wants_names;
    const char *last_table; /* only compared, to skip repeats */
    struct pattern_names names;
};

void shape_cache_clear(struct shape_cache *cache);

/* Call before preparing sql. If wants_names is then set, pass on what the authorizer sees. */
void shape_expect(struct shape_cache *cache, const char *sql, size_t len);
void shape_see_column(struct shape_cache *cache, const char *table, const char *column);

/* These return a reference for shape_unref(), or NULL if the statement is not counted. */

/* For the statement that was prepared last. */
struct shape *shape_of(struct shape_cache *cache, const char *sql, const char *end);
/* For text that could not be prepared. It keeps only the first keyword. */
struct shape *shape_of_invalid(const char *sql, const char *end);

void shape_unref(struct shape *shape); /* accepts NULL */

/* Fills in the id. Borrows sql, which is normalized already. */
struct stats_statement shape_statement(const char *sql, size_t len);

#endif
