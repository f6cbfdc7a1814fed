/* SPDX-License-Identifier: MIT */
/*
 * Mistakes to make on purpose, by name.  Only sim-mutants can make them.
 * witnesses.txt names a seed or scenario that catches each.
 */
#ifndef TESTS_SIM_MUTANTS_H
#define TESTS_SIM_MUTANTS_H

#include <stdbool.h>
#include <stddef.h>

struct mutant {
    const char *name;
    int raft, node; /* enum raft_mutations, enum node_mutations */
};

const struct mutant *mutant_at(size_t i); /* NULL after the last */
const struct mutant *mutant_find(const char *name);
/* From now on; false in a build without mistakes.  NULL: none. */
bool mutant_use(const struct mutant *m);

#endif
