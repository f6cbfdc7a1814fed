/* SPDX-License-Identifier: MIT */
/*
 * Adaptive busy polling: wait briefly for an event without sleeping.
 *
 * When the other side is local and fast, sleeping and waking take longer than the wait itself.
 * After each miss, twice as many calls skip polling, so slow or absent peers cost almost no CPU.
 *
 * Thread: one at a time.
 */
#ifndef CORE_BASE_BUSY_POLL_H
#define CORE_BASE_BUSY_POLL_H

#include <stdbool.h>
#include <stdint.h>

struct busy_poll { /* starts zeroed */
    unsigned backoff, skips;
};

/* Call ready(arg) until it returns true or limit_us has passed, and return its last result.
 * While backing off, returns false without calling it. */
bool busy_poll(struct busy_poll *p, uint64_t limit_us, bool (*ready)(void *arg),
               void *arg);

#endif
