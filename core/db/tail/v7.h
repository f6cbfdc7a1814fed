/* SPDX-License-Identifier: MIT */
/*
 * v7: replaces the aggregate and table-valued functions that differ in rqlite v7's SQLite.
 *
 * Thread: that of the connection. Both functions return SQLite result codes.
 */
#ifndef CORE_DB_TAIL_V7_H
#define CORE_DB_TAIL_V7_H

#include "core/db/tail/calls.h"

/* sum(), total() and avg() without compensated summation, which came with SQLite 3.43. */
int v7_replace_sums(sqlite3 *db);

/* Makes json_each() and json_tree() refuse JSON5, which is an error before rqlite v7.20. */
int v7_wrap_json_tables(struct calls *c, sqlite3 *db);

#endif
