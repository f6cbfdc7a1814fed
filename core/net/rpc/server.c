/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/server.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/listener.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/bytes.h"
#include "core/base/fnv.h"
#include "core/base/pb.h"
#include "core/net/rpc/resolve.h"
#include "core/net/rpc/stream.h"

enum {
    SERVICES_MAX = 16,
    LISTENERS_MAX = 8,
    BACKLOG = 512,
    MEMBERS_MAX = 1024,    /* connections of voters, or readers, who have three each */
    READER_CONNS = 16,     /* of one read-only node; beyond, its oldest goes */
    READERS_LEAST = 64,    /* of all of them, however few descriptors there are */
    USER_OF_REST = 3,      /* see net_call_welcome() */
    GUEST_CALLS = 8,       /* open at once on a connection */
    CALL_BYTES = 8 << 10,  /* counted for one that is open, whatever it says */
    DECODED_MAX = 1 << 30, /* bytes that a message may take in memory */
    CROWD_MS = 50,         /* until it is looked who has to go */
    REST_MS = 100 /* no accepting after accept(2) failed, for want of descriptors, say */
};

struct net_server {
    struct net *net;
    struct net_server_options o;
    struct evconnlistener *listeners[LISTENERS_MAX]; /* owned */
    size_t n_listeners;
    struct event *rest, *crowd; /* owned */
    struct served {
        const struct net_service *service;
        const struct net_method *methods;
        void *arg;
    } services[SERVICES_MAX];
    size_t n_services;
    struct list conns;           /* of any state; by conn.link */
    unsigned n[CONN_MEMBER + 1]; /* of them, by place */
    bool need_login;
    struct later later;
};

struct net_call {
    struct stream stream;
    struct net *net;
    struct net_peer *peer; /* one reference */
    const struct net_service *service;
    unsigned method_number;
    const struct net_method *method;
    const ProtobufCMessageDescriptor *input;
    uint8_t streams; /* NET_STREAM_... */
    void *service_arg;
    struct net_meta meta;
    struct share memory;  /* covers the two, if no voter calls */
    struct arena arena;   /* the call's */
    struct arena message; /* a streamed message's */
    const uint8_t *bytes; /* of the message being handed out */
    size_t len;
    const uint8_t
        *kept; /* the same, in the arena; NULL: net_call_keep() was not called */
    size_t kept_len;
    const struct net_call_events *events; /* may be NULL */
    void *user;
    bool started; /* server_on_call() was called: the handler ends it */
    bool gone, cancelled;
    bool sent; /* output without stream: the one message */
    struct later later;
};

/* --- calls ------------------------------------------------------------------------ */

static void server_call_on_message(struct stream *s, const uint8_t *data, size_t len);
static void server_call_on_last(struct stream *s);
static void server_call_on_writable(struct stream *s);
static void server_call_on_part(struct stream *s);
static const struct stream_ops call_ops = {server_call_on_message, server_call_on_last,
                                           server_call_on_writable, server_call_on_part};

static struct net_call *server_call_of(struct stream *s)
{
    return LIST_ITEM(s, struct net_call, stream);
}

static void server_free_call(struct later *l)
{
    struct net_call *c = LIST_ITEM(l, struct net_call, later);

    net_peer_unref(c->peer);
    arena_fini(&c->message);
    arena_fini(&c->arena);
    budget_share_end(&c->memory);
    c->net->users--;
    free(c);
}

static void server_bury_call(struct net_call *c)
{
    stream_detach(&c->stream);
    net_later(c->net, &c->later, server_free_call);
}

static void server_send_end(struct conn *c, uint32_t stream, uint8_t flags, enum err code,
                            const char *text)
{
    struct frame f = {.kind = FRAME_END, .flags = flags, .stream = stream};
    uint8_t body[NET_STATUS_ROOM];

    (void)conn_send(c, &f, body, net_status_put(body, code, text));
}

static void server_end_call(struct net_call *c, uint8_t flags, enum err code,
                            const char *text)
{
    if (c->stream.conn) {
        if (code != ERR_OK && (flags & FRAME_NOT_RUN)) c->net->stats.calls_refused++;
        server_send_end(c->stream.conn, c->stream.id, flags, code, text);
    }
    server_bury_call(c);
}

/* Caller or connection left.  A handler that has the call is told; it still ends it. */
static void server_lose_call(struct net_call *c)
{
    stream_detach(&c->stream);
    c->gone = true;
    if (!c->started)
        server_bury_call(c);
    else if (c->events && c->events->on_gone)
        c->events->on_gone(c);
}

