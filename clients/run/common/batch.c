/* SPDX-License-Identifier: MIT */
#include "clients/run/common/batch.h"

#include <sqlite3.h>
#include <stdio.h>

#include "clients/run/common/array.h"
#include "clients/run/common/config.h"
#include "clients/run/common/escape.h"
#include "clients/run/common/nodes.h"
#include "core/base/clock.h"

enum { COLUMNS_MAX = 16, ARENA_BYTES = 64 << 10, FULL_RETRY_MS = 1000, REPORT_MS = 2000 };

struct batch_run {
    struct batch *batch;
    struct why *why;
    enum err error;     /* of a statement or of on_row() */
    uint64_t report_ms; /* when to report the wait; 0: never */
};

static void batch_set_bytes(struct batch *batch, Pb__Value *value,
                            Pb__Value__KindCase kind, const void *data, size_t len)
{
    value->kind_case = kind;
    value->blob = (ProtobufCBinaryData){len, arena_dup(&batch->arena, data, len)};
    batch->bytes += len;
}

void batch_add(struct batch *batch, const char *sql, const char *types, ...)
{
    batch->arena.first = ARENA_BYTES;
    size_t n = strlen(types);
    Pb__Statement *statement = arena_alloc(&batch->arena, sizeof *statement);
    Pb__Value *values = arena_calloc(&batch->arena, n, sizeof *values);
    Pb__Value **list = arena_calloc(&batch->arena, n, sizeof *list);
    va_list arguments;

    if (!array_reserve(&batch->statements, &batch->capacity, batch->n_statements + 1,
                       sizeof *batch->statements))
        batch->arena.failed = true;
    if (arena_failed(&batch->arena)) return;
    va_start(arguments, types);
    for (size_t i = 0; i < n; i++) {
        pb__value__init(list[i] = &values[i]);
        if (types[i] == 'i') {
            values[i].kind_case = PB__VALUE__KIND_INTEGER;
            values[i].integer = va_arg(arguments, int64_t);
            continue;
        }
        const char *data = va_arg(arguments, const char *);

        if (types[i] == 't')
            batch_set_bytes(batch, &values[i], PB__VALUE__KIND_RAW_TEXT, data,
                            strlen(data));
        else
            batch_set_bytes(batch, &values[i], PB__VALUE__KIND_BLOB, data,
                            va_arg(arguments, size_t));
    }
    va_end(arguments);
    pb__statement__init(statement);
    statement->sql = (char *)sql;
    statement->parameters = list;
    statement->n_parameters = n;
    batch->statements[batch->n_statements++] = statement;
}

void batch_clear(struct batch *batch)
{
    batch->n_statements = batch->bytes = 0;
    arena_reset(&batch->arena);
}

void batch_fini(struct batch *batch)
{
    free(batch->statements);
    arena_fini(&batch->arena);
}

int64_t batch_integer(const struct batch_row *row, size_t column)
{
    return column < row->n_values &&
                   row->values[column]->kind_case == PB__VALUE__KIND_INTEGER
               ? row->values[column]->integer
               : 0;
}

ProtobufCBinaryData batch_bytes(const struct batch_row *row, size_t column)
{
    if (column < row->n_values &&
        row->values[column]->kind_case >= PB__VALUE__KIND_TEXT &&
        row->values[column]->blob.len > 0)
        return row->values[column]->blob;
    return (ProtobufCBinaryData){0, (uint8_t *)""};
}

void batch_text(const struct batch_row *row, size_t column, char *out, size_t size)
{
    ProtobufCBinaryData text = batch_bytes(row, column);

    snprintf(out, size, "%.*s", (int)text.len, (const char *)text.data);
}

