/* SPDX-License-Identifier: MIT */
/*
 * The messages, as protobuf encodes them (wire.h):
 *
 *     Results  1: Event ...   2: done   3: raft_index   5: final, before the events
 *              6: undone, before a request_failed   7: warning   8: tx   9: conn_settings
 *              12: sqlite_code, before a Failed or a request_failed   13: Counters   14: temp
 *              11: misses
 *     Event    1: Columns   2: Row   3: rows_end_ns   4: Written   5: Failed
 *              6: request_failed   7: Tally                   (one of them)
 *     Columns  1: Column ...            Column   1: name  2: declared  3: has_declared
 *                                                4: has_origin  5 to 8: the origin
 *     Row      1: Value ...             Value    1: sint64  2: double  3: text  4: blob
 *     Written  1: sint64 last_insert_id  2: sint64 rows_affected  3: elapsed_ns
 *     Failed   1: text  2: read_side
 *     Tally    1: failed  2: text  3: done  4: late  5: apply_ns
 */
#include "core/fsm/apply/results.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/db/sql/packed.h"

enum { HEADS_MAX = 64 /* tags and lengths around one thing */ };

/* --- writing ---------------------------------------------------------------------- */

static struct results_writer *results_writer_of(struct row_sink *s)
{
    return LIST_ITEM(s, struct results_writer, sink);
}

static void results_stop(struct results_writer *w, enum err error)
{
    w->stopped = true;
    if (!w->error) w->error = error;
}

/* Room for len bytes more; the first ones of a message say if it may be passed on. */
static uint8_t *results_begin_message(struct results_writer *w, size_t len)
{
    enum { FIRST_BYTES = 256 }; /* so that a short response needs one allocation */
    uint8_t *p = buf_reserve(&w->out, len + (w->out.data ? 2 : FIRST_BYTES));

    if (p == NULL)
        results_stop(w, buf_error(&w->out));
    else if (w->out.len == 0 && w->sink.pace != SINK_KEEPS)
        p = wire_put_number(p, WIRE_TAG(5, WIRE_VARINT), 1);
    return p;
}

/* Room for an event of kind number, whose content has len bytes; NULL: nothing is written
 * any more.  Where the content goes. */
static uint8_t *results_begin_event(struct results_writer *w, unsigned number, size_t len)
{
    size_t inner = wire_bytes_size(len);
    uint8_t *p;

    if (w->stopped) return NULL;
    if (len > RESULTS_EVENT_MAX) {
        results_stop(w, ERR_TOO_BIG);
        return NULL;
    }
    p = results_begin_message(w, inner + HEADS_MAX);
    if (p == NULL) return NULL;
    p = wire_put_number(p, WIRE_TAG(1, WIRE_BYTES), inner);
    return wire_put_number(p, WIRE_TAG(number, WIRE_BYTES), len);
}

static bool results_end_event(struct results_writer *w, const uint8_t *end)
{
    buf_advance(&w->out, (size_t)(end - (w->out.data + w->out.len)));
    if (w->out.len >= RESULTS_BATCH_BYTES) {
        w->since_ms = 0;
        if (!w->on_full(w)) w->stopped = true;
    }
    return !w->stopped;
}

/* Rows that come slowly are not kept until there are many. */
static bool results_end_row(struct results_writer *w, const uint8_t *end)
{
    uint64_t now;

    if (!results_end_event(w, end)) return false;
    if (w->sink.pace == SINK_KEEPS || w->out.len == 0) return true;
    now = clock_coarse_ms();
    if (w->since_ms == 0) w->since_ms = now;
    if (now - w->since_ms < RESULTS_SHOWN_MS) return true;
    w->since_ms = 0;
    if (!w->on_full(w)) w->stopped = true;
    return !w->stopped;
}

static size_t results_column_size(const struct row_column *c)
{
    size_t n = wire_bytes_size(strlen(c->name));

    if (c->origin) /* with three flags of two bytes */
        n += wire_bytes_size(strlen(c->origin->table)) +
             wire_bytes_size(strlen(c->origin->column)) + 6;
    return c->declared ? n + wire_bytes_size(strlen(c->declared)) + 2 : n;
}

