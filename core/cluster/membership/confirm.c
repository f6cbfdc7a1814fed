/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/confirm.h"

#include <stdlib.h>
#include <string.h>

#include "core/net/rpc/client.h"
#include "proto/cluster.pb-c.h"

struct confirm {
    struct net_channel *channel; /* owned, as the next */
    struct net_request *request; /* NULL: answered */
    uint64_t directory;
    uint8_t key[FRAME_PROOF_BYTES];
    bool keyed; /* key has to be its own */
    void (*done)(void *arg, const struct why *why);
    void *arg;
};

static void confirm_on_done(struct net_request *r, const struct net_result *result)
{
    struct confirm *c = net_request_user(r);
    const Rqlite__NodeInfo *info = (const void *)result->reply;
    struct why why = result->why;

    c->request = NULL;
    if (!why.code && c->directory != 0 && !info->same_directory)
        (void)why_set(&why, ERR_CONFLICT, "node %s at %s has another data directory",
                      info->id, info->raft_addr);
    if (!why.code && c->keyed &&
        memcmp(net_channel_peer(c->channel)->hello.key, c->key, sizeof c->key) != 0)
        (void)why_set(&why, ERR_CONFLICT,
                      "node %s at %s is not the one that sent the request", info->id,
                      info->raft_addr);
    c->done(c->arg, &why);
}

enum { ROUND_TRIPS = 6 }; /* of TCP, TLS, the hello and the call, at most */

enum err confirm_start(struct confirm **out, const struct confirm_options *o,
                       struct why *why)
{
    static const struct net_request_events events = {.on_done = confirm_on_done};
    struct confirm *c = calloc(1, sizeof *c);
    Rqlite__NodeInfoRequest q = RQLITE__NODE_INFO_REQUEST__INIT;
    struct net_channel_options co = {.address = o->addr,
                                     .class = NET_CALL,
                                     .expect_id = o->id,
                                     .connect_ms = o->timeout_ms};
    struct net_request_options ro = {.service = &net_service_cluster,
                                     .method = NET_CLUSTER_INFO,
                                     .message = &q.base,
                                     .meta.timeout_ns =
                                         o->timeout_ms * UINT64_C(1000000) * ROUND_TRIPS,
                                     .events = &events,
                                     .user = c};
    enum err e;

    if (c == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    c->directory = q.directory = o->directory;
    c->keyed = o->key != NULL;
    if (o->key) memcpy(c->key, o->key, sizeof c->key);
    c->done = o->done;
    c->arg = o->arg;
    e = net_channel_new(&c->channel, o->net, &co, why);
    if (!e) e = net_request_start(&c->request, c->channel, &ro, why);
    if (e) {
        c->request = NULL;
        confirm_free(c);
        return e;
    }
    *out = c;
    return ERR_OK;
}

void confirm_free(struct confirm *c)
{
    if (c == NULL) return;
    if (c->request) net_request_cancel(c->request);
    net_channel_free(c->channel);
    free(c);
}
