/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/targets.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/cluster/router/internal.h"

static void targets_on_state(void *arg, bool up, const struct why *why)
{
    struct target *t = arg;

    (void)why;
    /* A dial that fails says nothing of an earlier connection. */
    if (!up && t->up) t->lost = true;
    t->up = up;
}

static void targets_close_channels(struct target *t)
{
    for (size_t lane = 0; lane < TARGET_LANES; lane++) {
        net_channel_free(t->channels[lane]);
        t->channels[lane] = NULL;
    }
}

static void targets_target_free(struct target *t)
{
    list_remove(&t->link);
    targets_close_channels(t);
    free(t);
}

/* Those who left, if nobody is talking to them any more. */
static void targets_forget_strangers(struct router *router)
{
    struct raft_config c;

    if (state_members(node_state(router->node), &c) != ERR_OK) return;
    for (struct list *l = router->targets.next, *next; l != &router->targets; l = next) {
        struct target *t = LIST_ITEM(l, struct target, link);

        next = l->next;
        if (t->users == 0 && raft_config_find(&c, t->id) == NULL) targets_target_free(t);
    }
    raft_config_fini(&c);
}

static struct target *targets_find(struct router *router, const char *id)
{
    for (struct list *l = router->targets.next; l != &router->targets; l = l->next) {
        struct target *t = LIST_ITEM(l, struct target, link);

        if (strcmp(t->id, id) == 0) return t;
    }
    return NULL;
}

enum err targets_use(struct target **out, struct router *router, const char *id,
                     struct why *why)
{
    struct target *t = targets_find(router, id);

    *out = t;
    if (t == NULL) {
        targets_forget_strangers(router);
        t = calloc(1, sizeof *t);
        if (t == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        t->router = router;
        snprintf(t->id, sizeof t->id, "%s", id);
        list_push_back(&router->targets, &t->link);
        *out = t;
    }
    t->users++;
    return ERR_OK;
}

void targets_drop(struct target *t)
{
    if (t) t->users--;
}

enum err targets_channel(struct net_channel **out, struct target *t, const char *addr,
                         enum target_lane lane, struct why *why)
{
    struct net_channel **ch = &t->channels[lane];
    struct net_channel_options o = {.address = addr,
                                    .class = lane == TARGET_CALLS ? NET_CALL : NET_BULK,
                                    .expect_id = t->id,
                                    .member = true,
                                    .connect_ms = t->router->o.connect_ms,
                                    .on_state =
                                        lane == TARGET_CALLS ? targets_on_state : NULL,
                                    .arg = t};
    enum err e;

    *out = NULL;
    if (*ch)
        e = net_channel_set_address(*ch, addr, why);
    else
        e = net_channel_new(ch, t->router->net, &o, why);
    if (!e) *out = *ch;
    return e;
}

void targets_cause(struct why *why)
{
    char text[sizeof why->text], *last;

    if (why->code != ERR_UNREACHABLE && why->code != ERR_IO) return;
    snprintf(text, sizeof text, "dial tcp %.490s", why->text);
    last = strrchr(text, ' ');
    while (last && last > text && last[-1] != ':') { /* after the last ": " */
        do last--;
        while (last > text && *last != ' ');
    }
    if (last && last > text) last[1] = (char)tolower((unsigned char)last[1]);
    (void)why_set(why, why->code, "%s", text);
}

void targets_status(const struct router *router, struct doc *root)
{
    struct doc *into = NULL;

    for (struct list *l = router->targets.next; l != &router->targets; l = l->next) {
        const struct target *t = LIST_ITEM(l, struct target, link);
        const struct net_channel *known = NULL;
        unsigned open = 0;
        struct doc *d;

        for (size_t lane = 0; lane < TARGET_LANES; lane++) {
            if (!known) known = t->channels[lane];
            open += t->channels[lane] && net_channel_up(t->channels[lane]);
        }
        if (!known || (into && doc_get(into, net_channel_address(known)))) continue;
        if (!into)
            into = doc_add_object(doc_add_object(doc_add_object(root, "http"), "cluster"),
                                  "conn_pool_stats");
        d = doc_add_object(into, net_channel_address(known));
        doc_add_uint(d, "idle", t->users == 0 ? open : 0);
        doc_add_uint(d, "max_open_connections", open > 2 ? open : 2);
        doc_add_uint(d, "open_connections", open);
    }
}

void targets_close(struct router *router)
{
    for (struct list *l = router->targets.next; l != &router->targets; l = l->next)
        targets_close_channels(LIST_ITEM(l, struct target, link));
}

void targets_free(struct router *router)
{
    targets_close(router);
    while (!list_empty(&router->targets))
        targets_target_free(LIST_ITEM(router->targets.next, struct target, link));
}
