/* SPDX-License-Identifier: MIT */
/*
 * Decides whether a follower serves a weak read under its read lease. Any doubt ends in "not
 * leader", for which the router forwards the request.
 */
#include "core/node/serve/internal.h"

#include "core/base/freshness.h"
#include "core/base/mutation.h"
#include "core/db/sql/classify.h"
#include "core/node/replica/holder.h"

/* Whether other statements write depends on the schema, which may be stale here. */
static bool leased_only_selects(const Rqlite__QueryRequest *m)
{
    for (size_t i = 0; i < m->n_statements; i++) {
        const char *sql = m->statements[i]->sql, *end = sql + strlen(sql);

        for (size_t len; (len = sql_next_statement(&sql, end)); sql += len)
            if (sql_classify(sql, sql + len).verb != SQL_SELECT) return false;
    }
    return true;
}

bool serve_suits_read_lease(const struct serve *s, const struct request_query *c)
{
    const Rqlite__QueryRequest *m = c->request;

    if (!s->o.node->read_lease_ms || state_is_leader(s->o.state)) return false;
    /* These refer to what only the leader has. */
    if (c->base.kind == REQUEST_TRANSACT || m->snapshot_key || m->keep_snapshot ||
        m->needs_index)
        return false;
    /* Its values can be compared only if they come from one node. */
    for (size_t i = 0; i < m->n_statements; i++)
        if (strcasestr(m->statements[i]->sql, "data_version")) return false;
    return c->base.kind != REQUEST_MIXED ||
           (!m->schema_version && leased_only_selects(m));
}

static void leased_forward(struct request *c, enum holder_read reason)
{
    struct serve *s = c->owner;

    LIST_ITEM(c, struct request_query, base)->leased = false;
    holder_count(s->o.holder, reason);
    serve_fail_not_leader(s, c);
}

static void leased_on_timeout(struct request *c, void *host, bool applied)
{
    struct serve *s = c->owner;

    (void)host;
    (void)applied;
    s->stalled_at = holder_freshness(s->o.holder)->applied;
    leased_forward(c, READ_BEHIND);
}

static void leased_deliver_wait(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *c = LIST_ITEM(m, struct request, mail);

    (void)host;
    member_wait_applied_or(s->o.member, c, c->wait_index, leased_on_timeout,
                           FRESHNESS_PATIENCE_MS, serve_now_ms(s));
}

bool leased_begin(struct serve *s, struct request_query *c)
{
    const struct freshness *f = holder_freshness(s->o.holder);
    const uint64_t now_ms = holder_now_ms(s->o.holder);

    c->leased = true;
    c->lease_generation = f->generation;
    if (!freshness_read_index(f, now_ms, &c->base.wait_index)) {
        leased_forward(&c->base, READ_NO_LEASE);
        return false;
    }
    const uint64_t applied = f->applied;

    if (applied >= c->base.wait_index || mutation_made(NODE_MUT_LEASED_READ_UNAPPLIED))
        return true;
    if (applied == s->stalled_at)
        leased_forward(&c->base, READ_BEHIND);
    else
        serve_post(s, &c->base, leased_deliver_wait);
    return false;
}

bool leased_refuse(struct serve *s, struct request_query *c)
{
    const struct freshness *f = holder_freshness(s->o.holder);

    if (f->generation != c->lease_generation)
        leased_forward(&c->base, READ_NO_LEASE);
    else if (f->time_ns > clock_wall_ns(s->o.node->clock))
        leased_forward(&c->base, READ_BEHIND);
    else
        return false;
    return true;
}

void leased_settle(struct serve *s, struct request_query *c)
{
    if (c->base.why.code) { /* nothing has reached the sink */
        leased_forward(&c->base, READ_NO_LEASE);
        return;
    }
    holder_count(s->o.holder, READ_LOCAL);
    c->base.settled(&c->base);
}
