/* SPDX-License-Identifier: MIT */
/* server: the steps of -otlp-endpoint [monitoring#opentelemetry]. */
#include <stdlib.h>

#include "core/server/otlp.h"
#include "core/server/about.h"
#include "core/server/options.h"
#include "core/server/server.h"

enum err server_plan_telemetry(struct server *s, struct why *why)
{
    const struct options *opt = s->opt;
    struct otlp_options o = {.endpoint = opt->otlp_endpoint,
                             .interval_ns = opt->otlp_interval_ns,
                             .clear_text = opt->otlp_insecure,
                             .tls = {.ca_file = opt->otlp_ca_cert,
                                     .cert_file = opt->otlp_cert,
                                     .key_file = opt->otlp_key,
                                     .insecure = opt->otlp_no_verify},
                             .logger = s->logger,
                             .metrics = s->metrics};
    enum err e = *o.endpoint ? otlp_open(&s->otlp, &o, why) : ERR_OK;

    if (e) return err_wrap(why, e, "failed to start OTLP metrics");
    s->status.otlp = s->otlp;
    return ERR_OK;
}

enum err server_start_telemetry(struct server *s, struct why *why)
{
    struct otlp_sender from = {.version = about_version(),
                               .node_id = s->dir.node_id,
                               .attributes = getenv("OTEL_RESOURCE_ATTRIBUTES"),
                               .started_ns = s->status.started_wall_ns};

    return s->otlp ? otlp_start(s->otlp, &from, why) : ERR_OK;
}
