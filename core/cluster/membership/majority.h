/* SPDX-License-Identifier: MIT */
/*
 * Checks the premise of a recovery: that the members which it leaves out have lost their quorum.
 *
 * Thread: the main thread, before the node opens. It blocks for up to three seconds if hosts are
 * silent, and until a leader without a quorum would have stepped down if only a few respond.
 */
#ifndef CORE_CLUSTER_MEMBERSHIP_MAJORITY_H
#define CORE_CLUSTER_MEMBERSHIP_MAJORITY_H

#include <stdbool.h>

#include "core/base/lineage.h"

struct node_options;
struct raft_config;

/* Do the members of `former` that `next` omits still run with a leader? Nodes that `own` has
 * replaced do not count. False if that cannot be found out. */
bool majority_is_running(const struct node_options *o, struct lineage own,
                         const struct raft_config *former,
                         const struct raft_config *next);

#endif
