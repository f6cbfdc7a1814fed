/* SPDX-License-Identifier: MIT */
/*
 * nghttp2 keeps the protocol; here its streams become exchanges.
 *
 * Against those who make us work for nothing: a stream that is reset early, by the client
 * or by us for a fault of its own, costs it from an allowance (rapid reset,
 * CVE-2023-44487 and CVE-2025-8671), header lists are counted while they are decoded,
 * each, all together and against their bytes on the wire, and a block that never ends is
 * cut (HPACK and CONTINUATION bombs), and nghttp2 itself bounds the answers to PING and SETTINGS.  All that it
 * allocates counts as the connection's.
 *
 * Concurrency: a connection may have STREAMS_MAX streams. Only STREAMS_MIN of them may be guests:
 * streams that are not authorized, or not yet. At that number, input pauses while guests can
 * finish or be authorized without it. Otherwise, or if the node is short of memory, the limit
 * drops to STREAMS_MIN until the pressure ends. Streams in flight are then refused unexecuted.
 *
 * The client is offered less than that limit: STREAMS_MIN, plus its complete requests that hold
 * little memory. So it queues a burst of large requests, and waiting calls keep out no others.
 */
#include "gateway/http/http2.h"

#include <arpa/inet.h>
#include <malloc.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/base64.h"
#include "core/base/clock.h"
#include "gateway/http/auth.h"
#include "gateway/http/conn.h"
#include "gateway/http/origin.h"
#include "gateway/http/stream.h"
#include "gateway/http/transport.h"

enum {
    STREAMS_MIN = 100, /* RFC 9113, 6.5.2 */
    /* More than can wait for the write lease, so that its holder always finds a stream. */
    STREAMS_MAX = 5000,
    OFFER_STEP = 50,
    STREAM_BYTES = 16 * 1024, /* what one costs its connection, rounded up */
    FRAME_HEADER = 9,
    AHEAD_MAX = 16 * STREAM_PIECE, /* of all answers, but for a piece of each */
    FIRST_WINDOW = 64 * 1024 - 1,  /* of a stream, while nobody knows who sends ... */
    /* ... and when its body is wanted. It is then charged to the budget as it arrives, so
     * this bounds only what is in flight: 8 MiB or more per round trip. */
    STREAM_WINDOW = 16 * 1024 * 1024,
    SMALL_BODY = 8 * 1024, /* not worth a WINDOW_UPDATE frame */
    CONN_WINDOW = STREAM_WINDOW,
    REPORT_MS = 200,         /* between signs of life during an upload */
    UNSENT_MAX = 128 * 1024, /* frames made before the client takes them */
    RESETS_BURST = 500,      /* streams a client may reset at once ... */
    RESETS_PER_S = 33,       /* ... and in the long run */
    SETTINGS_MAX = 6 * 64,   /* bytes of HTTP2-Settings */
    BLOCK_FACTOR = 2, /* a header block on the wire, against the limit of its list */
    LISTS_FACTOR = 2, /* all lists of a connection, against that */
    /* A list is larger than its block by what the tables of HPACK hold, twice over, and by
     * a factor that the shortest fields reach.  Only who names a field again and again gets
     * further. */
    TABLES_BYTES = 16 * 1024,
    DECODED_FACTOR = 12,
    FIELD_OVERHEAD = 32,     /* RFC 9113, 6.5.2 */
    RESPONSE_FIELDS = 10 + 8 /* ours, two of them with authentication, and a handler's */
};

/* Graceful shutdown (RFC 9113, 6.8). A first GOAWAY stops new requests without refusing
 * those in flight. They have all arrived when the PING that follows it is acknowledged. */
enum http2_drain {
    DRAIN_NONE,
    DRAIN_NOTIFIED,
    DRAIN_DUE, /* the PING was acknowledged or has timed out */
    DRAIN_FINAL
};

static const uint8_t drain_ping[8] = "goaway";
static const struct timeval drain_timeout = {.tv_sec = 2};

struct http2 {
    nghttp2_session *session; /* owned */
    struct list streams;      /* exchanges */
    size_t n_streams;
    size_t guests;        /* of them not authorized */
    size_t peak_streams;  /* the most that were open at once */
    bool throttled;       /* the limit is STREAMS_MIN */
    uint32_t offer;       /* the client is told no higher limit */
    bool offer_is_stale;  /* a request has started, been authorized or ended since */
    bool cannot_queue;    /* the client fails calls beyond the offer */
    size_t frame_left;    /* bytes of input until the next frame */
    size_t running;       /* of them at their handlers, or being asked about */
    size_t starved;       /* of them answered, with a handler that has yet to go on */
    bool in_block;        /* a header block has begun and not ended */
    uint64_t block_bytes; /* input since then, roughly */
    uint64_t list_bytes;  /* what was decoded of it */
    uint64_t lists_bytes; /* of the streams' header lists */
    double resets_left;
    uint64_t resets_ms; /* when that was so */
    uint64_t report_ms; /* when the next sign of life is due */
    enum http2_drain drain;
    struct event *drain_timer; /* owned; NULL before the drain */
    bool quiet;                /* no stream and no input since the drain began */
    struct exchange *upgraded; /* complete, and waits for the client's first frame */
};

static const char preface[] = NGHTTP2_CLIENT_MAGIC;

