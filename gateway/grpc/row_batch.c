/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/row_batch.h"

#include "core/base/clock.h"
#include "core/db/sql/packed.h"
#include "gateway/grpc/call.h"
#include "gateway/grpc/encode.h"

enum {
    FIRST_BYTES = 512, /* enough for most responses */
    LINGER_MS =
        8, /* a row that arrives this long after the first one closes the message */
    ERROR_BYTES = 16 << 10
};

/* Field numbers in database.proto. */
enum { RESPONSE_RESULTS = 1, RESPONSE_STATELESS = 5, RESPONSE_MISSES };
enum {
    RESULT_STATEMENT = 1,
    RESULT_COLUMNS,
    RESULT_ROWS,
    RESULT_PACKED,
    RESULT_LAST_ID,
    RESULT_AFFECTED,
    RESULT_ERROR
};
enum { COLUMN_NAME = 1, COLUMN_TYPE, COLUMN_ORIGIN };
enum { ORIGIN_TABLE = 1, ORIGIN_COLUMN, ORIGIN_NOT_NULL, ORIGIN_AUTO_INCREMENT };
enum { ERROR_CODE = 1, ERROR_MESSAGE };
enum { ROW_VALUES = 1, PACKED_KINDS = 6 };

static void batch_open_result(struct row_batch *b)
{
    if (b->result) return;
    b->result = grpc_field_open(&b->out, RESPONSE_RESULTS);
    grpc_put_number(&b->out, RESULT_STATEMENT, b->statement);
}

static void batch_put_list(struct row_batch *b, unsigned field, struct buf *list)
{
    if (buf_error(list)) b->out.error = buf_error(list);
    if (list->len > 0) grpc_put_bytes(&b->out, field, list->data, list->len);
    buf_clear(list);
}

static void batch_close_rows(struct row_batch *b)
{
    if (!b->rows_field) return;
    batch_put_list(b, PACKED_KINDS, &b->kinds);
    batch_put_list(b, GRPC_INTEGER, &b->integers);
    batch_put_list(b, GRPC_REAL, &b->reals);
    grpc_field_close(&b->out, b->rows_field);
    b->rows_field = 0;
}

static void batch_close_result(struct row_batch *b)
{
    batch_close_rows(b);
    if (b->result) grpc_field_close(&b->out, b->result);
    b->result = 0;
}

/* Start another message. False: the producer should stop. */
static bool batch_flush(struct row_batch *b)
{
    bool sends = b->sink.pace != SINK_KEEPS;

    batch_close_result(b);
    grpc_put_number(&b->out, RESPONSE_STATELESS, b->stateless);
    grpc_frame_close(&b->out, b->frame);
    if (buf_error(&b->out)) return false;
    if (sends) budget_share_end(&b->memory); /* the stream accounts for it now */
    if (sends && !grpc_send(b->call, &b->out)) {
        b->out.error = ERR_CANCELLED;
        return false;
    }
    b->frame = grpc_frame_open(&b->out);
    b->first_row_ms = 0;
    return b->sink.pace != SINK_WAITS || http_stream_wait(b->call->stream, &b->sink);
}

static bool batch_make_room(struct row_batch *b, size_t bytes)
{
    size_t used = b->out.len - b->frame + b->kinds.len + b->integers.len + b->reals.len;

    return used <= GRPC_PREFIX || used + bytes <= GRPC_BATCH_BYTES - FIRST_BYTES ||
           batch_flush(b);
}

static void batch_end_statement(struct row_batch *b)
{
    batch_close_result(b);
    b->statement++;
    (void)batch_make_room(b, 0);
}

static void batch_put_origin(struct buf *out, const struct column_origin *origin)
{
    size_t field = grpc_field_open(out, COLUMN_ORIGIN);

    grpc_put_string(out, ORIGIN_TABLE, origin->table);
    grpc_put_string(out, ORIGIN_COLUMN, origin->column);
    grpc_put_number(out, ORIGIN_NOT_NULL, origin->not_null);
    grpc_put_number(out, ORIGIN_AUTO_INCREMENT, origin->auto_increment);
    grpc_field_close(out, field);
}

