/* SPDX-License-Identifier: MIT */
/*
 * original: is the data directory of this node a copy of one that another node uses?
 *
 * Two nodes that are the same member would take each other's place, or, alone, each take
 * writes that the other never gets.  Whoever starts under another address than the one
 * that is listed therefore asks first whether somebody is still there.  If not, it takes a
 * number of its own (standing_move()), in case that one comes back.
 *
 * Threads: the one that starts the node, before node_start().
 */
#ifndef CORE_MEMBERSHIP_ORIGINAL_H
#define CORE_MEMBERSHIP_ORIGINAL_H

#include "core/base/err.h"

struct node;
struct tls;

/* ERR_CONFLICT: a node with this ID and this data directory is up at the address that is
 * listed.  No answer within a second is none.  raft_addr: where this node is now. */
MUST_USE enum err original_look(struct node *n, const char *id, const char *raft_addr,
                                struct tls *tls, struct why *why);

#endif
