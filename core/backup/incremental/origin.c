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

uint64_t origin_find(const struct catalog *c, uint64_t history)
{
    for (struct catalog_chain own = {0}; catalog_next(c, &own);) {
        const uint64_t id = own.links->history;

        if (!origin_same_cluster(id, history)) continue;
        if (id == origin_mark(id, ORIGIN_FILE)) return ORIGIN_FILE;
        for (struct catalog_chain other = {0}; catalog_next(c, &other);)
            if (id == origin_mark(id, other.links->history)) return other.links->history;
    }
    return 0;
}

bool origin_descends_from(const struct catalog *c, uint64_t history, uint64_t ancestor)
{
    for (int generation = 0; history && generation < GENERATIONS_MAX; generation++) {
        if (history == ORIGIN_FILE || origin_same_cluster(history, ancestor)) return true;
        history = origin_find(c, history);
    }
    return false;
}
