/* SPDX-License-Identifier: MIT */
/* Numbers the parameters of a statement as SQLite does. Pure; any thread. */
#ifndef CORE_CLUSTER_CONNECTION_PARAMETERS_H
#define CORE_CLUSTER_CONNECTION_PARAMETERS_H

#include "core/base/arena.h"

struct parameters {
    const char **names; /* with their prefix; NULL for "?" and for unused numbers */
    size_t n;
};

/* False: a number is out of range. Check arena_failed() afterwards. */
bool parameters_find(struct parameters *out, const char *sql, const char *end,
                     struct arena *arena);

#endif
