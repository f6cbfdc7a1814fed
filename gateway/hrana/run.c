/* SPDX-License-Identifier: MIT */
/*
 * Executes a pipeline step by step, and tracks the stream's transaction:
 *
 *     none --BEGIN--> open --a request fails--> aborted
 *     open, aborted --COMMIT, ROLLBACK, close--> none
 *
 * An aborted transaction rejects every statement, so none can run outside of it. A failed
 * BEGIN or whole transaction is aborted without a token, which ends with the pipeline.
 */
#include <inttypes.h>
#include <stdio.h>

#include "core/base/conn_settings.h"
#include "core/base/metrics.h"
#include "core/base/rand.h"
#include "gateway/common/build.h"
#include "gateway/common/slow.h"
#include "gateway/hrana/batch.h"
#include "gateway/hrana/call.h"
#include "gateway/hrana/cascade.h"
#include "gateway/hrana/errors.h"

#define ABORTED                                                                          \
    HRANA_LOCKED                                                                         \
    ": the transaction was aborted and nothing was applied; retry it from BEGIN"
#define FIXED(text)                                                                      \
    {                                                                                    \
        .base = PROTOBUF_C_MESSAGE_INIT(&rqlite__statement__descriptor),                 \
        .sql = (char *)(text)                                                            \
    }

static Rqlite__Statement cascade_sql = FIXED(CASCADE_ANY_QUERY);
static Rqlite__Statement commit_sql = FIXED("COMMIT");
static Rqlite__Statement rollback_sql = FIXED("ROLLBACK");
static Rqlite__Statement rowid_sql = FIXED("SELECT last_insert_rowid()");
static Rqlite__Statement sentinel_sql = FIXED("SELECT 1");

static void run_on_done(struct request *q);

static void run_end_transaction(struct hrana_stream *s)
{
    s->token[0] = '\0';
    s->aborted = s->inserted = false;
    s->n_savepoints = 0;
    s->settings = conn_settings_with(s->settings, CONN_DEFER_FOREIGN_KEYS, CONN_UNSET);
}

/* --- database requests ---------------------------------------------------------------- */

static void run_prepare(struct hrana_call *c, enum hrana_action action, size_t n_steps)
{
    c->action = action;
    hrana_results_init(c, n_steps);
    rqlite__query_request__init(&c->message);
    c->message.conn_settings = c->pipeline.stream.settings;
    c->message.rows = action != HRANA_DO_READ && action != HRANA_DO_FIND_CASCADE &&
                      (c->x->granted & AUTH_EXECUTE);
    c->message.statements = (Rqlite__Statement **)arena_calloc(
        &c->x->arena, 2 * n_steps + 1, sizeof(Rqlite__Statement *));
    c->query = (struct request_query){
        .base = {.kind = REQUEST_QUERY, .done = run_on_done, .sink = &c->results.sink},
        .request = &c->message,
        .arena = &c->x->arena};
}

static void run_add(struct hrana_call *c, Rqlite__Statement *statement)
{
    if (c->message.statements)
        c->message.statements[c->message.n_statements++] = statement;
}

static void run_add_step(struct hrana_call *c, struct hrana_statement *s,
                         bool after_insert)
{
    struct hrana_stream *stream = &c->pipeline.stream;

    /* SQLite ignores this PRAGMA in a transaction, and a later DROP would cascade. */
    if (s->verb == HRANA_KEYS_ON || s->verb == HRANA_KEYS_OFF)
        stream->keys_off_ignored =
            s->verb == HRANA_KEYS_OFF &&
            conn_settings_get(stream->settings, CONN_FOREIGN_KEYS) != 0;
    if (c->action == HRANA_DO_ATOMIC || c->action == HRANA_DO_WRITE)
        c->message.no_keys |= stream->keys_off_ignored && s->verb == HRANA_DROP;
    if (!after_insert) statement_set_rowid(s, stream->last_rowid, &c->x->arena);
    run_add(c, &s->message);
    if (hrana_needs_rowid_query(c, s)) run_add(c, &rowid_sql);
}

