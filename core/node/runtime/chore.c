/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/chore.h"

#include <time.h>

#include "core/base/clock.h"
#include "core/base/lane.h"
#include "core/base/list.h"
#include "core/node/runtime/node.h"

void chore_init(struct chore *c, struct logger *logger, struct metrics *metrics)
{
    *c = (struct chore){.logger = logger, .metrics = metrics};
    pthread_mutex_init(&c->lock, NULL);
    clock_cond_init(&c->changed);
}

void chore_fini(struct chore *c)
{
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->lock);
}

uint64_t chore_now_ns(void)
{
    return clock_mono_ns(clock_real());
}

static struct timespec chore_from_now(uint64_t ns)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    ns += (uint64_t)t.tv_nsec;
    t.tv_sec += (time_t)(ns / 1000000000);
    t.tv_nsec = (long)(ns % 1000000000);
    return t;
}

static void *chore_main(void *arg)
{
    struct chore *c = arg;

    c->run(c->arg);
    pthread_mutex_lock(&c->lock);
    c->ended = true;
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

enum err chore_start(struct chore *c, const char *name, void (*run)(void *arg), void *arg,
                     struct why *why)
{
    enum err e;

    CHECK(!c->started);
    c->run = run;
    c->arg = arg;
    c->ended = false;
    e = lane_thread(&c->thread, name, 0, chore_main, c, why);
    c->started = !e;
    return e;
}

void chore_stop(struct chore *c)
{
    pthread_mutex_lock(&c->lock);
    atomic_store(&c->stop, true);
    if (c->asked) atomic_store(&c->asked->cancelled, true);
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->lock);
}

bool chore_join(struct chore *c, uint64_t ms)
{
    struct timespec until = chore_from_now(ms * 1000000);
    bool ended;

    if (!c->started) return true;
    pthread_mutex_lock(&c->lock);
    while (!c->ended && !pthread_cond_timedwait(&c->changed, &c->lock, &until)) continue;
    ended = c->ended;
    pthread_mutex_unlock(&c->lock);
    if (ended) pthread_join(c->thread, NULL);
    c->started = !ended;
    return ended;
}

bool chore_sleep(struct chore *c, uint64_t ns)
{
    struct timespec until = chore_from_now(ns);

    pthread_mutex_lock(&c->lock);
    while (!atomic_load(&c->stop) &&
           !pthread_cond_timedwait(&c->changed, &c->lock, &until))
        continue;
    pthread_mutex_unlock(&c->lock);
    return !atomic_load(&c->stop);
}

void chore_doze(struct chore *c, uint64_t ns)
{
    struct timespec until = chore_from_now(ns);

    pthread_mutex_lock(&c->lock);
    while (!c->woken && !atomic_load(&c->stop) &&
           !pthread_cond_timedwait(&c->changed, &c->lock, &until))
        continue;
    c->woken = false;
    pthread_mutex_unlock(&c->lock);
}

void chore_wake(struct chore *c)
{
    pthread_mutex_lock(&c->lock);
    c->woken = true;
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->lock);
}

static void chore_on_settled(struct request *q)
{
    struct chore *c = LIST_ITEM(q, struct chore_request, base)->chore;

    pthread_mutex_lock(&c->lock);
    c->asked = NULL;
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->lock);
}

enum err chore_ask(struct chore *c, void (*how)(struct serve *, struct request *),
                   struct chore_request *r, struct why *why)
{
    struct request *q = &r->base;
    bool stop;

    r->chore = c;
    q->settled = chore_on_settled;
    pthread_mutex_lock(&c->lock);
    stop = atomic_load(&c->stop);
    if (!stop) c->asked = q;
    pthread_mutex_unlock(&c->lock);
    if (stop) return why_set(why, ERR_CANCELLED, "stopped");
    how(node_serve(c->node), q);
    pthread_mutex_lock(&c->lock);
    while (c->asked) pthread_cond_wait(&c->changed, &c->lock);
    pthread_mutex_unlock(&c->lock);
    return q->why.code ? why_set(why, q->why.code, "%s", q->why.text) : ERR_OK;
}
