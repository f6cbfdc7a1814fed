/* SPDX-License-Identifier: MIT */
/* PRAGMAs that concern a connection rather than the database. Pure; any thread. */
#ifndef CORE_CLUSTER_CONNECTION_PRAGMA_H
#define CORE_CLUSTER_CONNECTION_PRAGMA_H

#include "core/base/arena.h"
#include "core/db/sql/classify.h"

/* The value that the statement gives foreign_keys; -1 if it is not plainly 0 or 1. */
int pragma_foreign_keys(const struct sql_class *c);

/* Whether it is a PRAGMA that can change a database file. */
bool pragma_may_write(const struct sql_class *c);

/*
 * The engine skips assignments to storage settings, for which SQLite returns the value in
 * use. Returns a query for that row, or NULL for any other statement or a failed arena.
 * *busy_timeout_ms is as in ConnectionState; an assignment updates it.
 */
const char *pragma_result_query(const struct sql_class *c, int32_t *busy_timeout_ms,
                                struct arena *arena);

/* Whether the token may be a table such as pragma_table_info. */
bool pragma_names_table(const struct db_token *t);

bool pragma_sets_busy_timeout(const struct sql_class *c);
/* Through its table, for which a request carries one value. */
bool pragma_may_read_busy_timeout(const char *sql);

#endif