static uint8_t *results_put_origin(uint8_t *p, const struct column_origin *o)
{
    p = wire_put_number(p, WIRE_TAG(4, WIRE_VARINT), 1);
    p = wire_put_bytes(p, WIRE_TAG(5, WIRE_BYTES), o->table, strlen(o->table));
    p = wire_put_bytes(p, WIRE_TAG(6, WIRE_BYTES), o->column, strlen(o->column));
    p = wire_put_number(p, WIRE_TAG(7, WIRE_VARINT), o->not_null);
    return wire_put_number(p, WIRE_TAG(8, WIRE_VARINT), o->auto_increment);
}

static void results_write_columns(struct row_sink *s, const struct row_column *cols,
                                  size_t n)
{
    struct results_writer *w = results_writer_of(s);
    size_t len = 0;
    uint8_t *p;

    for (size_t i = 0; i < n; i++) len += wire_bytes_size(results_column_size(&cols[i]));
    p = results_begin_event(w, 1, len);
    if (p == NULL) return;
    for (size_t i = 0; i < n; i++) {
        p = wire_put_number(p, WIRE_TAG(1, WIRE_BYTES), results_column_size(&cols[i]));
        p = wire_put_bytes(p, WIRE_TAG(1, WIRE_BYTES), cols[i].name,
                           strlen(cols[i].name));
        if (cols[i].origin) p = results_put_origin(p, cols[i].origin);
        if (cols[i].declared == NULL) continue;
        p = wire_put_bytes(p, WIRE_TAG(2, WIRE_BYTES), cols[i].declared,
                           strlen(cols[i].declared));
        p = wire_put_number(p, WIRE_TAG(3, WIRE_VARINT), 1);
    }
    (void)results_end_event(w, p);
}

static bool results_write_row(struct row_sink *s, const struct db_value *values, size_t n)
{
    struct results_writer *w = results_writer_of(s);
    size_t len = 0;
    uint8_t *p;

    for (size_t i = 0; i < n; i++) len += wire_bytes_size(packed_size(&values[i]));
    p = results_begin_event(w, 2, len);
    if (p == NULL) return false;
    for (size_t i = 0; i < n; i++) p = packed_put(p, 1, &values[i]);
    return results_end_row(w, p);
}

static void results_write_rows_end(struct row_sink *s, uint64_t elapsed_ns)
{
    struct results_writer *w = results_writer_of(s);
    uint8_t *p;

    summary_add(&w->summary, false, 0);
    if (w->stopped) return;
    p = results_begin_message(w, HEADS_MAX);
    if (p == NULL) return;
    p = wire_put_number(p, WIRE_TAG(1, WIRE_BYTES), 1 + wire_varint_size(elapsed_ns));
    (void)results_end_event(w, wire_put_number(p, WIRE_TAG(3, WIRE_VARINT), elapsed_ns));
}

static void results_write_written(struct row_sink *s, int64_t last_insert_id,
                                  int64_t rows_affected, uint64_t elapsed_ns)
{
    struct results_writer *w = results_writer_of(s);
    uint64_t id = wire_zigzag(last_insert_id), rows = wire_zigzag(rows_affected);
    uint8_t *p = results_begin_event(w, 4,
                                     3 + wire_varint_size(id) + wire_varint_size(rows) +
                                         wire_varint_size(elapsed_ns));

    summary_add(&w->summary, false, rows_affected);
    if (p == NULL) return;
    p = wire_put_number(p, WIRE_TAG(1, WIRE_VARINT), id);
    p = wire_put_number(p, WIRE_TAG(2, WIRE_VARINT), rows);
    (void)results_end_event(w, wire_put_number(p, WIRE_TAG(3, WIRE_VARINT), elapsed_ns));
}

static void results_write_code(struct results_writer *w)
{
    uint32_t code = (uint32_t)w->sink.sqlite_code;
    uint8_t *p = code && !w->stopped ? results_begin_message(w, HEADS_MAX) : NULL;

    if (p)
        (void)results_end_event(w, wire_put_number(p, WIRE_TAG(12, WIRE_VARINT), code));
}