static enum err server_unpack(const struct net_call *c, ProtobufCMessage **out,
                              struct arena *a, const uint8_t *bytes, size_t len,
                              struct why *why)
{
    return pb_unpack_bounded(out, c->input, a, bytes, len, NET_FIELDS_MAX, why);
}

/* NULL: the call has been refused. */
static const ProtobufCMessage *server_decode(struct net_call *c, struct arena *a)
{
    ProtobufCMessage *m;
    struct why why;

    if (server_unpack(c, &m, a, c->bytes, c->len, &why) == ERR_OK) return m;
    if (why.code == ERR_CORRUPT) why.code = ERR_INVALID; /* theirs, not our disk's */
    if (c->started) { /* what came before may have had effects */
        server_send_end(c->stream.conn, c->stream.id, 0, why.code, why.text);
        server_lose_call(c);
    } else {
        server_end_call(c, FRAME_NOT_RUN, why.code, why.text);
    }
    return NULL;
}

static void server_call_on_message(struct stream *s, const uint8_t *data, size_t len)
{
    struct net_call *c = server_call_of(s);
    const ProtobufCMessage *m = NULL;

    c->bytes = data;
    c->len = len;
    if (c->streams & NET_STREAM_IN) {
        arena_reset(&c->message);
        c->message.failed = false;
        if (!c->method->raw && (m = server_decode(c, &c->message)) == NULL) return;
        if (c->events && c->events->on_message) c->events->on_message(c, m);
    } else if (!c->started) {
        if (!c->method->raw && !c->method->late &&
            (m = server_decode(c, &c->arena)) == NULL)
            return;
        c->started = true;
        c->method->on_call(c, m);
    }
    c->bytes = NULL;
    c->len = 0;
}

static void server_call_on_last(struct stream *s)
{
    struct net_call *c = server_call_of(s);

    if ((c->streams & NET_STREAM_IN) && c->events && c->events->on_end)
        c->events->on_end(c);
}

static void server_call_on_writable(struct stream *s)
{
    struct net_call *c = server_call_of(s);

    if (c->events && c->events->on_writable) c->events->on_writable(c);
}

static void server_call_on_part(struct stream *s)
{
    struct net_call *c = server_call_of(s);

    c->bytes = s->partial.data;
    c->len = s->partial.len;
    if (c->events && c->events->on_part) c->events->on_part(c);
    c->bytes = NULL;
    c->len = 0;
}

static const struct served *server_find_service(const struct net_server *s,
                                                uint8_t number)
{
    for (size_t i = 0; i < s->n_services; i++)
        if (s->services[i].service->number == number) return &s->services[i];
    return NULL;
}

/* May the call be taken?  What is refused here had no effect. */
static enum err server_admit(const struct net_server *s, const struct conn *conn,
                             const struct frame *f, const struct served *v,
                             struct why *why)
{
    unsigned max = conn->place == CONN_GUEST ? GUEST_CALLS : s->net->limits.max_streams;

    if (v == NULL) return why_set(why, ERR_UNSUPPORTED, "no service %u here", f->service);
    if (f->method >= v->service->descriptor->n_methods ||
        v->methods[f->method].on_call == NULL)
        return why_set(why, ERR_UNSUPPORTED, "no method %u of %s here", f->method,
                       v->service->descriptor->name);
    /* Calls that were cancelled count until their handlers are done with them. */
    if (conn->n_streams >= max || conn->peer->refs > max)
        return why_set(why, ERR_BUSY, "more than %u calls on one connection", max);
    if (!(v->service->streams[f->method] & NET_STREAM_IN) &&
        !(f->flags & FRAME_MESSAGE_HERE))
        return why_set(why, ERR_INVALID, "call of %s.%s without a message",
                       v->service->descriptor->short_name,
                       v->service->descriptor->methods[f->method].name);
    return ERR_OK;
}

static bool server_afford(struct net_call *c, size_t more)
{
    return budget_share_cover(&c->memory, c->arena.used + c->message.used + more);
}

static bool server_afford_arena(struct arena *a, size_t bytes)
{
    return server_afford(LIST_ITEM(a, struct net_call, arena), bytes);
}

static bool server_afford_message(struct arena *a, size_t bytes)
{
    return server_afford(LIST_ITEM(a, struct net_call, message), bytes);
}

