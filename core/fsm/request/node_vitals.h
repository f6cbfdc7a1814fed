/* SPDX-License-Identifier: MIT */
/* The cluster's health, as a node reports it to its clients. core/node/duties/vitals.h assesses it. */
#ifndef CORE_FSM_REQUEST_NODE_VITALS_H
#define CORE_FSM_REQUEST_NODE_VITALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/raft/consensus/raft.h"

enum vitals_flag { /* they travel between nodes, so the values are fixed */
                   VITALS_MISSING = 1 << 0,
                   VITALS_FULL = 1 << 1,
                   VITALS_UNAVAILABLE =
                       VITALS_MISSING | VITALS_FULL, /* only for voters */
                   VITALS_LASTING =
                       1 << 2, /* unavailable for longer than a restart takes */
                   VITALS_WRONG_CLOCK = 1 << 3,
                   VITALS_EXPIRES_FIRST = 1 << 4,
                   VITALS_LAGGING = 1 << 5,    /* a voter, in applying */
                   VITALS_OTHER_USERS = 1 << 6 /* in its file, than the leader */
};

struct node_vitals {
    uint64_t published_ms, valid_until_ms;
    unsigned voters;
    int spare_voters;
    bool split;
    int64_t expiry_unix;  /* of the first certificate of any member; 0 = none */
    int64_t time_unix_ms; /* according to the majority of the voters */
    struct vitals_note {
        char id[RAFT_ID_MAX + 1];
        unsigned flags;
    } notes[RAFT_VITALS_NOTES];
    size_t n_notes;
};

#endif