static void results_write_failed(struct row_sink *s, bool read_side, const char *text,
                                 size_t len)
{
    struct results_writer *w = results_writer_of(s);

    summary_add(&w->summary, true, 0);
    results_write_code(w);
    uint8_t *p = results_begin_event(w, 5, wire_bytes_size(len) + 2);
    if (p == NULL) return;
    p = wire_put_bytes(p, WIRE_TAG(1, WIRE_BYTES), text, len);
    (void)results_end_event(w, wire_put_number(p, WIRE_TAG(2, WIRE_VARINT), read_side));
}

static void results_write_request_failed(struct row_sink *s, bool undone,
                                         const char *text, size_t len)
{
    struct results_writer *w = results_writer_of(s);
    uint8_t *p;

    w->summary.request_failed = true;
    w->summary.undone = undone;
    if (undone && !w->stopped && (p = results_begin_message(w, HEADS_MAX)))
        (void)results_end_event(w, wire_put_number(p, WIRE_TAG(6, WIRE_VARINT), 1));
    results_write_code(w);
    p = results_begin_event(w, 6, len);
    if (p == NULL) return;
    memcpy(p, text, len);
    (void)results_end_event(w, p + len);
}

static uint64_t results_at_most(uint64_t statements)
{
    return statements < RESULTS_TALLY_MAX ? statements : RESULTS_TALLY_MAX;
}

static void results_write_tally(struct row_sink *s, const struct row_tally *t)
{
    uint64_t failed = results_at_most(t->failed), done = results_at_most(t->done),
             late = results_at_most(t->late);
    size_t len = 3 + wire_varint_size(failed) + wire_bytes_size(t->len) +
                 wire_varint_size(done) + wire_varint_size(late) +
                 (t->apply_ns ? 1 + wire_varint_size(t->apply_ns) : 0);
    struct results_writer *w = results_writer_of(s);
    uint8_t *p = results_begin_event(w, 7, len);

    if (p == NULL) return;
    p = wire_put_number(p, WIRE_TAG(1, WIRE_VARINT), failed);
    p = wire_put_bytes(p, WIRE_TAG(2, WIRE_BYTES), t->text, t->len);
    p = wire_put_number(p, WIRE_TAG(3, WIRE_VARINT), done);
    p = wire_put_number(p, WIRE_TAG(4, WIRE_VARINT), late);
    if (t->apply_ns) p = wire_put_number(p, WIRE_TAG(5, WIRE_VARINT), t->apply_ns);
    (void)results_end_event(w, p);
}

static void results_write_field(struct row_sink *s, unsigned number, const void *data,
                                size_t len)
{
    struct results_writer *w = results_writer_of(s);
    uint8_t *p = w->stopped ? NULL : results_begin_message(w, HEADS_MAX + len);

    if (p)
        (void)results_end_event(
            w, wire_put_bytes(p, WIRE_TAG(number, WIRE_BYTES), data, len));
}

static void results_write_warned(struct row_sink *s, const char *text, size_t len)
{
    results_write_field(s, 7, text, len);
}

static void results_write_counters(struct row_sink *s, struct db_counted counters)
{
    uint8_t packed[HEADS_MAX], *p = packed;

    summary_count(&results_writer_of(s)->summary, counters);
    p = wire_put_number(p, WIRE_TAG(1, WIRE_VARINT), wire_zigzag(counters.rowid));
    p = wire_put_number(p, WIRE_TAG(2, WIRE_VARINT), wire_zigzag(counters.changes));
    p = wire_put_number(p, WIRE_TAG(3, WIRE_VARINT), wire_zigzag(counters.total));
    results_write_field(s, 13, packed, (size_t)(p - packed));
}

static void results_write_missed(struct row_sink *s, const void *invocation, size_t len)
{
    results_write_field(s, 11, invocation, len);
}

static void results_write_temp(struct row_sink *s, const void *schema, size_t len)
{
    results_write_field(s, 14, schema, len);
}