static struct net_call *server_new_call(struct net_server *s, struct conn *conn,
                                        const struct frame *f, const struct served *v)
{
    struct share memory = {0};
    struct net_call *c;

    if (conn->place != CONN_MEMBER) memory.budget = conn->memory.budget;
    if (!budget_share_grow(&memory, CALL_BYTES, true)) return NULL;
    c = calloc(1, sizeof *c);
    if (c == NULL) {
        budget_share_end(&memory);
        return NULL;
    }
    stream_init(&c->stream, &call_ops);
    c->stream.brief = v->service->brief && conn->peer->standing != NET_MEMBER;
    c->net = s->net;
    c->peer = conn->peer;
    c->peer->refs++;
    s->net->users++;
    c->service = v->service;
    c->method_number = f->method;
    c->method = &v->methods[f->method];
    c->input = v->service->descriptor->methods[f->method].input;
    c->streams = v->service->streams[f->method];
    c->service_arg = v->arg;
    arena_init(&c->arena, DECODED_MAX);
    arena_init(&c->message, DECODED_MAX);
    c->memory = memory;
    if (memory.budget) {
        c->arena.afford = server_afford_arena;
        c->message.afford = server_afford_message;
    }
    return c;
}

static enum err server_take_meta(struct net_call *c, struct evbuffer *in, size_t len,
                                 size_t *used, struct why *why)
{
    uint8_t size[2];
    const uint8_t *head;
    size_t want = sizeof size;

    evbuffer_copyout(in, size, sizeof size); /* a CALL has at least 31 bytes */
    want += get_le16(size);
    if (want > len) return why_set(why, ERR_CORRUPT, "call with cut metadata");
    head = evbuffer_pullup(in, (ev_ssize_t)want);
    if (head == NULL) return why_set(why, ERR_NOMEM, "out of memory for a call");
    return frame_get_meta(&c->meta, &c->arena, head, want, used, why);
}

/* What is too much costs the call, what is wrong the connection. */
static enum err server_take_message(struct net_call *c, const struct frame *f,
                                    struct evbuffer *in, size_t len, struct why *why)
{
    enum err e = stream_receive(&c->stream, f, in, len, why);

    if (e != ERR_TOO_BIG && e != ERR_BUSY) return e;
    if (e == ERR_TOO_BIG && c->stream.conn->place == CONN_GUEST)
        e = conn_too_large(c->stream.conn, why);
    server_send_end(c->stream.conn, f->stream, c->started ? 0 : FRAME_NOT_RUN, e,
                    why->text);
    server_lose_call(c);
    return ERR_OK;
}

static enum err server_on_call(struct net_server *s, struct conn *conn,
                               const struct frame *f, struct evbuffer *in,
                               struct why *why)
{
    const struct served *v = server_find_service(s, f->service);
    struct why refusal = {0};
    struct net_call *c;
    size_t used;
    enum err e;

    s->net->stats.calls_in++;
    if (stream_find(conn, f->stream))
        return why_set(why, ERR_CORRUPT, "call on stream %u, which is open", f->stream);
    e = server_admit(s, conn, f, v, &refusal);
    c = e ? NULL : server_new_call(s, conn, f, v);
    if (c == NULL) {
        if (!e) e = why_set(&refusal, ERR_NOMEM, "out of memory for a call");
        s->net->stats.calls_refused++;
        server_send_end(conn, f->stream, FRAME_NOT_RUN, e, refusal.text);
        return ERR_OK;
    }
    e = server_take_meta(c, in, f->length, &used, why);
    if (!e) e = stream_attach(&c->stream, conn, f->stream);
    if (e) {
        server_bury_call(c);
        return e;
    }
    evbuffer_drain(in, used);
    if (c->streams & NET_STREAM_IN) {
        c->started = true;
        c->method->on_call(c, NULL);
        if (c->stream.conn == NULL) return ERR_OK; /* ended, or the connection closed */
    }
    if (f->flags & FRAME_MESSAGE_HERE) {
        e = server_take_message(c, f, in, f->length - used, why);
    } else if (f->flags & FRAME_LAST) {
        stream_receive_last(&c->stream);
    }
    return e;
}

static enum err server_on_stream_frame(struct conn *conn, const struct frame *f,
                                       struct evbuffer *in, struct why *why)
{
    struct stream *s = stream_find(conn, f->stream);
    struct net_call *c = s ? server_call_of(s) : NULL;
    uint8_t window[4];

