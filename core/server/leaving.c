/* SPDX-License-Identifier: MIT */
/* The order of a planned stop: what a node finishes, hands over and waits for before it exits. */
#include <poll.h>
#include <pthread.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/cluster/membership/join.h"
#include "core/cluster/membership/membership.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"
#include "core/server/forming.h"
#include "core/server/options.h"
#include "core/server/server.h"

enum {
    REMOVE_TRIES = 5,
    REMOVE_PAUSE_MS = 250,
    LEADER_MS = 5000, /* that a try to leave waits for a leader */
    LEAVE_MS = 10000, /* all of them together */
    NEW_LEADER_MS = 1000
};

struct awaited { /* a call that this thread waits for */
    pthread_mutex_t lock;
    pthread_cond_t cond;
    bool done;
};

static void leaving_awaited_init(struct awaited *a)
{
    pthread_mutex_init(&a->lock, NULL);
    pthread_cond_init(&a->cond, NULL);
    a->done = false;
}

static void leaving_awaited_done(struct awaited *a)
{
    pthread_mutex_lock(&a->lock);
    a->done = true;
    pthread_cond_signal(&a->cond);
    pthread_mutex_unlock(&a->lock);
}

static void leaving_awaited_wait(struct awaited *a)
{
    pthread_mutex_lock(&a->lock);
    while (!a->done) pthread_cond_wait(&a->cond, &a->lock);
    pthread_mutex_unlock(&a->lock);
    pthread_cond_destroy(&a->cond);
    pthread_mutex_destroy(&a->lock);
}

struct awaited_step_down {
    struct request_step_down c;
    struct awaited w;
};

static void leaving_on_stepped_down(struct request *c)
{
    leaving_awaited_done(&LIST_ITEM(c, struct awaited_step_down, c.base)->w);
}

/* Both let open transactions finish, and end new ones on this node for good. */
enum leaving_step { LEAVING_DRAIN, LEAVING_TRANSFER };

static struct why leaving_request(struct server *s, enum leaving_step step)
{
    struct awaited_step_down r = {.c.base.settled = leaving_on_stepped_down,
                                  .c.wait = true,
                                  .c.exits = true,
                                  .c.only_drains = step == LEAVING_DRAIN};

    leaving_awaited_init(&r.w);
    serve_transfer_leadership(node_serve(s->node), &r.c.base);
    leaving_awaited_wait(&r.w);
    return r.c.base.why;
}

/* True if it has handed over the leadership. */
static bool leaving_step_down(struct server *s)
{
    if (!state_is_leader(node_state(s->node)) || forming_alone_in_cluster(s, NULL))
        return false;
    logger_info(s->logger, "rqlited", "stepping down as Leader before shutdown");
    const struct why outcome = leaving_request(s, LEAVING_TRANSFER);

    if (outcome.code)
        logger_warn(s->logger, "rqlited", "failed to step down: %s", outcome.text);
    else /* the new leader may need our vote */
        for (uint64_t end = clock_real_ms() + NEW_LEADER_MS;
             !state_has_leader(node_state(s->node)) && clock_real_ms() < end;)
            (void)poll(NULL, 0, 5);
    return outcome.code == ERR_OK;
}

struct awaited_remove {
    struct request_remove c;
    struct awaited w;
};

static void leaving_on_removed(struct request *c)
{
    leaving_awaited_done(&LIST_ITEM(c, struct awaited_remove, c.base)->w);
}

static enum err leaving_remove_here(struct server *s, struct why *why)
{
    struct awaited_remove r = {
        .c.base.settled = leaving_on_removed, .c.id = s->dir.node_id, .c.leaves = true};

    leaving_awaited_init(&r.w);
    serve_remove(node_serve(s->node), &r.c.base);
    leaving_awaited_wait(&r.w);
    *why = r.c.base.why;
    return why->code;
}

static bool leaving_wait_for_leader(struct server *s, char *id, char *addr)
{
    uint64_t end = clock_real_ms() + LEADER_MS;

    while (!state_leader(node_state(s->node), id, RAFT_ID_MAX + 1, addr,
                         RAFT_ADDR_MAX + 1)) {
        if (clock_real_ms() >= end) return false;
        (void)poll(NULL, 0, 20);
    }
    return true;
}

