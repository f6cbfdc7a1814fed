/* SPDX-License-Identifier: MIT */
/*
 * One term as the owner: the files are put in place, and the program runs under the hook.
 *
 * The calling thread supervises the program. The hook's threads handle its calls, the
 * lease has a thread, and another looks for outside writes and deletes superseded rows.
 */
#ifndef CLIENTS_RUN_PAGES_OWNER_H
#define CLIENTS_RUN_PAGES_OWNER_H

#include "clients/run/pages/application.h"
#include "clients/run/pages/hook/filter.h"

/* Follows standby_run(). Sets a wait status. ERR_CLOSED: the lease was lost, and the
 * program is stopped; the launcher should stand by again. */
MUST_USE enum err owner_run(struct application *app, struct fd_range range, int *status,
                            struct why *why);

#endif
