/* SPDX-License-Identifier: MIT */
/* The library's own SQL on the mirror. Formats are those of sqlite3_mprintf(). */
#ifndef CLIENTS_RUN_FORWARD_SESSION_MIRROR_H
#define CLIENTS_RUN_FORWARD_SESSION_MIRROR_H

#include "clients/run/forward/session/session.h"

/* The objects that live on the cluster. */
#define MIRROR_CATALOG                                                                   \
    "(SELECT 'main' db, * FROM main.sqlite_master UNION ALL SELECT 'temp', * FROM "      \
    "sqlite_temp_master)"
/* A read that does nothing, to carry a schema check. */
#define MIRROR_PROBE "SELECT 1 FROM main.sqlite_master LIMIT 0"

int mirror_prepare(struct session *s, sqlite3_stmt **out, const char *format, ...);
/* rows may be NULL. */
int mirror_query(struct session *s, struct spool *rows, const char *format, ...);
int mirror_exists(struct session *s, bool *out, const char *format, ...);
uint32_t mirror_read_pragma(struct session *s, const char *name);
/* Set a switch of sqlite3_db_config(), unless value is -1. Returns its old value. */
int mirror_configure(struct session *s, int option, int value);

#endif
