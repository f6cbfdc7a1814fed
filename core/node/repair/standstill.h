/* SPDX-License-Identifier: MIT */
/*
 * standstill: have all voters stopped at the same entry [A1]?
 *
 * Who applies an entry first may tell a client that it was a success.  So one that ends
 * whoever tries it (blame.h) can be left out only when every voter that there was says that
 * it has never applied it.  Members without a vote are not asked: they never lead, and a
 * read of their own data (level none) acknowledges nothing.
 *
 * Pure, and the leader's: whoever begins to lead begins with an empty one.
 */
#ifndef CORE_HEAL_STANDSTILL_H
#define CORE_HEAL_STANDSTILL_H

#include "core/raft/consensus/raft.h"

struct standstill {
    uint64_t config_index; /* the members are those of this configuration */
    size_t n;
    struct {
        bool heard;
        uint64_t at; /* the entry that it cannot get past, and never did; 0 = none */
    } told[RAFT_MEMBERS_MAX]; /* by place in the configuration */
};

void standstill_hear(struct standstill *s, const struct raft_config *c, const char *from,
                     uint64_t at);
/* What it said last; 0: nothing, or that it has not stopped. */
uint64_t standstill_of(const struct standstill *s, const struct raft_config *c,
                       const char *id);

/* Have all stopped there who have had a vote since?  Not known of one that has left: it may
 * have applied it. */
bool standstill_at(const struct standstill *s, const struct raft *r, uint64_t at);

/* A voter that has not stopped; NULL: none is known. */
const struct raft_member *standstill_exception(const struct standstill *s,
                                               const struct raft_config *c);

#endif
