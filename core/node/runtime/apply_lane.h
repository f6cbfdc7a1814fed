/* SPDX-License-Identifier: MIT */
/*
 * Apply lane: runs the applier on the apply thread, and reports progress, failures and corruption
 * to the node loop. At most one report of each kind is in flight.
 *
 * Owner: the runtime. Thread: node loop, unless a function says otherwise.
 */
#ifndef CORE_NODE_RUNTIME_APPLY_LANE_H
#define CORE_NODE_RUNTIME_APPLY_LANE_H

#include "core/node/replica/member.h"

struct apply_lane; /* opaque */
struct lease;

struct apply_lane_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct raft *raft;
    struct member *member;
    struct applier *applier;
    struct blame *blame; /* may be NULL */
    struct heal *heal;
    struct room *room;
    struct loop *loop;
};

/* The caller frees *out, also after an error. */
MUST_USE enum err apply_lane_new(struct apply_lane **out,
                                 const struct apply_lane_options *o, struct why *why);
/* Waiters for the write lease are notified of progress without delay. */
MUST_USE enum err apply_lane_start(struct apply_lane *a, struct lease *lease,
                                   struct why *why);
void apply_lane_free(struct apply_lane *a); /* after lane_stop(); NULL is allowed */

/* Takes the job. It fails with ERR_CLOSED once the lane or the node has stopped. */
void apply_lane_submit(struct apply_lane *a, struct apply_job *job);
/* Pass the applied index to the member. */
void apply_lane_note_progress(struct apply_lane *a);
/* In each turn: request progress reports only while something waits for them. */
void apply_lane_watch_progress(struct apply_lane *a);

/* Any thread, for the rest. */
void apply_lane_report_corruption(struct apply_lane *a, const char *what);
struct lane *apply_lane_queue(const struct apply_lane *a);
/* When the running batch began; 0 while idle. */
const _Atomic uint64_t *apply_lane_busy_since_ns(const struct apply_lane *a);
/* The time from proposal to apply of the newest entry, or the running batch's time if longer. */
uint64_t apply_lane_lag_ns(const struct apply_lane *a);

#endif
