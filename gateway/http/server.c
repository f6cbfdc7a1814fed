/* SPDX-License-Identifier: MIT */
/*
 * Thread 0 accepts and hands each connection to the thread that has the fewest.  (With
 * SO_REUSEPORT the kernel would choose by a hash: of eight connections one thread may get
 * six.  A connection is accepted once and serves many requests, so handing it over costs
 * nothing that counts.)
 *
 * How threads stop.  The one that stops them posts an order to each; a thread answers
 * when what was ordered has come true for it.
 *
 *      DRAIN   finish what was begun     answered when it has no connections and no holds
 *      SETTLE  nothing more              likewise: work may have come from a slower thread
 *      CLOSE   close all connections     answered at once
 *      END     leave the loop            answered when it has no holds
 */
#include "gateway/http/server.h"

#include <ctype.h>
#include <errno.h>
#include <event2/event.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/busy_poll.h"
#include "core/base/clock.h"
#include "core/base/hostport.h"
#include "core/base/logger.h"
#include "core/base/rand.h"
#include "core/base/runner.h"
#include "core/base/tcp.h"
#include "core/db/sql/rules.h"
#include "gateway/http/app.h"
#include "gateway/http/aside.h"
#include "gateway/http/auth.h"
#include "core/base/process.h"
#include "gateway/http/conn.h"
#include "gateway/http/observe.h"

enum {
    BACKLOG = 4096,
    POLL_US = 80,      /* for the next request of a lone client */
    ACCEPTS = 64,      /* in one go */
    RETRY_MS = 100,    /* after accept() was refused descriptors */
    FILES_KEPT = 2048, /* descriptors that connections leave to the rest of the process,
                          or half of them: the database, the log and the Raft port */
    CONNECTIONS_MIN = 64,
    CONNECTIONS_MAX = 100000,
    CONNECTIONS_OVER = 64, /* so many, until guests have made room */
    FREE_WAIT_MS = 10000,  /* gateway_free() for calls that are still under way */
    CLOSE_WAIT_MS = 5000
};

#define HEADER_BYTES 1052672u
#define BODY_BYTES   (256u << 20)

enum order { ORDER_DRAIN, ORDER_SETTLE, ORDER_CLOSE, ORDER_END, ORDERS };

struct notice { /* an order, or its answer */
    struct mail mail;
    enum order order;
};

struct worker {
    struct runner *runner; /* owned; NULL until started */
    bool ended;
    struct busy_poll poll;
    atomic_bool has_quiet_mail; /* from inline tasks */
    struct event *mail_event;   /* owned */
    struct notice orders[ORDERS], answers[ORDERS];
    bool owes[ORDERS]; /* ordered, not yet answered */
    struct mail shed;
    atomic_size_t to_shed; /* guests; the mail is on its way while there are any */
};

struct listener {
    struct gateway_thread *thread;
    int fd; /* owned */
    unsigned port;
    uint64_t accepted;
    struct event *event, *retry; /* owned */
    bool refused;                /* the lack of descriptors was reported */
    atomic_bool full;            /* paused at the limit of connections */
    struct mail resume;
};

/* --- mail, holds, timers ---------------------------------------------------------- */

static bool server_order_is_done(const struct gateway_thread *t, enum order order)
{
    if (order == ORDER_CLOSE) return true;
    if (order == ORDER_END) return t->holds == 0;
    return t->holds == 0 && t->conns->count == 0;
}

static void server_answer_orders(struct gateway_thread *t)
{
    struct worker *w = t->worker;

    if (!w) return; /* a thread of a test, without a loop of its own */
    for (enum order o = 0; o < ORDERS; o++) {
        if (!w->owes[o] || !server_order_is_done(t, o)) continue;
        w->owes[o] = false;
        if (o == ORDER_END) {
            w->ended = true;
            event_base_loopbreak(t->base);
        }
        CHECK(mailbox_post_always(t->gateway->answers, &w->answers[o].mail) == ERR_OK);
    }
}

