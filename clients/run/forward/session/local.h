/* SPDX-License-Identifier: MIT */
/*
 * Local execution, for statements that need application code or attached files.
 *
 * Within one cluster transaction, copy the statement's tables into the mirror, run it
 * there, and send the changed rows back. Cases where that could differ from SQLite fail.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_LOCAL_H
#define CLIENTS_RUN_FORWARD_SESSION_LOCAL_H

#include "clients/run/forward/session/statement.h"

/* The cause appears in error messages. */
int local_run(struct statement *t, const char *cause);

/* Empty the mirror after a local_run() that never returned. */
void local_recover(struct statement *t);

#endif