/* contacted is the address of the previous attempt, or empty. A removal can close the connection
 * before its response. No leader contacts this node afterwards, so the retry must go there. */
static enum err leaving_remove_once(struct server *s, char contacted[RAFT_ADDR_MAX + 1],
                                    struct why *why)
{
    struct asker asker = {
        .node = s->node, .connect_ms = REMOVE_PAUSE_MS * 4, .cancel_fd = -1};
    Rqlite__RemoveRequest q = RQLITE__REMOVE_REQUEST__INIT;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
    char password[AUTH_PASSWORD_MAX + 1];
    enum err e;

    const bool has_leader = leaving_wait_for_leader(s, id, addr);

    if (has_leader) memcpy(contacted, addr, sizeof addr);
    if (!*contacted) return why_set(why, ERR_NO_LEADER, "no leader found");
    forming_note_left(s); /* it is a member still, and the answer may get lost */
    logger_info(s->logger, "cluster-remove",
                "removing node %s from cluster via leader at %s", s->dir.node_id,
                contacted);
    if (strcmp(id, s->dir.node_id) == 0) return leaving_remove_here(s, why);
    q.id = (char *)s->dir.node_id; /* packed, not changed */
    q.leaves = true;
    forming_log_in(s, &asker, password);
    e = ask_remove(&asker, contacted, &q, why);
    explicit_bzero(password, sizeof password);
    return e && !has_leader ? why_set(why, ERR_NO_LEADER, "no leader found") : e;
}

/* The leader answers when the removal is committed.  The own configuration is not looked
 * at: a node that is removed need not hear of it. */
static enum err leaving_remove_self(struct server *s, struct why *why)
{
    uint64_t begun = clock_real_ms();
    char contacted[RAFT_ADDR_MAX + 1] = "";
    enum err e = ERR_OK;

    logger_info(s->logger, "rqlited",
                "initiating removal of this node from cluster before shutdown");
    for (int i = 0; i < REMOVE_TRIES; i++) {
        if (i > 0) (void)poll(NULL, 0, REMOVE_PAUSE_MS);
        e = leaving_remove_once(s, contacted, why);
        if (e == ERR_OK || e == ERR_NO_MAJORITY || e == ERR_INVALID ||
            clock_real_ms() - begun > LEAVE_MS)
            break;
    }
    /* The others need it to come back, or it is the last one. */
    if (e == ERR_NO_MAJORITY || e == ERR_INVALID) {
        forming_forget_left(s);
        logger_warn(s->logger, "rqlited", "this node stays a member: %s", why->text);
        return ERR_OK;
    }
    if (e)
        return err_wrap(why, e,
                        "failed to remove this node from cluster before shutdown");
    logger_info(s->logger, "rqlited",
                "removed this node successfully from cluster before shutdown");
    return ERR_OK;
}

/* A leader that does not confirm stops waiting for this node after one period. */
static void leaving_await_lease_release(struct server *s, bool expects_leader)
{
    enum { RELEASE_MS = 3000 };
    const uint64_t period_ms = (uint64_t)s->opt->read_lease_ns / 1000000;
    const uint64_t end =
        clock_real_ms() + (period_ms < RELEASE_MS ? period_ms : RELEASE_MS);

    while (!node_read_lease_is_released(s->node) &&
           (expects_leader || state_has_leader(node_state(s->node))) &&
           clock_real_ms() < end)
        (void)poll(NULL, 0, 2);
}

static void leaving_wait_while(struct server *s, bool (*holds)(const struct node *n),
                               uint64_t end_ms)
{
    while (holds(s->node) && clock_real_ms() < end_ms) (void)poll(NULL, 0, 10);
}

/* If the whole cluster is stopping, the queues of other nodes still need a quorum. A node whose
 * port is open ends its wait first, so that the others are there for its last writes. */
