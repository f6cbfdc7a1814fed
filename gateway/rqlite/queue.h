/* SPDX-License-Identifier: MIT */
/*
 * queue: queued writes [reads-and-writes#queued-writes]: taken and answered at once, written in
 * batches.
 *
 * A request's statements are packed on the thread that received it and posted to gateway
 * thread 0, which owns the queue.  Repeated fields of a protobuf message may simply be
 * put behind one another, so a batch is its requests' bytes in a row.  One batch is under
 * way at a time, which keeps the order even when a batch has to be tried again.  While it
 * is, requests gather; without -write-queue-tx the next batch then takes as many as
 * queue_pace.h allows, with it no more than -write-queue-batch-size, as they stand or fall
 * together.
 *
 * Some clients ask for a transaction with each statement, and must not lose their batches by
 * it.  A batch with such a request is a trial: all of it is one transaction.  If nothing
 * fails, that is the same.  Else it is undone and written again in parts, the request that
 * has failed by itself.
 *
 * A batch whose outcome is unknown is written again under the same idempotency key, so it
 * is applied once.  The queue is one sender: it has one key, and numbers its batches.
 *
 * When -write-queue-capacity requests wait, further ones get their answer only when there
 * is room.
 */
#ifndef GATEWAY_API_QUEUE_H
#define GATEWAY_API_QUEUE_H

#include "gateway/http/app.h"
#include "core/base/doc.h"
#include "gateway/rqlite/api.h"

/* POST /db/execute?queue. */
void queue_request(struct http_exchange *x, const struct params *p);

/* The object http.queue of /status. */
void queue_status(const struct queue *q, struct doc *into);

/* As start(), close_queue(), stop(), drain() and free() of app.h. */
MUST_USE enum err queue_start(struct queue **out, struct gateway *g,
                              struct backend *backend, struct why *why);
bool queue_close(struct queue *q, enum queue_closer by, bool close);
void queue_stop(struct queue *q);
void queue_drain(struct queue *q);
void queue_free(struct queue *q);

#endif
