/* SPDX-License-Identifier: MIT */
/*
 * Intake: keeps a user's writes in order while reader threads classify some of them.
 *
 * Only a reader can tell whether a REQUEST_MIXED writes, and readers finish in any order. So a
 * write waits here for the earlier requests of its user to be classified. Reads never wait.
 * The front ends' limits on requests bound the queues.
 *
 * Thread: any. Callbacks run without a lock, one at a time for each user.
 */
#ifndef CORE_NODE_SERVE_INTAKE_H
#define CORE_NODE_SERVE_INTAKE_H

#include <pthread.h>

#include "core/fsm/request/request.h"

enum { INTAKE_QUEUES = 31 }; /* users may share one */

struct intake {
    struct intake_queue {
        pthread_mutex_t lock;
        struct list requests; /* linked by ticket.by_arrival */
        atomic_size_t n;      /* including one whose callback is running */
        bool draining;
    } queues[INTAKE_QUEUES];
};

void intake_init(struct intake *in);
void intake_fini(struct intake *in);

/* If true, a write need not enter. */
bool intake_is_clear(struct intake *in, const struct request *c);
/* Take a place. Exactly one of the next two must follow. */
void intake_enter(struct intake *in, struct request *c);
void intake_leave(struct intake *in, struct request *c);
/* Call resume(c, c->owner) in its turn: now, or later on another thread. */
void intake_proceed(struct intake *in, struct request *c,
                    void (*resume)(struct request *c, void *owner));

#endif
