/* SPDX-License-Identifier: MIT */
/* The fields of the node state. Private to core/node/state. */
#ifndef CORE_NODE_STATE_INTERNAL_H
#define CORE_NODE_STATE_INTERNAL_H

#include <pthread.h>

#include "core/node/state/state.h"
#include "core/raft/consensus/raft.h"

enum { FACT_WORDS = sizeof(struct node_facts) / sizeof(uint64_t) };
enum { STORED_CONDITIONS = NODE_NOT_LEADER };

struct node_state {
    struct state_options o;
    struct node_identity identity;

    /* A seqlock: the sequence is odd while the node loop writes the words. */
    _Atomic uint64_t sequence, words[FACT_WORDS];
    struct node_facts latest; /* the node loop's copy */

    _Atomic uint64_t first_commit;   /* the leader's commit index when first heard */
    _Atomic uint64_t leader_lost_ms; /* 0 = never */
    uint64_t leader_found_ms;        /* node loop */
    /* The data is as recent as data_ms, and as awaited_ms once awaited_commit is applied. */
    _Atomic uint64_t data_ms, awaited_ms, awaited_commit;

    atomic_uint conditions; /* one bit per stored condition */
    _Atomic uint64_t unfilled_to;
    atomic_bool voter, wants_vote, split;
    _Atomic uint64_t quorum_kept_until_ms;
    _Atomic int64_t certificate_expiry_unix;

    pthread_mutex_t lock;          /* guards the rest */
    pthread_cond_t leader_changed; /* or caught up */
    char leader_id[RAFT_ID_MAX + 1], leader_addr[RAFT_ADDR_MAX + 1];
    struct raft_config members;
    struct node_vitals vitals;
    char reasons[STORED_CONDITIONS][sizeof((struct why){0}).text];
    char diagnosis[STATE_DIAGNOSIS_MAX], waiting_for[500];
};

static inline bool state_is_set(const struct node_state *s, enum node_condition c)
{
    return atomic_load(&s->conditions) >> c & 1;
}

static inline uint64_t state_applied_index(const struct node_state *s)
{
    return s->o.applied_index(s->o.host);
}

#endif
