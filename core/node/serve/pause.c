/* SPDX-License-Identifier: MIT */
/*
 * Before a planned handover, holds the requests that would create state that only this leader has.
 *
 * A reader counts itself in `running` before it reads `on`, and the node loop sets `on` before it
 * reads `running`. So every such request is either held, or seen by serve_client_state().
 */
#include "core/node/serve/internal.h"

#include "core/fsm/transaction/transactions.h"

enum {
    /* An idle client may be waiting for a held request of its own, and must keep its write lease. */
    BRIEF_IDLE_MS = LEASE_SILENCE_MS / 2,
    SHORT_TIMEOUT_MS = 5000, /* a pause and its transfer may outlast a shorter timeout */
    SHORT_TIMEOUT_RECALL_MS = 10000 /* further such requests are expected for this long */
};

static void pause_release(struct serve *s, struct request *c)
{
    if (s->closing)
        request_fail(c, ERR_NOT_OPEN, "store not open");
    else if (raft_role(s->o.raft) != RAFT_LEADER)
        request_fail(c, ERR_NOT_LEADER, "not leader"); /* the router forwards it */
    else
        c->resume(c, NULL);
}

static void pause_deliver_held(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *c = LIST_ITEM(m, struct request, mail);

    (void)host;
    if (!atomic_load(&s->pause.on) || s->closing || raft_role(s->o.raft) != RAFT_LEADER) {
        pause_release(s, c);
        return;
    }
    c->next = s->pause.held;
    s->pause.held = c;
}

bool pause_enter(struct serve *s, struct request_query *c)
{
    if (request_wait_ms(c->base.timeout_ns, SHORT_TIMEOUT_MS) < SHORT_TIMEOUT_MS)
        atomic_store(&s->pause.short_timeouts_until_ms,
                     serve_now_ms(s) + SHORT_TIMEOUT_RECALL_MS);
    atomic_fetch_add(&s->pause.running, 1);
    if (!atomic_load(&s->pause.on)) return true;
    pause_leave(s);
    /* The pause must not block writes, or use up the request's busy timeout. */
    if (c->awaited_lease) lease_release(s->tx.lease, c->request->tx);
    c->awaited_lease = false;
    c->admit_by_ms = 0;
    serve_post(s, &c->base, pause_deliver_held);
    return false;
}

void pause_leave(struct serve *s)
{
    atomic_fetch_sub(&s->pause.running, 1);
}

void serve_pause(struct serve *s)
{
    atomic_store(&s->pause.on, true);
}

void serve_end_pause(struct serve *s)
{
    struct request *oldest = NULL;

    /* After a handover, a reader may still have a request that this node admitted as the leader. */
    if (!s->closing && raft_role(s->o.raft) == RAFT_LEADER)
        atomic_store(&s->pause.on, false);
    for (struct request *c; (c = s->pause.held);) {
        s->pause.held = c->next;
        c->next = oldest;
        oldest = c;
    }
    for (struct request *next; oldest; oldest = next) {
        next = oldest->next;
        pause_release(s, oldest);
    }
}

struct client_state serve_client_state(struct serve *s)
{
    /* In this order, because a request creates its state before it leaves. */
    const bool running = atomic_load(&s->pause.running) > 0;
    const struct transactions_usage usage = transactions_usage(s->tx.all);

    if (turns_are_taken(&s->loads))
        return (struct client_state){.what = "a running load"};
    if (usage.has_temp) return (struct client_state){.what = "connections' TEMP objects"};
    if (usage.has_snapshots)
        return (struct client_state){.what = "the read snapshots of rqlite-run"};
    if (serve_now_ms(s) < atomic_load(&s->pause.short_timeouts_until_ms))
        return (struct client_state){.what = "transactions with a timeout under 5 s"};
    if (!usage.has_open && !running) return (struct client_state){0};
    return (struct client_state){.what = "open transactions",
                                 .is_brief = usage.longest_ms < SERVE_BRIEF_MS &&
                                             usage.longest_idle_ms < BRIEF_IDLE_MS};
}
