/* SPDX-License-Identifier: MIT */
/* Describes an HTTP connection in the terms of core/base/traffic.h. */
#include "gateway/http/conn.h"

static void http_traffic_inspect(struct traffic *t, struct traffic_state *out)
{
    const struct hconn *c = LIST_ITEM(t, struct hconn, traffic);
    const struct list *all = c->protocol->exchanges(c);

    *out = (struct traffic_state){
        .fd = c->fd, .queued = c->written + http_conn_unsent(c), .written = c->written};
    for (struct list *l = all->next; l != all; l = l->next) {
        const struct exchange *e = LIST_ITEM(l, struct exchange, link);

        if (e->dispatched || e->x.answered || !e->x.request.received_ns) continue;
        out->newest_upload = e->x.request.received_ns;
        if (!out->oldest_upload) out->oldest_upload = out->newest_upload;
    }
}

static bool http_traffic_response(struct traffic *t, uint64_t request, uint64_t *bytes)
{
    const struct hconn *c = LIST_ITEM(t, struct hconn, traffic);
    const struct list *all = c->protocol->exchanges(c);

    for (struct list *l = all->next; l != all; l = l->next) {
        const struct exchange *e = LIST_ITEM(l, struct exchange, link);

        if (e->x.request.received_ns != request) continue;
        *bytes = e->payload.done;
        return true;
    }
    return false;
}

const struct traffic_ops http_traffic_ops = {http_traffic_inspect, http_traffic_response};

struct traffic *http_traffic(struct http_exchange *x)
{
    struct hconn *c = LIST_ITEM(x, struct exchange, x)->conn;

    return c && !c->closed ? &c->traffic : NULL;
}

bool http_may_upload_slowly(const struct http_exchange *x)
{
    enum { SMALL_BYTES = 8 << 10 }; /* within TCP's initial window */

    return !x->request.has_content_length ||
           ((const struct exchange *)x)->content_length > SMALL_BYTES;
}
