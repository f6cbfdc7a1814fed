/* SPDX-License-Identifier: MIT */
/*
 * Runs a statement with deterministic application functions on the cluster. The server
 * reports the invocations that it lacks; we compute them and run the statement again.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_CALL_TABLE_H
#define CLIENTS_RUN_FORWARD_SESSION_CALL_TABLE_H

#include "clients/run/forward/session/statement.h"

/* SQLITE_NOTFOUND: nothing was applied, and the statement needs local execution. */
int call_table_run(struct statement *t, struct query *query);

void call_table_attach(const struct call_table *table, Pb__RunRequest *request);
void call_table_add_miss(struct call_table *table, ProtobufCBinaryData invocation);

#endif
