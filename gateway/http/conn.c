/* SPDX-License-Identifier: MIT */
#include "gateway/http/conn.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "core/base/tcp.h"
#include "core/net/auth/auth.h"
#include "core/base/clock.h"
#include "gateway/http/http1.h"
#include "gateway/http/http2.h"
#include "gateway/http/origin.h"
#include "gateway/http/tls.h"

enum {
    IN_MAX = 64 * 1024,     /* input held back before we stop reading */
    IN_STEP = 16 * 1024,    /* read at once into a connection's own buffer */
    SPARE_MAX = 128 * 1024, /* a larger output buffer is not kept */
    TURNS = 16,             /* refills of the output before others get a turn */
    LONE_STREAK = 4,        /* consecutive reads after which a client counts as alone */
    LINGER_MS = 5000,
    TICK_MIN_MS = 5,
    TICK_MAX_MS = 1000,
    /* What one costs, roughly, that has nothing special about it. */
    CONN_BYTES = 1024,
    CONN_TLS_BYTES = 24 * 1024,
    EXCHANGE_BYTES = 12 * 1024,
    SMALL_SLACK = 1024 * 1024 /* kept covered, as it is soon needed again */
};

/* --- the socket ------------------------------------------------------------------- */

static ssize_t conn_socket_recv(struct hconn *c, void *out, size_t cap)
{
    ssize_t n;

    do n = recv(c->fd, out, cap, 0);
    while (n < 0 && errno == EINTR);
    return n;
}

static ssize_t conn_socket_send(struct hconn *c, const struct iovec *v, int n)
{
    struct msghdr m = {.msg_iov = (struct iovec *)v, .msg_iovlen = (size_t)n};
    ssize_t sent;

    do sent = sendmsg(c->fd, &m, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR);
    return sent;
}

static void conn_socket_shutdown(struct hconn *c)
{
    shutdown(c->fd, SHUT_WR);
}

static void conn_socket_close(struct hconn *c, bool reset)
{
    struct linger now = {.l_onoff = 1, .l_linger = 0};

    if (reset) setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &now, sizeof now);
    close(c->fd);
    c->fd = -1;
}

const struct hconn_io hconn_plain_io = {
    .recv = conn_socket_recv,
    .send = conn_socket_send,
    .shutdown = conn_socket_shutdown,
    .close = conn_socket_close,
};

static void conn_want_read(struct hconn *c, bool on)
{
    if (c->reading == on || c->fd < 0) return;
    c->reading = on;
    if (on)
        event_add(&c->read_event, NULL);
    else
        event_del(&c->read_event);
}

/* writing is also how we know that the last write was cut short. */
static void conn_want_write(struct hconn *c, bool on)
{
    if (c->writing == on) return;
    c->writing = on;
    if (c->fd < 0) return;
    if (on)
        event_add(&c->write_event, NULL);
    else
        event_del(&c->write_event);
}

/* --- output ----------------------------------------------------------------------- */

struct buf *http_conn_out(struct hconn *c)
{
    struct hconn_set *s = c->set;

    CHECK(!c->tail);
    if (!c->out.data && s->n_spare > 0) c->out = s->spare[--s->n_spare];
    http_conn_mark(c);
    return &c->out;
}

static void conn_out_release(struct hconn *c)
{
    struct hconn_set *s = c->set;

    c->out_pos = 0;
    if (!c->out.data) return;
    if (s->n_spare < CONN_SPARES && c->out.cap <= SPARE_MAX) {
        buf_clear(&c->out);
        s->spare[s->n_spare++] = c->out;
        buf_init(&c->out, 0);
    } else {
        buf_fini(&c->out);
    }
}

static void conn_tail_release(struct hconn *c)
{
    free(c->tail);
    c->tail = NULL;
    budget_share_end(&c->tail_share);
    c->tail_len = c->tail_pos = 0;
}

void http_conn_send_tail(struct hconn *c, uint8_t *data, size_t len)
{
    CHECK(!c->tail);
    c->tail = data;
    c->tail_len = len;
    http_conn_mark(c);
}

size_t http_conn_unsent(const struct hconn *c)
{
    return c->out.len - c->out_pos + c->tail_len - c->tail_pos;
}

bool http_conn_is_delivered(const struct hconn *c)
{
    return c->fd >= 0 && tcp_unacknowledged(c->fd) == 0;
}

