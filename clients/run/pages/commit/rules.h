/* SPDX-License-Identifier: MIT */
/*
 * The rules on which the durability of --pages depends. A build with PAGES_MUTATIONS
 * breaks the one that the environment names, so that tests can show that they notice.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_RULES_H
#define CLIENTS_RUN_PAGES_COMMIT_RULES_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static inline bool rules_hold(const char *rule)
{
#ifdef PAGES_MUTATIONS
    const char *broken = getenv("PAGES_MUTATION");

    return !broken || strcmp(broken, rule) != 0;
#else
    (void)rule;
    return true;
#endif
}

#endif
