/* SPDX-License-Identifier: MIT */
/* The row sink, which assigns the results of statements to steps. */
#include <stdio.h>

#include "gateway/hrana/call.h"
#include "gateway/hrana/errors.h"
#include "gateway/http/stream.h"

static struct hrana_call *results_call(struct row_sink *sink)
{
    return LIST_ITEM(sink, struct hrana_call, results.sink);
}

/* The statement whose result is arriving; NULL if that is not reported. */
static const struct hrana_statement *results_current(const struct hrana_call *c)
{
    const struct hrana_encoder *e = &c->encoder;

    if (c->results.failed || e->at.step >= c->results.end_step) return NULL;
    return &e->request->steps[e->at.step].statement;
}

static void results_on_columns(struct row_sink *sink, const struct row_column *cols,
                               size_t n)
{
    struct hrana_call *c = results_call(sink);

    if (results_current(c) && !c->results.awaits_rowid)
        encode_columns(&c->encoder, cols, n);
}

static bool results_on_row(struct row_sink *sink, const struct db_value *values, size_t n)
{
    struct hrana_call *c = results_call(sink);

    c->results.rows += !c->results.awaits_rowid;
    if (c->action == HRANA_DO_PLAN)
        alter_column_script(
            &c->script,
            c->encoder.request->steps[c->encoder.at.step].statement.alter_column, values,
            n);
    if (c->action == HRANA_DO_PLAN_DROP && n == 1 && values->type == DB_TEXT)
        buf_append(&c->script, values->u.s.p, values->u.s.n);
    if (!results_current(c)) return true;
    if (c->results.awaits_rowid) {
        if (n > 0 && values->type == DB_INTEGER) c->results.rowid = values->u.i;
        return true;
    }
    encode_row(&c->encoder, values, n);
    return hrana_response_flush(c);
}

static void results_on_written(struct row_sink *sink, int64_t rowid, int64_t affected,
                               uint64_t elapsed_ns)
{
    struct hrana_call *c = results_call(sink);
    const struct hrana_statement *s = results_current(c);
    struct hrana_stream *stream = &c->pipeline.stream;

    (void)elapsed_ns;
    c->results.statements++;
    if (!s) return;
    c->results.awaits_rowid = !c->results.awaits_rowid && hrana_needs_rowid_query(c, s);
    if (c->results.awaits_rowid) return;

    bool inserts = s->verb == HRANA_INSERT && c->encoder.request->type != HRANA_DESCRIBE;
    if (inserts && affected > 0) {
        stream->last_rowid = rowid;
        stream->inserted = c->action == HRANA_DO_CONTINUE;
    }
    encode_success(&c->encoder, inserts || s->verb == HRANA_UPDATE ? affected : 0,
                   inserts ? &stream->last_rowid : NULL);
}

/* RETURNING yields one row for each affected row. */
static void results_on_rows_end(struct row_sink *sink, uint64_t elapsed_ns)
{
    const struct hrana_call *c = results_call(sink);

    results_on_written(sink, c->results.rowid, (int64_t)c->encoder.rows, elapsed_ns);
}

static void results_on_request_failed(struct row_sink *sink, bool undone,
                                      const char *text, size_t len)
{
    struct hrana_results *r = &results_call(sink)->results;

    why_set(&r->failure, undone ? ERR_SQL : ERR_IO, "%.*s", (int)len, text);
    r->sqlite_code = sink->sqlite_code;
}

static void results_on_failed(struct row_sink *sink, bool read_side, const char *text,
                              size_t len)
{
    enum { READONLY = 8, AUTH = 23, MESSAGE_MAX = 4096 };
    struct hrana_call *c = results_call(sink);
    char message[MESSAGE_MAX];

    (void)read_side;
    if (!results_current(c) && !c->results.failed) /* one of our own statements */
        results_on_request_failed(sink, true, text, len);
    if (!results_current(c)) return;
    /* Neither error is the step's: its INSERT has succeeded, or a write is being described. */
    if ((c->results.awaits_rowid && c->action != HRANA_DO_ATOMIC) ||
        (c->encoder.request->type == HRANA_DESCRIBE &&
         (sink->sqlite_code == READONLY || sink->sqlite_code == AUTH))) {
        results_on_rows_end(sink, 0);
        return;
    }
    c->results.statements++;
    c->results.failed = true;
    snprintf(message, sizeof message, "%.*s", (int)len, text);
    encode_failure(&c->encoder, hrana_error_of_sqlite(sink->sqlite_code, message));
}

static void results_on_settings(struct row_sink *sink, uint64_t settings)
{
    struct hrana_call *c = results_call(sink);

    if (c->action != HRANA_DO_DISCARD && c->encoder.request->type != HRANA_DESCRIBE)
        c->pipeline.stream.settings = settings;
}

static bool results_have_room(struct row_sink *sink, void (*on_room)(void *arg),
                              void *arg)
{
    struct http_stream *body = results_call(sink)->body;

    return !body || http_stream_room(body, on_room, arg);
}

void hrana_results_init(struct hrana_call *c, size_t n)
{
    static const struct row_sink_ops ops = {.columns = results_on_columns,
                                            .row = results_on_row,
                                            .rows_end = results_on_rows_end,
                                            .written = results_on_written,
                                            .failed = results_on_failed,
                                            .request_failed = results_on_request_failed,
                                            .settings = results_on_settings,
                                            .room = results_have_room};

    c->results = (struct hrana_results){
        .sink.ops = &ops, .start = c->encoder.at, .end_step = c->encoder.at.step + n};
}