static void conn_sent(struct hconn *c, size_t n)
{
    size_t of_out = c->out.len - c->out_pos;

    c->written += n;
    c->moved += n;
    if (c->moved >= http_conn_pace(c->tail_share.held) || n == http_conn_unsent(c)) {
        c->progress = true;
        c->moved = 0;
    }
    if (n < of_out) {
        c->out_pos += n;
        return;
    }
    c->out_pos = c->out.len;
    c->tail_pos += n - of_out;
}

/* A stream's heartbeats fit into the socket's buffer, so it never stalls, and unacknowledged
 * data suspends keepalive. TCP itself would give up only after a quarter of an hour. */
static bool conn_is_abandoned(struct hconn *c)
{
    const uint64_t stall_ms = c->set->wait_ms[CONN_STALL];

    if (c->set->now_ms < c->probe_ms) return false;
    c->probe_ms = c->set->now_ms + stall_ms / 4;
    return c->written > 0 && tcp_is_abandoned(c->fd, 2 * stall_ms);
}

/* True when nothing is left to send. */
static bool conn_write_out(struct hconn *c)
{
    if (buf_error(&c->out) || conn_is_abandoned(c)) {
        http_conn_close(c, true);
        return false;
    }
    while (http_conn_unsent(c) > 0) {
        struct iovec v[2];
        int n = 0;
        ssize_t done;

        if (c->out_pos < c->out.len)
            v[n++] = (struct iovec){c->out.data + c->out_pos, c->out.len - c->out_pos};
        if (c->tail_pos < c->tail_len)
            v[n++] = (struct iovec){c->tail + c->tail_pos, c->tail_len - c->tail_pos};
        done = c->io->send(c, v, n);
        if (done < 0) {
            if (errno == EAGAIN || errno == EWOULDBLOCK)
                conn_want_write(c, true);
            else
                http_conn_close(c, true);
            return false;
        }
        conn_sent(c, (size_t)done);
    }
    conn_out_release(c);
    conn_tail_release(c);
    return true;
}

/* --- input ------------------------------------------------------------------------ */

/* The first bytes decide.  False: too few to tell. */
static bool conn_choose_protocol(struct hconn *c, const uint8_t *data, size_t len)
{
    enum err e;

    if (http2_may_begin(data, len)) {
        if (len < HTTP2_PREFACE) return false;
        e = http2_open(c);
    } else {
        e = http1_open(c);
    }
    if (e) http_conn_close(c, true);
    return !e;
}

static size_t conn_take(struct hconn *c, const uint8_t *data, size_t len)
{
    c->held = false;
    if (!c->protocol && !conn_choose_protocol(c, data, len)) return 0;
    return c->protocol->input(c, data, len);
}

static void conn_offer(struct hconn *c)
{
    size_t used;

    c->resume = false;
    used = conn_take(c, c->in.data, c->in.len);
    buf_consume(&c->in, used);
    if (c->in.len == 0) buf_fini(&c->in);
}

static void conn_receive(struct hconn *c)
{
    struct hconn_set *s = c->set;
    bool drop = c->finishing || c->discarding;
    bool direct = c->in.len == 0 || drop;
    uint8_t *to = direct ? s->scratch : buf_reserve(&c->in, IN_STEP);
    ssize_t n;

    if (!to) {
        http_conn_close(c, true);
        return;
    }
    n = c->io->recv(c, to, direct ? sizeof s->scratch : c->in.cap - c->in.len);
    if (n < 0) {
        if (errno != EAGAIN && errno != EWOULDBLOCK) http_conn_close(c, true);
        return;
    }
    if (n == 0) {
        c->eof = true;
        if (drop && c->discarding) http_conn_close(c, false);
        return;
    }
    if (drop) return;
    traffic_note_input(&c->traffic);
    if (direct) {
        size_t used = conn_take(c, s->scratch, (size_t)n);

        if (c->closed || used == (size_t)n) return;
        buf_append(&c->in, s->scratch + used, (size_t)n - used);
        if (buf_error(&c->in)) http_conn_close(c, true);
    } else {
        buf_advance(&c->in, (size_t)n);
        c->resume = true;
    }
}

/* --- deadlines -------------------------------------------------------------------- */

