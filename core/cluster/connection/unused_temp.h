/* SPDX-License-Identifier: MIT */
/*
 * Finds a TEMP object that would end with its request before any statement has used it. Its
 * client must then expect it in a later request, and in a table rebuild it holds the only copy
 * of the rows [http-connections#temp-objects].
 *
 * It goes by names alone, so in doubt an object counts as used. Any thread.
 */
#ifndef CORE_CLUSTER_CONNECTION_UNUSED_TEMP_H
#define CORE_CLUSTER_CONNECTION_UNUSED_TEMP_H

#include "core/base/arena.h"
#include "proto/command.pb-c.h"

enum { UNUSED_TEMP_CODE = 21 }; /* SQLITE_MISUSE */

/* The error for the client, in the arena, or NULL if the request may run. in_transaction: it
 * begins inside one. A request that leaves a transaction open may always run. */
const char *unused_temp_check(Rqlite__Statement *const *statements, size_t n,
                              bool in_transaction, struct arena *arena);

#endif
