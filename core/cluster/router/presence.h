/* SPDX-License-Identifier: MIT */
/*
 * Presence: a transaction is not idle while its client is sending or receiving.
 *
 * The leader sees only complete requests, and does not know when a response has arrived. So the
 * node that has the client's connection polls it, and sends heartbeats on the client's behalf
 * while TCP makes progress with:
 *
 *   - the response to the transaction's last request;
 *   - the next slow upload on that connection. Its token may be at its end, so it is presumed to
 *     continue the transaction. Later uploads are not: a proxy may share the connection.
 *
 * A heartbeat is an ordinary request, so it reaches the leader from any node, and the leader
 * checks its user. It restarts the idle timers and nothing else. Everything here is best
 * effort: a lost heartbeat can cost the write lease, but never correctness.
 *
 * Thread: the connection's, which runs the event loop.
 */
#ifndef CORE_CLUSTER_ROUTER_PRESENCE_H
#define CORE_CLUSTER_ROUTER_PRESENCE_H

#include "core/base/traffic.h"
#include "core/cluster/router/router.h"

enum { PRESENCE_INTERVAL_MS = 100 };

struct event_base;
struct presence_beat; /* opaque */

struct presence_client { /* texts are copied; the user and the password may be NULL */
    const char *token, *user, *password;
    bool writes;    /* it has the permission execute; otherwise query */
    bool from_node; /* as in struct request */
};

struct presence_link {
    struct traffic *traffic; /* NULL: the connection has closed */
    struct event_base *base;
    uint64_t request; /* whose response is to be watched; 0: none */
};

/* The client uses this connection for the transaction. */
void presence_attach(struct router *router, struct presence_link link,
                     const struct presence_client *client);

/* A REQUEST_TRANSACT is done. Attaches its transaction, or detaches it if it has ended. */
void presence_update(struct router *router, struct presence_link link,
                     const struct request_query *q);

/* Send a heartbeat for the transaction that q continues, unless the last one is still in flight.
 * *beat starts as NULL, and is released with presence_release(). */
void presence_beat_for(struct presence_beat **beat, const struct request_query *q);
void presence_release(struct presence_beat *beat); /* NULL is allowed */

#endif
