/* SPDX-License-Identifier: MIT */
/*
 * What is in transit on a server's connection, in terms that fit every protocol.
 *
 * A connection embeds a struct traffic. A higher layer may attach one observer, which polls it.
 * Requests are identified by numbers that are not 0.
 *
 * Thread: the connection's.
 */
#ifndef CORE_BASE_TRAFFIC_H
#define CORE_BASE_TRAFFIC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct traffic;

struct traffic_state {
    int fd;
    uint64_t queued,
        written; /* all output so far, and the part that the socket has taken */
    /* Of the requests that have partly arrived; later ones have higher numbers. 0: none. */
    uint64_t oldest_upload, newest_upload;
};

struct traffic_ops {
    void (*inspect)(struct traffic *t, struct traffic_state *out);
    /* The bytes of the request's response that were queued so far. False: no more follow. */
    bool (*response)(struct traffic *t, uint64_t request, uint64_t *bytes);
};

struct traffic_observer {
    void (*on_input)(struct traffic_observer *o);
    void (*on_close)(struct traffic_observer *o); /* the last call */
};

struct traffic {
    const struct traffic_ops *ops;
    struct traffic_observer *observer; /* may be NULL */
};

static inline void traffic_note_input(struct traffic *t)
{
    if (t->observer) t->observer->on_input(t->observer);
}

static inline void traffic_close(struct traffic *t)
{
    if (t->observer) t->observer->on_close(t->observer);
    t->observer = NULL;
}

#endif
