/* SPDX-License-Identifier: MIT */
/* The HTTP response: buffered for a pipeline, streamed for a cursor. */
#include <stdlib.h>

#include "gateway/hrana/call.h"
#include "gateway/http/stream.h"
#include "gateway/json/json_write.h"

/* The TypeScript driver ignores an error body whose type has a charset. */
static const struct http_response response_ok = {.status = 200,
                                                 .content_type = "application/json"};

void hrana_respond_error(struct http_exchange *x, int status, const char *code,
                         const char *message)
{
    const struct http_response r = {.status = status,
                                    .content_type = response_ok.content_type,
                                    .headers = {{"Retry-After", "1"}},
                                    .n_headers = status == 429 || status == 503};
    struct buf body = {0};

    buf_append_u8(&body, '{');
    encode_error_members(&body, (struct hrana_error){code, message, NULL});
    buf_append_str(&body, ",\"error\":"); /* the only member that the Go driver shows */
    json_put_cstring(&body, message);
    buf_append_u8(&body, '}');
    http_respond(x, &r, buf_error(&body) ? NULL : &body);
    buf_fini(&body);
}

static bool response_may_hold(struct buf *b, size_t bytes)
{
    return budget_share_cover(&LIST_ITEM(b, struct hrana_call, encoder.out)->out_memory,
                              bytes);
}

static bool response_may_hold_errors(struct buf *b, size_t bytes)
{
    return budget_share_cover(
        &LIST_ITEM(b, struct hrana_call, encoder.errors)->errors_memory, bytes);
}

void hrana_response_begin(struct hrana_call *c)
{
    enum { TYPICAL_BYTES = 1000 };

    c->out_memory.budget = c->errors_memory.budget = c->x->memory.budget;
    c->encoder.out.may_hold = response_may_hold;
    c->encoder.errors.may_hold = response_may_hold_errors;
    (void)buf_reserve(&c->encoder.out, TYPICAL_BYTES);
    if (c->cursor) {
        const struct hrana_request *r = c->pipeline.requests;

        for (size_t i = 0; i < r->n_steps; i++)
            if (r->steps[i].statement.class.verb != SQL_SELECT) c->streams_from = i + 1;
    } else {
        c->streams_from = SIZE_MAX;
        buf_append_str(&c->encoder.out, "{\"results\":[");
    }
}

static void response_put_baton(const struct hrana_call *c, struct buf *out)
{
    if (c->pipeline.closes) {
        buf_append_str(out, "\"baton\":null");
    } else {
        buf_append_str(out, "\"baton\":\"");
        baton_encode(out, &c->pipeline.stream, c->user);
        buf_append_u8(out, '"');
    }
    buf_append_str(out, ",\"base_url\":null}\n");
}

/* A cursor's first line has the baton, which is known only now. */
static void response_prepend_baton(struct hrana_call *c)
{
    struct buf line = {0}, *out = &c->encoder.out;

    buf_append_u8(&line, '{');
    response_put_baton(c, &line);
    if (buf_error(&line)) {
        out->error = buf_error(&line);
    } else if (buf_reserve(out, line.len)) {
        memmove(out->data + line.len, out->data, out->len);
        memcpy(out->data, line.data, line.len);
        buf_advance(out, line.len);
    }
    buf_fini(&line);
}

static void response_on_first_piece(struct http_exchange *x, struct http_stream *body,
                                    void *arg)
{
    (void)arg;
    http_respond_stream(x, &response_ok, body);
}

static bool response_send_piece(struct hrana_call *c)
{
    size_t len;
    uint8_t *data = buf_take(&c->encoder.out, &len);

    budget_share_end(&c->out_memory); /* the stream accounts for it now */
    c->encoder.at.out = c->results.start.out = 0;
    if (c->body && http_stream_put(c->body, data, len)) return true;
    if (!c->body) free(data);
    c->encoder.out.error = ERR_CANCELLED;
    return false;
}

static bool response_start_stream(struct hrana_call *c)
{
    response_prepend_baton(c);
    if (buf_error(&c->encoder.out)) return false;
    c->body = http_stream_new(c->x, c->x->thread->gateway->options.limits.stall_ms,
                              response_on_first_piece, NULL);
    if (response_send_piece(c)) return true;
    if (c->body) {
        http_stream_close(c->body);
        http_stream_end(c->body, false);
    }
    c->body = NULL;
    return false;
}

bool hrana_response_flush(struct hrana_call *c)
{
    const struct row_sink *sink = &c->results.sink;

    if (buf_error(&c->encoder.out)) return false;
    if (c->encoder.out.len < STREAM_PIECE || c->encoder.at.step < c->streams_from ||
        !c->sql.call.stateless || c->message.transaction || sink->pace == SINK_KEEPS)
        return true;
    if (!(c->body ? response_send_piece(c) : response_start_stream(c))) return false;
    return sink->pace != SINK_WAITS || http_stream_wait(c->body, sink);
}

static void response_free(struct hrana_call *c)
{
    buf_fini(&c->encoder.out);
    buf_fini(&c->encoder.errors);
    buf_fini(&c->script);
    budget_share_end(&c->out_memory);
    budget_share_end(&c->errors_memory);
}

/* Posted, so that it follows any wake-up that the stream has posted. */
static void response_end_stream(struct mail *m, void *thread)
{
    struct hrana_call *c = LIST_ITEM(m, struct hrana_call, sql.call.request.base.mail);

    (void)thread;
    http_stream_end(c->body, !buf_error(&c->encoder.out));
    response_free(c);
    http_release(c->x);
}

void hrana_response_end(struct hrana_call *c)
{
    struct buf *out = &c->encoder.out;

    if (c->body) {
        if (!buf_error(out)) (void)response_send_piece(c);
        http_hold(c->x);
        c->sql.call.request.base.mail.deliver = response_end_stream;
        gateway_post(c->x->thread, &c->sql.call.request.base.mail);
        return;
    }
    if (c->cursor) {
        response_prepend_baton(c);
    } else {
        buf_append_str(out, "],");
        response_put_baton(c, out);
    }
    if (c->retry.status) {
        hrana_respond_error(c->x, c->retry.status, c->retry.code, c->retry.why.text);
    } else if (buf_error(out)) {
        hrana_respond_error(c->x, 500, "RESPONSE_TOO_LARGE",
                            "the response exceeds -http-max-memory; writes in this "
                            "request may have been applied");
    } else {
        budget_share_merge(&c->x->memory, &c->out_memory); /* until it is sent */
        http_respond(c->x, &response_ok, out);
    }
    response_free(c);
}
