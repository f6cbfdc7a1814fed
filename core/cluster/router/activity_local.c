/* SPDX-License-Identifier: MIT */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/fnv.h"
#include "core/base/sip.h"
#include "core/base/utf8.h"
#include "core/cluster/connection/audit.h"
#include "core/cluster/router/activity.h"
#include "core/cluster/router/internal.h"
#include "core/db/stats/stats.h"
#include "core/db/stats/timeline.h"
#include "core/fsm/apply/statements.h"
#include "core/fsm/transaction/transactions.h"
#include "core/node/duties/verdicts.h"

enum { SQL_MAX = 1024, UTF8_MAX = 4, SHARD_ITEMS_MAX = 256, ID_DIGITS = 16 };

struct listing {
    struct request_activity *c;
    struct long_write write;
    bool has_write, write_listed;
};

/* An array's capacity is the next power of two. NULL when out of memory. */
static void *activity_grow(struct arena *arena, void *pointers, size_t n)
{
    if (n & (n - 1)) return pointers;
    void *larger = arena_calloc(arena, n ? 2 * n : 1, sizeof(void *));

    if (larger && n) memcpy(larger, pointers, n * sizeof(void *));
    return larger;
}

void activity_add(struct request_activity *c, const Rqlite__ActivityItem *item)
{
    Rqlite__ActivityItem **items = activity_grow(c->arena, c->out.items, c->out.n_items);

    if (!items) return;
    c->out.items = items;
    items[c->out.n_items++] = arena_dup(c->arena, item, sizeof *item);
}

/* The leader's reply to a read replica includes that replica. */
void activity_add_report(struct request_activity *c, const Rqlite__NodeReport *report)
{
    for (size_t i = 0; i < c->out.n_reports; i++)
        if (strcmp(c->out.reports[i]->node, report->node) == 0) return;
    Rqlite__NodeReport **reports =
                           activity_grow(c->arena, c->out.reports, c->out.n_reports),
                       *copy = arena_dup(c->arena, report, sizeof *report);

    if (!reports || !copy) return;
    c->out.reports = reports;
    reports[c->out.n_reports++] = copy;
}

void activity_warn(struct request_activity *c, const char *text)
{
    char **warnings = activity_grow(c->arena, c->out.warnings, c->out.n_warnings);

    if (!warnings) return;
    c->out.warnings = warnings;
    warnings[c->out.n_warnings++] = (char *)text;
}

/* --- SQL text ------------------------------------------------------------------------- */

struct excerpt {
    char text[SQL_MAX + UTF8_MAX];
    size_t len;
};

static void activity_append(struct excerpt *e, const char *text, size_t len)
{
    if (len > sizeof e->text - e->len) len = sizeof e->text - e->len;
    memcpy(e->text + e->len, text, len);
    e->len += len;
}

/* False: the excerpt is full. */
static bool activity_append_statement(void *excerpt, const char *sql, size_t len)
{
    struct excerpt *e = excerpt;

    if (e->len > 0) activity_append(e, "; ", e->text[e->len - 1] == ';' ? 0 : 2);
    activity_append(e, sql, len);
    return e->len < sizeof e->text;
}

/* Whole characters within max bytes. Invalid bytes become '?'. */
static char *activity_copy_text(struct arena *arena, const char *text, size_t len,
                                size_t max)
{
    const uint8_t *from = (const uint8_t *)text;
    char *copy = arena_calloc(arena, 1, (len < max ? len : max) + 1);

    for (size_t at = 0; copy && at < len && at < max;) {
        size_t n = utf8_len(from + at, from + len);

        if (at + n > max) break;
        memcpy(copy + at, n ? text + at : "?", n ? n : 1);
        at += n ? n : 1;
    }
    return copy;
}

static char *activity_sql_of(struct arena *arena, const struct request *q)
{
    struct excerpt e = {0};

    if (q->kind == REQUEST_LOAD)
        return arena_printf(arena, "-- load of %" PRIu64 " bytes of SQL",
                            ((const struct request_load *)q)->size);
    if (q->kind == REQUEST_EXECUTE) {
        statements_each_sql(q->tracking.packed, q->tracking.packed_len,
                            activity_append_statement, &e);
    } else {
        const Rqlite__QueryRequest *m = ((const struct request_query *)q)->request;

        for (size_t i = 0; i < m->n_statements; i++) {
            const char *sql = m->statements[i]->sql;

            if (!activity_append_statement(&e, sql, strnlen(sql, sizeof e.text))) break;
        }
    }
    return activity_copy_text(arena, e.text, e.len, SQL_MAX);
}

/* --- listing -------------------------------------------------------------------------- */

static char *activity_format_id(struct arena *arena, uint64_t id)
{
    return arena_printf(arena, "%016" PRIx64, id);
}

