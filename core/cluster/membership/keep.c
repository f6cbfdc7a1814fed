/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/keep.h"

#include <event2/event.h>
#include <stdlib.h>
#include <string.h>

#include "core/net/auth/auth.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/net/rpc/client.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"

enum {
    LOOK_S = 1,
    PATIENCE = 4, /* looks: a promotion takes its time */
    ANSWER_S = 5
};

struct keeper {
    struct keeper_options o;
    struct event *timer;          /* owned, as the next two */
    struct net_channel *channel;  /* to the leader asked last */
    struct net_request *request;  /* under way */
    struct request_change change; /* of our own address */
    bool changing;                /* it is under way */
    unsigned looks;               /* in a row that found something to ask for */
    bool told;                    /* the operator, that it was in vain */
};

static void keep_look_again(struct keeper *k)
{
    static const struct timeval pause = {.tv_sec = LOOK_S};

    (void)event_add(k->timer, &pause);
}

static void keep_on_answer(struct net_request *r, const struct net_result *result)
{
    struct keeper *k = net_request_user(r);

    const Rqlite__JoinReply *reply = (const void *)result->reply;
    struct why why = result->why;

    k->request = NULL;
    if (!why.code && reply->leader_addr[0] == '\0')
        (void)!standing_take_secret(node_standing(k->o.node), reply->secret.data,
                                    reply->secret.len, &why);
    if (!why.code) return;
    state_set_waiting_for(node_state(k->o.node), why.text);
    logger_log(k->o.logger, k->told ? LOGGER_DEBUG : LOGGER_WARN, "cluster-join",
               "the leader does not take this node back as the member that it was: %s",
               why.text);
    k->told = true;
}

static const struct net_request_events events = {.on_done = keep_on_answer};

static void keep_ask(struct keeper *k, const char *leader_addr)
{
    struct net_channel_options co = {.address = leader_addr, .class = NET_CALL};
    struct net_request_options ro = {.service = &net_service_cluster,
                                     .method = NET_CLUSTER_JOIN,
                                     .meta.timeout_ns = ANSWER_S * 1000000000ULL,
                                     .wait = true,
                                     .events = &events,
                                     .user = k};
    Rqlite__JoinRequest q = RQLITE__JOIN_REQUEST__INIT;
    char password[AUTH_PASSWORD_MAX + 1];
    struct node_progress mine;

    if (k->o.auth && k->o.join_as &&
        auth_password(k->o.auth, k->o.join_as, password) == ERR_OK) {
        ro.meta.user = k->o.join_as;
        ro.meta.password = password;
    } else {
        ro.meta.node_authority = k->o.auth != NULL;
    }
    node_progress(k->o.node, &mine);
    /* Who was replaced may have nothing to know the leader by. */
    co.member = !mine.replaced || ro.meta.node_authority;
    q.id = (char *)k->o.id; /* packed, not changed */
    q.addr = (char *)k->o.raft_addr;
    q.voter = k->o.voter;
    q.last_index = mine.last_index;
    q.cluster_id = mine.cluster_id;
    q.directory = mine.directory;
    q.again = true;
    q.key.data = (uint8_t *)standing_public_key(node_standing(k->o.node));
    q.key.len = NODE_KEY_BYTES;
    ro.message = &q.base;
    net_channel_free(k->channel);
    k->channel = NULL;
    if (net_channel_new(&k->channel, node_net(k->o.node), &co, NULL) != ERR_OK) {
        explicit_bzero(password, sizeof password);
        return;
    }
    if (net_request_start(&k->request, k->channel, &ro, NULL) != ERR_OK)
        k->request = NULL;
    explicit_bzero(password, sizeof password);
}

/* How long to wait before asking; 0 = there is nothing to ask for.  A member that may not
 * vote yet, or that has another directory now, may be on its way.  Who has moved is not
 * told apart from a copy of itself until it is listed. */
static unsigned keep_patience(const struct keeper *k)
{
    struct node_progress mine;

    node_progress(k->o.node, &mine);
    if (mine.moved) return 1;
    return mine.replaced || (k->o.voter && mine.member && !mine.voter) ? PATIENCE : 0;
}

static void keep_on_changed(struct request *c)
{
    LIST_ITEM(c, struct keeper, change.base)->changing = false;
}

/* This node leads: nobody else can write down where it is. */
static void keep_change_own(struct keeper *k)
{
    struct node_progress mine;

    node_progress(k->o.node, &mine);
    if (k->changing || !mine.moved) return;
    memset(&k->change, 0, sizeof k->change);
    k->change.put = true;
    k->change.id = k->o.id;
    k->change.addr = k->o.raft_addr;
    k->change.voter = mine.voter;
    k->change.directory = mine.directory;
    k->change.base.settled = keep_on_changed;
    k->changing = true;
    serve_change(node_serve(k->o.node), &k->change);
}

static void keep_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct keeper *k = arg;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
    unsigned needed = keep_patience(k);

    (void)fd;
    (void)what;
    keep_look_again(k);
    if (k->request) return;
    k->looks = needed ? k->looks + 1 : 0;
    if (k->looks == 0 && k->told) {
        k->told = false;
        state_set_waiting_for(node_state(k->o.node), "");
    }
    if (k->looks < needed || k->looks == 0 ||
        !state_leader(node_state(k->o.node), id, sizeof id, addr, sizeof addr))
        return;
    if (state_is_leader(node_state(k->o.node)))
        keep_change_own(k);
    else if (addr[0] != '\0')
        keep_ask(k, addr);
}

enum err keeper_new(struct keeper **out, const struct keeper_options *o, struct why *why)
{
    struct keeper *k = calloc(1, sizeof *k);

    if (k) k->timer = evtimer_new(node_base(o->node), keep_on_timer, k);
    if (k == NULL || k->timer == NULL) {
        free(k);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    k->o = *o;
    keep_look_again(k);
    *out = k;
    return ERR_OK;
}

void keeper_free(struct keeper *k)
{
    if (k == NULL) return;
    if (k->request) net_request_cancel(k->request);
    net_channel_free(k->channel);
    event_free(k->timer);
    free(k);
}
