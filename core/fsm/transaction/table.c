/* SPDX-License-Identifier: MIT */
/*
 * table: the transactions by their names, who has each, and which have to end for others.
 */
#include <stdlib.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/base/rand.h"
#include "core/base/sip.h"
#include "core/base/text.h"
#include "core/fsm/transaction/internal.h"

enum {
    OVER_MAX = 1024,
    OVER_ANSWER_MAX = 4096, /* bytes */
    WAITING_MAX = 64,       /* requests, for one transaction */
    SWEEP_MS = 1000,
    KEEP_CONNECTION_MS = 60000, /* if it is idle, and memory is not short */
    EVICTABLE_MS =
        5000, /* idle for this long, a transaction yields its memory to new ones */
    NS_PER_MS = 1000000
};

#define EVICTED "it is too old: newer ones needed its part of -tx-max-memory"

static struct transaction *table_at(struct list *l)
{
    return LIST_ITEM(l, struct transaction, link);
}

void table_new_stream(struct transactions *ts, struct keystream *out)
{
    keystream_init(out, ts->secret, atomic_fetch_add(&ts->drawn, 1));
}

uint64_t table_draw(struct transactions *ts)
{
    struct keystream stream;

    table_new_stream(ts, &stream);
    return keystream_u64(&stream);
}

static uint64_t table_activity_id(const struct transactions *ts, const char *id)
{
    return sip_hash(ts->hash_seed + 2, id, REQUEST_TX_ID) | 1;
}

/* --- owners; under the lock ---------------------------------------------------------- */

static struct owner *table_owner_at(struct list *l)
{
    return LIST_ITEM(l, struct owner, link);
}

static struct owner *table_find_owner(struct transactions *ts, uint64_t key)
{
    for (struct list *l = ts->owners.next; l != &ts->owners; l = l->next)
        if (table_owner_at(l)->key == key) return table_owner_at(l);
    return NULL;
}

/* It counts as open.  False: out of memory. */
static bool table_own(struct transaction *t, uint64_t key)
{
    t->owner = table_find_owner(t->all, key);
    if (!t->owner) {
        t->owner = calloc(1, sizeof *t->owner);
        if (!t->owner) return false;
        t->owner->key = key;
        list_push_back(&t->all->owners, &t->owner->link);
    }
    t->owner->n_open++;
    t->all->n_open++;
    return true;
}

static void table_set_dormant(struct transaction *t, bool dormant)
{
    dormant &= t->all->n_dormant < LEASE_MAX_WAITERS;
    if (dormant == t->dormant) return;
    t->dormant = dormant;
    t->all->n_dormant += dormant ? 1 : SIZE_MAX;
}

static void table_disown(struct transaction *t)
{
    table_set_dormant(t, false);
    if (t->replayable) replays_release(t->all->o.replays);
    t->all->n_open--;
    if (--t->owner->n_open == 0) {
        list_remove(&t->owner->link);
        free(t->owner);
    }
    t->owner = NULL;
}

/* --- ends --------------------------------------------------------------------------- */

void table_end(struct transaction *t, enum tx_state state)
{
    t->state = state;
    private_end(t->db);
    t->db = NULL;
    record_clear(&t->record);
    if (state == TX_SENT) return;
    ids_fini(&t->ids, false);
    if (t->locking) locking_end(t, 0);
    temp_end(t, false);
}

void table_lose(struct transaction *t, const char *why)
{
    atomic_fetch_add(&t->all->counts[TX_LOSSES], 1);
    t->lost = strdup(why);
    table_end(t, TX_LOST);
}

static bool table_is_due(const struct transaction *t, const struct transactions_now *now,
                         struct why *why)
{
    char time[TEXT_DURATION_MAX];
    uint64_t idle_ms = t->all->o.idle_ms;