void gateway_post(struct gateway_thread *t, struct mail *m)
{
    if (!runner_resumes(t)) {
        CHECK(mailbox_post_always(t->mailbox, m) == ERR_OK);
        return;
    }
    CHECK(mailbox_post_quietly(t->mailbox, m) == ERR_OK);
    atomic_store(&t->worker->has_quiet_mail, true);
    if (!runner_resumes(t)) mailbox_wake(t->mailbox); /* taken over since */
}

void gateway_hold(struct gateway_thread *t)
{
    t->holds++;
}

void gateway_release(struct gateway_thread *t)
{
    CHECK(t->holds > 0);
    if (--t->holds == 0) server_answer_orders(t);
}

static void server_on_mail(evutil_socket_t fd, short what, void *arg)
{
    struct gateway_thread *t = arg;
    struct mail *m, *next;

    (void)fd, (void)what;
    http_conn_set_enter(t->conns);
    for (m = mailbox_take(t->mailbox); m; m = next) {
        next = m->next;
        m->deliver(m, t);
    }
    http_conn_set_leave(t->conns);
}

struct gateway_timer {
    struct gateway_thread *thread;
    struct event *event; /* owned */
    void (*on_time)(void *arg);
    void *arg;
};

static void server_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct gateway_timer *timer = arg;
    struct hconn_set *conns = timer->thread->conns;

    (void)fd, (void)what;
    http_conn_set_enter(conns);
    timer->on_time(timer->arg); /* may free it */
    http_conn_set_leave(conns);
}

enum err gateway_timer_new(struct gateway_timer **out, struct gateway_thread *t,
                           void (*on_time)(void *arg), void *arg)
{
    struct gateway_timer *timer = calloc(1, sizeof *timer);

    *out = timer;
    if (!timer) return ERR_NOMEM;
    timer->thread = t;
    timer->on_time = on_time;
    timer->arg = arg;
    timer->event = event_new(t->base, -1, 0, server_on_timer, timer);
    if (timer->event) return ERR_OK;
    free(timer);
    *out = NULL;
    return ERR_NOMEM;
}

void gateway_timer_set(struct gateway_timer *timer, uint64_t after_ns)
{
    uint64_t us = (after_ns + 999) / 1000;
    struct timeval tv = {(time_t)(us / 1000000), (suseconds_t)(us % 1000000)};

    event_add(timer->event, &tv);
}

void gateway_timer_cancel(struct gateway_timer *timer)
{
    event_del(timer->event);
}

void gateway_timer_free(struct gateway_timer *timer)
{
    if (!timer) return;
    event_free(timer->event);
    free(timer);
}

/* --- accepting -------------------------------------------------------------------- */

void gateway_connection_opened(struct gateway_thread *t)
{
    atomic_fetch_add(&t->connections, 1);
    atomic_fetch_add(&t->gateway->connections, 1);
}

void gateway_connection_closed(struct gateway_thread *t)
{
    struct gateway *g = t->gateway;
    struct listener *l = g->listener;

    atomic_fetch_sub(&t->connections, 1);
    atomic_fetch_sub(&g->connections, 1);
    if (l && atomic_load(&l->full) && atomic_exchange(&l->full, false))
        gateway_post(l->thread, &l->resume);
    server_answer_orders(t);
}

struct arrival {
    struct mail mail;
    int fd;
    uint64_t serial;                    /* see http_conn_open() */
    const struct gateway_thread *first; /* the listener's choice */
};

static void server_arrive(struct mail *m, void *taker);

static void server_post_arrival(struct gateway_thread *t, struct arrival arrival)
{
    struct arrival *a = malloc(sizeof *a);

    if (!a) {
        close(arrival.fd);
        return;
    }
    *a = arrival;
    a->mail = (struct mail){.deliver = server_arrive};
    if (t != a->first) atomic_fetch_add(&t->gateway->forwarded, 1);
    gateway_connection_opened(t);
    gateway_post(t, &a->mail);
}

/* The next thread after t that has guests. NULL if the search returns to first. */
static struct gateway_thread *server_next_with_guests(struct gateway_thread *t,
                                                      const struct gateway_thread *first)
{
    struct gateway *g = t->gateway;

    do t = &g->threads[(t->index + 1) % g->n_threads];
    while (t != first && atomic_load(&t->guests) == 0);
    return t == first ? NULL : t;
}

