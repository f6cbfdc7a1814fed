/* SPDX-License-Identifier: MIT */
/* Membership changes and leadership transfer. */
#include "core/node/runtime/calls.h"

/* What has been applied at its index is the change only if it is of the same term. */
static void calls_changed_resume(struct request *c, void *owner)
{
    struct node *n = owner;
    const struct request_change *x = LIST_ITEM(c, struct request_change, base);

    if (raft_term_of(n->raft, x->index) == x->term)
        c->settled(c);
    else
        request_fail(c, ERR_LEADERSHIP_LOST, "leadership lost while committing log");
}

static void calls_refuse_change(struct node *n, struct request_change *x, enum err e)
{
    struct raft_peer_view p;
    struct why why;

    (void)why_set(&why, e, "%s",
                  e == ERR_INVALID ? "need at least one voter in configuration"
                                   : err_name(e));
    for (size_t i = 0; e == ERR_NO_MAJORITY && raft_peer(n->raft, i, &p); i++)
        if (p.voter && !p.answers)
            (void)why_set(&why, e,
                          "node %s does not answer, and without the vote of node %s no "
                          "majority would be left: remove node %s first",
                          p.id, x->id, p.id);
    request_fail(&x->base, e, why.text);
}

/* False: it has to wait for another change, for an entry of the leader's own term, for a
 * transfer to end, or until a new leader knows who answers. */
static bool calls_begin_change(struct node *n, struct request *c)
{
    struct request_change *x = LIST_ITEM(c, struct request_change, base);
    const struct raft_change change = {.op =
                                           x->put ? RAFT_CHANGE_PUT : RAFT_CHANGE_REMOVE,
                                       .id = x->id,
                                       .addr = x->addr,
                                       .voter = x->voter,
                                       .directory = x->directory};
    uint64_t index = 0;
    enum err e;

    if (x->decided_on && x->decided_on != raft_config(n->raft)->index) {
        request_fail(c, ERR_STALE, "the members have changed meanwhile");
        return true;
    }
    e = member_change_config(n->member, &change, &index, node_now_ms(n));
    if (e == ERR_BUSY || e == ERR_NOT_READY || e == ERR_TRANSFER) return false;
    if (e == ERR_NOT_LEADER) {
        calls_not_leader(n, c);
    } else if (e) {
        calls_refuse_change(n, x, e);
    } else {
        x->index = index;
        x->term = raft_term(n->raft);
        c->resume = calls_changed_resume;
        member_wait_applied(n->member, c, index, DEFAULT_WAIT_MS, node_now_ms(n));
    }
    return true;
}

void calls_changes(struct node *n)
{
    uint64_t now = node_now_ms(n);

    if (n->trying_changes) return; /* called from a step of its own */
    n->trying_changes = true;
    while (n->changes) {
        struct request *c = n->changes;

        n->changes = c->next; /* whoever has it next uses the link */
        if (now - c->since_ms >= DEFAULT_WAIT_MS) {
            request_fail(c, ERR_TIMEOUT,
                         "timed out waiting for a change of configuration");
        } else if (!calls_begin_change(n, c)) {
            c->next = n->changes;
            n->changes = c;
            break;
        }
    }
    n->trying_changes = false;
}

uint64_t calls_changes_deadline_ms(const struct node *n)
{
    return n->changes ? n->changes->since_ms + DEFAULT_WAIT_MS : UINT64_MAX;
}

void calls_changes_fail(struct node *n)
{
    while (n->changes) {
        struct request *c = n->changes;

        n->changes = c->next;
        request_fail(c, ERR_CLOSED, "store not open");
    }
}

static void calls_deliver_change(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request *c = LIST_ITEM(m, struct request, mail), **end = &n->changes;

    if (!atomic_load(&n->open)) {
        request_fail(c, ERR_NOT_OPEN, "store not open");
        return;
    }
    while (*end) end = &(*end)->next;
    c->next = NULL;
    c->since_ms = node_now_ms(n);
    *end = c;
    calls_changes(n);
}

