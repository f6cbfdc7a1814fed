/* SPDX-License-Identifier: MIT */
/*
 * Users: REQUEST_USERS, which lists and changes the users that the cluster keeps.
 *
 * The leader builds the new record from the one that it has applied. The entry takes effect only if
 * that is still the current one. Otherwise the leader builds it again, so no change undoes another.
 *
 * Internal to core/cluster/router. Thread: any, and then the node loop.
 */
#ifndef CORE_CLUSTER_ROUTER_USERS_H
#define CORE_CLUSTER_ROUTER_USERS_H

#include "core/cluster/router/kinds.h"

struct net_call;

/* The row of request_kinds[]. */
void users_serve(struct serve *serve, struct request *q);
MUST_USE enum err users_forward(struct forward *f, struct net_request_options *o,
                                struct why *why);
/* The method Cluster.Users. */
void users_on_call(struct net_call *c, const ProtobufCMessage *message);

#endif
