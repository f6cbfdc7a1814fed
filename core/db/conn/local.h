/* SPDX-License-Identifier: MIT */
/*
 * Node-local reads: queries on a write connection that use sqlite_version(), PRAGMA tables
 * and the like, which allowed.c withholds from writes because nodes may disagree [E3].
 *
 * Such a query stores nothing. Its rows, its cost and whether it fails are also kept out
 * of all replicated state (exec_run_local_read()).
 */
#ifndef CORE_DB_CONN_LOCAL_H
#define CORE_DB_CONN_LOCAL_H

#include "core/db/conn/conn.h"

/* Whether the first statement of sql, which begins with word, is a SELECT. */
bool local_is_query(enum db_word word, const char *sql, size_t len);
/* The PREP_ flags of the node-local read that was just prepared. */
unsigned local_flags(const struct db_conn *c, sqlite3_stmt *s);

bool local_has_function(const char *name);
/* Whether it reads tables that only its arguments name. */
bool local_function_reads_tables(const char *name);
/* Evaluate SQLite's own function of that name. */
void local_call(struct db_conn *c, const char *name, sqlite3_context *ctx, int argc,
                sqlite3_value **argv);

/* A virtual table that stands in for one of SQLite's. */
struct local_table {
    sqlite3_vtab base; /* first */
    struct db_conn *c;
    const char *name;
    int hidden[2]; /* column numbers of "arg" and "schema"; 0 if absent */
};

/* Whether the current statement may read it. */
bool local_may_read(const struct local_table *t);

/* Its sqlite3_module methods, which run the PRAGMA. */
int local_best_index(struct local_table *t, sqlite3_index_info *info);
int local_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out);
int local_close(sqlite3_vtab_cursor *cursor);
int local_filter(sqlite3_vtab_cursor *cursor, int plan, const char *plan_text, int argc,
                 sqlite3_value **argv);
int local_next(sqlite3_vtab_cursor *cursor);
int local_eof(sqlite3_vtab_cursor *cursor);
int local_column(sqlite3_vtab_cursor *cursor, sqlite3_context *ctx, int column);
int local_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *out);

#endif
