/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/recorder.h"

#include "core/base/list.h"

static struct recorder *recorder_of(struct row_sink *s)
{
    return LIST_ITEM(s, struct recorder, sink);
}

static bool recorder_keep_no_more(struct results_writer *w)
{
    LIST_ITEM(w, struct recorder, kept)->too_large = true;
    return false;
}

static void recorder_columns(struct row_sink *s, const struct row_column *cols, size_t n)
{
    struct recorder *r = recorder_of(s);

    r->in_rows = !r->kept.stopped;
    r->rows_at = r->kept.out.len;
    r->kept.sink.ops->columns(&r->kept.sink, cols, n);
    if (r->to) r->to->ops->columns(r->to, cols, n);
}

static bool recorder_row(struct row_sink *s, const struct db_value *values, size_t n)
{
    struct recorder *r = recorder_of(s);

    if (!s->of_node) (void)r->kept.sink.ops->row(&r->kept.sink, values, n);
    return !r->to || r->to->ops->row(r->to, values, n) || !r->may_refuse;
}

static void recorder_rows_end(struct row_sink *s, uint64_t elapsed_ns)
{
    struct recorder *r = recorder_of(s);

    r->in_rows = false;
    r->kept.sink.ops->rows_end(&r->kept.sink, 0);
    if (r->to) r->to->ops->rows_end(r->to, elapsed_ns);
}

static void recorder_written(struct row_sink *s, int64_t last_insert_id,
                             int64_t rows_affected, uint64_t elapsed_ns)
{
    struct recorder *r = recorder_of(s);

    r->kept.sink.ops->written(&r->kept.sink, last_insert_id, rows_affected, 0);
    if (r->to) r->to->ops->written(r->to, last_insert_id, rows_affected, elapsed_ns);
}

static void recorder_failed(struct row_sink *s, bool read_side, const char *text,
                            size_t len)
{
    struct recorder *r = recorder_of(s);

    r->in_rows = false;
    if (s->local_failure) {
        r->kept.sink.ops->rows_end(&r->kept.sink, 0);
    } else {
        r->failed = true;
        sink_failed(&r->kept.sink, s->sqlite_code, read_side, text, len);
    }
    if (r->to) sink_failed(r->to, s->sqlite_code, read_side, text, len);
}

static void recorder_request_failed(struct row_sink *s, bool undone, const char *text,
                                    size_t len)
{
    struct recorder *r = recorder_of(s);

    r->failed = true;
    sink_request_failed(&r->kept.sink, s->sqlite_code, undone, text, len);
    if (r->to) sink_request_failed(r->to, s->sqlite_code, undone, text, len);
}

static void recorder_tally(struct row_sink *s, const struct row_tally *t)
{
    struct recorder *r = recorder_of(s);
    struct row_tally kept = *t;

    kept.apply_ns = 0; /* the stored response must be equal on all nodes */
    r->failed = t->failed + t->late > 0;
    r->kept.sink.ops->tally(&r->kept.sink, &kept);
    if (r->to && r->to->ops->tally) r->to->ops->tally(r->to, t);
}

static void recorder_settings(struct row_sink *s, uint64_t settings)
{
    struct recorder *r = recorder_of(s);

    sink_settings(&r->kept.sink, settings);
    sink_settings(r->to, settings);
}

static void recorder_counters(struct row_sink *s, struct db_counted counters)
{
    struct recorder *r = recorder_of(s);

    if (!r->passes_counters) sink_counters(&r->kept.sink, counters);
    sink_counters(r->to, counters);
}

static void recorder_temp(struct row_sink *s, const void *schema, size_t len)
{
    struct recorder *r = recorder_of(s);

    sink_temp(&r->kept.sink, schema, len);
    sink_temp(r->to, schema, len);
}

static void recorder_missed(struct row_sink *s, const void *invocation, size_t len)
{
    struct recorder *r = recorder_of(s);

    sink_missed(&r->kept.sink, invocation, len);
    sink_missed(r->to, invocation, len);
}

static void recorder_cancelled(struct row_sink *s)
{
    struct recorder *r = recorder_of(s);

    if (!r->in_rows || r->kept.error == ERR_NOMEM) return;
    buf_truncate(&r->kept.out, r->rows_at);
    r->too_large = r->kept.stopped = false;
    r->kept.error = ERR_OK;
}

static const struct row_sink_ops recorder_ops = {.columns = recorder_columns,
                                                 .row = recorder_row,
                                                 .rows_end = recorder_rows_end,
                                                 .written = recorder_written,
                                                 .failed = recorder_failed,
                                                 .request_failed =
                                                     recorder_request_failed,
                                                 .tally = recorder_tally,
                                                 .settings = recorder_settings,
                                                 .counters = recorder_counters,
                                                 .temp = recorder_temp,
                                                 .missed = recorder_missed,
                                                 .cancelled = recorder_cancelled};

void recorder_init(struct recorder *r, struct row_sink *to)
{
    *r = (struct recorder){.sink.ops = &recorder_ops, .to = to};
    r->sink.received_ns = to ? to->received_ns : 0;
    results_writer_init(&r->kept, recorder_keep_no_more);
}

enum err recorder_end(struct recorder *r, uint64_t raft_index)
{
    results_writer_end(&r->kept, raft_index);
    if (r->kept.error == ERR_TOO_BIG) r->too_large = true;
    return r->too_large ? ERR_OK : r->kept.error;
}

void recorder_fini(struct recorder *r)
{
    results_writer_fini(&r->kept);
}

enum err recorder_tell_again(const uint8_t *kept, size_t len, struct row_sink *sink,
                             struct why *why)
{
    static const char gone[] = "the request was carried out before; there was no room to "
                               "keep its results, nor whether they were errors";
    struct results_reader reader;
    enum err e;

    if (sink == NULL) return ERR_OK;
    if (kept == NULL) {
        sink->ops->request_failed(sink, false, gone, sizeof gone - 1);
        return ERR_OK;
    }
    results_reader_init(&reader, sink);
    e = results_read(&reader, kept, len, why);
    results_reader_fini(&reader);
    return e;
}
