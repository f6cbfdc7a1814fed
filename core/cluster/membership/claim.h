/* SPDX-License-Identifier: MIT */
/*
 * claim: is this node a member of another cluster, and has forgotten it?
 *
 * Who is started on an empty data directory and without -join founds a cluster of its own.
 * If it is a member that has lost its disk, the others go on calling it.  So a node that
 * has just founded its cluster asks back whoever of another calls: do you list me, by this
 * ID and at this address, and does somebody lead you?  Then it takes no requests any more,
 * lest they be written where nobody looks for them, and says what to do.  It remembers that
 * until its operator decides: a file has to be removed, or peers.json to be there.  One
 * that has been in use for a while only logs it, and goes on.
 *
 * What strangers say stops nobody.  The answer counts only from somebody who could as well
 * remove this node: from anybody if there are no users.  Where there are, nobody can prove
 * that he may, since a certificate is no user.  So nobody is asked there, and the log says
 * once what the operator can look at.
 *
 * Owner: the node thread.
 */
#ifndef CORE_MEMBERSHIP_CLAIM_H
#define CORE_MEMBERSHIP_CLAIM_H

#include <stdbool.h>

#include "core/base/err.h"

struct claim; /* opaque */
struct logger;
struct node;
struct tls;

struct claim_options { /* all borrowed */
    struct node *node;
    const char *id, *raft_addr; /* this node's */
    struct tls *tls;            /* as for other calls between nodes; may be NULL */
    bool users;                 /* are needed here for removing a node */
    struct logger *logger;      /* may be NULL */
};

/* Between node_open() and node_start().  On ERR_OK the caller owns *out. */
MUST_USE enum err claim_new(struct claim **out, const struct claim_options *o,
                            struct why *why);
/* After node_stop().  NULL is allowed. */
void claim_free(struct claim *c);

#endif
