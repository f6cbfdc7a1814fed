/* SPDX-License-Identifier: MIT */
/*
 * keep: a member that is not listed as it wants to be keeps asking for it.
 *
 * The leader that took it in as a non-voter may stop leading before the promotion
 * (promote.h); the next one knows nothing of the wish.  And a node whose disk was set
 * back goes by another directory since (raft_effects.forgotten), which the leader has to
 * let in.  So a node that finds itself a non-voter for a while, though it was not started
 * as one, or replaced, asks whoever leads now: the same join request, which changes
 * nothing where it is granted already.
 *
 * Likewise, it has the leader list the period of its -read-lease.
 *
 * Owner: the node thread.
 */
#ifndef CORE_MEMBERSHIP_KEEP_H
#define CORE_MEMBERSHIP_KEEP_H

#include <stdbool.h>

#include "core/base/err.h"

struct auth;
struct keeper; /* opaque */
struct logger;
struct node;

struct keeper_options { /* all borrowed */
    struct node *node;
    const char *id, *raft_addr; /* this node's */
    struct auth *auth;          /* where join_as has its password; may be NULL */
    const char *join_as;        /* NULL = nobody */
    struct logger *logger;      /* may be NULL */
};

/* Between node_open() and node_start().  On ERR_OK the caller owns *out. */
MUST_USE enum err keeper_new(struct keeper **out, const struct keeper_options *o,
                             struct why *why);
/* After node_stop().  NULL is allowed. */
void keeper_free(struct keeper *k);

#endif
