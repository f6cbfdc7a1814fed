/* SPDX-License-Identifier: MIT */
/* A copy of the whole database, for backups, serialization and VACUUM INTO. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_DOWNLOAD_H
#define CLIENTS_RUN_FORWARD_SESSION_DOWNLOAD_H

#include "clients/run/forward/session/statement.h"

/* Open a read-only copy in an unnamed file. The caller closes *out in any case. */
int download_open(struct session *s, const char *schema, sqlite3 **out);
/* Run a VACUUM INTO on such a copy. */
int download_vacuum_into(struct statement *t);

#endif
