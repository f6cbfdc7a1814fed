/* SPDX-License-Identifier: MIT */
/*
 * What a server knows about whether a client still waits for its response.
 *
 * The protocol that received the request owns this, and keeps it until the request is done.
 * Zero-initialized, it describes a client that waits on a connection to this node.
 */
#ifndef CORE_BASE_CALLER_H
#define CORE_BASE_CALLER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* The time allowed for noticing that a connection has closed. A client that closes within this
 * time of its request has not waited, so it has not given up. */
enum { CALLER_NOTICE_MS = 200 };

/* A caller.until_ms that precedes every request. */
enum { CALLER_UNCONFIRMED_MS = 1 };

enum caller_state {
    CALLER_WAITS,
    CALLER_UNKNOWN, /* it may have moved on, or may still want the response */
    CALLER_LEFT /* it waited and then closed; in a backlog, its request may be dropped */
};

struct caller {
    _Atomic uint8_t state; /* enum caller_state; any thread */
    /* If not 0, CALLER_WAITS says nothing about later times. Monotonic; any thread. */
    _Atomic uint64_t until_ms;
    /* A cancel does not drop its write: the client closed without waiting, or the server is
     * shutting down. Set it before the cancel; any thread. */
    atomic_bool detached;

    /* Set before the request is submitted; then node thread only. */
    uint32_t timeout_ms;     /* as the client has stated it; 0: none */
    uint32_t extra_timeouts; /* to allow for earlier requests of its connection */
    bool
        sequential; /* in a pipeline: the client sends nothing that relies on this request */
    uint64_t pipeline; /* if not 0, requests with the same value keep their order */
};

static inline enum caller_state caller_state(const struct caller *c)
{
    return c ? (enum caller_state)atomic_load_explicit(&c->state, memory_order_relaxed)
             : CALLER_UNKNOWN;
}

static inline void caller_set_timeout(struct caller *c, uint64_t timeout_ns)
{
    const uint64_t ms = timeout_ns / 1000000;

    c->timeout_ms = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

/* The latest time, up to at_ms, for which CALLER_WAITS holds. */
static inline uint64_t caller_present_ms(const struct caller *c, uint64_t at_ms)
{
    const uint64_t until_ms = c->until_ms;

    return until_ms && until_ms < at_ms ? until_ms : at_ms;
}

#endif
