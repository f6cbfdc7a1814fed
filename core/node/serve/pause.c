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
    RECALL_MS = 10000 /* after a request, more of its kind are expected for this long */
};

static void pause_release(struct serve *s, struct request *c)
{
    if (!s->closing && raft_role(s->o.raft) != RAFT_LEADER)
        request_fail(c, ERR_NOT_LEADER, "not leader"); /* the router forwards it */
    else if (s->closing || s->pause.is_final)
        request_fail(c, ERR_NOT_OPEN, "store not open");
    else
        c->resume(c, NULL);
}

static void pause_deliver_held(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *c = LIST_ITEM(m, struct request, mail);

    (void)host;
    if (!s->pause.causes || s->closing || raft_role(s->o.raft) != RAFT_LEADER) {
        pause_release(s, c);
        return;
    }
    c->next = s->pause.held;
    s->pause.held = c;
}

bool pause_enter(struct serve *s, struct request_query *c)
{
    const uint64_t recall_until_ms = serve_now_ms(s) + RECALL_MS;

    atomic_store(&s->pause.expected_until_ms, recall_until_ms);
    if (request_wait_ms(c->base.timeout_ns, SHORT_TIMEOUT_MS) < SHORT_TIMEOUT_MS)
        atomic_store(&s->pause.short_timeouts_until_ms, recall_until_ms);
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

/* In this order, because a request creates its state before it leaves. */
static struct transactions_usage pause_survey(struct serve *s)
{
    const bool running = atomic_load(&s->pause.running) > 0;
    struct transactions_usage usage = transactions_usage(s->tx.all);

    usage.has_open |= running;
    return usage;
}

bool serve_expects_transactions(struct serve *s)
{
    return serve_now_ms(s) < atomic_load(&s->pause.expected_until_ms) ||
           pause_survey(s).has_open;
}

void serve_pause(struct serve *s, enum pause_cause cause)
{
    s->pause.causes |= cause;
    atomic_store(&s->pause.on, true);
}

bool serve_drain(struct serve *s, enum pause_cause cause, uint64_t now_ms)
{
    serve_pause(s, cause);
    if (!pause_survey(s).has_open) return true;
    if (!s->pause.drain_until_ms) {
        s->pause.drain_until_ms = now_ms + SERVE_BRIEF_MS;
        logger_info(s->o.node->logger, "store",
                    "waiting for open transactions, for up to %d ms", SERVE_BRIEF_MS);
    }
    return now_ms >= s->pause.drain_until_ms;
}

void serve_end_pause(struct serve *s, unsigned causes)
{
    struct request *oldest = NULL;
    const bool leads = !s->closing && raft_role(s->o.raft) == RAFT_LEADER;

    s->pause.causes &= ~causes;
    if (s->pause.causes && leads) return;
    if (!s->pause.is_final) s->pause.drain_until_ms = 0;
    /* After a handover, a reader may still have a request that this node admitted as the leader. */
    if (leads && !s->pause.is_final) atomic_store(&s->pause.on, false);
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
    const struct transactions_usage usage = pause_survey(s);

    if (turns_are_taken(&s->loads))
        return (struct client_state){.what = "a running load"};
    if (usage.has_temp) return (struct client_state){.what = "connections' TEMP objects"};
    if (usage.has_snapshots)
        return (struct client_state){.what = "the read snapshots of rqlite-run"};
    if (serve_now_ms(s) < atomic_load(&s->pause.short_timeouts_until_ms))
        return (struct client_state){.what = "transactions with a timeout under 5 s"};
    if (!usage.has_open) return (struct client_state){0};
    return (struct client_state){.what = "open transactions",
                                 .is_brief = usage.longest_ms < SERVE_BRIEF_MS &&
                                             usage.longest_idle_ms < BRIEF_IDLE_MS};
}
