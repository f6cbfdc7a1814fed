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
    enum err lease_refusal;       /* the latest that was logged */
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

/* ro has the method, the message and the events. */
static void keep_call(struct keeper *k, const char *leader_addr, bool replaced,
                      struct net_request_options ro)
{
    struct net_channel_options co = {.address = leader_addr, .class = NET_CALL};
    char password[AUTH_PASSWORD_MAX + 1];

    ro.service = &net_service_cluster;
    ro.meta.timeout_ns = ANSWER_S * 1000000000ULL;
    ro.wait = true;
    ro.user = k;
    if (k->o.auth && k->o.join_as &&
        auth_password(k->o.auth, k->o.join_as, password) == ERR_OK) {
        ro.meta.user = k->o.join_as;
        ro.meta.password = password;
    } else {
        ro.meta.node_authority = k->o.auth != NULL;
    }
    /* Who was replaced may have nothing to know the leader by. */
    co.member = !replaced || ro.meta.node_authority;
    net_channel_free(k->channel);
    k->channel = NULL;
    if (net_channel_new(&k->channel, node_net(k->o.node), &co, NULL) != ERR_OK ||
        net_request_start(&k->request, k->channel, &ro, NULL) != ERR_OK)
        k->request = NULL;
    explicit_bzero(password, sizeof password);
}

static void keep_ask(struct keeper *k, const char *leader_addr)
{
    Rqlite__JoinRequest q = RQLITE__JOIN_REQUEST__INIT;
    struct node_progress mine;

    node_progress(k->o.node, &mine);
    q.id = (char *)k->o.id; /* packed, not changed */
    q.addr = (char *)k->o.raft_addr;
    q.assignment = mine.assignment;
    q.voter = mine.wants_vote;
    q.last_index = mine.last_index;
    q.cluster_id = mine.cluster_id;
    q.directory = mine.directory;
    q.again = true;
    q.key.data = (uint8_t *)standing_public_key(node_standing(k->o.node));
    q.key.len = NODE_KEY_BYTES;
    keep_call(k, leader_addr, mine.replaced,
              (struct net_request_options){
                  .method = NET_CLUSTER_JOIN, .message = &q.base, .events = &events});
}

/* How long to wait before asking; 0 = there is nothing to ask for.  A member that may not
 * vote yet, or that has another directory now, may be on its way.  Who has moved is not
 * told apart from a copy of itself until it is listed. */
static unsigned keep_patience(const struct keeper *k)
{
    struct node_progress mine;

    node_progress(k->o.node, &mine);
    if (mine.moved) return 1;
    return mine.replaced || (mine.wants_vote && mine.member && !mine.voter) ? PATIENCE
                                                                            : 0;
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

static void keep_on_lease_answer(struct net_request *r, const struct net_result *result)
{
    struct keeper *k = net_request_user(r);
    const enum err e = result->why.code;

    k->request = NULL;
    if (e == ERR_UNAUTHORIZED && e != k->lease_refusal)
        logger_warn(k->o.logger, "cluster",
                    "the leader refuses a read lease, so reads are forwarded: %s",
                    result->why.text);
    k->lease_refusal = e;
}

/* The only member needs no listing, and its first configuration marks it as newly founded. */
static bool keep_lease_differs(const struct keeper *k, Rqlite__ReadLeaseRequest *out)
{
    struct node_progress mine;
    struct raft_config c;

    node_progress(k->o.node, &mine);
    if (!mine.member || state_members(node_state(k->o.node), &c)) return false;
    const struct raft_member *me = raft_config_find(&c, k->o.id);
    const bool differs = me && c.n > 1 && me->read_lease_ms != mine.read_lease_ms;

    out->period_ms = mine.read_lease_ms;
    out->directory = me ? me->directory : 0;
    raft_config_fini(&c);
    return differs;
}

static void keep_read_lease(struct keeper *k)
{
    static const struct net_request_events answer = {.on_done = keep_on_lease_answer};
    struct node_state *state = node_state(k->o.node);
    Rqlite__ReadLeaseRequest q = RQLITE__READ_LEASE_REQUEST__INIT;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];

    if (k->changing || !keep_lease_differs(k, &q)) return;
    if (state_is_leader(state)) {
        k->change = (struct request_change){.base.settled = keep_on_changed,
                                            .id = k->o.id,
                                            .directory = q.directory,
                                            .sets_read_lease = true,
                                            .read_lease_ms = q.period_ms};
        k->changing = true;
        serve_change(node_serve(k->o.node), &k->change);
    } else if (state_leader(state, id, sizeof id, addr, sizeof addr) && addr[0]) {
        keep_call(k, addr, false,
                  (struct net_request_options){.method = NET_CLUSTER_READ_LEASE,
                                               .message = &q.base,
                                               .events = &answer});
    }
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
    if (!needed) keep_read_lease(k);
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
