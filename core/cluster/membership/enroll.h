/* SPDX-License-Identifier: MIT */
/*
 * enroll: how a new node finds its cluster under a key of Consul or etcd, or learns that it is
 * the first [discovery].
 *
 * The store decides only who founds: the voter that has set the key.  All others ask the node
 * that the key names, as they would one of -join.
 *
 * Threads: the one that starts the node; it waits.
 */
#ifndef CORE_MEMBERSHIP_ENROLL_H
#define CORE_MEMBERSHIP_ENROLL_H

#include "core/cluster/discovery/discover.h"
#include "core/cluster/membership/join.h"

/* Until this node was let in, or is to found the cluster (*first).  The targets of
 * o are not looked at.  ERR_CANCELLED. */
MUST_USE enum err enroll_node(const struct join_options *o, struct discover *d,
                              const struct discover_self *self, bool *first,
                              struct why *why);

#endif
