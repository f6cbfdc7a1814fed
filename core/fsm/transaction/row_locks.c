/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/row_locks.h"

#include <pthread.h>
#include <stdlib.h>

#include "core/base/doc.h"
#include "core/db/engine/private.h"
#include "core/fsm/transaction/transactions.h"

enum {
    POLL_MS = 20,
    IN_USE_MS =
        10000, /* a write that is on its way to the log would miss the next lock */
    COMMITTED_PARTS =
        64,     /* the locks of recent commits may take this part of the memory */
    LEAVERS = 4 /* fewer closed connections may only be half-closed */
};

struct row_locks {
    const struct transactions_options *o;
    struct db_privates *privates;
    atomic_bool ticks;                /* changed under the mutex */
    _Atomic uint64_t in_use_until_ms; /* likewise */
    uint64_t tick_ms;                 /* the node thread's */

    pthread_mutex_t mutex; /* guards the rest */
    struct list lockers;
    struct request *due; /* to resume, or to settle if they have an error */
    size_t counted_bytes, n_users;
    bool closed;
    struct lock_queue queue;
};

static struct row_locker *row_locks_locker_at(struct list *link)
{
    return LIST_ITEM(link, struct row_locker, link);
}

static struct row_locker *row_locks_locker_of(struct lock_owner *owner)
{
    return LIST_ITEM(owner, struct row_locker, owner);
}

static uint64_t row_locks_now_ms(const struct row_locks *locks)
{
    return locks->o->now_ms(locks->o->host);
}

struct row_locks *row_locks_new(const struct transactions_options *o,
                                struct db_privates *privates)
{
    struct row_locks *locks = calloc(1, sizeof *locks);

    if (!locks) return NULL;
    locks->o = o;
    locks->privates = privates;
    pthread_mutex_init(&locks->mutex, NULL);
    list_init(&locks->lockers);
    lock_queue_init(&locks->queue, o->max_memory / COMMITTED_PARTS);
    return locks;
}

void row_locks_free(struct row_locks *locks)
{
    if (!locks) return;
    CHECK(list_empty(&locks->lockers) && !locks->due);
    pthread_mutex_destroy(&locks->mutex);
    free(locks);
}

/* --- under the mutex ---------------------------------------------------------------- */

static struct row_locker *row_locks_find(struct row_locks *locks, uint64_t id)
{
    for (struct list *at = locks->lockers.prev; at != &locks->lockers; at = at->prev)
        if (row_locks_locker_at(at)->id == id) return row_locks_locker_at(at);
    return NULL;
}

static void row_locks_push(struct request **list, struct request *r)
{
    r->next = *list;
    *list = r;
}

/* After each call that may have ended a wait or changed the table. */
static void row_locks_collect(struct row_locks *locks)
{
    size_t bytes = locks->queue.table.committed_bytes;

    for (struct list *at; (at = list_pop_front(&locks->queue.woken));) {
        struct row_locker *locker =
            row_locks_locker_of(LIST_ITEM(at, struct lock_owner, link));

        for (struct request *r; (r = locker->parked);) {
            locker->parked = r->next;
            row_locks_push(&locks->due, r);
        }
    }
    if (bytes == locks->counted_bytes) return;
    private_all_count(locks->privates, (int64_t)bytes - (int64_t)locks->counted_bytes);
    locks->counted_bytes = bytes;
}

static void row_locks_unlock_and_resume(struct row_locks *locks)
{
    row_locks_collect(locks);
    struct request *due = locks->due;
    bool closed = locks->closed;

    locks->due = NULL;
    pthread_mutex_unlock(&locks->mutex);
    for (struct request *next; due; due = next) {
        next = due->next;
        if (closed)
            request_fail(due, ERR_NOT_OPEN, "store not open");
        else if (due->why.code)
            due->settled(due);
        else if (due->kind != REQUEST_TRANSACT)
            due->resume(due, NULL);
        else
            locks->o->again(locks->o->host, LIST_ITEM(due, struct request_query, base));
    }
}

static bool row_locks_drops_abandoned(struct row_locks *locks)
{
    size_t n = 0;

    for (struct list *at = locks->lockers.next; at != &locks->lockers; at = at->next)
        for (const struct request *r = row_locks_locker_at(at)->parked; r; r = r->next)
            n += request_is_abandoned(r);
    return n >= LEAVERS;
}

