/* SPDX-License-Identifier: MIT */
/*
 * Connections. The server interprets the SQL; the client only carries the opaque state from each
 * response to the next request. Every attempt of a call sends the same state and serial.
 */
#include <event2/buffer.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "clients/c/internal.h"
#include "core/base/pb.h"
#include "core/base/rand.h"
#include "proto/cluster.pb-c.h"

enum {
    CLOSE_MS = 1000, /* otherwise the leader frees the resources when they expire */
    FLAGS = RQLITE_CONN_CONCURRENT | RQLITE_CONN_TRANSACTION_TEMP
};

struct rqlite_conn {
    struct rqlite *db;
    struct list link; /* db->connections */
    unsigned flags;
    char id[33];
    _Atomic uint64_t serial, interrupted; /* the latter: the serial to cancel */
    struct blob *state;                   /* NULL: a new connection */
    bool abort;                           /* state may lack the effects of a call */
    Rqlite__ConnectionResult last;        /* without its state */

    struct rqlite_call *call; /* in progress, or NULL */
    struct blob *next_state;  /* the latest that it has received, or NULL */
    bool changes_rows;        /* it may change the counters */
    bool responded;           /* the current attempt has received a state, */
    struct why failure;       /* and this with it */
};

/* A QueryRequest with only the field connection. Appended to another, it merges with it. */
static struct blob *conn_pack_options(struct rqlite_conn *conn, bool retry, bool close)
{
    Rqlite__ConnectionOptions o = RQLITE__CONNECTION_OPTIONS__INIT;
    Rqlite__QueryRequest m = RQLITE__QUERY_REQUEST__INIT;

    if (conn->state) o.state = (ProtobufCBinaryData){conn->state->len, conn->state->data};
    o.id = conn->id;
    o.serial = conn->serial;
    o.retry = retry;
    o.abort = conn->abort;
    o.close = close;
    o.concurrent = (conn->flags & RQLITE_CONN_CONCURRENT) != 0;
    o.transaction_temp = (conn->flags & RQLITE_CONN_TRANSACTION_TEMP) != 0;
    m.connection = &o;
    return pb_pack(&m.base, 0);
}

/* --- attempts ------------------------------------------------------------------------- */

size_t conn_state_size(const struct rqlite_conn *conn)
{
    return conn && conn->state ? conn->state->len : 0;
}

bool conn_attempt(struct rqlite_call *c, struct evbuffer *packed)
{
    struct blob *options = conn_pack_options(c->conn, c->doubt, false);
    bool added = options && evbuffer_add(packed, options->data, options->len) == 0;

    blob_unref(options);
    c->conn->responded = false;
    c->conn->failure.code = ERR_OK;
    return added;
}

bool conn_on_message(struct rqlite_call *c, const Rqlite__Results *m)
{
    struct rqlite_conn *conn = c->conn;
    const Rqlite__Status *s = m->status;

    if (!m->connection) return true;
    struct blob *state = blob_copy(m->connection->state.data, m->connection->state.len);

    if (!state) {
        call_end(c, RQLITE_NOMEM, true, "out of memory");
        return false;
    }
    blob_unref(conn->next_state);
    conn->next_state = state;
    conn->last = *m->connection;
    conn->last.state = (ProtobufCBinaryData){0};
    conn->responded = true;
    if (!s || s->code == 0) return true;
    (void)why_set(&conn->failure, net_err_of(s->code, s->reason, strlen(s->reason)), "%s",
                  s->text);
    return false;
}

bool conn_handle_failure(struct rqlite_call *c, const struct net_result *result)
{
    const struct rqlite_conn *conn = c->conn;
    bool reported = conn->failure.code != ERR_OK;
    const struct why *why = reported ? &conn->failure : &result->why;
    enum err e = why->code;

    if (!e) return false;
    bool lost = !reported && !net_channel_up(c->node->channel);
    bool rejected = result->not_run || e == ERR_UNSUPPORTED || e == ERR_UNAUTHORIZED;

    /* The leader reports these only if no attempt has committed the transaction. */
    if (e == ERR_ABORTED || e == ERR_LOCKED) c->doubt = false;
    c->doubt |= reported ? conn->last.unknown != 0 : !rejected;
    (void)client_set_error(
        &c->last, code_of(e), "%s%s", why->text,
        e == ERR_UNSUPPORTED && !reported
            ? "; connections need a newer version: upgrade the servers first"
            : "");
    if (lost && c->last.code == RQLITE_FAILED) c->last.code = RQLITE_UNREACHABLE;
    if (e == ERR_LEADERSHIP_LOST && !c->doubt) c->last.code = RQLITE_NO_LEADER;
    bool transient = lost || call_transient(e) || e == ERR_LEADERSHIP_LOST;

    if (transient && e != ERR_BUSY) nodes_failed(c->node);
    if (!transient || c->begun || (reported && conn->last.final)) {
        call_end(c, c->last.code, c->doubt, c->last.text);
    } else {
        c->any_node &= lost;
        answer_again(&c->answer);
        call_place_later(c);
    }
    return true;
}

void conn_on_end(struct rqlite_call *c)
{
    struct rqlite_conn *conn = c->conn;

    if (conn->next_state) {
        blob_unref(conn->state);
        conn->state = conn->next_state;
        conn->next_state = NULL;
    }
    bool missed = c->error.unknown && (conn->changes_rows || !conn->last.autocommit);

    conn->abort = !conn->responded && (conn->abort || missed);
    conn->call = NULL;
    c->conn = NULL;
}

/* --- interrupts ----------------------------------------------------------------------- */

