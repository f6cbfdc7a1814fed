/* SPDX-License-Identifier: MIT */
/*
 * Serves requests to step down. A change of leader aborts open transactions, so a request first
 * waits for serve_drain(), and then for the transfer. New transactions are held during both.
 */
#include "core/node/serve/internal.h"

static struct request_step_down *step_down_of(struct request *c)
{
    return LIST_ITEM(c, struct request_step_down, base);
}

static struct request *step_down_pop(struct request **list)
{
    struct request *c = *list;

    if (c) *list = c->next;
    return c;
}

static void step_down_settle_all(struct request **list, enum err code, const char *text)
{
    for (struct request *c; (c = step_down_pop(list));)
        if (code)
            request_fail(c, code, text);
        else
            c->settled(c);
}

static void step_down_resume_transactions(struct serve *s)
{
    if (!s->step_down.draining && !s->step_down.transfers)
        serve_end_pause(s, PAUSE_STEP_DOWN);
}

void step_down_on_transfer(struct serve *s, bool succeeded)
{
    s->step_down.transfers = false;
    step_down_settle_all(&s->step_down.awaiting, succeeded ? ERR_OK : ERR_TIMEOUT,
                         "leadership transfer timeout");
    schedule_wake(s->o.schedule, serve_run_step_downs);
}

void step_down_close(struct serve *s)
{
    step_down_settle_all(&s->step_down.draining, ERR_CLOSED, "store not open");
    step_down_settle_all(&s->step_down.awaiting, ERR_CLOSED, "store not open");
}

static void step_down_refuse(struct serve *s, struct request *c, enum err e)
{
    const struct request_step_down *down = step_down_of(c);

    if (e == ERR_NOT_LEADER)
        serve_fail_not_leader(s, c);
    else if (e == ERR_TRANSFER)
        request_fail(c, e, "leadership transfer in progress");
    else if (!down->wait && down->id == NULL)
        c->settled(c); /* there is no successor, and the client does not wait for one */
    else
        request_fail(c, e, "cannot find peer");
}

static void step_down_transfer(struct serve *s, struct request *c)
{
    struct step_down *d = &s->step_down;
    const struct request_step_down *down = step_down_of(c);
    const bool transferred = d->transfers;

    /* First, because the transfer may end within the call. Then c is its client's again. */
    c->next = d->awaiting;
    d->awaiting = c;
    d->transfers = true;
    const enum err e = member_transfer(s->o.member, down->id, serve_now_ms(s));

    if (d->awaiting != c) return;
    if (e) {
        d->transfers = transferred;
        step_down_refuse(s, step_down_pop(&d->awaiting), e);
    } else if (!down->wait) {
        c->settled(step_down_pop(&d->awaiting));
    }
}

uint64_t serve_run_step_downs(void *serve, uint64_t now_ms)
{
    struct serve *s = serve;

    if (s->step_down.draining && raft_role(s->o.raft) == RAFT_LEADER &&
        !serve_drain(s, PAUSE_STEP_DOWN, now_ms))
        return now_ms + SERVE_DRAIN_CHECK_MS;
    for (struct request *c; (c = step_down_pop(&s->step_down.draining));)
        if (step_down_of(c)->only_drains)
            c->settled(c);
        else
            step_down_transfer(s, c);
    step_down_resume_transactions(s);
    return SCHEDULE_NEVER;
}

/* True if the request has been failed. */
static bool step_down_refuse_successor(struct serve *s, struct request *c, const char *id)
{
    const struct raft_member *to = raft_config_find(raft_config(s->o.raft), id);

    if (strcmp(id, s->o.node->id) == 0)
        (void)why_set(&c->why, ERR_INVALID, "cannot step down to the current Leader");
    else if (!to)
        (void)why_set(&c->why, ERR_NOT_FOUND, "node not found in cluster");
    else if (!to->voter)
        (void)why_set(&c->why, ERR_INVALID, "node %s is not a voter", id);
    else
        return false;
    c->settled(c);
    return true;
}

static void step_down_deliver(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *c = LIST_ITEM(m, struct request, mail);
    const struct request_step_down *down = step_down_of(c);
    struct request **end = &s->step_down.draining;

    (void)host;
    if (down->id && step_down_refuse_successor(s, c, down->id)) return;
    s->pause.is_final |= down->exits;
    if (s->closing) {
        request_fail(c, ERR_CLOSED, "store not open");
    } else if (!down->only_drains && raft_config_voters(raft_config(s->o.raft)) < 2) {
        step_down_transfer(s, c); /* it is refused, so no transaction need wait */
    } else {
        while (*end) end = &(*end)->next;
        c->next = NULL;
        *end = c;
        schedule_wake(s->o.schedule, serve_run_step_downs);
    }
}

void serve_transfer_leadership(struct serve *s, struct request *c)
{
    if (serve_refuse(s, c, ACCESS_WRITE)) return;
    serve_begin(s, c);
    serve_post(s, c, step_down_deliver);
}
