/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/permit.h"

#include <event2/util.h>
#include <sys/socket.h>

#include "core/base/fnv.h"
#include "core/base/process.h"
#include "core/cluster/router/internal.h"
#include "core/cluster/router/kinds.h"

enum { /* what can be allowed on this port */
       ANYTHING_HERE = AUTH_JOIN | AUTH_JOIN_READ_ONLY | AUTH_REMOVE | AUTH_EXECUTE |
                       AUTH_QUERY | AUTH_BACKUP | AUTH_LOAD | AUTH_LEADER_OPS
};

/*
 * First tries of a session's writes must be taken up in the order in which they came
 * (answers.h).  So while one waits for its password to be hashed, those behind it wait,
 * too, whatever is known of theirs.
 */
struct permit {       /* in the call's arena */
    struct list link; /* router->permits, in order of arrival */
    struct auth_login login;
    struct mail mail;
    struct router *router;
    struct net_call *call;
    permit_run *run;
    bool anybody;      /* nothing has to be granted */
    uint64_t session;  /* 0: of none */
    bool decided;      /* login.granted is set */
    uint64_t until_ms; /* but nobody is to be told before */
    bool lost;         /* the message could not be kept */
};

bool permit_suffices(enum request_kind kind, uint32_t granted)
{
    uint32_t needs = request_kinds[kind].needs;

    return (granted & needs) == needs;
}

/* Whoever may do something here may send more than a stranger. */
static void permit_go_on(struct net_call *c, permit_run *then, uint32_t granted)
{
    const ProtobufCMessage *message;

    if (granted) net_call_welcome(c);
    if (net_call_decode(c, &message)) then(c, message, granted);
}

static void permit_report(struct router *router, const struct net_call *c,
                          const char *what)
{
    auth_report(router->o.auth, "cluster", what, net_call_meta(c)->user,
                net_call_peer(c)->remote);
}

/* Then the password need not be known. */
static bool permit_everybody_may(const struct permit *p)
{
    return p->anybody || p->login.granted == p->login.wanted;
}

static void permit_refuse_busy(struct net_call *c)
{
    const struct router *router = net_call_service_arg(c);

    net_call_refuse(c, ERR_BUSY, auth_busy_text(router->o.auth));
}

static void permit_carry_out(struct permit *p)
{
    struct net_call *c = p->call;

    list_remove(&p->link);
    net_call_listen(c, NULL, NULL);
    if (net_call_gone(c))
        net_call_end(c, ERR_CANCELLED, NULL);
    else if (atomic_load(&p->router->stopping))
        net_call_refuse(c, ERR_CLOSED, "the node is shutting down");
    else if (p->lost)
        net_call_refuse(c, ERR_NOMEM, "out of memory");
    else if (p->login.busy && !permit_everybody_may(p))
        permit_refuse_busy(c);
    else if (p->login.granted || p->anybody)
        permit_go_on(c, p->run, p->login.granted);
    else
        permit_refuse(c);
}

static struct permit *permit_first_of(struct router *router, uint64_t session)
{
    if (session == 0) return NULL;
    for (struct list *l = router->permits.next; l != &router->permits; l = l->next) {
        struct permit *p = LIST_ITEM(l, struct permit, link);

        if (p->session == session) return p;
    }
    return NULL;
}

static bool permit_is_due(const struct permit *p)
{
    return p->decided &&
           (router_now_ms(p->router) >= p->until_ms || atomic_load(&p->router->stopping));
}

/* Of a session, its first. */
static bool permit_is_its_turn(const struct permit *p)
{
    return permit_is_due(p) &&
           (p->session == 0 || permit_first_of(p->router, p->session) == p);
}

bool permits_tick(struct router *router)
{
    bool more = false;

    for (struct list *l = router->permits.next, *next; l != &router->permits; l = next) {
        struct permit *p = LIST_ITEM(l, struct permit, link);

        next = l->next;
        if (permit_is_its_turn(p))
            permit_carry_out(p);
        else if (p->decided)
            more = true;
    }
    return more;
}

