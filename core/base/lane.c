/* SPDX-License-Identifier: MIT */
#include "core/base/lane.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

struct lane {
    struct lane_options o;
    struct mailbox *box; /* owned */
    pthread_t thread;
    bool started;
};

static _Thread_local const struct lane *here;

enum err lane_new(struct lane **out, const struct lane_options *o, struct why *why)
{
    struct lane *l = calloc(1, sizeof *l);
    enum err e;

    *out = NULL;
    if (l == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    l->o = *o;
    e = mailbox_new(&l->box, 0, false, why);
    if (e)
        free(l);
    else
        *out = l;
    return e;
}

static void *lane_main(void *arg)
{
    struct lane *l = arg;
    int wait_ms;

    here = l;
    wait_ms = l->o.begin ? l->o.begin(l->o.owner) : LANE_NO_MATTER;
    for (;;) {
        struct mail *mail = mailbox_wait(l->box, wait_ms);

        if (mail == NULL && mailbox_closed(l->box)) return NULL;
        wait_ms = l->o.turn(l->o.owner, mail);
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
    free(l);
}

bool lane_is_here(const struct lane *l)
{
    return here == l && l != NULL;
}

uint64_t lane_cpu_ns(const struct lane *l)
{
    struct timespec t = {0};
    clockid_t clock;

    if (l->started && pthread_getcpuclockid(l->thread, &clock) == 0)
        clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}
