/* SPDX-License-Identifier: MIT */
/*
 * otlp_message: the counters of /debug/vars, and two figures of the process, as OpenTelemetry
 * has them [monitoring#opentelemetry].  No I/O and no clock; the arena's owner calls.
 */
#ifndef CORE_CHORES_OTLP_MESSAGE_H
#define CORE_CHORES_OTLP_MESSAGE_H

#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct arena;
struct blob;
struct metrics;
struct process_figures;

struct otlp_sender { /* all is borrowed */
    const char *version, *node_id;
    const char *attributes; /* "key=value,..." as in OTEL_RESOURCE_ATTRIBUTES, or NULL */
    uint64_t started_ns;    /* since 1970; sums count from then */
};

/* The caller owns the request; NULL when out of memory.  a is for scratch. */
struct blob *otlp_message_pack(struct arena *a, const struct otlp_sender *from,
                               const struct metrics *m, const struct process_figures *p,
                               uint64_t now_ns);

/* The collector's answer.  ERR_OK: it has taken all, and has nothing to say. */
MUST_USE enum err otlp_message_read(struct arena *a, const void *data, size_t len,
                                    struct why *why);

/* Take the next "key=value" from a comma-separated list, as the OTEL_ variables have it, in
 * place. The value is percent-decoded, or NULL for an item of another form. False at the end. */
bool otlp_next_pair(char **list, char **key, char **value);

#endif
