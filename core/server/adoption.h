/* SPDX-License-Identifier: MIT */
/*
 * adoption: turns the data directory of a single rqlite node into ours, before the node starts
 * [migrate-from-rqlite]. Raft and the state machine then find an ordinary snapshot.
 *
 * The steps are inspect, decide, prepare, fence and finish. Until the fence, a failure leaves
 * rqlite's files unchanged. After it, the next start resumes.
 *
 * Thread: the main thread.
 */
#ifndef CORE_SERVER_ADOPTION_H
#define CORE_SERVER_ADOPTION_H

#include "core/base/err.h"

struct options;
struct server;

/* Before server_take_data_dir(). Does nothing to a directory that was never rqlite's. opt is the
 * server's; an adopted directory sets its storage mode unless the command line does. */
MUST_USE enum err adoption_run(struct server *s, struct options *opt, struct why *why);

/* `rqlited revert DIR`. Returns the exit status. */
int adoption_revert(const char *dir);

#endif
