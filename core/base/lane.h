/* SPDX-License-Identifier: MIT */
/*
 * lane: a queue of mail that one thread at a time takes [architecture#threads].
 *
 * What runs on a lane owns its data and needs no locks.  It does not know which thread
 * that is: here each lane has one of its own, in the simulator a turn is an event, and in
 * tests/unit/node/runtime/test_own_turns.c whoever posts to an idle lane runs its turn.
 */
#ifndef CORE_BASE_LANE_H
#define CORE_BASE_LANE_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/mailbox.h"

struct lane; /* opaque */

enum { LANE_NO_MATTER = -1 };

struct lane_options {
    const char *name;   /* of its thread; static */
    size_t stack_bytes; /* 0 = the system's default */
    /* All that has come since the last turn, oldest first, linked by next; it is the turn's
     * now.  NULL: nothing has, but as many ms have passed as the last turn returned.
     * LANE_NO_MATTER: wait for mail. */
    int (*turn)(void *owner, struct mail *mail);
    /* Before the first turn, on that thread; returns the same.  May be NULL. */
    int (*begin)(void *owner);
    void *owner;
};

/* From now on mail can be posted; turns begin with lane_start(). */
MUST_USE enum err lane_new(struct lane **out, const struct lane_options *o,
                           struct why *why);
MUST_USE enum err lane_start(struct lane *l, struct why *why);

/* Any thread.  False after lane_stop(): the mail stays the caller's. */
MUST_USE bool lane_post(struct lane *l, struct mail *m);
/* The same, but a runner may execute the turn inline (runner.h). Only for a started lane
 * that has no begin() and whose turns return LANE_NO_MATTER. */
MUST_USE bool lane_post_in_turn(struct lane *l, struct mail *m);

/* Take no more mail, do what has come, and return when that is done.  Not on the lane
 * itself.  NULL and a lane that was never started are allowed. */
void lane_stop(struct lane *l);
/* Any thread: has lane_stop() begun? */
bool lane_stops(struct lane *l);

/* After lane_stop(); NULL is allowed. */
void lane_free(struct lane *l);

/* Is the caller in a turn of this lane? */
bool lane_is_here(const struct lane *l);

/* CPU time of the thread that runs the current turn; 0 before the first. Only two values
 * from the same turn are comparable. Any thread. */
uint64_t lane_cpu_ns(const struct lane *l);

/* The thread behind a lane or an event loop: runs main(arg), and is joined by the caller;
 * stack_bytes 0: as usual. */
MUST_USE enum err lane_thread(pthread_t *out, const char *name, size_t stack_bytes,
                              void *(*main)(void *arg), void *arg, struct why *why);

#endif
