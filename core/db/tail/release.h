/* SPDX-License-Identifier: MIT */
/* release: SQL whose result differs between rqlite's releases, or between them and our SQLite.
 * Pure. */
#ifndef CORE_DB_TAIL_RELEASE_H
#define CORE_DB_TAIL_RELEASE_H

#include "core/db/tail/tail.h"

/* The next function at or after *pos (start with 0) that some of these releases lack, or NULL. */
const char *release_next_function(enum tail_release release, size_t *pos);

/* Names the syntax in one valid statement that some of these releases reject, or returns NULL. */
const char *release_find_syntax(enum tail_release release, const char *sql);

/* Does a CHECK, an index or a generated column of this statement use the clock or time zone? */
bool release_stores_clock(const char *sql);

/* May the result of json_valid(NULL) matter? It does not in `(json_valid(x) OR x IS NULL)`, the
 * usual check of a nullable JSON column. */
bool release_validates_null(const char *sql);

/* The query of a CREATE TABLE AS, or NULL for another statement. */
const char *release_find_table_query(const char *sql);

/* Overwrites with spaces whatever follows the query and, if first_arms, all but the first arm of
 * each compound SELECT. */
void release_trim_query(char *query, bool first_arms);

bool release_declares_foreign_key(const char *sql);

/* Does the statement begin with this keyword? */
bool release_begins_with(const char *sql, const char *keyword);

/* Since v10.11.2, rqlite rejects most PRAGMAs after it has logged them. */
enum release_pragma {
    RELEASE_PRAGMA_ACCEPTED,
    RELEASE_PRAGMA_QUERY,    /* accepted, and without effect */
    RELEASE_PRAGMA_HARMLESS, /* may have been rejected, but changes no data */
    RELEASE_PRAGMA_LASTING   /* may have been rejected, and changes later writes */
};

/* value is NULL if the PRAGMA has none. */
enum release_pragma release_grade_pragma(const char *name, const char *value);

/* Does this PRAGMA only concern how the file is accessed? */
bool release_is_storage_pragma(const char *name);

/* Does every SQLite report this SQLITE_ERROR? Others may come from a limit of our build. */
bool release_shares_error(const char *message);

#endif
