/* SPDX-License-Identifier: MIT */
/*
 * Lets a run that only collects the arguments of application functions continue past the
 * failures that its placeholders cause (sqlite/collect.c).
 *
 * Thread: the statement's. Only private databases use this, so no log entry depends on it.
 */
#ifndef CORE_SQL_COLLECT_H
#define CORE_SQL_COLLECT_H

#include <stdbool.h>

/* Call before the statement is prepared, and with NULL after it has ended. From the moment at
 * which *voided is true, a row that violates a constraint is skipped, a trigger that fails
 * returns, and a function that fails yields NULL. The caller must then undo the statement. */
void collect_watch(const bool *voided);

#endif
