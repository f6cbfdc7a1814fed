/* SPDX-License-Identifier: MIT */
/*
 * What the files of core/cluster/router share.
 *
 *   router.c         where a request comes in, and its end; opening and closing
 *   kinds.c          what there is to know of each kind
 *   next.c           what comes next: pure
 *   forward.c        requests carried out by the leader: the caller's side
 *   bulk.c           the same for loads and backups
 *   serve.c          and the leader's side: the service Database
 *   transfer.c       the same for loads and backups
 *   serve_cluster.c  the service Cluster
 *   changes.c        and for streams of changes, which every node serves
 *   borrow.c         changes that this node lacks, from another
 *   answers.c        answers kept for repeats, so that no write is applied twice
 *   targets.c        channels to other nodes
 *   spool.c          files on their way
 *   infos.c          what other nodes say of themselves: /nodes, /readyz, redirects
 *   registry.c       the requests in progress
 *   activity.c       listing and cancelling them
 *   users.c          the users that the cluster keeps
 *   permit.c         who may do what
 */
#ifndef CORE_REQUEST_INTERNAL_H
#define CORE_REQUEST_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "core/base/arena.h"
#include "core/base/budget.h"
#include "core/base/clock.h"
#include "core/base/holds.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/mailbox.h"
#include "core/base/metrics.h"
#include "core/cluster/router/answers.h"
#include "core/cluster/router/callers.h"
#include "core/cluster/router/registry.h"
#include "core/cluster/router/router.h"
#include "core/cluster/membership/membership.h"
#include "core/net/rpc/server.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"

struct changes_hub;
struct event;
struct evbuffer;
struct spool;

enum {
    /* A request of a transaction may wait for the write lease or rebuild a large table. */
    ROUTER_TRANSACT_TIMEOUT_MS = 30 * 60 * 1000,
    ROUTER_TIMEOUT_MS = 30000
}; /* of an exchange, unless the request says otherwise */

struct router {
    struct router_options o; /* texts copied into names */
    struct arena names;
    struct node *node; /* borrowed, as the next two */
    struct event_base *base;
    struct net *net; /* NULL: this node talks to nobody */

    struct membership *membership; /* owned; membership.h */
    atomic_bool open;              /* there is a node to ask: router_start() */
    atomic_bool stopping;
    struct mail stop;
    atomic_size_t lender; /* borrow.c: which of the members is asked first */
    struct registry registry;

    _Atomic uint64_t sequence;      /* the latest request.sequence */
    atomic_size_t forwarded_writes; /* forwards that have one, from forward_start() on */

    /* The node thread's, all of it. */
    struct list targets;
    struct list forwards; /* requests that wait for another node; forward.c */
    struct list waiting;  /* of them: to be tried again */
    /* Call IDs must arrive in order (answers.h), so each connection has its own session. */
    struct call_session {
        uint64_t id, serial;
        struct list serials; /* forwards whose ID is out, by serial */
    } small_calls, large_calls;
    struct callers callers;
    struct list asks;      /* infos.c, as the next two */
    struct event *removed; /* owned; while there is no leader */
    unsigned looks;
    struct list served;          /* answers to other nodes; serve.c */
    struct list untaken;         /* of them: their callers take no more for now */
    struct list loads;           /* loads of theirs being carried out */
    struct list permits;         /* calls whose callers are not known yet; permit.c */
    struct list transfers;       /* files to and from them; transfer.c */
    struct list borrows;         /* changes that a chore waits for; borrow.c */
    struct changes_hub *changes; /* owned; changes.c */
    struct answers answers;      /* serve.c */
    struct budget asked;         /* serve.c: what members ask; any thread, as the next */
    struct budget results;       /* on their way to other nodes, and from them */
    struct budget files;         /* transfer.c: on disk, of loads */
    struct holds holds; /* files of loads and backups, for other nodes and clients */
    struct event *tick; /* owned; goes while there are waiting or transfers */
    bool ticking;
    struct evbuffer *packed; /* owned; empty between uses */
    struct lane *spool;      /* owned; NULL until used */
    struct list decoding;    /* each connection's latest work on the spool's thread */
    struct {                 /* the leader's HTTP address, as it told us */
        char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
        char url[REQUEST_ADDR_MAX];
        uint64_t term;
    } leader;

