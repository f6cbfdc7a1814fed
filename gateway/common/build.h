/* SPDX-License-Identifier: MIT */
/* build: the parts of a request that do not depend on the client's protocol.
 * Results are allocated from the arena; false means out of memory. */
#ifndef GATEWAY_COMMON_BUILD_H
#define GATEWAY_COMMON_BUILD_H

#include "core/base/arena.h"
#include "core/fsm/request/request.h"

/* An idempotency key has 1 to 255 printable ASCII characters. */
bool build_key_is_valid(const char *key);

/* Check the headers Idempotency-Key and Idempotency-Serial, each of which may be NULL.
 * Returns an error message or NULL, and sets *number if there is a serial. */
const char *build_check_key(const char *key, const char *serial, uint64_t *number);

/* Set once_key, scoped to the user (may be NULL), and once_print, the fingerprint of the
 * statements and options. All other fields of m must be set. */
bool build_idempotent(Rqlite__QueryRequest *m, struct arena *arena, const char *user,
                      const char *key);

/* Make q a request of the interactive transaction with this token; NULL opens one. */
bool build_transact(struct request_query *q, const char *token, bool writes);

#endif