static void results_write_settings(struct row_sink *s, uint64_t settings)
{
    struct results_writer *w = results_writer_of(s);
    uint8_t *p = w->stopped ? NULL : results_begin_message(w, HEADS_MAX);

    if (p)
        (void)results_end_event(w,
                                wire_put_number(p, WIRE_TAG(9, WIRE_VARINT), settings));
}

static const struct row_sink_ops writer_ops = {.columns = results_write_columns,
                                               .row = results_write_row,
                                               .rows_end = results_write_rows_end,
                                               .written = results_write_written,
                                               .failed = results_write_failed,
                                               .request_failed =
                                                   results_write_request_failed,
                                               .tally = results_write_tally,
                                               .warned = results_write_warned,
                                               .settings = results_write_settings,
                                               .counters = results_write_counters,
                                               .temp = results_write_temp,
                                               .missed = results_write_missed};

void results_writer_init(struct results_writer *w,
                         bool (*on_full)(struct results_writer *w))
{
    memset(w, 0, sizeof *w);
    w->sink.ops = &writer_ops;
    w->on_full = on_full;
    buf_init(&w->out, 0);
}

void results_writer_fini(struct results_writer *w)
{
    buf_fini(&w->out);
}

void results_writer_name(struct results_writer *w, const char *tx)
{
    size_t len = strlen(tx);
    uint8_t *p = buf_reserve(&w->out, HEADS_MAX + len);

    if (p == NULL)
        results_stop(w, buf_error(&w->out));
    else
        buf_advance(&w->out,
                    (size_t)(wire_put_bytes(p, WIRE_TAG(8, WIRE_BYTES), tx, len) - p));
}

void results_writer_end(struct results_writer *w, uint64_t raft_index)
{
    uint8_t *p = buf_reserve(&w->out, HEADS_MAX), *end;

    if (p == NULL) {
        results_stop(w, buf_error(&w->out));
        return;
    }
    end = wire_put_number(p, WIRE_TAG(2, WIRE_VARINT), 1);
    if (raft_index) end = wire_put_number(end, WIRE_TAG(3, WIRE_VARINT), raft_index);
    buf_advance(&w->out, (size_t)(end - p));
}

/* --- reading ---------------------------------------------------------------------- */

struct span {
    const uint8_t *p, *end;
};

struct field {
    uint64_t number;
    unsigned wire;
    uint64_t value; /* unless they are bytes */
    struct span bytes;
};

/* The next field of s, which is not at its end; false: the bytes are no message. */
__attribute__((always_inline)) static inline bool results_get_field(struct span *s,
                                                                    struct field *f)
{
    uint64_t tag;

    if (!wire_get_varint(&s->p, s->end, &tag)) return false;
    f->number = tag >> 3;
    f->wire = (unsigned)(tag & 7);
    f->value = 0;
    f->bytes = (struct span){s->p, s->p};
    switch (f->wire) {
    case WIRE_VARINT: return wire_get_varint(&s->p, s->end, &f->value);
    case WIRE_FIXED64:
        if (s->end - s->p < 8) return false;
        f->value = get_le64(s->p);
        s->p += 8;
        return true;
    case WIRE_FIXED32:
        if (s->end - s->p < 4) return false;
        f->value = get_le32(s->p);
        s->p += 4;
        return true;
    case WIRE_BYTES:
        if (!wire_get_varint(&s->p, s->end, &f->value) ||
            f->value > (uint64_t)(s->end - s->p))
            return false;
        f->bytes = (struct span){s->p, s->p + f->value};
        s->p += f->value;
        return true;
    default: return false;
    }
}

static bool results_is(const struct field *f, unsigned number, unsigned wire)
{
    return f->number == number && f->wire == wire;
}

static size_t results_length(struct span s)
{
    return (size_t)(s.end - s.p);
}

static enum err results_malformed(struct why *why)
{
    return why_set(why, ERR_CORRUPT, "malformed results");
}

static enum err results_out_of_place(struct why *why, const char *what)
{
    return why_set(why, ERR_CORRUPT, "results with %s out of place", what);
}

static enum err results_no_memory(struct why *why)
{
    return why_set(why, ERR_NOMEM, "out of memory for results");
}

