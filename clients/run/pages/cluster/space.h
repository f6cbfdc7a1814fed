/* SPDX-License-Identifier: MIT */
/* The cluster's free space, which all applications share. Any thread. */
#ifndef CLIENTS_RUN_PAGES_SPACE_H
#define CLIENTS_RUN_PAGES_SPACE_H

#include "clients/run/pages/application.h"

/* ERR_TOO_BIG: the files that are `importing` do not fit. ERR_UNREACHABLE: the cluster
 * is already full, which may pass. */
MUST_USE enum err space_check_import(const struct application *app, struct why *why);
/* Call after deleting many pages. If the cluster is still full, it returns their space to
 * the system, or reports how to. */
void space_release(void);

#endif
