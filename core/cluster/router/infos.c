/* SPDX-License-Identifier: MIT */
/*
 * infos: what other nodes say of themselves (Cluster.Info), and what is made of it:
 * /nodes, /leader, /readyz and redirects.
 */
#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/cluster/router/forward.h"
#include "core/net/rpc/client.h"

enum {
    READY_WAIT_MS = 1500,
    ABSENT_MS = 1500, /* for a node to show that it is there at all */
    REMOVED_MS = 3000 /* between looks, where no leader is known */
};

/* --- the answer ------------------------------------------------------------------- */

void infos_answer(struct net_call *c, const ProtobufCMessage *message, uint32_t granted)
{
    struct router *router = net_call_service_arg(c);
    const Rqlite__NodeInfoRequest *q = (const void *)message;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1], other[RAFT_ADDR_MAX + 1] = "";
    Rqlite__NodeInfo m = RQLITE__NODE_INFO__INIT;
    struct node_progress p;
    struct raft_config members;

    (void)granted; /* anybody may know */
    metrics_add(router->o.metrics, METRIC_cluster_num_get_node_api_req, 1);
    (void)state_leader(node_state(router->node), id, sizeof id, addr, sizeof addr);
    node_progress(router->node, &p);
    m.id = (char *)router->o.id;
    m.api_url = (char *)router->o.api_url;
    m.raft_addr = (char *)router->o.raft_addr;
    m.version = (char *)router->o.version;
    m.commit_index = p.commit_index;
    m.applied_index = p.applied_index;
    m.leader_id = id;
    m.leader_addr = addr;
    m.cluster_id = p.cluster_id;
    m.split = state_is_split(node_state(router->node));
    m.kept_quorum = state_has_kept_quorum(node_state(router->node));
    m.same_directory =
        q->directory != 0 && raft_same_directory(q->directory, p.directory);
    m.sqlite_version = (char *)db_sqlite_version();
    if (q->member_id[0] && state_members(node_state(router->node), &members) == ERR_OK) {
        const struct raft_member *asked = raft_config_find(&members, q->member_id);

        m.lists_member = asked && strcmp(asked->addr, q->member_addr) == 0;
        m.no_such_member = asked == NULL;
        if (asked && q->member_directory != 0 &&
            !raft_same_directory(asked->directory, q->member_directory))
            snprintf(other, sizeof other, "%s", asked->addr);
        raft_config_fini(&members);
    }
    m.other_addr = other;
    metrics_add(router->o.metrics, METRIC_cluster_num_get_node_api_resp, 1);
    net_call_reply(c, &m.base);
}

/* --- the question ----------------------------------------------------------------- */

struct ask {
    struct list link; /* router->asks */
    struct router *router;
    struct target *target; /* one use */
    struct net_request *exchange;
    char addr[RAFT_ADDR_MAX + 1];
    uint64_t directory; /* struct whom */
    uint64_t begun_ns, timeout_ms;
    int retries_left;
    struct request *request;
    void *about;
    /* info is NULL if why says that there is none.  The ask is freed afterwards. */
    void (*told)(struct ask *a, const Rqlite__NodeInfo *info, const struct why *why);
};

static void infos_ask_end(struct ask *a, const Rqlite__NodeInfo *info,
                          const struct why *why)
{
    list_remove(&a->link);
    a->told(a, info, why);
    targets_drop(a->target);
    free(a);
}

static void infos_start_ask(struct ask *a);

static void infos_on_done(struct net_request *r, const struct net_result *result)
{
    struct ask *a = net_request_user(r);
    struct why why = result->why;

    a->exchange = NULL;
    if (why.code == ERR_OK) {
        const Rqlite__NodeInfo *info = (const void *)result->reply;

        if (a->directory != 0 && !info->same_directory) {
            (void)why_set(&why, ERR_CONFLICT, NODE_OTHER_DIRECTORY);
            info = NULL;
        }
        infos_ask_end(a, info, info ? NULL : &why);
        return;
    }
    if (a->retries_left-- > 0 && !atomic_load(&a->router->stopping)) {
        metrics_add(a->router->o.metrics, METRIC_cluster_num_get_node_api_req_retries, 1);
        infos_start_ask(a);
        return;
    }
    if (why.code == ERR_TIMEOUT || (why.code == ERR_UNREACHABLE && !result->not_run))
        (void)why_set(&why, ERR_TIMEOUT, "timeout waiting for node to respond");
    else
        targets_cause(&why);
    infos_ask_end(a, NULL, &why);
}

static const struct net_request_events ask_events = {.on_done = infos_on_done};