    if (t->cancelled) return why_set(why, ERR_ABORTED, "it was cancelled");
    if (t->term != now->term)
        return why_set(why, ERR_ABORTED, "its leader has lost office");
    if (now->ms < t->used_ms + idle_ms) return t->db && private_look(t->db, why);
    text_duration(time, (int64_t)idle_ms * NS_PER_MS);
    return why_set(why, ERR_ABORTED, "it was idle for %s (-tx-idle-timeout)", time);
}

void table_look_at(struct transaction *t, const struct transactions_now *now)
{
    struct why why;

    if (t->state == TX_OPEN && table_is_due(t, now, &why)) table_lose(t, why.text);
}

/* Under the lock. */
static void table_forget(struct transaction *t)
{
    (void)map_remove(&t->all->by_id, t->id, REQUEST_TX_ID);
    list_remove(&t->link);
    table_end(t, TX_ENDED);
    if (t->owner) table_disown(t);
    blob_unref(t->answer);
    free(t->lost);
    free(t);
}

/* Under the lock. */
static void table_move_over(struct transaction *t)
{
    struct transactions *ts = t->all;
    struct list *over = t->cancelled ? &ts->cancelled : &ts->over;
    size_t *n = t->cancelled ? &ts->n_cancelled : &ts->n_over;

    if (t->answer && (t->state != TX_ENDED || t->answer->len > OVER_ANSWER_MAX)) {
        blob_unref(t->answer);
        t->answer = NULL;
    }
    list_remove(&t->link);
    list_push_back(over, &t->link);
    if (!t->owner) return;
    table_disown(t);
    for (++*n; *n > OVER_MAX && !table_at(over->next)->busy; --*n)
        table_forget(table_at(over->next));
}

static void table_resume(struct transactions *ts, struct request *waiting)
{
    for (struct request *next; waiting; waiting = next) {
        next = waiting->next;
        ts->o.again(ts->o.host, LIST_ITEM(waiting, struct request_query, base));
    }
}

void table_give(struct transaction *t)
{
    struct transactions *ts = t->all;

    if (t->locking) locking_leave(t, 0);
    if (transaction_holds_lease(t) && t->db)
        lease_leave(ts->o.lease, t->id, ts->o.now_ms(ts->o.host));
    else if (transaction_holds_lease(t))
        lease_release(ts->o.lease, t->id);
    pthread_mutex_lock(&ts->lock);
    struct request *waiting = t->waiting;
    t->waiting = NULL;
    t->n_waiting = 0;
    t->busy = false;
    if (t->running)
        atomic_store_explicit(&t->running->tracking.transaction, 0, memory_order_relaxed);
    t->running = NULL;
    t->used_ms = ts->o.now_ms(ts->o.host);
    if (t->state != TX_OPEN) {
        table_move_over(t);
    } else if (!t->db && t->locking) {
        table_set_dormant(t, true);
    } else if (!t->db) {
        table_forget(t);
    }
    struct request *admitted = backlog_next(ts);
    pthread_mutex_unlock(&ts->lock);
    table_resume(ts, waiting);
    table_resume(ts, admitted);
}

/* --- room for others ---------------------------------------------------------------- */

/* Under the lock, which is left meanwhile: to end one may take long. */
static void table_push_out(struct transaction *t, const char *why)
{
    struct transactions *ts = t->all;

    t->busy = true;
    pthread_mutex_unlock(&ts->lock);
    table_lose(t, why);
    table_give(t);
    pthread_mutex_lock(&ts->lock);
}

static uint64_t table_count_of(const struct owner *o)
{
    return o->n_open;
}

static uint64_t table_bytes_of(const struct owner *o)
{
    return atomic_load(&o->bytes);
}

/* Under the lock, as the next.  NULL: none is open. */
static struct owner *table_greatest(struct transactions *ts,
                                    uint64_t (*share)(const struct owner *))
{
    struct owner *most = NULL;

    for (struct list *l = ts->owners.next; l != &ts->owners; l = l->next)
        if (!most || share(table_owner_at(l)) > share(most)) most = table_owner_at(l);
    return most;
}