static void batch_on_columns(struct row_sink *sink, const struct row_column *cols,
                             size_t n)
{
    struct row_batch *b = (struct row_batch *)sink;

    batch_open_result(b);
    for (size_t i = 0; i < n; i++) {
        size_t column = grpc_field_open(&b->out, RESULT_COLUMNS);

        grpc_put_string(&b->out, COLUMN_NAME, cols[i].name);
        grpc_put_string(&b->out, COLUMN_TYPE, cols[i].declared);
        if (cols[i].origin) batch_put_origin(&b->out, cols[i].origin);
        grpc_field_close(&b->out, column);
    }
}

static void batch_put_packed(struct row_batch *b, const struct db_value *v)
{
    enum grpc_kind kind = grpc_kind_of(v);

    buf_append_u8(&b->kinds, (uint8_t)kind);
    if (kind == GRPC_INTEGER)
        grpc_put_varint(&b->integers, wire_zigzag(v->u.i));
    else if (kind == GRPC_REAL)
        grpc_put_double(&b->reals, v->u.r);
    else if (kind != GRPC_NULL)
        grpc_put_bytes(&b->out, kind, v->u.s.p, v->u.s.n);
}

static bool batch_on_row(struct row_sink *sink, const struct db_value *values, size_t n)
{
    struct row_batch *b = (struct row_batch *)sink;
    size_t bytes = 0;

    for (size_t i = 0; i < n; i++) bytes += wire_bytes_size(packed_size(&values[i]));
    if (!batch_make_room(b, bytes)) return false;
    batch_open_result(b);
    if (b->packed) {
        if (!b->rows_field) b->rows_field = grpc_field_open(&b->out, RESULT_PACKED);
        for (size_t i = 0; i < n; i++) batch_put_packed(b, &values[i]);
    } else {
        buf_append_u8(&b->out, WIRE_TAG(RESULT_ROWS, WIRE_BYTES));
        grpc_put_varint(&b->out, bytes);
        for (size_t i = 0; i < n; i++) grpc_put_value(&b->out, ROW_VALUES, &values[i]);
    }
    b->rows++;
    if (buf_error(&b->out)) return false;
    if (sink->pace == SINK_KEEPS) return true;

    uint64_t now_ms = clock_coarse_ms();
    if (b->first_row_ms == 0) b->first_row_ms = now_ms;
    return now_ms - b->first_row_ms < LINGER_MS || batch_flush(b);
}

static void batch_on_rows_end(struct row_sink *sink, uint64_t elapsed_ns)
{
    (void)elapsed_ns;
    summary_add(&((struct row_batch *)sink)->summary, false, 0);
    batch_end_statement((struct row_batch *)sink);
}

static void batch_on_written(struct row_sink *sink, int64_t last_insert_id,
                             int64_t rows_affected, uint64_t elapsed_ns)
{
    struct row_batch *b = (struct row_batch *)sink;

    (void)elapsed_ns;
    batch_open_result(b);
    grpc_put_number(&b->out, RESULT_LAST_ID, (uint64_t)last_insert_id);
    grpc_put_number(&b->out, RESULT_AFFECTED, (uint64_t)rows_affected);
    b->rows += (uint64_t)rows_affected;
    summary_add(&b->summary, false, rows_affected);
    batch_end_statement(b);
}

static void batch_on_failed(struct row_sink *sink, bool read_side, const char *text,
                            size_t len)
{
    struct row_batch *b = (struct row_batch *)sink;

    (void)read_side;
    summary_add(&b->summary, true, 0);
    if (len > ERROR_BYTES) len = ERROR_BYTES;
    (void)batch_make_room(b, len);
    batch_open_result(b);
    batch_close_rows(b);
    size_t error = grpc_field_open(&b->out, RESULT_ERROR);
    grpc_put_number(&b->out, ERROR_CODE, (uint64_t)grpc_sqlite_code(sink));
    grpc_put_text(&b->out, ERROR_MESSAGE, text, len);
    grpc_field_close(&b->out, error);
    batch_end_statement(b);
}

