/* SPDX-License-Identifier: MIT */
/*
 * figures: ANALYZE for many tables, one after the other.
 *
 * Of sqlite/figures.c; the function is NULL with SQLite as a library of the system.
 * Owner: the calling thread.
 */
#ifndef CORE_SQL_FIGURES_H
#define CORE_SQL_FIGURES_H

#include <stdbool.h>

/* While it is on, ANALYZE of a table does nothing but add its rows to sqlite_stat1.  The caller
 * has deleted the old ones, and has the schema read anew afterwards. */
void figures_only_add(bool on) __attribute__((weak));

#endif
