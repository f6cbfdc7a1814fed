/* SPDX-License-Identifier: MIT */
#include "core/base/clock.h"

#include <time.h>

static uint64_t clock_now_ns(clockid_t which)
{
    struct timespec t;

    clock_gettime(which, &t);
    if (t.tv_sec < 0) return 0; /* a clock that was set to before 1970 */
    return (uint64_t)t.tv_sec * 1000000000U + (uint64_t)t.tv_nsec;
}

static uint64_t clock_real_mono_ns(const struct clock *c)
{
    (void)c;
    return clock_now_ns(CLOCK_MONOTONIC);
}

static uint64_t clock_real_wall_ns(const struct clock *c)
{
    (void)c;
    return clock_now_ns(CLOCK_REALTIME);
}

static uint64_t clock_real_boot_ns(const struct clock *c)
{
    (void)c;
    return clock_now_ns(CLOCK_BOOTTIME);
}

const struct clock *clock_real(void)
{
    static const struct clock real = {.mono_ns = clock_real_mono_ns,
                                      .wall_ns = clock_real_wall_ns,
                                      .boot_ns = clock_real_boot_ns};
    return &real;
}

uint64_t clock_coarse_ms(void)
{
    return clock_now_ns(CLOCK_MONOTONIC_COARSE) / 1000000;
}

void clock_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;

    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attr);
    pthread_condattr_destroy(&attr);
}
