/* SPDX-License-Identifier: MIT */
/*
 * Many connections from one thread: an epoll loop over HTTP/1.1 keep-alive sockets.
 *
 * Why not libcurl, as everywhere else in cli/: the load generator usually shares a
 * machine with the node it measures.  libcurl's multi interface spends several times what
 * this loop does on each request, so that above ten thousand requests a second we would
 * measure it instead of the node. The request is built once; after that a request costs
 * one send() and one recv(), and epoll_wait() is shared by all that are ready.
 *
 * Each connection has at most one request under way, and goes round
 *
 *     send -> wait for the whole reply -> judge it, note the time -> send
 *
 * until bench_start_one() says that it was the last.  In a series each connection builds its own
 * requests, and between those of one transaction it may think: all think equally long, so who
 * began first is due first, and one timer serves them.
 */
#include "cli/bench/bench.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/bench/reply.h"
#include "cli/bench/series.h"
#include "cli/words.h"
#include "core/base/base64.h"
#include "core/base/buf.h"
#include "core/base/list.h"
#include "core/base/rand.h"
#include "version.h"

struct conn {
    int fd; /* -1 = not connected */
    bool busy;
    size_t sent; /* bytes of the request */
    uint64_t sent_at_ns;
    struct buf in;
    const struct buf *request; /* the loop's, or own */

    /* of a series */
    struct buf own;
    unsigned step;
    struct list thinks; /* loop->thinking, while it does */
    uint64_t due_ns;
};

struct loop {
    struct bench *bench;
    struct addrinfo *addrs; /* owned */
    struct buf request;
    struct conn *conns; /* owned */
    int epoll;
    size_t busy;     /* connections with a request under way, or that think */
    struct buf body; /* of a series or with keys: the one being built */
    struct rand rand;
    struct list thinking;
    int timer; /* runs while somebody thinks; -1: nobody will */
};

/* --- the request ------------------------------------------------------------------ */

static void epoll_append_head(struct buf *out, const struct bench *b)
{
    buf_printf(out,
               "POST %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: rqbench/" RQ_VERSION "\r\n",
               b->path, b->addr);
    if (*b->user) {
        buf_append_str(out, "Authorization: Basic ");
        base64_encode(out, b->user, strlen(b->user), 0);
        buf_append_str(out, "\r\n");
    }
}

static enum err epoll_append_body(struct buf *out, const void *body, size_t len,
                                  struct why *why)
{
    buf_printf(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n", len);
    buf_append(out, body, len);
    return buf_error(out) ? why_set(why, buf_error(out), "out of memory") : ERR_OK;
}

/* Build the next request of c, with a new random number for each {key}. */
static enum err epoll_build_keyed(struct loop *l, struct conn *c, struct why *why)
{
    static const char KEY[] = "{key}";
    const char *at = l->bench->body, *end = at + l->bench->body_len, *key;

    buf_clear(&l->body);
    while ((key = memmem(at, (size_t)(end - at), KEY, sizeof KEY - 1))) {
        buf_append(&l->body, at, (size_t)(key - at));
        buf_printf(&l->body, "%" PRIu64, 1 + rand_below(&l->rand, l->bench->keys));
        at = key + sizeof KEY - 1;
    }
    buf_append(&l->body, at, (size_t)(end - at));
    if (buf_error(&l->body)) return why_set(why, ERR_NOMEM, "out of memory");
    buf_clear(&c->own);
    epoll_append_head(&c->own, l->bench);
    return epoll_append_body(&c->own, l->body.data, l->body.len, why);
}

/* --- connections ------------------------------------------------------------------ */

static enum err epoll_resolve(struct loop *l, struct why *why)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG};
    const char *addr = l->bench->addr;
    const char *colon = strrchr(addr, ':');
    const char *end = colon && !strchr(colon, ']') ? colon : addr + strlen(addr);
    const char *port = *end == ':' ? end + 1 : "80";
    char host[256];
    int failed;

    if (*addr == '[' && end > addr && end[-1] == ']') addr++, end--;
    snprintf(host, sizeof(host), "%.*s", (int)(end - addr), addr);
    failed = getaddrinfo(host, port, &hints, &l->addrs);
    if (failed)
        return why_set(why, ERR_UNREACHABLE, "dial tcp: lookup %s: %s", host,
                       failed == EAI_NONAME ? "no such host" : gai_strerror(failed));
    return ERR_OK;
}

