/* SPDX-License-Identifier: MIT */
#include <stdlib.h>

#include "clients/c/internal.h"
#include "core/base/rand.h"
#include "proto/cluster.pb-c.h"

enum {
    STAGGER_MS = 50, /* from one probe to the next, if the first says nothing */
    ROUND_MS = 100,  /* between rounds of probes */
    PROBE_MS = 3000, /* for one probe */
    SMALL_BYTES =
        8 << 10,       /* of a message that anybody may send (core/net/rpc/DESIGN.md) */
    SHUN_MS = 2000,    /* a node that failed is not gone back to for so long ... */
    SEARCH_MS = 30000, /* between searches for a recovered cluster, during a split */
    CHECK_LEADER_MS = 5000, /* who leads is asked again, while there are calls: of the
                               leader */
    CHECK_OTHER_MS = 500    /* and of a node that forwards to it */
};

/* The first serial of an ordered session (core/cluster/router/answers.h). */
#define ORDERED_SERIAL (UINT64_C(1) << 39)

static struct node *nodes_node_at(struct list *l)
{
    return LIST_ITEM(l, struct node, link);
}

static bool nodes_older_than(uint64_t since_ns, uint64_t ms)
{
    return client_now_ns() - since_ns >= ms * 1000000;
}

static bool nodes_shunned(const struct node *n)
{
    return n->failed_ns != 0 && !nodes_older_than(n->failed_ns, SHUN_MS);
}

/* --- the list --------------------------------------------------------------------- */

void nodes_begin_session(struct node *n)
{
    n->session = rand_entropy();
    n->serial = ORDERED_SERIAL - 1;
    while (!list_empty(&n->writes)) list_remove(n->writes.next);
}

static struct node *nodes_node_new(struct rqlite *db, const char *address, const char *ip)
{
    struct node *n = calloc(1, sizeof *n);

    if (n == NULL) return NULL;
    n->db = db;
    list_init(&n->writes);
    nodes_begin_session(n);
    memcpy(n->address, address, strlen(address) + 1);
    snprintf(n->ip, sizeof n->ip, "%s", ip);
    list_push_back(&db->nodes, &n->link);
    return n;
}

static void nodes_node_free(struct node *n)
{
    if (n->probe) net_request_cancel(n->probe);
    if (n->lookup) resolver_cancel(n->lookup);
    net_channel_free(n->channel);
    list_remove(&n->link);
    free(n);
}

void nodes_remove_unused(struct node *n)
{
    struct rqlite *db = n->db;

    for (struct list *l = db->calls.next; l != &db->calls; l = l->next)
        if (LIST_ITEM(l, struct rqlite_call, all)->node == n) return;
    if (n != db->target && n != db->find.via) nodes_node_free(n);
}

struct node *nodes_node_for(struct rqlite *db, const char *address, const char *ip)
{
    size_t n = 0;

    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next, n++)
        if (strcmp(nodes_node_at(l)->address, address) == 0 &&
            strcmp(nodes_node_at(l)->ip, ip) == 0)
            return nodes_node_at(l);
    if (n >= NODES_MAX || strlen(address) > NODE_ADDRESS_MAX) return NULL;
    return nodes_node_new(db, address, ip);
}

static void nodes_on_state(void *arg, bool up, const struct why *why)
{
    struct node *n = arg;

    (void)why;
    n->introduced = false;
    /* It may return as a member of another cluster, so no call goes there before a probe. */
    if (!up && n == n->db->target) n->db->target = NULL;
}

enum err nodes_channel(struct node *n, struct why *why)
{
    struct net_channel_options o = {.address = n->address,
                                    .ip = n->ip,
                                    .class = NET_CALL,
                                    .on_state = nodes_on_state,
                                    .arg = n};

    if (n->channel) return ERR_OK;
    return net_channel_new(&n->channel, n->db->net, &o, why);
}

static void nodes_on_find_timer(evutil_socket_t fd, short what, void *arg);

