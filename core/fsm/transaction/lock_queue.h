/* SPDX-License-Identifier: MIT */
/*
 * Lock queue: decides which owners of row locks wait, proceed or abort.
 *
 *     IDLE --enter--> RUNNING --leave--> IDLE
 *     RUNNING --acquire--> WAITING --granted, or withdrawn--> IDLE
 *     any state --a cause in enum lock_loss--> ABORTED, which holds nothing
 *
 * Waiters are granted in their order of arrival. A cycle of waiters can only be closed by a new
 * one, so deadlocks are resolved in lock_queue_acquire(). Each owner waits at most once, which
 * bounds the queue.
 *
 * Pure; one thread at a time.
 */
#ifndef CORE_FSM_TRANSACTION_LOCK_QUEUE_H
#define CORE_FSM_TRANSACTION_LOCK_QUEUE_H

#include "core/fsm/transaction/lock_table.h"

enum { LOCK_RESUME_MS = 3000 }; /* a former waiter may be idle for this long */

enum lock_state { LOCK_IDLE, LOCK_RUNNING, LOCK_WAITING, LOCK_ABORTED, LOCK_STATES };

enum lock_loss {
    LOSS_DEADLOCK, /* it was the youngest in a cycle */
    LOSS_TIMEOUT,
    LOSS_SILENCE, /* it was idle for too long, and another wanted its locks */
    LOSS_CANCEL,
    LOCK_LOSSES
};

enum lock_result {
    LOCK_GRANTED,
    LOCK_OUTDATED,  /* granted, but the snapshot lacks a change to those rows */
    LOCK_REFUSED,   /* it would have to wait; nothing has changed */
    LOCK_UNDECIDED, /* likewise; see lock_request.skips */
    LOCK_WAITS,     /* the owner is WAITING, or already woken */
    LOCK_LOST       /* the owner is ABORTED */
};

struct lock_request {
    const struct footprint *footprint;
    uint64_t base;     /* the log index of its snapshot */
    uint64_t until_ms; /* the end of its wait */
    bool nowait;
    /* With nowait: it also refuses LOCK_OUTDATED, spares the patient, and passes waiters. A lock
     * on everything says nothing about a row: that gives LOCK_UNDECIDED. */
    bool skips;
    bool is_ordered; /* as in lock_set */
};

struct lock_owner {
    enum lock_state state;
    enum lock_loss loss;        /* if ABORTED */
    struct lock_set *set;       /* NULL if ABORTED */
    struct lock_owner *blocker; /* if WAITING: one of those that it waits for */
    struct list link;           /* in waiters or woken, or in neither */
    unsigned queued;            /* its requests that wait for a reader thread */
    bool is_patient; /* it sends no heartbeats, so it may be silent while it works */

    /* The rest belongs to lock_queue.c. */
    uint64_t serial, since_ms;
    uint64_t until_ms; /* if IDLE or WAITING */
    uint64_t search;   /* for a cycle, in which the next two are valid */
    struct lock_owner *reached_from, *next_reached;
};

struct lock_queue {
    struct list waiters; /* the oldest first */
    struct list woken; /* their wait has ended; the caller removes them after each call */
    uint64_t n_waiters, waits, wait_ms, losses[LOCK_LOSSES];
    uint64_t serials, searches;
    bool needs_review;
    struct lock_table table;
};

/* The queue must be all zeros. It owns no memory while it has no owner. */
void lock_queue_init(struct lock_queue *q, size_t committed_max_bytes);

/* Before the transaction's snapshot is taken. The owner is RUNNING. False when out of memory. */
bool lock_queue_add(struct lock_queue *q, struct lock_owner *o);
/* index: of its log entry, once that is applied; 0 if it has not committed. */
void lock_queue_remove(struct lock_queue *q, struct lock_owner *o, uint64_t index,
                       uint64_t now_ms);

/* Bracket each request. They do not change an owner that is WAITING or ABORTED. */
void lock_queue_enter(struct lock_owner *o);
void lock_queue_leave(struct lock_owner *o, uint64_t idle_until_ms);
void lock_queue_note_queued(struct lock_owner *o, bool queued, uint64_t idle_until_ms);

/* The owner is RUNNING or ABORTED. */
enum lock_result lock_queue_acquire(struct lock_queue *q, struct lock_owner *o,
                                    const struct lock_request *request, uint64_t now_ms);
/* End a wait without a grant. The owner keeps its locks. */
void lock_queue_withdraw(struct lock_queue *q, struct lock_owner *o, uint64_t now_ms);
void lock_queue_cancel(struct lock_queue *q, struct lock_owner *o, uint64_t now_ms);

/* Abort the waiters that are late, and the blockers that are silent. */
void lock_queue_tick(struct lock_queue *q, uint64_t now_ms);

#endif
