/* SPDX-License-Identifier: MIT */
/*
 * --reset on a cluster that is full. It accepts only requests that delete, so the launcher
 * cannot claim the application. Instead one request deletes the application's rows, which
 * fences any owner, and further ones delete the pages that then belong to no file.
 */
#ifndef CLIENTS_RUN_PAGES_RESET_H
#define CLIENTS_RUN_PAGES_RESET_H

#include "clients/run/pages/cluster/store.h"

/* ERR_BUSY: the application has changed since it was `seen`, and nothing was deleted. */
MUST_USE enum err reset_unclaimed(struct store *store, const struct store_app *seen,
                                  struct why *why);
/* Completes an interrupted reset_unclaimed(). ERR_NOTHING: there were no such pages. */
MUST_USE enum err reset_delete_orphans(const struct store *store, struct why *why);

#endif