/* Of those of his that rest, and take at least so much. */
static struct transaction *table_oldest_of(struct transactions *ts, const struct owner *o,
                                           uint64_t bytes)
{
    for (struct list *l = ts->open.next; l != &ts->open; l = l->next) {
        struct transaction *t = table_at(l);

        if (t->owner == o && !t->busy && t->db && private_bytes(t->db) >= bytes) return t;
    }
    return NULL;
}

/* Under the lock, which may be left meanwhile: may that owner open one more?  Nobody loses one for
 * somebody who has as many.  Who keeps all of his busy loses none, but others get some places more. */
static bool table_make_place(struct transactions *ts, uint64_t key)
{
    size_t max = ts->o.max_open;

    if (ts->n_open < max + ts->n_dormant) return true;

    const struct owner *mine = table_find_owner(ts, key),
                       *most = table_greatest(ts, table_count_of);
    if (most->n_open <= (mine ? mine->n_open : 0) + 1) return false;

    struct transaction *t = table_oldest_of(ts, most, 0);
    if (t)
        table_push_out(t,
                       "its user had the most of -tx-max-open, and another needed one");
    return ts->n_open <= max + max / 4 + ts->n_dormant;
}

static bool table_lacks_memory(const struct transactions *ts)
{
    return private_all_bytes(ts->privates) > ts->o.max_memory / 8 * 5;
}

/* Who has the most loses one, but not one that is small beside his others.  False: all are busy. */
static bool table_take_from_greatest(struct transactions *ts)
{
    pthread_mutex_lock(&ts->lock);
    const struct owner *most = table_greatest(ts, table_bytes_of);
    struct transaction *t =
        most ? table_oldest_of(ts, most, table_bytes_of(most) / most->n_open) : NULL;
    if (t) table_push_out(t, EVICTED);
    pthread_mutex_unlock(&ts->lock);
    return t != NULL;
}

/* Old pages count as one more user's.  If the greatest has nothing to give they go, but for a few. */
static void table_make_room(struct transactions *ts)
{
    while (table_lacks_memory(ts)) {
        private_all_sweep(ts->privates, 0);
        pthread_mutex_lock(&ts->lock);
        const struct owner *most = table_greatest(ts, table_bytes_of);
        uint64_t bytes = most ? table_bytes_of(most) : 0;
        pthread_mutex_unlock(&ts->lock);
        if (!table_lacks_memory(ts) ||
            !(private_all_shed(ts->privates, bytes) || table_take_from_greatest(ts) ||
              private_all_shed(ts->privates, ts->o.max_memory / 8)))
            return;
    }
}

void transactions_sweep(struct transactions *ts, const struct transactions_now *now)
{
    struct why why;

    pthread_mutex_lock(&ts->lock);
    for (struct list *l = ts->open.next; l != &ts->open; l = l->next) {
        struct transaction *t = table_at(l);

        /* One of a later term has begun while this sweep waited. */
        if (t->busy || t->used_ms > now->ms) continue;
        if (table_is_due(t, now, &why))
            table_push_out(t, why.text);
        else if (ts->backlog.first && now->ms - t->used_ms >= EVICTABLE_MS &&
                 backlog_lacks_memory(ts) &&
                 t->owner == table_greatest(ts, table_bytes_of))
            table_push_out(t, EVICTED);
        else
            continue;
        l = &ts->open;
    }
    struct request *due = backlog_expired(ts, now);
    pthread_mutex_unlock(&ts->lock);
    table_resume(ts, due);
    kept_views_sweep(ts->kept, now->ms);
    if (now->term == 0) temp_store_clear(&ts->temps);
    private_all_sweep(ts->privates, KEEP_CONNECTION_MS / SWEEP_MS);
}

/* --- taking one --------------------------------------------------------------------- */

