/* SPDX-License-Identifier: MIT */
/*
 * ask: one call of the service Cluster on another node, for a thread that may wait for
 * the answer: joining and leaving are a procedure of the main thread.
 *
 * Threads: any but the node's.  The node must not be stopped meanwhile.
 */
#ifndef CORE_MEMBERSHIP_ASK_H
#define CORE_MEMBERSHIP_ASK_H

#include <stdbool.h>
#include <stdint.h>

#include "core/net/rpc/frame.h" /* struct net_hello */
#include "proto/cluster.pb-c.h"

enum { ASK_ADDR_MAX = 262, ASK_CONNECT_MS = 30000 };

struct node;

struct asker { /* who asks, and how long it waits */
    struct node *node;
    uint32_t connect_ms;         /* 0 = ASK_CONNECT_MS */
    const char *user, *password; /* NULL = anonymous */
    bool only_to_voters; /* these go to nobody who has not proved to be one [T1] */
    int cancel_fd;       /* readable: give up, ERR_CANCELLED; -1 = never */
    bool until_led;      /* the same once this node has a leader */
    /* On the node loop, after a join: -on-disk is the default in that cluster. May be NULL. */
    void (*inherit_disk)(void *arg);
    void *arg;
};

/* ERR_NOT_LEADER with the leader's address in leader_addr, ERR_NO_LEADER, and so on.
 * ERR_NO_MAJORITY: the node has no leader for a lasting cause, which is in why. */
MUST_USE enum err ask_join(const struct asker *a, const char *addr,
                           const Rqlite__JoinRequest *q, char leader_addr[ASK_ADDR_MAX],
                           struct why *why);

/* *who, which may be NULL, gets what the node there says of itself. */
MUST_USE enum err ask_notify(const struct asker *a, const char *addr,
                             const Rqlite__NotifyRequest *q, struct net_hello *who,
                             struct why *why);

MUST_USE enum err ask_remove(const struct asker *a, const char *addr,
                             const Rqlite__RemoveRequest *q, struct why *why);

#endif
