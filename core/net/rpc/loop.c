/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/loop.h"

#include <event2/event.h>
#include <pthread.h>
#include <stdlib.h>

#include "core/base/lane.h"
#include "core/base/list.h"

struct loop {
    struct loop_options o;
    struct mailbox *box; /* owned */
    struct event_base *base;
    struct event *mail, *shared, *timer, *settled;
    pthread_t thread;
    bool started;
    bool leaves; /* after this turn */
};

static void loop_on_box(evutil_socket_t fd, short what, void *arg)
{
    struct loop *l = arg;
    bool own = fd == mailbox_fd(l->box);

    (void)what;
    l->o.on_mail(l->o.owner, mailbox_take(own ? l->box : l->o.shared));
    if (l->leaves) event_base_loopbreak(l->base);
}

static void loop_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct loop *l = arg;

    (void)fd;
    (void)what;
    l->o.on_time(l->o.owner);
}

static void loop_on_settled(evutil_socket_t fd, short what, void *arg)
{
    struct loop *l = arg;

    (void)fd;
    (void)what;
    l->o.on_settled(l->o.owner);
}

static bool loop_make_events(struct loop *l)
{
    l->base = event_base_new();
    if (l->base == NULL) return false;
    l->mail =
        event_new(l->base, mailbox_fd(l->box), EV_READ | EV_PERSIST, loop_on_box, l);
    l->timer = event_new(l->base, -1, 0, loop_on_timer, l);
    l->settled = event_new(l->base, -1, 0, loop_on_settled, l);
    if (!l->mail || !l->timer || !l->settled || event_add(l->mail, NULL)) return false;
    if (l->o.shared == NULL) return true;
    l->shared =
        event_new(l->base, mailbox_fd(l->o.shared), EV_READ | EV_PERSIST, loop_on_box, l);
    return l->shared && event_add(l->shared, NULL) == 0;
}

enum err loop_new(struct loop **out, const struct loop_options *o, struct why *why)
{
    struct loop *l = calloc(1, sizeof *l);
    enum err e;

    *out = NULL;
    if (l == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    l->o = *o;
    e = mailbox_new(&l->box, 0, true, why);
    if (!e && !loop_make_events(l))
        e = why_set(why, ERR_NOMEM, "cannot make an event loop");
    if (e)
        loop_free(l);
    else
        *out = l;
    return e;
}

struct event_base *loop_base(struct loop *l)
{
    return l->base;
}

static void *loop_main(void *arg)
{
    struct loop *l = arg;

    event_base_loop(l->base, EVLOOP_NO_EXIT_ON_EMPTY);
    return NULL;
}

enum err loop_start(struct loop *l, struct why *why)
{
    enum err e = lane_thread(&l->thread, l->o.name, l->o.stack_bytes, loop_main, l, why);

    l->started = e == ERR_OK;
    return e;
}

bool loop_post(struct loop *l, struct mail *m)
{
    return mailbox_post_always(l->box, m) == ERR_OK;
}

bool loop_post_in_turn(struct loop *l, struct mail *m)
{
    return mailbox_post_in_turn(l->box, m) == ERR_OK;
}

/* --- while the caller waits ------------------------------------------------------- */

struct visit {
    struct mail mail, *what;
    struct loop *leaves; /* NULL: it goes on */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool over;
};

static void loop_deliver_visit(struct mail *m, void *owner)
{
    struct visit *v = LIST_ITEM(m, struct visit, mail);

    v->what->deliver(v->what, owner);
    if (v->leaves) v->leaves->leaves = true;
    pthread_mutex_lock(&v->lock);
    v->over = true;
    pthread_cond_signal(&v->changed);
    pthread_mutex_unlock(&v->lock);
}

static bool loop_visit(struct loop *l, struct mail *m, bool last)
{
    struct visit v = {
        .mail.deliver = loop_deliver_visit, .what = m, .leaves = last ? l : NULL};
    bool taken;

    pthread_mutex_init(&v.lock, NULL);
    pthread_cond_init(&v.changed, NULL);
    taken = loop_post(l, &v.mail);
    pthread_mutex_lock(&v.lock);
    while (taken && !v.over) pthread_cond_wait(&v.changed, &v.lock);
    pthread_mutex_unlock(&v.lock);
    pthread_cond_destroy(&v.changed);
    pthread_mutex_destroy(&v.lock);
    return taken;
}

bool loop_call(struct loop *l, struct mail *m)
{
    return loop_visit(l, m, false);
}

/* --- timers ----------------------------------------------------------------------- */

void loop_wake_in(struct loop *l, uint64_t ms)
{
    const struct timeval tv = {.tv_sec = (time_t)(ms / 1000),
                               .tv_usec = (suseconds_t)(ms % 1000 * 1000)};

    event_add(l->timer, &tv);
}

void loop_settle(struct loop *l)
{
    event_active(l->settled, EV_TIMEOUT, 0);
}

/* --- the end ---------------------------------------------------------------------- */

bool loop_end(struct loop *l, struct mail *last)
{
    if (!l->started) return false;
    l->started = false;
    (void)loop_visit(l, last, true);
    pthread_join(l->thread, NULL);
    return true;
}

struct mail *loop_close(struct loop *l)
{
    mailbox_close(l->box);
    return mailbox_take(l->box);
}

void loop_free(struct loop *l)
{
    if (l == NULL) return;
    if (l->mail) event_free(l->mail);
    if (l->shared) event_free(l->shared);
    if (l->timer) event_free(l->timer);
    if (l->settled) event_free(l->settled);
    if (l->base) event_base_free(l->base);
    mailbox_free(l->box);
    free(l);
}
