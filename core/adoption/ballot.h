/* SPDX-License-Identifier: MIT */
/* ballot: a node's ballot (vote.h) on the wire and on disk. Any thread. */
#ifndef CORE_ADOPTION_BALLOT_H
#define CORE_ADOPTION_BALLOT_H

#include "core/adoption/vote.h"
#include "core/net/rpc/service.h"

/* In the data directory, from a node's vote until it has become a member. */
#define BALLOT_FILE "adoption-vote"

struct net_call;
struct net_channel;
struct net_request;
struct net_request_events;

/* Its only method returns the callee's ballot. */
extern const struct net_service ballot_service;

void ballot_fini(struct ballot *b); /* leaves it zeroed */

/* These three replace the content of *out, which is zeroed or in use. It is zeroed on failure. */
MUST_USE enum err ballot_copy(struct ballot *out, const struct ballot *b);
MUST_USE enum err ballot_decode(struct ballot *out, const void *data, size_t len,
                                struct why *why);
MUST_USE enum err ballot_load(struct ballot *out, const char *dir, struct why *why);

struct blob *ballot_encode(const struct ballot *b); /* NULL when out of memory */
/* Durable when it returns. */
MUST_USE enum err ballot_save(const struct ballot *b, const char *dir, struct why *why);

/* Starts a call, whose result has bytes for ballot_decode(). NULL if that fails. */
struct net_request *ballot_request(struct net_channel *channel, const char *own_id,
                                   const struct net_request_events *events, void *user);
void ballot_reply(struct net_call *call, const struct ballot *b);

#endif
