/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/promote.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"

enum {
    LOOK_MS = 10, /* at first; then a little longer each time */
    LOOK_MAX_MS = 500,
    ASSIGN_WAIT_MS = 10000,
    /* So many entries behind is caught up: they are on the way, and voting for what
     * comes next does not wait for them longer than a write does. */
    NEAR_ENTRIES = 128
};

struct wanted {
    struct list link;
    struct promoter *p;
    char id[RAFT_ID_MAX + 1], addr[RAFT_ADDR_MAX + 1];
    struct request_change change;
    uint64_t accepted; /* promoter_want() */
    bool changing;     /* the change is under way: not to be freed */
    bool dropped;      /* meanwhile forgotten */
};

struct promoter {
    struct node *node;
    struct logger *logger;
    struct event *timer; /* owned */
    struct list wanted;
    struct request *assignments; /* of promoter_assign(), until their members vote */
    uint64_t term;               /* in which they were wanted */
    unsigned look_ms;            /* pause before the next look */
};

static void promote_look_again(struct promoter *p)
{
    const struct timeval soon = {.tv_usec = (suseconds_t)p->look_ms * 1000};

    if (p->look_ms < LOOK_MAX_MS) p->look_ms += 1 + p->look_ms / 32;
    (void)event_add(p->timer, &soon);
}

static void promote_drop(struct wanted *w)
{
    w->dropped = true;
    if (w->changing) return;
    list_remove(&w->link);
    free(w);
}

static void promote_changed(struct request *c)
{
    struct wanted *w = LIST_ITEM(c, struct wanted, change.base);
    enum err e = c->why.code;

    w->changing = false;
    if (e == ERR_OK)
        logger_info(w->p->logger, "store", "node %s has caught up and is a voter now",
                    w->id);
    if (e == ERR_OK || e == ERR_EXISTS || w->dropped) promote_drop(w);
    /* Else it is tried again: a change under way, say, or a leader just elected. */
}

/* It may wait behind others, of which one removes or replaces the member. */
static void promote(struct wanted *w, const struct raft_config *c,
                    const struct raft_member *m)
{
    memset(&w->change, 0, sizeof w->change);
    w->change.put = true;
    w->change.id = w->id;
    snprintf(w->addr, sizeof w->addr, "%s", m->addr);
    w->change.addr = w->addr;
    w->change.voter = true;
    w->change.decided_on = c->index;
    w->change.base.settled = promote_changed;
    w->changing = true;
    serve_change(node_serve(w->p->node), &w->change);
}

struct look {
    struct promoter *p;
    const struct raft_config *config;
    uint64_t last_index;
};

static struct wanted *promote_find(const struct promoter *p, const char *id)
{
    for (struct list *l = p->wanted.next; l != &p->wanted; l = l->next) {
        struct wanted *w = LIST_ITEM(l, struct wanted, link);

        if (!w->dropped && strcmp(w->id, id) == 0) return w;
    }
    return NULL;
}

/* Who does not, and starts at another address, would not tell the others where it is, as it
 * has to when they need its vote. */
static bool promote_knows_of_itself(const struct node_peer *peer,
                                    const struct raft_config *c)
{
    return peer->match > 0 && peer->match >= c->index;
}

static void promote_look_at(void *arg, const struct node_peer *peer)
{
    struct look *k = arg;
    struct wanted *w = promote_find(k->p, peer->id);
    const struct raft_member *m = raft_config_find(k->config, peer->id);

    if (w == NULL || w->changing || m == NULL) return;
    if (m->voter || standing_has_demoted(node_standing(k->p->node), m, w->accepted))
        promote_drop(w);
    else if (promote_knows_of_itself(peer, k->config) &&
             peer->match + NEAR_ENTRIES >= k->last_index &&
             standing_may_vote(node_standing(k->p->node), m->id))
        promote(w, k->config, m);
}

static void promote_drop_strangers(struct promoter *p, const struct raft_config *c)
{
    for (struct list *l = p->wanted.next, *next; l != &p->wanted; l = next) {
        struct wanted *w = LIST_ITEM(l, struct wanted, link);

        next = l->next;
        if (raft_config_find(c, w->id) == NULL) promote_drop(w);
    }
}

static void promote_drop_all(struct promoter *p)
{
    for (struct list *l = p->wanted.next, *next; l != &p->wanted; l = next) {
        next = l->next;
        promote_drop(LIST_ITEM(l, struct wanted, link));
    }
}

