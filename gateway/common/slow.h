/* SPDX-License-Identifier: MIT */
/* slow: the slow-query log. */
#ifndef GATEWAY_COMMON_SLOW_H
#define GATEWAY_COMMON_SLOW_H

#include "gateway/common/backend.h"

/* Log the finished request q, with its n statements, if it exceeded -slow-query-ms. */
void slow_log(const struct http_exchange *x, const struct request *q,
              Rqlite__Statement *const *list, size_t n, uint64_t rows);

#endif