/* With a key, the router can resend a forwarded write to the next leader. */
static bool run_make_idempotent(struct hrana_call *c)
{
    struct hrana_sender *s = &c->sender;
    struct buf *idle = c->idle_senders;

    if (s->serial == 0 && idle->len > 0) {
        idle->len -= sizeof *s;
        memcpy(s, idle->data + idle->len, sizeof *s);
    } else if (s->serial == 0) {
        snprintf(s->key, sizeof s->key, "%016" PRIx64 "%016" PRIx64, rand_entropy(),
                 rand_entropy());
    }
    c->query.base.once = true;
    c->message.once_serial = ++s->serial;
    return build_idempotent(&c->message, &c->x->arena, c->user, s->key);
}

/* Like all functions that start a step, returns whether a request is now in flight. */
static bool run_submit(struct hrana_call *c)
{
    bool ok = !arena_failed(&c->x->arena);

    if (c->message.rows) c->query.base.kind = REQUEST_MIXED;
    c->message.tx_reports_rollback = true;
    c->query.base.no_deadline = true;
    if (ok && c->action >= HRANA_DO_OPEN)
        ok = build_transact(&c->query,
                            c->action == HRANA_DO_OPEN ? NULL : c->pipeline.stream.token,
                            c->message.rows);
    else if (ok && c->message.rows && !router_is_leader(backend_of(c->x)->router))
        ok = run_make_idempotent(c);
    if (ok) {
        backend_submit(c->x, &c->query.base);
    } else {
        c->message.n_statements = 0; /* their SQL may be missing */
        why_set(&c->query.base.why, ERR_BUSY, "the request exceeds -http-max-memory");
        run_on_done(&c->query.base);
    }
    return true;
}

static bool run_single(struct hrana_call *c, enum hrana_action action,
                       struct hrana_statement *s)
{
    run_prepare(c, action, 1);
    run_add_step(c, s, c->pipeline.stream.inserted);
    return run_submit(c);
}

/* n steps from BEGIN through COMMIT, as one log entry or one read. */
static bool run_atomic(struct hrana_call *c, struct hrana_step *steps, size_t n)
{
    bool inserted = false, writes = false;
    struct hrana_position start = c->encoder.at;

    encode_success(&c->encoder, 0, NULL);
    run_prepare(c, HRANA_DO_ATOMIC, n - 2);
    c->results.start = start;
    for (size_t i = 1; i + 1 < n; i++) {
        struct hrana_statement *s = &steps[i].statement;

        run_add_step(c, s, inserted);
        inserted |= s->verb == HRANA_INSERT;
        writes |= s->verb != HRANA_SELECT;
    }
    run_add(c, &sentinel_sql); /* shows whether the transaction ran to its end */
    c->message.transaction = true;
    c->message.rows &= writes;
    return run_submit(c);
}

static bool run_discard(struct hrana_call *c)
{
    if (!*c->pipeline.stream.token) {
        run_end_transaction(&c->pipeline.stream);
        return false;
    }
    run_prepare(c, HRANA_DO_DISCARD, 0);
    run_add(c, &rollback_sql);
    return run_submit(c);
}

/* --- starting a step ------------------------------------------------------------------ */

static bool run_succeed(struct hrana_call *c)
{
    encode_success(&c->encoder, 0, NULL);
    return false;
}

static bool run_fail(struct hrana_call *c, const char *code, const char *message)
{
    encode_failure(&c->encoder, (struct hrana_error){code, message, NULL});
    return false;
}

/* Some migration tools send PRAGMA foreign_keys=OFF alone on a stream, where it has no
 * effect. It must fail if their DROP TABLE could then change child rows. */
static bool run_find_cascade(struct hrana_call *c)
{
    run_prepare(c, HRANA_DO_FIND_CASCADE, 0);
    run_add(c, &cascade_sql);
    return run_submit(c);
}