/* An interrupted request is served again, which decides what that means for its transaction. */
static void row_locks_review_parked(struct row_locks *locks, struct row_locker *locker,
                                    bool drops_abandoned, uint64_t now_ms)
{
    bool ends = false;

    if (!locker->parked) return;
    for (struct request **at = &locker->parked, *r; (r = *at);) {
        if (r->kind != REQUEST_TRANSACT) {
            ends |= request_is_withdrawn(r);
            at = &r->next;
        } else if (atomic_load(&r->cancelled) ||
                   (drops_abandoned && request_is_abandoned(r))) {
            *at = r->next;
            (void)why_set(&r->why, ERR_CANCELLED, "the client disconnected");
            row_locks_push(&locks->due, r);
        } else {
            ends |= request_is_interrupted(r);
            at = &r->next;
        }
    }
    if (ends || !locker->parked)
        lock_queue_withdraw(&locks->queue, &locker->owner, now_ms);
}

static void row_locks_withdraw_all(struct row_locks *locks, uint64_t now_ms)
{
    for (struct list *at = locks->lockers.prev; at != &locks->lockers; at = at->prev)
        lock_queue_withdraw(&locks->queue, &row_locks_locker_at(at)->owner, now_ms);
}

/* --- transactions ------------------------------------------------------------------- */

bool row_locks_begin(struct row_locks *locks, struct row_locker *locker, uint64_t id)
{
    *locker = (struct row_locker){.id = id};
    pthread_mutex_lock(&locks->mutex);
    bool added = lock_queue_add(&locks->queue, &locker->owner);

    if (added) list_push_back(&locks->lockers, &locker->link);
    pthread_mutex_unlock(&locks->mutex);
    return added;
}

bool row_locks_end(struct row_locks *locks, struct row_locker *locker, uint64_t index)
{
    pthread_mutex_lock(&locks->mutex);
    const bool listed = locker->owner.set && locker->owner.set->holds == SCOPE_KEYS;

    if (locker->is_user && --locks->n_users == 0)
        locks->in_use_until_ms = row_locks_now_ms(locks) + IN_USE_MS;
    list_remove(&locker->link);
    lock_queue_remove(&locks->queue, &locker->owner, index, row_locks_now_ms(locks));
    row_locks_unlock_and_resume(locks);
    return listed;
}

struct row_locks_outcome row_locks_enter(struct row_locks *locks,
                                         struct row_locker *locker)
{
    const struct lock_owner *o = &locker->owner;

    pthread_mutex_lock(&locks->mutex);
    lock_queue_enter(&locker->owner);
    const struct row_locks_outcome outcome = {
        .result = o->state == LOCK_ABORTED   ? LOCK_LOST
                  : o->state == LOCK_WAITING ? LOCK_WAITS
                                             : LOCK_GRANTED,
        .loss = o->loss};

    pthread_mutex_unlock(&locks->mutex);
    return outcome;
}

void row_locks_leave(struct row_locks *locks, struct row_locker *locker,
                     uint64_t silence_ms, bool heartbeats)
{
    pthread_mutex_lock(&locks->mutex);
    locker->silence_ms = silence_ms;
    locker->owner.is_patient = !heartbeats;
    lock_queue_leave(&locker->owner, row_locks_now_ms(locks) + silence_ms);
    pthread_mutex_unlock(&locks->mutex);
}

bool row_locks_note_queued(struct row_locks *locks, uint64_t id, bool queued)
{
    pthread_mutex_lock(&locks->mutex);
    struct row_locker *locker = row_locks_find(locks, id);
    const bool holds = locker && locker->owner.set && locker->owner.set->holds;

    if (holds)
        lock_queue_note_queued(&locker->owner, queued,
                               row_locks_now_ms(locks) + locker->silence_ms);
    pthread_mutex_unlock(&locks->mutex);
    return holds;
}

void row_locks_expect(struct row_locks *locks, struct row_locker *locker)
{
    if (locker->is_user || locker->id % 2 == 0) return;
    pthread_mutex_lock(&locks->mutex);
    locker->is_user = true;
    if (locks->n_users++ == 0) locks->in_use_until_ms = UINT64_MAX;
    pthread_mutex_unlock(&locks->mutex);
}

struct row_locks_outcome row_locks_acquire(struct row_locks *locks,
                                           struct row_locker *locker,
                                           const struct lock_request *request)
{
    struct lock_owner *o = &locker->owner;
    struct row_locks_outcome outcome;

    row_locks_expect(locks, locker);
    pthread_mutex_lock(&locks->mutex);
    outcome.result =
        lock_queue_acquire(&locks->queue, o, request, row_locks_now_ms(locks));
    outcome.loss = o->loss;
    outcome.bytes = o->set ? o->set->bytes : 0;
    row_locks_unlock_and_resume(locks);
    return outcome;
}

