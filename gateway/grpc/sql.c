/* SPDX-License-Identifier: MIT */
/* Database.Execute and Database.Query. */
#include <stdio.h>

#include "core/base/conn_settings.h"
#include "core/cluster/connection/plain_begin.h"
#include "core/cluster/connection/unused_temp.h"
#include "gateway/common/build.h"
#include "gateway/common/pack.h"
#include "gateway/common/slow.h"
#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"
#include "gateway/grpc/row_batch.h"
#include "gateway/grpc/statements.h"

struct sql_request {
    union { /* first */
        struct request base;
        struct request_query query;
        struct request_execute execute;
    };
    Rqlite__QueryRequest message;
    struct row_batch batch;
    bool may_write;
};

static void grpc_sql_put_session(struct row_batch *b)
{
    enum { RESPONSE_SESSION = 2, SESSION_TRANSACTION = 1, SESSION_SETTINGS };
    const struct sql_request *s = LIST_ITEM(b, struct sql_request, batch);
    char settings[CONN_SETTINGS_TEXT_MAX];
    size_t session = grpc_field_open(&b->out, RESPONSE_SESSION);

    conn_settings_format(settings, b->settings);
    if (s->base.kind == REQUEST_TRANSACT)
        grpc_put_string(&b->out, SESSION_TRANSACTION, s->query.tx);
    grpc_put_string(&b->out, SESSION_SETTINGS, settings);
    grpc_field_close(&b->out, session);
}

static void grpc_sql_done(struct grpc_call *c)
{
    struct sql_request *s = c->state;
    const struct why *why = &s->base.why;

    slow_log_outcome(c->x, &s->base, s->message.statements, s->message.n_statements,
                     s->batch.rows, &s->batch.summary);
    if (s->base.kind == REQUEST_EXECUTE) blob_unref(s->execute.request);
    if (why->code) {
        bool rolled_back = s->base.kind == REQUEST_TRANSACT && why->code == ERR_TOO_BIG;

        grpc_end(c, grpc_status_of(why->code, why->text, s->may_write && !rolled_back));
    } else {
        row_batch_finish(&s->batch, GRPC_SUCCESS, grpc_sql_put_session);
    }
    row_batch_fini(&s->batch);
}

static enum err grpc_sql_set_key(struct http_exchange *x, struct sql_request *s,
                                 ProtobufCBinaryData bytes, struct why *why)
{
    const char *key = arena_strndup(&x->arena, (const char *)bytes.data, bytes.len);
    const char *user, *password;

    if (!key) return ERR_NOMEM;
    if (strlen(key) != bytes.len || !build_key_is_valid(key))
        return why_set(why, ERR_INVALID,
                       "idempotency_key must be 1 to 255 printable ASCII characters");
    auth_credentials(x, &user, &password);
    s->base.once = s->base.must_log = true;
    return build_idempotent(&s->message, &x->arena, user, key) ? ERR_OK : ERR_NOMEM;
}

/* A user without the permission to query gets the equivalent of /db/execute. */
static enum err grpc_sql_write_only(struct http_exchange *x, struct sql_request *s)
{
    const Rqlite__QueryRequest *m = &s->message;
    Rqlite__ExecuteRequest write = RQLITE__EXECUTE_REQUEST__INIT;

    write.statements = m->statements;
    write.n_statements = m->n_statements;
    write.transaction = m->transaction;
    write.db_timeout_ns = m->db_timeout_ns;
    write.max_steps = request_max_steps(m->db_timeout_ns);
    write.once_key = m->once_key;
    write.once_print = m->once_print;
    write.conn_settings = m->conn_settings;

    if (!http_afford(x, pack_statements_size(m->statements, m->n_statements)))
        return ERR_NOMEM;
    s->base.kind = REQUEST_EXECUTE;
    s->execute.request = pack_execute(&write, REQUEST_SPARE);
    return s->execute.request ? ERR_OK : ERR_NOMEM;
}

/* Only ERR_INVALID sets why. */
static enum err grpc_sql_build(struct http_exchange *x, struct sql_request *s,
                               Rqlite__V1__Request *in, struct why *why)
{
    const char *token =
        in->session && *in->session->transaction ? in->session->transaction : NULL;
    bool interactive = in->begin || token,
         keyed = s->may_write && in->idempotency_key.len > 0;

    if (in->begin && token)
        return why_set(why, ERR_INVALID,
                       "begin is set, but a transaction is already open");
    if (interactive && keyed)
        return why_set(why, ERR_INVALID,
                       "idempotency_key cannot be used in an interactive transaction");
    if ((interactive || keyed) && auth_is_doubtful(x)) return ERR_UNAUTHORIZED;

    enum err e = grpc_statements_convert(&s->message, in, &x->arena, why);
    s->message.rows = s->may_write && (x->granted & AUTH_QUERY);
    if (!e && keyed) e = grpc_sql_set_key(x, s, in->idempotency_key, why);
    if (e) return e;
    if (s->may_write && !s->message.rows && !interactive)
        return grpc_sql_write_only(x, s);
    s->message.tx_reports_rollback = interactive;
    s->query.request = &s->message;
    s->query.arena = &x->arena;
    return !interactive || build_transact(&s->query, token, s->may_write) ? ERR_OK
                                                                          : ERR_NOMEM;
}

/* True: the call has ended, with the error as the first result. */
static bool grpc_sql_refuse(struct grpc_call *c, struct sql_request *s)
{
    const Rqlite__QueryRequest *m = &s->message;
    bool interactive = s->base.kind == REQUEST_TRANSACT;
    const char *error = m->conn_settings & CONN_DISCARD_TEMP
                            ? NULL
                            : unused_temp_check(m->statements, m->n_statements,
                                                interactive, &c->x->arena);

    if (!error && !interactive) error = plain_begin_check(m->statements, m->n_statements);
    if (!error) return false;
    if (interactive && !m->tx_opens)
        snprintf(s->query.tx, sizeof s->query.tx, "%s", m->tx);
    sink_failed(&s->batch.sink, UNUSED_TEMP_CODE, false, error, strlen(error));
    grpc_sql_done(c);
    return true;
}

static void grpc_sql(struct grpc_call *c, enum request_kind kind, enum metric received)
{
    Rqlite__V1__Request *in = c->message;
    struct sql_request *s = grpc_request_new(c, kind, sizeof *s);
    struct why why;

    if (!s) return;
    s->may_write = kind != REQUEST_QUERY;
    enum err e = grpc_sql_build(c->x, s, in, &why);
    if (e == ERR_NOMEM)
        http_respond_no_memory(c->x);
    else if (e == ERR_INVALID)
        grpc_fail(c, &why);
    else if (e && !auth_refuse_unseen(c->x))
        grpc_end(c,
                 GRPC_STATUS(UNAUTHENTICATED, REJECTED, "wrong user name or password"));
    if (e) return;
    metrics_add(c->x->thread->gateway->metrics, received, (int64_t)in->n_statements);
    row_batch_init(&s->batch, c, in->packed);
    s->batch.settings = s->message.conn_settings;
    s->base.sink = &s->batch.sink;
    s->base.identity.tag = in->tag;
    if (!grpc_sql_refuse(c, s)) grpc_submit(c, &s->base, grpc_sql_done);
}

void grpc_execute(struct grpc_call *c)
{
    grpc_sql(c, REQUEST_MIXED, METRIC_http_execute_stmts_rx);
}

void grpc_query(struct grpc_call *c)
{
    grpc_sql(c, REQUEST_QUERY, METRIC_http_query_stmts_rx);
}