/* A thread can only close its own guests. So a connection from an address at its limit
 * visits the threads in turn, until one has a guest to replace. The last one refuses it. */
static void server_serve(struct gateway_thread *t, struct arrival a)
{
    enum err e = http_conn_open(t, a.fd, a.serial, true);

    if (e == ERR_BUSY) {
        struct gateway_thread *next = server_next_with_guests(t, a.first);

        if (next) {
            server_post_arrival(next, a);
            return;
        }
        e = http_conn_open(t, a.fd, a.serial, false);
    }
    if (e) logger_warn(t->gateway->logger, "http", "out of memory for a connection");
}

static void server_arrive(struct mail *m, void *taker)
{
    struct arrival *a = LIST_ITEM(m, struct arrival, mail);
    struct gateway_thread *t = taker;

    server_serve(t, *a);
    gateway_connection_closed(
        t); /* it was counted when it set out, and once more on arrival */
    if (t != a->first) atomic_fetch_sub(&t->gateway->forwarded, 1);
    free(a);
}

static struct gateway_thread *server_least_busy(struct gateway *g, unsigned first)
{
    struct gateway_thread *best = &g->threads[first % g->n_threads];

    for (unsigned i = 1; i < g->n_threads; i++) {
        struct gateway_thread *t = &g->threads[(first + i) % g->n_threads];

        if (atomic_load(&t->connections) < atomic_load(&best->connections)) best = t;
    }
    return best;
}

static void server_hand_over(struct listener *l, int fd)
{
    const uint64_t serial = l->accepted++;
    struct gateway_thread *t = server_least_busy(l->thread->gateway, (unsigned)serial);
    const struct arrival a = {.fd = fd, .serial = serial, .first = t};

    /* Queue behind a pending eviction, which could otherwise close this connection. */
    if (t == l->thread && atomic_load(&t->worker->to_shed) == 0)
        server_serve(t, a);
    else
        server_post_arrival(t, a);
}

static void server_shed(struct mail *m, void *taker)
{
    struct worker *w = LIST_ITEM(m, struct worker, shed);
    struct gateway_thread *t = taker;

    http_conn_set_shed(t->conns, atomic_exchange(&w->to_shed, 0));
}

/* The thread with the most guests that may stay so far; NULL: there is no guest. */
static struct gateway_thread *server_most_guests(struct gateway *g)
{
    struct gateway_thread *best = NULL;
    size_t most = 0;

    for (unsigned i = 0; i < g->n_threads; i++) {
        struct gateway_thread *t = &g->threads[i];
        size_t going = atomic_load(&t->worker->to_shed), n = atomic_load(&t->guests);

        if (n <= going || n - going <= most) continue;
        most = n - going;
        best = t;
    }
    return best;
}

/*
 * One client more than there may be, or than there are descriptors for: the guest that
 * has been here longest makes room.  Else a few machines that connect and say nothing, or
 * say it slowly, would keep out who has a password.
 */
static void server_make_room(struct gateway *g)
{
    struct gateway_thread *t = server_most_guests(g);

    if (t && atomic_fetch_add(&t->worker->to_shed, 1) == 0)
        gateway_post(t, &t->worker->shed);
}

/* At the limit, and no guests who could make room?  Then accepting is paused until a
 * connection ends. */
static bool server_is_full(struct listener *l)
{
    struct gateway *g = l->thread->gateway;
    uint64_t max = g->options.limits.connections, now = atomic_load(&g->connections);

    if (now < max || (now < max + CONNECTIONS_OVER && server_most_guests(g)))
        return false;
    atomic_store(&l->full, true);
    /* One that ended just before may not have seen the mark. */
    if (atomic_load(&g->connections) < max && atomic_exchange(&l->full, false))
        return false;
    event_del(l->event);
    return true;
}