static enum err epoll_dial_failed(const struct addrinfo *a, int error, struct why *why)
{
    char host[64] = "", port[8] = "", words[WORDS_ERRNO_MAX];
    bool six = a->ai_family == AF_INET6;

    getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof(host), port, sizeof(port),
                NI_NUMERICHOST | NI_NUMERICSERV);
    return why_set(why, ERR_UNREACHABLE, "dial tcp %s%s%s:%s: connect: %s",
                   six ? "[" : "", host, six ? "]" : "", port, words_errno(error, words));
}

/* Connects before anything is measured, so it may block. */
static enum err epoll_conn_open(struct loop *l, struct conn *c, struct why *why)
{
    struct epoll_event event = {.events = EPOLLIN, .data = {.ptr = c}};
    const int on = 1;
    enum err e = ERR_UNREACHABLE;

    for (const struct addrinfo *a = l->addrs; a && c->fd < 0; a = a->ai_next) {
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0) {
            e = epoll_dial_failed(a, errno, why);
        } else if (connect(fd, a->ai_addr, a->ai_addrlen) < 0) {
            e = epoll_dial_failed(a, errno, why);
            close(fd);
        } else {
            c->fd = fd;
        }
    }
    if (c->fd < 0) return e;
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (epoll_ctl(l->epoll, EPOLL_CTL_ADD, c->fd, &event) < 0)
        return why_errno(why, "epoll_ctl");
    return ERR_OK;
}

static void epoll_conn_close(struct conn *c)
{
    if (c->fd >= 0) close(c->fd);
    c->fd = -1;
}

static enum err epoll_conn_failed(const char *what, int error, struct why *why)
{
    char words[WORDS_ERRNO_MAX];
    return why_set(why, ERR_UNREACHABLE, "%s: %s", what, words_errno(error, words));
}

/* As much of the request as the socket takes now; EPOLLOUT calls again for the rest. */
static enum err epoll_conn_send(struct loop *l, struct conn *c, struct why *why)
{
    size_t left = c->request->len - c->sent;
    ssize_t n =
        send(c->fd, c->request->data + c->sent, left, MSG_NOSIGNAL | MSG_DONTWAIT);

    if (n < 0 && errno != EAGAIN && errno != EINTR)
        return epoll_conn_failed("write", errno, why);
    if (n > 0) c->sent += (size_t)n;
    if (n != (ssize_t)left) {
        struct epoll_event event = {.events = EPOLLIN | EPOLLOUT, .data = {.ptr = c}};
        if (epoll_ctl(l->epoll, EPOLL_CTL_MOD, c->fd, &event) < 0)
            return why_errno(why, "epoll_ctl");
    }
    return ERR_OK;
}

static enum err epoll_conn_writable(struct loop *l, struct conn *c, struct why *why)
{
    struct epoll_event event = {.events = EPOLLIN, .data = {.ptr = c}};

    if (epoll_ctl(l->epoll, EPOLL_CTL_MOD, c->fd, &event) < 0)
        return why_errno(why, "epoll_ctl");
    return c->sent < c->request->len ? epoll_conn_send(l, c, why) : ERR_OK;
}

static enum err epoll_conn_begin(struct loop *l, struct conn *c, struct why *why)
{
    enum err e = c->fd < 0 ? epoll_conn_open(l, c, why) : ERR_OK;

    c->busy = true;
    c->sent = 0;
    return e ? e : epoll_conn_send(l, c, why);
}

/* --- a series --------------------------------------------------------------------- */

/* The request of c->step; before: the reply that has the name, NULL for the first. */
static enum err epoll_build_step(struct loop *l, struct conn *c,
                                 const struct bench_reply *before, struct why *why)
{
    buf_clear(&l->body);
    bench_series_append_body(&l->body, l->bench->series, c->step,
                             (unsigned)(c - l->conns) + 1);
    if (buf_error(&l->body)) return why_set(why, ERR_NOMEM, "out of memory");
    buf_clear(&c->own);
    epoll_append_head(&c->own, l->bench);
    buf_append_str(&c->own, "Rqlite-Tx: ");
    buf_append(&c->own, before ? before->tx : "new", before ? before->tx_len : 3);
    buf_append_str(&c->own, "\r\n");
    return epoll_append_body(&c->own, l->body.data, l->body.len, why);
}

