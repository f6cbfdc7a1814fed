/* SPDX-License-Identifier: MIT */
/*
 * Row locks: runs a request first, and then locks what it has used [isolation#locks].
 *
 * The response is withheld until that footprint is locked. If the request has to wait, or has
 * seen an outdated row, it is dropped from the record and runs again on the newest snapshot.
 * Nothing of it is kept during a wait, so a duplicate or a different request may come next.
 *
 * Thread: the one that has the transaction.
 */
#include "core/fsm/transaction/locking.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/conn_settings.h"
#include "core/db/sql/classify.h"
#include "core/fsm/apply/results.h"

enum {
    CODE_BUSY = 5,       /* SQLite's */
    RESPONSE_PARTS = 4,  /* a withheld response may take this part of -tx-max-memory */
    OUTDATED_ROUNDS = 4, /* then the result is returned anyway, and COMMIT decides */
    /* Replays may take REPLAY_FREE_STEPS, plus so many times the steps of the transaction. */
    REPLAY_TIMES = 32
};

#define NOT_APPLIED "; nothing was applied; "

struct withheld {
    struct results_writer writer;
    size_t max_bytes;
};

/* Whether a statement has that hint, or one that follows it in the enum. */
static bool locking_has_hint(const struct visit *v, enum sql_lock_hint least)
{
    const struct db_stmt *first = v->req->stmts + v->o.first;

    for (const struct db_stmt *s = first; s < first + v->o.n; s++)
        if (!order_repeats_sql(v->req, s) &&
            sql_lock_hint(s->sql, s->sql + s->sql_len) >= least)
            return true;
    return false;
}

/* --- a transaction ------------------------------------------------------------------ */

enum err locking_begin(struct visit *v)
{
    struct transaction *t = v->t;

    struct locking *l = calloc(1, sizeof *l);

    if (!l || !row_locks_begin(t->all->locks, &l->locker, t->activity_id)) {
        free(l);
        return why_set(v->why, ERR_NOMEM, "out of memory");
    }
    l->footprint.whole_rows = l->is_listed = t->kind == TX_READ_COMMITTED;
    l->settings = private_settings(t->db);
    t->locking = l;
    return ERR_OK;
}

void locking_leave(struct transaction *t, uint64_t wait_ms)
{
    row_locks_leave(t->all->locks, &t->locking->locker, t->locking->silence_ms + wait_ms,
                    t->locking->heartbeats);
}

void locking_end(struct transaction *t, uint64_t index)
{
    const struct footprint_trees *undigested = &t->locking->footprint.undigested;

    if (row_locks_end(t->all->locks, &t->locking->locker, index) && index &&
        t->locking->is_listed && undigested->n == 0 && !undigested->opaque)
        private_all_note_listed(t->all->privates, index);
    free(t->locking->footprint.items);
    free(t->locking);
    t->locking = NULL;
}

static enum err locking_abort(struct visit *v, enum err code, const char *kind,
                              const char *reason)
{
    table_lose(v->t, reason);
    return why_set(v->why, code, "%s: %s", kind, reason);
}

static enum err locking_report_loss(struct visit *v, enum lock_loss loss)
{
    switch (loss) {
    case LOSS_DEADLOCK:
        return locking_abort(
            v, ERR_ABORTED, "transaction conflict",
            "deadlock" NOT_APPLIED
            "retry the whole transaction. To avoid this, lock rows "
            "in the same order, and read those that it will change with /* FOR UPDATE */ "
            "(in Django, select_for_update())");
    case LOSS_TIMEOUT:
        return locking_abort(v, ERR_LOCKED, "database is locked",
                             "a row was locked for longer than busy_timeout (default: "
                             "-tx-busy-timeout)" NOT_APPLIED
                             "retry the whole transaction");
    case LOSS_SILENCE:
        return locking_abort(v, ERR_ABORTED, "transaction lost",
                             "it was idle while another transaction needed its row locks "
                             "(-tx-lease-idle-timeout)" NOT_APPLIED
                             "retry the whole transaction");
    default: return locking_abort(v, ERR_ABORTED, "transaction lost", "it was cancelled");
    }
}

static enum err locking_count_memory(struct visit *v)
{
    struct locking *l = v->t->locking;
    size_t bytes = l->lock_bytes + l->footprint.capacity * sizeof *l->footprint.items +
                   v->t->record.commit_ids.len;
    size_t counted = l->counted_bytes;

    if (bytes <= counted) return ERR_OK;
    l->counted_bytes = bytes;
    return private_count(v->t->db, bytes - counted, v->why);
}

/* An error has ended the transaction. */
static enum err locking_refresh(struct visit *v)
{
    struct locking *l = v->t->locking;
    uint64_t steps;
    enum err e = refresh_transaction(v, l->settings, &steps);

