/* SPDX-License-Identifier: MIT */
/* Reports the member list and the status of this node. */
#include "core/node/runtime/calls.h"

enum err node_nodes(struct node *n, struct request_nodes *c)
{
    uint64_t begun = clock_mono_ns(n->o.clock);
    size_t count = 0;

    if (!atomic_load(&n->open))
        return why_set(&c->base.why, ERR_NOT_OPEN,
                       c->leader_only ? "leader not found"
                                      : "store nodes: store not open");
    pthread_mutex_lock(&n->lock);
    if (c->leader_only && n->leader_id[0] == '\0') {
        pthread_mutex_unlock(&n->lock);
        return why_set(&c->base.why, ERR_NO_LEADER, "leader not found");
    }
    c->nodes = arena_calloc(c->arena, n->view.n + 1, sizeof *c->nodes);
    for (size_t i = 0; c->nodes && i < n->view.n; i++) {
        const struct raft_member *m = &n->view.members[i];
        struct node_view *v = &c->nodes[count];
        bool self = strcmp(m->id, n->o.id) == 0;
        bool away = self && atomic_load(&n->turned_away);

        if (!m->voter && !c->nonvoters && !c->leader_only) continue;
        if (c->leader_only && strcmp(m->id, n->leader_id) != 0) continue;
        v->id = arena_strdup(c->arena, m->id);
        v->addr = arena_strdup(c->arena, m->addr);
        v->voter = m->voter;
        v->directory = m->directory;
        v->reachable = self && !away;
        v->leader = self && strcmp(m->id, n->leader_id) == 0;
        v->version = self ? n->o.version : "";
        v->api_addr = self ? arena_printf(c->arena, "%s://%s",
                                          n->o.https ? "https" : "http", n->o.http_addr)
                           : "";
        v->error = away ? NODE_OTHER_DIRECTORY : self ? "" : "not contacted";
        v->time_ns = clock_mono_ns(n->o.clock) - begun + 1;
        count++;
    }
    c->n = count;
    pthread_mutex_unlock(&n->lock);
    return arena_failed(c->arena) ? why_set(&c->base.why, ERR_NOMEM, "out of memory")
                                  : ERR_OK;
}

/* --- status: the node thread's part, then a reader's ------------------------------ */

static void calls_status_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_status *c = LIST_ITEM(j, struct request_status, base.job);

    status_from_reader(c->base.owner, doc_get(c->into, "store"), r);
    c->base.settled(&c->base);
}

static void calls_deliver_status(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_status *c = LIST_ITEM(m, struct request_status, base.mail);

    status_from_node(n, doc_add_object(c->into, "store"));
    if (c->figures) figures_from_node(n, doc_get(c->into, "store"));
    if (room_hangs(&n->room)) /* a reader would look at files */
        c->base.settled(&c->base);
    else
        calls_submit(n, &c->base, READER_FIRST, calls_status_on_reader);
}

/* The node thread knows the rest. */
static void calls_status_meanwhile(struct request *request, void *owner)
{
    struct request_status *c = LIST_ITEM(request, struct request_status, base);
    struct doc *store = doc_add_object(c->into, "store");

    doc_add_bool(store, "open", true);
    room_status(&((struct node *)owner)->room, store);
    request->settled(request);
}

void node_status(struct node *n, struct request *q)
{
    struct request_status *c = LIST_ITEM(q, struct request_status, base);
    c->base.owner = n;
    if (atomic_load(&n->open) &&
        node_ask(n, &c->base, calls_deliver_status, calls_status_meanwhile))
        return;
    doc_add_bool(doc_add_object(c->into, "store"), "open", false);
    c->base.settled(&c->base);
}
