/* SPDX-License-Identifier: MIT */
/*
 * Membership: hosts ask to be let in, and the real core/cluster/membership decides.
 *
 * What is here is a node that was started with -join, as core/cluster/membership/join.c and
 * core/server/forming.c have it, but without a thread that waits: it asks somebody, then
 * whoever leads, until it has heard that it is a member, and has got the cluster's secret.  It
 * asks again when it finds no leader any more, unless somebody has removed it, and when nobody
 * has sent it a log for a while: another cluster may have let it in, too.
 */
#include <stdlib.h>
#include <string.h>

#include "core/net/rpc/client.h"
#include "core/cluster/membership/admission.h"
#include "core/cluster/router/router.h"
#include "proto/cluster.pb-c.h"
#include "tests/sim/sim.h"

enum {
    FIRST_MS = 2000,
    AGAIN_MS = 300,
    ANSWER_MS = 3000,
    LOOK_MS = 1000,
    CATCH_UP_MS = 5000
};

/* --- who is asked -------------------------------------------------------------- */

enum err joins_open(struct host *h, struct why *why)
{
    const struct router_options o = {.node = h->node,
                                     .id = h->id,
                                     .raft_addr = h->addr,
                                     .version = "sim",
                                     .reap_voter_ms = h->w->c.reap_ms,
                                     .reap_replica_ms = h->w->c.reap_ms,
                                     .clock = &h->clock,
                                     .logger = h->node->o.logger,
                                     .metrics = h->metrics};

    CHECK(router_new(&h->router) == ERR_OK);
    return router_open(h->router, &o, why);
}

struct admission_step __real_admission_next(const struct raft_config *c,
                                            const char *leader,
                                            const struct admission_request *q);
struct admission_step __wrap_admission_next(const struct raft_config *c,
                                            const char *leader,
                                            const struct admission_request *q);

/* A node that an operator has removed stays out until it is restarted. A leader whose
 * configuration is older than the removal can commit nothing. */
struct admission_step __wrap_admission_next(const struct raft_config *c,
                                            const char *leader,
                                            const struct admission_request *q)
{
    const struct admission_step step = __real_admission_next(c, leader, q);
    struct sim *w = host_world();
    struct host *h = host_find(w, q->id);

    h->asked_former |= host_is_outside(host_find(w, leader));
    if (!q->again) {
        h->first_joins++;
        h->dismissed_at = 0;
    } else if (step.what == ADMISSION_ADD && h->dismissed_at &&
               c->index >= h->dismissed_at && !w->forked) {
        sim_violated(w, "%s admits %s, which an operator has removed", leader, h->id);
    }
    return step;
}

/* --- who asks ------------------------------------------------------------------ */

static void ask(struct host *h, const struct host *whom);

static void ask_anybody(struct sim *w, struct event *e)
{
    struct host *h = e->host, *whom = &w->hosts[sim_below(w, HOSTS)];

    if (h->asking) return;
    if (whom != h && whom->up && !(h->avoids_former && host_is_outside(whom)))
        ask(h, whom);
    else
        joins_ask(h, AGAIN_MS);
}

void joins_ask(struct host *h, uint64_t within_ms)
{
    h->again |= h->joined;
    h->joined = false;
    host_post(h, sim_below(h->w, within_ms * MS), ask_anybody, NULL, NULL);
}

static bool waits_in_vain(const struct host *h)
{
    return !node_has_peers(h->node) && h->w->now - h->joined_at >= CATCH_UP_MS * MS;
}

static void look_for_leader(struct sim *w, struct event *e)
{
    struct host *h = e->host;

    (void)w;
    if (h->joined && !standing_is_dismissed(node_standing(h->node)) &&
        (!state_has_leader(node_state(h->node)) || waits_in_vain(h)))
        joins_ask(h, AGAIN_MS);
    host_post(h, LOOK_MS * MS, look_for_leader, NULL, NULL);
}

void joins_begin(struct host *h)
{
    joins_ask(h, FIRST_MS);
    host_post(h, LOOK_MS * MS, look_for_leader, NULL, NULL);
}

static void on_leader(struct sim *w, struct event *e)
{
    (void)w;
    if (!e->host->asking) ask(e->host, e->arg);
}

static void on_answer(struct net_request *r, const struct net_result *result)
{
    struct host *h = net_request_user(r), *leader = NULL;
    const Rqlite__JoinReply *reply = (const void *)result->reply;
    struct why why = result->why;

    h->asking = NULL;
    if (!why.code && reply->leader_addr[0]) {
        leader = net_host_at(h->w, reply->leader_addr); /* NULL: it has moved since */
        (void)why_set(&why, ERR_NOT_LEADER, "%s leads", reply->leader_addr);
    } else if (!why.code) {
        why.code = standing_take_secret(node_standing(h->node), reply->secret.data,
                                        reply->secret.len, &why);
        h->joined = !why.code;
        h->joined_at = h->w->now;
    }
    sim_say(h->w, 1, h, "asks to be let in: %s", why.code ? why.text : "it is a member");
    if (leader && leader != h)
        host_post(h, 1, on_leader, NULL, leader);
    else if (why.code && (why.code != ERR_NOT_FOUND || !h->again))
        joins_ask(h, AGAIN_MS);
}

static const struct net_request_events events = {.on_done = on_answer};

static void ask(struct host *h, const struct host *whom)
{
    struct net_channel_options co = {.address = whom->addr, .class = NET_CALL};
    struct net_request_options ro = {.service = &net_service_cluster,
                                     .method = NET_CLUSTER_JOIN,
                                     .meta.timeout_ns = ANSWER_MS * UINT64_C(1000000),
                                     .events = &events,
                                     .user = h};
    Rqlite__JoinRequest q = RQLITE__JOIN_REQUEST__INIT;

    q.id = h->id;
    q.addr = h->addr;
    q.assignment = state_identity(h->node->state)->assignment;
    q.voter = state_wants_to_vote(node_state(h->node));
    q.last_index = raft_last_index(h->raft);
    q.cluster_id = state_identity(h->node->state)->cluster_id;
    q.directory = state_identity(h->node->state)->directory;
    q.again = h->again;
    q.told_ms = h->again ? UINT64_MAX : 0;
    q.key.data = (uint8_t *)standing_public_key(node_standing(h->node));
    q.key.len = NODE_KEY_BYTES;
    ro.message = &q.base;
    net_channel_free(h->to_ask);
    CHECK(net_channel_new(&h->to_ask, h->net, &co, NULL) == ERR_OK);
    CHECK(net_request_start(&h->asking, h->to_ask, &ro, NULL) == ERR_OK);
}

/* After node_stop(), before node_free(). */
void joins_close(struct host *h)
{
    if (h->asking) net_request_cancel(h->asking);
    net_channel_free(h->to_ask);
    router_free(h->router);
    h->asking = NULL;
    h->to_ask = NULL;
    h->router = NULL;
}
