/* SPDX-License-Identifier: MIT */
/*
 * Load shedding: skips writes whose clients would time out anyway [write-scheduling#skipping].
 *
 * A skipped write is never applied. It stays open here until its client leaves, because an early
 * error would only speed up the retries. A client that stays gets an error, so a false alarm loses
 * no acknowledged write.
 *
 * Pure.
 */
#ifndef CORE_NODE_WRITE_SCHEDULER_SHEDDING_H
#define CORE_NODE_WRITE_SCHEDULER_SHEDDING_H

#include "core/base/departures.h"
#include "core/node/write_scheduler/write_costs.h"
#include "core/node/write_scheduler/write_window.h"

/* The scheduler's state, which shedding only reads. */
struct write_backlog {
    struct list waiting; /* tickets, by arrival */
    uint64_t work_us;    /* their cost at the last review */
    ticket_status_fn *status;
    struct write_costs costs;
    struct write_window window;
};

enum { SHEDDING_USERS = 251 };

struct shedding {
    const struct write_backlog *backlog;
    struct list skipped; /* tickets, linked by by_arrival */
    uint64_t n_skipped;
    struct departures users[SHEDDING_USERS];
    struct shedding_flow {
        /* A departure that is noticed late inflates the longest wait, but hardly the average. */
        struct departures longest, average;
        uint64_t spared_until_ms;
    } flows[COSTS_FLOWS];
};

void shedding_init(struct shedding *s, const struct write_backlog *backlog);
void shedding_reset_flow(struct shedding *s, uint16_t flow);
void shedding_note_departure(struct shedding *s, const struct ticket *t, uint64_t now_ms);

/* Whether to skip a ticket that would be admitted now. */
bool shedding_is_hopeless(const struct shedding *s, const struct ticket *t,
                          uint64_t now_ms);
/* Take over a ticket that no longer waits. */
void shedding_skip(struct shedding *s, struct ticket *t);
/* Move the tickets that are due for their response to `dropped`. Returns how many of their clients
 * have given up. */
uint64_t shedding_review(struct shedding *s, uint64_t now_ms, struct list *dropped);
struct ticket *shedding_evict(struct shedding *s); /* NULL: none is left */

#endif
