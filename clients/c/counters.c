/* SPDX-License-Identifier: MIT */
/*
 * last_insert_rowid(), changes() and total_changes() for a client's own calls.
 *
 * A request carries the values of the last response. A pipelined write cannot, because that
 * response has not arrived. If it is a script, or its SQL names a counter, it is held until
 * then, and so are the writes after it. Otherwise it declares the counters unknown, so that a
 * trigger that reads one fails rather than sees another client's.
 */
#include <event2/buffer.h>

#include "clients/c/internal.h"
#include "core/db/sql/counted.h"

/* Is a write before this position in db->calls still without its response? */
static bool counters_are_pending(const struct rqlite *db, const struct list *before)
{
    for (const struct list *l = before->prev; l != &db->calls; l = l->prev) {
        const struct rqlite_call *c = LIST_ITEM(l, const struct rqlite_call, all);

        if (c->sets_counters && !c->over && !c->answer.done) return true;
    }
    return false;
}

bool counters_are_current(const struct rqlite *db)
{
    return !counters_are_pending(db, &db->calls) && !db->counters_unknown;
}

void counters_place(struct rqlite_call *c, const struct rqlite_request *r)
{
    struct rqlite *db = c->db;
    struct pipelined *p = &c->pipelined;

    p->appends = (r || c->kind == CALL_SCRIPT) && !db->cluster_pragmas &&
                 counters_are_pending(db, &c->all);
    p->reads_counters = p->appends && (!r || request_mentions_counters(r));
    p->settings = db->conn_settings;
    rqlite__counters__init(&p->sent);
    p->sent.rowid = p->sent.changes = COUNTER_UNKNOWN;
    p->sent.total = ~INT64_C(0);
    if (p->reads_counters || (c->sets_counters && !list_empty(&db->held)))
        list_push_back(&db->held, &p->held);
    call_place(c);
}

void counters_release(struct rqlite *db)
{
    if (list_empty(&db->held)) return;
    event_active(&LIST_ITEM(db->held.next, struct rqlite_call, pipelined.held)->timer,
                 EV_TIMEOUT, 1);
}

bool counters_admit(struct rqlite_call *c)
{
    struct rqlite *db = c->db;
    struct pipelined *p = &c->pipelined;

    if (list_empty(&p->held)) return true;
    if (db->held.next != &p->held) return false;
    if (p->reads_counters) {
        if (counters_are_pending(db, &c->all)) return false;
        if (!db->counters_unknown) p->sent = db->counters;
    }
    list_remove(&p->held);
    counters_release(db);
    return true;
}

bool counters_attempt(const struct rqlite_call *c, struct evbuffer *packed)
{
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;
    Rqlite__Counters sent = c->pipelined.sent;
    uint8_t bytes[64]; /* four integers and their tags */

    if (!c->pipelined.appends) return true;
    if (c->kind != CALL_SCRIPT)
        m.conn_settings = c->pipelined.settings | CONN_SETTINGS_NEW | CONN_COUNTERS;
    m.counters = &sent; /* ScriptRequest has the same field number */
    return evbuffer_add(packed, bytes, protobuf_c_message_pack(&m.base, bytes)) == 0;
}

static int64_t counters_or(int64_t reported, int64_t previous)
{
    return reported == COUNTER_UNKNOWN ? previous : reported;
}

void counters_complete(const struct rqlite_call *c, struct rqlite_event *written)
{
    const Rqlite__Counters *previous = &c->pipelined.previous;

    written->last_insert_id = counters_or(written->last_insert_id, previous->rowid);
    written->rows_affected = counters_or(written->rows_affected, previous->changes);
}

void counters_on_message(struct rqlite_call *c, const Rqlite__Results *m)
{
    struct rqlite *db = c->db;
    struct pipelined *p = &c->pipelined;

    if (!c->got_counters) p->previous = db->counters;
    if (m->n_counters > 0) {
        const Rqlite__Counters *last = m->counters[m->n_counters - 1];
        bool is_increment = p->appends && p->sent.total < 0;

        db->counters.rowid = counters_or(last->rowid, db->counters.rowid);
        db->counters.changes = counters_or(last->changes, db->counters.changes);
        (void)__builtin_add_overflow(last->total, is_increment ? p->previous.total : 0,
                                     &db->counters.total);
        db->counters_unknown &= last->rowid == COUNTER_UNKNOWN;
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
