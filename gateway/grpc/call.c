/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/call.h"

#include <stdio.h>
#include <string.h>

#include "core/base/clock.h"

#define TICK_NS UINT64_C(1000000000)

/* --- responses ------------------------------------------------------------------------ */

static struct http_response grpc_headers(const struct grpc_call *c)
{
    return (struct http_response){.status = 200,
                                  .content_type = "application/grpc",
                                  .bare = true,
                                  .headers = {{"grpc-encoding", "gzip"}},
                                  .n_headers = c->gzip};
}

/* A request that has exhausted its memory still gets the explanation, up to the first
 * character that would need escaping. */
static const char *grpc_message_of(struct grpc_call *c, const char *text)
{
    const char *escaped = grpc_message_escape(&c->x->arena, text);
    size_t n = 0;

    if (escaped) return escaped;
    text += strspn(text, " ");
    while (n + 1 < sizeof c->short_message && text[n] >= ' ' && text[n] <= '~' &&
           text[n] != '%')
        n++;
    while (n > 0 && text[n - 1] == ' ') n--;
    snprintf(c->short_message, sizeof c->short_message, "%.*s", (int)n, text);
    return c->short_message;
}

/* Only for a client that has proved a password or needs none. */
static struct http_header *grpc_add_lineage(struct grpc_call *c, struct http_header *t)
{
    const struct lineage lineage = router_lineage(backend_of(c->x)->router);
    const bool split = router_is_split(backend_of(c->x)->router);
    const bool is_named = lineage.recoveries || split || c->replaced;
    const bool is_kept =
        c->reports_quorum && router_has_kept_quorum(backend_of(c->x)->router);

    if (!is_named && !is_kept) return t;
    if (!c->x->proved && !(auth_everybody(c->x->thread->gateway->options.auth) &
                           (AUTH_QUERY | AUTH_EXECUTE)))
        return t;
    lineage_format(c->lineage, lineage);
    if (is_named) *t++ = (struct http_header){LINEAGE_HEADER, c->lineage};
    if (is_kept) *t++ = (struct http_header){LINEAGE_KEPT_TRAILER, c->lineage};
    if (split) *t++ = (struct http_header){"rqlite-split", "1"};
    return t;
}

/* Does not touch the arena once the call has expired, since it may still be busy. */
void grpc_set_trailers(struct grpc_call *c, struct grpc_status status)
{
    struct http_header *t = c->trailers;

    if (c->expired)
        status = GRPC_STATUS(DEADLINE_EXCEEDED, OUTCOME_UNKNOWN, "deadline exceeded");
    else if (status.code)
        status.text = grpc_message_of(c, status.text);
    *t++ = (struct http_header){"grpc-status", status.code ? c->code_text : "0"};
    if (status.code) {
        snprintf(c->code_text, sizeof c->code_text, "%u", (uint8_t)status.code);
        *t++ = (struct http_header){"grpc-message", status.text};
        *t++ = (struct http_header){
            "rqlite-error", rqlite__v1__failure__descriptor.values[status.failure].name};
    }
    if (status.sqlite_code) {
        snprintf(c->sqlite_text, sizeof c->sqlite_text, "%d", status.sqlite_code);
        *t++ = (struct http_header){"rqlite-sqlite-code", c->sqlite_text};
    }
    if (router_leader_address(backend_of(c->x)->router, c->leader))
        *t++ = (struct http_header){"rqlite-leader", c->leader};
    t = grpc_add_lineage(c, t);
    c->x->trailers = c->trailers;
    c->x->n_trailers = (size_t)(t - c->trailers);
    c->x->outcome = grpc_status_to_http(status.code);
}

static void grpc_respond_trailers_only(struct grpc_call *c)
{
    struct http_response r = grpc_headers(c);

    /* Required only when refusing an encoding, so successful calls are spared it. */
    r.headers[r.n_headers++] = (struct http_header){"grpc-accept-encoding", "gzip"};
    for (size_t i = 0; i < c->x->n_trailers; i++)
        r.headers[r.n_headers++] = c->trailers[i];
    http_respond(c->x, &r, NULL);
}

void grpc_respond_stream(struct grpc_call *c, struct http_stream *stream)
{
    const struct http_response r = grpc_headers(c);

    if (c->x->answered) /* by its deadline */
        http_stream_close(stream);
    else
        http_respond_stream(c->x, &r, stream);
}

static void grpc_on_first_frames(struct http_exchange *x, struct http_stream *stream,
                                 void *call)
{
    (void)x;
    grpc_respond_stream(call, stream);
}

bool grpc_send(struct grpc_call *c, struct buf *frames)
{
    bool first = !c->stream;
    size_t len;

    if (c->gzip) grpc_frames_compress(frames);
    if (first && !buf_error(frames))
        c->stream = http_stream_new(c->x, c->x->thread->gateway->options.limits.stall_ms,
                                    grpc_on_first_frames, c);
    if (!c->stream || buf_error(frames)) {
        buf_fini(frames);
        return false;
    }
    uint8_t *data = buf_take(frames, &len);
    if (http_stream_put(c->stream, data, len)) return true;
    if (first) { /* the response has not begun, and can still report the error */
        http_stream_close(c->stream);
        http_stream_end(c->stream, false);
        c->stream = NULL;
    }
    return false;
}

/* By mail, so that it follows any wake-up that the stream has posted. */
static void grpc_end_stream(struct mail *m, void *thread)
{
    struct grpc_call *c = LIST_ITEM(m, struct grpc_call, last);

    (void)thread;
    http_stream_end(c->stream, true);
    http_release(c->x);
}