static void promote_fail_assignments(struct promoter *p, enum err code, const char *text)
{
    while (p->assignments) {
        struct request *q = p->assignments;

        p->assignments = q->next;
        request_fail(q, code, text);
    }
}

static void promote_settle_assignments(struct promoter *p, const struct raft_config *c,
                                       uint64_t commit_index)
{
    for (struct request **at = &p->assignments, *q; (q = *at) != NULL;) {
        const char *id = LIST_ITEM(q, struct request_assign_role, base)->id;
        const struct raft_member *m = raft_config_find(c, id);

        if (!m || (!m->voter && !promote_find(p, id))) {
            (void)why_set(&q->why, ERR_INVALID,
                          "node %s was removed or demoted meanwhile", id);
        } else if (!m->voter || c->index > commit_index) {
            if (node_now_ms(p->node) < q->since_ms + ASSIGN_WAIT_MS) {
                at = &q->next;
                continue;
            }
            (void)why_set(&q->why, ERR_TIMEOUT,
                          "node %s becomes a voter once it has caught up; check /nodes",
                          id);
        }
        *at = q->next;
        q->settled(q);
    }
}

static void promote_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct promoter *p = arg;
    struct node_progress now;
    struct raft_config c;
    struct look k = {.p = p, .config = &c};

    (void)fd;
    (void)what;
    node_progress(p->node, &now);
    if (!now.leader || now.term != p->term) {
        promote_drop_all(p);
        promote_fail_assignments(p, ERR_LEADERSHIP_LOST,
                                 "leadership lost during the promotion; send it again");
    } else if (state_members(node_state(p->node), &c) == ERR_OK) {
        k.last_index = now.last_index;
        promote_drop_strangers(p, &c);
        standing_each_peer(node_standing(p->node), promote_look_at, &k);
        promote_settle_assignments(p, &c, now.commit_index);
        raft_config_fini(&c);
    }
    if (!list_empty(&p->wanted) || p->assignments) promote_look_again(p);
}

enum err promoter_new(struct promoter **out, struct node *n, struct logger *logger,
                      struct why *why)
{
    struct promoter *p = calloc(1, sizeof *p);

    if (p) p->timer = evtimer_new(node_base(n), promote_on_timer, p);
    if (p == NULL || p->timer == NULL) {
        free(p);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    list_init(&p->wanted);
    p->node = n;
    p->logger = logger;
    *out = p;
    return ERR_OK;
}

void promoter_free(struct promoter *p)
{
    if (p == NULL) return;
    promote_drop_all(p);
    promote_fail_assignments(p, ERR_CLOSED, "store not open");
    event_free(p->timer);
    free(p);
}

enum err promoter_want(struct promoter *p, const char *id, uint64_t accepted)
{
    struct node_progress now;
    struct wanted *w;

    node_progress(p->node, &now);
    if (now.term != p->term) promote_drop_all(p);
    p->term = now.term;
    if (promote_find(p, id)) return ERR_OK;
    w = calloc(1, sizeof *w);
    if (w == NULL) return ERR_NOMEM;
    w->p = p;
    w->accepted = accepted;
    snprintf(w->id, sizeof w->id, "%s", id);
    list_push_back(&p->wanted, &w->link);
    p->look_ms = LOOK_MS;
    promote_look_again(p);
    return ERR_OK;
}

void promoter_forget(struct promoter *p, const char *id)
{
    struct wanted *w = promote_find(p, id);

    if (w) promote_drop(w);
}

/* The entry that makes the assignment durable has committed. The promotion waits until the member
 * has that entry, and so the assignment. */
static void promote_on_assigned(struct request *change)
{
    struct request_assign_role *q =
        LIST_ITEM(change, struct request_assign_role, change.base);
    struct promoter *p = q->promoter;

    if (change->why.code || !q->voter) {
        if (change->why.code != ERR_EXISTS) q->base.why = change->why;
        q->base.settled(&q->base);
    } else if (promoter_want(p, q->id, 0)) {
        request_fail(&q->base, ERR_NOMEM, "out of memory");
    } else {
        q->base.since_ms = node_now_ms(p->node);
        q->base.next = p->assignments;
        p->assignments = &q->base;
    }
}

void promoter_assign(struct promoter *p, struct request_assign_role *q)
{
    q->promoter = p;
    q->base.why = (struct why){0};
    q->change = (struct request_change){.base.settled = promote_on_assigned,
                                        .put = true,
                                        .assigns_role = true,
                                        .id = q->id,
                                        .voter = q->voter};
    serve_change(node_serve(p->node), &q->change);
}