static struct http2 *http2_of(const struct hconn *c)
{
    return c->state;
}

bool http2_may_begin(const uint8_t *data, size_t len)
{
    return memcmp(data, preface, len < HTTP2_PREFACE ? len : HTTP2_PREFACE) == 0;
}

/* All streams of a connection share its line.  But streams that cost next to nothing do not
 * let one with a file go on by a few bytes. */
static void http2_moved(const struct http2 *h, struct exchange *e, size_t bytes)
{
    size_t n = h->n_streams;

    if (e->x.file.holds && n > HOLDS_BACKUPS_EACH) n = HOLDS_BACKUPS_EACH;
    http_conn_moved(e, bytes * n);
}

/* --- how many streams ------------------------------------------------------------- */

/* Streams beyond STREAMS_MIN may use this much of the memory for connections. */
static uint64_t http2_spare_bytes(const struct gateway *g)
{
    return g->strangers.max / 4;
}

static uint32_t http2_streams_max(const struct gateway *g)
{
    const uint64_t by_memory = http2_spare_bytes(g) / STREAM_BYTES;
    const uint64_t by_requests = g->options.limits.requests / 2;
    uint64_t n = STREAMS_MAX;

    if (g->budget.max > 0 && by_memory < n) n = by_memory;
    if (g->options.limits.requests > 0 && by_requests < n) n = by_requests;
    return n > STREAMS_MIN ? (uint32_t)n : STREAMS_MIN;
}

/* Whether the node could carry that percentage of its load, and still spare a stream. */
static bool http2_has_spare(const struct hconn *c, uint64_t percent)
{
    const struct gateway *g = c->set->thread->gateway;
    const uint64_t requests_max = g->options.limits.requests;
    const uint64_t uncovered =
        c->state_bytes > c->memory.held ? c->state_bytes - c->memory.held : 0;

    if (requests_max > 0 &&
        atomic_load(&g->requests) * percent / 100 > requests_max / 4 * 3)
        return false;
    return g->budget.max == 0 ||
           ((atomic_load(&g->strangers.used) + uncovered) * percent / 100 <=
                http2_spare_bytes(g) &&
            atomic_load(&g->budget.used) * percent / 100 <= g->budget.max / 2);
}

/* RFC 9218's setting, which nghttp2 names only since 1.49. */
enum { SETTINGS_NO_RFC7540_PRIORITIES = 9 };

/* Since 1.65, nghttp2 sends one whole response after another by default, so a large one
 * would delay all later ones. RFC 9218's incremental streams take turns instead. */
static bool http2_needs_incremental(void)
{
    return nghttp2_version(0x014100) != NULL;
}

static void http2_interleave(nghttp2_session *session, int32_t stream)
{
#if NGHTTP2_VERSION_NUM >= 0x013100
    const nghttp2_extpri priority = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};

    if (http2_needs_incremental())
        (void)nghttp2_session_change_extpri_stream_priority(session, stream, &priority,
                                                            1);
#else
    (void)session;
    (void)stream;
#endif
}

static void http2_submit_limit(struct hconn *c)
{
    struct http2 *h = http2_of(c);
    const nghttp2_settings_entry limit = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
                                          http2_streams_max(c->set->thread->gateway)};

    if (nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, &limit, 1) != 0)
        http_conn_break(c);
}

static void http2_throttle(struct hconn *c, bool on)
{
    http2_of(c)->throttled = on;
    http2_submit_limit(c);
}

/* The complete, authorized requests that together fit into a small part of the memory. */
static uint32_t http2_count_light(const struct hconn *c)
{
    const struct gateway *g = c->set->thread->gateway;
    const struct list *streams = &http2_of(c)->streams;
    uint64_t left = g->budget.max > 0 ? http2_spare_bytes(g) / 4 : UINT64_MAX;
    uint32_t n = 0;

    for (const struct list *l = streams->next; l != streams; l = l->next) {
        const struct exchange *e = LIST_ITEM(l, struct exchange, link);
        const uint64_t held = e->x.memory.held; /* grows while another thread parses */

        if (!e->dispatched || e->guest || held > left) continue;
        left -= held;
        n++;
    }
    return n;
}

/* True if that has queued a frame. The offer stops growing before the node would throttle. */
static bool http2_update_offer(struct hconn *c)
{
    struct http2 *h = http2_of(c);
    uint32_t offer = h->cannot_queue ? STREAMS_MAX : STREAMS_MIN;

    if (!h->offer_is_stale) return false;
    h->offer_is_stale = false;
    if (!h->cannot_queue && h->n_streams >= OFFER_STEP)
        offer += http2_count_light(c) / OFFER_STEP * OFFER_STEP;
    if (offer == h->offer) return false;
    if (offer > h->offer && !h->cannot_queue && !http2_has_spare(c, 125)) return false;
    h->offer = offer;
    if (!h->throttled) http2_submit_limit(c);
    return !h->throttled;
}

/* nghttp2 refuses streams that are in flight when its limit falls, and later closes the connection
 * for one excess stream. So a lower limit goes only on the wire,
 * in place of a frame's first setting. */
