/* SPDX-License-Identifier: MIT */
/*
 * Reports to the leader which clients of forwarded requests still wait [write-scheduling].
 *
 * A report repeats the leader's clock reading from the previous reply. So however late it
 * arrives, it proves only that its clients were waiting after that time. Requests that end
 * within CALLER_NOTICE_MS cause no report.
 *
 * Thread: node thread only.
 */
#ifndef CORE_CLUSTER_ROUTER_CALLERS_H
#define CORE_CLUSTER_ROUTER_CALLERS_H

#include "core/net/rpc/server.h"

struct router;
struct work;

struct callers {
    struct target *target; /* one use while a report is in flight; otherwise NULL */
    uint64_t sent_ms, next_ms;
    uint64_t delivered_ms; /* sent_ms of the latest report that reached the leader */
    uint64_t stamp_process, stamp_ms;
};

/* Send a report if one is due. A failed report is not repeated; the next replaces it. */
void callers_tick(struct router *router);

/* Describe the client of a call that has just arrived, in w->caller. */
void callers_describe(struct work *w, const struct net_call *c);
/* Database.Callers. */
void callers_on_call(struct net_call *c, const ProtobufCMessage *message);

#endif
