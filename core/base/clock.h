/* SPDX-License-Identifier: MIT */
/*
 * clock: where time comes from.  A function table, so that the simulator can supply its
 * own.
 */
#ifndef CORE_BASE_CLOCK_H
#define CORE_BASE_CLOCK_H

#include <pthread.h>
#include <stdint.h>

struct clock {
    uint64_t (*mono_ns)(const struct clock *c); /* never runs backwards, any origin */
    uint64_t (*wall_ns)(const struct clock *c); /* since 1970 UTC; may jump */
    /* As mono_ns, but it also runs while the machine is suspended. Only for read leases. */
    uint64_t (*boot_ns)(const struct clock *c);
};

/* The machine's clocks.  Static, any thread. */
const struct clock *clock_real(void);

/* Milliseconds of the same kind of clock as clock_real()'s, some old, at a tenth of the
 * price: for what is asked once for each row. */
uint64_t clock_coarse_ms(void);

static inline uint64_t clock_mono_ns(const struct clock *c)
{
    return c->mono_ns(c);
}
static inline uint64_t clock_wall_ns(const struct clock *c)
{
    return c->wall_ns(c);
}
static inline uint64_t clock_boot_ns(const struct clock *c)
{
    return c->boot_ns(c);
}

/* Of clock_real(), for who needs no other. */
static inline uint64_t clock_real_ms(void)
{
    return clock_mono_ns(clock_real()) / 1000000;
}

/* As pthread_cond_init(), for waits until a time of CLOCK_MONOTONIC. */
void clock_cond_init(pthread_cond_t *cond);

#endif