    if (e == ERR_CONFLICT)
        return locking_abort(
            v, ERR_ABORTED, "transaction conflict",
            "another write has changed one of its results" NOT_APPLIED
            "retry the whole transaction. To avoid this, read rows that it will change "
            "with /* FOR UPDATE */ (in Django, select_for_update())");
    l->is_stale = false;
    l->is_fresh = true;
    l->counted_bytes = 0;
    l->replayed_steps += steps;
    const uint64_t budget = REPLAY_FREE_STEPS + REPLAY_TIMES * MAX(steps, l->own_steps);

    /* Once it has locked everything, only writers that ignore locks cause more. */
    l->footprint.unbounded |= l->replayed_steps > budget;
    if (!e && l->replayed_steps > 2 * budget)
        e = why_set(
            v->why, ERR_TOO_BIG,
            "writers that take no row locks have changed its tables too often, and "
            "each change repeats its statements" NOT_APPLIED
            "split it, or use BEGIN IMMEDIATE");
    if (!e) e = locking_count_memory(v);
    return e ? serve_abort(v, e) : ERR_OK;
}

enum err locking_check_request(const struct visit *v)
{
    if (v->o.end != ORDER_COMMIT || (v->req->conn_settings & CONN_STATEFUL) ||
        !locking_has_hint(v, SQL_SKIP_LOCKED))
        return ERR_OK;
    return why_set(
        v->why, ERR_INVALID,
        "a statement that is sent with COMMIT cannot skip locked rows; the request was "
        "not executed; send COMMIT in a request of its own");
}

enum err locking_begin_at_hint(struct visit *v)
{
    struct transaction *t = v->t;
    const Rqlite__QueryRequest *q = v->c->request;

    /* rqlite-run, which orders rowids, relies on its snapshot and on the lease. */
    if (v->o.end != ORDER_GOES_ON || !locking_has_hint(v, SQL_FOR_UPDATE) ||
        (v->o.how & HOW_READS_ONLY) || v->req->describes || q->snapshot_index ||
        q->keep_snapshot || q->ordered_rowids)
        return ERR_OK;
    /* A writer has its turn, but must not be given a row that it has asked to avoid. */
    if ((transaction_holds_lease(t) || private_has_written(t->db)) &&
        !locking_has_hint(v, SQL_NOWAIT))
        return ERR_OK;
    enum err e = locking_begin(v);

    if (e) return serve_abort(v, e);
    transaction_set_kind(t, TX_HINTED);
    if (t->record.steps.n == 0) return ERR_OK;
    footprint_record(&t->locking->footprint); /* its earlier queries are locked too */
    e = locking_refresh(v);
    footprint_record(NULL);
    return e;
}

/* --- statements --------------------------------------------------------------------- */

enum err locking_step(struct visit *v, const struct db_stmt *in, unsigned how)
{
    static const char busy[] = "database is locked: another transaction has locked a row "
                               "(NOWAIT); the statement was not executed";
    struct locking *l = v->t->locking;
    const enum sql_lock_hint hint = sql_lock_hint(in->sql, in->sql + in->sql_len);

    if (hint == SQL_NOWAIT && v->refuses_nowait) {
        sink_failed(v->run.sink, CODE_BUSY, v->o.queries, busy, sizeof busy - 1);
        v->run.failed = true;
        v->run.counts = false;
        return ERR_OK;
    }
    struct db_stmt statement = *in;
    struct buf text = {};
    enum err e =
        hint == SQL_SKIP_LOCKED && !(how & HOW_READS_ONLY) && locking_withholds(v)
            ? skip_locked_claim(v, &statement, &text)
            : ERR_OK;

    l->has_nowait |= hint == SQL_NOWAIT;
    l->footprint.for_update = hint != SQL_NO_HINT;
    footprint_record(&l->footprint);
    if (!e && !l->rerun && statement.sql)
        e = (v->t->kind == TX_READ_COMMITTED ? read_committed_step
                                             : serve_step)(v, &statement, how);
    footprint_record(NULL);
    buf_fini(&text);
    return e ? e : locking_count_memory(v);
}

static bool locking_may_withhold(struct results_writer *w)
{
    return w->out.len <= LIST_ITEM(w, struct withheld, writer)->max_bytes;
}

static void locking_withhold(const struct visit *v, struct withheld *w)
{
    results_writer_init(&w->writer, locking_may_withhold);
    w->max_bytes = v->t->all->o.max_memory / RESPONSE_PARTS;
}

/* Statements that come with COMMIT get their results in the log, so here no error counts.
 * Only their rowids are kept, because SQLite's may be reserved for another transaction. */
