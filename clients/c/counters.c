/* SPDX-License-Identifier: MIT */
/*
 * last_insert_rowid(), changes() and total_changes() for a client's own calls.
 *
 * A request carries the values of the last response. A pipelined write cannot, because that
 * response has not arrived, so it continues from the previous log entry instead.
 */
#include "clients/c/internal.h"

bool counters_are_current(const struct rqlite *db)
{
    for (const struct list *l = db->calls.prev; l != &db->calls; l = l->prev) {
        const struct rqlite_call *c = LIST_ITEM(l, const struct rqlite_call, all);

        if (c->sets_counters && !c->over && !c->answer.done) return false;
    }
    return !db->counters_unknown;
}

void counters_on_message(struct rqlite_call *c, const Rqlite__Results *m)
{
    struct rqlite *db = c->db;

    if (m->n_counters > 0) {
        const Rqlite__Counters *last = m->counters[m->n_counters - 1];

        db->counters.rowid = last->rowid;
        db->counters.changes = last->changes;
        db->counters.total = last->total;
        db->counters_unknown = false;
        c->got_counters = true;
    }
    for (size_t i = 0; i < m->n_events && !c->got_counters; i++) {
        const Rqlite__Event *e = m->events[i];

        /* RETURNING, a failure and COMMIT do not report the rowid. */
        db->counters_unknown = e->kind_case != RQLITE__EVENT__KIND_WRITTEN || c->tx;
        if (db->counters_unknown) continue;
        db->counters.rowid = e->written->last_insert_id;
        db->counters.changes = e->written->rows_affected;
        (void)__builtin_add_overflow(db->counters.total, db->counters.changes,
                                     &db->counters.total);
    }
}
