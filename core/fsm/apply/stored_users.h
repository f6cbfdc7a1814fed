/* SPDX-License-Identifier: MIT */
/*
 * Stored users: the users that the cluster keeps [authentication#managing-users].
 *
 * They are replicated state beside the database, so no SQL, backup or load reaches them. Each is a
 * name and a record, which only core/net/auth understands. A change is the payload of a
 * COMMAND_QUERY entry: it does not wait for locks or free space, and no effect hash covers it.
 *
 * Owner: the applier. Thread: apply thread for stored_users_apply() and stored_users_load(), and
 * any for the others.
 */
#ifndef CORE_FSM_APPLY_STORED_USERS_H
#define CORE_FSM_APPLY_STORED_USERS_H

#include <pthread.h>
#include <stdbool.h>

#include "core/base/arena.h"
#include "core/base/blob.h"
#include "core/base/buf.h"
#include "core/base/err.h"

enum { STORED_USERS_BYTES_MAX = 4 << 20 }; /* the leader enforces it */

struct stored_users {
    pthread_mutex_t lock;
    struct buf list;        /* a name, then its record, each with a NUL; sorted by name */
    _Atomic uint64_t index; /* of the latest change; 0 = none */
    /* Set by vitals.c: the leader's last reported index, and when it came. While this node lacks
     * that index, the list may be used until grace_until_ms. */
    _Atomic uint64_t leaders_index, reported_ms, grace_until_ms;
};

void stored_users_init(struct stored_users *s);
void stored_users_fini(struct stored_users *s);

/* A copy of the user's record; "" if there is none, and NULL when out of memory. */
const char *stored_users_find(struct stored_users *s, const char *name, struct arena *a);
/* Append all records as a JSON array and a NUL. Returns the index of that state. */
uint64_t stored_users_list(struct stored_users *s, struct buf *out);
size_t stored_users_bytes(struct stored_users *s);

/* The payload that replaces a record, unless it no longer equals `before`. "" stands for no record.
 * NULL when out of memory. */
struct blob *stored_users_change(const char *name, const char *before, const char *after);
bool stored_users_is_change(const struct blob *payload); /* NULL is allowed */
/* ERR_UNSUPPORTED for a later format, ERR_CORRUPT, ERR_NOMEM. */
MUST_USE enum err stored_users_apply(struct stored_users *s, const struct blob *payload,
                                     uint64_t index, struct why *why);

/* Put the users in front of a snapshot's idempotency keys. *extra may be NULL. ERR_NOMEM. */
MUST_USE enum err stored_users_save(struct stored_users *s, struct blob **extra);
bool stored_users_are_in(const struct blob *extra); /* NULL is allowed */
/* The reverse: *keys gets a reference to the rest, or NULL. If s is NULL, the users are dropped.
 * ERR_CORRUPT, ERR_NOMEM. */
MUST_USE enum err stored_users_load(struct stored_users *s, const struct blob *extra,
                                    struct blob **keys, struct why *why);

#endif
