/* SPDX-License-Identifier: MIT */
/*
 * recover: a node that goes on with what it has, under a configuration that an operator
 * gives it [quorum-loss].
 *
 * What goes on is another cluster, so that the old one cannot take the node back should
 * it wake up again: its id follows from the old one and from the configuration, and so is
 * the same on all nodes that are given the same.
 *
 * Their logs may have ended at different places.  All begin anew at the same index, far
 * beyond any of them, and at a term that is later than any that was.  The configuration
 * says what data each began with (raft_config.origin): who has most is elected if he is
 * there, and whoever has other data than the leader gets the leader's snapshot.
 *
 * Until something is written, or the members change, another file makes the same recovery
 * anew: so those who had been given a wrong one, or none, come to one cluster.  A node that
 * has only missed the writes finds that out from the others (core/node/standing/recovered.c).
 *
 * For a cluster that has lost its quorum for good, or all of whose addresses changed:
 * nobody can commit the change, so each node makes it by itself.  Snapshot and whole log
 * become a new snapshot with the given configuration, and the log begins after it.  A
 * crash on the way leaves either the state of before or that of after.
 */
#ifndef CORE_START_RECOVER_H
#define CORE_START_RECOVER_H

#include "core/base/err.h"
#include "core/base/lineage.h"

struct node_options;
struct raft_config;

/* Before the node is opened: make c its configuration, keeping all data.  ERR_NOT_FOUND:
 * there is no data. */
MUST_USE enum err recover_with(const struct node_options *o, const struct raft_config *c,
                               struct why *why);

/* Do the members of `former` that `next` omits still run with a leader? */
typedef bool recover_majority_check(const struct node_options *o, struct lineage own,
                                    const struct raft_config *former,
                                    const struct raft_config *next);
/* The same, but if they do, the new cluster is contested (core/base/lineage.h). */
MUST_USE enum err recover_with_check(const struct node_options *o,
                                     const struct raft_config *c,
                                     recover_majority_check *is_running, struct why *why);

#endif
