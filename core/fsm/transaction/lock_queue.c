/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/lock_queue.h"

#include "core/base/err.h"
#include "core/base/saturating.h"

static struct lock_owner *lock_queue_owner_at(struct list *link)
{
    return LIST_ITEM(link, struct lock_owner, link);
}

static void lock_queue_move(struct lock_owner *o, enum lock_state to)
{
    static const bool allowed[LOCK_STATES][LOCK_STATES] = {
        [LOCK_IDLE] = {[LOCK_IDLE] = true, [LOCK_RUNNING] = true, [LOCK_ABORTED] = true},
        [LOCK_RUNNING] = {[LOCK_IDLE] = true,
                          [LOCK_WAITING] = true,
                          [LOCK_ABORTED] = true},
        [LOCK_WAITING] = {[LOCK_IDLE] = true}};

    CHECK(allowed[o->state][to]);
    CHECK((to == LOCK_ABORTED) == !o->set);
    CHECK((to == LOCK_WAITING) == (o->set && o->set->wants));
    o->state = to;
}

/* --- ends of waits ------------------------------------------------------------------ */

static void lock_queue_wake(struct lock_queue *q, struct lock_owner *o, uint64_t now_ms)
{
    lock_queue_move(o, LOCK_IDLE);
    o->blocker = NULL;
    o->until_ms = now_ms + LOCK_RESUME_MS;
    list_remove(&o->link);
    list_push_back(&q->woken, &o->link);
    q->n_waiters--;
    q->wait_ms += saturating_sub(now_ms, o->since_ms);
}

/* The owner gives up its wait, if it has one. Those behind it are reviewed later. */
static void lock_queue_step_aside(struct lock_queue *q, struct lock_owner *o,
                                  uint64_t now_ms)
{
    if (o->state == LOCK_WAITING) {
        lock_table_withdraw(&q->table, o->set);
        lock_queue_wake(q, o, now_ms);
    }
    for (struct list *at = q->waiters.next; at != &q->waiters; at = at->next) {
        if (lock_queue_owner_at(at)->blocker != o) continue;
        lock_queue_owner_at(at)->blocker = NULL;
        q->needs_review = true;
    }
}

static void lock_queue_release(struct lock_queue *q, struct lock_owner *o, uint64_t index,
                               uint64_t now_ms)
{
    lock_queue_step_aside(q, o, now_ms);
    lock_table_close(&q->table, o->set, index);
    o->set = NULL;
    lock_queue_move(o, LOCK_ABORTED);
}

static void lock_queue_abort(struct lock_queue *q, struct lock_owner *o,
                             enum lock_loss loss, uint64_t now_ms)
{
    lock_queue_release(q, o, 0, now_ms);
    o->loss = loss;
    q->losses[loss]++;
}

static bool lock_queue_is_silent(const struct lock_owner *o, uint64_t now_ms)
{
    return o->state == LOCK_IDLE && !o->queued && now_ms >= o->until_ms;
}

static bool lock_queue_is_patient(void *arg, struct lock_owner *o)
{
    (void)arg;
    return o->is_patient;
}

/* Aborts the silent ones on the way. That removes no waiter. */
static struct lock_owner *
lock_queue_find_blocker(struct lock_queue *q, const struct lock_owner *o, uint64_t now_ms)
{
    struct lock_owner *blocker;

    while ((blocker = lock_table_find_blocker(&q->table, o->set, NULL, NULL)) &&
           lock_queue_is_silent(blocker, now_ms))
        lock_queue_abort(q, blocker, LOSS_SILENCE, now_ms);
    return blocker;
}

/* Afterwards every waiter has a blocker. */
static void lock_queue_review(struct lock_queue *q, uint64_t now_ms)
{
    while (q->needs_review) {
        q->needs_review = false;
        for (struct list *at = q->waiters.next, *next; at != &q->waiters; at = next) {
            struct lock_owner *o = lock_queue_owner_at(at);

            next = at->next;
            if (!o->blocker) o->blocker = lock_queue_find_blocker(q, o, now_ms);
            if (q->needs_review) break; /* an earlier waiter goes first */
            if (o->blocker) continue;
            lock_table_grant(&q->table, o->set);
            lock_queue_wake(q, o, now_ms);
        }
    }
}

/* --- deadlocks ---------------------------------------------------------------------- */

struct lock_search { /* breadth first, through all blockers of each waiter */
    struct lock_owner *start, *current, *last;
};

static bool lock_queue_reach(void *search, struct lock_owner *blocker)
{
    struct lock_search *s = search;

    if (blocker->state == LOCK_WAITING && blocker->search != s->start->search) {
        blocker->search = s->start->search;
        blocker->reached_from = s->current;
        blocker->next_reached = NULL;
        s->last->next_reached = blocker;
        s->last = blocker;
    }
    return blocker == s->start;
}

/* The youngest owner in a cycle through o, or NULL. */
static struct lock_owner *lock_queue_find_victim(struct lock_queue *q,
                                                 struct lock_owner *o)
{
    struct lock_search s = {o, o, o};

    if (o->state != LOCK_WAITING || !o->set->holds) return NULL;
    o->search = ++q->searches;
    o->reached_from = o->next_reached = NULL;
    while (s.current &&
           !lock_table_find_blocker(&q->table, s.current->set, lock_queue_reach, &s))
        s.current = s.current->next_reached;
    struct lock_owner *youngest = s.current;

