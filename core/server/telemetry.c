/* SPDX-License-Identifier: MIT */
/* server: the steps of the samples [samples] and of -otlp-endpoint [monitoring#opentelemetry]. */
#include <stdlib.h>

#include "core/base/logger.h"
#include "core/db/stats/timeline.h"
#include "core/server/otlp.h"
#include "core/server/about.h"
#include "core/server/options.h"
#include "core/server/server.h"
#include "gateway/common/sampler.h"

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

    sampler_start(s->backend.sampler);
    return s->otlp ? otlp_start(s->otlp, &from, why) : ERR_OK;
}

void server_load_samples(struct server *s)
{
    struct why why;
    enum err e = timeline_load(s->backend.audit.timeline, s->opt->data_dir, &why);

    if (e && e != ERR_NOT_FOUND)
        logger_info(s->logger, "rqlited", "discarding the saved samples: %s", why.text);
}

void server_save_samples(struct server *s)
{
    struct why why;

    if (s->serving && !s->failed &&
        timeline_save(s->backend.audit.timeline, s->opt->data_dir, &why))
        logger_info(s->logger, "rqlited", "the samples were not saved: %s", why.text);
}
