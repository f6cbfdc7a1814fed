/* SPDX-License-Identifier: MIT */
/* GET and POST /db/sql [http-api#statements]: nothing is rewritten, so it shows the text
 * as it is, or why it is no SQL. */
#include <string.h>

#include "core/base/list.h"
#include "gateway/rqlite/api.h"
#include "gateway/http/aside.h"

static const struct api_endpoint endpoint = {API_OTHER, "sql", API_JSON};

/* It may be twelve times as large as the request, and counts until it has been sent. */
struct sql_body { /* in the exchange's arena */
    struct aside aside;
    const struct api_call *call;
    struct buf buf;
    uint64_t held; /* what the exchange's share covered before */
};

static bool sql_may_hold(struct buf *b, size_t bytes)
{
    struct sql_body *body = LIST_ITEM(b, struct sql_body, buf);

    return bytes <= BUDGET_SMALL ||
           budget_share_cover(&body->aside.x->memory, body->held + bytes);
}

static void sql_write(struct aside *aside)
{
    struct sql_body *body = LIST_ITEM(aside, struct sql_body, aside);
    const struct api_call *a = body->call;
    const struct request_analyze *c = &a->c.analyze;
    struct json j;

    body->buf.may_hold = sql_may_hold;
    json_init(&j, &body->buf, params_has(a->params, PARAM_pretty));
    json_open(&j, '{');
    json_key(&j, "results");
    json_open(&j, '[');
    for (size_t i = 0; i < c->n && !buf_error(&body->buf); i++) {
        json_item(&j);
        json_open(&j, '{');
        json_key(&j, "original");
        json_put_cstring(&body->buf, c->sql[i]);
        json_key(&j, c->errors[i][0] ? "error" : "rewritten");
        json_put_cstring(&body->buf, c->errors[i][0] ? c->errors[i] : c->sql[i]);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    if (params_has(a->params, PARAM_timings)) {
        json_key(&j, "time");
        json_put_seconds(&body->buf, api_elapsed_ns(a->x));
    }
    json_close(&j, '}');
}

static void sql_respond(struct aside *aside)
{
    struct buf *body = &LIST_ITEM(aside, struct sql_body, aside)->buf;

    if (buf_error(body) == ERR_TOO_BIG) http_set_poor(aside->x, body->cap);
    if (buf_error(body))
        http_respond_no_memory(aside->x);
    else
        api_respond_json(aside->x, API_JSON, body);
    buf_fini(body);
}

static void sql_answer(struct api_call *a)
{
    enum { HERE_BYTES = 256 * 1024 }; /* take some milliseconds */
    struct http_exchange *x = a->x;
    struct sql_body *body = arena_alloc(&x->arena, sizeof *body);

    if (a->c.base.why.code) {
        errors_respond_failed(x, a->params, a->endpoint, &a->c.base);
    } else if (body == NULL) {
        http_respond_no_memory(x);
    } else {
        *body =
            (struct sql_body){.aside = {.x = x, .work = sql_write, .then = sql_respond},
                              .call = a,
                              .held = x->memory.held};
        buf_init(&body->buf, 0);
        if (x->bytes > HERE_BYTES) {
            aside_submit(x->thread->gateway->aside, &body->aside);
            return;
        }
        sql_write(&body->aside);
        sql_respond(&body->aside);
    }
}

void api_sql(struct http_exchange *x, const struct params *p)
{
    struct json_statements statements;
    const char **sql;
    char (*errors)[DB_SYNTAX_ERR_MAX];
    struct api_call *a;

    if (x->request.method == HTTP_GET) {
        struct param_text q = params_text(p, PARAM_q);
        struct why why;

        if (q.n == 0) {
            http_respond_text(x, 400, "query not specified");
            return;
        }
        if (json_statement_of_text(&statements, (char *)(uintptr_t)q.s, q.n, &x->arena,
                                   &why)) {
            http_respond_text(x, why.code == ERR_INVALID ? 400 : 500, why.text);
            return;
        }
    } else {
        if (!api_read_statements(x, p, &endpoint, false, &statements)) return;
        if (statements.received == 0) {
            api_refuse(x, p, &endpoint, 400, "no statements");
            return;
        }
    }
    sql = arena_alloc(&x->arena, statements.n * sizeof *sql);
    errors = arena_calloc(&x->arena, statements.n, sizeof *errors);
    if (!sql || !errors) {
        http_respond_no_memory(x);
        return;
    }
    for (size_t i = 0; i < statements.n; i++) sql[i] = statements.list[i]->sql;
    a = api_call_new(x, p, &endpoint, sql_answer);
    if (!a) return;
    a->c.analyze.sql = sql;
    a->c.analyze.n = statements.n;
    a->c.analyze.timeout_ns = p->db_timeout_ns > 0 ? (uint64_t)p->db_timeout_ns : 0;
    a->c.analyze.errors = errors;
    api_submit(a, REQUEST_ANALYZE);
}
