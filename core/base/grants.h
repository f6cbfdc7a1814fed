/* SPDX-License-Identifier: MIT */
/*
 * Grants: the table permissions of a limited user, as one text that travels with each request
 * [table-permissions]. NULL means that the user is not limited.
 *
 * Each line is a permission: "query:PATTERN", "execute:PATTERN", "schema:PATTERN", or "query" for
 * all tables. An empty line separates the grants of two nodes, which must both permit a use. An
 * unknown line permits nothing. This encoding is part of the log format. Pure; any thread.
 */
#ifndef CORE_BASE_GRANTS_H
#define CORE_BASE_GRANTS_H

#include <stdbool.h>

#include "core/base/arena.h"

enum { GRANTS_MAX = 16 << 10 }; /* bytes, of one user */

/* The copy that libSQL's ALTER COLUMN makes within its transaction. The SQL of a user with a schema
 * pattern may use it, but grants_permit() does not know that: its changes are not for streams. */
#define GRANTS_SCRATCH_TABLE "_rqlite_alter_column"

#define GRANTS_REFUSAL "not authorized: table %.200s needs the permission %s:%.200s"

/* permission is "query", "execute" or "schema". With a NULL table: is it granted for the whole
 * database? No wildcard matches a table of SQLite, and only sqlite_sequence can be named. */
bool grants_permit(const char *grants, const char *permission, const char *table);

/* What both permit. It may be one of them. After a failure of the arena, it permits nothing. */
const char *grants_intersect(struct arena *arena, const char *a, const char *b);

/* From a field of a message, which is empty for a user who is not limited. */
static inline const char *grants_of_field(const char *field)
{
    return field && *field ? field : NULL;
}

#endif