/* From a well-formed Column. The caller checks the arena for failure. */
static const struct column_origin *results_read_origin(struct arena *arena,
                                                       struct span in)
{
    struct column_origin o = {.table = "", .column = ""};
    struct field f;

    while (in.p < in.end && results_get_field(&in, &f)) {
        if (results_is(&f, 5, WIRE_BYTES))
            o.table =
                arena_strndup(arena, (const char *)f.bytes.p, results_length(f.bytes));
        if (results_is(&f, 6, WIRE_BYTES))
            o.column =
                arena_strndup(arena, (const char *)f.bytes.p, results_length(f.bytes));
        if (results_is(&f, 7, WIRE_VARINT)) o.not_null = f.value != 0;
        if (results_is(&f, 8, WIRE_VARINT)) o.auto_increment = f.value != 0;
    }
    return arena_dup(arena, &o, sizeof o);
}

static enum err results_read_column(struct results_reader *r, struct span in,
                                    struct row_column *out, struct why *why)
{
    struct field f;
    struct span name = in, declared = in, whole = in;
    bool has_declared = false, has_origin = false;

    name.end = name.p;
    declared.end = declared.p;
    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (results_is(&f, 1, WIRE_BYTES)) name = f.bytes;
        if (results_is(&f, 2, WIRE_BYTES)) declared = f.bytes;
        if (results_is(&f, 3, WIRE_VARINT)) has_declared = f.value != 0;
        if (results_is(&f, 4, WIRE_VARINT)) has_origin = f.value != 0;
    }
    out->origin = has_origin ? results_read_origin(&r->arena, whole) : NULL;
    out->name = arena_strndup(&r->arena, (const char *)name.p, results_length(name));
    out->declared = NULL;
    if (has_declared)
        out->declared =
            arena_strndup(&r->arena, (const char *)declared.p, results_length(declared));
    return arena_failed(&r->arena) ? results_no_memory(why) : ERR_OK;
}

/* Fields 1 in s, which is well-formed on the outside; SIZE_MAX if it is not. */
static size_t results_count_items(struct span s)
{
    struct field f;
    size_t n = 0;

    while (s.p < s.end) {
        if (!results_get_field(&s, &f)) return SIZE_MAX;
        if (results_is(&f, 1, WIRE_BYTES)) n++;
    }
    return n;
}

static enum err results_make_room(struct results_reader *r, size_t n, struct why *why)
{
    struct db_value *values;

    if (n <= r->values_cap) return ERR_OK;
    values = realloc(r->values, n * sizeof *values);
    if (values == NULL) return results_no_memory(why);
    r->values = values;
    r->values_cap = n;
    return ERR_OK;
}

static enum err results_read_columns(struct results_reader *r, struct span in,
                                     struct why *why)
{
    size_t n = results_count_items(in), i = 0;
    struct row_column *cols;
    struct field f;
    enum err e;

    if (r->open) return results_out_of_place(why, "columns");
    if (n > RESULTS_COLUMNS_MAX) return results_malformed(why);
    e = results_make_room(r, n, why);
    if (e) return e;
    arena_reset(&r->arena);
    cols = arena_calloc(&r->arena, n ? n : 1, sizeof *cols);
    if (cols == NULL) return results_no_memory(why);
    while (in.p < in.end && results_get_field(&in, &f)) {
        if (!results_is(&f, 1, WIRE_BYTES)) continue;
        e = results_read_column(r, f.bytes, &cols[i++], why);
        if (e) return e;
    }
    r->n_columns = n;
    r->open = true;
    if (!r->muted) r->sink->ops->columns(r->sink, cols, n);
    return ERR_OK;
}

static bool results_read_value(struct span in, struct db_value *v)
{
    struct field f;

    v->type = DB_NULL;
    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return false;
        if (results_is(&f, 1, WIRE_VARINT)) {
            v->type = DB_INTEGER;
            v->u.i = wire_unzigzag(f.value);
        } else if (results_is(&f, 2, WIRE_FIXED64)) {
            v->type = DB_REAL;
            memcpy(&v->u.r, &f.value, sizeof v->u.r);
        } else if (results_is(&f, 3, WIRE_BYTES) || results_is(&f, 4, WIRE_BYTES)) {
            v->type = f.number == 3 ? DB_TEXT : DB_BLOB;
            v->u.s.p = f.bytes.p;
            v->u.s.n = results_length(f.bytes);
        }
    }
    return true;
}

