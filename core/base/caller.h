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
 * time of its request has not waited: it may have closed only its sending side. */
enum { CALLER_NOTICE_MS = 200 };

enum caller_state {
    CALLER_WAITS,
    CALLER_UNKNOWN, /* it may have moved on, or may still want the response */
    CALLER_LEFT     /* it waited and then closed; in a backlog, its request may be dropped */
};

struct caller {
    _Atomic uint8_t state; /* enum caller_state; any thread */

    /* Node thread only. */
    bool shutting_down; /* the server has cancelled the request, not the client */
    uint64_t until_ms;  /* if not 0, CALLER_WAITS says nothing about later times */
    uint64_t pipeline;  /* if not 0, requests with the same value keep their order */
};

static inline enum caller_state caller_state(const struct caller *c)
{
    return c ? (enum caller_state)atomic_load_explicit(&c->state, memory_order_relaxed)
             : CALLER_UNKNOWN;
}

#endif
