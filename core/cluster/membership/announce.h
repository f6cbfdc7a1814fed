/* SPDX-License-Identifier: MIT */
/*
 * announce: telling all targets at once that this node is there (-bootstrap-expect).
 *
 * Each target is told on a thread of its own.  One that is silent keeps that thread for as
 * long as a connection may take, and nobody else: the next rounds go on without it.
 *
 * Threads: the one that starts the node; it waits.
 */
#ifndef CORE_MEMBERSHIP_ANNOUNCE_H
#define CORE_MEMBERSHIP_ANNOUNCE_H

#include "core/cluster/membership/join.h"

struct announcer; /* opaque */
struct gathering;

/* o and g are borrowed; g hears whom was met.  On ERR_OK the caller owns *out. */
MUST_USE enum err announcer_new(struct announcer **out, const struct join_options *o,
                                struct gathering *g, struct why *why);
/* Gives up what is under way.  NULL is allowed. */
void announcer_free(struct announcer *a);

/* Tell every target that is not still being told, and wait for their answers, but only for a
 * moment.  founds: the cluster for which their promise is wanted, 0 = none (gathering.h).
 * ERR_CANCELLED. */
MUST_USE enum err announce_round(struct announcer *a, uint64_t founds);

/* How target i has answered: ERR_OK, it knows that we are there. */
enum err announce_answer(const struct announcer *a, size_t i, struct why *why);

/* Has target i let us wait in vain, and not answered since? */
bool announce_silent(const struct announcer *a, size_t i);

#endif
