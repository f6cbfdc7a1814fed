/* SPDX-License-Identifier: MIT */
/*
 * Runner: drives an event loop, and runs other threads' tasks inline between two turns.
 *
 * Waking a thread costs more than a short statement does. Code that would wake one calls
 * runner_defer() instead, and the runner executes the task itself after the turn.
 *
 * A task can turn out to be slow or to block. After at most RUNNER_STALL_MS, a standby thread
 * takes over the event loop, and the original thread exits when its task ends. Repeated stalls
 * suspend inline execution. The loop must therefore not depend on thread identity.
 */
#ifndef CORE_BASE_RUNNER_H
#define CORE_BASE_RUNNER_H

#include <stdbool.h>
#include <stddef.h>

#include "core/base/err.h"

enum { RUNNER_STALL_MS = 2 };

struct runner;

/* What a turn allows to run inline. Each level includes the earlier ones. */
enum runner_level {
    RUNNER_STOP,   /* the loop has ended */
    RUNNER_NONE,   /* nothing */
    RUNNER_SHARED, /* tasks that gain nothing from batching: reads */
    RUNNER_ALONE   /* the loop serves a single client: writes too */
};

struct runner_options {
    const char *name;   /* of its threads; static */
    size_t stack_bytes; /* enough for any task */
    /* One turn of the loop. It must not block while runner_pending() is above zero. */
    enum runner_level (*turn)(void *owner);
    void *owner;
};

/* The threads receive no asynchronous signals. */
MUST_USE enum err runner_start(struct runner **out, const struct runner_options *o,
                               struct why *why);
/* Wait until a turn has returned RUNNER_STOP. Stalled tasks may still be running. */
void runner_wait(struct runner *r);
/* Wait for stalled tasks as well, and free the runner. NULL is allowed. */
void runner_free(struct runner *r);

/* If run_inline is true the task may do its work on the calling thread. Otherwise it must
 * wake the thread that normally does the work, and must not block. */
typedef void runner_task(void *arg, bool run_inline);

/* Call task(arg) after the current turn or task; identical pending calls are merged. On a
 * thread that drives no loop, or if too many are pending, calls task(arg, false) at once.
 * A turn must not wait for a deferred task, and arg must stay valid until the call. */
void runner_defer(runner_task *task, void *arg, enum runner_level needs);

/* Before a turn waits for something slow: leave the deferred tasks to their own threads.
 * In an inline task it does nothing, because the standby covers a stall there. */
void runner_flush(void);

/* In a turn or an inline task: the number of deferred tasks. */
size_t runner_pending(void);

/* True if the caller is an inline task of owner's loop, whose next turn has not begun. That
 * turn sees all the caller did before this call, so the loop needs no wake-up. */
bool runner_resumes(const void *owner);

#endif
