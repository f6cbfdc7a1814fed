/* SPDX-License-Identifier: MIT */
/*
 * users: a credentials file as it was read [authentication#users].  Pure: bytes in, users out.
 *
 *     [{"username": "bob", "password": "secret or a crypt(3) hash", "perms": ["query"]},
 *      {"username": "*", "perms": ["ready"]}]
 */
#ifndef CORE_AUTH_USERS_H
#define CORE_AUTH_USERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct auth_user {
    char *name;     /* owned */
    char *password; /* owned; NULL: cannot log in */
    bool hashed;    /* password is a hash, and nothing else */
    uint32_t permissions;
    uint32_t limited; /* those of them that hold only for the tables in grants */
    char *grants;     /* owned (core/base/grants.h); NULL: the user is not limited */
    size_t index;     /* in its file, from 0; the cluster's users follow */
    bool is_stored;   /* by the cluster */
};

struct auth_users; /* opaque; never changes */

/* ERR_INVALID with where and what, but never with what the file says there; ERR_NOMEM.
 * On ERR_OK the caller owns *out. */
MUST_USE enum err auth_users_parse(struct auth_users **out, const char *text, size_t len,
                                   struct why *why);
/* The same, followed by the cluster's users: a JSON array, or NULL. One of those is skipped if the
 * file has its name. It cannot log in if it is invalid beside the file's "*". No user can after
 * its expiry. */
MUST_USE enum err auth_users_merge(struct auth_users **out, const char *text, size_t len,
                                   const char *stored, int64_t now_unix, struct why *why);
void auth_users_free(struct auth_users *u); /* wipes the passwords; NULL is allowed */

/* The last entry of that name, or NULL. */
const struct auth_user *auth_users_find(const struct auth_users *u, const char *name);

size_t auth_users_count(const struct auth_users *u); /* entries */
const struct auth_user *auth_users_at(const struct auth_users *u, size_t index);

/* What everybody may do, with or without a password: the user "*". */
uint32_t auth_users_everybody(const struct auth_users *u);

/* The entry of that user, or NULL. */
const struct auth_user *auth_users_anonymous(const struct auth_users *u);

/* When the next user expires; INT64_MAX = none does. */
int64_t auth_users_next_expiry(const struct auth_users *u);

bool auth_users_is_hash(const char *password);

/* Why one of the cluster's users is invalid; "" = none is. */
const char *auth_users_invalid(const struct auth_users *u);

/* What is valid in the file, but hardly meant, for the log; "" = nothing. */
const char *auth_users_doubt(const struct auth_users *u);

#define AUTH_USER_KEYS "username password perms expires"
/* The other keys in the file, quoted for a warning; "" = none. */
const char *auth_users_unknown_keys(const struct auth_users *u);

/* The hash of one of them, which a refused login may be measured by; NULL if no password
 * is one. */
const char *auth_users_any_hash(const struct auth_users *u);

#endif
