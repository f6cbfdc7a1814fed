/* SPDX-License-Identifier: MIT */
/*
 * app: what the HTTP port asks of the handlers above it.
 */
#ifndef GATEWAY_HTTP_APP_H
#define GATEWAY_HTTP_APP_H

#include <stdbool.h>

#include "core/base/err.h"

struct gateway;
struct http_body_rule;
struct http_exchange;

/* Start serving a request that is complete, body included.  Answered by
 * http_respond() and its like, now or later, exactly once, on x->thread.  x is valid
 * until this returns; to keep it longer (always, when the answer comes later),
 * http_hold() it. */
void gateway_dispatch(struct http_exchange *x);

/* Asked before the first byte of a body is taken; all but the body is set.
 * True: *rule says what becomes of it.  False: that is not known before the sender is;
 * http_admitted() will be called, unless x is gone by then. */
bool gateway_admit(struct http_exchange *x, struct http_body_rule *rule);

/* What handlers keep between requests.  start: the threads exist but do not run yet, so timers and mail may be
 * set up for any.  stop: on thread 0, while all threads still run: whatever waits for a later
 * time starts now, and so does what still comes; must not block.  free: no thread runs
 * any more; also after a failed start. */
MUST_USE enum err gateway_app_start(struct gateway *g, struct why *why);
void gateway_app_stop(struct gateway *g);
void gateway_app_free(struct gateway *g);

#endif
