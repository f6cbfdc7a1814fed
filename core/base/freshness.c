/* SPDX-License-Identifier: MIT */
#include "core/base/freshness.h"

#include <limits.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "core/base/clock.h"

bool freshness_read_index(const struct freshness *f, uint64_t now_ms, uint64_t *index)
{
    /* In the opposite order of the stores, so that seen is at least as new as the lease. */
    if (now_ms >= f->until_ms) return false;
    *index = f->seen;
    return true;
}

bool freshness_await(const struct freshness *f, uint64_t index, uint32_t timeout_ms)
{
    if (f->applied >= index) return true;
    const uint64_t end_ns = clock_mono_ns(clock_real()) + timeout_ms * UINT64_C(1000000);
    const struct timespec end = {.tv_sec = (time_t)(end_ns / 1000000000),
                                 .tv_nsec = (long)(end_ns % 1000000000)};

    for (;;) {
        const uint32_t wake = f->wake;

        if (f->applied >= index) return true;
        if (clock_mono_ns(clock_real()) >= end_ns) return false;
        syscall(SYS_futex, &f->wake, FUTEX_WAIT_BITSET, wake, &end, NULL,
                FUTEX_BITSET_MATCH_ANY);
    }
}

void freshness_set_lease(struct freshness *f, uint64_t seen, uint64_t until_ms)
{
    /* A store would evict the line from the readers' caches. */
    if (f->seen != seen) f->seen = seen;
    if (f->until_ms != until_ms) f->until_ms = until_ms;
}

void freshness_set_applied(struct freshness *f, uint64_t index, uint64_t time_ns)
{
    f->time_ns = time_ns;
    f->applied = index;
    f->wake++;
    syscall(SYS_futex, &f->wake, FUTEX_WAKE, INT_MAX, NULL, NULL, 0);
}

void freshness_withdraw(struct freshness *f)
{
    f->until_ms = 0;
    f->generation++;
}
