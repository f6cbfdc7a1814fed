/* SPDX-License-Identifier: MIT */
/* The parameter connection [http-api#connections]: an adapter to the connection layer. */
#include "core/base/base64.h"
#include "core/base/conn_settings.h"
#include "core/base/metrics.h"
#include "gateway/common/denial.h"
#include "gateway/common/slow.h"
#include "gateway/common/sql_call.h"
#include "gateway/rqlite/api.h"

struct json_call {
    struct sql_call sql;
    struct api_call *api;
    Rqlite__QueryRequest message;
    Rqlite__ConnectionOptions options;
};

/* --- responses ------------------------------------------------------------------------ */

static struct failure connection_failure(const struct json_call *c)
{
    return errors_classify(c->sql.call.why.code, c->sql.call.unknown, &c->api->sink);
}

static void connection_put_number(struct json *j, const char *key, int64_t value)
{
    json_key(j, key);
    json_put_int(j->out, value);
}

static void connection_put_bool(struct json *j, const char *key, bool value)
{
    json_key(j, key);
    json_put_bool(j->out, value);
}

static void connection_put_description(struct json *j, const struct connection_call *call)
{
    json_key(j, "description");
    json_open(j, '{');
    json_key(j, "parameters");
    json_open(j, '[');
    for (size_t i = 0; i < call->parameters.n; i++) {
        json_item(j);
        json_put_cstring(j->out,
                         call->parameters.names[i] ? call->parameters.names[i] : "");
    }
    json_close(j, ']');
    connection_put_bool(j, "read_only", call->read_only);
    json_close(j, '}');
}

static void connection_put(struct json *j, void *arg)
{
    const struct connection_call *call = &((struct json_call *)arg)->sql.call;
    const Rqlite__ConnectionState *s = &call->state;
    ProtobufCBinaryData state = state_encode(s, call->user, call->arena);
    const char *failure = connection_failure(arg).name;
    char settings[CONN_SETTINGS_TEXT_MAX];

    conn_settings_format(settings, s->settings);
    if (!state.data) j->out->error = ERR_NOMEM;
    if (call->in->describe) connection_put_description(j, call);
    json_key(j, "connection");
    json_open(j, '{');
    json_key(j, "state");
    buf_append_u8(j->out, '"');
    base64_encode(j->out, state.data, state.len, BASE64_URL | BASE64_NO_PADDING);
    buf_append_u8(j->out, '"');
    connection_put_bool(j, "autocommit", state_is_autocommit(s));
    connection_put_number(j, "last_insert_rowid", s->rowid);
    connection_put_number(j, "changes", s->changes);
    connection_put_number(j, "total_changes", s->total_changes);
    if (*settings) {
        json_key(j, "settings");
        json_put_cstring(j->out, settings);
    }
    if (state_is_read_only(s)) connection_put_bool(j, "read_only", true);
    if (s->temp) connection_put_bool(j, "has_temp", true);
    if (s->n_lost > 0) connection_put_bool(j, "temp_lost", true);
    if (call->final) connection_put_bool(j, "final", true);
    if (call->sqlite_code) connection_put_number(j, "sqlite_code", call->sqlite_code);
    if (failure) {
        json_key(j, "failure");
        json_put_cstring(j->out, failure);
    }
    json_close(j, '}');
}

static void connection_on_done(struct sql_call *s)
{
    struct json_call *c = LIST_ITEM(s, struct json_call, sql);
    struct api_call *a = c->api;
    const struct why *why = &s->call.why;
    struct json_envelope envelope = {
        .elapsed_ns = api_elapsed_ns(s->x), .put_more = connection_put, .arg = c};

    if (why->code) envelope.error = *why->text ? why->text : err_name(why->code);
    if (params_has(a->params, PARAM_raft_index)) envelope.raft_index = s->call.raft_index;
    slow_log(s->x, &s->call.request.base, c->message.statements, c->message.n_statements,
             a->sink.rows);
    api_respond_results(a,
                        (struct http_response){.status = connection_failure(c).status,
                                               .content_type = API_JSON},
                        &envelope);
    api_call_end(a);
}

/* --- requests ------------------------------------------------------------------------- */

static enum err connection_read_options(struct json_call *c, const char *list)
{
    Rqlite__ConnectionOptions *o = &c->options;
    protobuf_c_boolean complete = false, exact = false;
    const struct {
        const char *name;
        protobuf_c_boolean *flag;
    } flags[] = {{"abort", &o->abort},
                 {"close", &o->close},
                 {"complete", &complete},
                 {"concurrent", &o->concurrent},
                 {"describe", &c->message.describe},
                 {"detach", &o->detach},
                 {"exact", &exact},
                 {"retry", &o->retry},
                 {"transaction_temp", &o->transaction_temp},
                 {0}};

    while (*(list += strspn(list, ","))) {
        size_t len = strcspn(list, ","), i = 0;

        while (flags[i].name &&
               (strncmp(flags[i].name, list, len) != 0 || flags[i].name[len]))
            i++;
        if (!flags[i].name)
            return why_set(&c->sql.call.why, ERR_INVALID,
                           "unknown connection option \"%.*s\"", (int)len, list);
        *flags[i].flag = true;
        list += len;
    }
    if (complete) o->binding = RQLITE__CONNECTION_OPTIONS__BINDING__COMPLETE;
    if (exact) o->binding = RQLITE__CONNECTION_OPTIONS__BINDING__EXACT;
    return ERR_OK;
}

