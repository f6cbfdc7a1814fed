/* SPDX-License-Identifier: MIT */
/*
 * vote: chooses the node whose copy of rqlite's data begins our cluster.
 *
 * It is one last Raft election, over logs that no longer change. Every acknowledged write is in
 * the logs of a majority, so the winner has it. A node fences its directory when it votes, so
 * rqlite has lost its quorum for good before the winner starts.
 *
 * A vote moves only after its candidate has voted too, and so can never win. Ballots may
 * therefore be arbitrarily stale. Pure.
 */
#ifndef CORE_ADOPTION_VOTE_H
#define CORE_ADOPTION_VOTE_H

#include "core/raft/consensus/raft.h"

struct buf;

/* What a node reports of itself. */
struct ballot {
    char id[RAFT_ID_MAX + 1];
    /* Owned. Those in rqlite's log. A running node reports its current members instead, or none
     * unless they still await the caller. */
    struct raft_config members;

    /* While it waits. */
    uint64_t term, index;
    uint64_t rank; /* orders equal logs; see vote_rank() */
    char term_vote[RAFT_ID_MAX +
                   1];   /* its vote in rqlite's election of that term; "" = unknown */
    bool followed;       /* it is known not to have led that term */
    bool needs_operator; /* its conversion needs -adopt-from */
    bool prepared;       /* it has converted its data; a restart undoes that */
    char vote[RAFT_ID_MAX + 1]; /* durable; "" = none */

    /* Once it runs with the adopted data. */
    uint64_t cluster_id; /* 0 until then */
    uint32_t sqlite;     /* its version number; 0 = VARIANT_FIRST_PIN */
    bool has_leader;
    struct blob *secret; /* owned; sealed for an awaited caller with a proof, or NULL */
};

/* This node's ballot, and the latest one of each peer that responds. */
struct vote_view {
    const struct ballot *own;
    const struct ballot *const *peers;
    size_t n_peers;
    bool is_impatient;   /* VOTE_DELAY has lasted long enough */
    const char *held_by; /* the result of vote_track_hold(), or NULL */
};

struct vote_step {
    enum vote_action {
        VOTE_WAIT,      /* for the peer, or for a majority if there is none */
        VOTE_DELAY,     /* wait briefly, because a missing voter may be the last leader */
        VOTE_PREPARE,   /* convert, without changing rqlite's files */
        VOTE_CAST,      /* fence, and vote for the peer */
        VOTE_BOOTSTRAP, /* fence, and start with the converted data */
        VOTE_FOLLOW     /* fence, and start as an empty member of the peer's cluster */
    } action;
    const struct ballot *peer;
};

struct vote_step vote_decide(const struct vote_view *v);

/* Clients read the last leader's clock and random values, so a node that voted for itself ranks
 * first, and one that followed last. Then the later snapshot wins, which leaves less to replay. */
uint64_t vote_rank(const struct ballot *b, uint64_t snapshot_index);

/* Did this node lead the term of its last entry, as far as the ballots show? */
bool vote_has_led(const struct vote_view *v);

/* After a failed conversion: would another node be chosen if this one had a lower rank? False once
 * a peer has voted for this node, because two nodes could then vote for each other. */
bool vote_can_yield(const struct vote_view *v, uint64_t rank);

/* Keeps in id the peer that needs the operator, or "". While that peer restarts, no other copy is
 * converted. */
void vote_track_hold(const struct vote_view *v, char id[RAFT_ID_MAX + 1]);

/* Appends what a waiting node waits for, and what the operator can do. */
void vote_explain(const struct vote_view *v, struct buf *out);

#endif
