/* SPDX-License-Identifier: MIT */
/*
 * Address hints: the IP address from which a node with a DNS name has recently called.
 *
 * A hint bridges the time for which DNS caches return the node's former address. It grants
 * nothing, because TLS and the handshake still verify the peer. It is wrong behind NAT, so
 * it gets one short attempt and is forgotten if that fails. When full, the oldest goes.
 *
 * Thread: the endpoint's.
 */
#ifndef CORE_NET_HINTS_H
#define CORE_NET_HINTS_H

#include "core/net/rpc/resolve.h"

enum { HINTS_MAX = 16, HINTS_CONNECT_MS = 1000, HINTS_LIFE_MS = 300000 };

struct hints { /* zero is empty */
    struct hints_entry {
        char name[RESOLVE_HOST_MAX + 16];
        uint64_t expires_ms;
        struct net_address at;
    } entries[HINTS_MAX];
};

/* name is the node's host:port. */
void hints_add(struct hints *hints, const char *name, const char *ip, uint16_t port,
               uint64_t now_ms);
void hints_forget(struct hints *hints, const char *name);
/* Puts the name's hint first. Returns false if there is none, or if found has it already. */
bool hints_prepend(const struct hints *hints, const char *name, uint64_t now_ms,
                   struct net_addresses *found);

#endif
