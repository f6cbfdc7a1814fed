/* SPDX-License-Identifier: MIT */
/*
 * Rehearsal: makes a write outside a transaction wait for row locks [isolation#single-writes].
 *
 * The write runs on a private database only to find its rows. It holds their locks until its own
 * entry is applied. It never waits while it holds a lock, so it is in no deadlock.
 *
 * Writes are rehearsed one at a time, in their order, which the lock queue keeps for each row.
 * The front ends' limits on requests in flight bound them.
 *
 * Thread: any; one reader thread at a time runs transactions_rehearse().
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/grants.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/transaction/internal.h"

enum {
    REHEARSAL_STEPS = 200 * REQUEST_STEPS_PER_MS
}; /* a longer write locks everything */

struct rehearsal {
    struct transactions *all;
    struct request_execute *write;
    void (*settled)(struct request *c); /* the write's own */
    struct blob *original, *with_ids;   /* the second is owned, or NULL */
    uint64_t id, until_ms;
    struct row_locker locker;
    bool has_locker;
    enum sql_lock_hint hint; /* the strongest of its statements */
    struct ids ids;

    /* Under the lock. */
    struct list link;
    bool is_taken; /* it is being rehearsed, or waits for a lock */
};

/* --- the queue ---------------------------------------------------------------------- */

static void rehearsal_unlock_and_schedule(struct transactions *ts)
{
    const bool schedules =
        !ts->rehearsals.scheduled && !list_empty(&ts->rehearsals.pending);

    ts->rehearsals.scheduled |= schedules;
    pthread_mutex_unlock(&ts->rehearsals.lock);
    if (schedules) ts->o.rehearse(ts->o.host);
}

static void rehearsal_resume(struct request *c, void *owner)
{
    struct rehearsal *r = LIST_ITEM(c, struct request_execute, base)->rehearsal;

    (void)owner;
    pthread_mutex_lock(&r->all->rehearsals.lock);
    r->is_taken = false;
    rehearsal_unlock_and_schedule(r->all);
}

static struct rehearsal *rehearsal_take(struct rehearsals *all)
{
    struct rehearsal *next = NULL;

    pthread_mutex_lock(&all->lock);
    for (struct list *at = all->pending.next; at != &all->pending && !next;
         at = at->next) {
        struct rehearsal *r = LIST_ITEM(at, struct rehearsal, link);

        if (!r->is_taken) next = r;
    }
    if (next) next->is_taken = true;
    all->scheduled = next;
    pthread_mutex_unlock(&all->lock);
    return next;
}

static void rehearsal_unlock_rows(struct rehearsal *r, uint64_t index)
{
    if (r->has_locker) (void)row_locks_end(r->all->locks, &r->locker, index);
    r->has_locker = false;
}

static void rehearsal_settled(struct request *c)
{
    struct rehearsal *r = LIST_ITEM(c, struct request_execute, base)->rehearsal;

    pthread_mutex_lock(&r->all->rehearsals.lock);
    r->all->rehearsals.n -= list_linked(&r->link);
    if (list_linked(&r->link)) list_remove(&r->link);
    rehearsal_unlock_and_schedule(r->all);
    ids_fini(&r->ids, false);
    rehearsal_unlock_rows(r, c->why.code ? 0 : c->raft_index);
    if (r->with_ids) r->write->request = r->original;
    blob_unref(r->with_ids);
    c->settled = r->settled;
    free(r);
    c->settled(c);
}

static void rehearsal_on_unrehearsed(struct request *c)
{
    const struct request_execute *write = LIST_ITEM(c, struct request_execute, base);

    --*write->unrehearsed.count;
    c->settled = write->unrehearsed.settled;
    c->settled(c);
}

