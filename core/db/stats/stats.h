/* SPDX-License-Identifier: MIT */
/*
 * Statement statistics of one node: counters by normalized SQL [activity#statement-statistics].
 *
 * The table is one allocation of less than 4 MB. A statement hashes to a small set of
 * slots. When the set is full, a new statement replaces one in its cheaper half.
 *
 * Thread: any.
 */
#ifndef CORE_DB_STATS_STATS_H
#define CORE_DB_STATS_STATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/arena.h"
#include "core/base/err.h"

/* A statement that starts with this comment is not counted. */
#define STATS_SKIP "/* nostats */"

enum { STATS_SQL_MAX = 16384, STATS_DEFAULT_LIMIT = 100 };

enum stats_counter {
    STATS_CALLS,
    STATS_TOTAL_NS,
    STATS_WAIT_NS,
    STATS_ROWS,
    STATS_FULL_SCAN_STEPS,
    STATS_CONFLICTS,
    STATS_ERRORS,
    STATS_MAX_NS, /* last, because all others are sums */
    STATS_COUNTERS
};

struct stats_statement {
    uint64_t id;     /* hash of sql */
    const char *sql; /* len bytes, at most STATS_SQL_MAX */
    uint32_t len;
    uint16_t parameters; /* placeholders in sql */
    bool truncated;
    uint64_t counters[STATS_COUNTERS];
};

struct stats_report {
    struct stats_statement *statements;
    size_t n;
    uint64_t since_ns; /* wall clock at creation or the last reset */
    uint64_t evicted;
};

struct stats;

struct stats *stats_new(void); /* NULL when out of memory */

/* These accept NULL, which means that statistics are off. */
void stats_free(struct stats *stats);
void stats_reset(struct stats *stats);
/* The first `limit` statements in descending order of the counter named `sort`, copied
 * into the arena. "" and 0 select the defaults. ERR_INVALID or ERR_NOMEM. */
MUST_USE enum err stats_report(struct stats *stats, const char *sort, size_t limit,
                               struct arena *arena, struct stats_report *out,
                               struct why *why);

/* Add up the entries of equal statements, and keep what stats_report() would. ERR_INVALID. */
MUST_USE enum err stats_combine(struct stats_report *report, const char *sort,
                                size_t limit, struct why *why);

void stats_add(struct stats *stats, const struct stats_statement *delta);

const char *stats_counter_name(enum stats_counter counter);

static inline bool stats_counter_is_time(enum stats_counter counter)
{
    return counter == STATS_TOTAL_NS || counter == STATS_WAIT_NS ||
           counter == STATS_MAX_NS;
}

#endif
