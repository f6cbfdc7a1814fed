/* SPDX-License-Identifier: MIT */
/*
 * libSQL's vector SQL (sqlite/vector*.c), which every new connection has.
 *
 * Thread: the connection's.
 */
#ifndef CORE_SQL_VECTOR_H
#define CORE_SQL_VECTOR_H

struct sqlite3;

/* Statements that are prepared from here on find neither the functions nor vector_top_k().
 * For a file whose functions of these names may be those of an extension. */
void vector_disable(struct sqlite3 *sqlite);

#endif
