/* SPDX-License-Identifier: MIT */
/*
 * slow: reports finished requests of HTTP clients to core/cluster/connection/audit.h.
 *
 * Thread: the exchange's.
 */
#ifndef GATEWAY_COMMON_SLOW_H
#define GATEWAY_COMMON_SLOW_H

#include "core/fsm/request/request.h"

struct http_exchange;
struct summary;

/* q has ended. If it is part of a sql_call, so has that. rows: returned or changed. */
void slow_log(const struct http_exchange *x, const struct request *q,
              Rqlite__Statement *const *list, size_t n, uint64_t rows);
/* The same for a request that may be no sql_call. q and summary are NULL for a queued write,
 * which has only been accepted. */
void slow_log_outcome(const struct http_exchange *x, const struct request *q,
                      Rqlite__Statement *const *list, size_t n, uint64_t rows,
                      const struct summary *summary);

void slow_log_load(const struct http_exchange *x, const struct request *q);
/* q has changed a user. change is logged as it is, such as "remove ana". */
void slow_log_users(const struct http_exchange *x, const struct request *q,
                    const char *change);

#endif
