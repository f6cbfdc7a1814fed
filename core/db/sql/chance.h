/* SPDX-License-Identifier: MIT */
/*
 * chance: the random numbers that SQLite draws for itself.
 */
#ifndef CORE_SQL_CHANCE_H
#define CORE_SQL_CHANCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct db_chance { /* what a thread draws at random (chance.c) */
    uint64_t seed;
    const uint64_t *rows; /* borrowed: changed so far; may be NULL */
    uint64_t at_row, calls;
    bool drawn; /* anything */
};

/* Once per process, before anything else is done with SQLite. */
void chance_configure(void);
/* From here to chance_end(), what SQLite draws on this thread follows from seed and
 * *rows (may be NULL). */
void chance_begin(struct db_chance *c, uint64_t seed, const uint64_t *rows);
bool chance_end(void); /* has it drawn anything? */
/* For a hash: a number that nobody knows who makes an entry, and that all nodes have for it.
 * Where this thread may differ, chance_own(). */
uint64_t chance_key(void);
/* The same for as long as this process runs, which nobody can guess. */
uint64_t chance_own(void);
/* Random bytes that nobody can guess. */
void chance_fill(void *out, size_t len);

#endif