static bool run_report_cascade(struct hrana_call *c)
{
    if (c->results.rows == 0) return run_succeed(c);
    return run_fail(c, "SQLITE_MISUSE",
                    "PRAGMA foreign_keys=OFF has no effect on a connection that closes "
                    "right after it, and ON DELETE actions would still run; use "
                    "migrate(), executeMultiple() or drizzle-kit's turso dialect");
}

/* An open transaction cannot turn foreign keys off. If it tried to, DROP TABLE runs only
 * after a check that no child rows are at risk. */
static bool run_plan_drop(struct hrana_call *c, const struct hrana_statement *s)
{
    buf_clear(&c->script);
    run_prepare(c, HRANA_DO_PLAN_DROP, 0);
    run_add(c, cascade_query(s, &c->x->arena));
    return run_submit(c);
}

static bool run_check_drop(struct hrana_call *c)
{
    buf_append_u8(&c->script, 0);
    if (buf_error(&c->script)) return run_fail(c, "SQLITE_NOMEM", "out of memory");
    c->drop_check = (Rqlite__Statement)FIXED(c->script.data);
    run_prepare(c, HRANA_DO_CHECK_DROP, 0);
    run_add(c, &c->drop_check);
    return run_submit(c);
}

static bool run_drop(struct hrana_call *c, struct hrana_statement *s)
{
    if (c->results.rows == 0) return run_single(c, HRANA_DO_CONTINUE, s);
    return run_fail(c, "SQLITE_MISUSE",
                    "DROP TABLE was not executed: it would delete or change child rows, "
                    "because PRAGMA foreign_keys=OFF has no effect inside a transaction; "
                    "roll back, then send the PRAGMA before BEGIN or use migrate()");
}

static bool run_plan_rebuild(struct hrana_call *c, struct hrana_statement *s)
{
    const struct hrana_stream *stream = &c->pipeline.stream;

    if (!*stream->token || conn_settings_get(stream->settings, CONN_FOREIGN_KEYS) != 0)
        return run_fail(
            c, "SQLITE_ERROR",
            "ALTER COLUMN rebuilds the table; run it with migrate(), or after "
            "PRAGMA foreign_keys=OFF and BEGIN");
    buf_clear(&c->script);
    s->message.sql = alter_column_query(s->alter_column, &c->x->arena);
    run_prepare(c, HRANA_DO_PLAN, 0);
    run_add(c, &s->message);
    return run_submit(c);
}

static bool run_rebuild(struct hrana_call *c, struct hrana_statement *s)
{
    char message[256];

    buf_append_u8(&c->script, 0);
    if (buf_error(&c->script)) return run_fail(c, "SQLITE_NOMEM", "out of memory");
    if (c->script.len == 1) {
        snprintf(message, sizeof message, "no such column: %s.%s", s->alter_column->table,
                 s->alter_column->column);
        return run_fail(c, "SQLITE_ERROR", message);
    }
    s->message.sql = (char *)c->script.data;
    run_prepare(c, HRANA_DO_CONTINUE, 1);
    run_add(c, &s->message);
    c->message.transaction = true; /* a savepoint */
    return run_submit(c);
}

static bool run_commit(struct hrana_call *c)
{
    struct hrana_stream *stream = &c->pipeline.stream;
    char *number = strchr(stream->token, '.');

    if (!number || !number[1]) {
        run_end_transaction(stream);
        return run_fail(c, "SQLITE_BUSY", ABORTED);
    }
    /* With a stale request number, the leader does not commit, but it still reports an
     * earlier COMMIT whose response the client missed. */
    if (stream->aborted) memcpy(number, ".0", sizeof ".0");
    run_prepare(c, HRANA_DO_COMMIT, 1);
    run_add(c, &commit_sql);
    return run_submit(c);
}

