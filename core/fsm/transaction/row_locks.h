/* SPDX-License-Identifier: MIT */
/*
 * Row locks: shares the lock queue among threads, and holds the requests that wait in it.
 *
 * Locks only prevent conflicts. COMMIT still validates, so a wrong or a lost lock never costs
 * serializability. Waiting requests are bounded by the front ends' limits on requests in flight.
 *
 * Thread: any. The mutex is taken inside that of the transaction table. Calls that may resume
 * a request must not be made under the latter.
 */
#ifndef CORE_FSM_TRANSACTION_ROW_LOCKS_H
#define CORE_FSM_TRANSACTION_ROW_LOCKS_H

#include "core/fsm/request/request.h"
#include "core/fsm/transaction/lock_queue.h"

struct db_privates;
struct doc;
struct row_locks; /* opaque */
struct transactions_options;

struct
    row_locker { /* one transaction or single write; all of it belongs to row_locks.c */
    struct lock_owner owner;
    struct list link;
    uint64_t id, silence_ms;
    struct request *parked;
    bool is_user; /* it is a transaction that has asked for a lock */
};

struct row_locks_outcome {
    enum lock_result result;
    enum lock_loss loss; /* with LOCK_LOST */
    size_t bytes;        /* of all its locks */
};

/* Both are borrowed. The locks of recent commits count as memory of privates. NULL when out of
 * memory. */
struct row_locks *row_locks_new(const struct transactions_options *o,
                                struct db_privates *privates);
void row_locks_free(struct row_locks *locks); /* all have ended; NULL is allowed */

/* As lock_queue_add() and lock_queue_remove(). id is that of the activity list, or is even
 * for a single write. The second returns whether the table lists the keys that it held. */
bool row_locks_begin(struct row_locks *locks, struct row_locker *locker, uint64_t id);
bool row_locks_end(struct row_locks *locks, struct row_locker *locker, uint64_t index);

/* Bracket each request. It may proceed with LOCK_GRANTED; LOCK_WAITS: an earlier one waits. */
struct row_locks_outcome row_locks_enter(struct row_locks *locks,
                                         struct row_locker *locker);
void row_locks_leave(struct row_locks *locks, struct row_locker *locker,
                     uint64_t silence_ms, bool heartbeats);
/* Likewise, while a request waits for a reader thread. False: id holds no lock. */
bool row_locks_note_queued(struct row_locks *locks, uint64_t id, bool queued);
/* Before a transaction's write: single writes are rehearsed from now on, as after its first lock. */
void row_locks_expect(struct row_locks *locks, struct row_locker *locker);
struct row_locks_outcome row_locks_acquire(struct row_locks *locks,
                                           struct row_locker *locker,
                                           const struct lock_request *request);

/* As lock_table_has_changed(). */
bool row_locks_have_changed(struct row_locks *locks, const struct footprint_access *reads,
                            size_t n, uint64_t base);
/* Whether transactions hold row locks, or have in the last ten seconds. */
bool row_locks_are_in_use(const struct row_locks *locks);

/* After LOCK_WAITS, once r no longer has its transaction, which may have ended by now. r is
 * served again when the wait is over, or fails with ERR_CANCELLED or ERR_NOT_OPEN. A single write
 * gets its resume() called instead, and outlasts its client. */
void row_locks_park(struct row_locks *locks, uint64_t id, struct request *r);

/* Release a transaction's locks. It resumes no request; the next tick does. */
void row_locks_cancel(struct row_locks *locks, uint64_t id);
/* The transaction for which this one waits, or 0. */
uint64_t row_locks_blocker(struct row_locks *locks, uint64_t id);
void row_locks_status(struct row_locks *locks, struct doc *store); /* adds "row_locks" */

/* Node thread. End the waits that are over; all, unless this node leads. Returns the time of
 * the next call. */
uint64_t row_locks_tick(struct row_locks *locks, bool leads, uint64_t now_ms);
/* Node thread. Fail all present and future waiters. */
void row_locks_close(struct row_locks *locks);

#endif
