/* SPDX-License-Identifier: MIT */
/*
 * clocks: which time stands in the log ([A6]: no clock is believed alone).
 *
 * Two halves.  A leader writes its own clock's time into its entries as long as that lies
 * between the clocks in the middle of all voters', which come with every Raft message;
 * else the nearest of these.  So one wrong clock of three changes nothing; of two nodes
 * nobody can tell which is wrong, and the leader's counts, and both say so.
 *
 * And whoever applies the entries follows their time by a rule that depends on them
 * alone: it may come back from a jump, and what ages by it does not age by the jump.
 *
 * Pure: times are arguments.  Owner: clocks the node thread's, log_time the apply
 * thread's.
 */
#ifndef CORE_APPLY_CLOCKS_H
#define CORE_APPLY_CLOCKS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/raft/consensus/raft.h"

/* --- the leader's half ------------------------------------------------------------ */

struct clocks {
    struct clock_heard {
        char id[RAFT_ID_MAX + 1];
        int64_t ahead_ns;  /* of our monotonic clock, by the latest good message */
        uint64_t heard_ms; /* when that came */
        uint64_t shown_ns; /* what the clock showed in the latest message, good or not */
    } *heard;              /* owned */
    size_t n;
    int64_t lo_ns, hi_ns; /* the clocks in the middle, ahead of our monotonic one */
    size_t only; /* 1 + its place in heard, if no other voter's is known; else 0 */
};

void clocks_init(struct clocks *c);
void clocks_fini(struct clocks *c);

/* A message from that node, written when its clock showed wall_ns, has come at now_ms of
 * our monotonic clock.  config says who votes.  Out of memory: its clock is not known. */
void clocks_note(struct clocks *c, const struct raft_config *config, const char *self,
                 const char *id, uint64_t wall_ns, uint64_t now_ms);

/* Who votes has changed. */
void clocks_config(struct clocks *c, const struct raft_config *config, const char *self);

/* The time for an entry, when our own clock shows wall_ns; *ahead_ns is by how much that
 * was wrong, 0 if it counts. */
uint64_t clocks_now(const struct clocks *c, uint64_t wall_ns, uint64_t now_ms,
                    int64_t *ahead_ns);

/* The voter whose clock is far from ours, while no third is known that could tell which is right;
 * ours is *ahead_ns ahead of it.  NULL: there is none.  It lives until the next clocks_note(). */
const char *clocks_dispute(const struct clocks *c, uint64_t wall_ns, uint64_t now_ms,
                           int64_t *ahead_ns);

/* Is that member's clock, or ours if id is NULL, further than limit_ns from clocks_now()? If only
 * two voters' clocks are known and they are that far apart, both are. */
bool clocks_differs(const struct clocks *c, const char *id, int64_t limit_ns,
                    uint64_t wall_ns, uint64_t now_ms);

/* --- the log's half --------------------------------------------------------------- */

struct log_time {
    uint64_t now_ns; /* what "now" is in the entry being applied */
    /* Grows with the time of the entries, but never by a jump: what is kept for a while
     * is kept by this one.  Only differences count, and they may be negative for a while. */
    uint64_t age_ns;
};

/* How old is what was kept at then_ns? */
static inline int64_t clocks_log_time_since(uint64_t age_ns, uint64_t then_ns)
{
    return (int64_t)(age_ns - then_ns);
}

/* An entry of that time comes next.  True: the age has gone back, perhaps by years, and
 * whoever keeps something by it has to bound how long it stays. */
bool clocks_log_time_next(struct log_time *t, uint64_t entry_ns);

#endif
