/* SPDX-License-Identifier: MIT */
/*
 * Subscriber: runs a change subscription as an event stream on the HTTP port.
 *
 * Thread: the exchange's. Batches from files are read and encoded off the event loop [A8].
 */
#ifndef GATEWAY_COMMON_SUBSCRIBER_H
#define GATEWAY_COMMON_SUBSCRIBER_H

#include "core/fsm/changes/subscription.h"
#include "gateway/common/events.h"

struct subscriber {                       /* in the exchange's arena */
    struct events events;                 /* first */
    void (*encode)(struct subscriber *s); /* the batch, even a failed one, into out */
    void (*send)(struct subscriber *s);   /* NULL = send all of out */
    const char *no_memory;                /* the protocol's error text */
    struct aside aside;
    bool ended;
    bool reading; /* the aside thread owns the fields below and the encoder's state */
    struct subscription changes;
    struct buf out;
};

/* For struct events_ops. */
void subscriber_turn(struct events *events);
void subscriber_end(struct events *events);

#endif
