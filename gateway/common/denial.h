/* SPDX-License-Identifier: MIT */
/*
 * Names the permissions that a refused client lacks [authentication#refusals].
 *
 * The texts are printable ASCII, in the exchange's arena. Thread: the exchange's.
 */
#ifndef GATEWAY_COMMON_DENIAL_H
#define GATEWAY_COMMON_DENIAL_H

#include "gateway/common/sql_call.h"

/* Such as "query", "execute, query" or, if one suffices, "join or promote". needed has only
 * permissions that auth_then() was asked for. NULL if the password was wrong, or none is missing. */
const char *denial_missing(struct http_exchange *x, uint32_t needed, bool one_suffices);

/* The same for a call on a connection. For a limited user it names the table, as "execute:t". */
const char *denial_missing_for_sql(const struct sql_call *s);

/* Status 401 with the header Rqlite-Missing-Permission, unless missing is NULL. The body is
 * empty, as in rqlite. type may be NULL. */
void denial_respond(struct http_exchange *x, const char *missing, const char *type);

#endif
