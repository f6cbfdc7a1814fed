/* SPDX-License-Identifier: MIT */
/*
 * chore: a thread for what a running node does of its own accord, and which may wait for
 * disks and for strangers as long as it likes.  Nothing waits for it, not even the end of the
 * process.
 */
#ifndef CORE_CHORES_CHORE_H
#define CORE_CHORES_CHORE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/fsm/request/request.h"

struct logger;
struct metrics;
struct node;
struct serve;

struct chore {
    struct node *node; /* borrowed, as the next two */
    struct logger *logger;
    struct metrics *metrics;
    atomic_bool stop; /* for stores, too */

    pthread_mutex_t lock; /* of what follows, and of what its owner shows in /status */
    pthread_cond_t changed;
    struct request *asked; /* and not settled yet */
    void (*run)(void *arg);
    void *arg;
    pthread_t thread;
    bool started, ended, woken;
};

struct chore_request {
    union {
        struct request base;
        struct request_backup backup;
        struct request_load load;
        struct request_query query;
        struct request_snapshot snapshot;
    };
    struct chore *chore; /* chore_ask()'s */
};

void chore_init(struct chore *c, struct logger *logger, struct metrics *metrics);
void chore_fini(struct chore *c); /* once chore_join() has said so */

/* --- its owner's thread ----------------------------------------------------------- */

/* Again after chore_join().  name: static. */
MUST_USE enum err chore_start(struct chore *c, const char *name, void (*run)(void *arg),
                              void *arg, struct why *why);
void chore_stop(struct chore *c); /* returns at once */
/* False: it has not ended within so long, and nothing that it uses may be freed. */
bool chore_join(struct chore *c, uint64_t ms);

/* --- the chore's own thread ------------------------------------------------------- */

uint64_t chore_now_ns(void);

/* False: it is to stop. */
bool chore_sleep(struct chore *c, uint64_t ns);
/* As long, or until any thread has called chore_wake(), also before. */
void chore_doze(struct chore *c, uint64_t ns);
void chore_wake(struct chore *c);

/* Give r to the node by how(), and wait until it is settled; chore_stop() cancels it. */
MUST_USE enum err chore_ask(struct chore *c,
                            void (*how)(struct serve *, struct request *),
                            struct chore_request *r, struct why *why);

#endif
