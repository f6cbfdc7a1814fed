/* SPDX-License-Identifier: MIT */
/*
 * Encoding: refuses SQL text in a code page, which SQLite would store as invalid text.
 *
 * A dump of sqlite3 or of this server is exempt, because it reproduces stored text byte for
 * byte. Pure.
 */
#ifndef CORE_DB_SQL_ENCODING_H
#define CORE_DB_SQL_ENCODING_H

#include <stddef.h>

#include "core/base/err.h"

/* ERR_INVALID names the line and the offset of the first byte that is not UTF-8. */
MUST_USE enum err encoding_check(const char *sql, size_t len, struct why *why);

#endif