static void leaving_await_queues(struct server *s, bool port_is_open)
{
    enum { OPEN_MS = 5000, CLOSED_MS = 6000 };

    leaving_wait_while(s, node_expects_queued_writes,
                       clock_real_ms() + (port_is_open ? OPEN_MS : CLOSED_MS));
}

/* Users take turns only until a transfer logs the backlog, so this waits for the writes that
 * arrived before the signal. If clients refill it, closing the port would wait for their requests
 * while followers still redirect to it, so the leader steps down first. True if it has. */
static bool leaving_await_backlog(struct server *s, uint64_t begun_ms, bool steps_down)
{
    enum { BACKLOG_MS = 8000 };

    if (!node_has_long_backlog(s->node, UINT64_MAX)) return false;
    (void)gateway_close_queue(s->gateway);
    while (node_has_long_backlog(s->node, begun_ms) &&
           clock_real_ms() < begun_ms + BACKLOG_MS)
        (void)poll(NULL, 0, 10);
    /* Its own queue comes first, because a successor may be stopping too. */
    return steps_down && node_has_long_backlog(s->node, UINT64_MAX) &&
           gateway_close_queue(s->gateway) && leaving_step_down(s);
}

/* A client may need this port to commit, and the port cannot close while new transactions are held.
 * So they go to a successor, or else are refused. True if it has stepped down. */
static bool leaving_finish_transactions(struct server *s, bool may_step_down)
{
    enum { QUEUE_MS = 500 };
    const uint64_t end_ms = clock_real_ms() + QUEUE_MS;

    if (!state_is_leader(node_state(s->node)) ||
        !serve_expects_transactions(node_serve(s->node)))
        return false;
    /* Its own queue comes first here too. */
    while (may_step_down && clock_real_ms() < end_ms) {
        if (gateway_close_queue(s->gateway)) return leaving_step_down(s);
        (void)poll(NULL, 0, 10);
    }
    (void)leaving_request(s, LEAVING_DRAIN);
    return false;
}

enum err server_leave(struct server *s, struct why *why)
{
    /* Counted from the signal, because supervisors commonly send SIGKILL after 10 or 30 s. */
    enum { RESULTS_MS = 25000 };
    const uint64_t begun_ms = clock_real_ms();
    const bool has_peers = !forming_alone_in_cluster(s, NULL);
    const bool steps_down = s->opt->raft_shutdown_stepdown;
    enum err e = ERR_OK;

    node_release_read_lease(s->node);
    /* Followers redirect clients to a leader, so it waits only while its HTTP port is open. It
     * acknowledges only stored writes meanwhile, because the other nodes may exit first. */
    bool stepped_down = has_peers && leaving_await_backlog(s, begun_ms, steps_down);
    /* A preferred voter would get the leadership back while it waits. */
    const bool keeps_leading = (!steps_down || s->opt->raft_priority > 0) &&
                               state_is_leader(node_state(s->node));

    if (has_peers && keeps_leading && node_expects_queued_writes(s->node)) {
        (void)gateway_close_queue(s->gateway);
        leaving_await_queues(s, true);
    }
    stepped_down |= leaving_finish_transactions(s, has_peers && steps_down);
    server_stop_http(s);
    gateway_drain(s->gateway);
    if (s->opt->raft_cluster_remove_shutdown) {
        /* Or the removal would commit only after the lease. */
        leaving_await_lease_release(s, false);
        e = leaving_remove_self(s, why);
        if (e) logger_error(s->logger, "rqlited", "%s", why->text);
    }
    stepped_down |= steps_down && leaving_step_down(s);
    if (has_peers && !keeps_leading && node_expects_queued_writes(s->node)) {
        leaving_await_queues(s, false);
        /* Another stopping node may have transferred the leadership here. */
        stepped_down |= steps_down && leaving_step_down(s);
    }
    /* After the step-down, because a new leader assumes that this node has a lease. */
    leaving_await_lease_release(s, stepped_down);
    if (stepped_down || (s->opt->raft_cluster_remove_shutdown && !e))
        leaving_wait_while(s, node_owes_results, begun_ms + RESULTS_MS);
    server_finish_backup(s, begun_ms);
    return e;
}
