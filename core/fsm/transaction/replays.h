/* SPDX-License-Identifier: MIT */
/*
 * Decides whether a new leader reserves its first second for replays.
 *
 * A client with heartbeats replays its transaction after a leader change, unless it has set
 * never_replays. The replay fails if another write has taken its rowids, so such clients' other
 * writes are refused meanwhile. That pause is skipped if no transaction can need it.
 *
 * Every Raft message carries the sender's latest notice of whether one is open. Notices are
 * ordered by term and serial number. The leader acknowledges a transaction's first write only
 * after a quorum has that notice, so its successor gets it with a vote at the latest. A node that
 * has none, because it has just started or is too old, counts as having an open transaction.
 * A leader that cannot reach a quorum in time acknowledges the write anyway.
 *
 * A wrong decision costs a pause or a failed replay, never a wrong result.
 *
 * Threads: the node thread, unless noted. Zero is the initial state.
 */
#ifndef CORE_FSM_TRANSACTION_REPLAYS_H
#define CORE_FSM_TRANSACTION_REPLAYS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    REPLAYS_RESERVED_MS = 1000,
    REPLAYS_LINGER_MS = 100 /* a notice outlasts its transaction, to serve the next */
};

struct replays {
    uint64_t notice; /* for outgoing messages; 0: none */
    uint64_t led_term, linger_until_ms;
    _Atomic uint64_t reserved_until_ms;
    atomic_uint open;
    atomic_bool confirmed;
};

struct replays_now {
    uint64_t term; /* in which this node leads; 0: it does not */
    uint64_t ms;
    bool alone;        /* the cluster has no other member */
    bool transferring; /* the successor is about to be told to campaign */
};

/* Call in each turn, and before sending messages. */
void replays_update(struct replays *r, struct replays_now now);
/* A message of that term has arrived: from the current leader, or with a vote for this node. */
void replays_on_leader(struct replays *r, uint64_t notice, uint64_t term);
void replays_on_vote(struct replays *r, uint64_t notice, uint64_t term);
/* A quorum has responded to messages that were sent with this notice or a later one. */
void replays_confirm(struct replays *r, uint64_t notice);

/* --- any thread --------------------------------------------------------------------- */

/* Bracket a transaction that its client would replay. */
void replays_hold(struct replays *r);
void replays_release(struct replays *r);
/* Between those two: does a quorum know that a transaction is open? */
bool replays_are_announced(const struct replays *r);
/* On the leader. */
bool replays_are_reserved(const struct replays *r, uint64_t now_ms);

#endif
