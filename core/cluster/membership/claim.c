/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/claim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/net/rpc/client.h"
#include "core/node/runtime/node.h"
#include "core/node/startup/identity.h"
#include "proto/cluster.pb-c.h"

enum { ANSWER_MS = 1000, ANSWER_BYTES = 16 << 10, PAUSE_MS = 1000 };

struct claim {
    struct claim_options o;
    struct net *net;             /* owned: as a guest, for it belongs to no cluster */
    struct net_channel *channel; /* owned; to who called last */
    struct net_request *request; /* under way */
    uint64_t asked_ms;
    bool told, warned;
};

static void claimed(struct claim *c, const Rqlite__NodeInfo *by)
{
    struct node_progress mine;
    char why[700];

    node_progress(c->o.node, &mine);
    snprintf(why, sizeof why,
             "was started without data and without -join, and has bootstrapped its own "
             "cluster, but it is a member of the one that node %.60s at %.100s leads. "
             "What was written here, %" PRIu64
             " entries, is in /db/backup. To take it back there, save that backup, stop "
             "it, move its data directory aside, and start it with -join %.100s. To have "
             "it go on alone, remove it there, and then the file " DISOWNED " here",
             by->leader_id, by->leader_addr, mine.last_index, by->leader_addr);
    standing_disown(node_standing(c->o.node), why);
    logger_error(c->o.logger, "cluster", "this node %s; until then it takes no requests",
                 why);
    c->told = true;
}

/* Nobody there decides whose member this node is, and its operator may not know that it
 * ever was one. */
static void claim_warn(struct claim *c, const Rqlite__NodeInfo *by)
{
    if (c->warned) return;
    logger_warn(c->o.logger, "cluster",
                "this node was started without data and without -join, and has "
                "bootstrapped its own cluster, but node %.60s at %.100s has it for a "
                "member of another, which has no leader without it. If this node has "
                "lost its data, stop it, and see docs/guides/runbooks/quorum-loss.md",
                by->id, by->raft_addr);
    c->warned = true;
}

/* Of a node that has been in use, its operator knows more than who calls it. */
static void claim_warn_used(struct claim *c, const Rqlite__NodeInfo *by)
{
    logger_warn(
        c->o.logger, "cluster",
        "this node has bootstrapped its own cluster, where it goes on, but the one that "
        "node %.60s at %.100s leads has it for a member: remove it there. If it belongs "
        "there and has lost its data, first save what was written here from /db/backup. "
        "Then stop it, move its data directory aside, and start it with -join %.100s",
        by->leader_id, by->leader_addr, by->leader_addr);
    c->told = true;
}

/* Anybody may have called.  So nothing that he has said is in it: a reader might follow
 * it. */
static void claim_warn_unproved(struct claim *c)
{
    logger_warn(c->o.logger, "cluster",
                "a node of another cluster looks for a member at this node's address. "
                "This node was started without data and without -join, and has "
                "bootstrapped its own cluster, where it goes on. If it has lost its "
                "data, the nodes that you know as its cluster still list it in their "
                "/nodes: then see docs/guides/runbooks/quorum-loss.md");
    c->told = true;
}

static void claim_on_done(struct net_request *r, const struct net_result *result)
{
    struct claim *c = net_request_user(r);
    const Rqlite__NodeInfo *info = (const void *)result->reply;

    c->request = NULL;
    if (result->why.code || !info->lists_member ||
        !standing_has_founded(node_standing(c->o.node)))
        return;
    if (info->leader_id[0] == '\0') {
        claim_warn(c, info);
        return;
    }
    if (strcmp(info->leader_id, c->o.id) == 0) return; /* soon they know better */
    if (standing_has_just_founded(node_standing(c->o.node)))
        claimed(c, info);
    else
        claim_warn_used(c, info);
}

static enum err claim_ask(struct claim *c, const char *addr, struct why *why)
{
    static const struct net_request_events events = {.on_done = claim_on_done};
    Rqlite__NodeInfoRequest q = RQLITE__NODE_INFO_REQUEST__INIT;
    struct net_channel_options co = {
        .address = addr, .class = NET_CALL, .connect_ms = ANSWER_MS};
    struct net_request_options ro = {.service = &net_service_cluster,
                                     .method = NET_CLUSTER_INFO,
                                     .message = &q.base,
                                     .meta.timeout_ns = ANSWER_MS * UINT64_C(1000000),
                                     .events = &events,
                                     .user = c};
    struct net_options no = {.base = node_base(c->o.node),
                             .tls = c->o.tls,
                             .limits.max_message_bytes = ANSWER_BYTES};
    enum err e = ERR_OK;

    q.member_id = (char *)c->o.id; /* packed, not changed */
    q.member_addr = (char *)c->o.raft_addr;
    net_channel_free(c->channel);
    c->channel = NULL;
    if (c->net == NULL) e = net_new(&c->net, &no, why);
    if (!e) e = net_channel_new(&c->channel, c->net, &co, why);
    if (!e) e = net_request_start(&c->request, c->channel, &ro, why);
    if (e) c->request = NULL;
    return e;
}

static void claim_on_foreign(void *arg, const struct net_hello *from)
{
    struct claim *c = arg;

    if (c->told || c->request || !standing_has_founded(node_standing(c->o.node))) return;
    if (from->class != NET_RAFT || from->address[0] == '\0') return;
    if (c->o.users) {
        claim_warn_unproved(c);
        return;
    }
    if (c->asked_ms && node_now_ms(c->o.node) - c->asked_ms < PAUSE_MS) return;
    c->asked_ms = node_now_ms(c->o.node);
    (void)!claim_ask(c, from->address, NULL);
}

enum err claim_new(struct claim **out, const struct claim_options *o, struct why *why)
{
    struct claim *c = calloc(1, sizeof *c);

    if (c == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    c->o = *o;
    standing_observe_foreign(node_standing(o->node), claim_on_foreign, c);
    *out = c;
    return ERR_OK;
}

void claim_free(struct claim *c)
{
    if (c == NULL) return;
    standing_observe_foreign(node_standing(c->o.node), NULL, NULL);
    if (c->request) net_request_cancel(c->request);
    net_channel_free(c->channel);
    net_free(c->net);
    free(c);
}
