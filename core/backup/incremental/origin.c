/* SPDX-License-Identifier: MIT */
#include "core/backup/incremental/origin.h"

#include "core/base/rand.h"

enum { HASH_MASK = (1 << 20) - 1, GENERATIONS_MAX = 64 };

static uint64_t origin_mark(uint64_t history, uint64_t origin)
{
    const uint64_t upper = history & ~(uint64_t)HASH_MASK;

    return upper | (rand_mix(rand_mix(origin) ^ upper) & HASH_MASK);
}

uint64_t origin_new_history(uint32_t cluster, uint32_t random, uint64_t origin)
{
    const uint64_t history = (uint64_t)cluster << 32 | random;

    return origin ? origin_mark(history, origin) : history;
}

/* The origin that any chain of this cluster records; 0 if it is not in c. */
static uint64_t origin_of_cluster(const struct catalog *c, uint64_t cluster)
{
    for (struct catalog_chain own = {0}; catalog_next(c, &own);) {
        const uint64_t history = own.links->history;

        if (history >> 32 != cluster) continue;
        if (history == origin_mark(history, ORIGIN_FILE)) return ORIGIN_FILE;
        for (struct catalog_chain other = {0}; catalog_next(c, &other);)
            if (history == origin_mark(history, other.links->history))
                return other.links->history;
    }
    return 0;
}

bool origin_descends_from(const struct catalog *c, uint64_t history, uint64_t ancestor)
{
    for (int generation = 0; history && generation < GENERATIONS_MAX; generation++) {
        if (history == ORIGIN_FILE || history >> 32 == ancestor >> 32) return true;
        history = origin_of_cluster(c, history >> 32);
    }
    return false;
}