static void permit_decide(struct permit *p)
{
    if (p->login.wrong) permit_report(p->router, p->call, AUTH_REPORT_WRONG);
    if (!p->login.right) net_call_unname(p->call);
    net_call_limit(p->call, p->login.grants);
    /* A node has looked at the password itself, and others' writes are behind this. */
    if (net_call_peer(p->call)->standing != NET_STRANGER) p->login.wait_ms = 0;
    p->decided = true;
    p->until_ms = router_now_ms(p->router) + p->login.wait_ms;
    if (!permit_is_due(p)) router_tick(p->router);
}

static void permit_deliver(struct mail *m, void *node)
{
    struct permit *p = LIST_ITEM(m, struct permit, mail);
    struct router *router = p->router;
    uint64_t session = p->session;

    (void)node;
    permit_decide(p);
    if (session == 0 && permit_is_due(p)) permit_carry_out(p);
    while ((p = permit_first_of(router, session)) != NULL && permit_is_due(p))
        permit_carry_out(p);
}

static void permit_on_done(struct auth_login *l)
{
    struct permit *p = LIST_ITEM(l, struct permit, login);

    router_post(p->router, &p->mail, permit_deliver);
}

/* All that a member does on its own authority. */
static const struct {
    const struct net_service *service;
    unsigned method;
} own_authority[] = {
    /* A batch of queued writes, whose users it has checked itself. */
    {&net_service_database, NET_DATABASE_EXECUTE},
    /* To be let in again as itself: it was a member before its disk was exchanged. */
    {&net_service_cluster, NET_CLUSTER_JOIN},
    /* Changes that it has to pass on, and lacks (borrow.h). */
    {&net_service_database, NET_DATABASE_CHANGES},
    /* Listing or cancelling for a client that it has authenticated. */
    {&net_service_database, NET_DATABASE_ACTIVITY},
};

/* A voter that was removed still knows the secret.  The leader knows who is listed; nothing
 * comes of what others are asked for, but for changes and activity. */
static bool permit_is_listed(struct router *router, const struct net_call *c)
{
    bool any_node = net_call_is(c, &net_service_database, NET_DATABASE_CHANGES) ||
                    net_call_is(c, &net_service_database, NET_DATABASE_ACTIVITY);
    bool listed;
    const struct raft_member *m;
    struct raft_config members;

    if (!any_node && !state_is_leader(node_state(router->node))) return true;
    if (state_members(node_state(router->node), &members) != ERR_OK) return false;
    m = raft_config_find(&members, net_call_peer(c)->hello.node_id);
    listed = m && (m->voter || !any_node);
    raft_config_fini(&members);
    return listed;
}

/* Read-only nodes have none: who lets one in does not let it write. */
static bool permit_asks_as_member(const struct net_call *c)
{
    if (!net_call_meta(c)->node_authority || net_call_peer(c)->standing != NET_MEMBER)
        return false;
    for (size_t i = 0; i < sizeof own_authority / sizeof *own_authority; i++)
        if (net_call_is(c, own_authority[i].service, own_authority[i].method))
            return true;
    return false;
}

bool permit_has_own_authority(struct router *router, const struct net_call *c)
{
    return permit_asks_as_member(c) && permit_is_listed(router, c);
}

bool permit_still_holds(struct router *router, const struct net_call *c, uint32_t needed)
{
    const struct net_meta *m = net_call_meta(c);
    uint64_t generation = 0;

    return auth_still_may(router->o.auth, m->user, m->password, needed, m->grants,
                          &generation);
}

/* The queued writes of a node that was removed are no stranger's: it keeps them until it is
 * in again. */
void permit_refuse(struct net_call *c)
{
    if (permit_asks_as_member(c) &&
        net_call_is(c, &net_service_database, NET_DATABASE_EXECUTE))
        net_call_refuse(c, ERR_NOT_READY, "this node is not in the cluster (any more)");
    else
        net_call_refuse(c, ERR_UNAUTHORIZED, "unauthorized");
}

/* Whom a wrong password counts for: the same as on the HTTP port. */
static uint64_t permit_from_of(const struct net_call *c)
{
    struct sockaddr_storage a = {0};
    int len = sizeof a;

    if (evutil_parse_sockaddr_port(net_call_peer(c)->remote, (struct sockaddr *)&a, &len))
        return 1; /* all whose address is none */
    return auth_from((struct sockaddr *)&a);
}

