/* SPDX-License-Identifier: MIT */
/* A request's place in the write scheduler (core/node/replica/scheduler.h). */
#ifndef CORE_FSM_REQUEST_TICKET_H
#define CORE_FSM_REQUEST_TICKET_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/list.h"

struct ticket {
    /* Set before scheduler_add(). */
    uint64_t user;
    uint64_t shape;    /* equal for writes that probably take equally long */
    uint64_t pipeline; /* if not 0, tickets with the same value keep their order */

    /* The scheduler's. */
    struct list by_arrival, in_flow;
    struct ticket *successor; /* in its pipeline */
    uint64_t arrival_ms, serial;
    uint32_t cost_us;
    uint16_t flow;
};

#endif
