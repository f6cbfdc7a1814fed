/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/wait_set.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>

/* wait_set_covers() cannot see that a descriptor was closed and its number reused. */
enum { WAIT_MAX_US = 100000 };

/* The clock of libevent's timeouts. event_pending() reports wall time, which can jump. */
static int64_t wait_set_now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int wait_set_add(const struct event_base *base, const struct event *event,
                        void *arg)
{
    struct wait_set *set = arg;
    /* event_pending() would take the base's lock again, for each event of each turn. */
    const int lists = event->ev_evcallback.evcb_flags;
    const int what = lists & EVLIST_INSERTED ? event->ev_events : 0;

    (void)base;
    if (lists & EVLIST_TIMEOUT) {
        const int64_t at_us =
            (int64_t)event->ev_timeout.tv_sec * 1000000 + event->ev_timeout.tv_usec;

        if (at_us < set->deadline_us) set->deadline_us = at_us;
    }
    if (!(what & (EV_READ | EV_WRITE))) return 0;
    if (set->n_fds == WAIT_SET_FDS) return 1;
    set->fds[set->n_fds++] =
        (struct pollfd){.fd = event->ev_fd,
                        .events = (short)((what & EV_READ ? POLLIN : 0) |
                                          (what & EV_WRITE ? POLLOUT : 0))};
    return 0;
}

bool wait_set_copy(struct wait_set *set, struct event_base *base)
{
    set->n_fds = 0;
    set->deadline_us = wait_set_now_us() + WAIT_MAX_US;
    return event_base_get_num_events(base, EVENT_BASE_COUNT_ACTIVE) == 0 &&
           event_base_foreach_event(base, wait_set_add, set) == 0;
}

bool wait_set_covers(const struct wait_set *set, struct event_base *base)
{
    struct wait_set now;

    return wait_set_copy(&now, base) && now.deadline_us >= set->deadline_us &&
           now.n_fds == set->n_fds &&
           memcmp(now.fds, set->fds, now.n_fds * sizeof *now.fds) == 0;
}

void wait_set_wait(const struct wait_set *set, int interrupt)
{
    struct pollfd fds[1 + WAIT_SET_FDS] = {{.fd = interrupt, .events = POLLIN}};
    const int64_t left_us = set->deadline_us - wait_set_now_us();
    eventfd_t count;

    memcpy(fds + 1, set->fds, set->n_fds * sizeof *fds);
    if (left_us > 0) (void)poll(fds, 1 + set->n_fds, (int)((left_us + 999) / 1000));
    if (fds[0].revents) (void)eventfd_read(interrupt, &count);
}
