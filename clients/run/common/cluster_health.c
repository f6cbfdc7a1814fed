/* SPDX-License-Identifier: MIT */
#include "clients/run/common/cluster_health.h"

#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "clients/run/common/config.h"
#include "clients/run/common/known_cluster.h"
#include "clients/run/common/nodes.h"
#include "core/base/file_stamp.h"
#include "core/net/tls/cert_expiry.h"

PRINTF_LIKE(2, 3)
static void finding_add(struct cluster_finding *finding, const char *format, ...)
{
    size_t len = strlen(finding->detail);
    va_list arguments;

    if (len && len + 2 < sizeof finding->detail) {
        memcpy(finding->detail + len, "; ", 3);
        len += 2;
    }
    va_start(arguments, format);
    vsnprintf(finding->detail + len, sizeof finding->detail - len, format, arguments);
    va_end(arguments);
    finding->answer = CLUSTER_YES;
}

static void cluster_health_count_voters(struct cluster_health *out,
                                        const Pb__ClusterHealth *in)
{
    out->no_spare.answer = CLUSTER_NO;
    out->spare_voters = in->spare_voters;
    for (size_t i = 0; i < in->n_unavailable; i++)
        out->spare_voters += !in->unavailable[i]->lasting;
    if (out->spare_voters > 0) return;
    if (in->voters < 3)
        finding_add(&out->no_spare, "the cluster has only %u voter%s", in->voters,
                    in->voters == 1 ? "" : "s");
    for (size_t i = 0; i < in->n_unavailable; i++)
        finding_add(&out->no_spare, "voter %s %s", in->unavailable[i]->id,
                    in->unavailable[i]->full ? "is full" : "does not respond");
}

/* `free_bytes` would not do: a full follower reports 0 while the others go on. */
static void cluster_health_check_space(struct cluster_finding *full,
                                       const Pb__ClusterHealth *in)
{
    full->answer = CLUSTER_NO;
    for (size_t i = 0; in->spare_voters < 0 && i < in->n_unavailable; i++)
        if (in->unavailable[i]->full)
            finding_add(full, "voter %s is full", in->unavailable[i]->id);
}

static void cluster_health_note_expiry(struct cluster_finding *out, int64_t seconds,
                                       const char *kind, const char *name)
{
    if (seconds < CERT_WARNING_SECONDS)
        finding_add(out, "a certificate %s %s %s", kind, name,
                    seconds > 0 ? "expires soon" : "has expired");
}

/* A bundle of authorities takes about 0.1 s to parse, so that is done only when a file changes. */
static void cluster_health_check_own_files(struct cluster_health *out, int64_t now_unix)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static struct file_stamp parsed_chain, parsed_authorities;
    static struct cert_expiries own;
    const char *chain_path = config.text[CONFIG_CLIENT_CERT],
               *authorities_path = config.text[CONFIG_CA_CERT];
    const struct file_stamp chain = file_stamp_take(chain_path),
                            authorities = file_stamp_take(authorities_path);

    pthread_mutex_lock(&mutex);
    /* Without a result, the files may have been unreadable. */
    if (!own.n || !file_stamp_equal(&chain, &parsed_chain) ||
        !file_stamp_equal(&authorities, &parsed_authorities))
        cert_expiries_load(&own, chain_path, authorities_path, now_unix);
    parsed_chain = chain;
    parsed_authorities = authorities;
    out->own_lifetime_left = cert_expiries_lifetime_left(&own, now_unix);
    out->own_expiring.answer = CLUSTER_NO;
    if (own.n)
        cluster_health_note_expiry(&out->own_expiring, own.list[0].at_unix - now_unix,
                                   "in", own.list[0].path);
    pthread_mutex_unlock(&mutex);
}

struct cluster_health_call {
    const struct batch_source *source;
    struct cluster_health *out;
};

static bool cluster_health_is_cancelled(void *context)
{
    const struct batch_source *source = ((struct cluster_health_call *)context)->source;

    return source->is_cancelled && source->is_cancelled(source->context);
}

static bool cluster_health_on_response(void *context, const void *message)
{
    const Pb__IdentifyResponse *identity = message;
    const Pb__ClusterHealth *in = identity->health;
    struct cluster_health *out = ((struct cluster_health_call *)context)->out;

    if (!in) return true;
    out->time_unix_ms = in->time_unix_ms;
    out->voters = in->voters;
    if (in->split)
        finding_add(&out->split,
                    "nodes from before and after a recovery are both running");
    if (!in->voters) return true;
    if (!in->split) out->split.answer = CLUSTER_NO;
    cluster_health_count_voters(out, in);
    cluster_health_check_space(&out->full, in);
    out->expiring.answer = out->wrong_clock.answer = CLUSTER_NO;
    if (in->certificate_expiry_unix)
        cluster_health_note_expiry(&out->expiring,
                                   in->certificate_expiry_unix - in->time_unix_ms / 1000,
                                   "of node", in->certificate_node);
    for (size_t i = 0; i < in->n_wrong_clocks; i++)
        finding_add(&out->wrong_clock, "the clock of node %s differs from the others",
                    in->wrong_clocks[i]);
    return true;
}

void cluster_health_read(const struct batch_source *source, struct cluster_health *out)
{
    Pb__IdentifyRequest request = PB__IDENTIFY_REQUEST__INIT;
    struct call call = {.method = CHANNEL_METHOD("Identify"),
                        .request = &request.base,
                        .response_type = &pb__identify_response__descriptor,
                        .context = &(struct cluster_health_call){source, out},
                        .is_cancelled = cluster_health_is_cancelled,
                        .on_response = cluster_health_on_response};

    *out = (struct cluster_health){0};
    if (nodes_call(&call)) out->refused.answer = CLUSTER_NO;
    if (known_cluster_has_rival())
        finding_add(&out->split, "a listed node was recovered while the others had a "
                                 "quorum, and is not used");
    if (channel_is_refusal(&call.outcome))
        finding_add(&out->refused, "%s", call.outcome.why.text);
    cluster_health_check_own_files(out,
                                   out->voters ? out->time_unix_ms / 1000 : time(NULL));
}