bool row_locks_have_changed(struct row_locks *locks, const struct footprint_access *reads,
                            size_t n, uint64_t base)
{
    pthread_mutex_lock(&locks->mutex);
    const bool changed = lock_table_has_changed(&locks->queue.table, reads, n, base);

    pthread_mutex_unlock(&locks->mutex);
    return changed;
}

bool row_locks_are_in_use(const struct row_locks *locks)
{
    const uint64_t until_ms = locks->in_use_until_ms;

    return until_ms != 0 && row_locks_now_ms(locks) < until_ms;
}

void row_locks_park(struct row_locks *locks, uint64_t id, struct request *r)
{
    pthread_mutex_lock(&locks->mutex);
    struct row_locker *locker = row_locks_find(locks, id);
    bool waits = locker && locker->owner.state == LOCK_WAITING && !locks->closed;
    bool wakes = waits && !atomic_exchange(&locks->ticks, true);

    if (waits) request_set_stage(r, STAGE_AWAITS_LOCK);
    if (waits && locker->id % 2)
        atomic_store_explicit(&r->tracking.transaction, id, memory_order_relaxed);
    row_locks_push(waits ? &locker->parked : &locks->due, r);
    row_locks_unlock_and_resume(locks);
    if (wakes) locks->o->wake(locks->o->host);
}

/* --- oversight ---------------------------------------------------------------------- */

void row_locks_cancel(struct row_locks *locks, uint64_t id)
{
    pthread_mutex_lock(&locks->mutex);
    struct row_locker *locker = row_locks_find(locks, id);

    if (locker) lock_queue_cancel(&locks->queue, &locker->owner, row_locks_now_ms(locks));
    row_locks_collect(locks);
    pthread_mutex_unlock(&locks->mutex);
}

uint64_t row_locks_blocker(struct row_locks *locks, uint64_t id)
{
    pthread_mutex_lock(&locks->mutex);
    const struct row_locker *locker =
        locks->queue.n_waiters ? row_locks_find(locks, id) : NULL;
    uint64_t blocker = locker && locker->owner.blocker
                           ? row_locks_locker_of(locker->owner.blocker)->id
                           : 0;

    pthread_mutex_unlock(&locks->mutex);
    return blocker;
}

void row_locks_status(struct row_locks *locks, struct doc *store)
{
    const struct lock_queue *q = &locks->queue;
    struct doc *d = doc_add_object(store, "row_locks");

    pthread_mutex_lock(&locks->mutex);
    doc_add_uint(d, "waiting", q->n_waiters);
    doc_add_uint(d, "waits", q->waits);
    doc_add_real(d, "wait_seconds", (double)q->wait_ms / 1000);
    doc_add_uint(d, "deadlocks", q->losses[LOSS_DEADLOCK]);
    doc_add_uint(d, "timeouts", q->losses[LOSS_TIMEOUT]);
    doc_add_uint(d, "expiries", q->losses[LOSS_SILENCE]);
    pthread_mutex_unlock(&locks->mutex);
}

/* --- node thread -------------------------------------------------------------------- */

uint64_t row_locks_tick(struct row_locks *locks, bool leads, uint64_t now_ms)
{
    if (!atomic_load(&locks->ticks)) return UINT64_MAX;
    if (now_ms < locks->tick_ms) return locks->tick_ms;
    pthread_mutex_lock(&locks->mutex);
    const bool drops_abandoned = row_locks_drops_abandoned(locks);

    if (!leads) row_locks_withdraw_all(locks, now_ms);
    for (struct list *at = locks->lockers.next; at != &locks->lockers; at = at->next)
        row_locks_review_parked(locks, row_locks_locker_at(at), drops_abandoned, now_ms);
    lock_queue_tick(&locks->queue, now_ms);
    const bool ticks = locks->queue.n_waiters > 0;

    atomic_store(&locks->ticks, ticks);
    row_locks_unlock_and_resume(locks);
    locks->tick_ms = now_ms + POLL_MS;
    return ticks ? locks->tick_ms : UINT64_MAX;
}

void row_locks_close(struct row_locks *locks)
{
    pthread_mutex_lock(&locks->mutex);
    locks->closed = true;
    row_locks_withdraw_all(locks, row_locks_now_ms(locks));
    row_locks_unlock_and_resume(locks);
}
