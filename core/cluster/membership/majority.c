/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/majority.h"

#include <event2/event.h>
#include <poll.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/net/rpc/client.h"
#include "core/node/startup/options.h"
#include "core/raft/consensus/raft.h"
#include "proto/cluster.pb-c.h"

enum { RESPONSE_MS = 3000, RESPONSE_BYTES = 1 << 16, PAUSE_MS = 200 };

struct majority_poll {
    struct event_base *base;
    struct net *net;
    struct lineage own;
    size_t quorum; /* of the former voters */
    struct majority_peer {
        struct majority_poll *poll;
        const struct raft_member *member;
        struct net_channel *channel;
    } peers[RAFT_MEMBERS_MAX];
    size_t n_peers;
    size_t pending, voters; /* of the current round, as the next */
    bool has_leader;
};

static void majority_on_info(struct net_request *request, const struct net_result *result)
{
    const struct majority_peer *peer = net_request_user(request);
    const Rqlite__NodeInfo *info = (const void *)result->reply;
    struct majority_poll *p = peer->poll;

    if (--p->pending == 0) event_base_loopbreak(p->base);
    if (!info || strcmp(info->id, peer->member->id) != 0) return;
    const struct lineage seen = lineage_at(info->cluster_id, info->commit_index);

    if (!lineage_is_related(seen, p->own) || lineage_is_older(seen, p->own)) return;
    /* These have been through a recovery themselves, so the quorum was lost. */
    if (lineage_is_older(p->own, seen)) return;
    p->voters += peer->member->voter;
    p->has_leader |= info->leader_id[0] != '\0';
}

static void majority_run_round(struct majority_poll *p)
{
    static const struct net_request_events events = {.on_done = majority_on_info};
    const Rqlite__NodeInfoRequest message = RQLITE__NODE_INFO_REQUEST__INIT;

    p->voters = 0;
    p->has_leader = false;
    for (struct majority_peer *peer = p->peers; peer < p->peers + p->n_peers; peer++) {
        const struct net_request_options o = {.service = &net_service_cluster,
                                              .method = NET_CLUSTER_INFO,
                                              .message = &message.base,
                                              .meta.timeout_ns =
                                                  RESPONSE_MS * UINT64_C(1000000),
                                              .events = &events,
                                              .user = peer};
        struct net_request *request;

        p->pending += net_request_start(&request, peer->channel, &o, NULL) == ERR_OK;
    }
    if (p->pending) event_base_dispatch(p->base);
}

/*
 * A leader proves a quorum if a majority responds, or if it outlasts the time in which it would
 * step down: the cluster may have members that this node does not know. A majority that has no
 * leader gets that time for an election.
 */
static bool majority_await_verdict(struct majority_poll *p, const struct node_options *o)
{
    const uint64_t until_ms = clock_real_ms() + 2 * (uint64_t)o->heartbeat_ms +
                              o->election_ms + o->lease_ms + o->step_down_ms;

    for (;; poll(NULL, 0, PAUSE_MS)) {
        const bool is_last = clock_real_ms() >= until_ms;

        majority_run_round(p);
        if (is_last || p->has_leader == (p->voters >= p->quorum)) return p->has_leader;
    }
}

static bool majority_is_omitted(const struct raft_config *next,
                                const struct raft_member *m)
{
    return !raft_config_find(next, m->id) && !raft_config_find_addr(next, m->addr);
}

bool majority_is_running(const struct node_options *o, struct lineage own,
                         const struct raft_config *former, const struct raft_config *next)
{
    struct majority_poll p = {.own = own, .quorum = raft_config_voters(former) / 2 + 1};

    if (!o->raft_bind) return false;
    p.base = event_base_new();
    const struct net_options no = {
        .base = p.base, .tls = o->tls, .limits.max_message_bytes = RESPONSE_BYTES};
    const bool is_open = p.base && net_new(&p.net, &no, NULL) == ERR_OK;

    for (size_t i = 0; is_open && i < former->n; i++) {
        const struct net_channel_options co = {.address = former->members[i].addr,
                                               .class = NET_CALL,
                                               .connect_ms = RESPONSE_MS};
        struct majority_peer *peer = &p.peers[p.n_peers];

        *peer = (struct majority_peer){&p, &former->members[i], NULL};
        p.n_peers += majority_is_omitted(next, peer->member) &&
                     net_channel_new(&peer->channel, p.net, &co, NULL) == ERR_OK;
    }
    const bool is_running = majority_await_verdict(&p, o);

    for (size_t i = 0; i < p.n_peers; i++) net_channel_free(p.peers[i].channel);
    net_free(p.net);
    if (p.base) event_base_free(p.base);
    return is_running;
}