static enum err batch_read_statement(struct batch *batch, size_t index,
                                     sqlite3_stmt *select, struct why *why)
{
    const Pb__Statement *statement = batch->statements[index];
    Pb__Value values[COLUMNS_MAX], *list[COLUMNS_MAX];
    struct batch_row row = {index, (size_t)sqlite3_column_count(select), list};
    int code;

    CHECK(row.n_values <= COLUMNS_MAX);
    for (int i = 0; i < (int)statement->n_parameters; i++) {
        const Pb__Value *value = statement->parameters[i];

        if (value->kind_case == PB__VALUE__KIND_INTEGER)
            sqlite3_bind_int64(select, i + 1, value->integer);
        else
            sqlite3_bind_text(select, i + 1, (const char *)value->blob.data,
                              (int)value->blob.len, SQLITE_STATIC);
    }
    while ((code = sqlite3_step(select)) == SQLITE_ROW) {
        for (int i = 0; i < (int)row.n_values; i++) {
            int type = sqlite3_column_type(select, i);
            Pb__Value *value = list[i] = &values[i];

            value->kind_case =
                type == SQLITE_INTEGER ? PB__VALUE__KIND_INTEGER : PB__VALUE__KIND_BLOB;
            if (type == SQLITE_INTEGER) {
                value->integer = sqlite3_column_int64(select, i);
                continue;
            }
            value->blob.data = type == SQLITE_TEXT
                                   ? (void *)sqlite3_column_text(select, i)
                                   : (void *)sqlite3_column_blob(select, i);
            value->blob.len = (size_t)sqlite3_column_bytes(select, i);
        }
        if (batch->on_row(batch->context, &row, why)) return why->code;
    }
    return code == SQLITE_DONE ? ERR_OK
                               : why_set(why, ERR_SQL, "%s", sqlite3_errstr(code));
}

static enum err batch_read_backup(struct batch *batch, struct why *why)
{
    sqlite3 *db = batch->source->backup;
    enum err e = ERR_OK;

    if (batch->on_attempt) batch->on_attempt(batch->context);
    for (size_t i = 0; !e && i < batch->n_statements; i++) {
        sqlite3_stmt *select = NULL;

        e = sqlite3_prepare_v2(db, batch->statements[i]->sql, -1, &select, NULL)
                ? why_set(why, ERR_SQL, "%s", sqlite3_errmsg(db))
                : batch_read_statement(batch, i, select, why);
        sqlite3_finalize(select);
    }
    return e;
}

static bool batch_on_response(void *context, const void *message)
{
    const Pb__Response *response = message;
    struct batch_run *run = context;
    struct batch *batch = run->batch;

    for (size_t i = 0; !run->error && i < response->n_results; i++) {
        const Pb__Result *result = response->results[i];
        const Pb__Error *error = result->error;

        batch->rows_affected = result->rows_affected;
        for (size_t r = 0; batch->on_row && !run->error && r < result->n_rows; r++) {
            struct batch_row row = {result->statement, result->rows[r]->n_values,
                                    result->rows[r]->values};

            run->error = batch->on_row(batch->context, &row, run->why);
        }
        if (error && !run->error)
            run->error = why_set(
                run->why,
                (error->sqlite_code & 0xff) == SQLITE_CONSTRAINT ? ERR_CONFLICT : ERR_SQL,
                "%s", error->message);
    }
    return true;
}

static void batch_report_wait(struct batch_run *run)
{
    const char *cause = run->batch->failure.text;
    char text[4 * sizeof run->batch->failure.text];

    if (!run->report_ms || clock_real_ms() < run->report_ms) return;
    run->report_ms = 0;
    fprintf(stderr, "rqlite-run: still trying to reach the cluster: %s\n",
            *cause ? escape_text(text, sizeof text, cause) : "no response yet");
}

/* Polled before and during each attempt. */
static bool batch_is_cancelled(void *context)
{
    const struct batch_source *source = ((struct batch_run *)context)->batch->source;

    batch_report_wait(context);
    return source->is_cancelled && source->is_cancelled(source->context);
}

static bool batch_may_finish(void *context)
{
    const struct batch *batch = ((struct batch_run *)context)->batch;

    return !batch->may_finish || batch->may_finish(batch->context);
}

/* Returns true if this refusal is final. */
static bool batch_note_refusal(struct batch_refusals *refusals)
{
    if (!refusals) return false;
    refusals->has_occurred = true;
    if (!refusals->since_ms) refusals->since_ms = clock_real_ms();
    return clock_real_ms() - refusals->since_ms >= refusals->limit_ms;
}

