/* SPDX-License-Identifier: MIT */
/*
 * join_keys: HMAC keys for nodes that share a user file, but no cluster secret yet.
 *
 * Each key is derived by scrypt from the password, or its hash, of a user who may add voters and
 * could therefore get the secret anyway. One common key is enough. If no user may join, there is
 * one key from all passwords together, or none if all users are read-only.
 *
 * Keys are derived only once. A key stops working when its user's entry changes.
 *
 * Thread: one at a time.
 */
#ifndef CORE_NET_AUTH_JOIN_KEYS_H
#define CORE_NET_AUTH_JOIN_KEYS_H

#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

enum { JOIN_KEY_BYTES = 32, JOIN_KEYS_MAX = 8 };

struct auth;
struct auth_users;
struct join_keys; /* opaque */

/* Slow. Takes the user join_as first, and then the file's order. auth is borrowed; NULL gives no
 * keys. The caller frees *out, also after a failure. */
MUST_USE enum err join_keys_derive(struct join_keys **out, struct auth *auth,
                                   const char *join_as, struct why *why);
void join_keys_free(struct join_keys *k); /* NULL is allowed */

/* Lists the keys that still work, and returns their number. They belong to k. */
size_t join_keys_list(const struct join_keys *k, const uint8_t *out[JOIN_KEYS_MAX]);

/* Throttles guessing as for logins. False if no proof from remote ("ip:port") may be checked now.
 * Otherwise the attempt counts as a failure, unless it is refunded. */
MUST_USE bool join_keys_charge(struct join_keys *k, const char *remote);
void join_keys_refund(struct join_keys *k, const char *remote);

/* In auth.c: calls visit() with the current users, under their lock. */
void auth_visit_users(struct auth *a,
                      void (*visit)(void *arg, const struct auth_users *users),
                      void *arg);

#endif