static void http2_put_frame(struct hconn *c, const uint8_t *data, size_t len)
{
    enum { VALUE_AT = FRAME_HEADER + 2, VALUE_END = VALUE_AT + 4 };
    const struct http2 *h = http2_of(c);
    struct buf *out = http_conn_out(c);
    uint32_t limit;

    if (len >= VALUE_END && data[3] == NGHTTP2_SETTINGS) {
        memcpy(&limit, data + VALUE_AT, sizeof limit);
        limit = htonl(MIN(ntohl(limit), h->throttled ? STREAMS_MIN : h->offer));
        buf_append(out, data, VALUE_AT);
        buf_append(out, &limit, sizeof limit);
        data += VALUE_END;
        len -= VALUE_END;
    }
    buf_append(out, data, len);
}

static void http2_note_agent(struct http2 *h, const struct http_request *r)
{
    static const char java[] = "Java-http-client/";
    const char *agent = http_header(r, "user-agent");

    if (!agent || strncmp(agent, java, strlen(java)) != 0) return;
    h->cannot_queue = h->offer_is_stale = true;
}

/* True if there are too many guests, but one will leave without further input. */
static bool http2_awaits_guests(const struct http2 *h)
{
    if (h->guests < STREAMS_MIN || h->throttled) return false;
    if (nghttp2_session_want_write(h->session)) return true;
    for (const struct list *l = h->streams.prev; l != &h->streams; l = l->prev) {
        const struct exchange *e = LIST_ITEM(l, struct exchange, link);

        if (e->guest && (e->asking || e->dispatched) && !e->x.answered &&
            !auth_is_delayed(&e->x))
            return true;
    }
    return false;
}

/* Before a HEADERS frame. False: it must wait. */
static bool http2_make_way(struct hconn *c)
{
    struct http2 *h = http2_of(c);

    if (h->n_streams < STREAMS_MIN || h->throttled) return true;
    if (http2_awaits_guests(h)) return false;
    if (h->guests >= STREAMS_MIN || !http2_has_spare(c, 100)) http2_throttle(c, true);
    return true;
}

static void http2_authorized(struct exchange *e)
{
    if (!e->guest) return;
    e->guest = false;
    http2_of(e->conn)->guests--;
    http2_of(e->conn)->offer_is_stale = true;
    http_conn_mark(e->conn);
}

/* A connection gets the allowances for headers and resets once per STREAMS_MIN streams. */
static size_t http2_allowances(size_t streams)
{
    return streams > STREAMS_MIN ? (streams + STREAMS_MIN - 1) / STREAMS_MIN : 1;
}

/* --- answers ---------------------------------------------------------------------- */

struct fields {
    nghttp2_nv nv[RESPONSE_FIELDS];
    size_t n;
};

static void http2_put(struct fields *f, const char *name, const char *value, size_t len)
{
    CHECK(f->n < RESPONSE_FIELDS);
    f->nv[f->n++] = (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), len, 0};
}

static void http2_put_str(struct fields *f, const char *name, const char *value)
{
    if (http_value_ok(value)) http2_put(f, name, value, strlen(value));
}

static void http2_put_common(struct fields *f, struct hconn *c, bool is_preflight)
{
    const struct gateway_options *o = &c->set->thread->gateway->options;

    http2_put_str(f, "access-control-allow-headers",
                  o->auth ? "Content-Type, Authorization" : "Content-Type");
    http2_put_str(f, "access-control-allow-methods",
                  is_preflight ? CONN_METHODS CONN_PREFLIGHT_METHODS : CONN_METHODS);
    if (o->allow_origin && !origin_is_list(o->allow_origin))
        http2_put_str(f, "access-control-allow-origin", o->allow_origin);
    if (o->auth) http2_put_str(f, "access-control-allow-credentials", "true");
    http2_put_str(f, "x-rqlite-version", o->version ? o->version : "");
    http2_put_str(f, "x-rqlite-features", GATEWAY_FEATURES);
    http2_put(f, "date", http_conn_set_date(c->set), CONN_DATE);
}

static bool http2_submit_trailers(nghttp2_session *session, const struct exchange *e)
{
    struct fields f;

    f.n = 0;
    for (size_t i = 0; i < e->x.n_trailers; i++)
        http2_put_str(&f, e->x.trailers[i].name, e->x.trailers[i].value);
    return nghttp2_submit_trailer(session, e->stream, f.nv, f.n) == 0;
}

static ssize_t http2_read_payload(nghttp2_session *session, int32_t stream, uint8_t *out,
                                  size_t cap, uint32_t *flags,
                                  nghttp2_data_source *source, void *arg)
{
    struct exchange *e = source->ptr;
    struct payload *p = &e->payload;
    struct hconn *c = arg;
    ssize_t n = http_payload_read(p, out, cap);

    (void)stream;
    if (n == PAYLOAD_LATER) {
        e->starved = true;
        http2_of(c)->starved++;
        return NGHTTP2_ERR_DEFERRED;
    }
    if (n < 0) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* the stream is reset */
    if (n == 0 || (http_payload_has_size(p) && p->done == p->size))
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    if ((*flags & NGHTTP2_DATA_FLAG_EOF) && e->x.n_trailers > 0) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (!http2_submit_trailers(session, e))
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    c->progress = true;
    http2_moved(http2_of(c), e, (size_t)n);
    return n;
}