enum rqlite_code nodes_init(struct rqlite *db, const char *list,
                            struct rqlite_error *error)
{
    event_assign(&db->find.timer, db->base, -1, 0, nodes_on_find_timer, db);
    db->find.set_up = true;
    while (*list) {
        size_t len = strcspn(list, ",");
        char address[NODE_ADDRESS_MAX + 1];
        struct node *n;
        struct why why;

        if (len == 0 || len > NODE_ADDRESS_MAX)
            return client_set_error(error, RQLITE_INVALID,
                                    "bad address of a node: \"%.*s\"",
                                    (int)(len > 300 ? 300 : len), list);
        memcpy(address, list, len);
        address[len] = '\0';
        n = nodes_node_for(db, address, "");
        if (n == NULL)
            return client_set_error(error, RQLITE_NOMEM,
                                    "cannot add node %s: too many nodes, too long an "
                                    "address, or out of memory",
                                    address);
        if (nodes_channel(n, &why)) /* it checks the address's form */
            return client_set_error(error, code_of(why.code), "%s", why.text);
        n->is_listed = true;
        list += len;
        if (*list == ',') list++;
    }
    if (list_empty(&db->nodes))
        return client_set_error(error, RQLITE_INVALID, "no address of a node was given");
    return RQLITE_OK;
}

void nodes_fini(struct rqlite *db)
{
    if (db->find.set_up) event_del(&db->find.timer);
    while (!list_empty(&db->nodes)) nodes_node_free(nodes_node_at(db->nodes.next));
    resolver_free(db->resolver);
}

/* --- looking for the leader ------------------------------------------------------- */

static void nodes_arm_find(struct rqlite *db, unsigned ms)
{
    struct timeval tv = {.tv_usec = (suseconds_t)ms * 1000};

    (void)event_add(&db->find.timer, &tv);
}

static void nodes_send_probe(struct node *n);
static void nodes_end_round(struct rqlite *db);

static void nodes_begin_round(struct rqlite *db)
{
    db->find.no_leader = db->find.heard = false;
    db->find.via = NULL;
    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next)
        nodes_node_at(l)->asked = false;
    names_refresh(db);
    nodes_arm_find(db, 0);
}

void nodes_on_changed(struct rqlite *db)
{
    if (db->find.going && !event_pending(&db->find.timer, EV_TIMEOUT, NULL))
        nodes_arm_find(db, 0);
}

static bool nodes_probes_under_way(const struct rqlite *db)
{
    for (const struct list *l = db->nodes.next; l != &db->nodes; l = l->next)
        if (LIST_ITEM(l, const struct node, link)->probe) return true;
    return false;
}

static struct node *nodes_next_to_ask(struct rqlite *db)
{
    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next)
        if (!nodes_node_at(l)->asked) return nodes_node_at(l);
    return NULL;
}

static bool nodes_round_over(struct rqlite *db)
{
    return nodes_next_to_ask(db) == NULL && !nodes_probes_under_way(db);
}

/* The next probe, or the next round. */
static void nodes_on_find_timer(evutil_socket_t fd, short what, void *arg)
{
    struct rqlite *db = arg;
    struct node *n;

    (void)fd;
    (void)what;
    if (!db->find.going) return;
    if (nodes_round_over(db)) {
        db->find.searching = false;
        if (list_empty(&db->waiting))
            db->find.going = false;
        else
            nodes_begin_round(db);
        return;
    }
    n = nodes_next_to_ask(db);
    if (n == NULL) return; /* the last probes' ends are awaited */
    n->asked = true;
    if (n->probe == NULL) nodes_send_probe(n);
    if (nodes_round_over(db))
        nodes_end_round(db);
    else if (nodes_next_to_ask(db))
        nodes_arm_find(db, STAGGER_MS);
}

static void nodes_found(struct rqlite *db, struct node *n, bool leads)
{
    db->target = n;
    db->target_leads = leads;
    db->found_ns = client_now_ns();
    db->find.going = db->find.searching = false;
    db->find.refusal = NULL;
    event_del(&db->find.timer);
    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next) {
        struct node *other = nodes_node_at(l);

        if (other->probe) net_request_cancel(other->probe);
        other->probe = NULL;
    }
    while (db->target && !list_empty(&db->waiting))
        call_place(LIST_ITEM(db->waiting.next, struct rqlite_call, waiting));
}

/* Every node has had its probe. A name with several addresses counts through those. */
static void nodes_choose_contested(struct rqlite *db)
{
    struct lineage hosts[NODES_MAX];
    size_t n_hosts = 0;

    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next) {
        const struct node *n = nodes_node_at(l);

        if (n->lookup) return;
        if (n->ip[0] || (n->is_listed && !n->has_several_ips))
            hosts[n_hosts++] = n->lineage;
    }
    (void)lineage_adopt(
        &db->newest, lineage_choose_contested(db->newest, &db->rivals, hosts, n_hosts));
}