/* Under the lock, as the next. */
static enum err table_add(struct transaction **out, struct transactions *ts,
                          const char *id, const char *user, uint64_t key,
                          const struct transactions_now *now, struct why *why)
{
    struct transaction *t;

    t = calloc(1, sizeof *t + strlen(user) + 1);
    if (t) memcpy(t->id, id, REQUEST_TX_ID);
    if (!t || map_put(&ts->by_id, t->id, REQUEST_TX_ID, t, NULL) != ERR_OK) {
        free(t);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    strcpy(t->user, user);
    t->all = ts;
    t->term = now->term;
    t->activity_id = table_activity_id(ts, id);
    t->begun_ms = t->used_ms = now->ms;
    t->busy = true;
    ids_init(&t->ids, &ts->ids);
    list_push_back(&ts->open, &t->link);
    if (!table_own(t, key)) {
        table_forget(t);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    *out = t;
    return ERR_OK;
}

static enum err table_wait(struct transaction *t, struct request *c, struct why *why)
{
    struct request **end = &t->waiting;

    if (t->n_waiting == WAITING_MAX)
        return why_set(
            why, ERR_BUSY,
            "too many requests wait for this transaction: send one after the other");
    while (*end) end = &(*end)->next;
    c->next = NULL;
    *end = c;
    t->n_waiting++;
    return ERR_OK;
}

enum err table_take(struct transaction **out, struct transactions *ts,
                    const struct order *o, struct request_query *c,
                    const struct transactions_now *now, struct why *why)
{
    const char *user = c->base.user ? c->base.user : "";
    uint64_t key = c->from ? c->from : sip_hash(ts->hash_seed + 1, user, strlen(user));
    struct transaction *t;
    enum err e = ERR_OK;

    *out = NULL;
    if (o->end == ORDER_GOES_ON) table_make_room(ts);
    pthread_mutex_lock(&ts->lock);
    bool is_new = o->opens && !map_get(&ts->by_id, o->id, REQUEST_TX_ID);

    if (is_new && c->admit_by_ms && request_is_interrupted(&c->base)) {
        pthread_mutex_unlock(&ts->lock);
        return why_set(why, ERR_CANCELLED, DB_CANCELLED);
    }
    if (is_new && backlog_defer(ts, c, key, now->ms)) {
        pthread_mutex_unlock(&ts->lock);
        return ERR_OK;
    }
    /* One that bypasses the queue may exceed the limit a little. */
    bool owed = (c->awaited_lease || now->ms < c->admit_by_ms) &&
                ts->n_open < ts->o.max_open + ts->o.max_open / 4 + ts->n_dormant;
    bool place = !is_new || owed || table_make_place(ts, key);
    /* Again: to make a place, the lock may have been let go. */
    t = map_get(&ts->by_id, o->id, REQUEST_TX_ID);
    if (!t && o->opens && !place) {
        e = why_set(why, ERR_BUSY, "too many open transactions: %u (-tx-max-open)",
                    ts->o.max_open);
    } else if (!t && o->opens) {
        e = table_add(out, ts, o->id, user, key, now, why);
    } else if (!t) {
        e = ERR_NOT_FOUND;
    } else if (strcmp(t->user, user) != 0) {
        e = why_set(why, ERR_UNAUTHORIZED, "the transaction is another user's");
    } else if (t->busy) {
        e = table_wait(t, &c->base, why);
    } else {
        t->busy = true;
        table_set_dormant(t, false);
        *out = t;
    }
    if (*out) {
        (*out)->running = &c->base;
        atomic_store_explicit(&c->base.tracking.transaction, (*out)->activity_id,
                              memory_order_relaxed);
    }
    pthread_mutex_unlock(&ts->lock);
    return e;
}

static bool table_note_queued(struct transactions *ts, const char *id, bool queued)
{
    const bool leases =
        lease_note_queued(ts->o.lease, id, queued, ts->o.now_ms(ts->o.host));

    return row_locks_note_queued(ts->locks, table_activity_id(ts, id), queued) || leases;
}

void transactions_enqueue(struct transactions *ts, struct request_query *c)
{
    c->is_holder = strnlen(c->request->tx, REQUEST_TX_ID) == REQUEST_TX_ID &&
                   table_note_queued(ts, c->request->tx, true);
}

void transactions_dequeue(struct transactions *ts, struct request_query *c)
{
    if (c->is_holder) (void)table_note_queued(ts, c->request->tx, false);
}

/* --- all of them -------------------------------------------------------------------- */

enum err transactions_new(struct transactions **out, const struct transactions_options *o,
                          struct why *why)
{
    struct transactions *ts = *out = calloc(1, sizeof *ts);

    if (!ts) return why_set(why, ERR_NOMEM, "out of memory");
    ts->o = *o;
    if (o->max_open == 0) ts->o.max_open = 256;
    if (o->idle_ms == 0) ts->o.idle_ms = 5 * 60 * 1000;
    if (o->max_memory == 0) ts->o.max_memory = 256 << 20;
    ts->secret = keystream_new_key();
    ts->hash_seed = rand_entropy();
    ids_all_init(&ts->ids);
    pthread_mutex_init(&ts->lock, NULL);
    map_init(&ts->by_id, rand_entropy());
    list_init(&ts->open);
    list_init(&ts->over);
    list_init(&ts->cancelled);
    list_init(&ts->owners);
    pthread_mutex_init(&ts->rehearsals.lock, NULL);
    list_init(&ts->rehearsals.pending);
    ts->privates = private_all_new(o->db, ts->o.max_memory);
    temp_store_init(&ts->temps, ts->privates, ts->o.max_memory / 4);
    ts->kept = kept_views_new(o->db);
    ts->locks = row_locks_new(&ts->o, ts->privates);
    return ts->privates && ts->kept && ts->locks
               ? ERR_OK
               : why_set(why, ERR_NOMEM, "out of memory");
}

void transactions_free(struct transactions *ts)
{
    if (!ts) return;
    while (!list_empty(&ts->open)) table_forget(table_at(ts->open.next));
    while (!list_empty(&ts->over)) table_forget(table_at(ts->over.next));
    while (!list_empty(&ts->cancelled)) table_forget(table_at(ts->cancelled.next));
    row_locks_free(ts->locks);
    temp_store_fini(&ts->temps);
    kept_views_free(ts->kept);
    private_all_free(ts->privates);
    map_fini(&ts->by_id);
    pthread_mutex_destroy(&ts->lock);
    pthread_mutex_destroy(&ts->rehearsals.lock);
    ids_all_fini(&ts->ids);
    free(ts);
}

bool transactions_keep_memory(const struct transactions *ts)
{
    return private_all_bytes(ts->privates) > 0 || ts->backlog.n > 0 ||
           ts->n_dormant > 0 || kept_views_count(ts->kept) > 0;
}

uint64_t transactions_tick(struct transactions *ts, bool leads, uint64_t now_ms)
{
    return row_locks_tick(ts->locks, leads, now_ms);
}

void transactions_status(struct transactions *ts, struct doc *store)
{
    static const char *const names[TX_COUNTS] = {"begun", "committed", "conflicts",
                                                 "rolled_back", "lost"};
    struct doc *d = doc_add_object(store, "transactions");

    pthread_mutex_lock(&ts->lock);
    doc_add_uint(d, "open", ts->n_open);
    pthread_mutex_unlock(&ts->lock);
    doc_add_uint(d, "max_open", ts->o.max_open);
    doc_add_uint(d, "kept_snapshots", kept_views_count(ts->kept));
    doc_add_uint(d, "memory", private_all_bytes(ts->privates));
    doc_add_uint(d, "max_memory", ts->o.max_memory);
    doc_add_uint(d, "disk", private_all_disk(ts->privates));
    doc_add_uint(d, "max_disk", ts->o.max_disk);
    for (size_t i = 0; i < TX_COUNTS; i++)
        doc_add_uint(d, names[i], atomic_load(&ts->counts[i]));
    lease_status(ts->o.lease, store);
    row_locks_status(ts->locks, store);
}
