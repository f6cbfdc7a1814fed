/* SPDX-License-Identifier: MIT */
/*
 * Node: one cluster member. It builds the components, runs their threads and shuts them down
 * [architecture#the-node].
 *
 * node_open() recovers what is on disk, and node_start() starts the threads. Requests may come
 * from any thread until node_stop(). A process may hold many nodes.
 */
#ifndef CORE_NODE_NODE_H
#define CORE_NODE_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/fsm/request/request.h"
#include "core/node/serve/serve.h"
#include "core/node/standing/standing.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"
#include "core/node/versions/versions.h"

struct node; /* opaque */

/* --- life cycle ------------------------------------------------------------------- */

/* Recover the log and identity from data_dir, and open the newest snapshot. The log is replayed
 * once the threads run. ERR_CORRUPT: a corrupt log. ERR_INVALID: a foreign directory. On ERR_OK
 * the caller owns *out. */
MUST_USE enum err node_open(struct node **out, const struct node_options *o,
                            struct why *why);
/* Before node_start(): whether the log or a snapshot holds a configuration. */
bool node_has_peers(const struct node *n);
/* Before node_start(): whether anything has been written. An unfinished load does not count. */
bool node_holds_data(struct node *n);
/* Before node_start(): have on_leader run on the node loop after each leader change. It must not
 * call into Raft. */
void node_on_leader(struct node *n, void (*on_leader)(void *arg), void *arg);

/* After a failed attempt to join: see succession_follow_cluster(). */
bool node_follow_cluster(struct node *n);

/* Start the threads. A sole voter elects itself at once. */
MUST_USE enum err node_start(struct node *n, struct why *why);
/* Any thread, at most once, before an orderly stop: give up the read lease, so that writes
 * do not wait for it to expire. The node keeps replicating. */
void node_release_read_lease(struct node *n);
/* Any thread: the leader has confirmed that, or there is no lease to give up. */
bool node_read_lease_is_released(const struct node *n);
/* Any thread: a node's queue has just been writing, so it may hold more acknowledged writes. */
bool node_expects_queued_writes(const struct node *n);
/* See member_has_long_backlog(). */
bool node_has_long_backlog(const struct node *n, uint64_t arrived_by_ms);
/* Any thread: it has not yet applied the backlog that it logged for a transfer of leadership. */
bool node_owes_results(const struct node *n);
/* Refuse new requests, end those in flight, sync the log, join the threads, and take a last
 * snapshot if that is quick. Blocks, and may be called twice. False: a read is still running
 * inside SQLite, so nothing may be freed and the process should exit. */
bool node_stop(struct node *n);
void node_free(struct node *n); /* stops first; NULL is allowed */

/* --- components, which live as long as the node ----------------------------------- */

struct node_state *node_state(const struct node *n);
struct standing *node_standing(const struct node *n);
struct serve *node_serve(const struct node *n);
struct verdicts *node_verdicts(const struct node *n);
struct past *node_past(const struct node *n);
struct stored_users *node_users(const struct node *n);

/* --- the node loop ---------------------------------------------------------------- */

/* The loop's event base, and its endpoint, which is NULL without raft_bind. Add services before
 * node_start(). Their callbacks run on the node loop (core/net/rpc). */
struct event_base *node_base(struct node *n);
struct net *node_net(struct node *n);
struct net_server *node_server(struct node *n);

/* Any thread: run deliver(m, n) on the node loop. False if the node is closing, in which case the
 * caller keeps the mail. */
bool node_post(struct node *n, struct mail *m,
               void (*deliver)(struct mail *m, void *node));
/* The same for a request that needs a response even while the node loop hangs on the disk. Then
 * meanwhile(c, n) runs instead, on any thread. */
bool node_ask(struct node *n, struct request *c,
              void (*deliver)(struct mail *m, void *node),
              void (*meanwhile)(struct request *c, void *node));

/* --- any thread ------------------------------------------------------------------- */

uint64_t node_now_ms(const struct node *n); /* monotonic */
/* An existing directory for files that need not outlive the process. */
const char *node_scratch_dir(const struct node *n);

struct node_progress {
    uint64_t term, commit_index, applied_index, last_index, cluster_id, effect_hash;
    uint64_t directory;    /* the ID of the data directory */
    uint64_t config_index; /* of the configuration at commit_index */
    uint64_t commit_term;  /* of the entry there */
    bool leader, caught_up;
    bool disowned;          /* NODE_DISOWNED */
    bool filled;            /* state_is_filled() */
    bool member, voter;     /* with this directory */
    uint64_t assignment;    /* as in struct role */
    bool wants_vote;        /* at least as new as that */
    bool moved;             /* listed with another address than it has, or had */
    bool replaced;          /* listed with another directory */
    uint32_t read_lease_ms; /* the period that it wants */
};
void node_progress(struct node *n, struct node_progress *out);

/* Add "store" to a request_status, and settle it. */
void node_status(struct node *n, struct request *q);

#endif
