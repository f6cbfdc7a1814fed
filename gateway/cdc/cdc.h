/* SPDX-License-Identifier: MIT */
/*
 * cdc: -cdc-config.  The leader reads the feed behind the high-water mark, sends it to an endpoint
 * batch by batch, and moves the mark by the log [cdc#delivery].
 *
 * Owner: the main thread; the work is done on a chore, which nobody waits for.
 */
#ifndef GATEWAY_CDC_CDC_H
#define GATEWAY_CDC_CDC_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct cdc; /* opaque */
struct doc;
struct logger;
struct metrics;
struct node;
struct router;

/* Reads the configuration.  Also after an error the caller owns *out. */
MUST_USE enum err cdc_open(struct cdc **out, const char *value, struct logger *logger,
                           struct metrics *metrics, struct why *why);
/* For node_options.owed_bytes.  NULL is allowed, here and in the last three. */
uint64_t cdc_queue_bytes(const struct cdc *c);
/* Once the node is started. */
MUST_USE enum err cdc_start(struct cdc *c, struct node *n, struct router *r,
                            struct why *why);
/* As uploader_stop(). */
bool cdc_stop(struct cdc *c, uint64_t ms);
void cdc_free(struct cdc *c);

/* Any thread: "cdc" into root. */
void cdc_status(struct cdc *c, struct doc *root);

#endif