static void http2_respond(struct exchange *e, const struct http_response *r,
                          struct payload *p)
{
    struct hconn *c = e->conn;
    struct http2 *h = http2_of(c);
    bool bodiless = r->status == 204 || r->status == 304;
    bool sized = http_payload_has_size(p) && !bodiless;
    nghttp2_data_provider body = {.source.ptr = e, .read_callback = http2_read_payload};
    struct fields f;
    char status[16] = "200", length[24];

    if (e->dispatched) h->running--;
    if (!e->body_done) e->refused = true;
    f.n = 0;
    if (r->status != 200) snprintf(status, sizeof status, "%d", r->status);
    http2_put_str(&f, ":status", status);
    if (!r->bare) http2_put_common(&f, c, http_is_preflight(&e->x.request));
    if (r->content_type) http2_put_str(&f, "content-type", r->content_type);
    if (sized && !r->bare) {
        snprintf(length, sizeof length, "%llu", (unsigned long long)p->size);
        http2_put_str(&f, "content-length", length);
    }
    for (size_t i = 0; i < r->n_headers; i++)
        http2_put_str(&f, r->headers[i].name,
                      r->headers[i].value); /* submitting lowers the names */

    if (bodiless || e->x.request.method == HTTP_HEAD || (sized && p->size == 0))
        http_payload_fini(p);
    e->payload = *p;
    if (p->kind == PAYLOAD_STREAM) http_stream_ahead(p->stream, AHEAD_MAX / h->n_streams);
    http2_interleave(h->session, e->stream);
    if (nghttp2_submit_response(h->session, e->stream, f.nv, f.n,
                                p->kind == PAYLOAD_NONE ? NULL : &body) != 0)
        http_conn_break(c);
    http_conn_expect(e);
    http_conn_mark(c);
}

/* --- requests --------------------------------------------------------------------- */

static void http2_reset(struct http2 *h, int32_t stream, uint32_t code)
{
    /* Out of memory is the only failure, and the session's next call finds that itself.
     */
    (void)nghttp2_submit_rst_stream(h->session, NGHTTP2_FLAG_NONE, stream, code);
}

static void http2_feed(struct http2 *h, struct exchange *e)
{
    if (e->starved) h->starved--;
    e->starved = false;
}

static void http2_resume(struct exchange *e)
{
    struct http2 *h = http2_of(e->conn);

    http2_feed(h, e);
    if (http_stream_broken(e->payload.stream)) /* also where its window is closed */
        http2_reset(h, e->stream, NGHTTP2_INTERNAL_ERROR);
    else /* not deferred, when it waits for its window: then that wakes it */
        (void)nghttp2_session_resume_data(h->session, e->stream);
    http_conn_mark(e->conn);
}

static void http2_overdue(struct exchange *e)
{
    struct hconn *c = e->conn;

    if (e->starved)
        http_conn_expect(e);
    else if (e->x.answered || (!e->body_done && !e->dispatched)) {
        http2_reset(http2_of(c), e->stream, NGHTTP2_CANCEL);
        http_conn_mark(c);
    } /* else: it is at its handler */
}

static void http2_run(struct http2 *h, struct exchange *e)
{
    /* Under the minimum limit, its client would have queued it, with no timeout running. */
    e->x.caller.extra_timeouts = (uint32_t)(h->running / STREAMS_MIN);
    h->running++;
    h->offer_is_stale = true;
    http_exchange_dispatch(e);
}

static void http2_add(struct hconn *c, struct exchange *e)
{
    struct http2 *h = http2_of(c);

    list_push_back(&h->streams, &e->link);
    h->n_streams++;
    if (h->n_streams > h->peak_streams) h->peak_streams = h->n_streams;
    e->guest = c->set->thread->gateway->options.auth != NULL;
    h->guests += e->guest;
    http_conn_begin_one_more(c);
}

