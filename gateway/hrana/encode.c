/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/encode.h"

#include "core/base/base64.h"
#include "gateway/json/json_write.h"

static void encode_nullable(struct buf *out, const char *text)
{
    if (text)
        json_put_cstring(out, text);
    else
        buf_append_str(out, "null");
}

static void encode_value(struct buf *out, const struct db_value *v)
{
    switch (v->type) {
    case DB_NULL: buf_append_str(out, "{\"type\":\"null\""); break;
    case DB_INTEGER:
        buf_append_str(out, "{\"type\":\"integer\",\"value\":\"");
        json_put_int(out, v->u.i);
        buf_append_u8(out, '"');
        break;
    case DB_REAL:
        buf_append_str(out, "{\"type\":\"float\",\"value\":");
        if (!json_put_real(out, v->u.r))
            buf_append_str(out, v->u.r > 0 ? "9e999" : "-9e999");
        break;
    case DB_TEXT:
        buf_append_str(out, "{\"type\":\"text\",\"value\":");
        json_put_string(out, v->u.s.p, v->u.s.n);
        break;
    case DB_BLOB: /* the Go driver reads padded Base64 as NULL */
        buf_append_str(out, "{\"type\":\"blob\",\"base64\":\"");
        base64_encode(out, v->u.s.p, v->u.s.n, BASE64_NO_PADDING);
        buf_append_u8(out, '"');
        break;
    }
    buf_append_u8(out, '}');
}

void encode_error_members(struct buf *out, struct hrana_error error)
{
    buf_append_str(out, "\"message\":");
    json_put_cstring(out, error.message);
    buf_printf(out, ",\"code\":\"%s\"", error.code);
    if (error.extended_code)
        buf_printf(out, ",\"extended_code\":\"%s\"", error.extended_code);
}

/* --- steps ---------------------------------------------------------------------------- */

static void encode_start_step(struct hrana_encoder *e, size_t step)
{
    if (e->request->type == HRANA_BATCH && step > 0 && step < e->request->n_steps) {
        buf_append_u8(&e->out, ',');
        buf_append_u8(&e->errors, ',');
    }
    if (buf_error(&e->errors)) e->out.error = buf_error(&e->errors);
    e->at = (struct hrana_position){step, e->out.len, e->errors.len};
    e->has_columns = false;
    e->rows = 0;
}

void encode_rewind(struct hrana_encoder *e, struct hrana_position to)
{
    for (size_t i = to.step; i < e->at.step; i++) e->request->steps[i].ok = false;
    buf_truncate(&e->out, to.out);
    buf_truncate(&e->errors, to.errors);
    e->at = to;
    e->has_columns = false;
    e->rows = 0;
}

void encode_columns(struct hrana_encoder *e, const struct row_column *cols, size_t n)
{
    enum hrana_type type = e->request->type;
    struct buf *out = &e->out;

    e->has_columns = true;
    if (type == HRANA_SEQUENCE) return;
    if (type == HRANA_CURSOR)
        buf_printf(out, "{\"type\":\"step_begin\",\"step\":%zu,\"cols\":[", e->at.step);
    else
        buf_append_str(out, "{\"cols\":[");
    for (size_t i = 0; i < n; i++) {
        if (i > 0) buf_append_u8(out, ',');
        buf_append_str(out, "{\"name\":");
        json_put_cstring(out, cols[i].name);
        buf_append_str(out, ",\"decltype\":");
        encode_nullable(out, cols[i].declared);
        buf_append_u8(out, '}');
    }
    if (type != HRANA_DESCRIBE)
        buf_append_str(out, type == HRANA_CURSOR ? "]}\n" : "],\"rows\":[");
}

void encode_row(struct hrana_encoder *e, const struct db_value *values, size_t n)
{
    bool cursor = e->request->type == HRANA_CURSOR;

    e->rows++;
    if (!e->request->steps[e->at.step].want_rows) return;
    if (cursor)
        buf_append_str(&e->out, "{\"type\":\"row\",\"row\":");
    else if (e->rows > 1)
        buf_append_u8(&e->out, ',');
    buf_append_u8(&e->out, '[');
    for (size_t i = 0; i < n; i++) {
        if (i > 0) buf_append_u8(&e->out, ',');
        encode_value(&e->out, &values[i]);
    }
    buf_append_u8(&e->out, ']');
    if (cursor) buf_append_str(&e->out, "}\n");
}

static void encode_description(struct buf *out, const struct hrana_statement *s,
                               bool read_only)
{
    buf_append_str(out, "],\"params\":[");
    for (size_t i = 0; i < s->parameters.n; i++) {
        buf_append_str(out, i > 0 ? ",{\"name\":" : "{\"name\":");
        encode_nullable(out, s->parameters.names[i]);
        buf_append_u8(out, '}');
    }
    buf_append_str(out, "],\"is_explain\":");
    json_put_bool(out, s->class.verb == SQL_EXPLAIN);
    buf_append_str(out, ",\"is_readonly\":");
    json_put_bool(out, read_only);
    buf_append_u8(out, '}');
}

