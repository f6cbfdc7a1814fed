/* SPDX-License-Identifier: MIT */
/*
 * recover: raft/peers.json, by which an operator gives a node another configuration
 * [quorum-loss].
 *
 * Owner: the main thread, before node_open().
 */
#ifndef CORE_MEMBERSHIP_RECOVER_H
#define CORE_MEMBERSHIP_RECOVER_H

#include "core/base/err.h"
#include "core/node/runtime/node.h"

/* If the data directory holds the file: make it the configuration of this node, then
 * rename it to peers.info, so that it is read once.  On an error it stays. */
MUST_USE enum err recover_if_asked(const struct node_options *o, struct why *why);

/* Only reads and checks such a file, with o's ID, io and logger. The caller frees *out, also
 * after an error. */
MUST_USE enum err recover_read_members(const struct node_options *o, const char *path,
                                       struct raft_config *out, struct why *why);

/* Pure: may this be a cluster's configuration, as text and by its addresses?
 * ERR_INVALID. */
MUST_USE enum err recover_check(const struct raft_config *c, struct why *why);
MUST_USE enum err recover_check_addresses(const struct raft_config *c, struct why *why);

#endif