static enum err epoll_wake_at(struct loop *l, uint64_t due_ns, struct why *why)
{
    uint64_t now_ns = bench_now_ns(), ns = due_ns > now_ns ? due_ns - now_ns : 1;
    const struct itimerspec t = {.it_value = {.tv_sec = (time_t)(ns / 1000000000),
                                              .tv_nsec = (long)(ns % 1000000000)}};

    return timerfd_settime(l->timer, 0, &t, NULL) < 0 ? why_errno(why, "timerfd_settime")
                                                      : ERR_OK;
}

/* Send the request that is built, now or after thinking. */
static enum err epoll_conn_go_on(struct loop *l, struct conn *c, uint64_t now_ns,
                                 struct why *why)
{
    bool first = list_empty(&l->thinking);

    if (l->timer < 0) return epoll_conn_begin(l, c, why);
    c->busy = false;
    c->due_ns = now_ns + l->bench->series->think_ns;
    list_push_back(&l->thinking, &c->thinks);
    return first ? epoll_wake_at(l, c->due_ns, why) : ERR_OK;
}

static enum err epoll_on_timer(struct loop *l, struct why *why)
{
    uint64_t now_ns = bench_now_ns();
    enum err e = ERR_OK;

    while (!e && !list_empty(&l->thinking)) {
        struct conn *c = LIST_ITEM(l->thinking.next, struct conn, thinks);

        if (c->due_ns > now_ns) return epoll_wake_at(l, c->due_ns, why);
        list_remove(&c->thinks);
        e = epoll_conn_begin(l, c, why);
    }
    return e;
}

static enum err epoll_open_timer(struct loop *l, struct why *why)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET}; /* so it need not be read */

    l->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    if (l->timer < 0 || epoll_ctl(l->epoll, EPOLL_CTL_ADD, l->timer, &event) < 0)
        return why_errno(why, "timerfd");
    return ERR_OK;
}

/* --- round and round -------------------------------------------------------------- */

/* Send the next request, if there is one to send. */
static enum err epoll_conn_next(struct loop *l, struct conn *c, uint64_t now_ns,
                                struct why *why)
{
    enum err e = ERR_OK;

    c->busy = bench_start_one(l->bench, now_ns);
    if (!c->busy) return ERR_OK;
    l->busy++;
    c->sent_at_ns = now_ns;
    c->step = 0;
    c->request = l->bench->series || l->bench->keys ? &c->own : &l->request;
    if (l->bench->keys) e = epoll_build_keyed(l, c, why);
    if (l->bench->series) e = epoll_build_step(l, c, NULL, why);
    return e ? e : epoll_conn_begin(l, c, why);
}

/* *more: its transaction goes on, and the next request is built. */
static enum err epoll_conn_judge(struct loop *l, struct conn *c,
                                 const struct bench_reply *r, uint64_t now_ns, bool *more,
                                 struct why *why)
{
    struct bench *b = l->bench;
    enum err e = b->series ? bench_series_check(b->series, c->step, r, why) : ERR_OK;

    *more = !e && b->series && ++c->step < b->series->n;
    if (*more) return epoll_build_step(l, c, r, why);
    l->busy--;
    if (e != ERR_ABORTED)
        return e ? e
                 : bench_done_one(b, now_ns - c->sent_at_ns, r->status, r->body,
                                  r->body_len, why);
    b->conflicts++;
    return ERR_OK;
}

static enum err epoll_conn_reply(struct loop *l, struct conn *c, bool at_end,
                                 struct why *why)
{
    struct bench_reply reply;
    uint64_t now_ns;
    bool more;
    enum err e;

    e = bench_reply_read(&reply, (char *)c->in.data, c->in.len, at_end, why);
    if (e == ERR_NOTHING && !at_end) return ERR_OK;
    if (e == ERR_NOTHING)
        return why_set(why, ERR_UNREACHABLE, c->in.len > 0 ? "unexpected EOF" : "EOF");
    if (!e && (!c->busy || c->sent < c->request->len))
        e = why_set(why, ERR_CORRUPT, "reply without a request");
    if (e) return e;

