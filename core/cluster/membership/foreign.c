/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/foreign.h"

#include <event2/event.h>

#include "core/cluster/discovery/discover.h"
#include "core/net/rpc/client.h"

enum { CONNECT_MS = 3000 };

struct search {
    struct event_base *base;
    uint64_t cluster_id;
    size_t pending;
    const char *foreign;
};

struct probe {
    struct search *search;
    const char *addr;
    struct net_channel *channel; /* owned */
    bool done;
};

static void foreign_on_state(void *arg, bool up, const struct why *why)
{
    struct probe *p = arg;
    struct search *s = p->search;
    const uint64_t theirs = up ? net_channel_peer(p->channel)->hello.cluster_id : 0;

    (void)why;
    if (theirs != 0 && theirs != s->cluster_id) s->foreign = p->addr;
    s->pending -= !p->done;
    p->done = true;
    if (s->foreign || s->pending == 0) event_base_loopbreak(s->base);
}

static enum err foreign_connect(struct probe *p, struct net *net)
{
    const struct net_channel_options o = {.address = p->addr,
                                          .class = NET_CALL,
                                          .connect_ms = CONNECT_MS,
                                          .on_state = foreign_on_state,
                                          .arg = p};
    const enum err e = net_channel_new(&p->channel, net, &o, NULL);

    if (e) return e == ERR_INVALID ? ERR_OK : e; /* a malformed address has no node */
    p->search->pending++;
    net_channel_connect(p->channel);
    return ERR_OK;
}

enum err foreign_find(const char **addr, const struct discover_found *found,
                      uint64_t cluster_id, struct tls *tls)
{
    struct search s = {.base = event_base_new(), .cluster_id = cluster_id};
    const struct net_options o = {.base = s.base, .tls = tls};
    struct probe probes[DISCOVER_FOUND_MAX] = {0};
    struct net *net = NULL;
    enum err e = s.base ? net_new(&net, &o, NULL) : ERR_NOMEM;

    for (size_t i = 0; !e && i < found->n; i++) {
        probes[i] = (struct probe){.search = &s, .addr = found->at[i]};
        e = foreign_connect(&probes[i], net);
    }
    if (!e && s.pending > 0) event_base_dispatch(s.base);
    for (size_t i = 0; i < found->n; i++) net_channel_free(probes[i].channel);
    net_free(net);
    if (s.base) event_base_free(s.base);
    *addr = s.foreign;
    return e ? ERR_NOMEM : ERR_OK;
}
