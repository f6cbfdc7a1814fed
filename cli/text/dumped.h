/* SPDX-License-Identifier: MIT */
/*
 * dumped: by what the statements of a dump are told from others.  Pure.
 */
#ifndef CLI_TEXT_DUMPED_H
#define CLI_TEXT_DUMPED_H

#include <stdbool.h>

#include "cli/text/transaction.h"

/* Is the transaction a dump, in which some tables are described and not created, counters
 * are set that may not be there, or rows are taken unseen?  Without a connection, only a load
 * keeps settings private. */
bool dumped_needs_load(const struct transaction *t, bool connected);

/* DELETE FROM sqlite_sequence, where a file has a table with AUTOINCREMENT.  Some say WHERE 1. */
bool dumped_empties_counters(const char *sql);

/* INSERT INTO sqlite_sequence. */
bool dumped_tells_counter(const char *sql);

#endif