static void conn_tick_set(struct hconn_set *s)
{
    uint64_t ms = TICK_MAX_MS;

    for (int i = 0; i < CONN_WAITS; i++)
        if (s->wait_ms[i] / 4 < ms) ms = s->wait_ms[i] / 4;
    if (ms < TICK_MIN_MS) ms = TICK_MIN_MS;
    event_add(s->tick,
              &(struct timeval){(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)});
    s->ticking = true;
}

static void conn_set_wait(struct hconn *c, enum hconn_wait wait, bool again)
{
    struct hconn_set *s = c->set;

    if (wait == c->wait && !again) return;
    if (list_linked(&c->waiting)) list_remove(&c->waiting);
    c->wait = wait;
    if (wait == CONN_NONE) return;
    c->deadline_ms = s->now_ms + s->wait_ms[wait];
    list_push_back(&s->waiting[wait], &c->waiting);
    if (!s->ticking) conn_tick_set(s);
}

static enum hconn_wait conn_waits(const struct hconn *c)
{
    enum hconn_wait w;

    if (c->discarding) return CONN_LINGER;
    if (c->opening) return CONN_HEADER;
    if (c->writing) return CONN_STALL;
    if (!c->protocol) return c->in.len > 0 ? CONN_HEADER : CONN_IDLE;
    w = c->protocol->waits(c);
    return w == CONN_NONE && c->eof ? CONN_GONE : w;
}

static void conn_update_wait(struct hconn *c)
{
    enum hconn_wait w = conn_waits(c);

    conn_set_wait(c, w, w == CONN_STALL ? c->progress : c->fresh);
    c->progress = c->fresh = false;
}

static void conn_drain(struct hconn *c)
{
    if (c->finishing) return;
    if (c->protocol)
        c->protocol->drain(c);
    else
        http_conn_finish(c, false);
}

/* The socket's buffer may hold megabytes of the last response. If the connection were closed,
 * the client's next frame would reset it, and those would be lost. */
static bool conn_is_delivering(struct hconn *c)
{
    const uint64_t pending = tcp_unacknowledged(c->fd);

    if (!pending || c->written < c->delivered + pending + http_conn_pace(0)) return false;
    c->delivered = c->written - pending;
    return true;
}

static void conn_expire(struct hconn *c)
{
    if ((c->wait == CONN_IDLE || c->wait == CONN_LINGER) && conn_is_delivering(c)) {
        conn_set_wait(c, c->wait, true);
        return;
    }
    switch (c->wait) {
    case CONN_IDLE: /* with a good-bye, where the protocol has one */
        conn_set_wait(c, CONN_NONE, false);
        conn_drain(c);
        break;
    case CONN_LINGER: http_conn_close(c, false); break;
    default: http_conn_close(c, true); break;
    }
}

void http_conn_expect(struct exchange *e)
{
    struct hconn_set *s = e->conn->set;

    if (list_linked(&e->expected)) list_remove(&e->expected);
    e->moved = 0;
    e->deadline_ms = s->now_ms + s->wait_ms[CONN_STALL];
    list_push_back(&s->expected, &e->expected);
    if (!s->ticking) conn_tick_set(s);
}

void http_conn_moved(struct exchange *e, uint64_t bytes)
{
    e->moved += bytes;
    if (e->moved >= http_conn_pace(e->x.memory.held) && list_linked(&e->expected))
        http_conn_expect(e);
}

/* So much earlier than else a slow client's time is over: others need the memory. */
static uint64_t conn_haste_ms(const struct hconn_set *s)
{
    const struct budget *b = &s->thread->gateway->budget;
    bool is_short = b->max > 0 && atomic_load(&b->used) > b->max / 4 * 3;

    return is_short ? s->wait_ms[CONN_STALL] / CONN_HASTE * (CONN_HASTE - 1) : 0;
}

static void conn_end_overdue(struct hconn_set *s, uint64_t now_ms)
{
    while (!list_empty(&s->expected)) {
        struct exchange *e = LIST_ITEM(s->expected.next, struct exchange, expected);

        if (e->deadline_ms > now_ms) break;
        list_remove(&e->expected);
        e->x.transport->overdue(e);
    }
}

/* The kernel reports a socket as writable only when a third of its buffer, which may be
 * megabytes, is free. A write succeeds as soon as any of it is, and so shows every stall
 * timer that a slow client is still reading. */
