/* SPDX-License-Identifier: MIT */
/*
 * Checks what the C library reads for a time zone, because it silently takes any invalid input
 * for UTC. Any thread.
 */
#ifndef CORE_BASE_ZONE_FILE_H
#define CORE_BASE_ZONE_FILE_H

#include <stdbool.h>

#include "core/base/err.h"

/* ERR_OK for a complete file in the TZif format (RFC 8536), and ERR_NOTHING if there is no
 * regular file. Otherwise ERR_CORRUPT, and why names the file. */
MUST_USE enum err zone_file_check(const char *path, struct why *why);
/* Whether this is a rule in POSIX's format for TZ, such as "CET-1CEST,M3.5.0,M10.5.0/3". */
bool zone_file_is_rule(const char *text);

#endif
