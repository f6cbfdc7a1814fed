/* SPDX-License-Identifier: MIT */
/*
 * jury: whose data is believed when members differ [A2].
 *
 * The leader names a place in the log, and every voter tells the hash of all its effects
 * up to there (divergence.h).  What a majority of the voters has is what was agreed; the
 * leader's own hash is one of them, no more.  Where there is no majority, the voters are
 * asked to look at their own data, one after the other.
 *
 * A copy is no independent witness. A voter that installed a snapshot which no majority had
 * confirmed reports the node that the data came from, its source. Voters with the same source
 * and the same hash count once, both for that hash and in the total.
 *
 * Pure, and the leader's: whoever begins to lead begins with an empty one.
 */
#ifndef CORE_HEAL_JURY_H
#define CORE_HEAL_JURY_H

#include "core/raft/consensus/raft.h"

struct jury {
    uint64_t place; /* asked about; 0 = nothing yet */
    uint64_t since_ms;
    bool over, news;
    unsigned silences; /* rounds without a majority since they did */
    bool differ; /* some have told other hashes than others, in this round or before */
    uint64_t config_index; /* the voters are those of this configuration, as the next */
    size_t n;              /* members in it */
    uint64_t told[RAFT_MEMBERS_MAX];   /* hash by place in the configuration; 0 = none */
    uint64_t source[RAFT_MEMBERS_MAX]; /* of the data that has this hash */
    bool has_looked[RAFT_MEMBERS_MAX]; /* at its own data, since there was an agreement */
    uint64_t agreed_index, agreed_hash; /* the newest; 0 = none yet */
};

struct jury_opinion {
    uint64_t hash;
    uint64_t source; /* jury_source() of the node whose data it is; 0 = the voter's own */
};

/* The number that stands for a node as a source. Never 0. */
uint64_t jury_source(const char *id);

/* Begin a round: what has everybody at that place?  Its own hash is not 0. */
void jury_ask(struct jury *j, const struct raft_config *c, const char *self,
              uint64_t place, struct jury_opinion own, uint64_t now_ms);
/* A member's answer; whatever does not fit is left out.  hash 0: what it said before is
 * true no more, since its database has been made anew. */
void jury_hear(struct jury *j, const struct raft_config *c, const char *from,
               uint64_t place, struct jury_opinion opinion);

enum jury_verdict {
    JURY_OPEN,   /* more may still answer */
    JURY_AGREED, /* agreed_index, agreed_hash */
    JURY_SILENT, /* no majority has answered, but nobody differs now */
    JURY_SPLIT /* there are several opinions, and none has a majority; or there were, and
                  those who differed have not been heard for long */
};

/* The round's end, once: over from then on.  patience_ms: how long to wait for those who
 * may be gone. */
enum jury_verdict jury_decide(struct jury *j, const struct raft_config *c,
                              uint64_t patience_ms, uint64_t now_ms);

/* After JURY_SPLIT: who is to look at its own data next, first those who differ from
 * self, self last; NULL: all have.  It counts as having looked from now on. */
const struct raft_member *jury_next(struct jury *j, const struct raft_config *c,
                                    const char *self);
/* Somebody else who agreed with the majority last, to lead instead; NULL: not known. */
const struct raft_member *jury_successor(const struct jury *j,
                                         const struct raft_config *c, const char *self);

#endif
