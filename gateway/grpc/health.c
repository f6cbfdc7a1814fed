/* SPDX-License-Identifier: MIT */
/*
 * grpc.health.v1. Check runs the checks of /readyz. Kubernetes cannot send credentials
 * with a gRPC probe, so a client without the permission "ready" is not refused: it learns
 * only whether the node is open and knows a leader, which costs nothing. So does Watch.
 */
#include "gateway/grpc/methods.h"
#include "proto/grpc/health.pb-c.h"

#define HEALTH(name) GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__##name
typedef Grpc__Health__V1__HealthCheckResponse__ServingStatus health_status;

static bool grpc_health_is_for(const struct grpc_call *c, const char *service)
{
    const Grpc__Health__V1__HealthCheckRequest *in = c->message;

    return strcmp(in->service, service) == 0;
}

static health_status grpc_health_now(const struct grpc_call *c)
{
    struct why why;

    if (grpc_health_is_for(c, "liveness")) return HEALTH(SERVING);
    if (!grpc_health_is_for(c, "") && !grpc_health_is_for(c, "rqlite.v1.Database") &&
        !grpc_health_is_for(c, "rqlite.v1.Cluster"))
        return HEALTH(SERVICE_UNKNOWN);
    return router_has_leader(backend_of(c->x)->router, &why) ? HEALTH(SERVING)
                                                             : HEALTH(NOT_SERVING);
}

static void grpc_health_send(struct grpc_call *c, health_status status, bool last)
{
    Grpc__Health__V1__HealthCheckResponse response =
        GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    struct buf out = {0};

    response.status = status;
    grpc_frame_put(&out, &response.base);
    if (last)
        grpc_finish(c, GRPC_SUCCESS, &out);
    else if (!grpc_send(c, &out))
        http_respond_no_memory(c->x);
}

static void grpc_health_done(struct grpc_call *c)
{
    const struct request_ready *q = c->state;

    grpc_health_send(c,
                     q->stage == READY_OK && !q->base.why.code ? HEALTH(SERVING)
                                                               : HEALTH(NOT_SERVING),
                     true);
}

void grpc_health_check(struct grpc_call *c)
{
    health_status status = grpc_health_now(c);

    if (status == HEALTH(SERVICE_UNKNOWN)) {
        grpc_end(c, GRPC_STATUS(NOT_FOUND, REJECTED, "unknown service"));
    } else if (grpc_health_is_for(c, "liveness") || !(c->x->granted & AUTH_READY)) {
        grpc_health_send(c, status, true);
    } else {
        struct request_ready *q = grpc_request_new(c, REQUEST_READY, sizeof *q);

        if (!q) return;
        q->base.timeout_ns = 0; /* the default of /readyz */
        grpc_submit(c, &q->base, grpc_health_done);
    }
}

static void grpc_health_poll(struct grpc_call *c)
{
    health_status *sent = c->state, status = grpc_health_now(c);

    if (status != *sent) grpc_health_send(c, status, false);
    *sent = status;
}

void grpc_health_watch(struct grpc_call *c)
{
    c->state = grpc_alloc(c, sizeof(health_status));
    if (c->state) grpc_health_poll(c);
    if (!c->finished) grpc_tick(c, grpc_health_poll);
}
