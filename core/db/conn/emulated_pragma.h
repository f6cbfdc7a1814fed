/* SPDX-License-Identifier: MIT */
/*
 * query_only and wal_checkpoint in a request with connection settings. Neither may reach
 * SQLite, whose connections are shared: the write path enforces query_only itself, and
 * nodes schedule their own checkpoints.
 */
#ifndef CORE_DB_CONN_EMULATED_PRAGMA_H
#define CORE_DB_CONN_EMULATED_PRAGMA_H

#include "core/db/conn/conn.h"

/* For the authorizer: whether SQLite must skip the PRAGMA. Records a value in c->seen. */
bool emulated_pragma_skips(struct db_conn *c, const struct db_pragma *p,
                           const char *value);

/* If the PRAGMA just prepared is emulated and returns a row, replaces *handle with a query
 * for that row. Returns an SQLite result code. */
int emulated_pragma_prepare(struct db_conn *c, const char *sql, const char *end,
                            sqlite3_stmt **handle);

#endif
