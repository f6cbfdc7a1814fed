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

struct buf;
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

/* Request bodies from before the node's own change log, which a leader sends first. */
struct cdc_backlog_reader {
    uint64_t after; /* only batches that end after this index are wanted */
    /* In order. index is the batch's last. An error ends the reading. */
    enum err (*take)(struct cdc_backlog_reader *reader, uint64_t index, struct buf *body,
                     struct why *why);
    uint64_t end; /* result: the last index that the backlog covers; 0 if there is none */
};
typedef enum err (*cdc_backlog)(const char *data_dir, struct cdc_backlog_reader *reader,
                                struct why *why);

/* Once the node is started. */
MUST_USE enum err cdc_start(struct cdc *c, struct node *n, struct router *r,
                            cdc_backlog backlog, struct why *why);
/* As uploader_stop(). */
bool cdc_stop(struct cdc *c, uint64_t ms);
void cdc_free(struct cdc *c);

/* Any thread: "cdc" into root. */
void cdc_status(struct cdc *c, struct doc *root);

#endif
