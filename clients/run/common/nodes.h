/* SPDX-License-Identifier: MIT */
/*
 * The process's view of the cluster: a preferred node and idle channels, which all
 * connections share. Each address of a configured name counts as a node, and every new
 * channel resolves its name again (resolver.h). Any thread. A child process starts
 * without channels.
 */
#ifndef CLIENTS_RUN_COMMON_NODES_H
#define CLIENTS_RUN_COMMON_NODES_H

#include "clients/run/common/channel.h"

struct nodes_retry { /* zero before the first attempt */
    unsigned failures, misconfigured;
    uint64_t deadline_ms;
};

/*
 * Make one attempt at the preferred node, and another if it refuses the credentials and there are
 * new ones. Returns true if its status is OK. If a method has worked before, a refusal is
 * NOT_EXECUTED rather than REJECTED, so it is retried like an unavailable cluster.
 */
bool nodes_call(struct call *call);
/* Of the addresses that are known so far. */
unsigned nodes_count(void);
/* Could another attempt succeed, and is there time for it? Pauses before returning true. */
bool nodes_should_retry(struct nodes_retry *retry, const struct call *call);
/* Fetch the cluster's ID, which needs the permission "query". Without retry: one attempt. */
MUST_USE enum err nodes_identify(uint64_t *cluster, struct nodes_retry *retry,
                                 struct why *why);
/* How much more data the cluster can store. UINT64_MAX if one attempt does not show it. */
uint64_t nodes_free_bytes(void);

#endif