static void server_out_of_files(struct listener *l)
{
    struct timeval tv = {0, RETRY_MS * 1000};

    if (!l->refused)
        logger_warn(l->thread->gateway->logger, "http", "accept: %s; waiting",
                    strerror(errno));
    l->refused = true;
    server_make_room(l->thread->gateway);
    event_del(l->event);
    event_add(l->retry, &tv);
}

static void server_on_accept(evutil_socket_t fd, short what, void *arg)
{
    struct listener *l = arg;
    struct gateway *g = l->thread->gateway;

    (void)what;
    http_conn_set_enter(l->thread->conns);
    for (int i = 0; i < ACCEPTS && !server_is_full(l); i++) {
        int client = process_has_files()
                         ? accept4(fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)
                         : -1;

        if (client >= 0) {
            /* A forwarded connection replaces another or is refused. If it counted here,
             * one address could evict the guests of all others. */
            const size_t forwarded = atomic_load(&g->forwarded);

            l->refused = false;
            if (atomic_load(&g->connections) >= g->options.limits.connections + forwarded)
                server_make_room(g);
            server_hand_over(l, client);
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS ||
                   errno == ENOMEM) {
            server_out_of_files(l);
            break;
        } else if (errno == EAGAIN) {
            break;
        } /* else: it was gone before we took it */
    }
    http_conn_set_leave(l->thread->conns);
}

static void server_on_retry(evutil_socket_t fd, short what, void *arg)
{
    struct listener *l = arg;

    (void)fd, (void)what;
    event_add(l->event, NULL);
}

static void server_on_resume(struct mail *m, void *taker)
{
    struct listener *l = LIST_ITEM(m, struct listener, resume);

    (void)taker;
    if (l->fd >= 0) event_add(l->event, NULL);
}

/* The words of the operating system as the reference writes them. */
static enum err server_bind_failed(struct why *why, const char *addr, const char *call)
{
    int saved = errno;
    char text[128];

    snprintf(text, sizeof text, "%s", strerror(saved));
    text[0] = (char)tolower((unsigned char)text[0]);
    return why_set(why, ERR_IO, "listen tcp %s: %s: %s", addr, call, text);
}

static enum err server_bind_one(int *out, const struct addrinfo *ai, bool any,
                                struct why *why)
{
    char host[256] = "", port[32] = "", text[300];
    int fd, on = 1, off = 0;
    const char *call = "socket";

    getnameinfo(ai->ai_addr, ai->ai_addrlen, host, sizeof host, port, sizeof port,
                NI_NUMERICHOST | NI_NUMERICSERV);
    if (any)
        snprintf(text, sizeof text, ":%s", port);
    else
        snprintf(text, sizeof text, strchr(host, ':') ? "[%s]:%s" : "%s:%s", host, port);
    fd = socket(ai->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return server_bind_failed(why, text, call);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    tcp_configure(fd);
    if (ai->ai_family == AF_INET6 && any)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    call = "bind";
    if (bind(fd, ai->ai_addr, ai->ai_addrlen) == 0) {
        call = "listen";
        if (listen(fd, BACKLOG) == 0) {
            *out = fd;
            return ERR_OK;
        }
    }
    server_bind_failed(why, text, call);
    close(fd);
    return ERR_IO;
}

/* An address of that family in the list, or NULL. */
static const struct addrinfo *server_of_family(const struct addrinfo *ai, int family)
{
    while (ai && ai->ai_family != family) ai = ai->ai_next;
    return ai;
}

static enum err server_bind_addr(int *out, const char *addr, struct why *why)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *list;
    const struct addrinfo *four, *six;
    struct hostport hp;
    char host[256];
    bool any;
    enum err e = ERR_IO;
    int gai;

    if (!hostport_split(&hp, addr) || !hostport_copy_host(&hp, host, sizeof host))
        return why_set(why, ERR_INVALID,
                       "listen tcp: address %s: missing port in address", addr);
    any = hostport_is_wildcard(host);
    gai = getaddrinfo(any ? NULL : host, hp.port, &hints, &list);
    if (gai)
        return why_set(why, ERR_IO, "listen tcp: lookup %s: %s", host, gai_strerror(gai));
    four = server_of_family(list, AF_INET);
    six = server_of_family(list, AF_INET6);
    /* All interfaces: both families on one socket, where there is IPv6.  A name: IPv4
     * first. */
    if (any && six) e = server_bind_one(out, six, any, why);
    if (e && four) e = server_bind_one(out, four, !*host, why);
    if (e && !any && !four && six) e = server_bind_one(out, six, any, why);
    freeaddrinfo(list);
    return e;
}

