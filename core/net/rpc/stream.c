/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/stream.h"

#include <event2/buffer.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/bytes.h"
#include "core/base/tcp.h"

enum { HELD_BYTES = 160 }; /* of memory, for a message that waits, besides its own */
enum {
    LONG_LINK_MS = 2,
    LONG_TRANSFER_WINDOWS = 8,
    WINDOW_FACTOR_MAX = 16, /* of window_bytes */
    GROWTH_PER_BYTE = 3,    /* that was taken; faster than TCP's slow start */
    GROWTH_SHARE = 16,      /* all growth is at most this fraction of client_bytes */
    SLOW_MS = 1000          /* for half of window_bytes: such a stream needs no growth */
};

struct held { /* a whole message that waits */
    struct list link;
    struct buf bytes; /* owned */
};

void stream_init(struct stream *s, const struct stream_ops *ops)
{
    memset(s, 0, sizeof *s);
    s->ops = ops;
    list_init(&s->link);
    list_init(&s->waiting);
    list_init(&s->held);
}

enum err stream_attach(struct stream *s, struct conn *c, uint32_t id)
{
    enum err e;

    s->id = id;
    if (stream_find(c, id)) return ERR_EXISTS;
    e = map_put(&c->by_id, &s->id, sizeof s->id, s, NULL);
    if (e) return e;
    s->conn = c;
    s->may_send = c->peer->hello.window;
    s->may_come = (int64_t)c->net->limits.window_bytes;
    list_push_back(&c->streams, &s->link);
    c->n_streams++;
    c->net->stats.streams++;
    return ERR_OK;
}

static struct held *stream_take_held(struct stream *s)
{
    struct held *h = LIST_ITEM(s->held.next, struct held, link);

    list_remove(&h->link);
    s->conn->kept -= h->bytes.len + HELD_BYTES;
    return h;
}

static void stream_free_held(struct held *h)
{
    buf_fini(&h->bytes);
    free(h);
}

void stream_detach(struct stream *s)
{
    if (s->conn) {
        while (!list_empty(&s->held)) stream_free_held(stream_take_held(s));
        s->conn->kept -= s->partial.len;
        s->conn->net->window_growth -= s->growth;
        s->growth = 0;
        (void)map_remove(&s->conn->by_id, &s->id, sizeof s->id);
        list_remove(&s->link);
        list_remove(&s->waiting);
        s->conn->n_streams--;
        s->conn->net->stats.streams--;
        s->conn = NULL;
    }
    buf_fini(&s->partial);
}

struct stream *stream_find(const struct conn *c, uint32_t id)
{
    return map_get(&c->by_id, &id, sizeof id);
}

/* --- out -------------------------------------------------------------------------- */

static bool stream_windowed(const struct stream *s)
{
    return s->conn->class != NET_RAFT;
}

bool stream_writable(struct stream *s)
{
    if (s->conn == NULL || s->last_out) return false;
    if ((!stream_windowed(s) || s->may_send > 0) && conn_writable(s->conn)) return true;
    if (!list_linked(&s->waiting)) list_push_back(&s->conn->waiting, &s->waiting);
    return false;
}

void stream_wake(struct conn *c)
{
    struct list ready;

    /* Whoever still cannot go on queues up again, behind. */
    list_init(&ready);
    while (!list_empty(&c->waiting)) {
        struct list *i = c->waiting.next;

        list_remove(i);
        list_push_back(&ready, i);
    }
    while (!list_empty(&ready)) {
        struct stream *s = LIST_ITEM(ready.next, struct stream, waiting);

        list_remove(&s->waiting);
        if (stream_writable(s)) s->ops->on_writable(s);
    }
}

/* Cut chain into frames. */
static enum err stream_send_cut(struct stream *s, struct frame f, const void *head,
                                size_t head_len, struct evbuffer *chain)
{
    uint8_t last = f.flags & FRAME_LAST;

    for (;;) {
        size_t left = evbuffer_get_length(chain), part = FRAME_BODY_MAX - head_len;
        enum err e;

        if (part >= left) part = left;
        f.flags = (uint8_t)((f.flags & ~(FRAME_MORE | FRAME_LAST)) |
                            (part < left ? FRAME_MORE : last));
        e = conn_send_chain(s->conn, &f, head, head_len, chain, part);
        if (e || part == left) return e;
        f = (struct frame){.kind = FRAME_MESSAGE, .stream = s->id};
        head_len = 0;
    }
}

static enum err stream_pack_and_cut(struct stream *s, const struct frame *first,
                                    const void *head, size_t head_len,
                                    const ProtobufCMessage *message, size_t len)
{
    struct evbuffer *chain = evbuffer_new();
    struct evbuffer_iovec v;
    enum err e = ERR_NOMEM;

    if (chain && evbuffer_reserve_space(chain, (ev_ssize_t)len, &v, 1) == 1) {
        v.iov_len = protobuf_c_message_pack(message, v.iov_base);
        if (evbuffer_commit_space(chain, &v, 1) == 0)
            e = stream_send_cut(s, *first, head, head_len, chain);
    }
    if (chain) evbuffer_free(chain);
    return e;
}

