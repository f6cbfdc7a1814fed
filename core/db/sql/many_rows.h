/* SPDX-License-Identifier: MIT */
/*
 * many_rows: an INSERT of many rows, in parts.
 *
 * Some programs write a whole table as one INSERT.  SQLite makes a program of it that holds
 * every value, in hundreds of megabytes.  So a script has the rows run a few at a time, each
 * time behind the same beginning.  That comes to the same if no row looks at what those
 * before it did.
 */
#ifndef CORE_SQL_MANY_ROWS_H
#define CORE_SQL_MANY_ROWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;

struct many_rows {
    const char *head, *rows; /* INSERT INTO t VALUES, and what follows it */
    const char *next, *end;  /* of the rows, those that were not taken yet; NULL: none */
};

/* Is that statement one, with nothing but rows behind VALUES?  It has to stay where it is. */
bool many_rows_find(struct many_rows *m, const char *sql, size_t len);

/* The next part, as a statement of its own that ends with a NUL, into out.  False: there is
 * no more. */
bool many_rows_take(struct many_rows *m, struct buf *out);

#endif
