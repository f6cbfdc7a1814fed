/* SPDX-License-Identifier: MIT */
/*
 * activity: lists and cancels running work in the whole cluster [http-api#activity].
 *
 *     activity_local.c  this node's requests, transactions, long write and report
 *     activity.c        the other members, and Database.Activity
 *
 * Neither needs a reader or the apply thread. Allocation failures are left in the request's
 * arena.
 */
#ifndef CORE_CLUSTER_ROUTER_ACTIVITY_H
#define CORE_CLUSTER_ROUTER_ACTIVITY_H

#include "core/fsm/request/activity.h"

struct net_call;
struct serve;

void activity_serve(struct serve *serve, struct request *q); /* any thread */
void activity_on_call(struct net_call *call, const ProtobufCMessage *message);

/* Any thread. They write to c->out. */
void activity_list_local(struct request_activity *c);
void activity_cancel_local(struct request_activity *c);
void activity_report_local(
    struct request_activity *c); /* for another topic than RUNNING */
/* Append to c->out, whose texts must be in c->arena or constant. */
void activity_add(struct request_activity *c, const Rqlite__ActivityItem *item);
void activity_add_report(struct request_activity *c, const Rqlite__NodeReport *report);
void activity_warn(struct request_activity *c, const char *text);

#endif
