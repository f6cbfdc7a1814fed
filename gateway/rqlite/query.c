/* SPDX-License-Identifier: MIT */
/* GET and POST /db/query, POST /db/request [http-api#statements]: a request that may
 * write differs from one that may not in one field and in whom it is given to.  So does
 * one that is part of a transaction, also if it came by /db/execute. */
#include <stdio.h>
#include <string.h>

#include "core/base/metrics.h"
#include "gateway/common/build.h"
#include "gateway/common/denial.h"
#include "gateway/rqlite/api.h"

static const struct api_endpoint query_endpoint = {API_DATA, "query", API_JSON};
static const struct api_endpoint request_endpoint = {API_DATA, "Request", API_JSON};

static void query_answer(struct api_call *a)
{
    api_answer_results(a, a->c.base.raft_index);
}

Rqlite__QueryRequest api_message(const struct params *p,
                                 const struct json_statements *statements, bool rows)
{
    Rqlite__QueryRequest m = RQLITE__QUERY_REQUEST__INIT;

    m.rows = rows;
    m.statements = statements->list;
    m.n_statements = statements->n;
    m.transaction = params_has(p, PARAM_transaction);
    m.noparse = params_has(p, PARAM_noparse);
    m.no_keys = params_has(p, PARAM_nofk);
    m.qualify_columns = params_has(p, PARAM_qualify_columns);
    m.level = p->level;
    m.busy_timeout_ns = p->busy_timeout_ns;
    m.conn_settings = p->conn_settings;
    m.freshness_ns = p->freshness_ns;
    m.freshness_strict = params_has(p, PARAM_freshness_strict);
    m.linearizable_timeout_ns = p->linearizable_timeout_ns;
    m.db_timeout_ns = p->db_timeout_ns > 0 ? p->db_timeout_ns : 0;
    return m;
}

/* NULL: x is answered. */
static struct api_call *query_prepare(struct http_exchange *x, const struct params *p,
                                      const struct api_endpoint *endpoint,
                                      const struct json_statements *statements, bool rows)
{
    Rqlite__QueryRequest *m = arena_alloc(&x->arena, sizeof *m);
    struct api_call *a = m ? api_call_new(x, p, endpoint, query_answer) : NULL;

    if (!m) http_respond_no_memory(x);
    if (!a) return NULL;
    *m = api_message(p, statements, rows);
    a->c.query.request = m;
    a->c.query.arena = &x->arena;
    a->c.base.sink = api_call_sink(a);
    a->sql = arena_dup(&x->arena, statements, sizeof *statements);
    return a;
}

bool api_in_transaction(const struct http_exchange *x, const struct params *p)
{
    return params_has(p, PARAM_tx) || http_header(&x->request, API_TX);
}

const char *api_transaction_token(const struct http_exchange *x, const struct params *p)
{
    const char *name = params_has(p, PARAM_tx) ? params_text(p, PARAM_tx).s
                                               : http_header(&x->request, API_TX);

    return name && *name && strcmp(name, "new") != 0 ? name : NULL;
}

bool api_refuse_tx(struct http_exchange *x, const struct params *p, const char *what)
{
    char text[120];

    if (params_has(p, PARAM_connection))
        snprintf(text, sizeof text, "%s cannot use a connection: remove that parameter",
                 what);
    else if (api_in_transaction(x, p))
        snprintf(text, sizeof text, "%s cannot be part of a transaction: leave out tx",
                 what);
    else
        return false;
    http_respond_text(x, 400, text);
    return true;
}

/* True: x is answered. */
static bool query_refuse_in_transaction(struct http_exchange *x, const struct params *p)
{
    if (api_refuse_once(x, "tx: a transaction's requests can be repeated as they are"))
        return true;
    if (params_has(p, PARAM_nofk))
        http_respond_text(x, 400, "nofk cannot be used with tx");
    else if (!auth_is_doubtful(x))
        return false;
    else if (!auth_refuse_unseen(x)) /* with the right password it would be another's */
        http_respond_text(x, 401, "a transaction needs the right password, or none");
    return true;
}

void api_transact(struct http_exchange *x, const struct params *p,
                  const struct api_endpoint *endpoint,
                  const struct json_statements *statements, bool writes, bool rows)
{
    struct api_call *a;

    if (query_refuse_in_transaction(x, p)) return;
    a = query_prepare(x, p, endpoint, statements, rows);
    if (a && build_transact(&a->c.query, api_transaction_token(x, p), writes)) {
        api_submit(a, REQUEST_TRANSACT);
    } else if (a) {
        http_respond_no_memory(x);
        api_call_end(a);
    }
}

void api_query(struct http_exchange *x, const struct params *p)
{
    struct json_statements statements = {0};
    struct api_call *a;

    if (params_has(p, PARAM_connection)) {
        api_connection(x, p, &query_endpoint, AUTH_QUERY);
        return;
    }
    if (x->request.method == HTTP_GET) {
        struct param_text q = params_text(p, PARAM_q);
        struct why why;

        if (q.n > 0 && json_statement_of_text(&statements, (char *)(uintptr_t)q.s, q.n,
                                              &x->arena, &why)) {
            http_respond_text(x, why.code == ERR_INVALID ? 400 : 500, why.text);
            return;
        }
    } else {
        if (!api_read_statements(x, p, &query_endpoint, true, &statements)) return;
        if (statements.received == 0) {
            api_refuse(x, p, &query_endpoint, 400, "no statements");
            return;
        }
    }
    metrics_add(api_metrics(x), METRIC_http_query_stmts_rx, (int64_t)statements.received);
    if (api_disallowed(x, p, &query_endpoint, &statements)) return;
    if (api_in_transaction(x, p)) {
        api_transact(x, p, &query_endpoint, &statements, false, false);
        return;
    }
    a = query_prepare(x, p, &query_endpoint, &statements, false);
    if (a) api_submit(a, REQUEST_QUERY);
}

void api_request(struct http_exchange *x, const struct params *p)
{
    struct json_statements statements;
    struct api_call *a;

    if (params_has(p, PARAM_connection)) {
        api_connection(x, p, &request_endpoint, AUTH_QUERY | AUTH_EXECUTE);
        return;
    }
    if (~x->granted & (AUTH_QUERY | AUTH_EXECUTE)) { /* see route_has_connection() */
        denial_respond(x, denial_missing(x, AUTH_QUERY | AUTH_EXECUTE, false), API_JSON);
        return;
    }
    if (!api_read_statements(x, p, &request_endpoint, false, &statements)) return;
    if (statements.received == 0) {
        api_refuse(x, p, &request_endpoint, 400, "no statements");
        return;
    }
    metrics_add(api_metrics(x), METRIC_http_request_stmts_rx,
                (int64_t)statements.received);
    if (api_disallowed(x, p, &request_endpoint, &statements)) return;
    if (api_in_transaction(x, p)) {
        api_transact(x, p, &request_endpoint, &statements, true, true);
        return;
    }
    a = query_prepare(x, p, &request_endpoint, &statements, true);
    if (!a) return;
    if (!api_once(x, a->c.query.request)) {
        api_call_end(a);
        return;
    }
    a->c.base.once = a->c.base.must_log = a->c.query.request->once_key.len > 0;
    api_submit(a, REQUEST_MIXED);
}
