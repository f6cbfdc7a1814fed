/* SPDX-License-Identifier: MIT */
/*
 * The state machine version of a SQLite connection, which decides whether the pinned
 * SQLite's wrong results are corrected (sqlite/corrections.c).
 *
 * The work meter's version cannot decide that: SQLite also runs outside the meter, as when
 * FTS5 flushes at a commit. A new connection has the newest version.
 *
 * Thread: the connection's.
 */
#ifndef CORE_SQL_CORRECTIONS_H
#define CORE_SQL_CORRECTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/db/sql/rules.h"

struct sqlite3;

/* These are NULL in an evaluation build; use the functions below. */
uint32_t corrections_load_version(const struct sqlite3 *sqlite) __attribute__((weak));
void corrections_store_version(struct sqlite3 *sqlite, uint32_t rules)
    __attribute__((weak));
uint32_t corrections_load_function_version(const struct sqlite3 *sqlite)
    __attribute__((weak));
void corrections_store_function_version(struct sqlite3 *sqlite, uint32_t rules)
    __attribute__((weak));
/* Whether a call since the last question had an addition of SQLite 3.54, in any version. */
bool corrections_take_addition(struct sqlite3 *sqlite) __attribute__((weak));

static inline uint32_t corrections_version(const struct sqlite3 *sqlite)
{
    return corrections_load_version ? corrections_load_version(sqlite) : DB_RULES;
}

/* A change expires all prepared statements, including those of virtual tables. */
static inline void corrections_set_version(struct sqlite3 *sqlite, uint32_t rules)
{
    if (corrections_store_version) corrections_store_version(sqlite, rules);
}

/* The version that decides the values of scalar functions, which indexes may hold. */
static inline uint32_t corrections_function_version(const struct sqlite3 *sqlite)
{
    return corrections_load_function_version ? corrections_load_function_version(sqlite)
                                             : DB_RULES;
}

/* Overrides it. By default it is the connection's version. */
static inline void corrections_set_function_version(struct sqlite3 *sqlite,
                                                    uint32_t rules)
{
    if (corrections_store_function_version)
        corrections_store_function_version(sqlite, rules);
}

#endif
