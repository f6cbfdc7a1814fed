/* SPDX-License-Identifier: MIT */
/*
 * refused: errors that only a node gives, told from those of any SQLite.  Pure.
 */
#ifndef CLI_TEXT_REFUSED_H
#define CLI_TEXT_REFUSED_H

#include <stdbool.h>

/* Would the sqlite3 shell have run the statement?  Then the rest of its script counts on
 * that.  After errors that it gives, too, it goes on, and so do we; any other may be of this
 * node alone: its limits, what it forbids, what it has not.  text may be NULL. */
bool refused_by_node(const char *text);

#endif