static void conn_retry_writes(struct hconn_set *s)
{
    struct list *stalled = &s->waiting[CONN_STALL];

    for (struct list *l = stalled->next; l != stalled; l = l->next) {
        struct hconn *c = LIST_ITEM(l, struct hconn, waiting);

        if (c->writing) http_conn_mark(c);
    }
}

static void conn_on_tick(evutil_socket_t fd, short what, void *arg)
{
    struct hconn_set *s = arg;
    uint64_t slow_ms;
    bool any = false;

    (void)fd, (void)what;
    http_conn_set_enter(s);
    conn_retry_writes(s);
    http_conn_set_leave(s); /* writes, before any deadline is checked */
    http_conn_set_enter(s);
    slow_ms = s->now_ms + conn_haste_ms(s);
    conn_end_overdue(s, slow_ms);
    for (int i = 0; i < CONN_WAITS; i++) {
        uint64_t now_ms = i == CONN_STALL ? slow_ms : s->now_ms;

        while (!list_empty(&s->waiting[i])) {
            struct hconn *c = LIST_ITEM(s->waiting[i].next, struct hconn, waiting);

            if (c->deadline_ms > now_ms) break;
            conn_expire(c);
        }
        if (!list_empty(&s->waiting[i])) any = true;
    }
    if (!any && list_empty(&s->expected)) { /* an idle server sleeps */
        event_del(s->tick);
        s->ticking = false;
    }
    http_conn_set_leave(s);
}

/* --- settling --------------------------------------------------------------------- */

void http_conn_mark(struct hconn *c)
{
    struct hconn_set *s = c->set;

    if (c->closed || list_linked(&c->marked)) return;
    list_push_back(&s->marked, &c->marked);
    if (s->depth == 0) event_active(s->settle, 0, 0);
}

void http_conn_resume(struct hconn *c)
{
    c->resume = true;
    http_conn_mark(c);
}

void http_conn_finish(struct hconn *c, bool linger)
{
    c->linger = c->linger || linger;
    if (c->finishing) return;
    c->finishing = true;
    http_conn_mark(c);
}

void http_conn_break(struct hconn *c)
{
    c->broken = true;
    http_conn_mark(c);
}

static void conn_finish(struct hconn *c)
{
    if (!c->linger || c->eof) {
        http_conn_close(c, false);
        return;
    }
    if (c->discarding) return;
    c->discarding = true;
    buf_fini(&c->in);
    c->io->shutdown(c);
}

static bool conn_cover(struct share *s, size_t kept)
{
    if (kept < s->held / 2) budget_share_shrink(s, kept);
    return budget_share_cover(s, kept);
}

/* Have what the connection keeps covered.  False: there is no room for it. */
static bool conn_cover_all(struct hconn *c)
{
    return conn_cover(&c->memory, c->in.cap + c->state_bytes) &&
           conn_cover(&c->unsent, http_conn_unsent(c) > 0 ? c->out.cap : 0);
}

/* Offer, write and refill until nothing moves. */
static void conn_settle(struct hconn *c)
{
    bool more;
    int turns = TURNS;

    do {
        if (c->resume && !c->finishing) conn_offer(c);
        if (c->broken) http_conn_close(c, true);
        if (c->closed || !conn_write_out(c)) break;
        more = c->protocol && !c->finishing && c->protocol->output(c);
    } while ((more || (c->resume && !c->finishing)) && --turns > 0);
    if (c->broken) http_conn_close(c, true);
    if (c->closed) return;
    if (turns == 0) {
        conn_want_write(c, true); /* writable at once: go on when others had a turn */
        if (list_linked(&c->marked)) list_remove(&c->marked); /* and not before */
    } else if (http_conn_unsent(c) == 0) {
        conn_want_write(c, c->recv_blocked);
        if (c->eof && !c->finishing && !(c->protocol && c->protocol->on_eof(c)))
            http_conn_finish(c, false);
        if (c->finishing && http_conn_unsent(c) == 0) conn_finish(c);
        if (c->closed) return;
    }
    /* After an end of file only the deadline is left: a socket at its end is always
     * readable. */
    conn_want_read(c, !c->eof && !(c->held && c->in.len >= IN_MAX));
    if (c->reading && c->recv_more) event_active(&c->read_event, EV_READ, 0);
    if (conn_cover_all(c))
        conn_update_wait(c);
    else
        http_conn_close(c, true);
}

