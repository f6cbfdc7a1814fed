/* SPDX-License-Identifier: MIT */
/*
 * registry: the SQL requests that are in progress on this node, from router_submit() to
 * router_end().
 *
 * Each submitting thread has its own shard, so requests do not contend for one lock. A request
 * cannot end while a visitor holds that lock.
 *
 * A cancel may overtake its request, or fall between two requests of one call. It is therefore
 * remembered for a while, in a table where a later cancel may displace it.
 *
 * Threads: any.
 */
#ifndef CORE_CLUSTER_ROUTER_REGISTRY_H
#define CORE_CLUSTER_ROUTER_REGISTRY_H

#include <pthread.h>

#include "core/fsm/request/request.h"
#include "core/net/rpc/frame.h"

enum { REGISTRY_SHARDS = 16, REGISTRY_CANCELS = 1024, REGISTRY_CACHE_LINE = 64 };

struct registry {
    uint64_t seed;
    _Atomic uint64_t cancels_until_ms; /* the latest in cancels */
    struct registry_shard {
        char padding[REGISTRY_CACHE_LINE];
        pthread_mutex_t lock;
        struct list requests; /* the oldest first */
        uint64_t counter;
    } shards[REGISTRY_SHARDS];
    struct registry_cancel {
        _Atomic uint64_t key, until_ms;
    } cancels[REGISTRY_CANCELS];
};

enum registry_match {
    REGISTRY_NONE,
    REGISTRY_FORWARDED, /* the leader needs the cancel too */
    REGISTRY_CANCELLED
};

/* A random seed keeps the IDs of different nodes and runs apart. */
void registry_init(struct registry *r, uint64_t seed);
void registry_fini(struct registry *r);

/* Both ignore requests that run no SQL. */
void registry_enter(struct registry *r, struct request *q);
void registry_leave(struct request *q);

/* Visit the requests of user, or all if it is NULL, under a lock. False: some shard had more
 * than max, and its newest were skipped. */
bool registry_visit(struct registry *r, const char *user, size_t max,
                    void (*visit)(void *arg, const struct request *q), void *arg);

uint64_t registry_tag_hash(const char *tag, uint64_t serial);
/* Interrupt the requests of user (NULL: any) whose ID or tag hash is name. */
enum registry_match registry_cancel(struct registry *r, const char *user, uint64_t name);

/* A forwarded request keeps its identity on the leader. */
struct net_activity registry_export(const struct request *q);
void registry_import(struct request *q, const struct net_activity *from);

#endif
