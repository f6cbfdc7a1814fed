/* SPDX-License-Identifier: MIT */
/*
 * User record: the JSON of one of the cluster's users, as in a users file, and what the body of
 * PUT /users/NAME makes of it [users-api].
 *
 * Thread: any. A new password takes under a millisecond.
 */
#ifndef CORE_NET_AUTH_USER_RECORD_H
#define CORE_NET_AUTH_USER_RECORD_H

#include <stdint.h>

#include "core/base/arena.h"
#include "core/base/err.h"

struct user_edit {
    const char *record;
    const char *response; /* without the hash, but with a password that was generated */
};

/* before is "" for a new user. The results are in the arena, and auth_check_record() has yet to
 * check the permissions. ERR_INVALID; ERR_CONFLICT or ERR_NOT_FOUND, by "exists", which is true
 * by default without "perms"; ERR_NOMEM. */
MUST_USE enum err user_record_edit(struct user_edit *out, struct arena *a,
                                   const char *name, const char *before, const char *body,
                                   int64_t now_unix, struct why *why);
/* What the body changes, for the log: it has no secret. "" when out of memory. */
const char *user_record_describe(struct arena *a, const char *body);

#endif