    if (c == NULL) return ERR_OK; /* it ended here while this was on its way */
    switch (f->kind) {
    case FRAME_MESSAGE: return server_take_message(c, f, in, f->length, why);
    case FRAME_END: stream_receive_last(s); return ERR_OK;
    case FRAME_CANCEL:
        c->cancelled = true;
        server_lose_call(c);
        return ERR_OK;
    case FRAME_WINDOW:
        evbuffer_copyout(in, window, sizeof window);
        return stream_receive_window(s, get_le32(window), why);
    default:
        return why_set(why, ERR_CORRUPT, "unexpected %s frame", frame_kind_name(f->kind));
    }
}

/* --- connections ------------------------------------------------------------------ */

static void server_forget_conn(struct conn *c);

/* Whoever has, or will have, this standing; CONN_GUEST: nothing is proved. */
static enum conn_place server_place_of(const struct conn *c, enum net_standing standing)
{
    if (c->net->keys == NULL) return c->class == NET_RAFT ? CONN_MEMBER : CONN_GUEST;
    return standing == NET_MEMBER   ? CONN_MEMBER
           : standing == NET_READER ? CONN_READER
                                    : CONN_GUEST;
}

/* Those of read-only nodes heed how many descriptors there are, as those of clients do. */
static unsigned server_most_of(const struct net_server *s, enum conn_place place)
{
    unsigned most = 4 * s->net->limits.max_connections;

    if (place == CONN_MEMBER || most > MEMBERS_MAX) return MEMBERS_MAX;
    return most > READERS_LEAST ? most : READERS_LEAST;
}

static enum err server_conn_on_hello(struct conn *c, struct why *why)
{
    struct net_server *s = c->owner;
    enum conn_place place = server_place_of(
        c, c->agreed.by != NET_PROOF_NONE ? c->agreed.standing : c->peer->standing);

    if (place != CONN_GUEST
            ? s->n[place] >= server_most_of(s, place)
            : !s->need_login && s->n[CONN_CLIENT] >= s->net->limits.max_connections)
        return why_set(why, ERR_BUSY, "too many connections");
    return s->o.on_hello ? s->o.on_hello(s->o.arg, &c->peer->hello, why) : ERR_OK;
}

/* It is no guest any more. */
static void server_promote(struct conn *c, enum conn_place place)
{
    struct net_server *s = c->owner;

    s->n[c->place]--;
    s->n[place]++;
    conn_move(c, place);
}

/* One read-only node does not take the place of all others. */
static void server_limit_reader(struct net_server *s, const struct conn *newest)
{
    struct conn *oldest = NULL;
    unsigned n = 0;

    for (struct list *l = s->conns.next; l != &s->conns; l = l->next) {
        struct conn *c = LIST_ITEM(l, struct conn, link);

        if (c == newest || c->place != CONN_READER ||
            strcmp(c->peer->hello.node_id, newest->peer->hello.node_id) != 0)
            continue;
        if (n++ == 0) oldest = c;
    }
    if (n < READER_CONNS) return;
    conn_close(oldest, ERR_OK, NULL); /* at once: who lingers has a descriptor */
    server_forget_conn(oldest);
}

static void server_conn_on_open(struct conn *c)
{
    struct net_server *s = c->owner;
    enum conn_place place = server_place_of(c, c->peer->standing);

    if (place != CONN_GUEST)
        server_promote(c, place);
    else if (!s->need_login)
        server_promote(c, CONN_CLIENT);
    if (place == CONN_READER) server_limit_reader(s, c);
    logger_debug(s->net->logger, "net", "%s connection from %s, node %s at %s, %s",
                 net_class_name(c->class), c->peer->remote, c->peer->hello.node_id,
                 c->peer->hello.address, c->peer->hello.software);
}

static enum err server_conn_on_frame(struct conn *c, const struct frame *f,
                                     struct evbuffer *in, struct why *why)
{
    if (f->kind == FRAME_CALL) return server_on_call(c->owner, c, f, in, why);
    return server_on_stream_frame(c, f, in, why);
}

