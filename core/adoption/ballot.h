/* SPDX-License-Identifier: MIT */
/* ballot: a node's ballot (vote.h) on the wire and on disk. Any thread. */
#ifndef CORE_ADOPTION_BALLOT_H
#define CORE_ADOPTION_BALLOT_H

#include "core/adoption/vote.h"

/* In the data directory, from a node's vote until it has become a member. */
#define BALLOT_FILE "adoption-vote"

void ballot_fini(struct ballot *b); /* leaves it zeroed */

/* These three replace the content of *out, which is zeroed or in use. It is zeroed on failure. */
MUST_USE enum err ballot_copy(struct ballot *out, const struct ballot *b);
MUST_USE enum err ballot_decode(struct ballot *out, const void *data, size_t len,
                                struct why *why);
MUST_USE enum err ballot_load(struct ballot *out, const char *dir, struct why *why);

struct blob *ballot_encode(const struct ballot *b); /* NULL when out of memory */
/* Durable when it returns. */
MUST_USE enum err ballot_save(const struct ballot *b, const char *dir, struct why *why);

#endif
