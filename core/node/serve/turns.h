/* SPDX-License-Identifier: MIT */
/*
 * turns: a few requests at a time, of which no user (job.who) has all [A8].  The others wait:
 * first comes the user who has the fewest, and of each the oldest request.
 *
 * For what holds much memory while it runs.  Any thread.
 */
#ifndef CORE_NODE_TURNS_H
#define CORE_NODE_TURNS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct request;

enum { TURNS_AT_ONCE = 4, TURNS_EACH = TURNS_AT_ONCE - 1 };

struct turns {
    pthread_mutex_t lock; /* guards the next */
    unsigned taken;
    uint64_t by[TURNS_AT_ONCE];   /* whose they are */
    struct request *first, **end; /* that wait; by their next */
};

void turns_init(struct turns *t);
void turns_fini(struct turns *t);

/* Is it the request's turn?  Else it is kept until turns_end() gives it back. */
bool turns_take(struct turns *t, struct request *c);

bool turns_are_taken(struct turns *t); /* by any request */

/* A request of that user has had its turn.  Whose it is now; NULL: of none that waits. */
struct request *turns_end(struct turns *t, uint64_t who);

#endif