static void server_conn_on_too_large(struct conn *conn, const struct frame *f,
                                     const struct why *why)
{
    struct stream *s = stream_find(conn, f->stream);
    struct net_call *c = s ? server_call_of(s) : NULL;

    if (f->kind != FRAME_CALL && c == NULL) return; /* it has ended */
    if (f->kind == FRAME_CALL) conn->net->stats.calls_in++;
    conn->net->stats.calls_refused++;
    server_send_end(conn, f->stream, c && c->started ? 0 : FRAME_NOT_RUN, why->code,
                    why->text);
    if (c) server_lose_call(c);
}

static void server_forget_conn(struct conn *c)
{
    struct net_server *s = c->owner;

    list_remove(&c->link);
    s->n[c->place]--;
    while (!list_empty(&c->streams))
        server_lose_call(server_call_of(LIST_ITEM(c->streams.next, struct stream, link)));
}

static void server_conn_on_closed(struct conn *c, const struct why *why)
{
    logger_debug(c->net->logger, "net", "connection from %s ended: %s", c->peer->remote,
                 why->text);
    server_forget_conn(c);
}

static void server_conn_on_foreign(struct conn *c)
{
    struct net_server *s = c->owner;

    if (s->o.on_foreign) s->o.on_foreign(s->o.arg, &c->peer->hello);
}

static void server_conn_on_partial(struct conn *c, const struct frame *f)
{
    struct stream *s = f->kind == FRAME_MESSAGE ? stream_find(c, f->stream) : NULL;

    if (s && s->ops->on_part) s->ops->on_part(s);
}

static const struct conn_ops conn_ops = {
    .on_partial = server_conn_on_partial,
    .on_hello = server_conn_on_hello,
    .on_foreign = server_conn_on_foreign,
    .on_open = server_conn_on_open,
    .on_frame = server_conn_on_frame,
    .on_too_large = server_conn_on_too_large,
    .on_writable = stream_wake,
    .on_closed = server_conn_on_closed,
};

/* By where they are from, then by age. */
static int server_by_source(const void *a, const void *b)
{
    const struct conn *x = *(struct conn *const *)a, *y = *(struct conn *const *)b;

    if (x->source != y->source) return x->source < y->source ? -1 : 1;
    return x->accepted_ms < y->accepted_ms ? -1 : x->accepted_ms > y->accepted_ms;
}

static int server_by_age(const void *a, const void *b)
{
    const struct conn *x = *(struct conn *const *)a, *y = *(struct conn *const *)b;

    return x->accepted_ms < y->accepted_ms ? -1 : x->accepted_ms > y->accepted_ms;
}

/* Close so many of these, the oldest first, but those last that have a call open. */
static void server_close_guests(struct conn **guests, size_t n, size_t surplus)
{
    for (int busy = 0; busy < 2; busy++)
        for (size_t i = 0; i < n && surplus > 0; i++) {
            struct conn *c = guests[i];

            if (c->state == CONN_CLOSED || (!busy && c->n_streams > 0)) continue;
            c->net->stats.refused++;
            net_warn(c->net, c->peer->remote,
                     "too many unauthenticated connections, closing the oldest, from %s",
                     c->peer->remote);
            conn_close(c, ERR_OK, NULL);
            server_forget_conn(c);
            surplus--;
        }
}

/* First where the most are from, so that a crowd is in its own way. */
static void server_thin_out(struct net_server *s)
{
    const struct net_limits *l = &s->net->limits;
    struct conn **guests = malloc((s->n[CONN_GUEST] + 1) * sizeof *guests);
    size_t n = 0, end;

    if (guests == NULL) return; /* the next one that comes asks again */
    for (struct list *i = s->conns.next; i != &s->conns; i = i->next)
        if (LIST_ITEM(i, struct conn, link)->place == CONN_GUEST)
            guests[n++] = LIST_ITEM(i, struct conn, link);
    qsort(guests, n, sizeof *guests, server_by_source);
    for (size_t i = 0; i < n; i = end) {
        for (end = i; end < n && guests[end]->source == guests[i]->source;) end++;
        if (end - i > l->max_guests_per_source)
            server_close_guests(guests + i, end - i, end - i - l->max_guests_per_source);
    }
    qsort(guests, n, sizeof *guests, server_by_age);
    if (s->n[CONN_GUEST] > l->max_guests)
        server_close_guests(guests, n, s->n[CONN_GUEST] - l->max_guests);
    free(guests);
}

static void server_on_crowd(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    server_thin_out(arg);
}

/* No more until the loop comes back: only then has it closed what was to be closed. */
static void server_pause_accepting(struct net_server *s, uint64_t ms)
{
    for (size_t i = 0; i < s->n_listeners; i++) evconnlistener_disable(s->listeners[i]);
    (void)net_arm(s->rest, ms);
}