static int http2_on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame,
                                  void *arg)
{
    struct hconn *c = arg;
    struct http2 *h = http2_of(c);
    struct exchange *e;

    h->in_block = true;
    h->list_bytes = 0;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    e = h->throttled && h->n_streams >= STREAMS_MIN ? NULL : http_exchange_new(c);
    if (!e) {
        http2_reset(h, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
        return 0;
    }
    e->stream = frame->hd.stream_id;
    e->x.request.major = 2;
    http2_add(c, e);
    nghttp2_session_set_stream_user_data(session, e->stream, e);
    return 0;
}

static bool http2_is(const uint8_t *name, size_t len, const char *want)
{
    return len == strlen(want) && memcmp(name, want, len) == 0;
}

static bool http2_take_field(struct exchange *e, const uint8_t *name, size_t name_len,
                             const uint8_t *value, size_t len)
{
    struct http_request *r = &e->x.request;
    struct arena *a = &e->x.arena;
    char *v = arena_strndup(a, (const char *)value, len);
    struct http_header *f;

    if (!v) return false;
    if (http2_is(name, name_len, ":method")) {
        http_exchange_method(e, v);
        return true;
    }
    if (http2_is(name, name_len, ":path")) {
        r->target = v; /* taken apart when all is here */
        return true;
    }
    if (name[0] == ':' && !http2_is(name, name_len, ":authority")) return true;
    f = http_exchange_header(e);
    if (!f) return false;
    f->value = v;
    f->name = name[0] == ':' ? "host" : arena_strndup(a, (const char *)name, name_len);
    return f->name != NULL;
}

static int http2_on_header(nghttp2_session *session, const nghttp2_frame *frame,
                           const uint8_t *name, size_t name_len, const uint8_t *value,
                           size_t len, uint8_t flags, void *arg)
{
    struct exchange *e =
        nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct hconn *c = arg;
    struct http2 *h = http2_of(c);
    uint64_t max = c->set->thread->gateway->options.limits.header_bytes;
    size_t size = name_len + len + FIELD_OVERHEAD;

    (void)flags;
    h->list_bytes += size;
    if (h->list_bytes > BLOCK_FACTOR * max ||
        h->list_bytes > TABLES_BYTES + DECODED_FACTOR * frame->hd.length)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (!e || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0; /* refused, or a trailer */
    e->headers_size += size;
    if (h->lists_bytes + size > LISTS_FACTOR * max * http2_allowances(h->n_streams))
        e->headers_size = max + size;
    if (e->headers_size > max) return 0; /* answered with 431 when all is here */
    h->lists_bytes += size;
    e->lists_bytes += size;
    return http2_take_field(e, name, name_len, value, len)
               ? 0
               : NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
}

/* A decimal number; nghttp2 has checked that it is one. */
static void http2_note_length(struct exchange *e)
{
    const char *s = http_header(&e->x.request, "content-length");

    if (!s) return;
    e->x.request.has_content_length = true;
    e->content_length = strtoull(s, NULL, 10);
}

static void http2_send_continue(struct http2 *h, struct exchange *e)
{
    nghttp2_nv nv = {(uint8_t *)":status", (uint8_t *)"100", 7, 3, 0};

    (void)nghttp2_submit_headers(h->session, NGHTTP2_FLAG_NONE, e->stream, NULL, &nv, 1,
                                 NULL);
}

static void http2_widen(struct http2 *h, const struct exchange *e)
{
    if (e->rule.kind != HTTP_BODY_NONE && !e->body_done && !e->asking)
        (void)nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE,
                                                    e->stream, STREAM_WINDOW);
}

/* It is known what becomes of the body.  True: the request may go on. */
static bool http2_begin_body(struct hconn *c, struct exchange *e)
{
    struct http2 *h = http2_of(c);
    struct why why;

    if (http_exchange_admitted(e, &why)) {
        http_exchange_body_failed(e, &why);
        return false;
    }
    if (e->content_length > e->rule.max) {
        http_respond_text(&e->x, 413, EXCHANGE_TOO_LARGE);
        return false;
    }
    /* Otherwise it is dropped as it comes: some clients miss an early answer. */
    if (e->rule.duplex || (e->expects && http_exchange_answers_early(e))) {
        http2_run(h, e);
        return false;
    }
    if (e->expects) http2_send_continue(h, e);
    if (e->content_length > SMALL_BODY || e->x.request.body_size > SMALL_BODY ||
        e->rule.kind == HTTP_BODY_FILE)
        http2_widen(h, e);
    return true;
}

static void http2_admitted(struct exchange *e)
{
    struct hconn *c = e->conn;
    struct http2 *h = http2_of(c);

    h->running--;
    (void)nghttp2_session_consume(h->session, e->stream, (size_t)e->x.request.body_size);
    if (e->x.answered)
        e->asking = false; /* what came meanwhile did not fit */
    else if (http2_begin_body(c, e) && e->body_done)
        http2_run(h, e);
    http_conn_mark(c);
}

/* The header list is complete.  True: the request may go on. */
static bool http2_begin_request(struct hconn *c, struct exchange *e, bool has_body)
{
    struct http_request *r = &e->x.request;
    const char *expect;

    r->received_ns = clock_mono_ns(clock_real());
    if (e->headers_size > c->set->thread->gateway->options.limits.header_bytes) {
        http_respond_text(&e->x, 431, "431 Request Header Fields Too Large");
        return false;
    }
    if (!http_exchange_target(e, r->target)) {
        http_respond_text(&e->x, 400, "400 Bad Request");
        return false;
    }
    expect = http_header(r, "expect");
    if (expect && strcmp(expect, "100-continue") != 0) {
        http_respond_empty(&e->x, 417, NULL);
        return false;
    }
    http2_note_length(e);
    if (!http2_of(c)->cannot_queue) http2_note_agent(http2_of(c), r);
    if (!has_body) return true;
    e->expects = expect != NULL;
    http_exchange_admit(e);
    if (e->asking) http2_of(c)->running++;
    return e->asking || http2_begin_body(c, e);
}

/* A client's ping waits behind its upload, and on a slow link a large window is seldom
 * renewed. Without another frame, the client would take this node for dead. */
static void http2_report_progress(struct hconn *c)
{
    struct http2 *h = http2_of(c);

    if (c->set->now_ms < h->report_ms) return;
    h->report_ms = c->set->now_ms + REPORT_MS;
    (void)nghttp2_submit_window_update(h->session, NGHTTP2_FLAG_NONE, 0, 1);
}

static int http2_on_data(nghttp2_session *session, uint8_t flags, int32_t stream,
                         const uint8_t *data, size_t len, void *arg)
{
    struct exchange *e = nghttp2_session_get_stream_user_data(session, stream);
    struct hconn *c = arg;
    struct why why;
    enum err err;

    (void)flags;
    c->progress = true;
    /* While its sender is being asked about, a stream is not given more room. */
    if (!e || !e->asking) (void)nghttp2_session_consume(session, stream, len);
    if (!e || (e->x.answered && !e->rule.duplex)) return 0;
    http2_moved(http2_of(c), e, len);
    err = http_exchange_body(e, data, len, &why);
    if (e->x.request.body_size > SMALL_BODY) {
        http2_widen(http2_of(c), e);
        http2_report_progress(c);
    }
    if (err && !e->x.answered) http_exchange_body_failed(e, &why);
    return 0;
}

/* One more stream was reset because of the client: how many may there be? */
static void http2_count_reset(struct hconn *c)
{
    struct http2 *h = http2_of(c);
    uint64_t now = c->set->now_ms;
    const double cost = 1.0 / (double)http2_allowances(h->peak_streams);

    h->resets_left += (double)(now - h->resets_ms) * RESETS_PER_S / 1000;
    if (h->resets_left > RESETS_BURST) h->resets_left = RESETS_BURST;
    h->resets_ms = now;
    if (h->resets_left >= cost)
        h->resets_left -= cost;
    else /* out of memory is the only failure, and found as in http2_reset() */
        (void)nghttp2_session_terminate_session(h->session, NGHTTP2_ENHANCE_YOUR_CALM);
}

/* A reset that we have sent: was it for a mistake of the client?  Not if the stream was
 * too many, which it may have begun before it knew our settings. */
static bool http2_is_for_mistake(uint32_t code)
{
    return code != NGHTTP2_NO_ERROR && code != NGHTTP2_INTERNAL_ERROR &&
           code != NGHTTP2_REFUSED_STREAM;
}

/* The client has understood our 101 and speaks HTTP/2.  Not earlier: some lose what comes
 * right behind the 101 if it is large (curl 7.88). */
static void http2_run_upgraded(struct http2 *h)
{
    struct exchange *e = h->upgraded;

    h->upgraded = NULL;
    if (e) http2_run(h, e);
}

static void http2_on_ping(struct http2 *h, const nghttp2_ping *ping)
{
    if (h->drain == DRAIN_NOTIFIED && (ping->hd.flags & NGHTTP2_FLAG_ACK) &&
        memcmp(ping->opaque_data, drain_ping, sizeof drain_ping) == 0)
        h->drain = DRAIN_DUE;
}

static int http2_on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct hconn *c = arg;
    struct http2 *h = http2_of(c);
    bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    struct exchange *e;

    switch (frame->hd.type) {
    case NGHTTP2_RST_STREAM: http2_count_reset(c); return 0;
    case NGHTTP2_SETTINGS: http2_run_upgraded(h); return 0;
    case NGHTTP2_PING: http2_on_ping(h, &frame->ping); return 0;
    case NGHTTP2_HEADERS: h->in_block = false; break;
    case NGHTTP2_DATA: break;
    default: return 0;
    }
    e = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (!e) return 0;
    if (ends) e->body_done = true;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST &&
        !http2_begin_request(c, e, !ends))
        return 0;
    if (ends && e->rule.duplex && e->rule.consume)
        (void)e->rule.consume(&e->x, NULL, 0, NULL);
    if (ends && !e->x.answered && !e->dispatched && !e->asking) http2_run(h, e);
    return 0;
}