/* After a search. Moves to a recovered cluster, unless the former one has kept its quorum. */
static void nodes_choose_recovered(struct rqlite *db)
{
    struct list *all = &db->nodes;

    for (struct list *l = all->next; l != all; l = l->next)
        for (struct list *k = all->next; k != all; k = k->next)
            if (nodes_node_at(k)->has_kept_quorum)
                lineage_compare(db->newest, &db->rivals, nodes_node_at(k)->lineage,
                                nodes_node_at(l)->lineage);
    for (struct list *l = all->next; l != all; l = l->next)
        if (lineage_advance(&db->newest, &db->rivals, nodes_node_at(l)->lineage))
            db->target = db->find.via = NULL;
}

/* No node named a leader that can be reached. */
static void nodes_end_round(struct rqlite *db)
{
    if (!db->find.going) return;
    if (db->find.searching) nodes_choose_recovered(db);
    if (db->find.refusal) nodes_choose_contested(db);
    if (db->find.via)
        nodes_found(db, db->find.via, false);
    else
        nodes_arm_find(db, ROUND_MS);
}

/* A client that has a target keeps using it meanwhile. */
static void nodes_search_recovered(struct rqlite *db, const struct node *reporter)
{
    if (db->searched_ns && !nodes_older_than(db->searched_ns, SEARCH_MS)) return;
    db->searched_ns = client_now_ns();
    db->find.searching = db->find.going;
    for (struct list *l = db->nodes.next; l != &db->nodes && !db->find.going; l = l->next)
        if (nodes_node_at(l) != reporter && !nodes_node_at(l)->probe)
            nodes_send_probe(nodes_node_at(l));
}

/* Calls wait until every node has had its probe. */
static void nodes_search_before_moving(struct rqlite *db)
{
    db->target = db->find.via = NULL;
    db->find.searching = true;
    if (db->find.going) return;
    db->find.going = true;
    nodes_begin_round(db);
}

/* False if the rest of the node's response must be ignored. */
static bool nodes_note_cluster(struct node *n, const Rqlite__NodeInfo *info)
{
    struct rqlite *db = n->db;
    const struct lineage seen = lineage_at(info->cluster_id, info->commit_index);

    if (db->any_cluster) return true;
    n->lineage = seen;
    n->has_kept_quorum = info->kept_quorum;
    if ((db->found_ns || db->find.searching || info->split) &&
        lineage_is_candidate(db->newest, &db->rivals, seen)) {
        nodes_search_before_moving(db);
        return false;
    }
    if (lineage_advance(&db->newest, &db->rivals, seen) && db->target != n)
        db->target = NULL;
    const char *refusal = lineage_refusal(db->newest, &db->rivals, seen);

    if (refusal) {
        db->find.refusal = lineage_is_older(seen, db->newest) ? LINEAGE_REFUSAL
                               "; this client remembers the recovery until rqlite_close()"
                                                              : refusal;
        if (db->target == n) db->target = NULL;
        return false;
    }
    if (info->split) nodes_search_recovered(db, n);
    return !db->find.searching;
}

static bool nodes_is_in_cluster(const struct node *n, uint64_t cluster_id)
{
    return n->db->any_cluster || (n->introduced && n->lineage.cluster_id == cluster_id);
}

/* The leader's own response makes it the target. Failing that, the reporter may be one. */
static void nodes_verify_leader(struct node *leader, struct node *reporter)
{
    struct rqlite *db = leader->db;

    db->find.heard = true;
    if (!reporter->has_several_ips) db->find.via = reporter;
    leader->asked = true;
    if (leader->probe == NULL) nodes_send_probe(leader);
}

static void nodes_on_info(struct node *n, const Rqlite__NodeInfo *info)
{
    struct rqlite *db = n->db;
    struct node *leader = NULL;

    if (!nodes_note_cluster(n, info)) return;
    if (info->leader_addr[0]) leader = nodes_node_for(db, info->leader_addr, "");
    if (leader && (leader == n || !nodes_shunned(leader))) {
        /* That address may have been recovered or restored since this node heard from it. */
        if (leader != n && !nodes_is_in_cluster(leader, info->cluster_id)) {
            nodes_verify_leader(leader, n);
            return;
        }
        if (db->find.going || leader != db->target)
            nodes_found(db, leader, true);
        else
            db->found_ns = client_now_ns();
        return;
    }
    db->find.heard = true;
    if (!info->leader_addr[0])
        db->find.no_leader = true;
    else if (!n->has_several_ips) /* or a repeated write could reach another node */
        db->find.via = n;         /* it may reach what we do not */
}

