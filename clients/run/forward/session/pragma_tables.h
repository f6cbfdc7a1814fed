/* SPDX-License-Identifier: MIT */
/* Replaces pragma_database_list and pragma_data_version, whose values only the session has. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_PRAGMA_TABLES_H
#define CLIENTS_RUN_FORWARD_SESSION_PRAGMA_TABLES_H

#include "clients/run/forward/session/session.h"

int pragma_tables_register(struct session *s);

#endif