/* 0 if it is malformed. */
static uint64_t activity_parse_id(const char *text)
{
    if (strspn(text, "0123456789abcdef") != ID_DIGITS || text[ID_DIGITS]) return 0;
    return strtoull(text, NULL, 16);
}

static Rqlite__ActivityItem activity_item(const struct request_activity *c, uint64_t id,
                                          const char *kind, const char *user)
{
    Rqlite__ActivityItem item = RQLITE__ACTIVITY_ITEM__INIT;

    item.id = activity_format_id(c->arena, id);
    item.kind = (char *)kind;
    item.node = (char *)c->base.router->o.id;
    item.state = (char *)"running";
    if (user) item.user = arena_strdup(c->arena, user);
    return item;
}

static const char *activity_kind_of(const struct request *q, enum request_stage stage)
{
    if (q->kind == REQUEST_TRANSACT) return "transaction";
    if (q->kind == REQUEST_QUERY) return "read";
    return q->kind == REQUEST_MIXED && stage < STAGE_AWAITS_LEASE ? "read" : "write";
}

static const char *activity_wait_of(enum request_stage stage)
{
    switch (stage) {
    case STAGE_STARTING:
    case STAGE_WRITING: return "log";
    case STAGE_FORWARDED: return "leader";
    case STAGE_AWAITS_READER: return "reader";
    case STAGE_AWAITS_LEASE: return "lease";
    case STAGE_AWAITS_LOCK: return "lock";
    default: return "";
    }
}

/* It may have been cut inside a character. */
static char *activity_sql_of_write(struct arena *arena, const struct long_write *w)
{
    return activity_copy_text(arena, w->sql, strlen(w->sql), sizeof w->sql - UTF8_MAX);
}

static void activity_list_request(void *arg, const struct request *q)
{
    struct listing *l = arg;
    struct arena *arena = l->c->arena;
    enum request_stage stage = q->tracking.stage;
    uint64_t transaction = q->tracking.transaction;
    Rqlite__ActivityItem item =
        activity_item(l->c, q->identity.id, activity_kind_of(q, stage),
                      q->identity.owned ? q->user : NULL);

    item.sql = activity_sql_of(arena, q);
    item.elapsed_ms = clock_coarse_ms() - q->tracking.since_ms;
    item.waiting_for = (char *)activity_wait_of(stage);
    if (l->has_write && l->write.request == q) {
        l->write_listed = true;
        if (*l->write.sql) item.sql = activity_sql_of_write(arena, &l->write);
    }
    if (*item.waiting_for) item.state = (char *)"waiting";
    if (transaction) item.transaction = activity_format_id(arena, transaction);
    item.cancelled = request_is_interrupted(q);
    item.forwarded = stage == STAGE_FORWARDED;
    activity_add(l->c, &item);
}

static void activity_list_transaction(void *arg, const struct transaction_view *t)
{
    struct request_activity *c = arg;
    Rqlite__ActivityItem item = activity_item(c, t->id, "transaction", t->user);

    item.sql = activity_copy_text(c->arena, t->sql, strlen(t->sql),
                                  TRANSACTION_SQL_MAX - UTF8_MAX);
    item.elapsed_ms = t->elapsed_ms;
    item.state = (char *)(t->active ? "active" : "idle");
    item.lease = t->lease;
    if (t->blocked_by) {
        item.state = (char *)"waiting";
        item.waiting_for = (char *)activity_wait_of(STAGE_AWAITS_LOCK);
        item.blocked_by = activity_format_id(c->arena, t->blocked_by);
    }
    activity_add(c, &item);
}

/* A long write has no request after an election or a restart. Its ID is equal on all nodes. */
static uint64_t activity_id_of_write(const struct long_write *w)
{
    return sip_hash(w->index, "write", strlen("write")) | 1;
}

static bool activity_owns_write(const struct long_write *w, const char *user)
{
    return !user || (!w->request && *user && strcmp(w->user, user) == 0);
}

static void activity_list_write(struct request_activity *c, const struct long_write *w)
{
    Rqlite__ActivityItem item =
        activity_item(c, activity_id_of_write(w), "write", w->user);

    item.sql = activity_sql_of_write(c->arena, w);
    item.elapsed_ms = w->elapsed_ms;
    activity_add(c, &item);
}

/* Followers apply the same write, but leave it to their leader. */
static bool activity_find_write(struct node *n, struct long_write *out)
{
    return (state_is_leader(node_state(n)) || !state_has_leader(node_state(n))) &&
           verdicts_running(node_verdicts(n), out);
}

