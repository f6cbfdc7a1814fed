/* SPDX-License-Identifier: MIT */
/*
 * adoption: turns the data directory of an rqlite node into ours, before the node starts
 * [migrate-from-rqlite]. Raft and the state machine then find an ordinary snapshot.
 *
 * The steps are inspect, prepare, fence and finish; a cluster votes on the node that prepares.
 * Until the fence, a failure leaves rqlite's files unchanged. After it, the next start resumes.
 * The HTTP port is open meanwhile.
 *
 * Thread: the main thread.
 */
#ifndef CORE_SERVER_ADOPTION_H
#define CORE_SERVER_ADOPTION_H

#include <stdbool.h>

#include "core/base/err.h"

struct adoption;
struct gateway_options;
struct options;
struct server;

/* Before server_take_data_dir(). Does nothing to a directory that was never rqlite's. opt is the
 * server's; an adopted directory sets its storage mode unless the command line does. */
MUST_USE enum err adoption_run(struct server *s, struct options *opt, struct why *why);

/* Whether an adoption was interrupted after its fence, or still awaits the result of its vote. */
bool adoption_is_unfinished(const char *dir);

/* Before the gateway starts: adds the adoption's state to its responses, if there is any. */
void adoption_adapt_gateway(struct server *s, struct gateway_options *o);

/* Between node_open() and node_start(): a node of an adopted cluster keeps serving its ballot to
 * late members, and passes its storage mode on to new ones. */
MUST_USE enum err adoption_attach(struct server *s, struct why *why);

/* On the node loop: records that -on-disk is the default in the cluster that this node has joined.
 * Restarts the process if that changes its mode, which a running node cannot do. */
void adoption_inherit_disk(void *server);

/* After gateway_free(). NULL is allowed. */
void adoption_free(struct adoption *a);

/* `rqlited revert DIR`. Returns the exit status. */
int adoption_revert(const char *dir);

#endif