static enum err results_read_row(struct results_reader *r, struct span in,
                                 struct why *why)
{
    struct field f;
    size_t n = 0;

    if (!r->open) return results_out_of_place(why, "a row");
    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (!results_is(&f, 1, WIRE_BYTES)) continue;
        if (n == r->n_columns || !results_read_value(f.bytes, &r->values[n++]))
            return results_malformed(why);
    }
    if (n != r->n_columns) return results_malformed(why);
    if (!r->muted && !r->sink->ops->row(r->sink, r->values, n)) r->muted = true;
    return ERR_OK;
}

static enum err results_read_rows_end(struct results_reader *r, uint64_t elapsed_ns,
                                      struct why *why)
{
    if (!r->open) return results_out_of_place(why, "the end of rows");
    r->open = false;
    if (!r->muted) r->sink->ops->rows_end(r->sink, elapsed_ns);
    return ERR_OK;
}

static enum err results_read_written(struct results_reader *r, struct span in,
                                     struct why *why)
{
    int64_t id = 0, rows = 0;
    uint64_t elapsed_ns = 0;
    struct field f;

    if (r->open) return results_out_of_place(why, "the result of a write");
    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (results_is(&f, 1, WIRE_VARINT)) id = wire_unzigzag(f.value);
        if (results_is(&f, 2, WIRE_VARINT)) rows = wire_unzigzag(f.value);
        if (results_is(&f, 3, WIRE_VARINT)) elapsed_ns = f.value;
    }
    if (!r->muted) r->sink->ops->written(r->sink, id, rows, elapsed_ns);
    return ERR_OK;
}

static enum err results_read_failed(struct results_reader *r, struct span in,
                                    struct why *why)
{
    struct span text = {in.p, in.p};
    bool read_side = false;
    struct field f;

    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (results_is(&f, 1, WIRE_BYTES)) text = f.bytes;
        if (results_is(&f, 2, WIRE_VARINT)) read_side = f.value != 0;
    }
    r->open = false;
    if (!r->muted)
        sink_failed(r->sink, r->sqlite_code, read_side, (const char *)text.p,
                    results_length(text));
    return ERR_OK;
}

static enum err results_read_request_failed(struct results_reader *r, struct span text)
{
    r->open = false;
    r->over = true;
    if (!r->muted)
        sink_request_failed(r->sink, r->sqlite_code, r->undone, (const char *)text.p,
                            results_length(text));
    return ERR_OK;
}

static enum err results_read_tally(struct results_reader *r, struct span in,
                                   struct why *why)
{
    struct row_tally t = {0};
    struct field f;

    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (results_is(&f, 1, WIRE_VARINT)) t.failed = f.value;
        if (results_is(&f, 2, WIRE_BYTES)) t.text = (const char *)f.bytes.p;
        if (results_is(&f, 2, WIRE_BYTES)) t.len = results_length(f.bytes);
        if (results_is(&f, 3, WIRE_VARINT)) t.done = f.value;
        if (results_is(&f, 4, WIRE_VARINT)) t.late = f.value;
        if (results_is(&f, 5, WIRE_VARINT)) t.apply_ns = f.value;
    }
    if (t.failed > RESULTS_TALLY_MAX || t.done > RESULTS_TALLY_MAX ||
        t.late > RESULTS_TALLY_MAX)
        return results_malformed(why);
    if (!r->muted && r->sink->ops->tally) r->sink->ops->tally(r->sink, &t);
    return ERR_OK;
}