/* Many may come at once and have said already who they are: that is read first. */
static void server_look_at_guests(struct net_server *s)
{
    const struct net_limits *l = &s->net->limits;

    if (s->n[CONN_GUEST] > 2 * l->max_guests) {
        server_thin_out(s);
        server_pause_accepting(s, 1);
    } else if (s->n[CONN_GUEST] > l->max_guests_per_source &&
               !event_pending(s->crowd, EV_TIMEOUT, NULL)) {
        (void)net_arm(s->crowd, CROWD_MS);
    }
}

static void server_on_accept(struct evconnlistener *l, evutil_socket_t fd,
                             struct sockaddr *from, int len, void *arg)
{
    struct net_server *s = arg;
    struct why why;
    struct conn *c;

    (void)l;
    (void)len;
    if (conn_accept(&c, s->net, fd, from, &conn_ops, s, &why)) {
        net_warn(s->net, NULL, "accept: %s", why.text);
        return;
    }
    s->n[CONN_GUEST]++;
    list_push_back(&s->conns, &c->link);
    server_look_at_guests(s);
}

static void server_on_accept_error(struct evconnlistener *l, void *arg)
{
    struct net_server *s = arg;

    net_warn(s->net, NULL, "accept: %s", strerror(EVUTIL_SOCKET_ERROR()));
    (void)l;
    /* Else the loop would come back here at once, for ever. */
    server_pause_accepting(s, REST_MS);
}

static void server_on_rested(evutil_socket_t fd, short what, void *arg)
{
    struct net_server *s = arg;

    (void)fd;
    (void)what;
    for (size_t i = 0; i < s->n_listeners; i++) evconnlistener_enable(s->listeners[i]);
}

/* --- the server ------------------------------------------------------------------- */

