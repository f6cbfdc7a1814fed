/* SPDX-License-Identifier: MIT */
/*
 * divergence: the effect hashes of the entries applied last, to be compared with those of
 * other members.
 *
 * Replicas that applied the same entries must hold the same data [E1].  The hash
 * is of all effects up to an entry, so one comparison at any place covers everything
 * before it.  It is kept for a while, since members come to the same place at different
 * times.
 *
 * Threads: one records (apply), any looks; each slot is published whole or not at all.
 */
#ifndef CORE_APPLY_DIVERGENCE_H
#define CORE_APPLY_DIVERGENCE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum { DIVERGENCE_KEPT = 16384 }; /* entries; a power of two */

struct divergence {
    struct {
        _Atomic uint64_t index, hash; /* index 0: being written, or never was */
    } slots[DIVERGENCE_KEPT];
};

void divergence_record(struct divergence *d, uint64_t index, uint64_t hash);
/* 0: not applied here yet, or too long ago. */
uint64_t divergence_hash_at(const struct divergence *d, uint64_t index);
/* The entries will be applied anew. */
void divergence_forget(struct divergence *d);

#endif
