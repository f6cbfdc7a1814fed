/* SPDX-License-Identifier: MIT */
/*
 * Placement: moves leadership to the voter that serves best [networks#where-the-leader-runs].
 *
 * Each follower reports its priority, its disk's speed, its backlog and its health. The leader passes
 * these facts to handover.h, and starts the transfer that it chooses. While the leader still works,
 * that waits until clients would lose nothing.
 *
 * A node that has lost leadership does not claim it for a while. That hold-down is kept by the node
 * itself, so it outlasts the next leader.
 *
 * Owner: the schedule. Thread: node loop only.
 */
#ifndef CORE_NODE_DUTIES_PLACEMENT_H
#define CORE_NODE_DUTIES_PLACEMENT_H

#include <stddef.h>
#include <stdint.h>

struct placement; /* opaque */
struct raft_message;

struct placement_options { /* all borrowed */
    const struct node_options *node;
    struct node_state *state;
    struct raft *raft;
    const struct member *member;
    struct applier *applier;
    struct verdict_table *verdicts;
    struct readers *const *readers; /* points to NULL until the node has started */
    const struct heal *heal;
    struct room *room;
    struct auto_transfer *transfer;
    struct serve *serve;
};

/* Release it with free(). Returns NULL when out of memory. */
struct placement *placement_new(const struct placement_options *o);

/* Hands over at once if this leader needs a repair or cannot store writes. Otherwise it is cheap. */
void placement_check_faults(struct placement *p, uint64_t now_ms);

/* The duty (schedule.h). */
uint64_t placement_run(void *placement, uint64_t now_ms);
void placement_seal(void *placement, struct raft_message *messages, size_t count);
void placement_receive(void *placement, const struct raft_message *m);

#endif
