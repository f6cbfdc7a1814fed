/* SPDX-License-Identifier: MIT */
/*
 * timers: what core/cluster/membership and core/cluster/router ask of libevent, on a simulated loop.
 *
 * libevent has a struct event, and so has the simulator: timers.c knows the one, lanes.c the
 * other.
 */
#ifndef TESTS_SIM_TIMERS_H
#define TESTS_SIM_TIMERS_H

#include <stdint.h>

struct timer;

/* base: of loop_base(). */
struct timer *timer_new(void *base, void (*run)(void *arg), void *arg);
void timer_free(struct timer *t);
void timer_set(struct timer *t, uint64_t ms); /* of the host's clock */
void timer_stop(struct timer *t);

#endif
