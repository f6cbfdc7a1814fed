/* SPDX-License-Identifier: MIT */
/*
 * libSQL's ALTER TABLE t ALTER COLUMN c TO definition, which drizzle-kit generates. SQLite
 * lacks it, so a query reads the table's schema and a script then rebuilds the table. Both
 * must run in one transaction. Pure; any thread.
 */
#ifndef GATEWAY_HRANA_ALTER_COLUMN_H
#define GATEWAY_HRANA_ALTER_COLUMN_H

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/db/sql/stmt.h"

struct alter_column {
    const char *table, *column; /* unquoted */
    const char *definition;     /* starts with the column's name */
    bool generated;             /* by the new definition */
};

/* NULL if it is another statement, renames the column or the arena has failed. */
struct alter_column *alter_column_parse(const char *sql, const char *end,
                                        struct arena *arena);

/* A query that returns one row if the table exists. NULL if the arena has failed. */
char *alter_column_query(const struct alter_column *a, struct arena *arena);

/* Append the script, given that row. Appends nothing if there is no such column.
 * True: a foreign key refers to the table, so the script needs foreign keys off. */
bool alter_column_script(struct buf *out, const struct alter_column *a,
                         const struct db_value *row, size_t n);

#endif
