/* SPDX-License-Identifier: MIT */
/* Replaces pragma_database_list, because the mirror has no file name. */
#ifndef CLIENTS_RUN_SESSION_DATABASE_LIST_H
#define CLIENTS_RUN_SESSION_DATABASE_LIST_H

#include "clients/run/session/session.h"

int database_list_register(struct session *s);

#endif