/* The answer is out; a body that was refused need not come any more (RFC 9113, 8.1). */
static int http2_on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame,
                               void *arg)
{
    struct exchange *e;

    /* Submitted any earlier, the PING would overtake the GOAWAY. */
    if (frame->hd.type == NGHTTP2_GOAWAY && http2_of(arg)->drain == DRAIN_NOTIFIED)
        (void)nghttp2_submit_ping(session, NGHTTP2_FLAG_NONE, drain_ping);
    if (frame->hd.type == NGHTTP2_RST_STREAM &&
        http2_is_for_mistake(frame->rst_stream.error_code))
        http2_count_reset(arg);
    /* Each response earns one reset, so a client may always close a cursor early. */
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_RESPONSE)
        http2_of(arg)->resets_left += 1;
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    if (!(frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) return 0;
    e = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (e && e->refused && !e->body_done)
        http2_reset(http2_of(arg), e->stream, NGHTTP2_NO_ERROR);
    return 0;
}

static void http2_drop(struct hconn *c, struct exchange *e)
{
    struct http2 *h = http2_of(c);

    h->n_streams--;
    h->offer_is_stale = true;
    h->guests -= e->guest;
    e->guest = false;
    http_conn_end_one_more(c);
    if (e->asking || (e->dispatched && !e->x.answered)) h->running--;
    if (e->asking)
        (void)nghttp2_session_consume_connection(h->session,
                                                 (size_t)e->x.request.body_size);
    h->lists_bytes -= e->lists_bytes;
    http2_feed(h, e);
    if (h->upgraded == e) h->upgraded = NULL;
    c->fresh = true;
    http_exchange_gone(e);
}

static int http2_on_stream_close(nghttp2_session *session, int32_t stream, uint32_t code,
                                 void *arg)
{
    struct exchange *e = nghttp2_session_get_stream_user_data(session, stream);

    (void)code;
    if (!e) return 0;
    nghttp2_session_set_stream_user_data(session, stream, NULL);
    http2_drop(arg, e);
    return 0;
}

