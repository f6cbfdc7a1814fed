/* SPDX-License-Identifier: MIT */
/*
 * Content check: a log entry that adds every row of the database to the effect hash [E6].
 *
 * The effect hash covers changes, not contents. Data of directory format 1 has no usable
 * hash, so the hash restarts from a constant, and replicas that differ at that point look
 * equal. After this entry they do not, and the usual repair takes over.
 *
 * The entry has type QUERY. A leader proposes it only when all members know
 * DB_RULES_CONTENT_CHECK.
 */
#ifndef CORE_DB_ENGINE_CONTENT_CHECK_H
#define CORE_DB_ENGINE_CONTENT_CHECK_H

#include <stdbool.h>

#include "core/base/blob.h"
#include "core/base/err.h"

struct db;

/* The entry's payload, which the caller owns. NULL when out of memory. */
struct blob *content_check_payload(void);

/* Apply thread, after db_apply_nothing(). Ignores other payloads. An error is this node's
 * fault [E4]. */
MUST_USE enum err content_check_apply(struct db *d, const struct blob *payload,
                                      struct why *why);

/* Any thread: has one been applied since the database was opened? */
bool content_check_applied(const struct db *d);

#endif
