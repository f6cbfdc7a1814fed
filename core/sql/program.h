/* SPDX-License-Identifier: MIT */
/*
 * program: what a prepared statement reads, and which numbers its new rows get
 * (sqlite/program.c).  Neither is there with SQLite as a library of the system.
 *
 * Included by our own code and by that which is compiled with SQLite's, and so without sqlite3.h.
 */
#ifndef CORE_SQL_PROGRAM_H
#define CORE_SQL_PROGRAM_H

#include <stdbool.h>
#include <stdint.h>

struct sqlite3_stmt;

struct program_ids {
    /* For a row of that table, of which SQLite would make own. */
    int64_t (*choose)(struct program_ids *ids, const char *table, int64_t own);
    bool taken; /* a row had one that was chosen: the new one has got SQLite's */
};

/* From here on ids chooses for what this thread's statements insert themselves, not by triggers
 * and not into virtual tables.  NULL: nobody does. */
void program_choose_ids(struct program_ids *ids) __attribute__((weak));

/* bit() of each table that s reads, together.  False: it reads something else, too, or very many. */
bool program_tables(struct sqlite3_stmt *s, uint64_t (*bit)(const char *table),
                    uint64_t *out) __attribute__((weak));

#endif