/* The position of the innermost savepoint that s names, from 1; 0 if none. */
static size_t run_find_savepoint(const struct hrana_stream *stream,
                                 const struct hrana_statement *s)
{
    size_t depth = stream->n_savepoints;

    while (depth > 0 && stream->savepoints[depth - 1] != s->savepoint) depth--;
    return depth;
}

static bool run_in_transaction(struct hrana_call *c, struct hrana_statement *s)
{
    const struct hrana_stream *stream = &c->pipeline.stream;

    if (s->verb == HRANA_ROLLBACK) {
        encode_success(&c->encoder, 0, NULL);
        return run_discard(c);
    }
    if (s->verb == HRANA_COMMIT ||
        (s->verb == HRANA_RELEASE && run_find_savepoint(stream, s) == 1))
        return run_commit(c);
    if (stream->aborted) return run_fail(c, "SQLITE_BUSY", ABORTED);
    if (s->verb == HRANA_BEGIN)
        return run_fail(c, "SQLITE_ERROR",
                        "cannot start a transaction within a transaction");
    if (s->verb == HRANA_SAVEPOINT && stream->n_savepoints == HRANA_SAVEPOINTS_MAX)
        return run_fail(c, "SQLITE_ERROR",
                        "too many nested savepoints; start with BEGIN");
    if (s->verb == HRANA_DROP && stream->keys_off_ignored) return run_plan_drop(c, s);
    return run_single(c, HRANA_DO_CONTINUE, s);
}

static bool run_begin(struct hrana_call *c, struct hrana_step *step)
{
    bool closes = c->pipeline.closes && c->n_done + 2 == c->pipeline.n_requests;
    size_t n = hrana_whole_transaction(c->encoder.request, c->encoder.at.step, closes);

    if (c->encoder.request->alters_column) /* any concurrent write would conflict */
        step->statement.message.sql = (char *)"BEGIN IMMEDIATE";
    return n > 0 ? run_atomic(c, step, n)
                 : run_single(c, HRANA_DO_OPEN, &step->statement);
}

static bool run_in_autocommit(struct hrana_call *c, struct hrana_step *step)
{
    struct hrana_statement *s = &step->statement;
    uint64_t *settings = &c->pipeline.stream.settings;

    if (s->verb == HRANA_KEYS_OFF && c->pipeline.closes && c->pipeline.n_steps == 1)
        return run_find_cascade(c);
    switch (s->verb) {
    case HRANA_BEGIN: return run_begin(c, step);
    case HRANA_SAVEPOINT: return run_single(c, HRANA_DO_OPEN, s);
    case HRANA_COMMIT:
        return run_fail(c, "SQLITE_ERROR", "cannot commit - no transaction is active");
    case HRANA_ROLLBACK:
        return run_fail(c, "SQLITE_ERROR", "cannot rollback - no transaction is active");
    case HRANA_KEYS_ON:
    case HRANA_KEYS_OFF: /* must not fail: drivers start a migration without checking it */
        c->pipeline.stream.keys_off_ignored = false;
        *settings =
            conn_settings_with(*settings, CONN_FOREIGN_KEYS, s->verb == HRANA_KEYS_ON);
        return run_succeed(c);
    case HRANA_SELECT: return run_single(c, HRANA_DO_READ, s);
    default: return run_single(c, HRANA_DO_WRITE, s);
    }
}

static bool run_describe(struct hrana_call *c, struct hrana_statement *s)
{
    bool open = *c->pipeline.stream.token;

    if (!statement_has_columns(s) && (open || s->verb > HRANA_PRAGMA))
        return run_succeed(c);
    /* A PRAGMA would take effect in the transaction. */
    return open && s->verb != HRANA_PRAGMA ? run_in_transaction(c, s)
                                           : run_single(c, HRANA_DO_READ, s);
}

