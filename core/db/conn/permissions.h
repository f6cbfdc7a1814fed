/* SPDX-License-Identifier: MIT */
/*
 * Permissions: decides what a limited user's SQL may access [table-permissions]. Every protocol's
 * statements pass through here, on the read path, in transactions and when an entry is applied.
 *
 * It decides while SQLite prepares a statement, also when it does so again after a schema change.
 * A cached statement is therefore reused only with the same grants. A decision depends on
 * nothing but the statement, the schema, the settings and the grants, so all nodes agree. It is
 * part of the state machine: a change needs a new version.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_CONN_PERMISSIONS_H
#define CORE_DB_CONN_PERMISSIONS_H

#include "core/base/conn_settings.h"
#include "core/db/sql/access.h"

struct db_conn;

struct db_permissions {
    struct access_policy policy;
    const char *grants; /* borrowed (core/base/grants.h); NULL: no limits */
    int (*cluster_value)(struct db_conn *c, enum conn_setting which); /* the engine's */
    char refusal[512];
};

/* For all statements until the next call, which must come before the grants are freed. */
void permissions_use(struct db_conn *c, const char *grants);

#endif