    now_ns = bench_now_ns();
    e = epoll_conn_judge(l, c, &reply, now_ns, &more, why);
    if (e) return e;
    buf_consume(&c->in, reply.used);
    if (reply.close || at_end) epoll_conn_close(c);
    return more ? epoll_conn_go_on(l, c, now_ns, why)
                : epoll_conn_next(l, c, now_ns, why);
}

static enum err epoll_conn_readable(struct loop *l, struct conn *c, struct why *why)
{
    enum { READ_BYTES = 16384 };
    uint8_t *room = buf_reserve(&c->in, READ_BYTES);
    ssize_t n;

    if (!room) return why_set(why, ERR_NOMEM, "out of memory");
    n = recv(c->fd, room, READ_BYTES, MSG_DONTWAIT);
    if (n < 0) {
        bool again = errno == EAGAIN || errno == EINTR;
        return again ? ERR_OK : epoll_conn_failed("read", errno, why);
    }
    if (n == 0 && !c->busy) {
        epoll_conn_close(c);
        return ERR_OK;
    }
    buf_advance(&c->in, (size_t)n);
    return epoll_conn_reply(l, c, n == 0, why);
}

/* --- the loop --------------------------------------------------------------------- */

static enum err epoll_loop_run(struct loop *l, struct why *why)
{
    enum { EVENTS = 256 };
    struct epoll_event events[EVENTS];
    enum err e = ERR_OK;

    l->bench->begin_ns = bench_now_ns();
    for (unsigned i = 0; i < l->bench->conns && !e; i++)
        e = epoll_conn_next(l, &l->conns[i], bench_now_ns(), why);
    while (!e && l->busy > 0) {
        int n = epoll_wait(l->epoll, events, EVENTS, -1);
        if (n < 0 && errno != EINTR) return why_errno(why, "epoll_wait");
        for (int i = 0; i < n && !e; i++) {
            struct conn *c = events[i].data.ptr;
            if (c == NULL) {
                e = epoll_on_timer(l, why);
                continue;
            }
            if (events[i].events & EPOLLOUT) e = epoll_conn_writable(l, c, why);
            if (!e && events[i].events & ~(uint32_t)EPOLLOUT)
                e = epoll_conn_readable(l, c, why);
        }
    }
    l->bench->end_ns = bench_now_ns();
    return e;
}

enum err bench_epoll_run(struct bench *b, struct why *why)
{
    struct loop l = {.bench = b, .epoll = epoll_create1(EPOLL_CLOEXEC), .timer = -1};
    enum err e = ERR_OK;

    bench_raise_file_limit();
    rand_init(&l.rand, rand_entropy());
    buf_init(&l.request, 0);
    list_init(&l.thinking);
    l.conns = calloc(b->conns, sizeof(*l.conns));
    for (unsigned i = 0; l.conns && i < b->conns; i++) l.conns[i].fd = -1;
    if (!l.conns) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e && l.epoll < 0) e = why_errno(why, "epoll_create1");
    if (!e && b->series && b->series->think_ns > 0) e = epoll_open_timer(&l, why);
    epoll_append_head(&l.request, b);
    if (!e) e = epoll_append_body(&l.request, b->body, b->body_len, why);
    if (!e) e = epoll_resolve(&l, why);
    for (unsigned i = 0; i < b->conns && !e; i++)
        e = epoll_conn_open(&l, &l.conns[i], why);
    if (!e) e = epoll_loop_run(&l, why);
    if (e == ERR_UNREACHABLE) e = err_wrap(why, e, "Post \"%s\"", b->url);

    for (unsigned i = 0; l.conns && i < b->conns; i++) {
        epoll_conn_close(&l.conns[i]);
        buf_fini(&l.conns[i].in);
        buf_fini(&l.conns[i].own);
    }
    if (l.addrs) freeaddrinfo(l.addrs);
    if (l.epoll >= 0) close(l.epoll);
    if (l.timer >= 0) close(l.timer);
    free(l.conns);
    buf_fini(&l.body);
    buf_fini(&l.request);
    return e;
}