static bool run_step(struct hrana_call *c)
{
    const struct hrana_stream *stream = &c->pipeline.stream;
    const struct hrana_request *r = c->encoder.request;
    struct hrana_step *step = &r->steps[c->encoder.at.step];
    struct hrana_statement *s = &step->statement;

    if (!hrana_condition_holds(step->condition, r->steps, !*stream->token)) {
        encode_skipped(&c->encoder);
        return false;
    }
    if (s->error.code) return run_fail(c, s->error.code, s->error.message);
    if (c->halted)
        return run_fail(c, "SQLITE_ABORT",
                        "not executed, because an earlier PRAGMA failed");
    if (r->type == HRANA_DESCRIBE) return run_describe(c, s);
    if (s->alter_column && !stream->aborted) return run_plan_rebuild(c, s);
    return *stream->token || stream->aborted ? run_in_transaction(c, s)
                                             : run_in_autocommit(c, step);
}

/* Run until a request is in flight or the response is complete. */
static void run_continue(struct hrana_call *c)
{
    struct hrana_pipeline *p = &c->pipeline;
    struct hrana_encoder *e = &c->encoder;

    if (c->x->gone) e->out.error = ERR_CANCELLED;
    while (c->n_done < p->n_requests && !buf_error(&e->out)) {
        struct hrana_request *r = &p->requests[c->n_done];

        if (e->request != r) {
            encode_request_begin(e, r);
        } else if (e->at.step == r->n_steps) {
            encode_request_end(e, !*p->stream.token);
            c->n_done++;
        } else if (run_step(c)) {
            return;
        }
    }
    if ((p->closes || (c->opened && buf_error(&e->out))) && run_discard(c)) return;
    if (c->sender.serial) buf_append(c->idle_senders, &c->sender, sizeof c->sender);
    hrana_response_end(c);
    http_release(c->x);
}

/* --- finishing a step ----------------------------------------------------------------- */

/* The error that replaces the request's results, if any. */
static struct hrana_error run_request_error(struct hrana_call *c)
{
    struct hrana_results *r = &c->results;
    struct why *why = &c->query.base.why;
    bool atomic = c->action == HRANA_DO_ATOMIC;
    bool may_commit = c->message.rows && (atomic || c->action == HRANA_DO_WRITE ||
                                          c->action == HRANA_DO_COMMIT);

    if (buf_error(&c->encoder.out))
        return (struct hrana_error){
            .code = "RESPONSE_TOO_LARGE",
            .message = may_commit
                           ? "the result exceeds -http-max-memory; the write may have "
                             "been applied"
                           : "the result exceeds -http-max-memory; select fewer rows"};
    if (why->code) return hrana_error_of_request(why, may_commit);
    if (r->failure.code == ERR_SQL)
        return hrana_error_of_sqlite(r->sqlite_code, r->failure.text);
    if (r->failure.code) return hrana_error_of_request(&r->failure, may_commit);
    if (!r->failed && (c->encoder.at.step < r->end_step ||
                       (atomic && r->statements < c->message.n_statements))) {
        why_set(why, ERR_IO, "the result is incomplete");
        return hrana_error_of_request(why, may_commit);
    }
    /* A failed node-local read does not stop a log entry. */
    if (atomic && may_commit && r->failed && c->query.base.raft_index &&
        r->statements == c->message.n_statements)
        return (struct hrana_error){
            .code = "SQLITE_IOERR",
            .message = "a query failed, but the transaction was committed"};
    return (struct hrana_error){0};
}

static void run_report(struct hrana_call *c, struct hrana_error error)
{
    struct hrana_encoder *e = &c->encoder;
    const struct hrana_results *r = &c->results;
    bool intact = !buf_error(&e->out);
    bool at_commit = c->action == HRANA_DO_ATOMIC && r->failure.code && !r->failed;

    if (!intact || !at_commit) encode_rewind(e, r->start);
    if (e->out.error != ERR_CANCELLED) e->out.error = e->errors.error = ERR_OK;
    encode_failure(e, error);
}

