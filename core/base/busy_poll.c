/* SPDX-License-Identifier: MIT */
#include "core/base/busy_poll.h"

#include "core/base/clock.h"

enum { BACKOFF_MAX = 1023 };

bool busy_poll(struct busy_poll *p, uint64_t limit_us, bool (*ready)(void *arg),
               void *arg)
{
    if (p->skips > 0) {
        p->skips--;
        return false;
    }
    const uint64_t end_ns = clock_mono_ns(clock_real()) + limit_us * 1000;
    do {
        if (ready(arg)) {
            p->backoff /= 2;
            return true;
        }
    } while (clock_mono_ns(clock_real()) < end_ns);
    p->skips = p->backoff;
    if (p->backoff < BACKOFF_MAX) p->backoff = 2 * p->backoff + 1;
    return false;
}