static void encode_outcome(struct hrana_encoder *e, const struct hrana_outcome *o)
{
    enum { NS_PER_MS = 1000000 };
    struct buf *out = &e->out;

    buf_append_str(out, ",\"affected_row_count\":");
    json_put_int(out, o->affected);
    if (o->has_rowid) {
        buf_append_str(out, ",\"last_insert_rowid\":\"");
        json_put_int(out, o->rowid);
        buf_append_u8(out, '"');
    } else {
        buf_append_str(out, ",\"last_insert_rowid\":null");
    }
    if (e->request->type != HRANA_CURSOR) {
        buf_append_str(out, ",\"rows_read\":");
        json_put_uint(out, e->rows);
        buf_append_str(out, ",\"rows_written\":");
        json_put_uint(out, o->written);
        buf_append_str(out, ",\"query_duration_ms\":");
        (void)json_put_real(out, (double)o->elapsed_ns / NS_PER_MS);
    }
    /* encode_request_end() closes the only result. */
    if (e->request->type != HRANA_EXECUTE) buf_append_u8(out, '}');
}

void encode_success(struct hrana_encoder *e, struct hrana_outcome outcome)
{
    struct hrana_step *step = &e->request->steps[e->at.step];
    enum hrana_type type = e->request->type;

    if (!e->has_columns) encode_columns(e, NULL, 0);
    if (type == HRANA_DESCRIBE) {
        encode_description(&e->out, &step->statement, outcome.read_only);
    } else if (type == HRANA_CURSOR) {
        buf_append_str(&e->out, "{\"type\":\"step_end\"");
        encode_outcome(e, &outcome);
        buf_append_u8(&e->out, '\n');
    } else if (type != HRANA_SEQUENCE) {
        buf_append_u8(&e->out, ']');
        encode_outcome(e, &outcome);
    }
    if (type == HRANA_BATCH) buf_append_str(&e->errors, "null");
    step->ok = true;
    encode_start_step(e, e->at.step + 1);
}

void encode_failure(struct hrana_encoder *e, struct hrana_error error)
{
    encode_rewind(e, e->at);
    if (e->request->type == HRANA_CURSOR) {
        buf_printf(&e->out, "{\"type\":\"step_error\",\"step\":%zu,\"error\":{",
                   e->at.step);
        encode_error_members(&e->out, error);
        buf_append_str(&e->out, "}}\n");
    } else {
        buf_append_str(&e->out, "null");
        buf_append_u8(&e->errors, '{');
        encode_error_members(&e->errors, error);
        buf_append_u8(&e->errors, '}');
    }
    encode_start_step(e, e->at.step + 1);
}

void encode_skipped(struct hrana_encoder *e)
{
    if (e->request->type == HRANA_BATCH) {
        buf_append_str(&e->out, "null");
        buf_append_str(&e->errors, "null");
    }
    encode_start_step(e, e->at.step + 1);
}

/* --- requests ------------------------------------------------------------------------- */

void encode_request_begin(struct hrana_encoder *e, struct hrana_request *r)
{
    if (e->request) buf_append_u8(&e->out, ',');
    e->request = r;
    e->request_start = e->out.len;
    buf_clear(&e->errors);
    if (r->type != HRANA_CURSOR) {
        buf_append_str(&e->out, "{\"type\":\"ok\",\"response\":{\"type\":\"");
        buf_append_str(&e->out, hrana_type_names[r->type]);
        buf_append_u8(&e->out, '"');
    }
    if (r->type == HRANA_EXECUTE || r->type == HRANA_DESCRIBE)
        buf_append_str(&e->out, ",\"result\":");
    if (r->type == HRANA_BATCH)
        buf_append_str(&e->out, ",\"result\":{\"step_results\":[");
    encode_start_step(e, 0);
}

static void encode_result_end(struct buf *out, uint64_t replication_index)
{
    if (replication_index) {
        buf_append_str(out, ",\"replication_index\":\"");
        json_put_uint(out, replication_index);
        buf_append_u8(out, '"');
    }
    buf_append_str(out, "}}}");
}

void encode_request_end(struct hrana_encoder *e, bool autocommit,
                        uint64_t replication_index)
{
    enum hrana_type type = e->request->type;
    struct buf *out = &e->out;

    if (type == HRANA_CURSOR) {
        buf_append_str(out,
                       "{\"type\":\"replication_index\",\"replication_index\":null}\n");
    } else if (type == HRANA_BATCH) {
        buf_append_str(out, "],\"step_errors\":[");
        buf_append(out, e->errors.data, e->errors.len);
        buf_append_u8(out, ']');
        encode_result_end(out, replication_index);
    } else if (e->errors.len > 0) {
        buf_truncate(out, e->request_start);
        buf_append_str(out, "{\"type\":\"error\",\"error\":");
        buf_append(out, e->errors.data, e->errors.len);
        buf_append_u8(out, '}');
    } else if (type == HRANA_EXECUTE) {
        encode_result_end(out, replication_index);
    } else if (type == HRANA_GET_AUTOCOMMIT) {
        buf_printf(out, ",\"is_autocommit\":%s}}", autocommit ? "true" : "false");
    } else {
        buf_append_str(out, "}}");
    }
}
