/* SPDX-License-Identifier: MIT */
/*
 * membership: who belongs to the cluster, as others ask us to change it.
 *
 * The handlers of the calls Join, Notify, Remove and StepDown (proto/cluster.proto), the
 * leader's checks of [membership], the promotion of voters that have caught up,
 * the gathering of a group's first members (bootstrap.c), and the reaping of members
 * nobody can reach (reap.c).
 *
 * Owner: the node thread.  A handler is given its call and ends it in every case; the
 * permission has been checked before.
 */
#ifndef CORE_MEMBERSHIP_MEMBERSHIP_H
#define CORE_MEMBERSHIP_MEMBERSHIP_H

#include <stdbool.h>
#include <stdint.h>

#include "core/fsm/request/request.h"
#include "core/base/err.h"
#include "core/net/rpc/server.h"
#include "proto/cluster.pb-c.h"

struct auth;
struct gathering;
struct logger;
struct membership; /* opaque */
struct metrics;
struct node;
struct tls;

struct membership_options {                  /* texts are copied */
    const char *id, *raft_addr;              /* this node's */
    unsigned bootstrap_expect;               /* 0: notifies are ignored */
    uint64_t reap_voter_ms, reap_replica_ms; /* 0 = never */

    struct auth *auth;   /* borrowed; where join_as has its password; NULL = none */
    const char *join_as; /* who asks for a vote; borrowed; NULL = nobody */
    struct tls *tls;     /* see claim.h; borrowed; may be NULL */

    /* End a call by saying who leads, or that nobody does.  Node thread. */
    void (*redirect)(struct request *c);

    struct node *node;       /* borrowed, as the next two */
    struct logger *logger;   /* may be NULL */
    struct metrics *metrics; /* may be NULL */
};

/* Between node_open() and node_start().  On ERR_OK the caller owns *out. */
MUST_USE enum err membership_new(struct membership **out,
                                 const struct membership_options *o, struct why *why);

/* After node_stop(), when every call has been ended.  NULL is allowed. */
void membership_free(struct membership *m);

/* What notifies have told; NULL without bootstrap_expect. */
struct gathering *membership_gathering(struct membership *m);

/* POST /join and /notify.  Any thread.  Not the leader: ERR_NOT_LEADER or ERR_NO_LEADER;
 * an address nobody knows: ERR_UNREACHABLE. */
void membership_join(struct membership *m, struct request_join *j);

/* POST /promote and /demote.  Any thread.  ERR_NOT_FOUND: it is no member. */
void membership_assign_role(struct membership *m, struct request_assign_role *q);

/* Another node wants to be a member.  Answered when the configuration with it is
 * committed; a reply with leader_addr says: ask there, I am not the leader.  may_remove:
 * the caller's user may remove members, and so replace them. */
void membership_on_join(struct membership *m, struct net_call *call,
                        const Rqlite__JoinRequest *request, bool may_remove);

/* Another node would like to found a cluster with us (-bootstrap-expect). */
void membership_on_notify(struct membership *m, struct net_call *call,
                          const Rqlite__NotifyRequest *request);

/* Report to joining nodes that -on-disk is the default in this cluster. */
void membership_pass_on_disk(struct membership *m);

#endif
