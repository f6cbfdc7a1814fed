/* SPDX-License-Identifier: MIT */
/*
 * Each address of a listed name is a node of its own, so that the search for the leader gets
 * past one that is frozen or has no leader. Every search resolves the names again.
 */
#include "clients/c/internal.h"

enum { LOOKUP_INTERVAL_MS = 500 };

static bool names_has_ip(const struct net_addresses *found, const char *ip, uint16_t port)
{
    struct net_addresses parsed;

    return !resolve_now(&parsed, ip, port, true, false, NULL) &&
           resolve_contains(found, parsed.a);
}

static void names_on_resolved(void *arg, const struct net_addresses *found,
                              const struct why *why)
{
    struct node *name = arg;
    struct rqlite *db = name->db;
    char text[RESOLVE_IP_MAX], ip[RESOLVE_HOST_MAX + 1];
    uint16_t port = 0;

    (void)why;
    name->lookup = NULL;
    name->has_several_ips = found->n > 1;
    for (size_t i = 0; name->has_several_ips && i < found->n; i++) {
        resolve_print((const struct sockaddr *)&found->a[i].sa, text, sizeof text);
        if (!resolve_split(text, ip, &port, NULL)) nodes_node_for(db, name->address, ip);
    }
    for (struct list *l = db->nodes.next, *next; l != &db->nodes; l = next) {
        struct node *n = LIST_ITEM(l, struct node, link);

        next = l->next;
        if (n->ip[0] && strcmp(n->address, name->address) == 0 &&
            !names_has_ip(found, n->ip, port))
            nodes_remove_unused(n);
    }
    nodes_on_changed(db);
}

static void names_look_up(struct node *name)
{
    struct rqlite *db = name->db;
    char host[RESOLVE_HOST_MAX + 1];
    uint16_t port;

    name->next_lookup_ns = client_now_ns() + LOOKUP_INTERVAL_MS * UINT64_C(1000000);
    if (resolve_split(name->address, host, &port, NULL) || resolve_is_numeric(host) ||
        (!db->resolver && resolver_new(&db->resolver, db->base, NULL)))
        return;
    /* If this fails, the name's own node still reaches the first address that responds. */
    (void)!resolver_start(&name->lookup, db->resolver, host, port, name, NULL,
                          names_on_resolved);
}

void names_refresh(struct rqlite *db)
{
    for (struct list *l = db->nodes.next; l != &db->nodes; l = l->next) {
        struct node *n = LIST_ITEM(l, struct node, link);

        if (n->is_listed && !n->lookup && client_now_ns() >= n->next_lookup_ns)
            names_look_up(n);
    }
}
