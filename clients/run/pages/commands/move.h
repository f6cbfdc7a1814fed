/* SPDX-License-Identifier: MIT */
/* --move-to [pages#succession]. */
#ifndef CLIENTS_RUN_PAGES_MOVE_H
#define CLIENTS_RUN_PAGES_MOVE_H

#include "clients/run/pages/cluster/store.h"

/* Returns once the application, which the store has read, runs on that host. */
MUST_USE enum err move_run(struct store *store, const char *host, struct why *why);

#endif
