/* SPDX-License-Identifier: MIT */
/*
 * Finds schema objects that use functions as only a newer SQLite can. The pinned version
 * accepts those without an error, but computes NULL or truncated text.
 *
 * Only literal arguments are examined. Pure; any thread.
 */
#ifndef CORE_SQL_NEWER_H
#define CORE_SQL_NEWER_H

#include <stddef.h>

enum { NEWER_WARNING_MAX = 1000 };

/* Adds the object of a CREATE or ALTER statement to the warning, if it is affected. The
 * warning starts empty, and ends with "and others" once it is full. */
void newer_check(char warning[NEWER_WARNING_MAX], const char *sql, const char *end);

#endif
