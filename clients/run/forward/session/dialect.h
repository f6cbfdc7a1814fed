/* SPDX-License-Identifier: MIT */
/*
 * Reconciles the build of the system's SQLite with the server's. The server adopts the
 * system's options where it can. For the rest, the connection reports the server's.
 *
 * Any thread.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_DIALECT_H
#define CLIENTS_RUN_FORWARD_SESSION_DIALECT_H

#include "clients/run/forward/session/value.h"

enum {
    DIALECT_VALUE_BYTES = 64 << 20,   /* of a value or a row that is written */
    DIALECT_REQUEST_BYTES = 240 << 20 /* of all statements and parameters */
};

void dialect_add(Pb__RunRequest *request);
/* The limits that the application has lowered on db, and that only the server can enforce. */
void dialect_add_limits(Pb__RunRequest *request, sqlite3 *db);
/* Copy the limits that apply while a query runs. */
void dialect_copy_limits(sqlite3 *to, sqlite3 *from);
/* The server's value of a SQLITE_LIMIT_*, or INT_MAX if it has none. */
int dialect_limit(int id);
/* As sqlite3_compileoption_get(), but only what holds for the replicated database. */
const char *dialect_option(int n);

#endif
