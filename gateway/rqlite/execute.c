/* SPDX-License-Identifier: MIT */
/* POST /db/execute [http-api#statements]. */
#include "core/base/metrics.h"
#include "gateway/rqlite/api.h"
#include "gateway/common/pack.h"
#include "gateway/rqlite/queue.h"

static const struct api_endpoint endpoint = {API_DATA, "Execute", API_JSON};

static void execute_answer(struct api_call *a)
{
    api_answer_results(a, a->c.base.raft_index);
}

void api_execute_options(Rqlite__ExecuteRequest *message, const struct params *p)
{
    message->transaction = params_has(p, PARAM_transaction);
    message->noparse = params_has(p, PARAM_noparse);
    message->no_keys = params_has(p, PARAM_nofk);
    message->conn_settings = p->conn_settings;
    message->db_timeout_ns = p->db_timeout_ns > 0 ? p->db_timeout_ns : 0;
    message->max_steps = request_max_steps(p->db_timeout_ns);
}

void api_execute(struct http_exchange *x, const struct params *p)
{
    Rqlite__ExecuteRequest message = RQLITE__EXECUTE_REQUEST__INIT;
    struct json_statements statements;
    struct api_call *a;

    if (params_has(p, PARAM_connection)) {
        api_connection(x, p, &endpoint, AUTH_EXECUTE);
        return;
    }
    if (params_has(p, PARAM_queue) && api_in_transaction(x, p)) {
        http_respond_text(x, 400, "queue cannot be used with tx");
        return;
    }
    if (params_has(p, PARAM_queue)) {
        if (!api_refuse_once(x, "queue")) queue_request(x, p);
        return;
    }
    if (!api_read_statements(x, p, &endpoint, true, &statements)) return;
    if (statements.received == 0) {
        api_refuse(x, p, &endpoint, 400, "no statements");
        return;
    }
    metrics_add(api_metrics(x), METRIC_http_execute_stmts_rx,
                (int64_t)statements.received);
    if (api_disallowed(x, p, &endpoint, &statements)) return;
    if (api_in_transaction(x, p)) {
        api_transact(x, p, &endpoint, &statements, true, false);
        return;
    }

    message.statements = statements.list;
    message.n_statements = statements.n;
    api_execute_options(&message, p);
    Rqlite__QueryRequest keyed = api_message(p, &statements, false);
    if (!api_once(x, &keyed)) return;
    message.once_key = keyed.once_key;
    message.once_print = keyed.once_print;
    message.once_serial = keyed.once_serial;

    a = api_call_new(x, p, &endpoint, execute_answer);
    if (!a) return;
    a->packed = http_afford(x, pack_statements_size(statements.list, statements.n))
                    ? pack_execute(&message, REQUEST_SPARE)
                    : NULL;
    if (!a->packed) {
        http_respond_no_memory(x);
        api_call_end(a);
        return;
    }
    a->c.execute.request = a->packed;
    a->c.base.once = a->c.base.must_log = keyed.once_key.len > 0;
    a->c.base.sink = api_call_sink(a);
    a->sql = arena_dup(&x->arena, &statements, sizeof statements);
    api_submit(a, REQUEST_EXECUTE);
}
