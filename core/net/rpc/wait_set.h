/* SPDX-License-Identifier: MIT */
/*
 * Wait set: a copy of the descriptors and the earliest timeout that an event base waits for.
 *
 * libevent cannot release a base while it blocks. A thread that waits on this copy instead
 * leaves the base free for other threads to use.
 */
#ifndef CORE_NET_RPC_WAIT_SET_H
#define CORE_NET_RPC_WAIT_SET_H

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct event_base;

enum { WAIT_SET_FDS = 48 }; /* poll() takes longer for more than a wake-up would */

struct wait_set {
    struct pollfd fds[WAIT_SET_FDS];
    size_t n_fds;
    int64_t deadline_us;
};

/* False if the base has too many descriptors, or callbacks that are ready to run. */
bool wait_set_copy(struct wait_set *set, struct event_base *base);

/* True if waiting on set still notices every event of the base in time. */
bool wait_set_covers(const struct wait_set *set, struct event_base *base);

/* Block until an event may be ready or the eventfd interrupt is signalled, and reset the
 * latter. Does not touch the base. */
void wait_set_wait(const struct wait_set *set, int interrupt);

#endif
