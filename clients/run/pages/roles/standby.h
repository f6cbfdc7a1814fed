/* SPDX-License-Identifier: MIT */
/* A standby keeps its copies current, and claims the application when its lease is free. */
#ifndef CLIENTS_RUN_PAGES_STANDBY_H
#define CLIENTS_RUN_PAGES_STANDBY_H

#include "clients/run/pages/application.h"

/*
 * Returns once the store shows this launcher as the owner. Each replica is then current,
 * or else does not follow, because the cluster has never had its file. Outages of the
 * cluster are waited out. ERR_NOTHING: an import alone was requested, and none is needed;
 * or the command has been missing since the start, and the owner has proved dead.
 */
MUST_USE enum err standby_run(struct application *app, struct why *why);

#endif
