/* SPDX-License-Identifier: MIT */
/*
 * dumped: recognizes the statements of a dump that only /db/load understands. Pure.
 */
#ifndef CLI_TEXT_DUMPED_H
#define CLI_TEXT_DUMPED_H

#include <stdbool.h>

#include "cli/text/sqltext.h"

/* Does it edit the schema table, fill shadow tables, write Inf for a number, or reset the
 * counters of the tables that it creates and only fills? begin: its first statement, which list
 * may omit. */
bool dumped_needs_load(struct sqltext_list list, const char *begin);

/* Does it set PRAGMA writable_schema to this value? */
bool dumped_sets_schema(const char *sql, bool on);

#endif
