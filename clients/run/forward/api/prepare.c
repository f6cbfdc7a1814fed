/* SPDX-License-Identifier: MIT */
/* The life cycle of statements, and sqlite3_exec(). */
#include <stdlib.h>

#include "clients/run/forward/api/api.h"

int api_prepare(struct session *s, const char *sql, int len, unsigned flags,
                struct statement **out, const char **tail)
{
    *out = NULL;
    if (s->open_failed || s->closed) return session_status(s, SQLITE_MISUSE);
    int code = statement_prepare(s, sql, len, flags, out, tail);

    if (!*out || api_register(&(*out)->handle, *out)) return code;
    statement_finalize(*out);
    *out = NULL;
    return session_status(s, SQLITE_NOMEM);
}

int api_finalize(struct statement *t)
{
    api_unregister(t->handle);
    return statement_finalize(t);
}

/* A nested API_ENTER needs its own frame. */
__attribute__((noinline)) static int prepare_utf8(struct session *s, const char *sql,
                                                  int len, unsigned flags,
                                                  sqlite3_stmt **out, const char **tail)
{
    struct statement *t;

    API_ENTER(s);
    if (tail) *tail = sql;
    int code = api_prepare(s, sql, len, flags, &t, tail);

    *out = t ? t->handle : NULL;
    return api_code(s, code);
}

static int prepare_utf16(struct session *s, const void *sql, int len, unsigned flags,
                         sqlite3_stmt **out, const void **tail)
{
    const char *bytes = sql, *end;
    int n = 0;

    API_ENTER(s);
    *out = NULL;
    if (!sql) return session_status(s, SQLITE_MISUSE);
    while ((len < 0 || n + 1 < len) && (bytes[n] || bytes[n + 1])) n += 2;
    sqlite3_value *converted = session_make_text16(s, sql, n, SQLITE_UTF16);

    if (!converted) return session_status(s, SQLITE_NOMEM);
    int code = prepare_utf8(s, value_from_sqlite(converted).data, -1, flags, out, &end);

    for (bytes += n; end && *end; end++)
        if ((*end & 0xc0) != 0x80) bytes -= (uint8_t)*end >= 0xf0 ? 4 : 2;
    if (tail) *tail = bytes;
    sqlite3_value_free(converted);
    return code;
}

#define PREPARE(name, type, ours)                                                        \
    int sqlite3_##name(sqlite3 *db, const type *sql, int len, sqlite3_stmt **out,        \
                       const type **tail)                                                \
    {                                                                                    \
        struct session *s = API_SESSION(db);                                             \
        return s ? ours(s, sql, len, 0, out, tail)                                       \
                 : REAL(name)(db, sql, len, out, tail);                                  \
    }
PREPARE(prepare, char, prepare_utf8)
PREPARE(prepare_v2, char, prepare_utf8)
PREPARE(prepare16, void, prepare_utf16)
PREPARE(prepare16_v2, void, prepare_utf16)

int sqlite3_prepare_v3(sqlite3 *db, const char *sql, int len, unsigned flags,
                       sqlite3_stmt **out, const char **tail)
{
    struct session *s = API_SESSION(db);

    return s ? prepare_utf8(s, sql, len, flags, out, tail)
             : REAL(prepare_v3)(db, sql, len, flags, out, tail);
}

int sqlite3_prepare16_v3(sqlite3 *db, const void *sql, int len, unsigned flags,
                         sqlite3_stmt **out, const void **tail)
{
    struct session *s = API_SESSION(db);

    return s ? prepare_utf16(s, sql, len, flags, out, tail)
             : REAL(prepare16_v3)(db, sql, len, flags, out, tail);
}

/* SQLite never steps or finalizes the application's statements, so any caller is ours. */
int sqlite3_step(sqlite3_stmt *handle)
{
    struct statement *t = api_find(handle);

    if (!t) return REAL(step)(handle);
    API_ENTER(t->session);
    return api_code(t->session, statement_step(t));
}

int sqlite3_finalize(sqlite3_stmt *handle)
{
    struct statement *t = api_find(handle);

    if (!t) return REAL(finalize)(handle);
    API_ENTER(t->session);
    return api_code(scope.session, api_finalize(t));
}

/* SQLite resets a statement only while it steps it. */
int sqlite3_reset(sqlite3_stmt *handle)
{
    struct statement *t = api_find(handle);

    if (!t) return REAL(reset)(handle);
    API_ENTER(t->session);
    return t->executing ? REAL(reset)(handle) : api_code(t->session, statement_reset(t));
}

int sqlite3_stmt_busy(sqlite3_stmt *handle)
{
    struct statement *t = API_STATEMENT(handle);

    return t ? t->active : REAL(stmt_busy)(handle);
}

/* Applications finalize whatever this returns, so it hides our own statements. */
sqlite3_stmt *sqlite3_next_stmt(sqlite3 *db, sqlite3_stmt *handle)
{
    struct session *s = api_find(db);

    if (!s) return REAL(next_stmt)(db, handle);
    API_ENTER(s);
    do handle = REAL(next_stmt)(db, handle);
    while (handle && !api_find(handle));
    return handle;
}

static int prepare_deliver_row(struct statement *t, sqlite3_callback callback,
                               void *context)
{
    int n = t->n_cells;
    char **names = calloc(2 * (size_t)n + 1, sizeof *names);

    if (!names) return SQLITE_NOMEM;
    for (int i = 0; i < n; i++) {
        names[i] = (char *)REAL(column_name)(t->current, i);
        names[n + i] = (char *)sqlite3_value_text(statement_value(t, i));
    }
    int code = t->session->code == SQLITE_NOMEM         ? SQLITE_NOMEM
               : callback(context, n, names + n, names) ? SQLITE_ABORT
                                                        : SQLITE_OK;

    free(names);
    return code;
}

int api_exec(struct session *s, const char *sql, sqlite3_callback callback, void *context)
{
    while (sql && *sql) {
        struct statement *t;
        int code = api_prepare(s, sql, -1, 0, &t, &sql);

        if (code) return code;
        if (!t) continue;
        while (!code && statement_step(t) == SQLITE_ROW)
            if (callback) code = prepare_deliver_row(t, callback, context);
        if (api_finalize(t)) return s->code;
        if (code) return session_status(s, code);
    }
    return session_status(s, SQLITE_OK);
}

int sqlite3_exec(sqlite3 *db, const char *sql, sqlite3_callback callback, void *context,
                 char **error)
{
    struct session *s = api_find(db);

    /* A callback's tail call appears to come from SQLite. However, SQLite
     * itself needs this function only for DDL and to read a schema. */
    if (s && !API_SESSION(db) &&
        (!s->evaluating || s->plan || (sql && !strncmp(sql, "SELECT*FROM\"", 12))))
        s = NULL;
    if (!s) return REAL(exec)(db, sql, callback, context, error);
    API_ENTER(s);
    int code = api_exec(s, sql, callback, context);

    if (error) *error = code ? sqlite3_mprintf("%s", session_message(s)) : NULL;
    return api_code(s, code);
}
