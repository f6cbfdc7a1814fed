/* SPDX-License-Identifier: MIT */
/*
 * Finds views and virtual tables among the tables of a subscription. They have no rows of their
 * own, so it would never get an event for them [change-events].
 *
 * Thread: the exchange's.
 */
#ifndef GATEWAY_COMMON_ROWLESS_H
#define GATEWAY_COMMON_ROWLESS_H

#include "gateway/common/backend.h"

/* refusal is NULL if there is none, and also if this node cannot read its schema now. */
typedef void rowless_callback(struct http_exchange *x, const char *refusal,
                              const void *arg);

/* tables is NULL-terminated, or NULL for all. Calls then exactly once, perhaps before it returns,
 * and also if the client has left. Holds x until then. */
void rowless_check(struct http_exchange *x, const char *const *tables,
                   rowless_callback *then, const void *arg);

#endif