bool transactions_hold_write(struct transactions *ts, struct request_execute *c)
{
    if (ts->rehearsals.n == 0 && !row_locks_are_in_use(ts->locks)) {
        c->unrehearsed.count = &ts->ids.n_unrehearsed;
        c->unrehearsed.settled = c->base.settled;
        c->base.settled = rehearsal_on_unrehearsed;
        ++*c->unrehearsed.count;
        return false;
    }
    struct rehearsal *r = c->rehearsal = malloc(sizeof *r);

    if (!r) {
        request_fail(&c->base, ERR_NOMEM, "out of memory");
        return true;
    }
    *r = (struct rehearsal){.all = ts,
                            .write = c,
                            .settled = c->base.settled,
                            .original = c->request,
                            .id = 2 * ++ts->rehearsals.serials,
                            .until_ms = c->busy_until_ms
                                            ? c->busy_until_ms
                                            : ts->o.now_ms(ts->o.host) +
                                                  lease_busy_ms(ts->o.lease, NULL)};
    ids_init(&r->ids, &ts->ids);
    c->base.settled = rehearsal_settled;
    c->base.resume = rehearsal_resume;
    request_set_stage(&c->base, STAGE_AWAITS_LOCK);
    pthread_mutex_lock(&ts->rehearsals.lock);
    list_push_back(&ts->rehearsals.pending, &r->link);
    ts->rehearsals.n++;
    rehearsal_unlock_and_schedule(ts);
    return true;
}

/* --- one write ---------------------------------------------------------------------- */

struct rehearsal_run {
    struct db_private *db;
    struct private_run run;
    struct db_step step;
    struct footprint footprint;
    struct arena arena;
    enum sql_lock_hint hint;
};

/* A new object changes no locked row. A query matters only for the parameters that it uses up. */
static bool rehearsal_needs(enum sql_verb verb, const struct db_stmt *in)
{
    if (verb == SQL_SELECT) return in->n_params > 0;
    return (verb >= SQL_INSERT && verb <= SQL_ALTER && verb != SQL_CREATE) ||
           (verb >= SQL_SAVEPOINT && verb <= SQL_ROLLBACK_TO);
}

/* The footprint becomes unbounded if the rest of the request cannot be rehearsed. */
static void rehearsal_run_string(struct rehearsal_run *h, const struct db_stmt *in,
                                 bool is_last)
{
    const char *at = in->sql, *end = at + in->sql_len;
    char *needed = arena_strndup(&h->arena, in->sql, in->sql_len);
    struct db_stmt string = *in;
    bool has_work = false;
    struct why why;

    const enum sql_lock_hint hint = sql_lock_hint(at, end);

    h->footprint.for_update = hint;
    h->hint = MAX(h->hint, hint);
    h->footprint.unbounded |= !needed;
    for (size_t len; needed && (len = sql_next_statement(&at, end)); at += len) {
        const enum sql_verb verb = sql_classify_verb(at, at + len).verb;

        if (rehearsal_needs(verb, in))
            has_work |= verb != SQL_SELECT;
        else
            memset(needed + (at - in->sql), ' ', len);
    }
    if (!has_work) return;
    string.sql = needed;
    h->step.seed++;
    const enum err e = private_run(h->db, &string, &h->step, &h->run, &why);

    h->footprint.unbounded |=
        e == ERR_TOO_BIG || (e && !is_last) || h->step.used >= h->run.max_steps;
    if (!h->footprint.unbounded) h->run.max_steps -= h->step.used;
}

/* What fails here is left to the log, which reports it. */
static void rehearsal_run(struct rehearsal *r, struct rehearsal_run *h, uint64_t now_ms)
{
    struct transactions *ts = r->all;
    struct command command;
    struct why why;

    if (r->original->len > REQUEST_ENTRY_MAX || statements_refuse(r->original, &why) ||
        command_decode(&command, &h->arena, COMMAND_EXECUTE, r->original, &why))
        return;
    const Rqlite__ExecuteRequest *m = command.u.execute;
    const struct private_start start = {
        .conn_settings = m->conn_settings,
        .counters = command_counters(m->counters, m->conn_settings)};

    if (private_begin(&h->db, ts->privates, h->run.reader, &ts->rehearsals.bytes, &start,
                      &why))
        return;
    h->run.grants = grants_of_field(m->grants);
    h->run.chooser = ids_begin(&r->ids, h->db, now_ms);
    footprint_record(&h->footprint);
    for (size_t i = 0; i < command.statements.n && !h->footprint.unbounded; i++)
        rehearsal_run_string(h, &command.statements.stmts[i],
                             i + 1 == command.statements.n);
    footprint_record(NULL);
}

