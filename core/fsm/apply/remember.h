/* SPDX-License-Identifier: MIT */
/*
 * remember: what requests with an idempotency key were answered, so that a request that
 * is sent again is answered again and not run again.
 *
 * This is replicated state: it is a function of the log alone, so every node comes to the
 * same table, whichever leads, and it travels in snapshots.  Time is the age of the log
 * (log_time in clocks.h), which no wrong clock makes jump.
 * Bounds: REMEMBER_LIFETIME_NS, REMEMBER_MAX answers of REMEMBER_BYTES_MAX together.  When
 * there is no room, answers go first, and that there was one stays known; then keys.  Each
 * time it is the oldest of the user who has the most, so nobody can push out another's.
 * An answer larger than REMEMBER_ANSWER_MAX is not kept, either.
 *
 * Owner: the apply thread.
 */
#ifndef CORE_APPLY_REMEMBER_H
#define CORE_APPLY_REMEMBER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/fsm/request/key.h"
#include "core/base/blob.h"
#include "core/base/err.h"

enum {
    REMEMBER_KEY_MAX = 512, /* bytes of a key; with what the gateway puts in front */
    REMEMBER_ANSWER_MAX = 64 << 10,
    REMEMBER_BYTES_MAX = 16 << 20,
    REMEMBER_MAX = 100000
};
#define REMEMBER_LIFETIME_NS (24ULL * 3600 * 1000000000)
/* How much longer a key may be kept, since time has gone back. */
#define REMEMBER_AHEAD_NS (7 * REMEMBER_LIFETIME_NS)

struct remember; /* opaque */

struct remembered {
    uint64_t index;  /* of the entry that ran it */
    uint64_t age_ns; /* of the log then */
    uint8_t print[KEY_PRINT_BYTES];
    size_t len;            /* of the answer; REMEMBER_ANSWER_MAX + 1: it is not kept */
    const uint8_t *answer; /* borrowed until the next call that changes the table */
};

MUST_USE enum err remember_new(struct remember **out);
void remember_free(struct remember *r); /* NULL is allowed */

/* Forget what is too old at age_ns, then look.  False: the key is not known. */
bool remember_find(struct remember *r, const void *key, size_t len, uint64_t age_ns,
                   struct remembered *out);

/* Keep what was answered under a key that is not known; m->age_ns is now.  What does not
 * fit beside it is forgotten.  ERR_NOMEM: nothing has changed. */
MUST_USE enum err remember_put(struct remember *r, const void *key, size_t key_len,
                               const struct remembered *m);

/* The log's age has gone back to age_ns: no key lies more than REMEMBER_AHEAD_NS ahead of it. */
void remember_went_back(struct remember *r, uint64_t age_ns);

/* What was answered under a key, if it is known. */
void remember_forget(struct remember *r, const void *key, size_t len);

size_t remember_count(const struct remember *r);
/* The newest entry whose key, of a transaction or a sender, is not known any more; 0: none. */
uint64_t remember_forgot_to(const struct remember *r);

/* All of it as bytes at age_ns, the oldest first, with a version in front; NULL with
 * ERR_OK when there is nothing. */
MUST_USE enum err remember_encode(const struct remember *r, uint64_t age_ns,
                                  struct blob **out);
/* Replace what r holds (b NULL: by nothing); the log's age is age_ns from now on.
 * ERR_CORRUPT, ERR_UNSUPPORTED for a later version, ERR_NOMEM: r is empty then. */
MUST_USE enum err remember_decode(struct remember *r, const struct blob *b,
                                  uint64_t age_ns, struct why *why);

#endif
