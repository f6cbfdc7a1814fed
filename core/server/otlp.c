/* SPDX-License-Identifier: MIT */
#include "core/server/otlp.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "core/base/blob.h"
#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/base/process.h"
#include "core/base/text.h"
#include "core/node/runtime/chore.h"
#include "core/net/tls/tls.h"
#include "core/net/web/grpc.h"

enum { PUSH_MS = 10000, STOP_MS = 5000, LAST_PUSH_MS = STOP_MS - 500 };

#define PAUSE_MIN_NS UINT64_C(1000000)

struct otlp {
    struct chore chore;
    struct otlp_options options;
    struct otlp_sender from;
    struct arena arena; /* of the headers */
    const char *headers[GRPC_METADATA_MAX];
    atomic_bool running, pushes_last;
};

/* A file that is wrong is better found at the start than in the log. */
static enum err otlp_check_files(const struct web_tls *t, struct why *why)
{
    struct tls_options o = {.cert = t->cert_file, .key = t->key_file, .ca = t->ca_file};
    struct tls *tls;
    enum err e = tls_new(&tls, &o, why);

    if (!e) tls_free(tls);
    return e;
}

/* A valid gRPC metadata name that the protocol does not use itself. */
static bool otlp_is_header_name(const char *name)
{
    const int flags = FNM_EXTMATCH | FNM_CASEFOLD;

    return !fnmatch("+([a-z0-9_.-])", name, flags) &&
           fnmatch("@(grpc-*|content-type|content-length|te)", name, flags);
}

/* The variable for metrics replaces the general one. Their contents are secret. */
static void otlp_read_headers(struct otlp *o)
{
    const char *given = getenv("OTEL_EXPORTER_OTLP_METRICS_HEADERS");
    const char *names[GRPC_METADATA_MAX];
    size_t n = 0;

    if (!given || !*given) given = getenv("OTEL_EXPORTER_OTLP_HEADERS");
    char *list = arena_strdup(&o->arena, given ? given : "");

    for (char *name, *value; otlp_next_pair(&list, &name, &value);) {
        size_t at = 0; /* a later header replaces an earlier one of its name */

        while (at < n && strcasecmp(names[at], name) != 0) at++;
        if (!value || at == GRPC_METADATA_MAX || !otlp_is_header_name(name) ||
            !text_is_plain(value)) {
            logger_warn(o->chore.logger, "otlp-metrics",
                        "ignoring an OTLP header from the environment: it is not a valid "
                        "name=value, or there are more than %d",
                        GRPC_METADATA_MAX);
            continue;
        }
        names[at] = name;
        o->headers[at] = arena_printf(&o->arena, "%s: %s", name, value);
        n += at == n;
    }
}

enum err otlp_open(struct otlp **out, const struct otlp_options *options, struct why *why)
{
    enum err e = options->clear_text ? ERR_OK : otlp_check_files(&options->tls, why);
    struct otlp *o;

    if (e) return e;
    o = *out = calloc(1, sizeof *o);
    if (!o) return why_set(why, ERR_NOMEM, "out of memory");
    chore_init(&o->chore, options->logger, options->metrics);
    o->options = *options;
    arena_init(&o->arena, 0);
    otlp_read_headers(o);
    return ERR_OK;
}

/* --- pushes ----------------------------------------------------------------------- */

static enum err otlp_export(struct otlp *o, struct arena *a, bool last, struct why *why)
{
    struct grpc_request q = {
        .address = o->options.endpoint,
        .method = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
        .tls = o->options.clear_text ? NULL : &o->options.tls,
        .total_ms = last ? LAST_PUSH_MS : PUSH_MS,
        .stop = last ? NULL : &o->chore.stop};
    struct process_figures process;
    struct blob *request;
    struct buf answer;
    enum err e;

    memcpy(q.metadata, o->headers, sizeof q.metadata);
    process_figures(&process);
    request = otlp_message_pack(a, &o->from, o->chore.metrics, &process,
                                clock_wall_ns(clock_real()));
    if (!request) return why_set(why, ERR_NOMEM, "out of memory");
    q.message = request->data;
    q.message_bytes = request->len;
    buf_init(&answer, 0);
    e = grpc_call(&answer, &q, why);
    if (!e && answer.len > 0) e = otlp_message_read(a, answer.data, answer.len, why);
    buf_fini(&answer);
    blob_unref(request);
    return e;
}

static void otlp_push(struct otlp *o, bool last)
{
    struct why why = {0};
    struct arena a;
    enum err e;

    arena_init(&a, 0);
    e = otlp_export(o, &a, last, &why);
    arena_fini(&a);
    if (e && e != ERR_CANCELLED)
        logger_warn(o->chore.logger, "otlp-metrics", "error exporting metrics: %s",
                    why.text);
}

/* Until the next tick; a slow push skips some.  False: it is to stop. */
static bool otlp_wait(struct otlp *o, uint64_t first_ns)
{
    uint64_t interval = (uint64_t)o->options.interval_ns;
    uint64_t pause = interval - (chore_now_ns() - first_ns) % interval;

    return chore_sleep(&o->chore, pause > PAUSE_MIN_NS ? pause : PAUSE_MIN_NS);
}

static void otlp_run(void *arg)
{
    struct otlp *o = arg;
    uint64_t first_ns = chore_now_ns();

    while (otlp_wait(o, first_ns)) otlp_push(o, false);
    if (atomic_load(&o->pushes_last)) otlp_push(o, true);
}

enum err otlp_start(struct otlp *o, const struct otlp_sender *from, struct why *why)
{
    char interval[TEXT_DURATION_MAX];
    enum err e;

    o->from = *from;
    e = chore_start(&o->chore, "otlp", otlp_run, o, why);
    if (e) return e;
    atomic_store(&o->running, true);
    text_duration(interval, o->options.interval_ns);
    logger_info(o->chore.logger, "otlp-metrics", "reporting metrics to %s every %s",
                o->options.endpoint, interval);
    return ERR_OK;
}

bool otlp_stop(struct otlp *o, bool pushes_last)
{
    if (!o) return true;
    atomic_store(&o->pushes_last, pushes_last);
    atomic_store(&o->running, false);
    chore_stop(&o->chore);
    if (chore_join(&o->chore, STOP_MS)) return true;
    logger_warn(o->chore.logger, "otlp-metrics",
                "error exporting metrics: the last push does not end");
    return false;
}

void otlp_free(struct otlp *o)
{
    if (!o) return;
    arena_fini(&o->arena);
    chore_fini(&o->chore);
    free(o);
}

void otlp_status(struct otlp *o, struct doc *root)
{
    struct doc *d;

    if (!o) return;
    d = doc_add_object(root, "otlp_metrics");
    doc_add_text(d, "endpoint", o->options.endpoint);
    doc_add_bool(d, "insecure", o->options.clear_text);
    doc_add_duration(d, "interval", o->options.interval_ns);
    doc_add_bool(d, "no_verify", o->options.tls.insecure);
    doc_add_bool(d, "running", atomic_load(&o->running));
}