static void grpc_respond(struct grpc_call *c, struct buf *frames)
{
    const struct http_response r = grpc_headers(c);

    if (c->stream) {
        if (frames) (void)grpc_send(c, frames); /* a failure resets the stream */
        http_hold(c->x);
        c->last.deliver = grpc_end_stream;
        gateway_post(c->x->thread, &c->last);
    } else if (frames && !c->x->answered) {
        if (c->gzip) grpc_frames_compress(frames);
        http_respond(c->x, &r, frames);
    } else if (!c->x->answered) {
        grpc_respond_trailers_only(c);
    }
}

void grpc_finish(struct grpc_call *c, struct grpc_status status, struct buf *frames)
{
    bool lost = frames && buf_error(frames);

    if (!c->finished) {
        c->finished = true;
        gateway_timer_free(c->timer);
        c->timer = NULL;
        if (lost && !status.code)
            status = GRPC_STATUS(RESOURCE_EXHAUSTED, EXECUTED,
                                 "out of memory for the response");
        if (c->x->n_trailers == 0) grpc_set_trailers(c, status);
        grpc_respond(c, lost || c->expired ? NULL : frames);
    }
    if (frames) buf_fini(frames);
}

void grpc_end(struct grpc_call *c, struct grpc_status status)
{
    grpc_finish(c, status, NULL);
}

void grpc_fail(struct grpc_call *c, const struct why *why)
{
    grpc_end(c, grpc_status_of(why->code, why->text, false));
}

/* --- deadline and cancellation -------------------------------------------------------- */

static void grpc_cancel(struct http_exchange *x)
{
    struct grpc_call *c = x->app_state;

    if (c->request) atomic_store(&c->request->cancelled, true);
    if (c->busy && c->on_cancel) c->on_cancel(c);
    if (!c->busy) grpc_end(c, GRPC_STATUS(CANCELLED, OUTCOME_UNKNOWN, "cancelled"));
}

static void grpc_expire(struct grpc_call *c)
{
    c->expired = true;
    if (c->on_expired) {
        c->on_expired(c);
        return;
    }
    grpc_set_trailers(c, GRPC_SUCCESS);
    if (!c->x->answered) grpc_respond_trailers_only(c);
    grpc_cancel(c->x);
}

static void grpc_on_timer(void *call);

static void grpc_arm(struct grpc_call *c)
{
    uint64_t now_ns = clock_mono_ns(clock_real());
    uint64_t left_ns = c->deadline_ns ? c->deadline_ns - now_ns : TICK_NS;

    if (c->deadline_ns && now_ns >= c->deadline_ns)
        grpc_expire(c);
    else if (!c->timer && gateway_timer_new(&c->timer, c->x->thread, grpc_on_timer, c))
        http_respond_no_memory(c->x);
    else
        gateway_timer_set(c->timer, c->on_tick && left_ns > TICK_NS ? TICK_NS : left_ns);
}

static void grpc_on_timer(void *call)
{
    struct grpc_call *c = call;

    http_hold(c->x);
    grpc_arm(c);
    if (c->on_tick && !c->busy && !c->finished) {
        if (atomic_load(&c->x->thread->gateway->stopping))
            grpc_end(c,
                     GRPC_STATUS(UNAVAILABLE, NOT_EXECUTED, "the node is shutting down"));
        else
            c->on_tick(c);
    }
    http_release(c->x);
}

bool grpc_start(struct grpc_call *c)
{
    c->x->on_gone = grpc_cancel;
    /* Start the lookup now, so that even the first forwarded call names the leader. */
    (void)router_leader_address(backend_of(c->x)->router, c->leader);
    if (c->deadline_ns) grpc_arm(c);
    return !c->finished;
}

void grpc_tick(struct grpc_call *c, grpc_callback *on_tick)
{
    c->on_tick = on_tick;
    grpc_arm(c);
}

/* --- requests ------------------------------------------------------------------------- */

struct submitted {
    struct grpc_call *call;
    struct request request; /* the start of a larger struct */
};

void *grpc_alloc(struct grpc_call *c, size_t size)
{
    void *p = arena_calloc(&c->x->arena, 1, size);

    if (!p) http_respond_no_memory(c->x);
    return p;
}

void *grpc_request_new(struct grpc_call *c, enum request_kind kind, size_t size)
{
    struct submitted *s = grpc_alloc(c, offsetof(struct submitted, request) + size);

    if (!s) return NULL;
    s->call = c;
    s->request.kind = kind;
    s->request.no_deadline = !c->deadline_ns;
    if (c->deadline_ns)
        s->request.timeout_ns = (int64_t)(c->deadline_ns - c->x->request.received_ns);
    c->state = &s->request;
    return c->state;
}

static void grpc_deliver(struct mail *m, void *thread)
{
    struct grpc_call *c = LIST_ITEM(m, struct submitted, request.mail)->call;

    (void)thread;
    /* The router's timeout can fire before our timer does. */
    if (c->request->why.code && c->deadline_ns &&
        clock_mono_ns(clock_real()) + TICK_NS / 100 >= c->deadline_ns)
        c->expired = true;
    backend_finish(c->x, c->request);
    c->request = NULL;
    c->busy = false;
    c->on_done(c);
    if (grpc_is_cancelled(c)) grpc_cancel(c->x);
    http_release(c->x);
}

/* On any thread. */
static void grpc_on_done(struct request *q)
{
    q->mail.deliver = grpc_deliver;
    gateway_post(LIST_ITEM(q, struct submitted, request)->call->x->thread, &q->mail);
}

void grpc_submit(struct grpc_call *c, struct request *q, grpc_callback *on_done)
{
    c->request = q;
    c->on_done = on_done;
    c->busy = true;
    q->done = grpc_on_done;
    http_hold(c->x);
    backend_submit(c->x, q);
}
