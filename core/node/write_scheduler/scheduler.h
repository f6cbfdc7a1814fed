/* SPDX-License-Identifier: MIT */
/*
 * Write scheduler: decides when a write enters the leader's log, and which one [write-scheduling].
 *
 * It is pure: time and measurements are arguments, and it allocates nothing after
 * scheduler_new(). The caller owns the tickets, so the clients' memory budgets bound the queue.
 *
 * Thread: one at a time.
 */
#ifndef CORE_NODE_WRITE_SCHEDULER_SCHEDULER_H
#define CORE_NODE_WRITE_SCHEDULER_SCHEDULER_H

#include "core/fsm/request/ticket.h"

enum { SCHEDULER_REVIEW_MS = 20 };

struct scheduler_options {
    ticket_status_fn *status;
    uint32_t (*took_us)(void *host, uint64_t index);   /* of an applied entry */
    bool (*was_abandoned)(void *host, uint64_t index); /* likewise; may be NULL */
    void *host;
};

struct scheduler_stats {
    uint64_t waiting, delay_ms, work_us, abandoned, skipped;
};

struct scheduler;

struct scheduler *scheduler_new(const struct scheduler_options *o); /* NULL: no memory */
void scheduler_free(struct scheduler *s);                           /* NULL is allowed */

void scheduler_add(struct scheduler *s, struct ticket *t, uint64_t now_ms);

/* Call before each series of scheduler_admit(), and by scheduler_deadline_ms(). Appends the
 * tickets that it drops to `dropped`, linked by `by_arrival`. stalled: a long entry is being
 * applied. */
void scheduler_review(struct scheduler *s, bool stalled, uint64_t now_ms,
                      struct list *dropped);
uint64_t scheduler_deadline_ms(const struct scheduler *s); /* UINT64_MAX: none waits */

/* Remove the next ticket for the log. NULL: there is none, or no room. Pass each to
 * scheduler_logged(), in this order. */
struct ticket *scheduler_admit(struct scheduler *s, uint64_t now_ms);
/* The same for the oldest ticket, even if there is no room. */
struct ticket *scheduler_admit_oldest(struct scheduler *s, uint64_t now_ms);
/* index 0: it has failed instead. */
void scheduler_logged(struct scheduler *s, const struct ticket *t, uint64_t index,
                      uint64_t now_ms);
/* The entries up to index may be applied; have been applied. */
void scheduler_committed(struct scheduler *s, uint64_t index, uint64_t now_ms);
void scheduler_applied(struct scheduler *s, uint64_t index, uint64_t now_ms);
/* Leadership has ended, so the logged entries may never be applied. */
void scheduler_forget_log(struct scheduler *s);

/* Remove a skipped ticket, or else the oldest if it arrived by then. Otherwise NULL. */
struct ticket *scheduler_evict(struct scheduler *s, uint64_t arrived_by_ms);

/* The waiting ticket after t, or the first if t is NULL. NULL at the end. */
struct ticket *scheduler_next(const struct scheduler *s, const struct ticket *t);
/* Remove a ticket for a while. It keeps its age. Restore tickets in their order, and before
 * adding any that must not overtake them. */
void scheduler_recall(struct scheduler *s, struct ticket *t, uint64_t now_ms);
void scheduler_restore(struct scheduler *s, struct ticket *t, uint64_t now_ms);

/* The skipped tickets that have not been dropped yet. They no longer count as waiting. */
uint64_t scheduler_count_skipped(const struct scheduler *s);
struct scheduler_stats scheduler_stats(const struct scheduler *s, uint64_t now_ms);

#endif
