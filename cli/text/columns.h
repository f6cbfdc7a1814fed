/* SPDX-License-Identifier: MIT */
/*
 * columns: those of a table that is made for a file in CSV.
 *
 * They are named as the sqlite3 shell does it.  Names that the file repeats get the
 * columns' numbers: a,b,A are a_1, b and A_3, with more zeros before the number where
 * another column has that name already.  An empty name is "?".
 */
#ifndef CLI_TEXT_COLUMNS_H
#define CLI_TEXT_COLUMNS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "core/base/buf.h"

/* Append ("a" TEXT,"b" TEXT).  names: n of them, each ended by a NUL.  True: some were
 * repeated.  A failure is the buf's. */
bool columns_define(struct buf *sql, const char *names, size_t n);

/* Add a line of names, an array, to those in known, unless it is there. */
void columns_note(struct buf *known, const json_t *names);

/* Is it there, whatever its case and its blanks? */
bool columns_are_noted(const struct buf *known, const json_t *names);

#endif