static void infos_start_ask(struct ask *a)
{
    Rqlite__NodeInfoRequest m = RQLITE__NODE_INFO_REQUEST__INIT;
    struct net_request_options o = {.service = &net_service_cluster,
                                    .method = NET_CLUSTER_INFO,
                                    .message = &m.base,
                                    .meta.timeout_ns = a->timeout_ms * 1000000,
                                    .events = &ask_events,
                                    .user = a};
    struct net_channel *ch;
    struct why why = {0};
    enum err e = targets_channel(&ch, a->target, a->addr, TARGET_CALLS, &why);
    bool up = !e && net_channel_up(ch);
    struct node_progress mine;

    node_progress(a->router->node, &mine);
    m.directory = a->directory;
    m.member_id = (char *)a->router->o.id; /* packed, not changed */
    m.member_addr = (char *)a->router->o.raft_addr;
    m.member_directory = mine.directory;
    if (!up && a->timeout_ms > ABSENT_MS)
        o.meta.timeout_ns = (uint64_t)ABSENT_MS * 1000000;
    if (!e && a->timeout_ms >= ABSENT_MS)
        o.meta.timeout_ns += (uint64_t)net_channel_handshake_ms(ch) * 1000000;
    if (!e) e = net_request_start(&a->exchange, ch, &o, &why);
    if (e)
        infos_ask_end(a, NULL, &why);
    else if (up)
        net_request_doubt(a->exchange, ABSENT_MS);
}

struct whom {
    const char *id, *addr;
    uint64_t
        directory; /* who has another one does not answer for the member; 0 = he does */
};

/* Ask a node for its details; told() is called once, perhaps at once. */
static void infos_ask(struct router *router, struct whom whom, uint64_t timeout_ms,
                      struct request *request, void *about,
                      void (*told)(struct ask *a, const Rqlite__NodeInfo *info,
                                   const struct why *why))
{
    struct ask *a = calloc(1, sizeof *a), here;
    struct why why = {0};

    if (a == NULL) { /* tell it all the same */
        here = (struct ask){
            .router = router, .request = request, .about = about, .told = told};
        (void)why_set(&why, ERR_NOMEM, "out of memory");
        told(&here, NULL, &why);
        return;
    }
    a->router = router;
    a->request = request;
    a->about = about;
    a->told = told;
    a->timeout_ms = timeout_ms;
    a->retries_left = request ? request->retries : 0;
    a->begun_ns = clock_mono_ns(router->o.clock);
    snprintf(a->addr, sizeof a->addr, "%s", whom.addr);
    a->directory = whom.directory;
    list_push_back(&router->asks, &a->link);
    if (atomic_load(&router->stopping))
        (void)why_set(&why, ERR_CLOSED, "store not open");
    else
        (void)!targets_use(&a->target, router, whom.id, &why);
    if (why.code)
        infos_ask_end(a, NULL, &why);
    else
        infos_start_ask(a);
}

void infos_stop(struct router *router)
{
    static const struct why closed = {.code = ERR_CLOSED, .text = "store not open"};

    while (!list_empty(&router->asks)) {
        struct ask *a = LIST_ITEM(router->asks.next, struct ask, link);

        if (a->exchange) net_request_cancel(a->exchange);
        infos_ask_end(a, NULL, &closed);
    }
}

/* --- /nodes and /leader ----------------------------------------------------------- */

static struct request_nodes *infos_nodes_of(struct request *c)
{
    return LIST_ITEM(c, struct request_nodes, base);
}

static void infos_one_less(struct request *c)
{
    if (--infos_nodes_of(c)->waiting_for == 0) router_end(c);
}

static void infos_node_told(struct ask *a, const Rqlite__NodeInfo *info,
                            const struct why *why)
{
    struct request_nodes *c = infos_nodes_of(a->request);
    struct node_view *v = a->about;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];

    if (info) {
        (void)state_leader(node_state(a->router->node), id, sizeof id, addr, sizeof addr);
        v->reachable = true;
        v->leader = strcmp(v->id, id) == 0;
        v->time_ns = clock_mono_ns(a->router->o.clock) - a->begun_ns;
        v->api_addr = arena_strdup(c->arena, info->api_url);
        v->version = info->version[0] ? arena_strdup(c->arena, info->version) : "unknown";
        v->error = "";
    } else {
        v->error = arena_strdup(c->arena, why->text);
    }
    if (v->api_addr == NULL) v->api_addr = "";
    if (v->version == NULL) v->version = "";
    if (v->error == NULL) v->error = "";
    infos_one_less(a->request);
}