static void batch_on_request_failed(struct row_sink *sink, bool undone, const char *text,
                                    size_t len)
{
    struct row_batch *b = (struct row_batch *)sink;

    why_set(&b->failure, ERR_SQL, "%.*s", (int)len, text);
    b->sqlite_code = grpc_sqlite_code(sink);
    b->undone = b->summary.undone = undone;
    b->summary.request_failed = true;
}

static void batch_on_settings(struct row_sink *sink, uint64_t settings)
{
    ((struct row_batch *)sink)->settings = settings;
}

static void batch_on_counters(struct row_sink *sink, struct db_counted counters)
{
    summary_count(&((struct row_batch *)sink)->summary, counters);
}

static void batch_on_missed(struct row_sink *sink, const void *invocation, size_t len)
{
    grpc_put_bytes(&((struct row_batch *)sink)->misses, RESPONSE_MISSES, invocation, len);
}

static bool batch_has_room(struct row_sink *sink, void (*on_room)(void *arg), void *arg)
{
    struct http_stream *stream = ((struct row_batch *)sink)->call->stream;

    return !stream || http_stream_room(stream, on_room, arg);
}

static bool batch_may_hold(struct buf *out, size_t bytes)
{
    return budget_share_cover(&LIST_ITEM(out, struct row_batch, out)->memory, bytes);
}

/* Drop the results that have not been sent, and any error of b->out. */
static void row_batch_discard(struct row_batch *b)
{
    buf_fini(&b->out);
    (void)buf_reserve(&b->out, FIRST_BYTES);
    b->result = b->rows_field = 0;
    b->frame = grpc_frame_open(&b->out);
}

void row_batch_init(struct row_batch *b, struct grpc_call *call, bool packed)
{
    static const struct row_sink_ops ops = {.columns = batch_on_columns,
                                            .row = batch_on_row,
                                            .rows_end = batch_on_rows_end,
                                            .written = batch_on_written,
                                            .failed = batch_on_failed,
                                            .request_failed = batch_on_request_failed,
                                            .settings = batch_on_settings,
                                            .counters = batch_on_counters,
                                            .missed = batch_on_missed,
                                            .room = batch_has_room};

    *b = (struct row_batch){.sink.ops = &ops,
                            .call = call,
                            .out = {.limit = INT32_MAX, .may_hold = batch_may_hold},
                            .memory.budget = call->x->memory.budget,
                            .packed = packed};
    row_batch_discard(b);
}

static void batch_close_last(struct row_batch *b, void (*put_last)(struct row_batch *b))
{
    batch_close_result(b);
    buf_append(&b->out, b->misses.data, b->misses.len);
    if (buf_error(&b->misses)) b->out.error = buf_error(&b->misses);
    buf_fini(&b->misses);
    put_last(b);
    grpc_frame_close(&b->out, b->frame);
}

void row_batch_finish(struct row_batch *b, struct grpc_status status,
                      void (*put_last)(struct row_batch *b))
{
    bool discards = status.code || b->undone;

    if (!status.code && b->failure.code) {
        status = b->undone
                     ? GRPC_STATUS(FAILED_PRECONDITION, ROLLED_BACK, b->failure.text)
                     : GRPC_STATUS(FAILED_PRECONDITION, EXECUTED, b->failure.text);
        status.sqlite_code = b->sqlite_code;
    }
    if (discards) row_batch_discard(b);
    batch_close_last(b, put_last);
    if (buf_error(&b->out) && !discards) {
        row_batch_discard(b);
        batch_close_last(b, put_last);
        status =
            GRPC_STATUS(RESOURCE_EXHAUSTED, EXECUTED,
                        "the statements ran, but their results exceed -http-max-memory");
    }
    budget_share_merge(&b->call->x->memory, &b->memory); /* until the response is sent */
    grpc_finish(b->call, status, &b->out);
}

void row_batch_fini(struct row_batch *b)
{
    buf_fini(&b->out);
    buf_fini(&b->kinds);
    buf_fini(&b->integers);
    buf_fini(&b->reals);
    budget_share_end(&b->memory);
}