enum err net_server_new(struct net_server **out, struct net *n,
                        const struct net_server_options *o, struct why *why)
{
    struct net_server *s = calloc(1, sizeof *s);

    *out = NULL;
    if (s) s->rest = event_new(n->base, -1, 0, server_on_rested, s);
    if (s) s->crowd = event_new(n->base, -1, 0, server_on_crowd, s);
    if (s == NULL || s->rest == NULL || s->crowd == NULL) {
        if (s && s->rest) event_free(s->rest);
        if (s && s->crowd) event_free(s->crowd);
        free(s);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    s->net = n;
    if (o) s->o = *o;
    list_init(&s->conns);
    n->users++;
    *out = s;
    return ERR_OK;
}

enum err net_server_add(struct net_server *s, const struct net_service *service,
                        const struct net_method *methods, void *arg)
{
    if (server_find_service(s, service->number)) return ERR_EXISTS;
    if (s->n_services == SERVICES_MAX) return ERR_NOMEM;
    s->services[s->n_services++] = (struct served){service, methods, arg};
    return ERR_OK;
}

static enum err server_bound_socket(int *out, const struct net_address *a,
                                    struct why *why)
{
    int fd = socket(a->sa.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int on = 1, off = 0;
    enum err e;

    if (fd < 0) return why_errno(why, "socket");
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (a->sa.ss_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (bind(fd, (const struct sockaddr *)&a->sa, a->len) == 0 &&
        listen(fd, BACKLOG) == 0) {
        *out = fd;
        return ERR_OK;
    }
    e = why_errno(why, "bind");
    close(fd);
    return e;
}

/* The first address, IPv4 preferred; for every address IPv6 preferred, which takes IPv4,
 * too. */
static enum err server_bind_one(int *out, const char *host, uint16_t port,
                                struct why *why)
{
    struct net_addresses found;
    int family = host[0] ? AF_INET : AF_INET6;
    size_t first = 0;
    enum err e = resolve_now(&found, host, port, false, true, why);

    if (e) return e;
    for (size_t i = found.n; i-- > 0;)
        if (found.a[i].sa.ss_family == family) first = i;
    e = server_bound_socket(out, &found.a[first], why);
    if (e && host[0] == '\0') /* a machine without IPv6 */
        for (size_t i = 0; e && i < found.n; i++)
            if (i != first) e = server_bound_socket(out, &found.a[i], why);
    return e;
}

/* fd listens already. */
static enum err server_accept_from(struct net_server *s, int fd, struct why *why)
{
    struct evconnlistener *l;

    if (s->n_listeners == LISTENERS_MAX)
        return why_set(why, ERR_TOO_BIG, "more than %d addresses", LISTENERS_MAX);
    l = evconnlistener_new(s->net->base, server_on_accept, s,
                           LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, fd);
    if (l == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    evconnlistener_set_error_cb(l, server_on_accept_error);
    s->listeners[s->n_listeners++] = l;
    return ERR_OK;
}

enum err net_server_listen(struct net_server *s, const char *address, struct why *why)
{
    char host[RESOLVE_HOST_MAX + 1];
    uint16_t port;
    int fd;
    enum err e = resolve_split(address, host, &port, why);

    if (!e) e = server_bind_one(&fd, host, port, why);
    if (!e) {
        e = server_accept_from(s, fd, why);
        if (e) close(fd);
    }
    return e ? err_wrap(why, e, "listen on %s", address) : ERR_OK;
}

enum err net_server_listen_fd(struct net_server *s, int fd, struct why *why)
{
    if (evutil_make_socket_nonblocking(fd) != 0 || listen(fd, BACKLOG) != 0)
        return why_errno(why, "listen");
    return server_accept_from(s, fd, why);
}

void net_server_need_login(struct net_server *s)
{
    s->need_login = true;
}

void net_server_recheck_peers(struct net_server *s)
{
    const struct net_keys *k = s->net->keys;

    for (struct list *l = s->conns.next, *next; l != &s->conns; l = next) {
        struct conn *c = LIST_ITEM(l, struct conn, link);
        struct net_agreed now;

        next = l->next;
        if (c->agreed.by == NET_PROOF_NONE || c->agreed.standing == NET_MEMBER) continue;
        if (k->agree(k->arg, &c->peer->hello, NULL, &now, NULL) != ERR_OK)
            now.by = NET_PROOF_NONE;
        if (now.by != c->agreed.by || now.standing != c->agreed.standing)
            conn_fail(c, ERR_NOT_READY, "it has another part in the cluster now");
        explicit_bzero(now.key, sizeof now.key);
    }
}

uint16_t net_server_port(const struct net_server *s)
{
    union {
        struct sockaddr sa;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } u;
    socklen_t len = sizeof u;

    if (s->n_listeners == 0) return 0;
    if (getsockname(evconnlistener_get_fd(s->listeners[0]), &u.sa, &len) != 0) return 0;
    return ntohs(u.sa.sa_family == AF_INET6 ? u.v6.sin6_port : u.v4.sin_port);
}

static void server_stop_listening(struct net_server *s)
{
    while (s->n_listeners > 0) evconnlistener_free(s->listeners[--s->n_listeners]);
    event_del(s->rest);
    event_del(s->crowd);
}

static void server_free(struct later *l)
{
    struct net_server *s = LIST_ITEM(l, struct net_server, later);

    event_free(s->rest);
    event_free(s->crowd);
    s->net->users--;
    free(s);
}

void net_server_free(struct net_server *s)
{
    if (s == NULL) return;
    server_stop_listening(s);
    while (!list_empty(&s->conns)) {
        struct conn *c = LIST_ITEM(s->conns.next, struct conn, link);

        conn_close(c, ERR_CLOSED, "the node is shutting down");
        server_forget_conn(c);
    }
    net_later(s->net, &s->later, server_free);
}

/* --- for handlers ----------------------------------------------------------------- */

void net_call_listen(struct net_call *c, const struct net_call_events *events, void *user)
{
    c->events = events;
    c->user = user;
}

void *net_call_user(const struct net_call *c)
{
    return c->user;
}

void *net_call_service_arg(const struct net_call *c)
{
    return c->service_arg;
}

bool net_call_is(const struct net_call *c, const struct net_service *service,
                 unsigned method)
{
    return c->service == service && c->method_number == method;
}

const struct net_meta *net_call_meta(const struct net_call *c)
{
    return &c->meta;
}

void net_call_unname(struct net_call *c)
{
    c->meta.user = c->meta.password = NULL;
}

void net_call_limit(struct net_call *c, const char *grants)
{
    c->meta.grants = grants;
}

struct traffic *net_call_traffic(struct net_call *c, uint64_t *request)
{
    struct conn *conn = c->stream.conn;

    if (!conn || conn->state != CONN_OPEN) return NULL;
    *request = c->stream.id;
    conn->traffic.ops = &stream_traffic_ops;
    return &conn->traffic;
}

const struct net_peer *net_call_peer(const struct net_call *c)
{
    return c->peer;
}

struct budget *net_call_budget(const struct net_call *c)
{
    return c->memory.budget;
}

struct arena *net_call_arena(struct net_call *c)
{
    return &c->arena;
}

const uint8_t *net_call_bytes(const struct net_call *c, size_t *len)
{
    if (c->bytes == NULL && c->kept) {
        *len = c->kept_len;
        return c->kept;
    }
    *len = c->len;
    return c->bytes;
}

void net_call_welcome(struct net_call *c)
{
    struct conn *conn = c->stream.conn;
    const struct net_server *s = conn ? conn->owner : NULL;
    unsigned most = c->net->limits.max_connections, own = 0;

    if (conn == NULL || conn->place != CONN_GUEST || s->n[CONN_CLIENT] >= most) return;
    conn->user = fnv_text(FNV_BEGIN, c->meta.user ? c->meta.user : "");
    for (const struct list *l = s->conns.next; l != &s->conns; l = l->next) {
        const struct conn *other = LIST_ITEM(l, const struct conn, link);

        own += other->place == CONN_CLIENT && other->user == conn->user;
    }
    if (own < USER_OF_REST * (most - s->n[CONN_CLIENT]))
        server_promote(conn, CONN_CLIENT);
}

bool net_call_decode(struct net_call *c, const ProtobufCMessage **out)
{
    ProtobufCMessage *m = NULL;
    const uint8_t *bytes;
    struct why why;
    size_t len;

    *out = NULL;
    if (!c->method->late) return true;
    bytes = net_call_bytes(c, &len);
    if (server_unpack(c, &m, &c->arena, bytes, len, &why)) {
        net_call_refuse(c, why.code == ERR_CORRUPT ? ERR_INVALID : why.code, why.text);
        return false;
    }
    *out = m;
    return true;
}

enum err net_call_keep(struct net_call *c)
{
    uint8_t *copy;

    if (c->bytes == NULL || c->kept) return ERR_OK;
    copy = arena_alloc(&c->arena, c->len ? c->len : 1);
    if (copy == NULL) return ERR_NOMEM;
    if (c->len > 0) memcpy(copy, c->bytes, c->len);
    c->kept = copy;
    c->kept_len = c->len;
    return ERR_OK;
}

bool net_call_writable(struct net_call *c)
{
    return stream_writable(&c->stream);
}

static enum err server_call_send(struct net_call *c, uint8_t flags,
                                 const struct stream_body *b)
{
    struct frame f = {.kind = FRAME_MESSAGE, .flags = flags};
    enum err e;

    if (c->stream.conn == NULL) return ERR_CANCELLED;
    if (c->streams & NET_STREAM_OUT) {
        if (!stream_writable(&c->stream)) return ERR_BUSY;
    } else if (c->sent) {
        return ERR_INVALID;
    }
    e = stream_send(&c->stream, &f, NULL, 0, b);
    if (!e) c->sent = true;
    return e == ERR_CLOSED ? ERR_CANCELLED : e;
}

enum err net_call_send(struct net_call *c, const ProtobufCMessage *message)
{
    return server_call_send(c, 0, &(struct stream_body){.message = message});
}

enum err net_call_send_bytes(struct net_call *c, struct evbuffer *packed)
{
    return server_call_send(c, 0, &(struct stream_body){.packed = packed});
}

void net_call_pause(struct net_call *c)
{
    stream_pause(&c->stream);
}

void net_call_resume(struct net_call *c)
{
    stream_resume(&c->stream);
}

bool net_call_gone(const struct net_call *c)
{
    return c->gone;
}

bool net_call_cancelled(const struct net_call *c)
{
    return c->cancelled;
}

void net_call_end(struct net_call *c, enum err code, const char *text)
{
    server_end_call(c, 0, code, text);
}

void net_call_refuse(struct net_call *c, enum err code, const char *text)
{
    server_end_call(c, FRAME_NOT_RUN, code, text);
}

void net_call_reply(struct net_call *c, const ProtobufCMessage *message)
{
    enum err e =
        server_call_send(c, FRAME_LAST, &(struct stream_body){.message = message});

    if (e)
        server_end_call(c, 0, e,
                        e == ERR_TOO_BIG ? "the response is over the limit" : NULL);
    else
        server_bury_call(c);
}