enum err stream_send(struct stream *s, const struct frame *first, const void *head,
                     size_t head_len, const struct stream_body *body)
{
    size_t len = body->message ? protobuf_c_message_get_packed_size(body->message)
                               : evbuffer_get_length(body->packed);
    struct frame f = *first;
    enum err e;

    if (s->conn == NULL) return ERR_CLOSED;
    if (len > s->conn->net->limits.max_message_bytes) return ERR_TOO_BIG;
    if (!conn_room(s->conn, head_len + len)) {
        s->conn->blocked = true;
        if (!list_linked(&s->waiting)) list_push_back(&s->conn->waiting, &s->waiting);
        return ERR_BUSY;
    }
    f.stream = s->id;
    if (body->packed)
        e = stream_send_cut(s, f, head, head_len, body->packed);
    else if (head_len + len <= FRAME_BODY_MAX)
        e = conn_send_packed(s->conn, &f, head, head_len, body->message, len);
    else
        e = stream_pack_and_cut(s, &f, head, head_len, body->message, len);
    if (e) return e;
    s->may_send -= (int64_t)len;
    s->sent += len;
    if (first->flags & FRAME_LAST) s->last_out = true;
    s->conn->net->stats.messages_out++;
    return ERR_OK;
}

enum err stream_receive_window(struct stream *s, uint32_t bytes, struct why *why)
{
    if (bytes > INT32_MAX || s->may_send + bytes > INT32_MAX)
        return why_set(why, ERR_CORRUPT, "window of stream %u grew beyond all bounds",
                       s->id);
    s->may_send += bytes;
    if (s->may_send > 0 && list_linked(&s->waiting) && conn_writable(s->conn)) {
        list_remove(&s->waiting);
        s->ops->on_writable(s);
    }
    return ERR_OK;
}

/* --- in --------------------------------------------------------------------------- */

/* A proxy hides the length of a link, so a long transfer qualifies too. */
static bool stream_may_grow(const struct stream *s)
{
    return s->conn->place != CONN_GUEST &&
           (s->received > s->conn->net->limits.window_bytes * LONG_TRANSFER_WINDOWS ||
            tcp_round_trip_ms(conn_fd(s->conn)) >= LONG_LINK_MS);
}

/* Grows or shrinks the window, by changing what is owed. */
static void stream_resize_window(struct stream *s)
{
    struct net *n = s->conn->net;
    const uint64_t now_ms = net_now_ms(), base = n->limits.window_bytes;
    const uint64_t limit = MIN(base * WINDOW_FACTOR_MAX, INT32_MAX);
    int64_t change = 0;

    if (s->credit_ms && now_ms - s->credit_ms >= SLOW_MS) {
        change = -(int64_t)MIN(s->growth, s->owed / 2);
    } else if (s->starved && stream_may_grow(s)) {
        const uint64_t spare = n->limits.client_bytes / GROWTH_SHARE - n->window_growth;
        const uint64_t wanted = (uint64_t)s->owed * GROWTH_PER_BYTE;

        change = (int64_t)MIN(wanted, MIN(spare, limit - base - s->growth));
    }
    s->owed += (uint32_t)change;
    s->growth += (uint32_t)change;
    n->window_growth += (size_t)change;
    s->credit_ms = now_ms;
    s->starved = false;
}

/* Give back what the user has taken, not in crumbs. */
static void stream_give_back(struct stream *s)
{
    struct frame f = {.kind = FRAME_WINDOW, .stream = s->id};
    uint8_t body[4];

    if (s->conn == NULL || !stream_windowed(s) || s->last_in) return;
    if (s->owed < s->conn->net->limits.window_bytes / 2) return;
    stream_resize_window(s);
    put_le32(body, s->owed);
    s->may_come += s->owed;
    s->owed = 0;
    (void)conn_send(s->conn, &f, body, sizeof body);
}

static void stream_deliver(struct stream *s, const uint8_t *data, size_t len)
{
    s->conn->net->stats.messages_in++;
    if (stream_windowed(s)) s->owed += (uint32_t)len;
    s->delivering = true;
    s->ops->on_message(s, data, len);
    s->delivering = false;
    if (!s->paused) stream_give_back(s);
}

/* Hand out what is held, as long as the user takes it. */
static void stream_pump(struct stream *s)
{
    if (s->delivering) return; /* the loop below is further up the stack */
    while (s->conn && !s->paused && !list_empty(&s->held)) {
        struct held *h = stream_take_held(s); /* first: the user may give the stream up */

        stream_deliver(s, h->bytes.len ? h->bytes.data : (const uint8_t *)"",
                       h->bytes.len);
        stream_free_held(h);
    }
    if (s->conn && !s->paused && s->last_in && !s->last_told && list_empty(&s->held)) {
        s->last_told = true;
        s->ops->on_last(s);
    }
}

