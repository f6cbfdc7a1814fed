/* SPDX-License-Identifier: MIT */
#include "gateway/common/events.h"

#include <stdlib.h>

#include "core/base/clock.h"
#include "core/db/feed/feed.h"
#include "gateway/common/backend.h"
#include "gateway/http/stream.h"

#define TICK_NS  UINT64_C(1000000000) /* so that a revocation ends an idle stream, too */
#define SLICE_NS UINT64_C(1000000)    /* of turns; then requests have theirs */
enum { BEAT_TICKS = 5, LEADERLESS_TICKS = 15 };

struct events_hub { /* of one thread, which it holds while its mail is on the way */
    struct gateway_thread *thread;
    struct router *router;
    struct list all, ready, waiting;
    struct gateway_timer *timer;
    unsigned ticks, leaderless; /* the latter in a row */
    struct mail work, news, stop;
    bool works;   /* that mail is on its way */
    bool listens; /* the feed has the waiter, or that mail is on its way */
    struct feed_waiter waiter;
    uint64_t heard; /* the oldest news that one of waiting has */
};

struct events_hubs {
    struct asides *aside;                     /* owned; no request waits for it */
    atomic_size_t open;                       /* of all threads */
    atomic_size_t open_of[1 + GATEWAY_USERS]; /* see events_of_user() */
    bool stopped;
    unsigned n;
    struct events_hub of[];
};

static struct events_hub *events_hub_of(const struct events *e)
{
    return &backend_of(e->x)->events->of[e->x->thread->index];
}

/* How many he has open.  All who have not logged in are one. */
static atomic_size_t *events_of_user(const struct http_exchange *x)
{
    return &backend_of(x)
                ->events->open_of[x->proved ? 1 + x->user_place % GATEWAY_USERS : 0];
}

static struct feed *events_feed(const struct events_hub *h)
{
    return router_feed(h->router);
}

/* --- the end -------------------------------------------------------------------------- */

/* By mail, and so behind that which the stream has sent to itself. */
static void events_deliver_last(struct mail *m, void *taker)
{
    struct events *e = LIST_ITEM(m, struct events, last);
    struct events_hub *h = events_hub_of(e);
    struct http_exchange *x = e->x;

    (void)taker;
    x->on_gone = NULL;
    if (e->stream) http_stream_end(e->stream, e->whole);
    e->ops->end(e);
    atomic_fetch_sub(&backend_of(x)->events->open, 1);
    atomic_fetch_sub(events_of_user(x), 1);
    if (list_empty(&h->waiting) && h->listens &&
        feed_unwait(events_feed(h), &h->waiter)) {
        h->listens = false;
        gateway_release(h->thread);
    }
    http_release(x);
}

static void events_end(struct events *e, bool whole)
{
    if (e->ends) return;
    e->ends = true;
    e->whole = whole;
    list_remove(&e->link);
    list_remove(&e->queued);
    e->last.deliver = events_deliver_last;
    gateway_post(e->x->thread, &e->last);
}

static void events_on_gone(struct http_exchange *x)
{
    events_end(x->handler_state, false);
}

void events_fail(struct events *e, enum err code, const char *why)
{
    struct buf text;

    if (e->ends) return;
    if (e->within) events_end(e, false);
    buf_init(&text, 0);
    e->ops->format->error(e, code, why, &text);
    events_send(e, &text);
    buf_fini(&text);
    events_end(e, true);
}

/* --- sending -------------------------------------------------------------------------- */

void events_send(struct events *e, struct buf *text)
{
    size_t len;

    if (buf_error(text)) events_end(e, false);
    if (e->ends || text->len == 0) return;
    e->quiet = false;
    e->within = e->ops->format->is_partial && e->ops->format->is_partial(text);
    uint8_t *data = buf_take(text, &len);
    if (!http_stream_put(e->stream, data, len)) events_end(e, false);
}

static void events_on_room(void *events)
{
    events_again(events);
}

static bool events_has_room(struct events *e)
{
    return http_stream_room(e->stream, events_on_room, e);
}

