/* SPDX-License-Identifier: MIT */
/*
 * The switch to the next SQLite, as a pure state machine. succession.md has the protocol.
 *
 * Thread: any.
 */
#ifndef CORE_NODE_DUTIES_SUCCESSION_PLAN_H
#define CORE_NODE_DUTIES_SUCCESSION_PLAN_H

#include <stdbool.h>
#include <stdint.h>

enum succession_state {
    SUCCESSION_WAITING,
    /* Only on the leader. */
    SUCCESSION_PREPARING, /* members flush their queues; the successor tries the schema */
    SUCCESSION_HOLDING,   /* new writes wait, until the logged ones are applied */
    SUCCESSION_PROPOSED,  /* the barrier is in the log */
    /* On every node. */
    SUCCESSION_SAVING,    /* the barrier has committed; a snapshot must reach it */
    SUCCESSION_RECORDING, /* the directory is to name the successor */
    SUCCESSION_SWITCHED,
    SUCCESSION_STATES
};

enum {
    SUCCESSION_ROUND_MS = 5000,  /* for preparing, and again for holding */
    SUCCESSION_PAUSE_MS = 15000, /* after a round that came to nothing */
    SUCCESSION_LINGER_MS = 100   /* for a leader to send the barrier's commit */
};

struct succession_facts {
    bool leads;      /* and has applied all entries of earlier terms */
    bool is_blocked; /* a member is not fit, or the successor has refused the schema */
    bool
        is_prepared; /* all queues are flushed, and the successor has opened the schema */
    bool is_proposed; /* this leader has appended the barrier */
    bool is_reached;  /* the next entry to apply is a committed barrier */
    bool is_saved;    /* a snapshot has all entries before it */
    bool is_missed;   /* the cluster has passed a barrier that this node cannot reach */
    bool is_recorded;
};

struct succession_plan {
    enum succession_state state;
    uint64_t since_ms;
    uint64_t not_before_ms; /* of the next step out of WAITING or SAVING */
};

/* Takes at most one transition. Returns whether it did. */
bool succession_plan_step(struct succession_plan *p, const struct succession_facts *f,
                          uint64_t now_ms);

#endif