void node_change(struct node *n, struct request_change *c)
{
    if (calls_refuse_closed(n, &c->base)) return;
    if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
        return;
    }
    calls_begin(n, &c->base);
    if (!node_post(n, &c->base.mail, calls_deliver_change))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

static void calls_remove_done(struct request *x)
{
    struct request_remove *c = LIST_ITEM(x, struct request_remove, change.base);
    struct node *n = x->owner;

    if (x->why.code == ERR_NOT_FOUND)
        x->why.code = ERR_OK; /* as asked: it is no member */
    else if (x->why.code == ERR_OK)
        logger_info(n->o.logger, "store", "node %s removed successfully", c->id);
    if (x->why.code == ERR_OK && !c->leaves) {
        dismissed_note(n, fnv_text(FNV_BEGIN, c->id), 0);
        if (strcmp(c->id, n->o.id) == 0) atomic_store(&n->dismissed, true);
    }
    c->base.why = x->why;
    c->base.settled(&c->base);
}

void node_remove(struct node *n, struct request *q)
{
    struct request_remove *c = LIST_ITEM(q, struct request_remove, base);
    calls_begin(n, &c->base);
    logger_info(n->o.logger, "store", "received request to remove node %s", c->id);
    c->change.id = c->id;
    c->change.base.settled = calls_remove_done;
    c->change.base.why = (struct why){0};
    c->change.base.owner = n;
    node_change(n, &c->change);
}

void calls_handed_over(struct node *n, enum err code, const char *text)
{
    while (n->handing_over) {
        struct request *c = n->handing_over;

        n->handing_over = c->next;
        if (code)
            request_fail(c, code, text);
        else
            c->settled(c);
    }
}

/* The last one that began to wait. */
static void calls_hand_over_refused(struct node *n, enum err e)
{
    struct request *c = n->handing_over;
    struct request_step_down *s = LIST_ITEM(c, struct request_step_down, base);

    n->handing_over = c->next;
    if (e == ERR_NOT_LEADER)
        calls_not_leader(n, c);
    else if (e == ERR_TRANSFER)
        request_fail(c, e, "leadership transfer in progress");
    else if (!s->wait && s->id == NULL)
        c->settled(c); /* nobody to hand over to, and nobody waits to hear so */
    else
        request_fail(c, e, "cannot find peer");
}

static void calls_deliver_step_down(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request *c = LIST_ITEM(m, struct request, mail);
    struct request_step_down *s = LIST_ITEM(c, struct request_step_down, base);
    const struct raft_member *to =
        s->id ? raft_config_find(raft_config(n->raft), s->id) : NULL;
    struct why why;
    enum err e;

    if (s->id && strcmp(s->id, n->o.id) == 0) {
        request_fail(c, ERR_INVALID, "cannot step down to the current Leader");
        return;
    }
    if (s->id && to == NULL) {
        request_fail(c, ERR_NOT_FOUND, "node not found in cluster");
        return;
    }
    if (to && !to->voter) {
        (void)why_set(&why, ERR_INVALID, "node %s is not a voter", s->id);
        request_fail(c, why.code, why.text);
        return;
    }
    c->next = n->handing_over; /* before, since it may end in that very step */
    n->handing_over = c;
    e = member_transfer(n->member, s->id, node_now_ms(n));
    if (e && n->handing_over == c)
        calls_hand_over_refused(n, e);
    else if (n->handing_over == c && !s->wait) { /* else c is its caller's again */
        n->handing_over = c->next;
        c->settled(c);
    }
}

void node_step_down(struct node *n, struct request *q)
{
    struct request_step_down *c = LIST_ITEM(q, struct request_step_down, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
        return;
    }
    calls_begin(n, &c->base);
    if (!node_post(n, &c->base.mail, calls_deliver_step_down))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}