bool permit_hold(struct router *router, struct net_call *c, enum hold_kind kind,
                 struct hold *out)
{
    const char *user = net_call_meta(c)->user;
    uint64_t who =
        router->o.auth ? fnv_text(FNV_BEGIN, user ? user : "") : permit_from_of(c);
    struct why why = {0};

    if (!process_has_files())
        (void)why_set(&why, ERR_BUSY, "too many files are open");
    else if (holds_take(&router->holds, out, kind, who, &why) == ERR_OK)
        return true;
    net_call_refuse(c, why.code, why.text);
    return false;
}

static enum auth_answer permit_ask(struct router *router, struct net_call *c,
                                   uint32_t wanted, uint32_t *granted,
                                   struct auth_login *login)
{
    const struct net_meta *m = net_call_meta(c);
    struct auth *auth = permit_has_own_authority(router, c) ? NULL : router->o.auth;

    return auth_ask(auth, m->user, m->password, wanted, granted, login);
}

static void permit_on_gone(struct net_call *c)
{
    struct permit *p = net_call_user(c);

    auth_leave(p->router->o.auth, &p->login);
}

static const struct net_call_events put_off_events = {.on_gone = permit_on_gone};

/* Until it is decided, or those before it are. */
static void permit_put_off(struct permit *p)
{
    net_call_listen(p->call, &put_off_events, p);
    list_push_back(&p->router->permits, &p->link);
    net_call_pause(p->call);
    p->lost = net_call_keep(p->call) != ERR_OK;
}

/* What the caller may do is known. */
static void permit_settle(struct permit *p, uint32_t granted)
{
    p->login.granted = granted;
    permit_decide(p);
    if (p->login.wait_ms ||
        ((granted || p->anybody) && permit_first_of(p->router, p->session)))
        permit_put_off(p);
    else if (granted || p->anybody)
        permit_go_on(p->call, p->run, granted);
    else
        permit_refuse(p->call);
}

static void permit_ask_then(struct router *router, struct net_call *c, uint32_t wanted,
                            bool anybody, permit_run *then)
{
    struct permit *p = arena_calloc(net_call_arena(c), 1, sizeof *p);
    uint32_t granted = 0;

    if (p == NULL) {
        net_call_refuse(c, ERR_NOMEM, "out of memory");
        return;
    }
    *p = (struct permit){.login = {.from = permit_from_of(c), .done = permit_on_done},
                         .router = router,
                         .call = c,
                         .run = then,
                         .anybody = anybody,
                         .session = net_call_meta(c)->call_id[0]};
    switch (permit_ask(router, c, wanted, &granted, &p->login)) {
    case AUTH_NOW: permit_settle(p, granted); break;
    case AUTH_LATER:
        permit_put_off(p);
        break; /* permit_deliver() runs on this thread, so not yet */
    case AUTH_BUSY:
        if (permit_everybody_may(p))
            permit_settle(p, granted);
        else
            permit_refuse_busy(c);
        break;
    case AUTH_SLOWED:
        permit_report(router, c, AUTH_REPORT_SLOWED);
        if (permit_everybody_may(p))
            permit_settle(p, granted);
        else
            net_call_refuse(c, ERR_BUSY, "too many wrong passwords for this user");
        break;
    }
}

void permit_then(struct router *router, struct net_call *c, uint32_t wanted,
                 permit_run *then)
{
    if (router->o.auth)
        permit_ask_then(router, c, wanted, false, then);
    else
        permit_go_on(c, then, wanted);
}

void permit_optional(struct router *router, struct net_call *c, uint32_t wanted,
                     permit_run *then)
{
    if (router->o.auth)
        permit_ask_then(router, c, wanted, true, then);
    else
        permit_go_on(c, then, wanted);
}

void permit_anybody(struct router *router, struct net_call *c, permit_run *then)
{
    if (router->o.auth && net_call_meta(c)->user)
        permit_ask_then(router, c, ANYTHING_HERE, true, then);
    else
        permit_go_on(c, then, 0);
}