/* --- the connection --------------------------------------------------------------- */

static void http2_receive(struct hconn *c, const uint8_t *data, size_t len)
{
    struct http2 *h = http2_of(c);
    uint64_t max = c->set->thread->gateway->options.limits.header_bytes;

    h->block_bytes = h->in_block ? h->block_bytes + len : 0;
    if (h->block_bytes > BLOCK_FACTOR * max + CONN_SCRATCH ||
        nghttp2_session_mem_recv(h->session, data, len) < 0)
        http_conn_break(c);
}

/* Frame by frame, because nghttp2 cannot pause before it opens a stream. */
static size_t http2_input(struct hconn *c, const uint8_t *data, size_t len)
{
    struct http2 *h = http2_of(c);
    size_t at = 0;

    if (len > 0) h->quiet = false;
    while (at < len && !c->broken) {
        const uint8_t *p = data + at;
        size_t n = len - at;

        if (h->frame_left == 0) {
            if (n < FRAME_HEADER) break;
            c->held = p[3] == NGHTTP2_HEADERS && !http2_make_way(c);
            if (c->held) break;
            h->frame_left =
                FRAME_HEADER + ((size_t)p[0] << 16 | (size_t)p[1] << 8 | p[2]);
        }
        if (n > h->frame_left) n = h->frame_left;
        http2_receive(c, p, n);
        h->frame_left -= n;
        at += n;
    }
    return at;
}

static bool http2_output(struct hconn *c)
{
    struct http2 *h = http2_of(c);
    nghttp2_session *s = h->session;

    /* No input may come between choosing the last stream and sending the frame: a request
     * would be executed and yet reported as refused. */
    if (h->drain == DRAIN_DUE) {
        h->drain = DRAIN_FINAL;
        if (nghttp2_submit_goaway(s, NGHTTP2_FLAG_NONE,
                                  nghttp2_session_get_last_proc_stream_id(s),
                                  NGHTTP2_NO_ERROR, NULL, 0) != 0)
            http_conn_break(c);
    }
    if (h->throttled && h->guests <= STREAMS_MIN / 2 && http2_has_spare(c, 200))
        http2_throttle(c, false);
    while (!c->broken && http_conn_unsent(c) < UNSENT_MAX &&
           (nghttp2_session_want_write(s) || http2_update_offer(c))) {
        const uint8_t *data;
        ssize_t n = nghttp2_session_mem_send(s, &data);

        if (n < 0) http_conn_break(c);
        if (n <= 0) break;
        http2_put_frame(c, data, (size_t)n);
    }
    if (c->held && !http2_awaits_guests(h)) http_conn_resume(c);
    /* An idle connection in a client's pool is not read, so lingering would be in vain. */
    if ((!nghttp2_session_want_read(s) ||
         (h->drain == DRAIN_FINAL && h->n_streams == 0)) &&
        !nghttp2_session_want_write(s))
        http_conn_finish(c, !h->quiet || !http_conn_is_delivered(c));
    return http_conn_unsent(c) > 0;
}

/* Answers would have nobody to take them: no client of HTTP/2 shuts down one direction
 * only. */
static bool http2_on_eof(struct hconn *c)
{
    (void)c;
    return false;
}

static enum hconn_wait http2_waits(const struct hconn *c)
{
    const struct http2 *h = http2_of(c);

    if (h->running + h->starved > 0) return CONN_NONE;
    if (h->in_block) return CONN_HEADER;
    return h->n_streams > 0 ? CONN_STALL : CONN_IDLE;
}

static void http2_on_drain_timeout(evutil_socket_t fd, short what, void *conn)
{
    struct http2 *h = http2_of(conn);

    (void)fd, (void)what;
    if (h->drain == DRAIN_NOTIFIED) h->drain = DRAIN_DUE;
    http_conn_mark(conn);
}

static void http2_drain(struct hconn *c)
{
    struct http2 *h = http2_of(c);

    if (h->drain != DRAIN_NONE) return;
    h->drain = DRAIN_NOTIFIED;
    h->quiet = h->n_streams == 0;
    h->drain_timer = evtimer_new(c->set->thread->base, http2_on_drain_timeout, c);
    if (!h->drain_timer || evtimer_add(h->drain_timer, &drain_timeout) != 0 ||
        nghttp2_submit_shutdown_notice(h->session) != 0)
        h->drain = DRAIN_DUE;
    http_conn_mark(c);
}

static void http2_fini(struct hconn *c)
{
    struct http2 *h = http2_of(c);

    while (!list_empty(&h->streams))
        http2_drop(c, LIST_ITEM(h->streams.next, struct exchange, link));
    if (h->drain_timer) event_free(h->drain_timer);
    nghttp2_session_del(h->session);
    free(h);
    c->state = NULL;
}

static const struct list *http2_exchanges(const struct hconn *c)
{
    return &http2_of(c)->streams;
}

static const struct hconn_protocol http2_protocol = {
    .input = http2_input,
    .output = http2_output,
    .on_eof = http2_on_eof,
    .waits = http2_waits,
    .exchanges = http2_exchanges,
    .drain = http2_drain,
    .fini = http2_fini,
};

/* --- what nghttp2 allocates is the connection's ----------------------------------- */

