/* SPDX-License-Identifier: MIT */
/*
 * Finds the indexes whose keys or rows the application's SQLite may compute differently from
 * the server's. Searching one in the file of --replica could miss rows.
 *
 * The query plan depends on statistics and parameters, so the index's whole table is affected.
 * Thread: the session's.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_COMPUTED_INDEX_H
#define CLIENTS_RUN_FORWARD_SESSION_COMPUTED_INDEX_H

#include "clients/run/forward/session/plan.h"

/* Both also return true after an error. */
bool computed_index_exists(struct session *s);
bool computed_index_affects(struct session *s, const struct footprint *query);

#endif