void http_conn_set_enter(struct hconn_set *s)
{
    if (s->depth++ == 0) s->now_ms = clock_mono_ns(clock_real()) / 1000000;
}

void http_conn_set_leave(struct hconn_set *s)
{
    struct list *l;

    CHECK(s->depth > 0);
    if (s->depth > 1) {
        s->depth--;
        return;
    }
    while ((l = list_pop_front(&s->marked)))
        conn_settle(LIST_ITEM(l, struct hconn, marked));
    s->depth = 0;
    while ((l = list_pop_front(&s->dead))) {
        struct hconn *c = LIST_ITEM(l, struct hconn, all);

        buf_fini(&c->in); /* not earlier: a protocol may have been reading it */
        free(c);
    }
}

static void conn_on_settle(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    http_conn_set_enter(arg);
    http_conn_set_leave(arg);
}

/* --- a connection's life ---------------------------------------------------------- */

void http_conn_readable(struct hconn *c)
{
    struct hconn_set *s = c->set;

    http_conn_set_enter(s);
    if (!c->closed && !c->eof) {
        s->read_streak = c->fd == s->last_read_fd ? s->read_streak + 1 : 1;
        s->last_read_fd = c->fd;
        conn_receive(c);
        http_conn_mark(c);
    }
    http_conn_set_leave(s);
}

bool http_conn_set_has_one_client(const struct hconn_set *s)
{
    return s->count == 1 || s->read_streak >= LONE_STREAK;
}

void http_conn_favor(struct hconn *c)
{
    c->set->last_read_fd = c->fd;
    c->set->read_streak = LONE_STREAK;
}

void http_conn_writable(struct hconn *c)
{
    struct hconn_set *s = c->set;

    http_conn_set_enter(s);
    if (c->recv_blocked && !c->closed && !c->eof) conn_receive(c);
    http_conn_mark(c);
    http_conn_set_leave(s);
}

static void conn_on_readable(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    http_conn_readable(arg);
}

static void conn_on_writable(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    http_conn_writable(arg);
}

bool http_conn_set_cover(struct hconn_set *s)
{
    bool tls = s->thread->gateway->options.tls != NULL;
    uint64_t need = s->count * (uint64_t)(tls ? CONN_TLS_BYTES : CONN_BYTES) +
                    s->exchanges.in_use * (uint64_t)EXCHANGE_BYTES;

    if (s->small.held > need + 2 * SMALL_SLACK)
        budget_share_shrink(&s->small, need + SMALL_SLACK);
    return need <= s->small.held || budget_share_grow(&s->small, need, true);
}

void http_conn_begin_one_more(struct hconn *c)
{
    c->state_bytes += EXCHANGE_BYTES;
    c->set->exchanges.in_use--;
}

void http_conn_end_one_more(struct hconn *c)
{
    c->state_bytes -= EXCHANGE_BYTES;
    c->set->exchanges.in_use++;
}

uint64_t http_conn_least_bytes(bool tls)
{
    return (tls ? CONN_TLS_BYTES : CONN_BYTES) + EXCHANGE_BYTES;
}

static struct hconn *conn_hconn_new(struct hconn_set *s, const struct hconn_io *io)
{
    struct hconn *c;

    s->count++;
    c = http_conn_set_cover(s) ? calloc(1, sizeof *c) : NULL;
    if (!c) {
        s->count--;
        return NULL;
    }
    c->set = s;
    c->memory.budget = c->unsent.budget = &s->thread->gateway->budget;
    c->io = io;
    c->traffic.ops = &http_traffic_ops;
    c->fd = -1;
    c->wait = CONN_NONE;
    list_init(&c->marked);
    list_init(&c->waiting);
    list_init(&c->queued_reads);
    list_init(&c->password_checks);
    buf_init(&c->in, 0);
    buf_init(&c->out, 0);
    list_push_back(&s->all, &c->all);
    list_push_back(&s->guests, &c->guest);
    atomic_fetch_add(&s->thread->guests, 1);
    gateway_connection_opened(s->thread);
    return c;
}

static uint64_t conn_from_of(int fd)
{
    struct sockaddr_storage a;
    socklen_t len = sizeof a;

    return getpeername(fd, (struct sockaddr *)&a, &len) == 0
               ? auth_from((struct sockaddr *)&a)
               : 0;
}