/* The cancelled call reports the outcome. */
static void conn_on_cancel_done(struct net_request *r, const struct net_result *result)
{
    (void)r, (void)result;
}

void conn_check_interrupt(struct rqlite_call *c)
{
    static const struct net_request_events events = {.on_done = conn_on_cancel_done};

    if (!c->conn || c->conn->interrupted != c->conn->serial) return;
    Rqlite__ActivityRequest m = RQLITE__ACTIVITY_REQUEST__INIT;
    const struct net_request_options o = {
        .service = &net_service_database,
        .method = NET_DATABASE_ACTIVITY,
        .message = &m.base,
        .meta = {.user = c->db->user, .password = c->db->password},
        .events = &events};
    struct net_request *request;
    struct why why;

    m.tag = c->conn->id;
    m.serial = c->conn->serial;
    if (!c->request || net_request_start(&request, c->node->channel, &o, &why))
        rqlite_cancel(c);
}

void rqlite_conn_interrupt(struct rqlite_conn *conn)
{
    conn->interrupted = conn->serial;
    loop_interrupt_connections(conn->db);
}

/* --- calls ---------------------------------------------------------------------------- */

enum rqlite_code rqlite_conn_run(struct rqlite_call **out, struct rqlite_conn *conn,
                                 const struct rqlite_request *request,
                                 struct rqlite_error *error)
{
    struct blob *packed;

    *out = NULL;
    if (conn->call)
        return client_set_error(
            error, RQLITE_INVALID,
            "the connection has a call in progress; read it to its end, or free it");
    enum rqlite_code code = request_pack(&packed, conn->db, CALL_RUN, request, error);

    if (!code) code = client_new_call(out, conn->db, CALL_RUN, packed, request, error);
    if (code) return code;
    conn->serial++;
    conn->responded = false;
    conn->changes_rows = request_may_change_rows(request);
    conn->last.sqlite_code = 0;
    conn->call = *out;
    conn->call->conn = conn;
    conn->call->any_node = conn->last.autocommit && (request->level == RQLITE_NONE ||
                                                     request->level == RQLITE_AUTO);
    if (conn->last.autocommit &&
        (!request_only_reads(request) || request->level == RQLITE_STRONG))
        counters_place_in_order(conn->call);
    else
        call_place(conn->call);
    loop_changed(conn->db);
    return RQLITE_OK;
}

enum rqlite_code rqlite_conn_exec(struct rqlite_conn *conn, const char *sql,
                                  const struct rqlite_param *params, size_t n_params,
                                  struct rqlite_error *error)
{
    const struct rqlite_statement s = {sql, params, n_params};
    const struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_call *call;

    if (conn->db->telling) return client_cannot_wait(error);
    enum rqlite_code code = rqlite_conn_run(&call, conn, &r, error);

    return code ? code : client_finish(call, NULL, error);
}

int64_t rqlite_conn_last_insert_rowid(const struct rqlite_conn *conn)
{
    return conn->last.last_insert_rowid;
}

int64_t rqlite_conn_changes(const struct rqlite_conn *conn)
{
    return conn->last.changes;
}

int64_t rqlite_conn_total_changes(const struct rqlite_conn *conn)
{
    return conn->last.total_changes;
}

bool rqlite_conn_get_autocommit(const struct rqlite_conn *conn)
{
    return conn->last.autocommit;
}

int rqlite_conn_extended_errcode(const struct rqlite_conn *conn)
{
    return (int)conn->last.sqlite_code;
}

/* --- opening and closing -------------------------------------------------------------- */

enum rqlite_code rqlite_conn_open(struct rqlite_conn **out, struct rqlite *db,
                                  unsigned flags, struct rqlite_error *error)
{
    *out = NULL;
    if (flags & ~(unsigned)FLAGS)
        return client_set_error(error, RQLITE_INVALID, "unknown connection flags: %#x",
                                flags);
    struct rqlite_conn *conn = *out = malloc(sizeof *conn);

    if (!conn) return client_set_error(error, RQLITE_NOMEM, "out of memory");
    *conn = (struct rqlite_conn){.db = db, .flags = flags, .last.autocommit = true};
    snprintf(conn->id, sizeof conn->id, "%016" PRIx64 "%016" PRIx64, rand_entropy(),
             rand_entropy());
    list_push_back(&db->connections, &conn->link);
    return client_set_error(error, RQLITE_OK, "%s", "");
}

/* Returns the call that frees the leader's resources, or NULL. */
static struct rqlite_call *conn_free(struct rqlite_conn *conn)
{
    const struct rqlite_request r = {.timeout_ms = CLOSE_MS, .on_ready = client_discard};
    struct rqlite_call *c = NULL;
    struct blob *packed = NULL;

    if (conn->call) rqlite_cancel(conn->call);
    conn->serial++;
    if (!conn->last.autocommit || conn->last.has_temp)
        packed = conn_pack_options(conn, false, true);
    if (packed && !client_new_call(&c, conn->db, CALL_RUN, packed, &r, NULL)) {
        c->writes_data = false;
        call_place(c);
        loop_changed(conn->db);
    }
    list_remove(&conn->link);
    blob_unref(conn->state);
    free(conn);
    return c;
}

void rqlite_conn_close(struct rqlite_conn *conn)
{
    if (conn) client_await_discarded(conn_free(conn));
}

void conn_close_all(struct rqlite *db)
{
    for (struct list *l; (l = list_pop_front(&db->connections));)
        (void)conn_free(LIST_ITEM(l, struct rqlite_conn, link));
}