static unsigned server_port_of(int fd)
{
    struct sockaddr_storage a;
    socklen_t len = sizeof a;

    if (getsockname(fd, (struct sockaddr *)&a, &len) != 0) return 0;
    if (a.ss_family == AF_INET6) return ntohs(((struct sockaddr_in6 *)&a)->sin6_port);
    return ntohs(((struct sockaddr_in *)&a)->sin_port);
}

static void server_listener_close(struct listener *l)
{
    if (!l || l->fd < 0) return;
    if (l->event) event_free(l->event);
    if (l->retry) event_free(l->retry);
    l->event = l->retry = NULL;
    close(l->fd);
    l->fd = -1;
}

static enum err server_listener_open(struct listener **out, struct gateway_thread *t,
                                     const char *addr, struct why *why)
{
    struct listener *l = calloc(1, sizeof *l);
    enum err e;

    if (!l) return why_set(why, ERR_NOMEM, "out of memory for a listener");
    l->thread = t;
    l->fd = t->gateway->options.listen_fd ? t->gateway->options.listen_fd : -1;
    l->resume.deliver = server_on_resume;
    e = l->fd < 0 ? server_bind_addr(&l->fd, addr, why) : ERR_OK;
    if (!e) {
        l->port = server_port_of(l->fd);
        l->event = event_new(t->base, l->fd, EV_READ | EV_PERSIST, server_on_accept, l);
        l->retry = event_new(t->base, -1, 0, server_on_retry, l);
        if (!l->event || !l->retry || event_add(l->event, NULL) != 0)
            e = why_set(why, ERR_NOMEM, "out of memory for a listener");
    }
    if (e) {
        server_listener_close(l);
        free(l);
        return e;
    }
    *out = l;
    return ERR_OK;
}

/* --- threads ---------------------------------------------------------------------- */

static void server_obey(struct mail *m, void *taker)
{
    struct notice *n = LIST_ITEM(m, struct notice, mail);
    struct gateway_thread *t = taker;

    if (n->order == ORDER_DRAIN) {
        if (t->index == 0) {
            struct gateway_app *apps = t->gateway->options.apps;

            server_listener_close(t->gateway->listener);
            for (struct gateway_app *a = apps; a < apps + GATEWAY_APPS; a++)
                if (a->ops) a->ops->stop(a);
        }
        http_conn_set_drain(t->conns);
        auth_hurry(t);
    }
    if (n->order == ORDER_CLOSE) http_conn_set_close_all(t->conns);
    t->worker->owes[n->order] = true;
    server_answer_orders(t);
}

static enum err server_thread_init(struct gateway_thread *t, struct gateway *g,
                                   unsigned index, struct why *why)
{
    struct event_config *config = event_config_new();
    struct worker *w = calloc(1, sizeof *w);
    enum err e;

    t->gateway = g;
    t->index = index;
    t->worker = w;
    list_init(&t->slowed);
    if (config && w) {
        event_config_set_flag(config,
                              EVENT_BASE_FLAG_NOLOCK); /* nobody else touches it */
        t->base = event_base_new_with_config(config);
    }
    if (config) event_config_free(config);
    if (!t->base) return why_set(why, ERR_NOMEM, "out of memory for a gateway thread");
    w->shed.deliver = server_shed;
    for (enum order o = 0; o < ORDERS; o++) {
        w->orders[o] = (struct notice){.mail.deliver = server_obey, .order = o};
        w->answers[o] = (struct notice){.order = o};
    }
    e = mailbox_new(&t->mailbox, 0, true, why);
    if (!e) e = http_conn_set_new(&t->conns, t, why);
    if (!e) e = observe_new(&t->observe, t, why);
    if (e) return e;
    w->mail_event = event_new(t->base, mailbox_fd(t->mailbox), EV_READ | EV_PERSIST,
                              server_on_mail, t);
    if (!w->mail_event || event_add(w->mail_event, NULL) != 0)
        return why_set(why, ERR_NOMEM, "out of memory for a gateway thread");
    return ERR_OK;
}

