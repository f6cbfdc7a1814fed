/* SPDX-License-Identifier: MIT */
/* GET and DELETE /db/statements [activity#statement-statistics]. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/db/stats/stats.h"
#include "gateway/rqlite/api.h"

static const struct api_endpoint endpoint = {API_OTHER, "statements", API_JSON};

static void statements_add(struct doc *list, const struct stats_statement *s)
{
    struct doc *item = doc_add_object(list, NULL);

    if (item) item->keep_order = true;
    doc_addf(item, "id", "%016" PRIx64, s->id);
    doc_add_textn(item, "sql", s->sql, s->len);
    doc_add_uint(item, "parameters", s->parameters);
    if (s->truncated) doc_add_bool(item, "truncated", true);
    for (enum stats_counter i = 0; i < STATS_COUNTERS; i++) {
        if (stats_counter_is_time(i))
            doc_add_real(item, stats_counter_name(i), (double)s->counters[i] / 1e9);
        else
            doc_add_uint(item, stats_counter_name(i), s->counters[i]);
    }
}

/* 0 if it is absent or invalid. */
static size_t statements_limit(const struct params *p)
{
    struct param_text text = params_text(p, PARAM_limit);

    return strspn(text.s, "0123456789") == text.n ? strtoul(text.s, NULL, 10) : 0;
}

/* The statements of all nodes, one after the other. */
static struct stats_report statements_gather(const Rqlite__ActivityReply *reply,
                                             struct arena *arena)
{
    struct stats_report all = {};
    size_t n = 1;

    for (size_t i = 0; i < reply->n_reports; i++) n += reply->reports[i]->n_statements;
    all.statements = arena_calloc(arena, n, sizeof *all.statements);
    for (size_t i = 0; i < reply->n_reports && all.statements; i++) {
        const Rqlite__NodeReport *r = reply->reports[i];

        all.evicted += r->evicted;
        if (r->since_ns && (!all.since_ns || r->since_ns < all.since_ns))
            all.since_ns = r->since_ns;
        for (size_t k = 0; k < r->n_statements; k++) {
            const Rqlite__StatementCounters *m = r->statements[k];
            struct stats_statement *s = &all.statements[all.n++];

            *s = (struct stats_statement){.id = m->id,
                                          .sql = m->sql.data ? (const char *)m->sql.data
                                                             : "",
                                          .len = (uint32_t)m->sql.len,
                                          .parameters = (uint16_t)m->parameters,
                                          .truncated = m->truncated};
            for (size_t c = 0; c < m->n_counters && c < STATS_COUNTERS; c++)
                s->counters[c] = m->counters[c];
        }
    }
    return all;
}

static void statements_respond(struct api_call *a, const struct stats_report *report)
{
    const Rqlite__ActivityReply *reply = &a->c.activity.out;
    struct http_exchange *x = a->x;
    struct doc *root = doc_object(&x->arena), *list = doc_add_array(root, "statements");

    doc_add_bool(root, "enabled", report->since_ns != 0);
    if (report->since_ns) doc_add_time(root, "since", report->since_ns);
    if (!a->c.activity.in.any_user) doc_add_bool(root, "hidden", true);
    doc_add_uint(root, "evicted", report->evicted);
    for (size_t i = 0; i < report->n; i++) statements_add(list, &report->statements[i]);
    list = reply->n_warnings > 0 ? doc_add_array(root, "warnings") : NULL;
    for (size_t i = 0; i < reply->n_warnings; i++)
        doc_add_text(list, NULL, reply->warnings[i]);
    api_respond_doc(x, a->params, root);
}

static void statements_on_reports(struct api_call *a)
{
    const Rqlite__ActivityReply *reply = &a->c.activity.out;
    struct http_exchange *x = a->x;
    struct why why;

    if (a->c.base.why.code) {
        errors_respond_failed(x, a->params, &endpoint, &a->c.base);
        return;
    }
    struct stats_report report = statements_gather(reply, &x->arena);

    if (!report.statements) {
        http_respond_no_memory(x);
    } else if (x->request.method == HTTP_DELETE && reply->n_warnings > 0) {
        (void)why_set(&why, ERR_UNREACHABLE, "not all nodes were reset: %s",
                      reply->warnings[0]);
        http_respond_text(x, 503, why.text);
    } else if (x->request.method == HTTP_DELETE) {
        http_respond_empty(x, 204, NULL);
    } else if (stats_combine(&report, params_text(a->params, PARAM_sort).s,
                             statements_limit(a->params), &why)) {
        http_respond_text(x, 400, why.text);
    } else {
        statements_respond(a, &report);
    }
}

void api_statement_stats(struct http_exchange *x, const struct params *p)
{
    if (x->request.method == HTTP_DELETE)
        api_ask_reports(x, p, &endpoint, RQLITE__TOPIC__RESET_COUNTERS,
                        statements_on_reports);
    else if (params_has(p, PARAM_limit) && statements_limit(p) == 0)
        http_respond_text(x, 400, "limit must be a positive integer");
    else
        api_ask_reports(x, p, &endpoint, RQLITE__TOPIC__STATEMENT_COUNTERS,
                        statements_on_reports);
}
