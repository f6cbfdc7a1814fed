/* SPDX-License-Identifier: MIT */
/*
 * promote: makes voters of members that have caught up [membership].
 *
 * A voter that lacks the log only makes writes slower and a majority harder to find; so
 * one that joins is a non-voter until it has what the leader had a moment ago.
 *
 * Owner: the node thread.  What is wanted here is forgotten when this node stops leading;
 * who still wants to vote then asks the next leader (keep.h).
 */
#ifndef CORE_MEMBERSHIP_PROMOTE_H
#define CORE_MEMBERSHIP_PROMOTE_H

#include <stdint.h>

#include "core/base/err.h"

struct logger;
struct node;
struct promoter; /* opaque */
struct request_assign_role;

/* On ERR_OK the caller owns *out. */
MUST_USE enum err promoter_new(struct promoter **out, struct node *n,
                               struct logger *logger, struct why *why);
/* After node_stop().  NULL is allowed. */
void promoter_free(struct promoter *p);

/* This member wants to be a voter.  Wanted twice is wanted once.  It stays a non-voter if an
 * operator has demoted it since the assignment that it has accepted. */
MUST_USE enum err promoter_want(struct promoter *p, const char *id, uint64_t accepted);

/* It does not any more. */
void promoter_forget(struct promoter *p, const char *id);

/* POST /promote and /demote. Any thread. Settles q once the member has that role. */
void promoter_assign(struct promoter *p, struct request_assign_role *q);

#endif