void activity_list_local(struct request_activity *c)
{
    struct router *router = c->base.router;
    const char *user = c->in.any_user ? NULL : c->in.user;
    struct listing l = {.c = c};

    l.has_write = activity_find_write(router->node, &l.write);
    if (!registry_visit(&router->registry, user, SHARD_ITEMS_MAX, activity_list_request,
                        &l))
        activity_warn(c, arena_printf(c->arena,
                                      "node %s: only the oldest requests are listed",
                                      router->o.id));
    if (l.has_write && !l.write_listed && activity_owns_write(&l.write, user))
        activity_list_write(c, &l.write);
    if (state_is_leader(node_state(router->node)))
        transactions_visit(serve_transactions(node_serve(router->node)), user,
                           activity_list_transaction, c);
}

/* --- reports -------------------------------------------------------------------------- */

/* All statements, because one that is cheap on every node may be costly in sum. */
static void activity_report_statements(struct request_activity *c,
                                       Rqlite__NodeReport *out)
{
    struct stats_report all;

    if (stats_report(c->base.router->o.stats, "", SIZE_MAX, c->arena, &all, NULL)) return;
    out->since_ns = all.since_ns;
    out->evicted = all.evicted;
    out->statements = arena_calloc(c->arena, all.n + 1, sizeof(void *));
    for (size_t i = 0; i < all.n && out->statements && c->in.any_user; i++) {
        struct stats_statement *s = &all.statements[i];
        Rqlite__StatementCounters m = RQLITE__STATEMENT_COUNTERS__INIT;

        m.id = s->id;
        m.sql = (ProtobufCBinaryData){s->len, (uint8_t *)s->sql};
        m.parameters = s->parameters;
        m.truncated = s->truncated;
        m.n_counters = STATS_COUNTERS;
        m.counters = s->counters;
        out->statements[out->n_statements++] = arena_dup(c->arena, &m, sizeof m);
    }
}

static void activity_report_timeline(struct request_activity *c, Rqlite__NodeReport *out)
{
    struct timeline *t = c->base.router->o.audit->timeline;
    const enum timeline_series series =
        c->in.topic == RQLITE__TOPIC__DAY_SAMPLES ? TIMELINE_DAY
        : c->in.topic == RQLITE__TOPIC__SAMPLES   ? TIMELINE_RECENT
                                                  : TIMELINE_FULL;
    const size_t n = timeline_lines(t, TIMELINE_EVENTS, c->arena, &out->events);
    struct timeline_entry e;

    for (size_t i = 0; i < n && timeline_parse(&e, out->events[i]); i++)
        if (c->in.any_user || (*c->in.user && e.user == fnv_text(FNV_BEGIN, c->in.user)))
            out->events[out->n_events++] = out->events[i];
    out->n_samples = timeline_lines(t, series, c->arena, &out->samples);
}

void activity_report_local(struct request_activity *c)
{
    const struct router_options *o = &c->base.router->o;
    Rqlite__NodeReport report = RQLITE__NODE_REPORT__INIT;

    report.node = (char *)o->id;
    if (c->in.topic == RQLITE__TOPIC__STATEMENT_COUNTERS)
        activity_report_statements(c, &report);
    else if (c->in.topic == RQLITE__TOPIC__RESET_COUNTERS)
        stats_reset(o->stats);
    else if (o->audit)
        activity_report_timeline(c, &report);
    activity_add_report(c, &report);
}

/* --- cancelling ----------------------------------------------------------------------- */

static bool activity_cancel_write(struct node *n, const char *user, uint64_t id)
{
    struct long_write w;

    return activity_find_write(n, &w) && activity_id_of_write(&w) == id &&
           activity_owns_write(&w, user) && verdicts_cancel(node_verdicts(n), w.index);
}

static void activity_cancel_first_attempt(void *node, const struct request *q)
{
    if (request_is_interrupted(q)) verdicts_cancel_first_attempt(node_verdicts(node), q);
}

void activity_cancel_local(struct request_activity *c)
{
    struct router *router = c->base.router;
    const char *user = c->in.any_user ? NULL : c->in.user;
    uint64_t id = activity_parse_id(c->in.id);
    enum registry_match match =
        registry_cancel(&router->registry, user,
                        *c->in.tag ? registry_tag_hash(c->in.tag, c->in.serial) : id);

    if (match != REGISTRY_NONE)
        (void)registry_visit(&router->registry, user, SIZE_MAX,
                             activity_cancel_first_attempt, router->node);
    if (match == REGISTRY_CANCELLED) serve_withdraw_cancelled(node_serve(router->node));
    c->out.forwarded = match == REGISTRY_FORWARDED;
    c->out.cancelled =
        match == REGISTRY_CANCELLED || activity_cancel_write(router->node, user, id) ||
        (id &&
         transactions_cancel(serve_transactions(node_serve(router->node)), user, id));
}