static void *http2_counted(struct hconn *c, void *p)
{
    if (p) c->state_bytes += malloc_usable_size(p);
    return p;
}

static void *http2_mem_malloc(size_t size, void *c)
{
    return http2_counted(c, malloc(size));
}

static void *http2_mem_calloc(size_t n, size_t size, void *c)
{
    return http2_counted(c, calloc(n, size));
}

static void http2_mem_free(void *p, void *c)
{
    if (!p) return; /* nghttp2 frees many absent fields */
    ((struct hconn *)c)->state_bytes -= malloc_usable_size(p);
    free(p);
}

static void *http2_mem_realloc(void *p, size_t size, void *c)
{
    size_t before = p ? malloc_usable_size(p) : 0;
    void *q = realloc(p, size);

    if (!q) return NULL; /* p is still there */
    ((struct hconn *)c)->state_bytes -= before;
    return http2_counted(c, q);
}

static int http2_session_new(nghttp2_session **out, struct hconn *c)
{
    nghttp2_mem mem = {c, http2_mem_malloc, http2_mem_free, http2_mem_calloc,
                       http2_mem_realloc};
    nghttp2_session_callbacks *cb;
    nghttp2_option *option;
    int e = nghttp2_session_callbacks_new(&cb);

    if (e) return e;
    nghttp2_session_callbacks_set_on_begin_headers_callback(cb, http2_on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(cb, http2_on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb, http2_on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, http2_on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, http2_on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, http2_on_stream_close);
    e = nghttp2_option_new(&option);
    if (!e) {
        nghttp2_option_set_no_auto_window_update(option, 1); /* see http2_on_data() */
        nghttp2_option_set_no_closed_streams(option, 1);
        /* http2_count_reset() replaces nghttp2's limit, which ignores responses. */
        nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
#if NGHTTP2_VERSION_NUM >= 0x014300
        /* Each frame of a refused stream counts as a glitch. The default of 1,000 would
         * close the connection during one burst, and fail its accepted streams too. */
        nghttp2_option_set_glitch_rate_limit(option, (uint64_t)STREAMS_MAX * 8,
                                             STREAMS_MAX);
#endif
        e = nghttp2_session_server_new3(out, cb, c, option, &mem);
        nghttp2_option_del(option);
    }
    nghttp2_session_callbacks_del(cb);
    return e;
}

static struct http2 *http2_new(struct hconn *c)
{
    uint64_t max = c->set->thread->gateway->options.limits.header_bytes;
    nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
         http2_streams_max(c->set->thread->gateway)},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, FIRST_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE,
         max < UINT32_MAX ? (uint32_t)max : UINT32_MAX},
        {SETTINGS_NO_RFC7540_PRIORITIES, 1}, /* last, because it is optional */
    };
    const size_t n_settings =
        sizeof settings / sizeof settings[0] - (http2_needs_incremental() ? 0 : 1);
    struct http2 *h = calloc(1, sizeof *h);

    if (!h) return NULL;
    list_init(&h->streams);
    h->throttled = !http2_has_spare(c, 100);
    h->offer = STREAMS_MIN;
    h->frame_left = HTTP2_PREFACE;
    h->resets_left = RESETS_BURST;
    h->resets_ms = c->set->now_ms;
    if (http2_session_new(&h->session, c) != 0) {
        free(h);
        return NULL;
    }
    if (nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, settings, n_settings) !=
            0 ||
        nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, 0,
                                              CONN_WINDOW) != 0) {
        nghttp2_session_del(h->session);
        free(h);
        return NULL;
    }
    return h;
}

static void http2_begin(struct hconn *c, struct http2 *h)
{
    c->state = h;
    c->protocol = &http2_protocol;
    c->transport.respond = http2_respond;
    c->transport.resume = http2_resume;
    c->transport.admitted = http2_admitted;
    c->transport.overdue = http2_overdue;
    c->transport.authorized = http2_authorized;
}

enum err http2_open(struct hconn *c)
{
    struct http2 *h = http2_new(c);

    if (!h) return ERR_NOMEM;
    http2_begin(c, h);
    return ERR_OK;
}

/* --- by an upgrade ------------------------------------------------------------------ */

bool http2_upgrade(struct hconn *c, struct exchange *e, const char *settings)
{
    uint8_t payload[SETTINGS_MAX];
    ssize_t len = base64_decode(payload, sizeof payload, settings, strcspn(settings, "="),
                                BASE64_URL);
    bool head = e->x.request.method == HTTP_HEAD;
    struct http2 *h = len < 0 ? NULL : http2_new(c);
    void *before = c->state;

    if (!h) return false;
    c->state = h; /* its callbacks are called: the settings are a frame received */
    if (nghttp2_session_upgrade2(h->session, payload, (size_t)len, head, e) != 0) {
        c->state = before;
        nghttp2_session_del(h->session);
        free(h);
        return false;
    }
    http2_begin(c, h);
    list_remove(&e->link);
    http2_add(c, e);
    h->lists_bytes += e->lists_bytes;
    e->stream = 1;
    e->body_done = true;
    e->x.request.major = 2;
    e->x.request.minor = 0;
    h->upgraded = e;
    h->cannot_queue = true; /* it may be Java's, under another name */
    h->offer = STREAMS_MAX;
    http_conn_mark(c);
    return true;
}
