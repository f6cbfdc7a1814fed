/* SPDX-License-Identifier: MIT */
/*
 * Turns the permissions of a users file that name tables into grants (core/base/grants.h).
 * Pure; any thread.
 */
#ifndef CORE_NET_AUTH_TABLE_GRANTS_H
#define CORE_NET_AUTH_TABLE_GRANTS_H

#include "core/net/auth/users.h"

/* Whether it starts with "query:", "execute:" or "schema:". */
bool table_grants_names_table(const char *permission);

/* Adds such a permission to u->grants. ERR_INVALID, ERR_NOMEM. */
MUST_USE enum err table_grants_add(struct auth_user *u, const char *permission,
                                   struct why *why);

/* Once per user, and last for "*". Adds the patterns of everybody, which may be NULL or u, and
 * sets the permissions that open the routes. ERR_INVALID if a plain permission would defeat the
 * patterns; ERR_NOMEM. */
MUST_USE enum err table_grants_finish(struct auth_user *u,
                                      const struct auth_user *everybody, struct why *why);

#endif
