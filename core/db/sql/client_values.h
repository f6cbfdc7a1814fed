/* SPDX-License-Identifier: MIT */
/* Distinguishes a write that copies rows from one that brings its own. Pure; any thread. */
#ifndef CORE_DB_SQL_CLIENT_VALUES_H
#define CORE_DB_SQL_CLIENT_VALUES_H

#include <stdbool.h>

/* Whether the statement may store values that the client supplied: a VALUES list, a parameter,
 * or an expression of literals alone. Those that only filter, group or sort rows do not count. */
bool client_values_in(const char *sql);

#endif