void http_conn_welcome(struct hconn *c)
{
    if (!list_linked(&c->guest)) return;
    list_remove(&c->guest);
    atomic_fetch_sub(&c->set->thread->guests, 1);
}

void http_conn_set_shed(struct hconn_set *s, size_t n)
{
    for (; n > 0 && !list_empty(&s->guests); n--)
        http_conn_close(LIST_ITEM(s->guests.next, struct hconn, guest), true);
}

/* The oldest guest from source that was accepted no later than serial, or NULL. */
static struct hconn *conn_oldest_guest(struct hconn_set *s, const struct source *source,
                                       uint64_t serial)
{
    for (struct list *l = s->guests.next; l != &s->guests; l = l->next) {
        struct hconn *guest = LIST_ITEM(l, struct hconn, guest);

        if (guest->source == source && guest->serial <= serial) return guest;
    }
    return NULL;
}

enum err http_conn_open(struct gateway_thread *t, int fd, uint64_t serial,
                        bool may_decline)
{
    struct hconn_set *s = t->conns;
    bool secure = t->gateway->options.tls != NULL;
    const uint64_t from = conn_from_of(fd);
    struct source *source = gateway_source(t->gateway, from);
    const bool fits = server_source_enter(source);
    struct hconn *c;

    /* A draining thread keeps fd, because the next thread may already have ended. */
    if (!fits && may_decline && !s->draining && !conn_oldest_guest(s, source, serial)) {
        server_source_leave(source);
        return ERR_BUSY;
    }
    c = conn_hconn_new(s, secure ? &tls_io : &hconn_plain_io);
    if (!c) {
        server_source_leave(source);
        close(fd);
        return ERR_NOMEM;
    }
    http_conn_set_enter(s);
    c->fd = fd;
    c->from = from;
    c->serial = serial;
    c->source = source;
    c->memory.budget = c->unsent.budget = &c->source->memory;
    c->opening = secure;
    event_assign(&c->read_event, t->base, fd, EV_READ | EV_PERSIST, conn_on_readable, c);
    event_assign(&c->write_event, t->base, fd, EV_WRITE | EV_PERSIST, conn_on_writable,
                 c);
    http_conn_mark(c);
    if (!fits) http_conn_close(conn_oldest_guest(s, source, serial), true); /* maybe c */
    if (s->draining) http_conn_close(c, false);
    http_conn_set_leave(s);
    return ERR_OK;
}

struct hconn *http_conn_open_io(struct gateway_thread *t, const struct hconn_io *io,
                                void *io_state)
{
    struct hconn *c = conn_hconn_new(t->conns, io);

    if (c) c->io_state = io_state;
    return c;
}

void http_conn_close(struct hconn *c, bool reset)
{
    struct hconn_set *s = c->set;

    if (c->closed) return;
    CHECK(s->depth > 0);
    c->closed = true;
    traffic_close(&c->traffic);
    conn_want_read(c, false);
    conn_want_write(c, false);
    c->io->close(c, reset);
    if (c->protocol) c->protocol->fini(c);
    conn_set_wait(c, CONN_NONE, false);
    if (list_linked(&c->marked)) list_remove(&c->marked);
    http_conn_welcome(c); /* a guest no more */
    conn_out_release(c);
    conn_tail_release(c);
    list_remove(&c->all);
    list_push_back(&s->dead, &c->all);
    s->count--;
    budget_share_end(&c->memory);
    budget_share_end(&c->unsent);
    budget_share_end(&c->login);
    server_source_leave(c->source);
    gateway_connection_closed(s->thread);
}

/* --- a thread's connections ------------------------------------------------------- */