static void run_track_savepoints(struct hrana_call *c, const struct hrana_statement *s)
{
    struct hrana_stream *stream = &c->pipeline.stream;
    size_t depth = run_find_savepoint(stream, s);

    if (c->action == HRANA_DO_OPEN) stream->n_savepoints = 0;
    if (s->verb == HRANA_SAVEPOINT &&
        (c->action == HRANA_DO_OPEN || stream->n_savepoints > 0))
        stream->savepoints[stream->n_savepoints++] = s->savepoint;
    else if (depth > 0 && (s->verb == HRANA_RELEASE || s->verb == HRANA_ROLLBACK_TO))
        stream->n_savepoints = depth - (s->verb == HRANA_RELEASE);
}

static void run_finish_atomic(struct hrana_call *c, bool committed)
{
    struct hrana_stream *stream = &c->pipeline.stream;
    int keys = conn_settings_get(c->message.conn_settings, CONN_FOREIGN_KEYS);

    run_end_transaction(stream);
    stream->settings = conn_settings_with(stream->settings, CONN_FOREIGN_KEYS, keys);
    stream->aborted = !committed;
    if (committed) encode_success(&c->encoder, 0, NULL);
}

static bool run_finish_interactive(struct hrana_call *c, const struct hrana_step *step)
{
    struct hrana_stream *stream = &c->pipeline.stream;

    if (c->query.base.why.code || (!*c->query.tx && c->action != HRANA_DO_COMMIT)) {
        stream->aborted = true;
        return c->action == HRANA_DO_COMMIT && run_discard(c);
    }
    memcpy(stream->token, c->query.tx, sizeof stream->token);
    c->opened |= c->action == HRANA_DO_OPEN;
    if (!*stream->token || (c->action == HRANA_DO_OPEN && !step->ok))
        return run_discard(c);
    if (step->ok) run_track_savepoints(c, &step->statement);
    return false;
}

static bool run_finish(struct hrana_call *c)
{
    struct hrana_step *step = &c->encoder.request->steps[c->results.start.step];
    struct hrana_error error = run_request_error(c);

    metrics_add(c->x->thread->gateway->metrics, METRIC_http_request_stmts_rx,
                (int64_t)(c->results.end_step - c->results.start.step));
    slow_log(c->x, &c->query.base, c->message.statements, c->message.n_statements,
             c->results.rows);
    if (error.code) run_report(c, error);
    if (c->action == HRANA_DO_ATOMIC)
        run_finish_atomic(c, !error.code && !c->results.failed);
    if (c->action == HRANA_DO_WRITE)
        c->halted = error.code && step->statement.verb == HRANA_PRAGMA;
    if (c->action >= HRANA_DO_OPEN && run_finish_interactive(c, step)) return true;
    if (error.code) return false;
    if (c->action == HRANA_DO_FIND_CASCADE) return run_report_cascade(c);
    if (c->action == HRANA_DO_PLAN_DROP) return run_check_drop(c);
    if (c->action == HRANA_DO_CHECK_DROP) return run_drop(c, &step->statement);
    return c->action == HRANA_DO_PLAN && run_rebuild(c, &step->statement);
}

static void run_deliver(struct mail *m, void *thread)
{
    struct hrana_call *c = LIST_ITEM(m, struct hrana_call, query.base.mail);

    (void)thread;
    if (c->action == HRANA_DO_DISCARD)
        run_end_transaction(&c->pipeline.stream);
    else if (run_finish(c))
        return;
    run_continue(c);
}

/* On any thread. */
static void run_on_done(struct request *q)
{
    q->mail.deliver = run_deliver;
    gateway_post(LIST_ITEM(q, struct hrana_call, query.base)->x->thread, &q->mail);
}

static void run_cancel(struct http_exchange *x)
{
    struct hrana_call *c = x->handler_state;

    if (c->action != HRANA_DO_DISCARD) atomic_store(&c->query.base.cancelled, true);
}

void hrana_run(struct hrana_call *c)
{
    http_hold(c->x);
    c->x->handler_state = c;
    c->x->on_gone = run_cancel;
    hrana_response_begin(c);
    run_continue(c);
}
