/* SPDX-License-Identifier: MIT */
/*
 * A plain BEGIN keeps the write lease only once SQLite would hold its write lock.
 *
 * Its first write waits for the lease before it is prepared. If it turns out to be invalid or
 * read-only, as a redundant CREATE TABLE IF NOT EXISTS is, the next write waits again.
 *
 * Thread: the one that has the transaction.
 */
#include "core/db/sql/classify.h"
#include "core/fsm/transaction/internal.h"

static bool deferred_may_write(const struct visit *v)
{
    const struct db_stmt *first = v->req->stmts + v->o.first;

    if (v->o.queries || v->o.end != ORDER_GOES_ON || (v->o.how & HOW_READS_ONLY) ||
        v->req->describes)
        return false;
    for (const struct db_stmt *s = first; s < first + v->o.n; s++) {
        const char *at = s->sql, *end = at + s->sql_len;

        if (order_repeats_sql(v->req, s)) continue;
        for (size_t len; (len = sql_next_statement(&at, end)); at += len) {
            const struct sql_class c = sql_classify(at, at + len);

            if (sql_verb_writes(c.verb) || c.assigns) return true;
        }
    }
    return false;
}

bool deferred_awaits_lease(struct visit *v)
{
    return v->t->lease == TX_LEASE_NONE && deferred_may_write(v) &&
           transaction_want_lease(v);
}

void deferred_review_lease(struct visit *v)
{
    struct transaction *t = v->t;

    if (private_has_written(t->db)) transaction_set_kind(t, TX_PLAIN);
    if (t->kind != TX_DEFERRED || !transaction_holds_lease(t) || !deferred_may_write(v))
        return;
    /* Without heartbeats, an idle holder soon yields anyway, and a busy one avoids conflicts. */
    if (!v->c->request->heartbeat &&
        (private_has_snapshot(t->db) || private_changed_temp(t->db)))
        return;
    transaction_release_lease(t);
}