static uint64_t conn_least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* [http-api#protocol] */
static void conn_common_init(struct hconn_set *s, const struct gateway_options *o)
{
    struct buf *b = &s->common;

    buf_init(b, 0);
    if (o->auth)
        buf_append_str(b,
                       "Access-Control-Allow-Credentials: true\r\n"
                       "Access-Control-Allow-Headers: Content-Type, Authorization\r\n");
    else
        buf_append_str(b, "Access-Control-Allow-Headers: Content-Type\r\n");
    buf_append_str(b, "Access-Control-Allow-Methods: " CONN_METHODS);
    s->methods_end = b->len;
    buf_append_str(b, "\r\n");
    if (o->allow_origin && !origin_is_list(o->allow_origin))
        buf_printf(b, "Access-Control-Allow-Origin: %s\r\n", o->allow_origin);
    buf_printf(b, "X-Rqlite-Version: %s\r\n", o->version ? o->version : "");
    buf_append_str(b, "X-Rqlite-Features: " GATEWAY_FEATURES "\r\n");
    buf_append_str(b, "Date: Thu, 01 Jan 1970 00:00:00 GMT\r\n");
}

const struct buf *http_conn_set_common(struct hconn_set *s)
{
    static const char days[] = "SunMonTueWedThuFriSat";
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    time_t now = time(NULL);
    char date[64];
    struct tm tm;

    if (now == s->date_s || s->common.len < CONN_DATE + 2) return &s->common;
    s->date_s = now;
    gmtime_r(&now, &tm);
    /* Not strftime(): the names are English in every locale. */
    snprintf(date, sizeof date, "%.3s, %02d %.3s %04d %02d:%02d:%02d GMT",
             days + 3 * tm.tm_wday, tm.tm_mday, months + 3 * tm.tm_mon, tm.tm_year + 1900,
             tm.tm_hour, tm.tm_min, tm.tm_sec);
    memcpy(s->common.data + s->common.len - 2 - CONN_DATE, date, CONN_DATE);
    return &s->common;
}

const char *http_conn_set_date(struct hconn_set *s)
{
    const struct buf *b = http_conn_set_common(s);

    return (const char *)b->data + b->len - 2 - CONN_DATE;
}

enum err http_conn_set_new(struct hconn_set **out, struct gateway_thread *t,
                           struct why *why)
{
    const struct gateway_options *o = &t->gateway->options;
    struct hconn_set *s = calloc(1, sizeof *s);

    *out = s;
    if (!s) return why_set(why, ERR_NOMEM, "out of memory for a gateway thread");
    s->thread = t;
    s->small.budget = &t->gateway->budget;
    list_init(&s->all);
    list_init(&s->marked);
    list_init(&s->dead);
    list_init(&s->guests);
    list_init(&s->expected);
    for (int i = 0; i < CONN_WAITS; i++) list_init(&s->waiting[i]);
    s->wait_ms[CONN_HEADER] = o->limits.header_ms;
    s->wait_ms[CONN_IDLE] = o->limits.idle_ms;
    s->wait_ms[CONN_STALL] = o->limits.stall_ms;
    s->wait_ms[CONN_LINGER] = conn_least(LINGER_MS, o->limits.stall_ms);
    s->wait_ms[CONN_GONE] = conn_least(LINGER_MS, o->limits.stall_ms);
    http_exchange_pool_init(&s->exchanges);
    conn_common_init(s, o);
    s->tick = event_new(t->base, -1, EV_PERSIST, conn_on_tick, s);
    s->settle = event_new(t->base, -1, 0, conn_on_settle, s);
    if (buf_error(&s->common) || !s->tick || !s->settle) {
        http_conn_set_free(s);
        *out = NULL;
        return why_set(why, ERR_NOMEM, "out of memory for a gateway thread");
    }
    return ERR_OK;
}

void http_conn_set_close_all(struct hconn_set *s)
{
    http_conn_set_enter(s);
    while (!list_empty(&s->all))
        http_conn_close(LIST_ITEM(s->all.next, struct hconn, all), true);
    http_conn_set_leave(s);
}

void http_conn_set_drain(struct hconn_set *s)
{
    struct list *l, *next;

    http_conn_set_enter(s);
    s->draining = true;
    for (l = s->all.next; l != &s->all; l = next) {
        next = l->next;
        conn_drain(LIST_ITEM(l, struct hconn, all));
    }
    http_conn_set_leave(s);
}

void http_conn_set_free(struct hconn_set *s)
{
    if (!s) return;
    http_conn_set_close_all(s);
    if (s->tick) event_free(s->tick);
    if (s->settle) event_free(s->settle);
    while (s->n_spare > 0) buf_fini(&s->spare[--s->n_spare]);
    http_exchange_pool_fini(&s->exchanges);
    budget_share_end(&s->small);
    buf_fini(&s->common);
    free(s);
}
