/* SPDX-License-Identifier: MIT */
#include "core/db/conn/emulated_pragma.h"

#include <stdio.h>
#include <string.h>

#include "core/base/conn_settings.h"
#include "core/db/sql/text.h"

bool emulated_pragma_skips(struct db_conn *c, const struct db_pragma *p,
                           const char *value)
{
    if (!c->overlay) return false;
    if (!value || strcmp(p->name, "query_only") != 0)
        return strcmp(p->name, "wal_checkpoint") == 0;
    c->seen.session_pragma = p;
    snprintf(c->seen.pragma_value, sizeof c->seen.pragma_value, "%s", value);
    return true;
}

static const char *emulated_pragma_query(const struct db_conn *c, const char *sql,
                                         const char *end)
{
    struct db_token t;

    while (sql_token(&sql, end, &t) && !sql_token_is(&t, "(") && !sql_token_is(&t, "=")) {
        if (sql_token_is(&t, "wal_checkpoint"))
            return "SELECT 0 AS busy, -1 AS log, -1 AS checkpointed";
        if (sql_token_is(&t, "query_only") && c->seen.pragma_question)
            return conn_settings_get(c->overlay, CONN_QUERY_ONLY) == 1
                       ? "SELECT 1 AS query_only"
                       : "SELECT 0 AS query_only";
    }
    return NULL;
}

int emulated_pragma_prepare(struct db_conn *c, const char *sql, const char *end,
                            sqlite3_stmt **handle)
{
    const char *query = c->overlay ? emulated_pragma_query(c, sql, end) : NULL;

    if (!query) return SQLITE_OK;
    sqlite3_finalize(*handle);
    return sqlite3_prepare_v2(c->sqlite, query, -1, handle, NULL);
}
