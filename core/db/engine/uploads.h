/* SPDX-License-Identifier: MIT */
/*
 * uploads: the checksums of the last full backups that were made of this database
 * [backup#overwrite-protection].
 *
 * They come by the log and stay in snapshots, so a node knows just those of its own past.  No
 * entry depends on them: a node that lacks one makes another copy.
 */
#ifndef CORE_DB_UPLOADS_H
#define CORE_DB_UPLOADS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct db;

enum { UPLOADS_KEPT = 4, UPLOADS_BYTES = 1 + 8 * UPLOADS_KEPT };

struct uploads {
    uint64_t sums[UPLOADS_KEPT]; /* the newest first; 0 = none */
};

bool uploads_has(const struct uploads *u, uint64_t sum);
/* It becomes the newest; the oldest may go for it. */
void uploads_add(struct uploads *u, uint64_t sum);
void uploads_encode(uint8_t out[UPLOADS_BYTES], const struct uploads *u);

/* Any thread. */
void uploads_of(const struct db *d, struct uploads *out);
/* Apply thread: these from now on.  Bytes that are not uploads_encode()'s change nothing. */
void uploads_take(struct db *d, const uint8_t *data, size_t len);

#endif
