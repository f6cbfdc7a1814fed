/* SPDX-License-Identifier: MIT */
/*
 * loop: a lane (core/base/lane.h) whose thread also runs an event loop, on which
 * connections live, and timers of others.
 *
 * Owner: its thread, except where noted.  Before loop_start(), and after loop_end(), whoever
 * has made it.
 */
#ifndef CORE_NET_LOOP_H
#define CORE_NET_LOOP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/mailbox.h"

struct event_base;
struct loop; /* opaque */

struct loop_options {
    const char *name;   /* of its thread; static */
    size_t stack_bytes; /* 0 = the system's default */
    /* All that has come by loop_post(), or in the box shared, oldest first: for each
     * m->deliver(m, owner) is to be called. */
    void (*on_mail)(void *owner, struct mail *mail);
    void (*on_time)(void *owner);    /* loop_wake_in() */
    void (*on_settled)(void *owner); /* loop_settle() */
    void *owner;
    struct mailbox *shared; /* borrowed; with use_fd.  Others may take from it, too */
};

/* From now on mail can be posted, and connections made on its event_base. */
MUST_USE enum err loop_new(struct loop **out, const struct loop_options *o,
                           struct why *why);
struct event_base *loop_base(struct loop *l);
MUST_USE enum err loop_start(struct loop *l, struct why *why);

/* Any thread.  False after loop_close(): the mail stays the caller's. */
MUST_USE bool loop_post(struct loop *l, struct mail *m);
/* The same, but a runner wakes the loop once per turn, or delivers the mail inline
 * (core/base/runner.h). */
MUST_USE bool loop_post_in_turn(struct loop *l, struct mail *m);
/* As loop_post(), from another thread, which waits until m has been delivered. */
MUST_USE bool loop_call(struct loop *l, struct mail *m);

/* Have on_time() called once, in so many ms; what was asked for before counts no more. */
void loop_wake_in(struct loop *l, uint64_t ms);
/* Have on_settled() called once, when all that has happened by now has been handled. */
void loop_settle(struct loop *l);

/* Have last delivered, and end the thread after that turn.  From another thread, which waits.
 * False: it was never started, or has ended. */
bool loop_end(struct loop *l, struct mail *last);
/* After that.  Take no more mail: what came too late is the caller's now. */
struct mail *loop_close(struct loop *l);
/* NULL is allowed. */
void loop_free(struct loop *l);

#endif
