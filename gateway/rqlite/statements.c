/* SPDX-License-Identifier: MIT */
/* GET and DELETE /db/statements [activity#statement-statistics]. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/db/stats/stats.h"
#include "gateway/json/json_doc.h"
#include "gateway/rqlite/api.h"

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

static void statements_respond(struct http_exchange *x, const struct stats_report *report,
                               bool pretty)
{
    struct doc *root = doc_object(&x->arena), *list = doc_add_array(root, "statements");
    struct buf body = {0};
    struct json json;

    doc_add_bool(root, "enabled", backend_of(x)->stats != NULL);
    if (report->since_ns) doc_add_time(root, "since", report->since_ns);
    doc_add_uint(root, "evicted", report->evicted);
    for (size_t i = 0; i < report->n; i++) statements_add(list, &report->statements[i]);
    if (arena_failed(&x->arena)) {
        http_respond_no_memory(x);
        return;
    }
    json_init(&json, &body, pretty);
    json_doc(&json, root);
    api_respond_json(x, API_JSON, &body);
    buf_fini(&body);
}

void api_statement_stats(struct http_exchange *x, const struct params *p)
{
    struct stats *stats = backend_of(x)->stats;
    struct param_text text = params_text(p, PARAM_limit);
    size_t limit = strspn(text.s, "0123456789") == text.n ? strtoul(text.s, NULL, 10) : 0;
    struct stats_report report;
    struct why why;

    if (x->request.method == HTTP_DELETE) {
        stats_reset(stats);
        http_respond_empty(x, 204, NULL);
    } else if (params_has(p, PARAM_limit) && limit == 0) {
        http_respond_text(x, 400, "limit must be a positive integer");
    } else if (!stats_report(stats, params_text(p, PARAM_sort).s, limit, &x->arena,
                             &report, &why)) {
        statements_respond(x, &report, params_has(p, PARAM_pretty));
    } else if (why.code == ERR_INVALID) {
        http_respond_text(x, 400, why.text);
    } else {
        http_respond_no_memory(x);
    }
}
