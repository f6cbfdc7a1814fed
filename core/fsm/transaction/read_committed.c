/* SPDX-License-Identifier: MIT */
/*
 * READ COMMITTED: a plain query is neither locked nor recorded [isolation#anomalies].
 *
 * It runs on the transaction's database, and runs again if a commit since that snapshot may have
 * changed its result. The client may so read back its writes without validation, so their digests
 * cover the rows that they store. A query of rows that the digests omit is locked and recorded.
 *
 * Thread: the one that has the transaction.
 */
#include "core/fsm/transaction/locking.h"

enum { STATEMENT_STEPS = 200, CATCH_UP_TIMES = 4 };

/* first: the query's first access in the footprint. */
static bool read_committed_is_stale(const struct transaction *t, size_t first)
{
    const struct footprint *f = &t->locking->footprint;
    const enum tables_change change = private_changes(t->db, &f->used);

    if (change != TABLES_LISTED) return change == TABLES_UNLISTED;
    return f->unbounded ||
           (f->n > first && row_locks_have_changed(t->all->locks, f->items + first,
                                                   f->n - first, private_base(t->db)));
}

/* Its locks reveal the listed commits. Missing another one only costs a conflict, so replays for
 * that must leave the budget to those that are needed. */
static bool read_committed_should_catch_up(const struct transaction *t)
{
    const struct locking *l = t->locking;

    return l->replayed_steps <= REPLAY_FREE_STEPS / 2 + CATCH_UP_TIMES * l->own_steps &&
           private_changes(t->db, &l->footprint.used) == TABLES_UNLISTED;
}

enum err read_committed_step(struct visit *v, const struct db_stmt *in, unsigned how)
{
    struct locking *l = v->t->locking;
    struct footprint *f = &l->footprint;
    const size_t first = f->n;
    const bool unbounded = f->unbounded;
    struct db_step step = {.how = how | HOW_EFFECTS};

    f->used.n = 0;
    f->used.opaque = false;
    enum err e = serve_run_step(v, in, &step);

    if (e) return e;
    f->used.opaque |= f->unbounded && !unbounded; /* DDL may visit no b-tree */
    l->own_steps += STATEMENT_STEPS + step.used;
    if (f->for_update || !v->run.only_reads || footprint_uses_undigested(f) ||
        sql_classify_verb(in->sql, in->sql + in->sql_len).verb != SQL_SELECT) {
        if (!l->is_fresh && read_committed_should_catch_up(v->t))
            l->rerun = RERUN_REPLAYED;
        return serve_record_step(v, in, &step);
    }
    if (!l->is_fresh && read_committed_is_stale(v->t, first))
        l->rerun = v->o.n == 1 && v->run.is_apart && !private_changed_temp(v->t->db)
                       ? RERUN_APART
                       : RERUN_REPLAYED;
    f->n = first;
    f->unbounded = unbounded;
    return ERR_OK;
}
