/* SPDX-License-Identifier: MIT */
/*
 * live: the open transaction of the session's connection.
 *
 *            BEGIN          no response to COMMIT
 *     NONE --------> OPEN ----------------------> DOUBTFUL, where COMMIT asks again
 *      ^  <--------   |
 *      |  COMMIT,     | lost, a conflict, an error that no user saw in time
 *      |  ROLLBACK    v
 *      +----------- FAILED
 *         ROLLBACK
 *
 * A failed BEGIN leads to FAILED too, and a valid one leaves it. So no statement that was
 * meant for a transaction runs outside it.
 */
#ifndef CLI_SHELL_LIVE_H
#define CLI_SHELL_LIVE_H

#include "cli/shell/session.h"

/* Send a BEGIN or SAVEPOINT. Returns false after reporting a failure. */
bool live_begin(struct session *s, const char *sql);

/* Record a statement that has run or is queued. Returns false after reporting a failure. */
bool live_note(struct session *s, const char *sql);

/* Run a statement in the transaction, as session_sql() does outside one. */
enum session_sql live_sql(struct session *s, const char *sql, bool may_go_on);

/* Run statements that may begin the transaction, but do not end it. An error fails it. */
bool live_send_list(struct session *s, struct sqltext_list list);

/* Run a query of a command and show its rows, inside the transaction if there is one. */
void live_query(struct session *s, const char *sql);

/* Report that a BEGIN has failed, and run none of the statements that were meant for it. */
void live_fail_to_begin(struct session *s);

/* Another BEGIN has come: forget one that has failed. */
void live_forget_unbegun(struct session *s);

/* Forget a transaction that the server does not hold. */
void live_close(struct session *s);

/* The input is over: roll back an open transaction, and report that. */
void live_end(struct session *s);

#endif
