/* SPDX-License-Identifier: MIT */
#include "gateway/rqlite/queue_pace.h"

#include <sys/param.h>

enum {
    BATCH_NS = 100000000,
    UNMEASURED_NS = BATCH_NS / 5, /* per request */
    /* A short batch may miss the pauses of a CPU quota, and look this many times cheaper. */
    QUOTA_FACTOR = 32,
    NOVEL_SHAPES = 4, /* in one batch, to predict the cost of others */
    STATEMENT_MIN_NS = 1000,
    STATEMENT_MAX_NS = 2000000000,
    /* Only one batch is in flight, so over a long link it must outweigh its round trip. */
    OVERHEADS = 2
};

void queue_pace_begin(struct queue_pace *p)
{
    p->novel_ns = p->full && p->next_novel_ns ? p->next_novel_ns : UNMEASURED_NS;
    p->batch_ns = p->next_novel_ns = p->novel_shapes = 0;
    p->full = false;
}

bool queue_pace_add(struct queue_pace *p, struct queue_cost *cost)
{
    uint64_t each_ns = p->statement_ns[cost->shape % QUEUE_PACE_SLOTS];

    if (cost->statements == 0) return true;
    cost->estimate_ns = each_ns ? each_ns * cost->statements : p->novel_ns;
    p->full = p->batch_ns > 0 &&
              p->batch_ns + cost->estimate_ns > BATCH_NS + OVERHEADS * p->overhead_ns;
    if (p->full) return false;
    p->batch_ns += cost->estimate_ns;
    return true;
}

void queue_pace_learn(struct queue_pace *p, const struct queue_cost *cost,
                      uint64_t apply_ns, uint64_t elapsed_ns)
{
    uint64_t *each_ns = &p->statement_ns[cost->shape % QUEUE_PACE_SLOTS];

    if (cost->statements == 0 || p->batch_ns == 0 || (apply_ns == 0 && *each_ns)) return;
    double share = (double)cost->estimate_ns / (double)p->batch_ns;
    double measured_ns = (double)apply_ns * share / (double)cost->statements;
    double estimate_ns = (double)cost->estimate_ns / (double)cost->statements;

    if (measured_ns * QUOTA_FACTOR > estimate_ns)
        measured_ns = MAX(measured_ns, estimate_ns * 3 / 4);
    if (*each_ns == 0 && ++p->novel_shapes >= NOVEL_SHAPES)
        p->next_novel_ns = MAX((uint64_t)measured_ns * cost->statements, p->novel_ns / 8);
    *each_ns = (uint64_t)MIN(MAX(measured_ns, STATEMENT_MIN_NS), STATEMENT_MAX_NS);
    if (apply_ns > 0 && apply_ns < elapsed_ns &&
        (p->overhead_ns == 0 || elapsed_ns - apply_ns < p->overhead_ns))
        p->overhead_ns = elapsed_ns - apply_ns;
}
