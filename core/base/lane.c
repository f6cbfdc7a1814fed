/* SPDX-License-Identifier: MIT */
#include "core/base/lane.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/runner.h"

struct lane {
    struct lane_options o;
    struct mailbox *box; /* owned */
    pthread_t thread;
    bool started;
    pthread_mutex_t turn;    /* held by the thread that takes mail and runs a turn */
    _Atomic clockid_t clock; /* the CPU clock of that thread; 0 before the first turn */
};

static _Thread_local const struct lane *here;

enum err lane_new(struct lane **out, const struct lane_options *o, struct why *why)
{
    struct lane *l = calloc(1, sizeof *l);
    enum err e;

    *out = NULL;
    if (l == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    l->o = *o;
    pthread_mutex_init(&l->turn, NULL);
    e = mailbox_new(&l->box, 0, false, why);
    if (e)
        lane_free(l);
    else
        *out = l;
    return e;
}

static int lane_turn(struct lane *l, struct mail *mail)
{
    clockid_t clock;

    if (pthread_getcpuclockid(pthread_self(), &clock) == 0)
        atomic_store(&l->clock, clock);
    here = l;
    const int wait_ms = l->o.turn(l->o.owner, mail);
    here = NULL;
    return wait_ms;
}

static void *lane_main(void *arg)
{
    struct lane *l = arg;
    int wait_ms;

    here = l;
    wait_ms = l->o.begin ? l->o.begin(l->o.owner) : LANE_NO_MATTER;
    for (;;) {
        const bool woken = mailbox_await(l->box, wait_ms);
        const bool ends = !woken && mailbox_closed(l->box);

        pthread_mutex_lock(&l->turn);
        struct mail *mail = mailbox_take(l->box); /* an inline turn may have taken it */
        if (mail || (!woken && !ends)) wait_ms = lane_turn(l, mail);
        pthread_mutex_unlock(&l->turn);
        if (ends) return NULL;
    }
}

enum err lane_start(struct lane *l, struct why *why)
{
    enum err e = lane_thread(&l->thread, l->o.name, l->o.stack_bytes, lane_main, l, why);

    l->started = e == ERR_OK;
    return e;
}

bool lane_post(struct lane *l, struct mail *m)
{
    return mailbox_post_always(l->box, m) == ERR_OK;
}

static void lane_run_deferred(void *lane, bool run_inline)
{
    struct lane *l = lane;

    if (!run_inline || pthread_mutex_trylock(&l->turn) != 0) {
        mailbox_wake(l->box);
        return;
    }
    struct mail *mail = mailbox_take(l->box);
    if (mail) CHECK(lane_turn(l, mail) == LANE_NO_MATTER);
    pthread_mutex_unlock(&l->turn);
}

bool lane_post_in_turn(struct lane *l, struct mail *m)
{
    if (mailbox_post_quietly(l->box, m)) return false;
    runner_defer(lane_run_deferred, l, RUNNER_ALONE);
    return true;
}

void lane_stop(struct lane *l)
{
    if (l == NULL) return;
    mailbox_close(l->box);
    if (l->started) pthread_join(l->thread, NULL);
    l->started = false;
}

bool lane_stops(struct lane *l)
{
    return mailbox_closed(l->box);
}

void lane_free(struct lane *l)
{
    if (l == NULL) return;
    mailbox_free(l->box);
    pthread_mutex_destroy(&l->turn);
    free(l);
}

bool lane_is_here(const struct lane *l)
{
    return here == l && l != NULL;
}

uint64_t lane_cpu_ns(const struct lane *l)
{
    struct timespec t = {0};
    const clockid_t clock = atomic_load(&l->clock);

    if (clock) clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}
