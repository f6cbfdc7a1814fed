/* SPDX-License-Identifier: MIT */
/*
 * batch: statements of a script that are sent in one request.
 *
 * Inside a transaction, statements queue up until it ends or the script needs their results.
 * A transaction that is still whole at its COMMIT is one atomic request, so it cannot conflict
 * or be lost in a failover. Otherwise its parts go to the open transaction (live.h).
 *
 * Two things last only for one request, so their statements queue up outside a transaction too:
 * an attached database, up to DETACH, and PRAGMA writable_schema, which only a load understands.
 *
 * The queue has no bound of its own, because the server accepts more in one request than in an
 * open transaction. Any failure stops the script.
 */
#ifndef CLI_SHELL_BATCH_H
#define CLI_SHELL_BATCH_H

#include "cli/shell/session.h"

/* Must this statement of a script go through batch_add()? */
bool batch_wants(const struct session *s, const char *sql);

/* Queue the statement, and send the queue if it ends a transaction. */
enum session_sql batch_add(struct session *s, const char *sql);

/* Would sending the queue now end something that later statements may need? */
bool batch_is_tied(const struct session *s);

/* Send the queue. Returns false after reporting a failure. */
bool batch_flush(struct session *s);

/* Discard the queue, and fail the open transaction. */
void batch_drop(struct session *s);

/* Give an empty database the encoding of this PRAGMA, which only a load can do. Returns false
 * after reporting a failure. */
bool batch_set_encoding(struct session *s, const char *sql);

#endif
