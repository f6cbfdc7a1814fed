/* SPDX-License-Identifier: MIT */
/* Distinguishes a write that copies rows from one that brings its own. Pure; any thread. */
#ifndef CORE_DB_SQL_CLIENT_VALUES_H
#define CORE_DB_SQL_CLIENT_VALUES_H

#include <stdbool.h>

/* Whether the statement may store values that the client supplied: VALUES, SET, a parameter or a
 * literal. Those that only filter, group or sort rows do not count, and neither do numbers that
 * compute with a column, as in v * 2 or round(v, 2). */
bool client_values_in(const char *sql);

#endif