static enum err results_read_event(struct results_reader *r, struct span in,
                                   struct why *why)
{
    struct field f, kind = {0};
    bool first = !r->begun;

    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (results_is(&f, 3, WIRE_VARINT) || (f.wire == WIRE_BYTES && f.number != 3))
            kind = f;
    }
    if (r->over) return results_out_of_place(why, "an event");
    r->begun = true;
    switch (kind.number) {
    case 1: return results_read_columns(r, kind.bytes, why);
    case 2: return results_read_row(r, kind.bytes, why);
    case 3: return results_read_rows_end(r, kind.value, why);
    case 4: return results_read_written(r, kind.bytes, why);
    case 5: return results_read_failed(r, kind.bytes, why);
    case 6: return results_read_request_failed(r, kind.bytes);
    case 7:
        return first ? results_read_tally(r, kind.bytes, why)
                     : results_out_of_place(why, "a tally");
    default: return why_set(why, ERR_CORRUPT, "results with an event of unknown kind");
    }
}

static bool results_read_counters(struct results_reader *r, struct span in)
{
    struct db_counted counters = {0};
    struct field f;

    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return false;
        if (results_is(&f, 1, WIRE_VARINT)) counters.rowid = wire_unzigzag(f.value);
        if (results_is(&f, 2, WIRE_VARINT)) counters.changes = wire_unzigzag(f.value);
        if (results_is(&f, 3, WIRE_VARINT)) counters.total = wire_unzigzag(f.value);
    }
    if (!r->muted) sink_counters(r->sink, counters);
    return true;
}

static bool results_read_name(struct results_reader *r, struct span name)
{
    size_t len = results_length(name);

    if (len >= sizeof r->tx) return false;
    memcpy(r->tx, name.p, len);
    r->tx[len] = '\0';
    return strspn(r->tx, "0123456789abcdef-.") == len;
}

void results_reader_init(struct results_reader *r, struct row_sink *sink)
{
    memset(r, 0, sizeof *r);
    r->sink = sink;
    r->muted = sink == NULL;
    arena_init(&r->arena, 0);
}

void results_reader_fini(struct results_reader *r)
{
    free(r->values);
    r->values = NULL;
    r->values_cap = 0;
    arena_fini(&r->arena);
}

enum err results_read(struct results_reader *r, const void *message, size_t len,
                      struct why *why)
{
    const uint8_t *p = len ? message : (const uint8_t *)"";
    struct span in = {p, p + len};
    struct field f;
    enum err e;

    while (in.p < in.end) {
        if (!results_get_field(&in, &f)) return results_malformed(why);
        if (results_is(&f, 1, WIRE_BYTES)) {
            if (r->done) return results_out_of_place(why, "an event");
            e = results_read_event(r, f.bytes, why);
            if (e) return e;
            r->sqlite_code = 0;
        } else if (results_is(&f, 12, WIRE_VARINT)) {
            r->sqlite_code = (int)(f.value & INT32_MAX);
        } else if (results_is(&f, 2, WIRE_VARINT)) {
            if (r->open && f.value) return results_out_of_place(why, "the end");
            if (f.value) r->done = true;
        } else if (results_is(&f, 3, WIRE_VARINT)) {
            r->raft_index = f.value;
        } else if (results_is(&f, 5, WIRE_VARINT)) {
            r->final = f.value != 0;
            if (r->final && r->sink) r->sink->pace = SINK_PAUSES;
        } else if (results_is(&f, 6, WIRE_VARINT)) {
            r->undone = f.value != 0;
        } else if (results_is(&f, 9, WIRE_VARINT) && !r->muted) {
            sink_settings(r->sink, f.value);
        } else if (results_is(&f, 13, WIRE_BYTES)) {
            if (!results_read_counters(r, f.bytes)) return results_malformed(why);
        } else if (results_is(&f, 14, WIRE_BYTES) && !r->muted) {
            sink_temp(r->sink, f.bytes.p, results_length(f.bytes));
        } else if (results_is(&f, 11, WIRE_BYTES) && !r->muted) {
            sink_missed(r->sink, f.bytes.p, results_length(f.bytes));
        } else if (results_is(&f, 8, WIRE_BYTES)) {
            if (!results_read_name(r, f.bytes)) return results_malformed(why);
        } else if (results_is(&f, 7, WIRE_BYTES) && !r->muted && r->sink->ops->warned) {
            r->sink->ops->warned(r->sink, (const char *)f.bytes.p,
                                 results_length(f.bytes));
        }
    }
    return ERR_OK;
}
