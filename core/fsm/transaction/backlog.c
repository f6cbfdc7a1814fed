/* SPDX-License-Identifier: MIT */
/*
 * New transactions wait in FIFO order while the open ones fill -tx-max-open or half of
 * -tx-max-memory. Otherwise they would be refused, or evict others that are still running.
 *
 * A request whose busy timeout expires, or that finds the queue full, goes on to exactly that.
 */
#include "core/fsm/transaction/internal.h"

enum {
    WAITERS_MAX = 4096,
    WAIT_MIN_MS = 100 /* deadlines are checked once a second, far too late for less */
};

static struct request_query *backlog_query(struct request *r)
{
    return LIST_ITEM(r, struct request_query, base);
}

bool backlog_lacks_memory(struct transactions *ts)
{
    uint64_t bytes = 0, limit = ts->o.max_memory / 2;

    for (struct list *l = ts->owners.next; l != &ts->owners; l = l->next)
        bytes += atomic_load(&LIST_ITEM(l, struct owner, link)->bytes);
    /* Those that are still opening have not allocated theirs yet. */
    return bytes > limit ||
           (ts->n_open - ts->n_dormant) * atomic_load(&ts->opening_bytes) > limit;
}

static bool backlog_is_full(struct transactions *ts)
{
    return ts->n_open >= ts->o.max_open + ts->n_dormant || backlog_lacks_memory(ts);
}

/* One user's transactions must not keep another's first few waiting. */
static bool backlog_is_modest(struct transactions *ts, uint64_t owner)
{
    enum { TIMES = 4 };
    size_t mine = 0, most = 0;

    for (struct list *l = ts->owners.next; l != &ts->owners; l = l->next) {
        const struct owner *o = LIST_ITEM(l, struct owner, link);

        if (o->key == owner) mine = o->n_open;
        if (o->n_open > most) most = o->n_open;
    }
    return mine * TIMES + 1 < most;
}

static void backlog_push(struct backlog *q, struct request *r, bool front)
{
    r->next = front ? q->first : NULL;
    if (front || !q->first)
        q->first = r;
    else
        q->last->next = r;
    if (!r->next) q->last = r;
    q->n++;
}

bool backlog_defer(struct transactions *ts, struct request_query *c, uint64_t owner,
                   uint64_t now_ms)
{
    struct backlog *q = &ts->backlog;
    bool had_turn = c->admit_by_ms != 0;

    if (!backlog_is_full(ts) && (had_turn || !q->first)) return false;
    if (lease_busy_ms(ts->o.lease, c) < WAIT_MIN_MS) return false;
    if (!had_turn) c->admit_by_ms = now_ms + lease_busy_ms(ts->o.lease, c);
    /* All writes wait for the holder of the lease. */
    if (now_ms >= c->admit_by_ms || c->awaited_lease || q->closed ||
        q->n >= WAITERS_MAX || backlog_is_modest(ts, owner))
        return false;
    backlog_push(q, &c->base, had_turn);
    return true;
}

struct request *backlog_next(struct transactions *ts)
{
    struct request *r = ts->backlog.first;

    if (!r || backlog_is_full(ts)) return NULL;
    ts->backlog.first = r->next;
    ts->backlog.n--;
    r->next = NULL;
    return r;
}

struct request *backlog_expired(struct transactions *ts,
                                const struct transactions_now *now)
{
    struct backlog waiting = {.closed = ts->backlog.closed}, due = {0};
    bool all = now->term == 0 || ts->n_open == 0;

    for (struct request *r = ts->backlog.first, *next; r; r = next) {
        bool is_due = all || now->ms >= backlog_query(r)->admit_by_ms ||
                      atomic_load(&r->cancelled) || request_is_interrupted(r) ||
                      (r == ts->backlog.first && !backlog_is_full(ts));

        next = r->next;
        backlog_push(is_due ? &due : &waiting, r, false);
    }
    ts->backlog = waiting;
    return due.first;
}

void transactions_close(struct transactions *ts)
{
    if (!ts) return;
    if (ts->locks) row_locks_close(ts->locks);
    pthread_mutex_lock(&ts->lock);
    struct request *r = ts->backlog.first;
    ts->backlog = (struct backlog){.closed = true};
    pthread_mutex_unlock(&ts->lock);
    for (struct request *next; r; r = next) {
        next = r->next;
        request_fail(r, ERR_NOT_OPEN, "store not open");
    }
}