static void nodes_on_probe_done(struct net_request *r, const struct net_result *result)
{
    struct node *n = net_request_user(r);
    struct rqlite *db = n->db;

    n->probe = NULL;
    n->introduced = net_channel_up(n->channel);
    n->lineage = (struct lineage){0};
    if (result->reply) {
        n->failed_ns = 0;
        nodes_on_info(n, (const Rqlite__NodeInfo *)(const void *)result->reply);
    } else {
        if (!n->ip[0]) /* the name's own node reports for all its addresses */
            snprintf(db->find.text, sizeof db->find.text, "%.255s", result->why.text);
        if (net_channel_up(n->channel)) { /* it is there, and forwards */
            db->find.heard = true;
            if (result->why.code == ERR_UNSUPPORTED) db->find.via = n;
        } else {
            n->failed_ns = client_now_ns();
            if (db->target == n) db->target = NULL;
        }
    }
    if (!db->find.going) return;
    if (nodes_round_over(db))
        nodes_end_round(db);
    else if (nodes_next_to_ask(db))
        nodes_arm_find(db, 0); /* don't wait for the stagger */
}

static void nodes_send_probe(struct node *n)
{
    static const struct net_request_events events = {.on_done = nodes_on_probe_done};
    Rqlite__NodeInfoRequest info = RQLITE__NODE_INFO_REQUEST__INIT;
    struct rqlite *db = n->db;
    struct net_request_options o = {.service = &net_service_cluster,
                                    .method = NET_CLUSTER_INFO,
                                    .message = &info.base,
                                    .meta = {.user = db->user,
                                             .password = db->password,
                                             .timeout_ns = PROBE_MS * UINT64_C(1000000)},
                                    .events = &events,
                                    .user = n};
    struct why why = {0};

    if (nodes_channel(n, &why) || net_request_start(&n->probe, n->channel, &o, &why))
        snprintf(db->find.text, sizeof db->find.text, "%.255s", why.text);
}

bool nodes_takes(struct node *n, size_t len)
{
    if (n->introduced || len <= SMALL_BYTES) return true;
    if (n->probe == NULL) nodes_send_probe(n);
    return false;
}

/* --- where calls go --------------------------------------------------------------- */

bool nodes_is_current(const struct node *n)
{
    const struct rqlite *db = n->db;

    if (db->any_cluster) return true;
    if (!n->channel || !net_channel_up(n->channel))
        return !db->newest.recoveries && !lineage_is_rival(&db->rivals, n->lineage);
    /* The greeting has no count of recoveries, so assume the one that refuses more. */
    const uint64_t id = net_channel_peer(n->channel)->hello.cluster_id;

    return !lineage_is_older((struct lineage){id, 0}, db->newest) &&
           (id == db->newest.cluster_id ||
            !lineage_is_rival(&db->rivals, (struct lineage){id, 1}));
}

static struct node *nodes_any_up(struct rqlite *db)
{
    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next)
        if (nodes_node_at(l)->channel && net_channel_up(nodes_node_at(l)->channel) &&
            nodes_is_current(nodes_node_at(l)))
            return nodes_node_at(l);
    return NULL;
}

struct node *nodes_pick(struct rqlite *db, bool any)
{
    struct node *n = any ? nodes_any_up(db) : NULL;

    if (n == NULL) n = db->target;
    if (n && n == db->target && n->probe == NULL &&
        nodes_older_than(db->found_ns,
                         db->target_leads ? CHECK_LEADER_MS : CHECK_OTHER_MS)) {
        db->found_ns = client_now_ns();
        nodes_send_probe(n);
    }
    if (n == NULL && !db->find.going) {
        db->find.going = true;
        nodes_begin_round(db);
    }
    return n;
}

struct node *nodes_after(struct node *n)
{
    struct list *all = &n->db->nodes;

    return nodes_node_at(n->link.next == all ? all->next : n->link.next);
}

size_t nodes_count(const struct rqlite *db)
{
    size_t n = 0;

    for (const struct list *l = db->nodes.next; l != &db->nodes; l = l->next) n++;
    return n;
}

void nodes_failed(struct node *n)
{
    struct rqlite *db = n->db;

    if (!net_channel_up(n->channel)) {
        n->failed_ns = client_now_ns();
        list_remove(&n->link);
        list_push_back(&db->nodes, &n->link);
    }
    if (db->target == n) db->target = NULL;
}
