/* SPDX-License-Identifier: MIT */
/*
 * statement: runs one statement of a script or a user: by itself, in the open transaction
 * (live.h) or in a batch (batch.h). It refuses those that would not mean what they do in sqlite3.
 */
#ifndef CLI_SHELL_STATEMENT_H
#define CLI_SHELL_STATEMENT_H

#include "cli/shell/session.h"

struct statement {
    const char *sql;
    bool typed, by_hand; /* as in struct script */
    bool may_go_on;      /* as in session_sql() */
    unsigned line;       /* for its error; 0 = none */
};

/* Will statement_run() only queue it, and print nothing? */
bool statement_waits(const struct session *s, const struct statement *st);

enum session_sql statement_run(struct session *s, const struct statement *st);

#endif