static enum err connection_read(struct json_call *c, const struct params *p)
{
    struct http_exchange *x = c->sql.x;
    struct param_text text = params_text(p, PARAM_connection);
    uint8_t *state = arena_calloc(&x->arena, 1, text.n);

    if (!state) return ERR_NOMEM;
    /* tx=- makes a node that would ignore the connection refuse the request. */
    if (params_has(p, PARAM_queue) ||
        (api_in_transaction(x, p) && strcmp(params_text(p, PARAM_tx).s, "-") != 0))
        return why_set(&c->sql.call.why, ERR_INVALID,
                       "connection cannot be used with queue or tx");
    ptrdiff_t len = base64_decode(state, text.n, text.s, text.n, BASE64_URL);

    /* Malformed text then fails the checksum. */
    c->options.state = (ProtobufCBinaryData){len > 0 ? (size_t)len : text.n, state};
    enum err e = connection_read_options(c, params_text(p, PARAM_connection_options).s);
    return e ? e : sql_call_start(&c->sql);
}

/* The token in a connection's state; "" if there is none. Errors are reported later. */
static const char *connection_token(struct http_exchange *x, struct param_text text)
{
    Rqlite__ConnectionState state;
    const char *user, *password;
    uint8_t *bytes = arena_alloc(&x->arena, text.n);
    ptrdiff_t len = bytes ? base64_decode(bytes, text.n, text.s, text.n, BASE64_URL) : 0;
    struct why why;

    auth_credentials(x, &user, &password);
    if (len <= 0 || state_decode(&state, (ProtobufCBinaryData){(size_t)len, bytes}, 0,
                                 user, &x->arena, &why))
        return "";
    return state.token;
}

void api_expect_upload(struct http_exchange *x)
{
    const char *header = http_header(&x->request, API_TX);
    struct params p;
    struct why why;

    if (params_parse(&p, x->request.query, &x->arena, &why)) return;
    if (params_has(&p, PARAM_connection))
        backend_expect(x, connection_token(x, params_text(&p, PARAM_connection)));
    else if (params_has(&p, PARAM_tx))
        backend_expect(x, params_text(&p, PARAM_tx).s);
    else if (header)
        backend_expect(x, header);
}

/* False: x has its response. */
static bool connection_prepare(struct json_call *c, const struct params *p,
                               uint32_t permissions)
{
    struct http_exchange *x = c->sql.x;
    const char *key;

    rqlite__connection_options__init(&c->options);
    c->message.connection = &c->options;
    if (!api_read_key(x, &key, &c->options.serial)) return false;
    if (key) c->options.id = (char *)key;
    if (auth_is_doubtful(x)) {
        if (!auth_refuse_unseen(x))
            http_respond_text(x, 401, "a connection needs the right password, or none");
        return false;
    }
    enum err e = connection_read(c, p);

    if (!e && (permissions & ~x->granted) &&
        (!connection_is_permitted(&c->sql.call) ||
         (c->sql.call.reads && !c->sql.call.may_read)))
        e = ERR_UNAUTHORIZED;
    if (e == ERR_UNAUTHORIZED)
        denial_respond(x, denial_missing_for_sql(&c->sql), API_JSON);
    else if (e == ERR_NOMEM)
        http_respond_no_memory(x);
    else if (e)
        http_respond_text(x, e == ERR_TOO_BIG ? 413 : 400, c->sql.call.why.text);
    return !e;
}

void api_connection(struct http_exchange *x, const struct params *p,
                    const struct api_endpoint *endpoint, uint32_t permissions)
{
    struct json_statements statements;

    if (x->request.method != HTTP_POST) {
        http_respond_text(x, 400, "a request with connection must be a POST");
        return;
    }
    if (!api_read_statements(x, p, endpoint, true, &statements)) return;
    struct json_call *c = arena_alloc(&x->arena, sizeof *c);

    if (!c) {
        http_respond_no_memory(x);
        return;
    }
    struct connection_call *call = &c->sql.call;

    c->message = api_message(p, &statements, false);
    sql_call_init(&c->sql, x, &c->message);
    call->may_read = x->granted & permissions & AUTH_QUERY;
    call->may_write = x->granted & permissions & AUTH_EXECUTE;
    call->write_needs = denial_missing(x, permissions & AUTH_EXECUTE, false);
    call->request.base.timeout_ns = p->timeout_ns;
    call->request.base.no_deadline = p->timeout_ns == 0;
    if (!connection_prepare(c, p, permissions) ||
        !(c->api = api_call_new(x, p, endpoint, NULL)))
        return;
    metrics_add(api_metrics(x),
                !call->may_write ? METRIC_http_query_stmts_rx
                : call->may_read ? METRIC_http_request_stmts_rx
                                 : METRIC_http_execute_stmts_rx,
                (int64_t)statements.received);
    c->api->connection = call;
    call->tag = c->api->c.base.identity.tag;
    call->sink = api_call_sink(c->api);
    sql_call_run(&c->sql, connection_on_done);
}