    for (struct lock_owner *at = s.current; at; at = at->reached_from)
        if (at->serial > youngest->serial) youngest = at;
    return youngest;
}

static void lock_queue_wait(struct lock_queue *q, struct lock_owner *o, uint64_t until_ms,
                            uint64_t now_ms)
{
    lock_queue_move(o, LOCK_WAITING);
    o->since_ms = now_ms;
    o->until_ms = until_ms;
    list_push_back(&q->waiters, &o->link);
    q->n_waiters++;
    q->waits++;
    if (now_ms >= until_ms) lock_queue_abort(q, o, LOSS_TIMEOUT, now_ms);
    for (struct lock_owner *victim; (victim = lock_queue_find_victim(q, o));)
        lock_queue_abort(q, victim, LOSS_DEADLOCK, now_ms);
}

/* --- events ------------------------------------------------------------------------- */

void lock_queue_init(struct lock_queue *q, size_t committed_max_bytes)
{
    list_init(&q->waiters);
    list_init(&q->woken);
    lock_table_init(&q->table, committed_max_bytes);
}

bool lock_queue_add(struct lock_queue *q, struct lock_owner *o)
{
    *o = (struct lock_owner){.state = LOCK_RUNNING,
                             .set = lock_table_open(&q->table, o),
                             .serial = ++q->serials};
    list_init(&o->link);
    return o->set != NULL;
}

void lock_queue_remove(struct lock_queue *q, struct lock_owner *o, uint64_t index,
                       uint64_t now_ms)
{
    if (o->state != LOCK_ABORTED) lock_queue_release(q, o, index, now_ms);
    lock_queue_review(q, now_ms);
}

void lock_queue_enter(struct lock_owner *o)
{
    if (o->state == LOCK_IDLE) lock_queue_move(o, LOCK_RUNNING);
}

void lock_queue_leave(struct lock_owner *o, uint64_t idle_until_ms)
{
    if (o->state != LOCK_RUNNING && o->state != LOCK_IDLE) return;
    if (o->state == LOCK_RUNNING || idle_until_ms > o->until_ms)
        o->until_ms = idle_until_ms;
    lock_queue_move(o, LOCK_IDLE);
}

void lock_queue_note_queued(struct lock_owner *o, bool queued, uint64_t idle_until_ms)
{
    o->queued = queued ? o->queued + 1 : saturating_sub(o->queued, 1);
    if (o->state == LOCK_IDLE) lock_queue_leave(o, idle_until_ms);
}

enum lock_result lock_queue_acquire(struct lock_queue *q, struct lock_owner *o,
                                    const struct lock_request *request, uint64_t now_ms)
{
    enum lock_result result = LOCK_WAITS;

    if (o->state == LOCK_ABORTED) return LOCK_LOST;
    CHECK(o->state == LOCK_RUNNING && !list_linked(&o->link) && !q->needs_review);
    if (request->skips && (request->footprint->unbounded ||
                           (q->table.exclusive && q->table.exclusive != o->set)))
        return LOCK_UNDECIDED;
    lock_table_want(&q->table, o->set, request->footprint);
    if (request->skips) o->set->ticket = 0;
    o->set->is_ordered = request->is_ordered;
    struct lock_owner *blocker =
        request->skips
            ? lock_table_find_blocker(&q->table, o->set, lock_queue_is_patient, NULL)
            : NULL;

    if (!blocker) blocker = lock_queue_find_blocker(q, o, now_ms);
    const bool outdated =
        !blocker && lock_table_is_outdated(&q->table, o->set, request->base);

    if (!blocker && !(outdated && request->skips)) {
        result = outdated ? LOCK_OUTDATED : LOCK_GRANTED;
        lock_table_grant(&q->table, o->set);
    } else if (request->nowait) {
        result = LOCK_REFUSED;
        lock_table_withdraw(&q->table, o->set);
    } else {
        o->blocker = blocker;
        lock_queue_wait(q, o, request->until_ms, now_ms);
    }
    lock_queue_review(q, now_ms);
    return o->state == LOCK_ABORTED ? LOCK_LOST : result;
}

void lock_queue_withdraw(struct lock_queue *q, struct lock_owner *o, uint64_t now_ms)
{
    if (o->state == LOCK_WAITING) lock_queue_step_aside(q, o, now_ms);
    lock_queue_review(q, now_ms);
}

void lock_queue_cancel(struct lock_queue *q, struct lock_owner *o, uint64_t now_ms)
{
    if (o->state != LOCK_ABORTED) lock_queue_abort(q, o, LOSS_CANCEL, now_ms);
    lock_queue_review(q, now_ms);
}

void lock_queue_tick(struct lock_queue *q, uint64_t now_ms)
{
    for (struct list *at = q->waiters.next; at != &q->waiters; at = at->next) {
        struct lock_owner *blocker = lock_queue_owner_at(at)->blocker;

        if (blocker && lock_queue_is_silent(blocker, now_ms))
            lock_queue_abort(q, blocker, LOSS_SILENCE, now_ms);
    }
    lock_queue_review(q, now_ms);
    for (struct list *at = q->waiters.next, *next; at != &q->waiters; at = next) {
        next = at->next;
        if (now_ms >= lock_queue_owner_at(at)->until_ms)
            lock_queue_abort(q, lock_queue_owner_at(at), LOSS_TIMEOUT, now_ms);
    }
    lock_queue_review(q, now_ms);
}
