/* SPDX-License-Identifier: MIT */
/*
 * Settings that end with their request, because it has no connection [sql#settings].
 *
 * They are set only in SQLite, so other clients never see them. A PRAGMA that no statement
 * follows would have no effect, and fails.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_ENGINE_SCOPE_H
#define CORE_DB_ENGINE_SCOPE_H

#include "core/base/conn_settings.h"
#include "core/db/conn/conn.h"
#include "core/db/engine/db.h"

/* The setting, if the statement just prepared sets such a one. Otherwise CONN_SETTINGS_COUNT. */
enum conn_setting scope_find(const struct db_conn *c);

/* Give the writer these values, and the cluster's for those that are unset. */
void scope_apply(struct db_conn *c, uint64_t settings);

enum scope_verdict {
    SCOPE_KEEPS, /* a statement follows, or the PRAGMA is harmless */
    SCOPE_RESETS, /* a write ends by setting SQLite's default, which replaces the cluster's value */
    SCOPE_IN_VAIN, /* text has the error */
};

/* For the PRAGMA just prepared, which scope_find() has found. It ends at tail, in the string `in`
 * of req. */
enum scope_verdict scope_judge(struct db_conn *c, const struct db_request *req,
                               const struct db_stmt *in, const char *tail,
                               char text[DB_WORDS_MAX]);

#endif
