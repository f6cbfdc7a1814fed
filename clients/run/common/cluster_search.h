/* SPDX-License-Identifier: MIT */
/*
 * Cluster search: contacts all of --nodes at once, and updates the known cluster from their
 * responses (known_cluster.h). A process moves to a recovered cluster only after a search, because
 * the former one may have kept its quorum. Any thread.
 */
#ifndef CLIENTS_RUN_COMMON_CLUSTER_SEARCH_H
#define CLIENTS_RUN_COMMON_CLUSTER_SEARCH_H

#include "clients/run/common/channel.h"
#include "core/base/lineage.h"

/*
 * Blocks for about a second if a host is silent. Only the family of `preferred`, the cluster in
 * use, is considered. `candidate` is a recovered cluster that has responded already. Both may be zero.
 */
void cluster_search(struct lineage preferred, struct lineage candidate);
/* May a new channel be used? If not, sets an outcome with which nothing was executed. */
bool cluster_search_admit(struct channel *channel, bool has_other_hosts,
                          struct call_outcome *outcome);

#endif
