/* SPDX-License-Identifier: MIT */
/* Runs a statement in the right place, and makes the mirror follow its effects. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_EXECUTE_H
#define CLIENTS_RUN_FORWARD_SESSION_EXECUTE_H

#include "clients/run/forward/session/statement.h"

struct query execute_make_query(struct statement *t);
/* The rows go to the statement's spool. */
int execute_statement(struct statement *t);
/* The statement has ended or is reset: release its snapshot, and commit its write. A failure
 * of that is stored in the statement. */
void execute_end(struct statement *t);
/* Fails if a write would skip the application's hooks, or disturb a running statement. */
int execute_check_write(struct session *s);

/* Clean up after a statement that a callback left by longjmp(). */
void execute_recover(struct session *s);
/* Until statement_reset(), make an empty statement hold what an unfinished read or write of
 * the main database would. */
int execute_lock(struct statement *t, bool writes);

#endif