static void locking_rehearse_commit(struct visit *v, struct row_sink *sink)
{
    struct transaction *t = v->t;

    buf_clear(&t->record.commit_ids);
    t->ids.for_commit = &t->record.commit_ids;
    v->run.sink = sink;
    (void)serve_statements(v);
    t->ids.for_commit = NULL;
    v->run.began_ns = 0;
    v->run.rolled_back = false;
    *v->why = (struct why){0};
}

static enum err locking_run(struct visit *v, struct withheld *w, bool is_first)
{
    enum err e = ERR_OK;

    results_writer_fini(&w->writer);
    locking_withhold(v, w);
    v->n_steps = v->run.began_ns = 0;
    v->t->locking->has_nowait = false;
    v->t->locking->rerun = RERUN_NO;
    if (v->o.end == ORDER_COMMIT) {
        locking_rehearse_commit(v, &w->writer.sink);
        return ERR_OK;
    }
    if (is_first) w->writer.sink.received_ns = v->c->base.sink->received_ns;
    e = serve_here(v, &w->writer.sink);
    if (w->writer.stopped)
        e = why_set(v->why, ERR_TOO_BIG,
                    "results are withheld until their rows are locked, and may take a "
                    "quarter of -tx-max-memory" NOT_APPLIED "read them in parts");
    return e && v->t->state == TX_OPEN ? serve_abort(v, e) : e;
}

static struct row_locks_outcome locking_acquire(struct visit *v)
{
    struct transaction *t = v->t;
    const struct lock_request request = {
        .footprint = &t->locking->footprint,
        .base = private_base(t->db),
        .until_ms = v->c->locks_until_ms
                        ? v->c->locks_until_ms
                        : v->now->ms + lease_busy_ms(t->all->o.lease, v->c),
        .nowait = t->locking->has_nowait};
    const struct row_locks_outcome outcome =
        row_locks_acquire(t->all->locks, &t->locking->locker, &request);

    if (outcome.result == LOCK_WAITS) v->c->locks_until_ms = request.until_ms;
    t->locking->lock_bytes = outcome.bytes;
    return outcome;
}

struct locking_mark {
    struct record_mark record;
    size_t n_accesses;
    bool unbounded;
};

static struct locking_mark locking_mark(const struct transaction *t)
{
    const struct footprint *f = &t->locking->footprint;

    return (struct locking_mark){record_mark(&t->record), f->n, f->unbounded};
}

static void locking_undo(struct transaction *t, const struct locking_mark *mark)
{
    record_truncate(&t->record, &mark->record);
    t->locking->footprint.n = mark->n_accesses;
    t->locking->footprint.unbounded = mark->unbounded;
    t->locking->is_stale = true;
}

/* Earlier plain queries are locked together with the first statement that needs locks. */
static bool locking_needs_locks(const struct visit *v, const struct locking_mark *mark)
{
    const struct footprint *f = &v->t->locking->footprint;

    if ((v->o.how & HOW_READS_ONLY) && !v->t->locking->takes_locks) return false;
    return f->n > mark->n_accesses ||
           (f->unbounded && !(mark->unbounded && v->run.failed));
}

/* On the newest snapshot, which spares a replay. */
static enum err locking_run_apart(struct visit *v, struct withheld *w)
{
    struct transaction *t = v->t;
    struct db_private *own = t->db;
    const struct private_start start = {.conn_settings = private_conn_settings(own),
                                        .counters = private_counters(own)};
    enum err e = private_begin(&t->db, t->all->privates, v->run.reader, &t->owner->bytes,
                               &start, v->why);

    t->locking->is_fresh = true;
    e = e ? serve_abort(v, e) : locking_run(v, w, false);
    private_end(t->db ? t->db : own);
    if (t->db) t->db = own;
    return e;
}

/* Runs the request until w has a response whose rows are locked, or it must wait. An error has
 * ended the transaction, as may a statement. */
static enum err locking_run_and_lock(struct visit *v, struct withheld *w)
{
    struct transaction *t = v->t;
    struct locking *l = t->locking;

