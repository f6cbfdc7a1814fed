/* SPDX-License-Identifier: MIT */
/* A request's place in the write scheduler (core/node/write_scheduler/scheduler.h). */
#ifndef CORE_FSM_REQUEST_TICKET_H
#define CORE_FSM_REQUEST_TICKET_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/list.h"

/* Values of ticket.user that stand for no single user. Others are hashes of names, or 0. */
enum {
    TICKET_NODE = 1, /* the node's own entries, and a COMMIT under the write lease */
    TICKET_LAUNCHER, /* rqlite-run's writes to its own tables */
    TICKET_SHARED    /* a batch of queued writes, which may be from any users */
};

struct ticket {
    /* Set before scheduler_add(). */
    uint64_t user;
    uint64_t shape;       /* equal for writes that probably take equally long */
    uint64_t pipeline;    /* if not 0, tickets with the same value keep their order */
    uint64_t received_ms; /* before any wait for the write lease */

    /* The scheduler's. */
    struct list by_arrival;
    uint64_t arrival_ms, serial;
    uint32_t cost_us;
    uint16_t flow;
    bool skipped;                  /* it must never be applied */
    struct list of_user, in_heads; /* order_arrival.c, as the next two */
    uint64_t position, turn_us;
};

enum ticket_demand {
    TICKET_WANTED,
    TICKET_LEFT, /* its client has probably given up: dropped in a backlog */
    TICKET_GONE, /* its client certainly has: also dropped behind a long write */
    TICKET_VOID  /* cancelled or expired: always dropped */
};

struct ticket_status {
    enum ticket_demand demand;
    bool skippable;
    uint32_t timeout_ms; /* as its client has stated it; 0: none */
};

typedef struct ticket_status ticket_status_fn(const struct ticket *t, uint64_t now_ms);

static inline struct ticket *ticket_of(struct list *by_arrival)
{
    return LIST_ITEM(by_arrival, struct ticket, by_arrival);
}

#endif
