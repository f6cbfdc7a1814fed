/* SPDX-License-Identifier: MIT */
#include "tests/sim/coroutine.h"

#include <stdlib.h>

#include "core/base/lane.h"

struct coroutine {
    void (*run)(void *arg);
    void *arg;
    pthread_t thread;
    pthread_barrier_t handover;
    bool finished;
};

static _Thread_local struct coroutine *current;

static void *coroutine_main(void *arg)
{
    current = arg;
    pthread_barrier_wait(&current->handover);
    current->run(current->arg);
    current->finished = true;
    pthread_barrier_wait(&current->handover);
    return NULL;
}

struct coroutine *coroutine_new(void (*run)(void *arg), void *arg)
{
    struct coroutine *c = malloc(sizeof *c);

    CHECK(c != NULL);
    *c = (struct coroutine){.run = run, .arg = arg};
    pthread_barrier_init(&c->handover, NULL, 2);
    CHECK(lane_thread(&c->thread, "coroutine", 0, coroutine_main, c, NULL) == ERR_OK);
    return c;
}

/* Lets the other side run, and waits until it hands back. */
static void coroutine_switch(struct coroutine *c)
{
    pthread_barrier_wait(&c->handover);
    pthread_barrier_wait(&c->handover);
}

struct coroutine *coroutine_resume(struct coroutine *c)
{
    coroutine_switch(c);
    if (!c->finished) return c;
    pthread_join(c->thread, NULL);
    pthread_barrier_destroy(&c->handover);
    free(c);
    return NULL;
}

bool coroutine_yield(void)
{
    if (current) coroutine_switch(current);
    return current != NULL;
}