static void infos_deliver_nodes(struct mail *m, void *node)
{
    struct request *q = LIST_ITEM(m, struct request, mail);
    struct request_nodes *c = infos_nodes_of(q);
    struct router *router = q->router;

    (void)node;
    c->waiting_for = 1; /* until all have been asked */
    for (size_t i = 0; i < c->n; i++) {
        struct node_view *v = &c->nodes[i];

        if (strcmp(v->id, router->o.id) == 0) {
            metrics_add(router->o.metrics, METRIC_cluster_num_get_node_api_req_local, 1);
            continue;
        }
        c->waiting_for++;
        infos_ask(router, (struct whom){v->id, v->addr, v->directory},
                  router_timeout_ms(q), q, v, infos_node_told);
    }
    infos_one_less(q);
}

/* Nobody but this node is asked. */
static void infos_nodes_meanwhile(struct request *c, void *node)
{
    (void)node;
    router_end(c);
}

/* The members as this node knows them, then what each says. */
void infos_nodes(struct serve *serve, struct request *q)
{
    struct node *n = q->router->node;

    if (serve_nodes(serve, infos_nodes_of(q)) != ERR_OK || q->router->net == NULL ||
        !node_ask(n, q, infos_deliver_nodes, infos_nodes_meanwhile))
        router_end(q);
}

/* --- /readyz ---------------------------------------------------------------------- */

static void infos_ready_told(struct ask *a, const Rqlite__NodeInfo *info,
                             const struct why *why)
{
    struct request_ready *c = LIST_ITEM(a->request, struct request_ready, base);

    if (info == NULL) {
        c->stage = READY_LEADER_UNREACHABLE;
        c->base.why = *why;
        router_end(&c->base);
        return;
    }
    c->sync_index = info->commit_index;
    serve_ready(node_serve(a->router->node), &c->base);
}

static void infos_deliver_ready(struct mail *m, void *node)
{
    struct request *c = LIST_ITEM(m, struct request, mail);
    struct router *router = c->router;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];

    if (!state_leader(node_state(node), id, sizeof id, addr, sizeof addr) ||
        strcmp(id, router->o.id) == 0) {
        serve_ready(node_serve(node), c);
        return;
    }
    infos_ask(router, (struct whom){id, addr, 0},
              request_wait_ms(c->timeout_ns, READY_WAIT_MS), c, NULL, infos_ready_told);
}

static void infos_ready_meanwhile(struct request *c, void *node)
{
    serve_ready(node_serve(node), c);
}

/* How far the leader is, if another node leads, then how far this one is. */
void infos_ready(struct serve *serve, struct request *q)
{
    struct node *n = q->router->node;

    LIST_ITEM(q, struct request_ready, base)->sync_index = 0;
    if (!q->no_leader && q->router->net && state_has_leader(node_state(n)) &&
        !state_is_leader(node_state(n)) &&
        node_ask(n, q, infos_deliver_ready, infos_ready_meanwhile))
        return;
    serve_ready(serve, q);
}

/* --- was this node removed? ------------------------------------------------------- */

/* A leader stops talking to who is a member no more, so that a removed node seldom learns
 * it from the log. */

static void infos_member_told(struct ask *a, const Rqlite__NodeInfo *info,
                              const struct why *why)
{
    (void)why;
    if (info == NULL || strcmp(info->leader_id, info->id) != 0) return;
    if (info->no_such_member) standing_was_removed(node_standing(a->router->node));
    if (info->other_addr[0])
        standing_was_replaced(node_standing(a->router->node), info->other_addr);
}

static void infos_on_removed_timer(evutil_socket_t fd, short what, void *arg)
{
    struct router *router = arg;
    struct raft_config c;

    (void)fd;
    (void)what;
    if (state_has_leader(node_state(router->node)) || atomic_load(&router->stopping))
        return;
    infos_leaderless(router);
    if (state_members(node_state(router->node), &c) != ERR_OK) return;
    if (c.n > 0 && raft_config_find(&c, router->o.id) == NULL) {
        standing_was_removed(node_standing(router->node));
    } else if (c.n > 1) { /* one after the other: one of them leads, perhaps */
        const struct raft_member *m = &c.members[router->looks++ % c.n];

        if (strcmp(m->id, router->o.id) == 0) m = &c.members[router->looks++ % c.n];
        infos_ask(router, (struct whom){m->id, m->addr, 0}, ABSENT_MS, NULL, NULL,
                  infos_member_told);
    }
    raft_config_fini(&c);
}

