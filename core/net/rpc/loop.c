/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/loop.h"

#include <event2/event.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/base/busy_poll.h"
#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/runner.h"
#include "core/net/rpc/wait_set.h"

enum { LEND_MS = 1000 }; /* the loop stays available this long after an inline attempt */

enum { POLL_US = 150 };

struct loop {
    struct loop_options o;
    struct mailbox *box; /* owned */
    struct event_base *base;
    struct event *mail, *shared, *timer, *settled;
    struct runner *runner; /* owned */
    bool started;
    int interrupt; /* owned; ends a wait on waits */
    _Atomic uint64_t lend_until_ms;
    atomic_bool lendable; /* the loop's own thread is blocked on waits */

    pthread_mutex_t turn; /* guards the base, the owner's data and the fields below */
    struct wait_set waits;
    struct busy_poll poll;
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
    pthread_mutex_init(&l->turn, NULL);
    l->interrupt = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    e = l->interrupt < 0 ? why_errno(why, "eventfd") : mailbox_new(&l->box, 0, true, why);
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

static enum runner_level loop_turn(void *loop)
{
    struct loop *l = loop;
    int flags = EVLOOP_ONCE | EVLOOP_NO_EXIT_ON_EMPTY;

    pthread_mutex_lock(&l->turn);
    if (clock_coarse_ms() < atomic_load(&l->lend_until_ms) &&
        wait_set_copy(&l->waits, l->base)) {
        atomic_store(&l->lendable, true);
        pthread_mutex_unlock(&l->turn);
        wait_set_wait(&l->waits, l->interrupt);
        atomic_store(&l->lendable, false); /* first, so that borrowers cannot starve it */
        pthread_mutex_lock(&l->turn);
        flags |= EVLOOP_NONBLOCK;
    }
    if (!l->leaves) event_base_loop(l->base, flags);
    const bool leaves = l->leaves;
    pthread_mutex_unlock(&l->turn);
    if (leaves) return RUNNER_STOP;
    return runner_pending() == 1 ? RUNNER_ALONE : RUNNER_NONE;
}

/* Handle the events that are ready. True if the borrower has something else to do now. */
static bool loop_poll(void *loop)
{
    struct loop *l = loop;

    if (!l->leaves) event_base_loop(l->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    return l->leaves || runner_pending() > 0;
}

/* Deliver the mail on the calling thread. False if the loop is busy. */
static bool loop_borrow(struct loop *l)
{
    atomic_store(&l->lend_until_ms, clock_coarse_ms() + LEND_MS);
    if (pthread_mutex_trylock(&l->turn) != 0) return false;

    const bool lent = atomic_load(&l->lendable) && !l->leaves;
    if (lent) {
        l->o.on_mail(l->o.owner, mailbox_take(l->box));
        /* Callbacks send the messages to peers. A nearby peer responds within POLL_US. */
        if (event_base_get_num_events(l->base, EVENT_BASE_COUNT_ACTIVE) > 0 &&
            !loop_poll(l))
            (void)busy_poll(&l->poll, POLL_US, loop_poll, l);
        if (l->leaves || !wait_set_covers(&l->waits, l->base))
            (void)eventfd_write(l->interrupt, 1);
    }
    pthread_mutex_unlock(&l->turn);
    return lent;
}

static void loop_run_deferred(void *loop, bool run_inline)
{
    struct loop *l = loop;

    if (!run_inline || !loop_borrow(l)) mailbox_wake(l->box);
}

enum err loop_start(struct loop *l, struct why *why)
{
    const struct runner_options o = {.name = l->o.name,
                                     .stack_bytes = l->o.stack_bytes,
                                     .turn = loop_turn,
                                     .owner = l};
    enum err e = runner_start(&l->runner, &o, why);

    l->started = e == ERR_OK;
    return e;
}

bool loop_post(struct loop *l, struct mail *m)
{
    return mailbox_post_always(l->box, m) == ERR_OK;
}

bool loop_post_in_turn(struct loop *l, struct mail *m)
{
    if (mailbox_post_quietly(l->box, m)) return false;
    runner_defer(loop_run_deferred, l, RUNNER_ALONE);
    return true;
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

static void loop_deliver_nothing(struct mail *m, void *owner)
{
    (void)m, (void)owner;
}

bool loop_end(struct loop *l, struct mail *last)
{
    struct mail barrier = {.deliver = loop_deliver_nothing};

    if (!l->started) return false;
    /* The last turn drops its active events, such as those that send responses. */
    (void)loop_visit(l, &barrier, false);
    l->started = false;
    (void)loop_visit(l, last, true);
    runner_wait(l->runner);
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
    runner_free(l->runner);
    if (l->interrupt >= 0) close(l->interrupt);
    pthread_mutex_destroy(&l->turn);
    if (l->mail) event_free(l->mail);
    if (l->shared) event_free(l->shared);
    if (l->timer) event_free(l->timer);
    if (l->settled) event_free(l->settled);
    if (l->base) event_base_free(l->base);
    mailbox_free(l->box);
    free(l);
}