/* If not, it ends. */
static bool events_is_allowed(struct events *e)
{
    const char *user, *password;

    auth_credentials(e->x, &user, &password);
    if (auth_still_may(e->x->thread->gateway->options.auth, user, password, e->ops->needs,
                       e->x->grants, &e->users))
        return true;
    const struct why why = auth_why_no_more(e->x->thread->gateway->options.auth);

    events_fail(e, why.code, why.text);
    return false;
}

static void events_beat(struct events *e)
{
    struct buf text;

    if (e->quiet && !e->within && events_has_room(e)) {
        buf_init(&text, 0);
        e->ops->format->heartbeat(e, &text);
        events_send(e, &text);
        buf_fini(&text);
    }
    e->quiet = true;
}

static void events_fail_all(struct events_hub *h, const char *why)
{
    while (!list_empty(&h->all))
        events_fail(LIST_ITEM(h->all.next, struct events, link), ERR_CLOSED, why);
}

/* A node that is cut off would be silent for ever, while others have news. */
static void events_on_time(void *hub)
{
    struct events_hub *h = hub;
    struct why why;

    h->ticks++;
    h->leaderless = router_has_leader(h->router, &why) ? 0 : h->leaderless + 1;
    if (h->leaderless >= LEADERLESS_TICKS)
        events_fail_all(
            h,
            "leader not found: this node receives no changes; continue on another node");
    for (struct list *l = h->all.next, *next; l != &h->all; l = next) {
        next = l->next;
        struct events *e = LIST_ITEM(l, struct events, link);

        if (events_is_allowed(e) && h->ticks % BEAT_TICKS == 0) events_beat(e);
    }
    if (!list_empty(&h->all)) gateway_timer_set(h->timer, TICK_NS);
}

/* --- turns ---------------------------------------------------------------------------- */

static void events_post_work(struct events_hub *h)
{
    if (h->works || list_empty(&h->ready)) return;
    h->works = true;
    gateway_hold(h->thread);
    gateway_post(h->thread, &h->work);
}

static void events_work(struct events_hub *h)
{
    const uint64_t until_ns = clock_mono_ns(clock_real()) + SLICE_NS;
    struct list *l;

    while (clock_mono_ns(clock_real()) < until_ns && (l = list_pop_front(&h->ready))) {
        struct events *e = LIST_ITEM(l, struct events, queued);

        if (events_is_allowed(e) && events_has_room(e)) e->ops->turn(e);
    }
    events_post_work(h);
}

static void events_deliver_work(struct mail *m, void *taker)
{
    struct events_hub *h = LIST_ITEM(m, struct events_hub, work);

    h->works = false;
    events_work(h);
    gateway_release(taker);
}

void events_again(struct events *e)
{
    struct events_hub *h = events_hub_of(e);

    if (e->ends) return;
    list_remove(&e->queued);
    list_push_back(&h->ready, &e->queued);
    events_post_work(h);
}

static void events_deliver_news(struct mail *m, void *taker)
{
    struct events_hub *h = LIST_ITEM(m, struct events_hub, news);
    struct list *l;

    h->listens = false;
    while ((l = list_pop_front(&h->waiting))) list_push_back(&h->ready, l);
    events_work(h);
    gateway_release(taker);
}

/* On the apply thread. */
static void events_wake(struct feed_waiter *w)
{
    struct events_hub *h = LIST_ITEM(w, struct events_hub, waiter);

    gateway_post(h->thread, &h->news);
}

void events_await(struct events *e, uint64_t news)
{
    struct events_hub *h = events_hub_of(e);

    if (e->ends) return;
    if (h->listens ? news < h->heard : !feed_wait(events_feed(h), &h->waiter, news)) {
        events_again(e);
        return;
    }
    list_remove(&e->queued);
    list_push_back(&h->waiting, &e->queued);
    if (h->listens) return;
    h->listens = true;
    h->heard = news;
    gateway_hold(h->thread);
}

void events_aside(struct aside *a)
{
    aside_submit(backend_of(a->x)->events->aside, a);
}

/* --- the beginning -------------------------------------------------------------------- */

