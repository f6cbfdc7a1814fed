/* SPDX-License-Identifier: MIT */
/* backend: the database that the front ends serve. */
#ifndef GATEWAY_COMMON_BACKEND_H
#define GATEWAY_COMMON_BACKEND_H

#include "core/cluster/router/router.h"
#include "gateway/http/auth.h"
#include "gateway/http/server.h"

struct backend {
    struct router *router;      /* borrowed */
    struct events_hubs *events; /* its subscriptions; see events_start() */
    struct stats *stats;        /* statement statistics; NULL if they are off */
};

static inline struct backend *backend_of(const struct http_exchange *x)
{
    return x->app->backend;
}

/* Submit q on behalf of the client of x. See router_submit(). */
static inline void backend_submit(struct http_exchange *x, struct request *q)
{
    auth_credentials(x, &q->user, &q->password);
    if (!x->thread->gateway->options.auth) q->job.who = x->from;
    if (q->kind == REQUEST_TRANSACT) ((struct request_query *)q)->from = q->job.who;
    q->identity.owned = true;
    router_submit(backend_of(x)->router, q);
}

#endif