enum err infos_new(struct router *router)
{
    router->removed = evtimer_new(router->base, infos_on_removed_timer, router);
    if (router->removed == NULL) return ERR_NOMEM;
    infos_leaderless(router);
    return ERR_OK;
}

void infos_leaderless(struct router *router)
{
    static const struct timeval soon = {REMOVED_MS / 1000, REMOVED_MS % 1000 * 1000};

    event_add(router->removed, &soon);
}

/* --- redirects -------------------------------------------------------------------- */

static void infos_redirect_to(struct request *c, const char *url)
{
    snprintf(c->leader_url, sizeof c->leader_url, "%s", url);
    (void)why_set(&c->why, ERR_NOT_LEADER, "not leader");
    router_end(c);
}

static void infos_no_leader(struct request *c)
{
    (void)why_set(&c->why, ERR_NO_LEADER, "leader not found");
    router_end(c);
}

static void infos_leader_told(struct ask *a, const Rqlite__NodeInfo *info,
                              const struct why *why)
{
    struct router *router = a->router;

    if (info == NULL || info->api_url[0] == '\0') {
        logger_warn(router->o.logger, "cluster", "no HTTP address of the leader: %s",
                    why ? why->text : "it has reported none");
        infos_no_leader(a->request);
        return;
    }
    if (strcmp(info->id, router->leader.id) == 0)
        snprintf(router->leader.url, sizeof router->leader.url, "%s", info->api_url);
    infos_redirect_to(a->request, info->api_url);
}

void infos_redirect(struct request *c)
{
    struct router *router = c->router;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
    struct node_progress p;

    c->served_by[0] = '\0';
    if (!state_leader(node_state(router->node), id, sizeof id, addr, sizeof addr)) {
        infos_no_leader(c);
        return;
    }
    node_progress(router->node, &p); /* a leader that was restarted leads a new term */
    if (strcmp(id, router->leader.id) != 0 || strcmp(addr, router->leader.addr) != 0 ||
        p.term != router->leader.term) {
        snprintf(router->leader.id, sizeof router->leader.id, "%s", id);
        snprintf(router->leader.addr, sizeof router->leader.addr, "%s", addr);
        router->leader.term = p.term;
        router->leader.url[0] = '\0';
    }
    if (router->leader.url[0])
        infos_redirect_to(c, router->leader.url);
    else
        infos_ask(router, (struct whom){id, addr, 0}, router_timeout_ms(c), c, NULL,
                  infos_leader_told);
}

/* --- the leader's address, for clients that prefer to connect to it ----------------- */

static void infos_set_hint(struct router *router, const char *url)
{
    enum { RETRY_MS = 1000 };
    struct leader_hint *hint = &router->hint;
    const char *scheme_end = strstr(url, "://");

    pthread_mutex_lock(&hint->lock);
    snprintf(hint->address, sizeof hint->address, "%s",
             scheme_end ? scheme_end + 3 : url);
    hint->retry_ms = router_now_ms(router) + RETRY_MS;
    hint->pending = false;
    pthread_mutex_unlock(&hint->lock);
}

static void infos_on_hint(struct ask *a, const Rqlite__NodeInfo *info,
                          const struct why *why)
{
    (void)why;
    infos_set_hint(a->router, info ? info->api_url : "");
}

static void infos_deliver_hint(struct mail *m, void *node)
{
    struct router *router = LIST_ITEM(m, struct router, hint.mail);
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];

    if (state_leader(node_state(node), id, sizeof id, addr, sizeof addr) &&
        !state_is_leader(node_state(node)))
        infos_ask(router, (struct whom){id, addr, 0}, ABSENT_MS, NULL, NULL,
                  infos_on_hint);
    else
        infos_set_hint(router, "");
}

bool router_leader_address(struct router *router, char out[REQUEST_ADDR_MAX])
{
    struct leader_hint *hint = &router->hint;

    if (!atomic_load(&router->open) || !router->net ||
        state_is_leader(node_state(router->node)) ||
        !state_has_leader(node_state(router->node)))
        return false;
    uint64_t term = state_term(node_state(router->node));

    pthread_mutex_lock(&hint->lock);
    bool current = hint->term >= term, known = current && hint->address[0];
    bool look_up =
        !known && !hint->pending && (!current || router_now_ms(router) >= hint->retry_ms);
    if (known) memcpy(out, hint->address, sizeof hint->address);
    if (look_up) {
        hint->pending = true;
        hint->term = term;
        hint->address[0] = '\0';
    }
    pthread_mutex_unlock(&hint->lock);

    if (look_up) (void)node_post(router->node, &hint->mail, infos_deliver_hint);
    return known;
}
