/* SPDX-License-Identifier: MIT */
/*
 * Indexes that a connection's queries must not use (sqlite/avoid.c).
 *
 * This changes plans, and so is only for connections that apply no log entry.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_SQL_AVOID_H
#define CORE_DB_SQL_AVOID_H

#include <stddef.h>

struct sqlite3;

/* Call it before the first query. Each name ends with a NUL, and all are copied. Returns
 * SQLite's code. */
int avoid_indexes(struct sqlite3 *sqlite, const void *names, size_t len);

#endif
