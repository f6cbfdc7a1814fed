/* SPDX-License-Identifier: MIT */
/*
 * Write costs: estimates how long a write takes to apply [write-scheduling#estimates].
 *
 * A flow is one user's writes of one shape. Other modules index their own tables by flow.
 *
 * Pure. A zeroed struct is ready for use.
 */
#ifndef CORE_NODE_WRITE_SCHEDULER_WRITE_COSTS_H
#define CORE_NODE_WRITE_SCHEDULER_WRITE_COSTS_H

#include "core/fsm/request/ticket.h"

enum { COSTS_FLOWS = 512, COSTS_SHAPES = 251 };

struct estimate {
    uint32_t cost_us, samples;
    uint64_t fresh_until_ms;
};

struct write_costs {
    struct cost_flow {
        uint64_t key, shape, last_serial;
        struct estimate estimate;
        bool probing; /* one was admitted since the last measurement */
    } flows[COSTS_FLOWS];
    struct cost_shape { /* of all users */
        uint64_t shape;
        struct estimate estimate;
    } shapes[COSTS_SHAPES];
    struct estimate novel; /* of the first write of any shape */
};

/* Set t->flow. True if the flow is new: it replaces an old one, and inherits its tickets. */
bool costs_assign_flow(struct write_costs *c, struct ticket *t);
void costs_admitted(struct write_costs *c, uint16_t flow);
void costs_applied(struct write_costs *c, uint16_t flow, uint32_t took_us,
                   uint64_t now_ms);

uint32_t costs_measured_us(const struct write_costs *c, uint16_t flow); /* 0: unknown */
/* Without a fresh measurement, this errs on the high side. */
uint32_t costs_expected_us(const struct write_costs *c, uint16_t flow, uint64_t now_ms);

#endif
