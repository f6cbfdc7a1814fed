/* SPDX-License-Identifier: MIT */
/*
 * Hides lost transactions from applications that do not retry.
 *
 * A journal holds the open transaction's requests and digests of their results. If the
 * server loses the transaction, or it needs the write lease after reading, the journal is
 * replayed. Equal results mean that the application would have acted the same. Otherwise
 * SQLITE_BUSY_SNAPSHOT is the result of the write that needed the lease, or, if the
 * transaction was lost, of every statement until ROLLBACK.
 *
 * tx_state.h makes the decisions. This file reports the events and performs the actions.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_TRANSACTION_H
#define CLIENTS_RUN_FORWARD_SESSION_TRANSACTION_H

#include "clients/run/forward/session/journal.h"
#include "clients/run/forward/session/tx_state.h"

/* Run any statement on the cluster, in or outside a transaction. */
int transaction_run(struct session *s, struct query *query);
/* Journal a read or a control statement that ran without the cluster. */
void transaction_record_local(struct session *s, struct query *query);
/* A child process cannot continue its parent's transaction. */
void transaction_check_fork(struct session *s);
int transaction_command(struct session *s, const char *sql);
int transaction_begin(struct session *s, bool writes);
/* End a transaction of transaction_begin(), also if its commit fails. */
int transaction_finish(struct session *s, bool commit);
/* The same for the transaction around one query. A failed commit of its rows replaces
 * its error and corrects its effect. */
int transaction_finish_query(struct session *s, struct query *query, bool commit);
/* Whether an autocommit statement that ends with this code commits what it has left. */
bool transaction_commits_after(int code);
/* Does an unfinished TX_READ keep its snapshot, or a TX_WRITE delay its commit? */
bool transaction_holds(struct session *s, enum tx_statement statement);
/* Keeps the session's error. */
void transaction_rollback(struct session *s);
/* Report an event that concerns no statement, and perform its actions. */
void transaction_notify(struct session *s, enum tx_event_kind kind);

#endif
