/* SPDX-License-Identifier: MIT */
/*
 * Write order: each user's writes keep their order, and users take turns
 * [write-scheduling#arrival-order].
 *
 * Pure.
 */
#ifndef CORE_NODE_WRITE_SCHEDULER_ORDER_ARRIVAL_H
#define CORE_NODE_WRITE_SCHEDULER_ORDER_ARRIVAL_H

#include "core/fsm/request/ticket.h"

enum { ARRIVAL_USERS = 251 };

struct arrival {
    struct list heads; /* the oldest ticket of each user */
    uint64_t last_position;
    uint64_t turn_us; /* virtual time: the latest turn that was taken */
    /* For a user that returns. A collision costs one turn. */
    uint64_t next_turn_us[ARRIVAL_USERS];
};

void arrival_init(struct arrival *a);
void arrival_added(struct arrival *a, struct ticket *t);

/* The next ticket for the log, given the oldest one that waits. */
struct ticket *arrival_choose(const struct arrival *a, struct ticket *oldest,
                              uint64_t now_ms);

/* Each ticket leaves through one of these. */
void arrival_admitted(struct arrival *a, struct ticket *t);
void arrival_removed(struct arrival *a, struct ticket *t);

/* Whether a ticket of later_user must wait for one of earlier_user. */
bool arrival_must_wait(uint64_t later_user, uint64_t earlier_user);

#endif
