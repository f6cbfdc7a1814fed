/* SPDX-License-Identifier: MIT */
#include "core/adoption/canvass.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "core/adoption/ballot.h"
#include "core/adoption/exchange.h"
#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/net/rpc/client.h"
#include "core/net/rpc/loop.h"
#include "core/net/rpc/server.h"

enum {
    PEERS_MAX = 2 * RAFT_MEMBERS_MAX, /* further ones are not polled */
    POLL_MS = 50,
    UNPROVED_MS = 3000, /* stays below the throttle on guessing */
    CONNECT_MS = 5000,
    BACKOFF_MS = 500, /* a running rqlite logs each connection */
    FIRST_LOG_MS = 3000,
    LOG_MS = 60000
};

#define WAITING "this node is waiting to adopt rqlite's cluster"

struct peer {
    struct canvass *canvass;
    struct raft_member member;
    struct net_channel *channel; /* owned */
    struct net_request *request;
    struct prove_talk talk; /* of that request */
    uint64_t unproved_ms;   /* when the last request failed to authenticate; else 0 */
    struct ballot ballot;   /* zeroed unless the last request succeeded */
    uint64_t log_at_ms;     /* failures until then are not logged */
    struct why failure;     /* of the last request; zeroed if it succeeded */
};

struct canvass {
    struct logger *logger;
    const struct exchange *exchange;
    struct loop *loop; /* owned, as the next two */
    struct net *net;
    struct net_server *server;

    pthread_mutex_t lock; /* guards the ballots, unproved_ms, failure and n_peers */
    struct ballot own;
    struct peer peers[PEERS_MAX];
    size_t n_peers;
    const struct ballot *responses[PEERS_MAX];
};

/* --- polling --------------------------------------------------------------------------- */

static void canvass_add(struct canvass *c, const struct raft_member *m)
{
    const struct net_channel_options o = {.address = m->addr, .class = NET_CALL};

    if (c->n_peers == PEERS_MAX || strcmp(m->id, c->own.id) == 0) return;
    for (size_t i = 0; i < c->n_peers; i++)
        if (strcmp(c->peers[i].member.id, m->id) == 0 &&
            strcmp(c->peers[i].member.addr, m->addr) == 0)
            return;
    struct peer *p = &c->peers[c->n_peers];

    *p = (struct peer){c, *m, .log_at_ms = clock_real_ms() + FIRST_LOG_MS};
    if (net_channel_new(&p->channel, c->net, &o, NULL) == ERR_OK) c->n_peers++;
}

/* A read replica may be run by a user who can only read, so its word counts for nothing. */
static void canvass_add_voters(struct canvass *c, const struct raft_config *members)
{
    for (size_t i = 0; i < members->n; i++)
        if (members->members[i].voter) canvass_add(c, &members->members[i]);
}

static void canvass_on_response(struct net_request *r, const struct net_result *result)
{
    struct peer *p = net_request_user(r);
    struct canvass *c = p->canvass;
    struct why why = result->why;
    enum err e = why.code;

    p->request = NULL;
    if (e == ERR_UNSUPPORTED && net_channel_peer(p->channel))
        (void)why_set(&why, e,
                      "it runs rqlited without rqlite's data, and has no vote. "
                      "If it was started without -join or discovery, it serves a "
                      "separate database: stop it, and check its volume");
    pthread_mutex_lock(&c->lock);
    if (!e)
        e = exchange_read(c->exchange, p->talk, result->bytes, result->len, &p->ballot,
                          &why);
    p->unproved_ms = e == ERR_UNAUTHORIZED ? clock_real_ms() : 0;
    if (!e && strcmp(p->ballot.id, p->member.id) != 0)
        e = why_set(&why, ERR_CONFLICT, "the node there has another ID");
    if (e) ballot_fini(&p->ballot);
    p->failure = e ? why : (struct why){0};
    canvass_add_voters(c, &p->ballot.members);
    pthread_mutex_unlock(&c->lock);

    const uint64_t now_ms = clock_real_ms();

    if (e && now_ms < p->log_at_ms) return;
    if (e)
        logger_info(c->logger, "adoption", "no response from node %s at %s: %s",
                    p->member.id, p->member.addr, why.text);
    p->log_at_ms = now_ms + (e ? LOG_MS : FIRST_LOG_MS);
}

static void canvass_poll(void *canvass)
{
    static const struct net_request_events events = {.on_done = canvass_on_response};
    struct canvass *c = canvass;

    for (struct peer *p = c->peers; p < c->peers + c->n_peers; p++)
        if (!p->request && clock_real_ms() - p->unproved_ms >= UNPROVED_MS)
            p->request = exchange_request(c->exchange, &p->talk, p->channel, c->own.id,
                                          &events, p);
    loop_wake_in(c->loop, POLL_MS);
}

/* --- serving --------------------------------------------------------------------------- */

static void canvass_on_get(struct net_call *call, const ProtobufCMessage *message)
{
    struct canvass *c = net_call_service_arg(call);
    struct exchange_caller caller;

    (void)message;
    if (!exchange_accept(c->exchange, call, &caller)) return;
    pthread_mutex_lock(&c->lock);
    exchange_reply(call, &caller, &c->own);
    pthread_mutex_unlock(&c->lock);
}

static void canvass_on_join(struct net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    net_call_end(call, ERR_NO_LEADER, WAITING);
}

