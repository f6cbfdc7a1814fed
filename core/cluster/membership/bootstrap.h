/* SPDX-License-Identifier: MIT */
/*
 * bootstrap: forming a new cluster of a group of nodes, none of which is special
 * (-bootstrap-expect, [membership]).
 *
 * Every node asks the others to let it join, and tells them that it is there; when as
 * many are known as are expected, each writes the same first configuration.  What keeps
 * two sets of nodes from forming two clusters out of one group:
 *
 *   - all of the targets are heard before a set is chosen, and then it is the smallest
 *     IDs; when some target does not answer, only after a few rounds;
 *   - the id of the cluster is derived from the set, shown in every hello, and kept: a
 *     node belongs to one cluster only;
 *   - nobody who already belongs to a cluster is counted for a new one;
 *   - all of the set have promised to help with no other, so sets that share a node are
 *     never both founded, however little each node sees of the rest;
 *   - with DNS, nothing is founded while so many addresses are not reached that they could
 *     be a cluster themselves.
 *
 * Threads: the one that starts the node; it waits.
 */
#ifndef CORE_MEMBERSHIP_BOOTSTRAP_H
#define CORE_MEMBERSHIP_BOOTSTRAP_H

#include "core/cluster/membership/join.h"

struct discover;
struct gathering;

struct bootstrap_options {
    const struct join_options *join;
    struct gathering *gathering; /* membership_gathering(); NULL for a read replica */
    struct discover *discover; /* DNS, for more targets than those of join; may be NULL */
    bool member;         /* this node has a configuration: it only waits for a leader */
    uint64_t timeout_ns; /* 0 = none */
    int failed_fd;       /* readable: the node has failed, there is nothing to wait for */
};

/* ERR_CANCELLED "boot canceled", ERR_TIMEOUT "boot timeout: ...", ERR_CLOSED for failed_fd. */
MUST_USE enum err bootstrap_group(const struct bootstrap_options *o, struct why *why);

#endif
