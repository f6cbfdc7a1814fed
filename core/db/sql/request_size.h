/* SPDX-License-Identifier: MIT */
/* The limit on the statements plus parameters of one request. */
#ifndef CORE_DB_SQL_REQUEST_SIZE_H
#define CORE_DB_SQL_REQUEST_SIZE_H

#include <stddef.h>

#include "core/base/err.h"

enum { STATEMENTS_PARTS_MAX = 10000000 }; /* 320 MB when decoded, without their values */

static inline enum err request_size_check(size_t parts, struct why *why)
{
    if (parts <= STATEMENTS_PARTS_MAX) return ERR_OK;
    return why_set(why, ERR_TOO_BIG,
                   "too many statements: a request may have 10,000,000 statements and "
                   "parameters; send several requests");
}

#endif
