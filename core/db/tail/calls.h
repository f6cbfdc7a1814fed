/* SPDX-License-Identifier: MIT */
/*
 * calls: checks the arguments of built-in functions whose result in rqlite is unknown for some.
 *
 * Arguments also come from parameters and rows, so the SQL text is not enough. Each such function
 * is replaced by a wrapper, which calls the original on a second connection.
 *
 * Thread: that of the connection.
 */
#ifndef CORE_DB_TAIL_CALLS_H
#define CORE_DB_TAIL_CALLS_H

#include <sqlite3.h>

#include "core/db/tail/tail.h"

enum { CALLS_RULES_MAX = 24, CALLS_JSON_SUBTYPE = 'J' };

struct calls {
    /* Set by the owner. */
    const struct tail_options *o;

    bool clock_in_schema; /* see release_stores_clock() */
    bool validates_null;  /* see release_validates_null() */

    bool
        names_feature; /* the current statement names a function that rqlite may have lacked */

    sqlite3 *plain; /* the second connection */
    sqlite3_stmt *checks[CALLS_RULES_MAX];
    sqlite3_context *context; /* the current call */
    sqlite3_value **argv;
    int argc;
    bool rounds_reals;
};

/* These return SQLite result codes. The VFS provides the clock. */
int calls_open(struct calls *c, const char *vfs);
/* Wraps this built-in function of db, if it needs that. is_feature: rqlite may have lacked it. */
int calls_wrap(struct calls *c, sqlite3 *db, const char *name, int argc, bool is_feature);
/* Makes this the current call, and reports doubtful arguments. */
void calls_begin(struct calls *c, const char *name, int argc, sqlite3_value **argv);
/* Reports a doubt to the observer. */
void calls_doubt(const struct calls *c, bool is_feature, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* For each schema object, and each statement before it runs. */
void calls_note_sql(struct calls *c, const char *sql);
void calls_close(struct calls *c);

#endif
