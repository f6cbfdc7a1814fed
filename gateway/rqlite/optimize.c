/* SPDX-License-Identifier: MIT */
/* POST /db/optimize [sql#updating-planner-statistics]: PRAGMA optimize as an ordinary write. */
#include <inttypes.h>
#include <stdio.h>

#include "core/base/conn_settings.h"
#include "core/base/list.h"
#include "core/db/sql/figures.h"
#include "gateway/common/pack.h"
#include "gateway/rqlite/api.h"

enum { DEFAULT_LIMIT = 1000, ANALYZE_ALL_TABLES = 0x10002 };

static const struct api_endpoint endpoint = {API_OTHER, "optimize", API_JSON};

struct optimized { /* in the exchange's arena */
    struct row_sink sink;
    int64_t n_tables;
    struct why why;
};

static void optimize_on_written(struct row_sink *sink, int64_t id, int64_t n_tables,
                                uint64_t elapsed_ns)
{
    (void)id, (void)elapsed_ns;
    LIST_ITEM(sink, struct optimized, sink)->n_tables = n_tables;
}

static void optimize_on_failed(struct row_sink *sink, bool flag, const char *text,
                               size_t len)
{
    struct optimized *o = LIST_ITEM(sink, struct optimized, sink);

    (void)flag;
    (void)why_set(&o->why, ERR_SQL, "%.*s", (int)len, text);
}

static void optimize_respond(struct api_call *a)
{
    struct request *c = &a->c.base;
    const struct optimized *o = LIST_ITEM(c->sink, struct optimized, sink);
    struct buf body = {};

    if (!c->why.code) c->why = o->why;
    if (c->why.code) {
        errors_respond_failed(a->x, a->params, a->endpoint, c);
        return;
    }
    buf_printf(&body, "{\"tables_optimized\":%" PRId64 "}\n", o->n_tables);
    api_respond_json(a->x, API_JSON, &body);
    buf_fini(&body);
}

static struct blob *optimize_pack(int limit)
{
    Rqlite__Statement statement = RQLITE__STATEMENT__INIT, *statements = &statement;
    Rqlite__ExecuteRequest request = RQLITE__EXECUTE_REQUEST__INIT;
    char sql[40];

    snprintf(sql, sizeof sql, "PRAGMA optimize=%d",
             ANALYZE_ALL_TABLES | FIGURES_OPTIMIZE_ON_DEMAND);
    statement.sql = sql;
    request.statements = &statements;
    request.n_statements = 1;
    request.conn_settings =
        conn_settings_with(CONN_SETTINGS_NEW, CONN_ANALYSIS_LIMIT, limit);
    return pack_execute(&request, REQUEST_SPARE);
}

void api_optimize(struct http_exchange *x, const struct params *p)
{
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = null_row,
                                            .rows_end = null_rows_end,
                                            .written = optimize_on_written,
                                            .failed = optimize_on_failed,
                                            .request_failed = optimize_on_failed};
    int64_t limit = DEFAULT_LIMIT;

    if (api_refuse_tx(x, p, "/db/optimize")) return;
    if (params_integer(p, PARAM_limit, &limit, NULL) || limit < 0 || limit > INT32_MAX) {
        http_respond_text(x, 400, "limit must be an integer from 0 to 2147483647");
        return;
    }
    struct api_call *a = api_call_new(x, p, &endpoint, optimize_respond);

    if (!a) return;
    struct optimized *o = arena_calloc(&x->arena, 1, sizeof *o);

    a->c.execute.request = a->packed = optimize_pack((int)limit);
    if (!o || !a->packed) {
        http_respond_no_memory(x);
        api_call_end(a);
        return;
    }
    o->sink.ops = &ops;
    a->c.base.sink = &o->sink;
    /* The statement is the node's own, so the user needs no permission for SQL. */
    a->c.base.own_authority = true;
    x->grants = NULL;
    api_submit(a, REQUEST_EXECUTE);
}
