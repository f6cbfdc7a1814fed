/* SPDX-License-Identifier: MIT */
/*
 * Write order: the policy that chooses among the scheduler's waiting tickets.
 *
 * order_arrival.c is the default, and order_any.c implements -write-order=any. Both are pure.
 */
#ifndef CORE_NODE_WRITE_SCHEDULER_WRITE_ORDER_H
#define CORE_NODE_WRITE_SCHEDULER_WRITE_ORDER_H

#include "core/node/write_scheduler/write_costs.h"
#include "core/node/write_scheduler/write_window.h"

/* The scheduler's state, which a policy only reads. */
struct write_backlog {
    struct list waiting; /* tickets, by arrival */
    uint64_t work_us;    /* their cost at the last review */
    ticket_status_fn *status;
    struct write_costs costs;
    struct write_window window;
};

struct write_order {
    /* Returns the `order` of the other calls, for free(). NULL: no memory. */
    void *(*create)(const struct write_backlog *backlog);
    void (*added)(void *order, struct ticket *t, bool new_flow);
    /* The next ticket for the log. At least one is waiting. */
    struct ticket *(*choose)(void *order, uint64_t now_ms);
    /* One of these two follows each removal from `waiting`. overtakes: t was not the first. */
    void (*admitted)(void *order, struct ticket *t, bool overtakes, uint64_t now_ms);
    void (*removed)(void *order, struct ticket *t);

    /* The rest may be NULL. A review reports each ticket that is abandoned or kept, and then its
     * end. work_us is the cost of the tickets up to t. */
    void (*abandoned)(void *order, const struct ticket *t, uint64_t now_ms);
    void (*kept)(void *order, const struct ticket *t, uint64_t work_us, uint64_t now_ms);
    void (*reviewed)(void *order, uint64_t now_ms);
    void (*applied)(void *order, const struct window_entry *entry, uint32_t took_us);
};

extern const struct write_order order_arrival, order_any;

/* In the default order: whether a ticket of later_user must wait for one of earlier_user. */
bool arrival_must_wait(uint64_t later_user, uint64_t earlier_user);

#endif
