/* SPDX-License-Identifier: MIT */
/*
 * activity: lists and cancels running work in the whole cluster [http-api#activity].
 *
 *     activity_local.c  this node's requests, transactions and long write
 *     activity.c        the other members, and Database.Activity
 *
 * Neither needs a reader or the apply thread. Allocation failures are left in the request's
 * arena.
 */
#ifndef CORE_CLUSTER_ROUTER_ACTIVITY_H
#define CORE_CLUSTER_ROUTER_ACTIVITY_H

#include "core/fsm/request/request.h"
#include "core/net/auth/auth.h"

struct net_call;
struct node;

enum { /* a client needs one of them */
       ACTIVITY_PERMISSIONS =
           AUTH_QUERY | AUTH_EXECUTE | AUTH_LOAD | AUTH_STATUS | AUTH_LEADER_OPS
};

static inline bool activity_is_cancel(const Rqlite__ActivityRequest *in)
{
    return *in->id || *in->tag;
}

enum { ACTIVITY_TIMEOUT_NS = 2000000000 }; /* the default wait for another member */

/* A timeout_ns that reports a silent member before the caller's deadline (0: none). */
static inline int64_t activity_timeout_within(uint64_t deadline_ns)
{
    return deadline_ns / 2 < ACTIVITY_TIMEOUT_NS ? (int64_t)(deadline_ns / 2) : 0;
}

/* For front ends. With an empty id and tag, the request lists. Texts are borrowed. */
static inline void activity_init(struct request_activity *c, struct arena *arena,
                                 const char *id, const char *tag, uint32_t granted)
{
    c->arena = arena;
    rqlite__activity_request__init(&c->in);
    c->in.id = (char *)id;
    c->in.tag = (char *)tag;
    c->in.any_user = !*tag && (granted & (*id ? AUTH_LEADER_OPS : AUTH_STATUS));
}

/* The rest is internal to the router. */

void activity_serve(struct node *n, struct request *q); /* any thread */
void activity_on_call(struct net_call *call, const ProtobufCMessage *message);

/* Any thread. Both write to c->out. */
void activity_list_local(struct request_activity *c);
void activity_cancel_local(struct request_activity *c);
/* Append to c->out, whose texts must be in c->arena or constant. */
void activity_add(struct request_activity *c, const Rqlite__ActivityItem *item);
void activity_warn(struct request_activity *c, const char *text);

#endif
