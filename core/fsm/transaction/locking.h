/* SPDX-License-Identifier: MIT */
/*
 * What locking.c shares with the two kinds of statement that lock less than they read.
 *
 * Thread: the one that has the transaction.
 */
#ifndef CORE_FSM_TRANSACTION_LOCKING_H
#define CORE_FSM_TRANSACTION_LOCKING_H

#include "core/fsm/transaction/internal.h"

enum { REPLAY_FREE_STEPS = 200 * REQUEST_STEPS_PER_MS }; /* see locking_refresh() */

struct locking {
    struct row_locker locker;
    struct footprint footprint; /* of the statements that are not locked yet */
    uint64_t settings;          /* private_settings() at its start */
    uint64_t silence_ms;
    bool heartbeats;
    bool takes_locks; /* it has written, or read FOR UPDATE */
    bool has_nowait;  /* a statement of the running request has that hint */
    bool is_stale;    /* the private database has run statements that the record lacks */
    bool is_fresh;    /* its snapshot has all commits from before the running request */
    bool is_listed;   /* its locks name exactly the rows that its COMMIT changes */
    enum {
        RERUN_NO,
        RERUN_APART, /* a query has missed a commit, and sees none of the transaction's writes */
        RERUN_REPLAYED
    } rerun;
    uint64_t replayed_steps, own_steps;
    size_t lock_bytes, counted_bytes;
};

/* Each may set rerun. After an error, call serve_abort(). */
/* read_committed.c: replaces serve_step(). The footprint is being recorded. */
enum err read_committed_step(struct visit *v, const struct db_stmt *in, unsigned how);
/* skip_locked.c: lock rows for the statement, and limit it to those, with its SQL in *text. One
 * that cannot be limited stays as it is, and waits. Its SQL becomes NULL if it has failed because
 * the client must first call its functions. */
enum err skip_locked_claim(struct visit *v, struct db_stmt *statement, struct buf *text);

#endif
