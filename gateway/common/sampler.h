/* SPDX-License-Identifier: MIT */
/*
 * Sampler: adds a sample to the timeline at the start, at each tenth second of the time of day,
 * and at the stop. So the samples of all nodes cover the same periods.
 *
 * Thread: gateway thread 0.
 */
#ifndef GATEWAY_COMMON_SAMPLER_H
#define GATEWAY_COMMON_SAMPLER_H

#include "gateway/common/backend.h"

/* Before the gateway's threads run. It sets b->sampler. ERR_NOMEM. */
MUST_USE enum err sampler_new(struct backend *b, struct gateway *g, struct why *why);
void sampler_start(struct sampler *s);   /* any thread, once */
void sampler_describe(struct doc *root); /* adds /metrics/metadata; any thread */
/* These accept NULL. */
void sampler_stop(struct sampler *s);
void sampler_free(struct sampler *s); /* after the threads have ended */

#endif