static void server_thread_fini(struct gateway_thread *t)
{
    http_conn_set_free(t->conns);
    observe_free(t->observe);
    if (t->worker && t->worker->mail_event) event_free(t->worker->mail_event);
    mailbox_free(t->mailbox);
    if (t->base) event_base_free(t->base);
    free(t->worker);
}

/* Handle the events that are ready. True if the turn must end now. */
static bool server_poll(void *thread)
{
    struct gateway_thread *t = thread;

    if (!t->worker->ended) event_base_loop(t->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    return t->worker->ended || runner_pending() > 0;
}

static enum runner_level server_turn(void *thread)
{
    struct gateway_thread *t = thread;
    struct worker *w = t->worker;

    const bool responded = atomic_exchange(&w->has_quiet_mail, false);
    if (responded) server_on_mail(-1, 0, t);
    if (w->ended || runner_pending() > 0)
        (void)server_poll(t);
    else if (!responded || !http_conn_set_has_one_client(t->conns) ||
             !busy_poll(&w->poll, POLL_US, server_poll, t))
        event_base_loop(t->base, EVLOOP_ONCE | EVLOOP_NO_EXIT_ON_EMPTY);
    if (w->ended) return RUNNER_STOP;
    return http_conn_set_has_one_client(t->conns) && runner_pending() == 1
               ? RUNNER_ALONE
               : RUNNER_SHARED;
}

static enum err server_thread_run(struct gateway_thread *t, struct why *why)
{
    const struct runner_options o = {.name = "gateway",
                                     .stack_bytes = DB_STACK_BYTES,
                                     .turn = server_turn,
                                     .owner = t};

    return runner_start(&t->worker->runner, &o, why);
}

/* Order it from every thread and wait for the answers.  False: not all came in time. */
static bool server_order(struct gateway *g, enum order what, unsigned wait_ms)
{
    const struct clock *clock = clock_real();
    uint64_t end_ms = clock_mono_ns(clock) / 1000000 + wait_ms;
    unsigned answers = 0, wanted = 0;

    for (unsigned i = 0; i < g->n_threads; i++) {
        if (!g->threads[i].worker->runner) continue;
        gateway_post(&g->threads[i], &g->threads[i].worker->orders[what].mail);
        wanted++;
    }
    while (answers < wanted) {
        uint64_t now_ms = clock_mono_ns(clock) / 1000000;
        struct mail *m;

        if (now_ms > end_ms) return false;
        m = mailbox_wait(g->answers, (int)(end_ms - now_ms));
        for (; m; m = m->next) /* late answers to earlier orders may be among them */
            if (LIST_ITEM(m, struct notice, mail)->order == what) answers++;
    }
    return true;
}

/* --- the gateway ------------------------------------------------------------------ */

/* As many as the process may have files, less what the database needs. */
static uint64_t server_connections_by_files(void)
{
    struct rlimit r;
    uint64_t files;

    if (getrlimit(RLIMIT_NOFILE, &r) != 0 || r.rlim_cur < 2 * CONNECTIONS_MIN)
        return CONNECTIONS_MIN;
    files = r.rlim_cur / 2 < FILES_KEPT ? r.rlim_cur / 2 : r.rlim_cur - FILES_KEPT;
    return files < CONNECTIONS_MAX ? files : CONNECTIONS_MAX;
}

/* And no more than half of the memory suffices for. */
static uint64_t server_default_connections(const struct gateway_options *o)
{
    uint64_t files = server_connections_by_files();
    uint64_t room = o->limits.memory / 2 / http_conn_least_bytes(o->tls != NULL);

    if (o->limits.memory == 0 || files <= room) return files;
    return room > CONNECTIONS_MIN ? room : CONNECTIONS_MIN;
}

/* One per core, if their stacks fit in 1/8 of the address space. */
static unsigned server_default_threads(void)
{
    const uint64_t fit = process_address_space() / 8 / DB_STACK_BYTES;
    const unsigned cores = process_cores();

    if (fit >= cores) return cores;
    return fit > 0 ? (unsigned)fit : 1;
}

static void server_set_default(uint64_t *field, uint64_t value)
{
    if (*field == 0) *field = value;
}

/* [flags] */
static void server_set_limits(struct gateway_options *o)
{
    server_set_default(&o->limits.header_bytes, HEADER_BYTES);
    server_set_default(&o->limits.body_bytes, BODY_BYTES);
    server_set_default(&o->limits.connections, server_default_connections(o));
    server_set_default(&o->limits.header_ms, 10 * 1000);
    server_set_default(&o->limits.idle_ms, 120 * 1000);
    server_set_default(&o->limits.stall_ms, 60 * 1000);
}

static void server_sources_init(struct gateway *g)
{
    uint64_t most = g->options.limits.connections;

    g->budget.max = g->options.limits.memory;
    g->strangers = (struct budget){.max = g->budget.max / 2, .whole = &g->budget};
    if (g->options.limits.load_bytes > 0) /* shares grow in steps */
        g->disk.max = g->options.limits.load_bytes + BUDGET_LARGE_STEP;
    g->holds.of_users = g->options.auth != NULL;
    g->source_seed = rand_entropy();
    for (size_t i = 0; i < GATEWAY_SOURCES; i++) {
        g->sources[i].memory = (struct budget){.whole = &g->strangers, .of_rest = 1};
        if (most >= 8) g->sources[i].connections_max = (size_t)(most - most / 8);
        g->callers[i] =
            (struct budget){.whole = &g->budget, .of_rest = GATEWAY_CALLER_OF_REST};
    }
    if (most >= 8) g->logins.max = most + most / 7; /* all but its last eighth counts */
    for (size_t i = 0; i < GATEWAY_USERS; i++) {
        g->users[i] =
            (struct budget){.whole = &g->budget, .of_rest = GATEWAY_CALLER_OF_REST};
        g->logins_of[i] =
            (struct budget){.whole = &g->logins, .of_rest = GATEWAY_CALLER_OF_REST};
    }
}

static size_t server_source_number(const struct gateway *g, uint64_t from)
{
    uint64_t mixed = (from ^ g->source_seed) * UINT64_C(0x9e3779b97f4a7c15);

    return (mixed >> 32) % GATEWAY_SOURCES;
}

struct source *gateway_source(struct gateway *g, uint64_t from)
{
    return &g->sources[server_source_number(g, from)];
}

struct budget *gateway_caller(struct gateway *g, uint64_t from)
{
    return &g->callers[server_source_number(g, from)];
}

struct budget *gateway_user(struct gateway *g, size_t place)
{
    return &g->users[place % GATEWAY_USERS];
}

bool server_source_enter(struct source *s)
{
    size_t before = atomic_fetch_add(&s->connections, 1);

    return s->connections_max == 0 || before < s->connections_max;
}

void server_source_leave(struct source *s)
{
    if (s) atomic_fetch_sub(&s->connections, 1);
}

/* Threads that run must have received ORDER_END. */
static void server_destroy(struct gateway *g)
{
    for (unsigned i = 0; g->threads && i < g->n_threads; i++)
        if (g->threads[i].worker) runner_free(g->threads[i].worker->runner);
    aside_end(g->aside);
    for (struct gateway_app *a = g->options.apps; a < g->options.apps + GATEWAY_APPS; a++)
        if (a->state) a->ops->free(a);
    server_listener_close(g->listener);
    free(g->listener);
    g->listener = NULL;
    for (unsigned i = 0; g->threads && i < g->n_threads; i++)
        server_thread_fini(&g->threads[i]);
    free(g->threads);
    mailbox_free(g->answers);
    free(g);
}

static enum err server_threads_init(struct gateway *g, struct why *why)
{
    enum err e = mailbox_new(&g->answers, 0, false, why);

    if (e) return e;
    g->threads = calloc(g->n_threads, sizeof *g->threads);
    if (!g->threads)
        return why_set(why, ERR_NOMEM, "out of memory for the gateway's threads");
    for (unsigned i = 0; !e && i < g->n_threads; i++)
        e = server_thread_init(&g->threads[i], g, i, why);
    return e;
}

enum err gateway_start(struct gateway **out, const struct gateway_options *o,
                       struct why *why)
{
    struct gateway *g = calloc(1, sizeof *g);
    enum err e;

    *out = NULL;
    if (!g) return why_set(why, ERR_NOMEM, "out of memory for the gateway");
    g->options = *o;
    server_set_limits(&g->options);
    server_sources_init(g);
    g->endpoints[0] = "other";
    g->logger = o->logger;
    g->metrics = o->metrics;
    g->started_ns = clock_wall_ns(clock_real());
    g->n_threads = o->threads > 0 ? o->threads : server_default_threads();

    e = server_threads_init(g, why);
    if (!e) e = server_listener_open(&g->listener, &g->threads[0], o->bind_addr, why);
    if (e) {
        server_destroy(g);
        return e;
    }
    for (struct gateway_app *a = g->options.apps; a < g->options.apps + GATEWAY_APPS; a++)
        if (!e && a->ops) e = a->ops->start(a, g, why);
    if (!e) e = aside_start(&g->aside, "http-aside", why);
    for (unsigned i = 0; !e && i < g->n_threads; i++)
        e = server_thread_run(&g->threads[i], why);
    if (e) {
        server_order(g, ORDER_END, FREE_WAIT_MS);
        server_destroy(g);
        return e;
    }
    *out = g;
    return ERR_OK;
}

static unsigned server_left_ms(uint64_t end_ms)
{
    uint64_t now_ms = clock_mono_ns(clock_real()) / 1000000;

    return now_ms < end_ms ? (unsigned)(end_ms - now_ms) : 0;
}

static bool server_close_queue(struct gateway *g, enum queue_closer by, bool close)
{
    bool is_empty = true;

    for (struct gateway_app *a = g->options.apps; a < g->options.apps + GATEWAY_APPS; a++)
        if (a->ops && a->ops->close_queue) is_empty &= a->ops->close_queue(a, by, close);
    return is_empty;
}

bool gateway_close_queue(struct gateway *g)
{
    return server_close_queue(g, QUEUE_CLOSER_STOP, true);
}

bool gateway_pause_queue(struct gateway *g, bool pause)
{
    return server_close_queue(g, QUEUE_CLOSER_PAUSE, pause);
}

void gateway_stop(struct gateway *g, unsigned grace_ms)
{
    uint64_t end_ms = clock_mono_ns(clock_real()) / 1000000 + grace_ms;

    if (atomic_exchange(&g->stopping, true)) return;
    if (!server_order(g, ORDER_DRAIN, grace_ms) ||
        !server_order(g, ORDER_SETTLE, server_left_ms(end_ms)))
        logger_warn(g->logger, "http",
                    "closing connections whose requests have not finished");
    if (!server_order(g, ORDER_CLOSE, CLOSE_WAIT_MS))
        logger_error(g->logger, "http", "a gateway thread does not respond");
}

void gateway_drain(struct gateway *g)
{
    for (struct gateway_app *a = g->options.apps; a < g->options.apps + GATEWAY_APPS; a++)
        if (a->ops && a->ops->drain) a->ops->drain(a);
}

void gateway_free(struct gateway *g)
{
    if (!g) return;
    gateway_stop(g, 0);
    if (!server_order(g, ORDER_END, FREE_WAIT_MS)) {
        /* Whoever holds a thread will still post to it: rather lose the memory. */
        logger_error(g->logger, "http", "calls are still under way; left behind");
        return;
    }
    server_destroy(g);
}

void gateway_queue_as_user(struct gateway *g)
{
    g->options.queue.as_user = true;
}

int gateway_keep_listener(const struct gateway *g)
{
    return g->listener->fd < 0 ? -1 : dup(g->listener->fd);
}

unsigned gateway_port(const struct gateway *g)
{
    return g->listener->port;
}