    if (!v->o.queries && !(v->o.how & HOW_READS_ONLY))
        row_locks_expect(t->all->locks, &l->locker);
    for (unsigned round = 0;; round++) {
        const struct locking_mark mark = locking_mark(t);
        enum err e = locking_run(v, w, round == 0 && !v->c->locks_until_ms);

        if (e || t->state != TX_OPEN) return e;
        if (l->rerun == RERUN_APART) return locking_run_apart(v, w);
        if (l->rerun) {
            locking_undo(t, &mark);
            if ((e = locking_refresh(v))) return e;
            continue;
        }
        if (!locking_needs_locks(v, &mark)) return ERR_OK;
        const struct row_locks_outcome outcome = locking_acquire(v);

        if (outcome.result == LOCK_LOST) return locking_report_loss(v, outcome.loss);
        if ((e = locking_count_memory(v))) return serve_abort(v, e);
        if (outcome.result == LOCK_GRANTED ||
            (outcome.result == LOCK_OUTDATED && round >= OUTDATED_ROUNDS)) {
            l->takes_locks = true;
            l->footprint.n = 0;
            return ERR_OK;
        }
        if (outcome.result == LOCK_REFUSED && v->o.end == ORDER_COMMIT)
            return locking_abort(
                v, ERR_LOCKED, "database is locked",
                "another transaction has locked a row (NOWAIT)" NOT_APPLIED
                "retry the whole transaction");
        locking_undo(t, &mark);
        v->refuses_nowait |= outcome.result == LOCK_REFUSED;
        v->awaits_locks = outcome.result == LOCK_WAITS;
        if (v->awaits_locks && t->record.steps.n == 0) { /* see table_set_dormant() */
            private_end(t->db);
            t->db = NULL;
        }
        if (v->awaits_locks || (e = locking_refresh(v))) return e;
    }
}

/* --- requests ----------------------------------------------------------------------- */

/* They run here only to find their rows, and to reserve rowids. */
static enum err locking_lock_for_commit(struct visit *v)
{
    const struct record_mark record = record_mark(&v->t->record);
    struct withheld w;

    v->t->locking->is_listed = false;
    locking_withhold(v, &w);
    enum err e = locking_run_and_lock(v, &w);

    results_writer_fini(&w.writer);
    if (e || v->awaits_locks) return e;
    record_truncate(&v->t->record, &record);
    return locking_refresh(v);
}

/* That is free without a record, and a response that is not withheld cannot be taken back. */
static bool locking_refreshes_first(const struct visit *v)
{
    return v->t->kind == TX_READ_COMMITTED && v->o.n > 0 &&
           (v->t->record.steps.n == 0 || !locking_withholds(v));
}

enum err locking_prepare(struct visit *v)
{
    struct transaction *t = v->t;
    struct locking *l = t->locking;

    if (!l->heartbeats) {
        l->heartbeats = v->c->request->heartbeat;
        l->silence_ms = lease_silence_ms(t->all->o.lease, v->c->request);
    }
    if (v->o.end == ORDER_ROLLBACK && v->o.n == 0)
        return t->db ? ERR_OK : locking_refresh(v);
    const struct row_locks_outcome outcome =
        row_locks_enter(t->all->locks, &t->locking->locker);

    if (outcome.result == LOCK_LOST) return locking_report_loss(v, outcome.loss);
    v->awaits_locks = outcome.result == LOCK_WAITS;
    if (v->awaits_locks) return ERR_OK;
    l->rerun = RERUN_NO;
    l->is_fresh = locking_refreshes_first(v);
    /* A description depends only on the schema. */
    if (l->is_fresh && !l->is_stale)
        l->is_stale =
            v->req->describes
                ? private_changes(t->db, &(struct footprint_trees){}) != TABLES_SAME
                : !private_is_newest(t->db);
    enum err e = l->is_stale ? locking_refresh(v) : ERR_OK;

    if (e || v->o.end != ORDER_COMMIT || v->o.queries || (v->o.how & HOW_READS_ONLY))
        return e;
    return locking_lock_for_commit(v);
}

bool locking_withholds(const struct visit *v)
{
    if (v->o.end != ORDER_GOES_ON || v->req->describes) return false;
    /* A client that cannot write must not delay writers. */
    return v->t->locking->takes_locks ||
           (v->t->kind == TX_READ_COMMITTED && v->t->record.steps.n > 0) ||
           (!(v->o.how & HOW_READS_ONLY) &&
            (!v->o.queries || locking_has_hint(v, SQL_FOR_UPDATE)));
}

static enum err locking_deliver(struct visit *v, struct results_writer *w)
{
    struct results_reader reader;
    enum err e = serve_report_state(v, &w->sink);

    results_writer_end(w, 0);
    if (!e && w->stopped) e = why_set(v->why, ERR_ABORTED, "out of memory");
    if (e) return e;
    serve_keep_response(v, w->out.len <= RESULTS_BATCH_BYTES ? &w->out : NULL);
    results_reader_init(&reader, v->c->base.sink);
    e = results_read(&reader, w->out.data, w->out.len, v->why);
    if (!e && reader.muted)
        e = why_set(v->why, ERR_TOO_BIG, "its results were not all taken");
    results_reader_fini(&reader);
    return e;
}

enum err locking_serve(struct visit *v)
{
    struct withheld w;

    locking_withhold(v, &w);
    enum err e = locking_run_and_lock(v, &w);

    if (!e && !v->awaits_locks && (e = locking_deliver(v, &w.writer)) &&
        v->t->state == TX_OPEN)
        e = serve_abort(v, e);
    results_writer_fini(&w.writer);
    return e;
}
