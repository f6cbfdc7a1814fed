/* SPDX-License-Identifier: MIT */
/*
 * Pace of the write queue: limits a batch by its estimated time to apply.
 *
 * A batch is one log entry, and all other writes wait for it. The leader reports how long each
 * batch took, which corrects the estimates for the shapes of SQL in it. Estimates only choose the
 * size of batches, so a wrong one never changes a result.
 *
 * Pure. A zeroed struct is ready for use.
 */
#ifndef GATEWAY_RQLITE_QUEUE_PACE_H
#define GATEWAY_RQLITE_QUEUE_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { QUEUE_PACE_SLOTS = 1021 };

struct queue_pace {
    /* Per statement, by shape; 0: not measured. Shapes that collide share an estimate. */
    uint64_t statement_ns[QUEUE_PACE_SLOTS];
    uint64_t overhead_ns; /* the least that round trips and syncs have added to a batch */
    uint64_t batch_ns;    /* estimate for the current batch */
    /* While batches are full, new shapes are expected to cost as much as the previous ones. */
    uint64_t novel_ns, next_novel_ns; /* per request */
    size_t novel_shapes;              /* in the current batch */
    bool full;
};

struct queue_cost { /* of one request */
    uint64_t shape; /* a hash of its SQL without the values */
    size_t statements;
    uint64_t estimate_ns; /* set by queue_pace_add() */
};

void queue_pace_begin(struct queue_pace *p);

/* Adds a request to the current batch, or returns false if that would take too long. The first
 * request always fits. */
bool queue_pace_add(struct queue_pace *p, struct queue_cost *cost);

/* Call for each request of a batch whose response came after elapsed_ns. apply_ns is 0 if the
 * leader did not report it, as after a retry. elapsed_ns is 0 if the batch may have
 * waited for other writes. */
void queue_pace_learn(struct queue_pace *p, const struct queue_cost *cost,
                      uint64_t apply_ns, uint64_t elapsed_ns);

#endif
