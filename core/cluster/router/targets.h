/* SPDX-License-Identifier: MIT */
/*
 * targets: the other nodes we call, and the channels to them.
 *
 * One target per node id; its channels dial when they are first used.  A target whose
 * node is no member any more goes when nobody uses it.  Owner: the node thread.
 */
#ifndef CORE_REQUEST_TARGETS_H
#define CORE_REQUEST_TARGETS_H

#include <stdbool.h>

#include "core/base/list.h"
#include "core/net/rpc/client.h"
#include "core/raft/consensus/raft.h"

struct router;
struct doc;

/* Each has its own connection, so that none waits behind the bytes of another. */
enum target_lane {
    TARGET_CALLS,
    TARGET_LARGE_CALLS,
    TARGET_FILES, /* backups, loads and copies */
    TARGET_LANES
};

struct target {
    struct list link;
    struct router *router;
    char id[RAFT_ID_MAX + 1];
    struct net_channel *channels[TARGET_LANES]; /* owned; made when first asked for */
    unsigned users;
    bool up;   /* the connection for calls */
    bool lost; /* it broke, and nobody has called since */
};

/* The node of this id.  On ERR_OK one use is the caller's, who ends it with
 * targets_drop().  ERR_NOMEM. */
MUST_USE enum err targets_use(struct target **out, struct router *router, const char *id,
                              struct why *why);
void targets_drop(struct target *t); /* NULL is allowed */

/* To this address from now on.  Valid as long as the use.
 * ERR_INVALID (no such form of address), ERR_NOMEM. */
MUST_USE enum err targets_channel(struct net_channel **out, struct target *t,
                                  const char *addr, enum target_lane lane,
                                  struct why *why);

/* Word a failure to reach a node as clients know it: "dial tcp 10.0.0.2:4002: connect:
 * connection refused". */
void targets_cause(struct why *why);

/* Add http.cluster.conn_pool_stats to the root of /status, with a member for each address
 * that a channel leads to [http-api#status], if there is any. */
void targets_status(const struct router *router, struct doc *root);

/* Close all: requests left fail before this returns.  Nobody may ask for more. */
void targets_close(struct router *router);
void targets_free(struct router *router);

#endif
