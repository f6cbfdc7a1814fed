/* SPDX-License-Identifier: MIT */
/*
 * The SQL that every new connection has beyond SQLite's own: vectors, series, regular expressions,
 * percentiles and UUIDs (sqlite/builtins.c).
 *
 * Thread: the connection's.
 */
#ifndef CORE_SQL_BUILTINS_H
#define CORE_SQL_BUILTINS_H

struct sqlite3;

/* Statements that are prepared from here on find none of them.
 * For a file whose functions of these names may be those of an extension. */
void builtins_hide(struct sqlite3 *sqlite);

#endif
