/* SPDX-License-Identifier: MIT */
/* Gives rqlited-mutants the deliberate bug that NODE_MUTANT names. The simulator has no sockets, so it cannot catch these. */
#include <stdlib.h>
#include <string.h>

#include "core/base/mutation.h"

enum node_mutations node_mutant;

__attribute__((constructor)) static void server_mutant_choose(void)
{
    static const struct {
        const char *name;
        enum node_mutations mutation;
    } MUTANTS[] = {{"load-fills-log", NODE_MUT_LOAD_FILLS_LOG},
                   {"no-redial", NODE_MUT_NO_REDIAL},
                   {"progress-unreported", NODE_MUT_PROGRESS_UNREPORTED}};
    const char *name = getenv("NODE_MUTANT");

    for (size_t i = 0; name && i < sizeof MUTANTS / sizeof *MUTANTS; i++)
        if (!strcmp(name, MUTANTS[i].name)) node_mutant = MUTANTS[i].mutation;
}
