/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/snapshots.h"

#include <string.h>

#include "core/base/sip.h"
#include "core/fsm/transaction/internal.h"

static uint64_t snapshots_key(const struct request_query *c)
{
    const char *user = c->base.user ? c->base.user : "";

    return sip_hash(c->request->snapshot_key, user, strlen(user));
}

static uint64_t snapshots_now_ms(const struct transactions *ts)
{
    return ts->o.now_ms(ts->o.host);
}

enum err snapshots_query(struct transactions *ts, struct request_query *c,
                         struct db_reader *r, const struct db_request *req,
                         const struct db_stop *stop)
{
    if (!c->request->keep_snapshot)
        return db_reader_query(r, req, stop, c->base.sink, &c->base.why);
    struct kept_read read = {ts->kept, snapshots_key(c), snapshots_now_ms(ts), 0};
    enum err e = db_reader_query_kept(r, req, stop, c->base.sink, &read, &c->base.why);

    c->base.raft_index = read.index;
    return e;
}

bool snapshots_serve_heartbeat(struct transactions *ts, struct request_query *c)
{
    const Rqlite__QueryRequest *q = c->request;

    if (!q->heartbeat || !q->snapshot_index || q->tx_opens || *q->tx) return false;
    (void)kept_views_get(ts->kept, snapshots_key(c), q->snapshot_index, NULL,
                         snapshots_now_ms(ts));
    request_fail(&c->base, ERR_OK, "");
    return true;
}

struct view *snapshots_open(const struct visit *v, struct view *out)
{
    uint64_t index = v->c->request->snapshot_index;

    return index && !v->o.immediate &&
                   kept_views_get(v->t->all->kept, snapshots_key(v->c), index, out,
                                  v->now->ms)
               ? out
               : NULL;
}

/* A transaction on another snapshot leaves the kept one, to which its client may return. */
void snapshots_keep(const struct visit *v)
{
    const Rqlite__QueryRequest *q = v->c->request;
    struct view *view = private_view(v->t->db);

    if (q->keep_snapshot &&
        (!q->snapshot_index || kept_views_shows(view, q->snapshot_index)))
        kept_views_put(v->t->all->kept, snapshots_key(v->c), view, v->now->ms);
}

void snapshots_report(const struct visit *v)
{
    if (v->c->request->snapshot_key && v->t->db &&
        (transaction_holds_lease(v->t) || private_has_snapshot(v->t->db)) &&
        v->o.end == ORDER_GOES_ON)
        v->c->base.raft_index = private_view(v->t->db)->label.changed;
}

enum err snapshots_prepare_commit(const struct visit *v)
{
    struct transactions *ts = v->t->all;

    if (!v->c->request->needs_lease) return ERR_OK;
    if (!lease_outlast_commit(ts->o.lease, v->t->id))
        return why_set(v->why, ERR_ABORTED, LEASE_LOST);
    /* If the outcome is not learned here, that view would lack the client's own writes. */
    kept_views_remove(ts->kept, snapshots_key(v->c));
    return ERR_OK;
}

void snapshots_finish_commit(struct request_query *c)
{
    const Rqlite__QueryRequest *q = c->request;
    struct transaction *t = c->transaction;

    /* A repeated COMMIT has no transaction. Other writes may have followed the first one. */
    if (t && q->needs_lease && q->keep_snapshot &&
        lease_is_held_by(t->all->o.lease, t->id))
        kept_views_put(t->all->kept, snapshots_key(c), NULL, snapshots_now_ms(t->all));
}
