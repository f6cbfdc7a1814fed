/* SPDX-License-Identifier: MIT */
/* --status, --export and --reset. They start no program, and leave the local files alone. */
#ifndef CLIENTS_RUN_PAGES_COMMANDS_H
#define CLIENTS_RUN_PAGES_COMMANDS_H

#include "clients/run/pages/options.h"
#include "clients/run/pages/cluster/store.h"

/* The store has been read, and has the files of --db first. */
MUST_USE enum err commands_run(struct store *store, const struct pages_options *options,
                               int *status, struct why *why);

#endif
