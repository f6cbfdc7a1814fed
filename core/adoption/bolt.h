/* SPDX-License-Identifier: MIT */
/* bolt: reads one bucket of a bbolt file, such as rqlite's raft.db. Only the meta pages have
 * checksums, so every bound is checked. Pure. */
#ifndef CORE_ADOPTION_BOLT_H
#define CORE_ADOPTION_BOLT_H

#include <stdint.h>

#include "core/base/err.h"

struct bolt_bytes {
    const uint8_t *data;
    size_t len;
};

/* A big-endian number, as in rqlite's keys; 0 if it has another length. */
uint64_t bolt_number(struct bolt_bytes b);

typedef enum err (*bolt_visit)(void *arg, struct bolt_bytes key, struct bolt_bytes value,
                               struct why *why);

/* Calls visit for each pair in the stored order, until that fails. The bytes point into file.
 * ERR_CORRUPT, also if there is no such bucket. */
MUST_USE enum err bolt_each(struct bolt_bytes file, const char *bucket, bolt_visit visit,
                            void *arg, struct why *why);

#endif
