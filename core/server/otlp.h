/* SPDX-License-Identifier: MIT */
/*
 * otlp: -otlp-endpoint.  Once in each interval, and once at the end, the node's counters go to an
 * OpenTelemetry collector [monitoring#opentelemetry].  A push that fails is a line of the log, and
 * is not repeated: the next one says all that it would have.
 *
 * Owner: the main thread; pushes run on a chore, one at a time.  They ask nothing of the node.
 */
#ifndef CORE_CHORES_OTLP_H
#define CORE_CHORES_OTLP_H

#include "core/server/otlp_message.h"
#include "core/net/web/web.h"

struct doc;
struct logger;
struct otlp; /* opaque */

struct otlp_options {     /* what they point to is borrowed until otlp_free() */
    const char *endpoint; /* "host:port" */
    int64_t interval_ns;  /* greater than 0 */
    bool clear_text;
    struct web_tls tls; /* files, which each push reads anew */
    struct logger *logger;
    struct metrics *metrics;
};

/* ERR_INVALID if the files of TLS are of no use.  On ERR_OK the caller owns *out. */
MUST_USE enum err otlp_open(struct otlp **out, const struct otlp_options *options,
                            struct why *why);
/* What from points to is borrowed until otlp_free(). */
MUST_USE enum err otlp_start(struct otlp *o, const struct otlp_sender *from,
                             struct why *why);
/* Gives up a push that is under way, and may make a last one; 5 s at most.  False: as
 * chore_join().  NULL is allowed, here and in the next two. */
bool otlp_stop(struct otlp *o, bool pushes_last);
void otlp_free(struct otlp *o);

/* Any thread: "otlp_metrics" into root. */
void otlp_status(struct otlp *o, struct doc *root);

#endif
