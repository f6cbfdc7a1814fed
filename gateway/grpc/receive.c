/* SPDX-License-Identifier: MIT */
/* Decodes request messages: a single one after the body, or a stream as it arrives. */
#include "gateway/grpc/methods.h"
#include "gateway/http/aside.h"

enum {
    SMALL_BYTES = 64 << 10,
    INLINE_BYTES = 64 << 10 /* larger messages are decoded off the event loop */
};

static size_t grpc_message_max(const struct grpc_call *c)
{
    uint64_t max = c->x->thread->gateway->options.limits.body_bytes;
    uint64_t cap = c->method->large ? INT32_MAX : SMALL_BYTES;

    return (size_t)(max < cap ? max : cap);
}

static enum err grpc_name_limit(const struct grpc_call *c, enum err e, struct why *why)
{
    if (e != ERR_TOO_BIG || !c->method->large) return e;
    const struct why cause = *why;

    return why_set(why, e, "%.200s: send it in parts, or raise -http-max-body-bytes",
                   cause.text);
}

static enum err grpc_next(struct grpc_call *c, struct grpc_frame *f, size_t *at,
                          struct why *why)
{
    enum err e = grpc_frame_next(f, &c->x->request.body, at, grpc_message_max(c), why);

    if (!e && f->compressed && !c->gzip)
        return why_set(why, ERR_CORRUPT, "compressed message without grpc-encoding");
    return grpc_name_limit(c, e, why);
}

/* --- a single message ----------------------------------------------------------------- */

struct decoding {
    struct aside aside; /* first */
    struct grpc_frame frame;
    struct why why;
};

static void grpc_decode(struct aside *a)
{
    struct decoding *d = (struct decoding *)a;
    struct grpc_call *c = a->x->app_state;

    d->why.code = grpc_frame_decode(&c->message, &d->frame, c->method->type,
                                    grpc_message_max(c), &a->x->arena, &d->why);
    (void)grpc_name_limit(c, d->why.code, &d->why);
}

static void grpc_on_decoded(struct aside *a)
{
    const struct decoding *d = (struct decoding *)a;
    struct grpc_call *c = a->x->app_state;

    c->busy = false;
    if (grpc_is_cancelled(c))
        grpc_end(c, GRPC_STATUS(CANCELLED, NOT_EXECUTED, "cancelled"));
    else if (d->why.code == ERR_NOMEM)
        http_respond_no_memory(c->x);
    else if (d->why.code)
        grpc_fail(c, &d->why);
    else
        c->method->handler(c);
}

/* Stores the body, but refuses an oversized message as soon as its length has arrived. */
static enum err grpc_consume_one(struct http_exchange *x, const void *data, size_t len,
                                 struct why *why)
{
    size_t stored = x->request.body.len, at = 0;
    struct grpc_frame f;

    if (stored >= GRPC_PREFIX || stored + len < GRPC_PREFIX)
        return http_body_append(x, data, len, why);
    size_t head = GRPC_PREFIX - stored;
    enum err e = http_body_append(x, data, head, why);

    if (!e && grpc_next(x->app_state, &f, &at, why) == ERR_TOO_BIG) e = ERR_TOO_BIG;
    return e ? e : http_body_append(x, (const uint8_t *)data + head, len - head, why);
}

void grpc_receive_one(struct grpc_call *c)
{
    struct decoding d = {
        .aside = {.x = c->x, .work = grpc_decode, .then = grpc_on_decoded}};
    size_t at = 0;
    enum err e = grpc_next(c, &d.frame, &at, &d.why);

    if (e == ERR_NOTHING || (!e && at < c->x->request.body.len))
        e = why_set(&d.why, ERR_CORRUPT, "expected exactly one complete request message");
    if (e) {
        grpc_fail(c, &d.why);
    } else if (!d.frame.compressed && d.frame.len <= INLINE_BYTES) {
        grpc_decode(&d.aside);
        grpc_on_decoded(&d.aside);
    } else {
        struct decoding *kept = grpc_alloc(c, sizeof d);

        if (!kept) return;
        *kept = d;
        c->busy = true;
        aside_submit(c->x->thread->gateway->aside, &kept->aside);
    }
}

/* --- a stream; request.body holds its incomplete message ------------------------------ */

struct scratch {        /* memory for one message */
    struct arena arena; /* first */
    struct share memory;
    uint64_t bytes;
};

static bool grpc_scratch_affords(struct arena *arena, size_t bytes)
{
    struct scratch *s = (struct scratch *)arena;

    if (!budget_share_cover(&s->memory, s->bytes + bytes)) return false;
    s->bytes += bytes;
    return true;
}

static enum err grpc_take_message(struct grpc_call *c, const struct grpc_frame *f,
                                  struct why *why)
{
    struct scratch s = {.memory.budget = c->x->memory.budget};
    void *message = NULL;

    arena_init(&s.arena, 0);
    s.arena.afford = grpc_scratch_affords;
    enum err e = grpc_frame_decode(&message, f, c->method->type, grpc_message_max(c),
                                   &s.arena, why);
    if (!e) c->method->on_message(c, message);
    arena_fini(&s.arena);
    budget_share_end(&s.memory);
    return e;
}

static bool grpc_buffer(struct grpc_call *c, const void *data, size_t len)
{
    struct buf *pending = &c->x->request.body;
    size_t total = pending->len + len;

    if (total > c->buffered_max) {
        if (!http_afford(c->x, total - c->buffered_max)) return false;
        c->buffered_max = total;
    }
    buf_append(pending, data, len);
    return !buf_error(pending);
}

bool grpc_receive_end(struct grpc_call *c)
{
    if (c->x->request.body.len > 0)
        grpc_end(c, GRPC_STATUS(INTERNAL, REJECTED, "the last message is incomplete"));
    else if (c->method->duplex)
        grpc_end(c, GRPC_SUCCESS);
    return !c->finished;
}

static enum err grpc_consume(struct http_exchange *x, const void *data, size_t len,
                             struct why *why)
{
    struct grpc_call *c = x->app_state;
    struct grpc_frame f;
    size_t at = 0;

    if (!data)
        (void)grpc_receive_end(c);
    else if (!c->finished && !grpc_buffer(c, data, len))
        http_respond_no_memory(x);
    while (!c->finished) {
        enum err e = grpc_next(c, &f, &at, why);

        if (e == ERR_NOTHING) break;
        if (e || grpc_take_message(c, &f, why)) grpc_fail(c, why);
    }
    if (at > 0) buf_consume(&x->request.body, at);
    return c->finished ? why_set(why, ERR_CANCELLED, "the call is finished") : ERR_OK;
}

struct http_body_rule grpc_receive_rule(const struct grpc_call *c)
{
    uint64_t load_bytes = c->x->thread->gateway->options.limits.load_bytes;

    if (!c->method->on_message)
        return (struct http_body_rule){.kind = HTTP_BODY_MEMORY,
                                       .max = GRPC_PREFIX + grpc_message_max(c),
                                       .consume = grpc_consume_one};
    return (struct http_body_rule){.kind = c->method->duplex ? HTTP_BODY_NONE
                                                             : HTTP_BODY_FILE,
                                   .max = load_bytes ? load_bytes : UINT64_MAX,
                                   .consume = grpc_consume,
                                   .duplex = c->method->duplex};
}
