/* SPDX-License-Identifier: MIT */
/*
 * Normalization: removes values and comments from a statement [activity#normalization].
 *
 * normalize_sql() needs one statement that SQLite has prepared. In invalid SQL, a stray quote
 * can turn the content of a string into words. Pure.
 */
#ifndef CORE_DB_STATS_NORMALIZE_H
#define CORE_DB_STATS_NORMALIZE_H

#include "core/db/stats/pattern.h"
#include "core/db/stats/stats.h"

struct normalized {
    char sql[STATS_SQL_MAX]; /* not terminated */
    size_t len;
    uint16_t parameters;
    bool truncated;
    struct pattern pattern; /* matches statements with the same result */
};

/* Adds the statement's aliases to names. */
void normalize_sql(struct normalized *out, const char *sql, const char *end,
                   struct pattern_names *names);
/* The same for text that may be invalid, cut off, or several statements. It stops at a string
 * that a stray quote may have ended early. Quoted names in expressions are masked like strings. */
void normalize_unchecked_sql(struct normalized *out, const char *sql);

#endif
