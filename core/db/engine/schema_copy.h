/* SPDX-License-Identifier: MIT */
/*
 * A schema without its data, by which the program for the next SQLite tries a database.
 *
 * Frozen programs write this format: the text "1", then type, name, tbl_name, rootpage and sql of
 * each row of sqlite_schema. Each text ends with a NUL, and NULL is written as an empty one.
 */
#ifndef CORE_DB_ENGINE_SCHEMA_COPY_H
#define CORE_DB_ENGINE_SCHEMA_COPY_H

#include <stddef.h>

#include "core/base/err.h"

struct buf;
struct db_reader;

/* On the reader's thread. */
MUST_USE enum err schema_copy_write(struct db_reader *r, struct buf *out,
                                    struct why *why);

/* Parses it with this SQLite, in a process of its own. Appends the names of the indexes that the
 * first start would check. ERR_SQL has SQLite's message. */
MUST_USE enum err schema_copy_open(const char *copy, size_t len, struct buf *indexes,
                                   struct why *why);

#endif
