/* SPDX-License-Identifier: MIT */
/*
 * sighting: the addresses that DNS has given lately [discovery].
 *
 * One answer may have some of the nodes, and the next one others.  So an address counts for
 * a while after it was seen last.  Pure; one owner.
 */
#ifndef CORE_MEMBERSHIP_SIGHTING_H
#define CORE_MEMBERSHIP_SIGHTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/cluster/discovery/discover.h"

enum { SIGHTING_KEEP_MS = 30000 };

struct sightings { /* all zero: none */
    size_t n;
    struct sighting {
        char at[DISCOVER_ADDR_MAX + 1];
        uint64_t seen_ms;
        bool reached; /* the owner's to set */
    } all[DISCOVER_FOUND_MAX];
};

/* Take an answer, or NULL for none, and forget what was not seen for more than keep_ms.  True
 * if the list is another now. */
bool sighting_update(struct sightings *s, const struct discover_found *found,
                     uint64_t now_ms, uint64_t keep_ms);

/* How many nodes they stand for, and how many of those were not reached.  A node may have an
 * address of IPv4 and one of IPv6, and listen at one or both. */
void sighting_count(const struct sightings *s, size_t *nodes, size_t *unreached);

#endif
