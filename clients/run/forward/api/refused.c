/* SPDX-License-Identifier: MIT */
/* Calls that would act on the empty mirror instead of the cluster. */
#include "clients/run/forward/api/api.h"
#include "clients/run/forward/session/mirror.h"

static int refused_call(struct session *s, const char *name)
{
    API_ENTER(s);
    return session_refuse(s, name);
}

int sqlite3_deserialize(sqlite3 *db, const char *schema, unsigned char *data,
                        sqlite3_int64 len, sqlite3_int64 cap, unsigned flags)
{
    struct session *s = api_find(db);

    if (!s) return REAL(deserialize)(db, schema, data, len, cap, flags);
    if (flags & SQLITE_DESERIALIZE_FREEONCLOSE) sqlite3_free(data);
    return refused_call(s, __func__);
}

int sqlite3_file_control(sqlite3 *db, const char *schema, int operation, void *argument)
{
    struct session *s = API_SESSION(db);

    return s && !session_is_attached(s, schema)
               ? SQLITE_NOTFOUND
               : REAL(file_control)(db, schema, operation, argument);
}

int sqlite3_transfer_bindings(sqlite3_stmt *from, sqlite3_stmt *to)
{
    struct statement *t = api_find(to);

    return t ? refused_call(t->session, __func__) : REAL(transfer_bindings)(from, to);
}

/* The cluster does not report these counters, and 0 would look like a measurement. */
int sqlite3_stmt_status(sqlite3_stmt *handle, int counter, int reset)
{
    return api_find(handle) && counter != SQLITE_STMTSTATUS_MEMUSED
               ? -1
               : REAL(stmt_status)(handle, counter, reset);
}

/* Only the cluster knows whether the transaction has left a key unresolved. */
int sqlite3_db_status(sqlite3 *db, int counter, int *current, int *highest, int reset)
{
    struct session *s = API_SESSION(db);
    int code = REAL(db_status)(db, counter, current, highest, reset);

    if (!s || counter != SQLITE_DBSTATUS_DEFERRED_FKS || !tx_has_written(&s->tx) ||
        !mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, -1))
        return code;
    return refused_call(s, "SQLITE_DBSTATUS_DEFERRED_FKS");
}

int sqlite3session_create(sqlite3 *db, const char *schema, sqlite3_session **out)
{
    struct session *s = api_find(db);

    *out = NULL;
    return s ? refused_call(s, __func__)
             : REAL_SYMBOL(sqlite3session_create)(db, schema, out);
}

int sqlite3_stmt_explain(sqlite3_stmt *handle, int mode)
{
    struct statement *t = api_find(handle);

    /* The sqlite3 shell ignores the error, and would run the statement twice. */
    if (t && (t->is_unexplained = mode != sqlite3_stmt_isexplain(handle)))
        return refused_call(t->session, __func__);
    return REAL(stmt_explain)(handle, mode);
}
