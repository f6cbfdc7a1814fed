/* SPDX-License-Identifier: MIT */
/*
 * Schedule: decides which background duties run after a turn of the node loop, and when the next
 * turn is due [architecture#duties].
 *
 * A duty runs once at startup, and then after one of its events, a wake-up or its deadline. It
 * must tolerate running at any other time too.
 *
 * Owner: the runtime. Thread: node loop only.
 */
#ifndef CORE_NODE_SCHEDULE_SCHEDULE_H
#define CORE_NODE_SCHEDULE_SCHEDULE_H

#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct clock;
struct raft_message;
struct schedule; /* opaque */

#define SCHEDULE_NEVER UINT64_MAX
enum { SCHEDULE_DUTIES_MAX = 32 };

enum duty_event {
    ON_TURN = 1 << 0,
    ON_TURN_WHILE_PENDING = 1 << 1, /* every turn, for as long as it has a deadline */
    ON_LEADER = 1 << 2,             /* another leader, or none */
    ON_CONFIG = 1 << 3
};

enum duty_phase {
    BEFORE_PUBLISH, /* may append entries; repeated until the loop has synced its own */
    AFTER_PUBLISH
};

/* Returns the next deadline, or SCHEDULE_NEVER. */
typedef uint64_t duty_run(void *self, uint64_t now_ms);

struct duty {
    const char *name;
    void *self;
    enum duty_phase phase;
    unsigned events;
    /* All are optional. */
    duty_run *run;
    void (*seal)(void *self, struct raft_message *messages, size_t count); /* outgoing */
    void (*receive)(void *self, const struct raft_message *m); /* before Raft sees it */
    void (*destroy)(void *self); /* the schedule owns self */
};

/* Every duty also runs each sweep_ms (0 = never), which bounds the delay from a missed wake-up.
 * Returns NULL when out of memory. */
struct schedule *schedule_new(uint64_t sweep_ms);
void schedule_free(struct schedule *s); /* NULL is allowed */

/* Copy the table, in running order. Call once. A row whose self is NULL is skipped. If it also has
 * destroy, its constructor has failed, and the result is ERR_NOMEM. */
MUST_USE enum err schedule_set_duties(struct schedule *s, const struct duty *table,
                                      size_t count, struct why *why);

/* The duties run in this turn, or else the timer is due at once. A duty cannot trigger itself:
 * it returns a deadline instead. */
void schedule_raise(struct schedule *s, unsigned events);
void schedule_wake(struct schedule *s, duty_run *run);

/* Each duty gets a fresh time, which is never behind one that an earlier duty has stored. */
void schedule_run(struct schedule *s, enum duty_phase phase, const struct clock *clock);
void schedule_seal(struct schedule *s, struct raft_message *messages, size_t count);
void schedule_receive(struct schedule *s, const struct raft_message *m);

/* The time to set the timer to, or SCHEDULE_NEVER if it is set early enough already. An early
 * timer costs one idle turn, which is cheaper than moving it in every turn. */
uint64_t schedule_arm_timer(struct schedule *s);
void schedule_timer_fired(struct schedule *s);

#endif
