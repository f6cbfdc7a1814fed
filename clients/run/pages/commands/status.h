/* SPDX-License-Identifier: MIT */
/* --status, as text or JSON. Thread: the main one. */
#ifndef CLIENTS_RUN_PAGES_STATUS_H
#define CLIENTS_RUN_PAGES_STATUS_H

#include "clients/run/pages/options.h"
#include "clients/run/pages/cluster/store.h"

/* Prints the application that the store has read, or all if it has no name. With --check,
 * the exit status is that of the worst trouble of any. */
MUST_USE enum err status_print(struct store *store, const struct pages_options *options,
                               int *exit_status, struct why *why);

#endif