/* The conflict keeps nodes with empty volumes from bootstrapping a second cluster. */
static void canvass_on_notify(struct net_call *call, const ProtobufCMessage *message)
{
    (void)message;
    net_call_end(call, ERR_CONFLICT, WAITING);
}

static enum err canvass_on_hello(void *arg, const struct net_hello *peer, struct why *why)
{
    (void)arg;
    return peer->class == NET_CALL ? ERR_OK : why_set(why, ERR_NOT_READY, WAITING);
}

static enum err canvass_listen(struct canvass *c, int *fd, struct why *why)
{
    static const struct net_method get = {.on_call = canvass_on_get, .raw = true};
    static const struct net_method cluster[NET_CLUSTER_METHODS] = {
        [NET_CLUSTER_JOIN] = {.on_call = canvass_on_join, .raw = true},
        [NET_CLUSTER_NOTIFY] = {.on_call = canvass_on_notify, .raw = true}};
    const struct net_server_options o = {.on_hello = canvass_on_hello};
    enum err e = net_server_new(&c->server, c->net, &o, why);

    if (e) return e;
    net_server_need_login(c->server); /* so every caller has a guest's limits */
    if (net_server_add(c->server, &exchange_service, &get, c) ||
        net_server_add(c->server, &net_service_cluster, cluster, c))
        return why_set(why, ERR_NOMEM, "out of memory");
    e = net_server_listen_fd(c->server, *fd, why);
    if (!e) *fd = -1;
    return e;
}

/* --- the main thread ------------------------------------------------------------------- */

static void canvass_on_mail(void *canvass, struct mail *mail)
{
    if (mail) mail->deliver(mail, canvass); /* only that of canvass_stop() */
}

enum err canvass_start(struct canvass **out, const struct ballot *own, int *fd,
                       const struct exchange *exchange, struct tls *tls,
                       struct logger *logger, struct why *why)
{
    struct canvass *c = *out = calloc(1, sizeof *c);
    const struct loop_options loop = {.name = "canvass",
                                      .on_mail = canvass_on_mail,
                                      .on_time = canvass_poll,
                                      .owner = c};

    if (c) pthread_mutex_init(&c->lock, NULL);
    if (!c || ballot_copy(&c->own, own)) return why_set(why, ERR_NOMEM, "out of memory");
    c->logger = logger;
    c->exchange = exchange;
    enum err e = loop_new(&c->loop, &loop, why);

    if (e) return e;
    /* Without a logger, because rqlite's leader keeps calling in its own protocol. */
    const struct net_options net = {
        .base = loop_base(c->loop),
        .tls = tls,
        .limits = {.connect_ms = CONNECT_MS, .backoff_max_ms = BACKOFF_MS}};

    e = net_new(&c->net, &net, why);
    if (!e) e = canvass_listen(c, fd, why);
    if (e) return e;
    canvass_add_voters(c, &own->members);
    loop_wake_in(c->loop, 0);
    return loop_start(c->loop, why);
}

struct vote_view canvass_acquire(struct canvass *c, const struct ballot *own)
{
    size_t n = 0;

    pthread_mutex_lock(&c->lock);
    c->own.rank = own->rank;
    c->own.needs_operator = own->needs_operator;
    c->own.prepared = own->prepared;
    memcpy(c->own.vote, own->vote, sizeof own->vote);
    for (size_t i = 0; i < c->n_peers; i++)
        if (*c->peers[i].ballot.id) c->responses[n++] = &c->peers[i].ballot;
    return (struct vote_view){.own = own, .peers = c->responses, .n_peers = n};
}

void canvass_explain(const struct canvass *c, struct buf *out)
{
    size_t n = 0;

    for (const struct peer *p = c->peers; p < c->peers + c->n_peers; p++)
        if (p->unproved_ms)
            buf_printf(out, "%s %s at %s", n++ ? "," : "authentication failed with",
                       p->member.id, p->member.addr);
    if (n)
        buf_append_str(out,
                       ". Give all members the same -auth file, with a user who may "
                       "join, and restart each node whose file has changed. Or, if no "
                       "node is ready yet, turn on verified node TLS on all; if the "
                       "others are ready, start this node on an empty directory with "
                       "-join and -join-as. Still ");
}

void canvass_list_failures(const struct canvass *c, struct buf *out)
{
    for (const struct peer *p = c->peers; p < c->peers + c->n_peers; p++)
        if (p->failure.text[0])
            buf_printf(out, ". Last error from node %s: %s", p->member.id,
                       p->failure.text);
}

void canvass_release(struct canvass *c)
{
    pthread_mutex_unlock(&c->lock);
}

static void canvass_on_last_mail(struct mail *mail, void *canvass)
{
    (void)mail;
    (void)canvass;
}

void canvass_stop(struct canvass *c)
{
    struct mail last = {.deliver = canvass_on_last_mail};

    if (!c) return;
    if (c->loop) loop_end(c->loop, &last);
    for (struct peer *p = c->peers; p < c->peers + c->n_peers; p++) {
        if (p->request) net_request_cancel(p->request);
        net_channel_free(p->channel);
        ballot_fini(&p->ballot);
    }
    net_server_free(c->server);
    net_free(c->net);
    loop_free(c->loop);
    ballot_fini(&c->own);
    pthread_mutex_destroy(&c->lock);
    free(c);
}