/* The message is whole: in s->partial. */
static enum err stream_hold(struct stream *s)
{
    struct held *h = malloc(sizeof *h);

    if (h == NULL) return ERR_NOMEM;
    h->bytes = s->partial;
    buf_init(&s->partial, 0);
    list_push_back(&s->held, &h->link);
    s->conn->kept += HELD_BYTES;
    return ERR_OK;
}

/* Into one piece as it comes: to join the parts of a large message at its end would keep
 * everybody waiting. */
static bool stream_keep_part(struct stream *s, struct evbuffer *in, size_t len)
{
    uint8_t *to = buf_reserve(&s->partial, len);

    if (to == NULL || evbuffer_remove(in, to, len) != (int)len) return false;
    buf_advance(&s->partial, len);
    s->conn->kept += len;
    return true;
}

/* Any number of streams may each be in the middle of a message; together they may not
 * hold more than a few large ones. */
static size_t stream_kept_max(const struct conn *c)
{
    if (c->place == CONN_GUEST) return 2 * conn_message_max(c);
    return c->net->limits.max_message_bytes + c->net->limits.max_queued_bytes;
}

static enum err stream_begin_part(struct stream *s, size_t len, struct why *why)
{
    size_t max = conn_message_max(s->conn);

    if (s->brief && max > NET_BRIEF_BYTES) max = NET_BRIEF_BYTES;
    if (!s->in_message && stream_windowed(s) && s->may_come <= 0)
        return why_set(why, ERR_CORRUPT, "stream %u: message beyond the window", s->id);
    if (s->partial.len + len > max)
        return why_set(why, ERR_TOO_BIG, "message is over the limit of %zu bytes", max);
    return ERR_OK;
}

enum err stream_receive(struct stream *s, const struct frame *f, struct evbuffer *in,
                        size_t len, struct why *why)
{
    bool more = (f->flags & FRAME_MORE) != 0;
    enum err e;

    if (s->last_in)
        return why_set(why, ERR_CORRUPT, "stream %u: message after the last", s->id);
    e = stream_begin_part(s, len, why);
    if (e) return e;
    s->may_come -= (int64_t)len;
    s->in_message = more;
    s->conn->messages_in += !more;
    s->starved |= !s->paused && list_empty(&s->held);
    s->received += len;
    if (f->flags & FRAME_LAST) s->last_in = true;

    if (!more && s->partial.len == 0 && !s->paused && !s->delivering &&
        list_empty(&s->held)) {
        const uint8_t *data =
            len ? evbuffer_pullup(in, (ev_ssize_t)len) : (const uint8_t *)"";

        if (data == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        stream_deliver(s, data, len);
        stream_pump(s);
        return ERR_OK;
    }
    if (s->conn->kept + len > stream_kept_max(s->conn))
        return why_set(why, ERR_BUSY, "too many messages wait on one connection");
    if (!conn_afford(s->conn, len))
        return why_set(why, ERR_BUSY, "clients take too much memory");
    if (!stream_keep_part(s, in, len) || (!more && stream_hold(s)))
        return why_set(why, ERR_NOMEM, "out of memory");
    stream_pump(s);
    if (more && s->conn && s->ops->on_part) s->ops->on_part(s);
    return ERR_OK;
}

void stream_receive_last(struct stream *s)
{
    s->last_in = true;
    stream_pump(s);
}

void stream_pause(struct stream *s)
{
    s->paused = true;
}

void stream_resume(struct stream *s)
{
    if (!s->paused) return;
    s->paused = false;
    if (s->delivering) return;
    stream_give_back(s);
    stream_pump(s);
}

/* --- traffic ---------------------------------------------------------------------- */

/* A sender does not interleave messages, so at most one is incomplete. Another node's belong
 * to many clients, and it reports their presence itself. */
static void stream_inspect(struct traffic *t, struct traffic_state *out)
{
    const struct conn *c = LIST_ITEM(t, struct conn, traffic);
    bool uploads = c->in_frame;

    *out = (struct traffic_state){
        .fd = conn_fd(c), .queued = c->queued, .written = conn_flushed(c)};
    if (c->place != CONN_CLIENT) return;
    for (struct list *l = c->streams.next; !uploads && l != &c->streams; l = l->next)
        uploads = LIST_ITEM(l, struct stream, link)->in_message;
    if (uploads) out->oldest_upload = out->newest_upload = c->messages_in + 1;
}

static bool stream_response(struct traffic *t, uint64_t request, uint64_t *bytes)
{
    const struct stream *s =
        stream_find(LIST_ITEM(t, struct conn, traffic), (uint32_t)request);

    if (s) *bytes = s->sent;
    return s != NULL;
}

const struct traffic_ops stream_traffic_ops = {stream_inspect, stream_response};