/* They count as requests, of which they leave half to those that end; and no user has all [T3]. */
bool events_admit(struct http_exchange *x)
{
    struct gateway *g = x->thread->gateway;
    uint64_t most = g->options.limits.requests,
             open = atomic_load(&backend_of(x)->events->open);

    if (atomic_load(&g->stopping) || !router_feed(backend_of(x)->router))
        http_respond_busy(x, "store not open");
    else if (most > 0 && open >= most / 2)
        http_respond_busy(
            x, "too many streams are open: they may be half of -http-max-requests");
    else if (most > 0 && g->options.auth &&
             atomic_load(events_of_user(x)) / GATEWAY_CALLER_OF_REST >= most / 2 - open)
        http_respond_busy(
            x, "too many streams of this user are open: the rest is for others");
    else
        return true;
    return false;
}

/* Later than the handler, whose call has let go of x by then. */
static void events_respond(struct http_exchange *x, struct http_stream *s, void *events)
{
    struct events *e = events;

    (void)s;
    x->handler_state = e;
    x->on_gone = events_on_gone;
    e->ops->format->respond(e);
    if (x->gone) events_end(e, false);
    if (atomic_load(&x->thread->gateway->stopping))
        events_fail(e, ERR_CLOSED, "the node is shutting down");
}

void events_begin(struct events *e, struct http_exchange *x, const struct events_ops *ops,
                  uint64_t index)
{
    struct buf first = {0};

    *e = (struct events){.x = x, .ops = ops, .index = index};
    struct events_hub *h = events_hub_of(e);
    if (list_empty(&h->all)) {
        h->ticks = h->leaderless = 0;
        gateway_timer_set(h->timer, TICK_NS);
    }
    http_hold(x);
    atomic_fetch_add(&backend_of(x)->events->open, 1);
    atomic_fetch_add(events_of_user(x), 1);
    list_init(&e->queued);
    list_push_back(&h->all, &e->link);
    ops->format->open(e, &first);
    e->stream = !buf_error(&first) ? http_stream_new(x, 0, events_respond, e) : NULL;
    if (!e->stream) buf_fini(&first);
    if (e->stream && http_stream_put(e->stream, first.data, first.len)) {
        events_again(e);
        return;
    }
    if (e->stream)
        http_stream_close(e->stream); /* for the reader, who has not heard of it */
    http_respond_no_memory(x);
    events_end(e, false);
}

/* --- life ----------------------------------------------------------------------------- */

static void events_deliver_stop(struct mail *m, void *taker)
{
    (void)taker;
    events_fail_all(LIST_ITEM(m, struct events_hub, stop), "the node is shutting down");
}

enum err events_start(struct backend *b, struct gateway *g, struct why *why)
{
    enum err e = ERR_OK;

    if (b->events) return ERR_OK;
    b->events = calloc(1, sizeof *b->events + g->n_threads * sizeof b->events->of[0]);
    if (!b->events) return why_set(why, ERR_NOMEM, "out of memory");
    for (unsigned i = 0; i < g->n_threads && !e; i++) {
        struct events_hub *h = &b->events->of[b->events->n++];

        *h = (struct events_hub){.thread = &g->threads[i],
                                 .router = b->router,
                                 .work.deliver = events_deliver_work,
                                 .news.deliver = events_deliver_news,
                                 .stop.deliver = events_deliver_stop,
                                 .waiter.wake = events_wake};
        list_init(&h->all);
        list_init(&h->ready);
        list_init(&h->waiting);
        e = gateway_timer_new(&h->timer, h->thread, events_on_time, h);
    }
    return e ? why_set(why, e, "make the timers of streams")
             : aside_start(&b->events->aside, "http-streams", why);
}

void events_stop(struct backend *b)
{
    if (b->events->stopped) return;
    b->events->stopped = true;
    for (unsigned i = 0; i < b->events->n; i++)
        gateway_post(b->events->of[i].thread, &b->events->of[i].stop);
}

void events_free(struct backend *b)
{
    for (unsigned i = 0; b->events && i < b->events->n; i++)
        gateway_timer_free(b->events->of[i].timer);
    if (b->events) aside_end(b->events->aside);
    free(b->events);
    b->events = NULL;
}