    struct leader_hint {      /* see router_leader_address() */
        pthread_mutex_t lock; /* guards all but mail */
        char address[REQUEST_ADDR_MAX];
        uint64_t term;     /* of the latest lookup; a term has at most one leader */
        uint64_t retry_ms; /* after a failed lookup */
        bool pending;
        struct mail mail;
    } hint;

    pthread_mutex_t late_lock; /* guards late: any thread may add */
    struct mail *late;         /* what the node thread is not there for any more */
};

static inline uint64_t router_now_ms(const struct router *router)
{
    return clock_mono_ns(router->o.clock) / 1000000;
}

/* Have deliver() run on the node thread, or in router_free() if that has ended.  Any
 * thread. */
void router_post(struct router *router, struct mail *m,
                 void (*deliver)(struct mail *m, void *node));

/* Something waits: look again every ROUTER_TICK_MS. */
enum {
    ROUTER_TICK_MS = 20,
    ROUTER_LIFE_MS = 3000 /* a long work tells its caller that it goes on */
};
void router_tick(struct router *router);

/* How long a caller may take nothing of what there is for him.  He tells in steps of half
 * a window, which are four times HOLDS_PACE.  A node has a client of its own, whose pace it
 * sees to, and buffers in between. */
static inline uint64_t router_patience_ms(const struct router *router,
                                          const struct net_call *c)
{
    return router->o.stall_ms * (net_call_peer(c)->standing == NET_STRANGER ? 4 : 16);
}

/* Time-out of one exchange with another node. */
static inline uint64_t router_timeout_ms(const struct request *c)
{
    return request_wait_ms(c->timeout_ns, ROUTER_TIMEOUT_MS);
}

/* --- router.c: any thread --------------------------------------------------------- */
/* On this node: from there it is settled(). */
void router_here(struct request *q);
/* The end of each request: the only caller of done(). */
void router_end(struct request *q);
void router_fail(struct request *q, enum err code, const char *text);
/* It failed, or was not told its end; and it may have been carried out. */
void router_unknown(struct why *why);
/* What the node says, and what there is to say of the channels to others. */
void router_status(struct serve *serve, struct request *q);

/* --- forward.c: node thread ------------------------------------------------------- */
void forward_start(struct request *c);     /* to the leader; any thread */
bool forwards_tick(struct router *router); /* is there more to wait for? */
void forwards_stop(struct router *router);
void forwards_leader_changed(struct router *router);

/* --- infos.c: node thread --------------------------------------------------------- */
void infos_answer(struct net_call *c, const ProtobufCMessage *message, uint32_t granted);
void infos_stop(struct router *router);
MUST_USE enum err infos_new(struct router *router); /* before node_start(); ERR_NOMEM */
/* Nobody leads: find out whether this node was removed. */
void infos_leaderless(struct router *router);
/* Fill c->leader_url, then end c as ERR_NOT_LEADER; or as ERR_NO_LEADER. */
void infos_redirect(struct request *c);
void infos_nodes(struct serve *serve, struct request *q); /* any thread, as the next */
void infos_ready(struct serve *serve, struct request *q);

/* --- serve.c, serve_cluster.c, transfer.c: node thread ---------------------------- */
extern const struct net_method serve_methods[NET_DATABASE_METHODS];
extern const struct net_method serve_cluster_methods[NET_CLUSTER_METHODS];
void serve_dropped(struct answers_entry *e); /* answers' on_drop */
bool serve_tick(struct router *router);
void serve_stop(struct router *router);
void serve_free(struct router *router); /* when the node has stopped */
void transfer_on_load(struct net_call *c, const ProtobufCMessage *message);
void transfer_on_backup(struct net_call *c, const ProtobufCMessage *message);
bool transfers_tick(struct router *router);
void transfers_free(struct router *router); /* when node and spool have stopped */

/* --- changes.c, borrow.c: node thread ---------------------------------------------- */
MUST_USE enum err changes_new(struct router *router); /* before node_start(); ERR_NOMEM */
void changes_on_call(struct net_call *c, const ProtobufCMessage *message);
void changes_stop(struct router *router);
void changes_free(struct router *router); /* when node and spool have stopped */
bool borrows_tick(struct router *router); /* is there more to wait for? */

#endif
