/* SPDX-License-Identifier: MIT */
/*
 * exchange: the authenticated call that fetches a node's ballot [adopt-a-cluster#security].
 *
 * A request has a challenge, and a proof (prove.h) by each of the caller's keys (join_keys.h). The
 * response is proved by the key that matched. Proofs allow offline password guessing, so the
 * caller goes first, unlike in the handshake of a connection. A replayed request gains no secret,
 * which is sealed for the public key in it.
 *
 * Thread: the canvass's, and later the node loop.
 */
#ifndef CORE_ADOPTION_EXCHANGE_H
#define CORE_ADOPTION_EXCHANGE_H

#include "core/adoption/vote.h"
#include "core/net/rpc/client.h"
#include "core/net/rpc/prove.h"
#include "core/net/rpc/server.h"
#include "core/net/tls/seal.h"

struct exchange {
    struct join_keys *keys;
    bool needs_proof; /* otherwise a peer's address and certificate suffice */
    struct seal_pair pair;
};

/* Its only method, which is raw, returns the callee's ballot. */
extern const struct net_service exchange_service;

/* Starts a call, and fills in *talk for exchange_read(). NULL if that fails. */
struct net_request *exchange_request(const struct exchange *x, struct prove_talk *talk,
                                     struct net_channel *channel, const char *own_id,
                                     const struct net_request_events *events, void *user);
/* Decodes the response. ERR_UNAUTHORIZED if it lacks a needed proof. */
MUST_USE enum err exchange_read(const struct exchange *x, struct prove_talk talk,
                                const void *data, size_t len, struct ballot *out,
                                struct why *why);

struct exchange_caller { /* valid until the call ends */
    const char *id;
    const uint8_t *public_key;
    const uint8_t *proved_key; /* NULL = none */
    struct prove_talk talk;
};

/* False if the call was refused. */
MUST_USE bool exchange_accept(const struct exchange *x, struct net_call *call,
                              struct exchange_caller *out);
void exchange_reply(struct net_call *call, struct exchange_caller *caller,
                    const struct ballot *b);

#endif