static enum lock_result rehearsal_lock(struct rehearsal *r, const struct rehearsal_run *h)
{
    struct row_locks *locks = r->all->locks;
    struct lock_request request = {.footprint = &h->footprint,
                                   .base = UINT64_MAX,
                                   .until_ms = r->until_ms,
                                   .nowait = true,
                                   .is_ordered = !h->hint};

    if (r->has_locker) { /* it has waited, and may need other rows by now */
        const struct row_locks_outcome woken = row_locks_enter(locks, &r->locker);

        if (woken.result == LOCK_LOST && woken.loss == LOSS_TIMEOUT) return LOCK_LOST;
        if (row_locks_acquire(locks, &r->locker, &request).result == LOCK_GRANTED)
            return LOCK_GRANTED;
        rehearsal_unlock_rows(r, 0);
    }
    r->hint = h->hint;
    request.nowait = h->hint == SQL_NOWAIT;
    r->has_locker = row_locks_begin(locks, &r->locker, r->id);
    return r->has_locker ? row_locks_acquire(locks, &r->locker, &request).result
                         : LOCK_GRANTED;
}

/* SQLite's rowids are reserved for open transactions, so the entry gets others. */
static void rehearsal_add_ids(struct rehearsal *r, const struct buf *ids)
{
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;

    m.commit_ids = (ProtobufCBinaryData){ids->len, ids->data};
    struct blob *b = r->with_ids = blob_new(
        r->original->len + rqlite__execute_request__get_packed_size(&m) + REQUEST_SPARE);

    if (!b) return;
    uint8_t *end = mempcpy(b->data, r->original->data, r->original->len);

    b->len = r->original->len + (uint32_t)rqlite__execute_request__pack(&m, end);
    r->write->request = b;
}

static enum lock_result rehearsal_try(struct rehearsal *r, struct db_reader *reader,
                                      const struct transactions_now *now)
{
    struct rehearsal_run h = {.run = {.reader = reader, .max_steps = REHEARSAL_STEPS},
                              .step = {.how = HOW_HASH_SEED,
                                       .time_ns = now->time_ns,
                                       .seed = table_draw(r->all)}};
    struct buf ids = {};

    arena_init(&h.arena, 0);
    r->ids.for_commit = &ids;
    rehearsal_run(r, &h, now->ms);
    r->ids.for_commit = NULL;
    private_end(h.db);
    const enum lock_result result = rehearsal_lock(r, &h);

    if (result == LOCK_WAITS) ids_fini(&r->ids, false);
    if (result != LOCK_WAITS && ids.len && !buf_error(&ids)) rehearsal_add_ids(r, &ids);
    buf_fini(&ids);
    free(h.footprint.items);
    arena_fini(&h.arena);
    return result;
}

bool transactions_rehearse(struct transactions *ts, struct db_reader *reader,
                           const struct transactions_now *now)
{
    struct rehearsal *r = rehearsal_take(&ts->rehearsals);

    if (!r) return false;
    struct request_execute *c = r->write;
    const enum lock_result result = reader && now->term &&
                                            row_locks_are_in_use(ts->locks) &&
                                            !request_is_withdrawn(&c->base)
                                        ? rehearsal_try(r, reader, now)
                                        : LOCK_GRANTED;

    if (result == LOCK_WAITS) {
        row_locks_park(ts->locks, r->id, &c->base);
    } else if (result != LOCK_GRANTED && r->hint == SQL_NOWAIT) {
        request_fail(&c->base, ERR_LOCKED,
                     "database is locked: another transaction has locked a row (NOWAIT); "
                     "nothing was applied");
    } else if (result == LOCK_LOST && (c->busy_until_ms || r->hint)) {
        request_fail(&c->base, ERR_LOCKED,
                     "database is locked: a row was locked for longer than busy_timeout "
                     "(default: -tx-busy-timeout); nothing was applied; retry the write");
    } else {
        pthread_mutex_lock(&ts->rehearsals.lock);
        list_remove(&r->link);
        pthread_mutex_unlock(&ts->rehearsals.lock);
        ts->o.pass_write(ts->o.host, c);
        ts->rehearsals.n--;
    }
    return true;
}