static enum err batch_explain_rejection(const struct call_outcome *out, struct why *why)
{
    if (out->status == GRPC_PERMISSION_DENIED)
        return why_set(why, ERR_INVALID,
                       "%s; rqlite-run needs the permissions query and execute",
                       out->why.text);
    return why_set(why,
                   out->status == GRPC_UNAUTHENTICATED ? ERR_UNAUTHORIZED : ERR_INVALID,
                   "%s", out->why.text);
}

static enum err batch_call(struct batch *batch, const char *method, struct why *why)
{
    Pb__Request request = PB__REQUEST__INIT;
    struct batch_run run = {batch, why, ERR_OK,
                            batch->reports_wait ? clock_real_ms() + REPORT_MS : 0};
    struct call call = {.method = method,
                        .request = &request.base,
                        .response_type = &pb__response__descriptor,
                        .context = &run,
                        .on_response = batch_on_response,
                        .is_cancelled = batch_is_cancelled,
                        .may_finish = batch_may_finish};
    const struct call_outcome *out = &call.outcome;
    struct nodes_retry retry = {0};
    uint64_t full_until_ms = 0;

    request.statements = batch->statements;
    request.n_statements = batch->n_statements;
    request.atomic = !batch->is_not_atomic;
    request.level = PB__LEVEL__LINEARIZABLE;
    do {
        if (batch_is_cancelled(&run))
            return why_set(why, ERR_CLOSED, "the lease has ended");
        if (batch->on_attempt) batch->on_attempt(batch->context);
        run.error = ERR_OK;
        if (nodes_call(&call)) return run.error;
        if (out->status != GRPC_CANCELLED) batch->failure = out->why;
        batch->may_be_applied |= out->failure == PB__FAILURE__OUTCOME_UNKNOWN ||
                                 out->failure == PB__FAILURE__EXECUTED;
        if (out->awaits_files && batch_note_refusal(batch->source->refusals))
            return batch_explain_rejection(out, why);
        if (batch->source->tries_once && retry.failures + 1 >= nodes_count()) break;
        if (!batch->stops_when_full || out->status != GRPC_RESOURCE_EXHAUSTED ||
            out->failure != PB__FAILURE__NOT_EXECUTED)
            continue;
        if (!full_until_ms) full_until_ms = clock_real_ms() + FULL_RETRY_MS;
        if (clock_real_ms() >= full_until_ms || config.timeout_ms <= FULL_RETRY_MS)
            return why_set(why, ERR_NO_SPACE, "%s", out->why.text);
    } while (out->status == GRPC_CANCELLED || nodes_should_retry(&retry, &call));
    if (channel_is_refusal(out) && out->failure == PB__FAILURE__NOT_EXECUTED)
        return why_set(why, ERR_UNREACHABLE, "the cluster refuses the credentials: %s",
                       out->why.text);
    if (channel_is_refusal(out) || out->failure > PB__FAILURE__NOT_EXECUTED ||
        out->why.code == ERR_INVALID)
        return batch_explain_rejection(out, why);
    return why_set(why, ERR_UNREACHABLE, "%s", out->why.text);
}

static enum err batch_run(struct batch *batch, const char *method, struct why *why)
{
    enum err e;

    batch->may_be_applied = false;
    if (arena_failed(&batch->arena))
        e = why_set(why, ERR_NOMEM, "out of memory");
    else
        e = batch->source->backup ? batch_read_backup(batch, why)
                                  : batch_call(batch, method, why);
    batch_clear(batch);
    return e;
}

enum err batch_query(struct batch *batch, struct why *why)
{
    return batch_run(batch, CHANNEL_METHOD("Query"), why);
}

enum err batch_execute(struct batch *batch, struct why *why)
{
    CHECK(!batch->source->backup);
    return batch_run(batch, CHANNEL_METHOD("Execute"), why);
}

enum err batch_query_once(struct batch *batch, struct why *why)
{
    enum err e = batch_query(batch, why);

    batch_fini(batch);
    return e;
}

enum err batch_execute_once(struct batch *batch, struct why *why)
{
    enum err e = batch_execute(batch, why);

    batch_fini(batch);
    return e;
}
